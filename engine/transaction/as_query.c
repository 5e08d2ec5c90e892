/* as_query.c - see as_query.h. */
#include "engine/transaction/as_query.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/api/known_messages.h"
#include "common/base/array.h"
#include "common/base/memory.h"
#include "common/json/json.h"
#include "common/sql/outline.h"
#include "common/sql/splitter.h"
#include "common/sql/statement_kind.h"
#include "engine/rows/results.h"
#include "engine/rows/rows_reader.h"
#include "engine/transaction/segment.h"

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

bool as_query_needs_counters(const struct stream_run *run, const char *sql, const char *end)
{
	const struct counter_values *c = &run->at.state.conn.counters;

	return (c->last_rowid != 0 || c->total_changes != 0) &&
	       (sql_has_word(sql, end, "last_insert_rowid") || sql_has_word(sql, end, "changes") ||
		sql_has_word(sql, end, "total_changes"));
}

/* Whether the step has the same effect in a transaction at /query as in one of the stream. */
static bool fits_query(const struct stream_run *run, const struct pipeline_step *step)
{
	const struct query_statement *s = &step->statement;

	return step->refusal == NULL && s->sql != NULL && step->text.kind != SQL_PRAGMA &&
	       !sql_runs_alone(step->text.kind) && is_one_statement(s) &&
	       !as_query_needs_counters(run, s->sql, s->sql + s->sql_len);
}

/* The statements between the BEGIN at run->at and its COMMIT, if all would run after successes, and if one of them
 * names a table of another cluster or a group lets them run together; else 0. */
static size_t transaction_size(struct stream_run *run, bool *is_federated)
{
	const bool *switched = run->at.state.conn.switched;
	bool fits = run->at.state.is_in_group && !run->splits_transactions && memchr(switched, 1, SWITCH_COUNT) == NULL;
	struct pipeline *p = run->pipeline;
	size_t i;

	*is_federated = false;
	for (i = run->at.step + 1; i < p->step_count && p->steps[i].kind == run_current(run)->kind; i++) {
		p->steps[i - 1].outcome = STEP_OK;
		if (!pipeline_step_is_due(p, i, false))
			return 0;
		if (sql_is_control(p->steps[i].text.kind))
			return p->steps[i].text.kind == SQL_COMMIT && (*is_federated || fits) ? i - run->at.step - 1
											      : 0;
		*is_federated = *is_federated || p->steps[i].text.is_federated;
		fits = fits && fits_query(run, &p->steps[i]);
	}
	return 0;
}

bool as_query_takes_transaction(struct stream_run *run)
{
	return run_current(run)->kind != STEP_SEQUENCE && transaction_size(run, &(bool){false}) > 0;
}

bool as_query_is_needed(struct stream_run *run, const struct statement_text *text, bool has_temporaries)
{
	const struct pipeline_step *step = run_current(run);

	assert(run->at.state.txn == TXN_NONE);
	if (text->kind == SQL_BEGIN)
		return as_query_takes_transaction(run);
	return (text->is_federated || sql_runs_alone(text->kind) || (text->kind == SQL_INDEX && !has_temporaries)) &&
	       (step->kind == STEP_SEQUENCE || is_one_statement(&step->statement));
}

/* ---- the request */

/* A stream may give named values that the statement does not use, but /query refuses them. */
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

static void put_statement(struct as_query *q, const struct query_statement *s)
{
	struct buf *out = &q->body;
	bool named = s->param_count > 0 && s->params[0].name != NULL;
	size_t i, count = 0;

	if (s->sql == NULL) {
		out->failed = true;
		return;
	}
	q->may_write = q->may_write || sql_may_write(statement_text_read(s->sql, s->sql_len).kind);
	buf_puts(out, "\"sql\":");
	json_put_string(out, s->sql, s->sql_len);
	buf_puts(out, named ? ",\"params\":{" : ",\"params\":[");
	for (i = 0; i < s->param_count; i++) {
		if (named && !is_used(s, s->params[i].name))
			continue;
		buf_puts(out, count++ > 0 ? "," : "");
		if (named) {
			json_put_string(out, s->params[i].name, strlen(s->params[i].name));
			buf_puts(out, ":");
		}
		json_put_value(out, &s->params[i].value);
	}
	buf_puts(out, named ? "}" : "]");
}

void as_query_put_switch(struct buf *out, enum pragma_switch which, bool is_switched)
{
	buf_puts(out, "{\"sql\":\"");
	scope_put_switch(out, which, is_switched);
	buf_puts(out, "\"}");
}

/* In a group, the stream's PRAGMAs precede a write. */
static void put_with_switches(struct as_query *q, const struct query_statement *s)
{
	const struct stream_state *state = &q->run->at.state;

	for (int which = 0; state->is_in_group && state->txn == TXN_NONE && which < SWITCH_COUNT; which++) {
		if (!state->conn.switched[which] || !sql_surely_writes(sql_main_kind_of(s->sql, s->sql + s->sql_len)))
			continue;
		buf_puts(&q->body, q->switches_left++ > 0 ? "" : "\"statements\":[");
		as_query_put_switch(&q->body, which, true);
		buf_puts(&q->body, ",");
	}
	if (state->is_in_group && state->txn == TXN_NONE && state->conn.analysis_limit != 0 &&
	    sql_comes_next((struct sql_lexer){sql_skip_blank(s->sql, s->sql + s->sql_len), s->sql + s->sql_len},
			   "ANALYZE")) {
		buf_puts(&q->body, q->switches_left++ > 0 ? "" : "\"statements\":[");
		buf_printf(&q->body, "{\"sql\":\"PRAGMA analysis_limit=%d\"},", state->conn.analysis_limit);
	}
	buf_puts(&q->body, q->switches_left > 0 ? "{" : "");
	put_statement(q, s);
	buf_puts(&q->body, q->switches_left > 0 ? "}]" : "");
}

static void put_transaction(struct as_query *q)
{
	const struct pipeline_step *begin = run_current(q->run);
	size_t i;

	assert(q->run->has_begun && q->run->begun.step == q->run->at.step); /* fail() returns there. */
	q->is_transaction = true;
	q->results_left = transaction_size(q->run, &q->is_federated);
	if (begin->text.begin == BEGIN_READONLY)
		q->role = AUTH_READ;
	buf_puts(&q->body, "\"statements\":[");
	for (i = 1; i <= q->results_left; i++) {
		buf_puts(&q->body, i > 1 ? ",{" : "{");
		put_statement(q, &begin[i].statement);
		buf_puts(&q->body, "}");
	}
	buf_puts(&q->body, "]");
	run_pass_without_rows(q->run);
}

static bool copy_used(struct query_statement *copy, const struct query_statement *s)
{
	struct query_param *params = s->sql != NULL ? malloc(statement_copy_size(s)) : NULL;

	if (params == NULL)
		return false;
	*copy = statement_copy(params, s);
	copy->param_count = 0;
	for (size_t i = 0; i < s->param_count; i++)
		if (params[i].name == NULL || is_used(s, params[i].name))
			params[copy->param_count++] = params[i];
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
	text = step->kind == STEP_SEQUENCE ? statement_text_read(s->sql, s->sql_len) : step->text;
	return text.kind <= SQL_DML && text.kind != SQL_PRAGMA && !text.is_federated &&
	       statement_need_of(s) != NEEDS_NO_ROWS && !sql_is_explain(s->sql, s->sql + s->sql_len);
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

/* Whether the statement can stand in a FROM clause. */
static bool is_select(const struct pipeline_step *step)
{
	const struct query_statement *s = &step->statement;
	const struct sql_lexer l = {sql_skip_blank(s->sql, s->sql + s->sql_len), s->sql + s->sql_len};

	return sql_main_kind_of(l.p, l.end) == SQL_READ && !sql_comes_next(l, "EXPLAIN");
}

/* SQLite cannot prepare the statement here. Its columns are those of a read of it without rows; its parameters are
 * numbered as in a list of them alone. */
static void put_probe(struct as_query *q, struct query_conn *c, const struct query_statement *s)
{
	struct sql_lexer l = {s->sql, s->sql + s->sql_len};
	struct buf probe = {0}, list = {0};
	const char *from = l.p;
	struct sql_token t;

	buf_puts(&probe, "SELECT * FROM (");
	buf_puts(&list, "SELECT 0 IN (0");
	for (; sql_token_next(&l, &t); from = t.end) {
		if (t.kind == SQL_TOKEN_VARIABLE) {
			buf_printf(&list, ",%.*s", (int)(t.end - t.start), t.start);
			buf_puts(&probe, " (0+0)");
		} else if (!sql_token_is_mark(&t, ';')) {
			buf_put(&probe, from, (size_t)(t.end - from));
		}
	}
	buf_puts(&probe, ") LIMIT 0");
	buf_puts(&list, ")");
	if (!is_select(run_current(q->run))) {
		buf_clear(&probe);
		buf_puts(&probe, "SELECT 1 LIMIT 0");
	}
	memory_meter_start(NULL);
	if (probe.failed || list.failed)
		q->body.failed = true;
	else if (sqlite3_prepare_v2(c->db, (char *)list.data, (int)list.len, &q->params, NULL) == SQLITE_OK)
		put_statement(q, &(struct query_statement){.sql = (char *)probe.data, .sql_len = probe.len});
	else /* for its error */
		put_statement(q, &(struct query_statement){.sql = (char *)list.data, .sql_len = list.len});
	memory_meter_stop();
	buf_fini(&probe);
	buf_fini(&list);
}

/* ---- the answer */

/* The names and types of a result, as arrays of strings. */
struct column_lists {
	struct json *names, *types;
	const struct buf *spellings; /* see as_query.types */
	struct rows_reader *typed;   /* has them instead, unless it is NULL */
};

/* /query reports types in lower case, and a stream as they were declared. */
static void learn_types(struct as_query *q)
{
	const struct query_statement *s = &run_current(q->run)->statement;
	struct script_walk walk;
	struct statement *prepared;

	buf_clear(&q->types);
	if (!q->run->at.state.is_in_group || run_current(q->run)->kind == STEP_SEQUENCE ||
	    s->sql_len > SCRIPT_BYTES_KEPT ||
	    (sql_main_kind_of(s->sql, s->sql + s->sql_len) != SQL_READ &&
	     !sql_has_word(s->sql, s->sql + s->sql_len, "RETURNING")) ||
	    script_walk_begin(&walk, q->conn->cache, s->sql, s->sql_len) != SQLITE_OK)
		return;
	guard_arm(&q->conn->guard, 0, 0, NULL);
	q->conn->guard.allocations_max = GUARD_BRIEF_ALLOCATIONS;
	if (script_walk_next(&walk, &prepared) == SQLITE_OK && prepared != NULL) {
		for (int i = 0; i < sqlite3_column_count(prepared->stmt); i++) {
			const char *type = sqlite3_column_decltype(prepared->stmt, i);

			buf_put(&q->types, type, type != NULL ? strlen(type) + 1 : 0);
		}
	}
	guard_disarm(&q->conn->guard);
	script_walk_end(&walk);
}

static const char *string_at(const struct json *array, size_t i)
{
	const struct json *v = json_first(array);

	while (i-- > 0)
		v = json_next(v);
	return json_as_string(v);
}

static const char *name_at(const void *arg, size_t i)
{
	const struct column_lists *lists = arg;

	return lists->typed != NULL ? rows_reader_column_name(lists->typed, i) : string_at(lists->names, i);
}

static const char *type_at(const void *arg, size_t i)
{
	const struct column_lists *lists = arg;
	const char *type = lists->typed != NULL ? rows_reader_column_type(lists->typed, i) : string_at(lists->types, i);
	const struct buf *spellings = lists->spellings;

	for (size_t at = 0; type != NULL && at < spellings->len; at += strlen((const char *)spellings->data + at) + 1)
		if (sqlite3_stricmp((const char *)spellings->data + at, type) == 0)
			return (const char *)spellings->data + at;
	return type != NULL && type[0] != '\0' ? type : NULL;
}

static void put_columns(struct as_query *q, const struct answer_result *result)
{
	struct stream_run *run = q->run;
	struct column_lists lists = {json_parse(result->columns.data, result->columns.len, NULL),
				     json_parse(result->types.data, result->types.len, NULL), &q->types, NULL};
	struct description d = {.columns = {json_count(lists.names), name_at, type_at, &lists}};

	if (result->columns.len > 0 && lists.names == NULL)
		run->answer.out.failed = true;
	if (run_current(run)->kind == STEP_DESCRIBE) {
		d.is_readonly = is_select(run_current(run));
		d.columns.count = d.is_readonly ? d.columns.count : 0;
		d.params = execution_params_of(q->params);
		step_answer_put_description(&run->answer, run->at.step, &d);
	} else {
		step_answer_begin_result(&run->answer, run->at.step, &d.columns);
	}
	json_free(lists.names);
	json_free(lists.types);
}

static void put_value(struct buf *out, struct span v)
{
	struct span base64;

	if (span_is(v, "null")) {
		buf_puts(out, "{\"type\":\"null\"}");
	} else if (span_is_blob(v, &base64)) {
		buf_printf(out, "{\"type\":\"blob\",\"base64\":\"%.*s\"}", (int)span_len(base64), base64.p);
	} else if (*v.p != '"' && memchr(v.p, '.', span_len(v)) == NULL && memchr(v.p, 'e', span_len(v)) == NULL) {
		buf_printf(out, "{\"type\":\"integer\",\"value\":\"%.*s\"}", (int)span_len(v), v.p);
	} else {
		buf_puts(out, *v.p == '"' ? "{\"type\":\"text\",\"value\":" : "{\"type\":\"float\",\"value\":");
		span_put_plain(out, v);
		buf_puts(out, "}");
	}
}

static bool wants_rows(const struct pipeline_step *step)
{
	return step->kind != STEP_SEQUENCE && step->kind != STEP_DESCRIBE && !step->omits_rows;
}

static void on_row(void *arg, const struct answer_result *result, struct span row)
{
	struct as_query *q = arg;
	struct step_answer *a = &q->run->answer;
	struct span values = span_inside(row), v;
	const char *comma = "";

	if (q->switches_left > 0 || q->results_left == 0 || !wants_rows(run_current(q->run)))
		return;
	if (result->row_count == 0)
		put_columns(q, result);
	step_answer_begin_row(a);
	for (; span_next(&values, &v); comma = ",") {
		buf_puts(&a->out, comma);
		put_value(&a->out, v);
	}
	step_answer_end_row(a);
}

/* Ends the result of the statement at run->at. */
static void end_result(struct stream_run *run, int64_t changes, bool hides_rowid)
{
	const struct query_statement *s = &run_current(run)->statement;

	if (changes > 1 && run->at.state.is_in_group && run->options.omits_bulk_rowid != NULL)
		hides_rowid |= run->options.omits_bulk_rowid(run, s);
	if (run_current(run)->text.kind == SQL_ALTER && run->at.state.is_in_group && run->options.warn_of_alter != NULL)
		run->options.warn_of_alter(run, s);
	step_answer_end_result(&run->answer, run->at.step, changes,
			       hides_rowid ? NULL : &run->at.state.conn.counters.last_rowid);
}

static void on_result(void *arg, const struct answer_result *result)
{
	struct as_query *q = arg;
	struct stream_run *run = q->run;
	struct counter_values *counters = &run->at.state.conn.counters;
	const struct pipeline_step *step = run_current(run);
	struct query_statement statement;

	if (q->switches_left > 0) {
		q->switches_left--;
		return;
	}
	if (q->results_left == 0)
		return;
	q->results_left--;
	statement = run_statement(run);
	if (run->at.state.is_in_group && statement.sql != NULL &&
	    sql_main_kind_of(statement.sql, statement.sql + statement.sql_len) == SQL_DML) {
		counters->changes = result->rows_affected;
		counters->total_changes += result->rows_affected;
	}
	if (result->last_insert_id != 0)
		counters->last_rowid = result->last_insert_id;
	if (step->kind != STEP_SEQUENCE && (result->row_count == 0 || !wants_rows(step)))
		put_columns(q, result);
	if (step->kind != STEP_SEQUENCE && step->kind != STEP_DESCRIBE)
		end_result(run, result->rows_affected, false);
	run_pass_statement(run);
	if (q->results_left > 0)
		learn_types(q);
}

static bool put_typed_rows(struct as_query *q, const struct step_result *result)
{
	struct stream_run *run = q->run;
	struct column_lists lists = {.spellings = &q->types, .typed = results_open(result, &run->error)};
	enum rows_event event = ROWS_MORE;
	size_t count;

	if (lists.typed == NULL)
		return false;
	count = rows_reader_column_count(lists.typed);
	learn_types(q);
	step_answer_begin_result(&run->answer, run->at.step, &(struct result_columns){count, name_at, type_at, &lists});
	while (wants_rows(run_current(run)) && (event = rows_reader_next(lists.typed, &run->error)) == ROWS_ROW)
		step_answer_put_row(&run->answer, rows_reader_values(lists.typed), count);
	rows_reader_free(lists.typed);
	return event == ROWS_MORE;
}

static bool put_typed(void *arg, const struct step_result *result)
{
	struct stream_run *run = ((struct as_query *)arg)->run;
	struct counter_values *counters = &run->at.state.conn.counters;

	if (result->last_rowid != 0) {
		counters->last_rowid = result->last_rowid;
		counters->rowid_is_hidden = result->hides_rowid && run->at.state.begin == BEGIN_CONCURRENT;
	}
	if (run->at.step == run->pipeline->step_count || run_statement(run).sql == NULL)
		return false;
	if (run_current(run)->kind != STEP_SEQUENCE) {
		if (result->rows == NULL)
			step_answer_begin_result(&run->answer, run->at.step, &(struct result_columns){0});
		else if (!put_typed_rows(arg, result))
			return false;
		end_result(run, result->changes, counters->rowid_is_hidden);
	}
	run_pass_statement(run);
	return true;
}

enum query_code as_query_put_results(struct stream_run *run, struct query_conn *c, const struct buf *list,
				     struct query_error *error)
{
	struct as_query q = {.run = run, .conn = c};
	enum query_code code = results_each(list, put_typed, &q, error);

	buf_fini(&q.types);
	return code;
}

void as_query_begin(struct as_query *q, struct stream_run *run, struct query_conn *c, uint64_t timeout_ms)
{
	static const struct answer_handler handler = {on_row, on_result};
	const struct query_statement statement = run_statement(run);
	const struct pipeline_step *step = run_current(run);
	const bool takes_key = run->options.key != NULL && run->at.state.txn == TXN_NONE && step->text.kind != SQL_SHOW;

	*q = (struct as_query){.run = run, .role = run->options.role, .results_left = 1, .conn = c};
	answer_reader_init(&q->reader, &handler, q);
	buf_printf(&q->body, "{\"timeout_ms\":%" PRIu64 ",", timeout_ms);
	if (step->kind == STEP_DESCRIBE)
		put_probe(q, c, &statement);
	else if (step->kind != STEP_SEQUENCE && step->text.kind == SQL_BEGIN && run->at.state.txn == TXN_NONE)
		put_transaction(q);
	else
		put_with_switches(q, &statement);
	if (takes_key && q->may_write)
		buf_printf(&q->body, ",\"request_id\":\"%s\"", run->options.key->id);
	buf_puts(&q->body, "}");
	learn_types(q);
}

static const char *code_of(const struct stream_run *run, const struct query_error *error)
{
	if (error->code == QUERY_CONFLICT && run->at.state.txn == TXN_GROUP)
		return "SQLITE_BUSY";
	if (error->code == QUERY_SQL_ERROR && message_is(error->message, MESSAGE_DATATYPE_MISMATCH))
		return "SQLITE_MISMATCH";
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

/* /query tells nothing of the statements before the one that fails. So the first one without a result gets the
 * error. */
static void fail(struct as_query *q, const struct query_error *error)
{
	struct stream_run *run = q->run;
	const char *code = code_of(run, error);

	run->error = *error;
	if (error->outcome_unknown && run->options.activity != NULL) /* for CANCEL QUERY */
		run->options.activity->may_have_committed = true;
	if (run->at.state.is_in_group && run->at.state.txn == TXN_NONE && !q->is_transaction && q->results_left > 0)
		as_query_explain_or_fail(run_statement(run).sql, run_statement(run).sql_len, &run->error);
	if (run->at.state.is_in_group && error->code == QUERY_CONSTRAINT && !q->is_transaction &&
	    !sql_is_control(run_current(run)->text.kind))
		run->at.state.conn.counters.changes = 0; /* as in SQLite */
	if (q->is_transaction && !q->is_federated && execution_code_of(error->code) != NULL &&
	    !error->outcome_unknown && run_go_back(run, &run->begun)) {
		run->splits_transactions = true;
		return;
	}
	if (q->is_transaction)
		run_apply(run, ON_UNDONE);
	if (code == NULL || q->results_left == 0 || !run_fail_statement(run, code, &run->error))
		run->next = PLACE_FAILED;
}

void as_query_end(struct as_query *q, bool whole)
{
	q->reader.only_reads = !q->may_write;
	answer_reader_finish(&q->reader, whole);
	q->run->next = PLACE_READER;
	if (q->reader.error.code != QUERY_OK) {
		fail(q, &q->reader.error);
	} else {
		for (; q->results_left > 0; q->results_left--)
			run_pass_without_rows(q->run); /* ADD REPLICA has no result */
		if (q->is_transaction)
			run_pass_without_rows(q->run);
	}
	answer_reader_fini(&q->reader);
	sqlite3_finalize(q->params);
	buf_fini(&q->types);
	buf_fini(&q->body);
}
