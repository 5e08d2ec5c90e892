/* as_query.c - see as_query.h. */
#include "engine/transaction/as_query.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/api/known_messages.h"
#include "common/api/request_copy.h"
#include "common/base/array.h"
#include "common/base/memory.h"
#include "common/partition/lock_wait.h"
#include "common/sql/outline.h"
#include "common/sql/splitter.h"
#include "common/sql/statement_kind.h"
#include "engine/query/local_tables.h"
#include "engine/transaction/row_locks.h"

#define PRAGMAS_MAX (SWITCH_COUNT + 1)

bool is_one_statement(const struct query_statement *s)
{
	const char *end = s->sql + s->sql_len;

	return memchr(s->sql, ';', s->sql_len) == NULL ||
	       sql_skip_blank(sql_statement_end(sql_skip_blank(s->sql, end), end), end) == end;
}

/* l is after PRAGMA. */
static enum statement_need need_of_pragma(struct sql_lexer l)
{
	const struct pragma *pragma = pragma_take(&l);

	if (pragma == NULL || pragma->rule > PRAGMA_WRITES)
		return NEEDS_NO_ROWS;
	return pragma->rule == PRAGMA_WRITES || (pragma->rule == PRAGMA_GET_SET && sql_skip_blank(l.p, l.end) < l.end)
		   ? NEEDS_TO_WRITE
		   : NEEDS_TO_READ;
}

enum statement_need statement_need_of(const struct query_statement *s)
{
	struct sql_lexer l = {sql_skip_blank(s->sql, s->sql + s->sql_len), s->sql + s->sql_len};

	if (l.p == l.end || !is_one_statement(s))
		return NEEDS_NO_ROWS;
	if (sql_take(&l, "PRAGMA"))
		return need_of_pragma(l);
	if (sql_main_kind_of(l.p, l.end) != SQL_READ)
		return NEEDS_TO_WRITE;
	return sql_has_token(l.p, l.end, "FROM IN") ? NEEDS_TO_READ : NEEDS_NO_ROWS;
}

/* Whether the step has the same effect in a transaction at /query as in one of the stream. */
static bool fits_query(const struct pipeline_step *step)
{
	const struct query_statement *s = &step->statement;

	if (step->wants_advisory_lock)
		return false;
	return step->refusal == NULL && s->sql != NULL && step->text.kind != SQL_PRAGMA &&
	       !sql_runs_alone(step->text.kind) && is_one_statement(s);
}

/* The statements between a BEGIN and its COMMIT. */
struct batch_facts {
	size_t size; /* 0: not all of them would run after successes */
	bool is_federated;
	bool fits_group;
	bool writes_remote, has_quoted_ref, has_local, has_ddl;
	bool changes_stream; /* by a temporary object, or a PRAGMA that outlasts the transaction */
};

static bool is_lasting_switch(const struct query_statement *s)
{
	struct sql_lexer l = {sql_skip_blank(s->sql, s->sql + s->sql_len), s->sql + s->sql_len};
	const struct pragma *pragma = sql_take(&l, "PRAGMA") ? pragma_take(&l) : NULL;

	return pragma != NULL && pragma->rule == PRAGMA_SWITCH && pragma->which != SWITCH_FOREIGN_KEYS &&
	       pragma->which != SWITCH_DEFER_FOREIGN_KEYS;
}

/* After DDL, only running the batch shows whether a quoted name is local. */
static void note_tables(struct batch_facts *b, struct query_conn *c, const struct pipeline_step *step)
{
	const struct query_statement *s = &step->statement;
	struct table_refs refs = {.has_local = true};

	if (s->sql != NULL && (step->text.is_federated || (step->text.has_quoted_ref && !b->has_ddl)))
		refs = local_tables_find_refs(c, s);
	b->is_federated |= refs.has_remote;
	b->writes_remote |= refs.writes_remote;
	b->has_quoted_ref |= step->text.has_quoted_ref;
	b->has_local |= refs.has_local;
	if (s->sql != NULL && sql_may_change_schema(step->text.kind)) {
		b->has_ddl = true;
		b->changes_stream |= sqlite3_stricmp(sql_outline_head(s->sql, s->sql + s->sql_len).schema, "temp") == 0;
	}
	if (s->sql != NULL && step->text.kind == SQL_PRAGMA)
		b->changes_stream |= is_lasting_switch(s);
}

static bool has_switched(const struct stream_run *run)
{
	return memchr(run->at.state.conn.switched, 1, SWITCH_COUNT) != NULL;
}

/* The BEGIN is at run->at. */
static struct batch_facts examine_batch(struct stream_run *run, struct query_conn *c)
{
	struct batch_facts b = {.fits_group = run->at.state.is_in_group && !run->splits_transactions};
	struct pipeline *p = run->pipeline;

	for (size_t i = run->at.step + 1; i < p->step_count && p->steps[i].kind == run_current(run)->kind; i++) {
		p->steps[i - 1].outcome = STEP_OK;
		if (!pipeline_step_is_due(p, i, false))
			break;
		if (sql_is_control(p->steps[i].text.kind)) {
			b.size = p->steps[i].text.kind == SQL_COMMIT ? i - run->at.step - 1 : 0;
			break;
		}
		note_tables(&b, c, &p->steps[i]);
		b.fits_group = b.fits_group && fits_query(&p->steps[i]);
	}
	return b;
}

bool as_query_has_committed_copy(const struct stream_run *run)
{
	return run->has_met_copy || (run->receipt.len > 0 && !run->is_repeated);
}

/* A copy with another baton may run as a whole. So a batch with a key counts as split, and its COMMIT stops that copy.
 * If the copy has committed, /query only returns its results. */
static bool must_split(struct stream_run *run)
{
	if (!has_switched(run) || as_query_has_committed_copy(run))
		return false;
	run->splits_transactions = run->options.key != NULL;
	return true;
}

/* /query knows neither the stream's PRAGMAs nor its temporary tables, which may also hide a quoted name. */
static bool takes_transaction(struct stream_run *run, struct query_conn *c, bool has_temporaries)
{
	struct batch_facts b;

	if (run_current(run)->kind == STEP_SEQUENCE || (b = examine_batch(run, c)).size == 0)
		return false;
	if (!b.is_federated || run->at.state.is_in_group)
		return b.is_federated || (b.fits_group && !must_split(run));
	if (has_temporaries && b.has_quoted_ref && !c->scope.temporary)
		return false;
	return b.writes_remote || !b.has_local || !(has_temporaries || b.changes_stream || has_switched(run));
}

bool as_query_takes_transaction(struct stream_run *run, struct query_conn *c)
{
	return takes_transaction(run, c, false);
}

bool as_query_is_needed(struct stream_run *run, struct query_conn *c, const struct statement_text *text,
			bool has_temporaries)
{
	const struct pipeline_step *step = run_current(run);

	assert(run->at.state.txn == TXN_NONE);
	if (text->kind == SQL_BEGIN)
		return takes_transaction(run, c, has_temporaries);
	return (sql_runs_alone(text->kind) || (text->kind == SQL_INDEX && !has_temporaries)) &&
	       (step->kind == STEP_SEQUENCE || is_one_statement(&step->statement));
}

/* ---- the request */

static bool is_used(const struct query_statement *s, const char *name)
{
	struct sql_lexer l = {s->sql, s->sql + s->sql_len};
	size_t len = strlen(name);
	struct sql_token t;

	while (sql_token_next(&l, &t))
		if (t.kind == SQL_TOKEN_VARIABLE && (size_t)(t.end - t.start) - len <= 1 &&
		    memcmp(t.end - len, name, len) == 0)
			return true;
	return false;
}

/* A stream may give a name twice, or one that the statement does not use, but /query refuses both. */
static void drop_unused_params(struct query_statement *copy)
{
	struct query_param *params = (struct query_param *)(uintptr_t)copy->params;
	size_t count = 0;

	if (copy->param_count == 0 || params[0].name == NULL)
		return;
	for (size_t i = 0; i < copy->param_count; i++) {
		size_t same = 0;

		while (same < count && strcmp(params[same].name, params[i].name) != 0)
			same++;
		if (same == count && is_used(copy, params[i].name))
			params[count++] = params[i];
	}
	copy->param_count = count;
}

/* The statement borrows the text. Its sql is NULL if memory is short. */
static struct query_statement statement_of(struct buf *text)
{
	if (!buf_reserve(text, 1) || text->failed)
		return (struct query_statement){0};
	text->data[text->len] = '\0';
	return (struct query_statement){.sql = (const char *)text->data, .sql_len = text->len};
}

struct query_request *as_query_switch_request(enum pragma_switch which, bool is_switched)
{
	struct query_statement statement;
	const struct query_request draft = {QUERY_REQUEST_DEFAULTS, .statements = &statement, .statement_count = 1};
	struct query_request *request;
	struct buf text = {0};

	scope_put_switch(&text, which, is_switched);
	statement = statement_of(&text);
	request = statement.sql != NULL ? query_request_copy(&draft) : NULL;
	buf_fini(&text);
	return request;
}

/* In a group, the stream's PRAGMAs precede a write. Returns their number. */
static size_t put_pragmas(const struct stream_state *state, const struct query_statement *s,
			  struct buf texts[PRAGMAS_MAX])
{
	size_t count = 0;

	if (!state->is_in_group || state->txn != TXN_NONE || s->sql == NULL)
		return 0;
	for (int which = 0; which < SWITCH_COUNT; which++)
		if (state->conn.switched[which] && sql_surely_writes(sql_main_kind_of(s->sql, s->sql + s->sql_len)))
			scope_put_switch(&texts[count++], which, true);
	if (state->conn.analysis_limit != 0 &&
	    sql_comes_next((struct sql_lexer){sql_skip_blank(s->sql, s->sql + s->sql_len), s->sql + s->sql_len},
			   "ANALYZE"))
		buf_printf(&texts[count++], "PRAGMA analysis_limit=%d", state->conn.analysis_limit);
	return count;
}

/* Lists borrowed statements in the draft. False: memory is short. */
static bool list_statements(struct as_query *q, struct query_request *draft, struct buf pragmas[PRAGMAS_MAX])
{
	const struct pipeline_step *steps = run_current(q->run);
	const struct query_statement first =
	    steps->kind == STEP_DESCRIBE ? statement_of(&q->probe) : run_statement(q->run);
	const size_t skipped = q->is_transaction ? 0 : put_pragmas(&q->run->at.state, &first, pragmas);

	q->results.skipped = skipped;
	draft->from_statements = q->is_transaction || skipped > 0;
	draft->statement_count = skipped + q->results.expected;
	if ((draft->statements = calloc(draft->statement_count, sizeof(first))) == NULL)
		return false;
	for (size_t i = 0; i < draft->statement_count; i++) {
		struct query_statement *s = &draft->statements[i];
		struct statement_text text;

		if (i < skipped)
			*s = statement_of(&pragmas[i]);
		else
			*s = q->is_transaction ? steps[i].statement : first;
		if (s->sql == NULL)
			return false;
		text = statement_text_read(s->sql, s->sql_len);
		q->may_write = q->may_write || sql_may_write(text.kind);
	}
	return true;
}

static bool takes_key(const struct as_query *q)
{
	const struct stream_run *run = q->run;

	return q->may_write && run->options.key != NULL && run->at.state.txn == TXN_NONE &&
	       (q->is_transaction || run_current(run)->text.kind != SQL_SHOW);
}

enum query_code as_query_request(struct as_query *q, struct query_request **out, uint64_t timeout_ms,
				 const struct query_request_limits *limits, struct query_error *error)
{
	struct query_request draft = {QUERY_REQUEST_DEFAULTS, .timeout_ms = timeout_ms, .typed = true,
				      .is_of_stream = true};
	struct buf pragmas[PRAGMAS_MAX] = {0};
	enum query_code code = list_statements(q, &draft, pragmas) ? query_request_check(&draft, limits, error)
								   : query_error_set_memory(error);

	draft.counters = q->run->at.state.conn.counters;
	draft.reports_counters = q->may_write;
	draft.leaves_key_gap =
	    txn_traits_of[q->is_transaction ? q->run->at.state.kind : txn_kind_of_path(q->run->options.url)]
		.takes_claims;
	draft.request_id = takes_key(q) ? q->run->options.key->id : NULL;
	*out = NULL;
	if (code == QUERY_OK && (*out = query_request_copy(&draft)) == NULL)
		code = query_error_set_memory(error);
	for (size_t i = 0; *out != NULL && i < draft.statement_count; i++)
		drop_unused_params(&(*out)->statements[i]);
	for (size_t i = 0; i < q->results.skipped; i++)
		buf_fini(&pragmas[i]);
	free(draft.statements);
	return code;
}

/* ---- a batch in a group's transaction */

static bool copy_used(struct query_statement *copy, const struct query_statement *s)
{
	struct query_param *params = s->sql != NULL ? malloc(statement_copy_size(s)) : NULL;

	if (params == NULL)
		return false;
	*copy = statement_copy(params, s);
	drop_unused_params(copy);
	return true;
}

/* Whether s, which is at run->at, is a plain read or write of tables. */
static bool fits_batch(const struct stream_run *run, const struct query_statement *s)
{
	const struct pipeline_step *step = run_current(run);
	struct statement_text text;

	if (s->sql == NULL || step->refusal != NULL || !(step_executes(step) || step->kind == STEP_SEQUENCE) ||
	    !pipeline_step_is_due(run->pipeline, run->at.step, false))
		return false;
	text = run_text_of(run, s);
	if (row_locks_are_wanted(run, &text))
		return false;
	return sql_is_read_or_dml(text.kind) && !text.is_federated && statement_need_of(s) != NEEDS_NO_ROWS &&
	       !sql_is_explain(s->sql, s->sql + s->sql_len);
}

static bool is_plain_commit(const struct stream_run *run)
{
	const struct pipeline_step *step = run_current(run);

	return step_executes(step) && step->refusal == NULL && step->statement.param_count == 0 &&
	       sqlite3_stricmp(step->statement.sql, "COMMIT") == 0 &&
	       pipeline_step_is_due(run->pipeline, run->at.step, false);
}

bool as_query_copy_batch(struct stream_run *run, size_t most, struct query_request *request, bool *commits)
{
	const struct run_point start = run->at;
	size_t capacity = 0, *count = &request->statement_count;
	bool ok = true;

	assert(run->at.state.txn == TXN_GROUP);
	assert(*count == 0 && most > 0);
	while (ok && *count < most && run->at.step < run->pipeline->step_count &&
	       run_current(run)->statement.sql != NULL) {
		const struct query_statement s = run_statement(run);

		if (*count > 0 && !fits_batch(run, &s))
			break;
		ok = ARRAY_RESERVE(request->statements, capacity, *count + 1) &&
		     copy_used(&request->statements[*count], &s);
		*count += ok;
		run_pass_statement(run);
	}
	*commits = run->at.step < run->pipeline->step_count && is_plain_commit(run);
	run->at = start;
	return ok;
}

/* ---- the segment */

/* SQLite cannot prepare the statement here. Its columns are those of a read of it without rows; its parameters are
 * numbered as in a list of them alone. */
static void put_probe(struct as_query *q, struct query_conn *c, const struct query_statement *s)
{
	struct sql_lexer l = {s->sql, s->sql + s->sql_len};
	struct buf *probe = &q->probe, list = {0};
	const char *from = l.p;
	struct sql_token t;

	buf_puts(probe, "SELECT * FROM (");
	buf_puts(&list, "SELECT 0 IN (0");
	for (; sql_token_next(&l, &t); from = t.end) {
		if (t.kind == SQL_TOKEN_VARIABLE) {
			buf_printf(&list, ",%.*s", (int)(t.end - t.start), t.start);
			buf_puts(probe, " (0+0)");
		} else if (!sql_token_is_mark(&t, ';')) {
			buf_put(probe, from, (size_t)(t.end - from));
		}
	}
	buf_puts(probe, ") LIMIT 0");
	buf_puts(&list, ")");
	if (!step_is_select(run_current(q->run))) {
		buf_clear(probe);
		buf_puts(probe, "SELECT 1 LIMIT 0");
	}
	memory_meter_start(NULL);
	if (list.failed) {
		probe->failed = true;
	} else if (sqlite3_prepare_v2(c->db, (char *)list.data, (int)list.len, &q->results.params, NULL) != SQLITE_OK) {
		buf_clear(probe);
		buf_put(probe, list.data, list.len); /* for its error */
	}
	memory_meter_stop();
	buf_fini(&list);
}

static void begin_transaction(struct as_query *q, struct query_conn *c)
{
	const struct batch_facts batch = examine_batch(q->run, c);

	assert(q->run->has_begun && q->run->begun.step == q->run->at.step); /* fail() returns there. */
	q->is_transaction = true;
	q->results.expected = batch.size;
	q->is_federated = batch.is_federated;
	if (run_current(q->run)->text.begin == BEGIN_READONLY)
		q->role = AUTH_READ;
	run_pass_without_rows(q->run);
	step_results_prepare(&q->results); /* A later statement may drop its table. */
}

void as_query_begin(struct as_query *q, struct stream_run *run, struct query_conn *c)
{
	const struct query_statement statement = run_statement(run);
	const struct pipeline_step *step = run_current(run);

	*q = (struct as_query){.run = run, .role = run->options.role};
	step_results_init(&q->results, run, c, 1);
	if (step->kind == STEP_DESCRIBE)
		put_probe(q, c, &statement);
	else if (step->kind != STEP_SEQUENCE && step->text.kind == SQL_BEGIN && run->at.state.txn == TXN_NONE)
		begin_transaction(q, c);
}

static bool is_about_row_locks(const struct query_error *error)
{
	return error->reason == QUERY_REASON_ROW_LOCKED || error->reason == QUERY_REASON_DEADLOCK;
}

const char *as_query_code_of(const struct stream_run *run, const struct query_error *error)
{
	if (is_about_row_locks(error) || (error->code == QUERY_CONFLICT && run->at.state.txn == TXN_GROUP))
		return "SQLITE_BUSY";
	if (lock_wait_has_timed_out(error))
		return "SQLITE_BUSY";
	if (error->code == QUERY_SQL_ERROR && message_is(error->message, MESSAGE_DATATYPE_MISMATCH))
		return "SQLITE_MISMATCH";
	/* Drivers would take REMOTE_ERROR for the loss of the transaction, which goes on. */
	if (error->code == QUERY_REMOTE_ERROR && run->at.state.txn != TXN_NONE && run->at.state.txn != TXN_GROUP)
		return "SQLITE_ERROR";
	return error->code == QUERY_REMOTE_ERROR ? "REMOTE_ERROR" : execution_code_of(error->code);
}

void as_query_explain_or_fail(const char *sql, size_t len, struct query_error *error)
{
	const size_t used = strlen(error->message);
	struct sql_outline form;
	struct sql_token t;
	bool has_rows;

	if (error->code != QUERY_CONSTRAINT || sql == NULL || !sql_outline_write(&form, sql, len) ||
	    form.conflict != WRITE_OR_FAIL)
		return;
	has_rows = form.selects || form.verb != VERB_INSERT;
	for (int depth = 0; !has_rows && sql_token_next(&form.source, &t);) {
		depth += sql_token_is_mark(&t, '(') - sql_token_is_mark(&t, ')');
		has_rows = depth == 0 && sql_token_is_mark(&t, ',');
	}
	if (has_rows)
		snprintf(error->message + used, sizeof(error->message) - used,
			 "; OR FAIL has kept no rows: in a group, use OR IGNORE or one statement for each row");
}

/* Whether the current statement is an INSERT, UPDATE or DELETE that had begun to run. */
static bool has_failed_while_writing(struct as_query *q, const struct query_error *error)
{
	const struct query_statement s = run_statement(q->run);

	if (s.sql == NULL || run_current(q->run)->kind == STEP_DESCRIBE ||
	    sql_main_kind_of(s.sql, s.sql + s.sql_len) != SQL_DML)
		return false;
	return error->code == QUERY_CONSTRAINT || ((error->code == QUERY_SQL_ERROR || error->code == QUERY_TOO_LARGE) &&
						   step_results_prepare(&q->results));
}

/* /query tells nothing of the statements before the one that fails. So the first one without a result gets the
 * error. */
static void fail(struct as_query *q, const struct query_error *error)
{
	struct stream_run *run = q->run;
	const char *code = as_query_code_of(run, error);

	run->error = *error;
	if (lock_wait_has_timed_out(error))
		query_error_set(&run->error, QUERY_CONFLICT, LOCK_WAIT_BUSY);
	if (error->outcome_unknown && run->options.activity != NULL) /* for CANCEL QUERY */
		run->options.activity->may_have_committed = true;
	if (run->at.state.is_in_group && run->at.state.txn == TXN_NONE && !q->is_transaction && q->results.expected > 0)
		as_query_explain_or_fail(run_statement(run).sql, run_statement(run).sql_len, &run->error);
	if (!q->is_transaction && q->results.expected > 0 && has_failed_while_writing(q, error))
		run->at.state.conn.counters.changes = 0; /* as in SQLite */
	if (q->is_transaction && !q->is_federated &&
	    (execution_code_of(error->code) != NULL || is_about_row_locks(error)) && !error->outcome_unknown &&
	    run_go_back(run, &run->begun)) {
		run->splits_transactions = true;
		return;
	}
	if (q->is_transaction)
		run_apply(run, ON_UNDONE);
	if (code == NULL || q->results.expected == 0 || !run_fail_statement(run, code, &run->error))
		run->next = PLACE_FAILED;
}

void as_query_end(struct as_query *q, const struct query_error *error)
{
	/* The writer must learn that the lock's holder is idle again. */
	q->run->next = q->run->at.state.txn == TXN_LOCK ? PLACE_LOCK : PLACE_READER;
	if (error != NULL) {
		fail(q, error);
	} else {
		for (; q->results.expected > 0; q->results.expected--)
			run_pass_without_rows(q->run); /* ADD REPLICA has no result */
		if (q->is_transaction)
			run_pass_without_rows(q->run);
	}
	step_results_fini(&q->results);
	buf_fini(&q->probe);
}
