/* as_query.c - see as_query.h. */
#include "common/transaction/as_query.h"

#include <inttypes.h>
#include <string.h>

#include "common/json/json.h"
#include "common/sql/splitter.h"
#include "common/sql/statement_kind.h"
#include "common/transaction/segment.h"

/* The statements between the BEGIN at run->at and its COMMIT, if all would run after successes and one of them names a
 * table of another cluster; else 0. */
static size_t federated_transaction_size(struct stream_run *run)
{
	struct pipeline *p = run->pipeline;
	bool is_federated = false;
	size_t i;

	for (i = run->at.step + 1; i < p->step_count && p->steps[i].kind == run_current(run)->kind; i++) {
		p->steps[i - 1].outcome = STEP_OK;
		if (!pipeline_step_is_due(p, i, false))
			return 0;
		if (sql_is_control(p->steps[i].text.kind))
			return p->steps[i].text.kind == SQL_COMMIT && is_federated ? i - run->at.step - 1 : 0;
		is_federated = is_federated || p->steps[i].text.is_federated;
	}
	return 0;
}

static bool is_one_statement(const struct query_statement *s)
{
	const char *end = s->sql + s->sql_len;

	return sql_skip_blank(sql_statement_end(sql_skip_blank(s->sql, end), end), end) == end;
}

bool as_query_is_needed(struct stream_run *run, const struct statement_text *text, bool has_temporaries)
{
	const struct pipeline_step *step = run_current(run);

	if (text->kind == SQL_BEGIN)
		return step->kind != STEP_SEQUENCE && federated_transaction_size(run) > 0;
	return (text->is_federated || sql_runs_alone(text->kind) || (text->kind == SQL_INDEX && !has_temporaries)) &&
	       (step->kind == STEP_SEQUENCE || is_one_statement(&step->statement));
}

/* ---- the request */

static void put_statement(struct as_query *q, const struct query_statement *s)
{
	struct buf *out = &q->body;
	bool named = s->param_count > 0 && s->params[0].name != NULL;
	size_t i;

	if (s->sql == NULL) {
		out->failed = true;
		return;
	}
	q->may_write = q->may_write || sql_may_write(statement_text_read(s->sql, s->sql_len).kind);
	buf_puts(out, "\"sql\":");
	json_put_string(out, s->sql, s->sql_len);
	buf_puts(out, named ? ",\"params\":{" : ",\"params\":[");
	for (i = 0; i < s->param_count; i++) {
		buf_puts(out, i > 0 ? "," : "");
		if (named) {
			json_put_string(out, s->params[i].name, strlen(s->params[i].name));
			buf_puts(out, ":");
		}
		json_put_value(out, &s->params[i].value);
	}
	buf_puts(out, named ? "}" : "]");
}

static void put_transaction(struct as_query *q)
{
	const struct pipeline_step *begin = run_current(q->run);
	size_t i;

	q->is_transaction = true;
	q->results_left = federated_transaction_size(q->run);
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

/* Whether the statement can stand in a FROM clause. */
static bool is_select(const struct pipeline_step *step)
{
	struct sql_lexer l = {step->statement.sql, step->statement.sql + step->statement.sql_len};
	struct sql_token t;

	while (sql_token_next(&l, &t))
		if (sql_token_is_word(&t, "INTO") || sql_token_is_word(&t, "UPDATE") ||
		    sql_token_is_word(&t, "DELETE") || sql_token_is_word(&t, "EXPLAIN"))
			return false;
	return step->text.kind == SQL_READ || step->text.kind == SQL_WITH;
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
	if (probe.failed || list.failed)
		q->body.failed = true;
	else if (sqlite3_prepare_v2(c->db, (char *)list.data, (int)list.len, &q->params, NULL) == SQLITE_OK)
		put_statement(q, &(struct query_statement){.sql = (char *)probe.data, .sql_len = probe.len});
	else /* for its error */
		put_statement(q, &(struct query_statement){.sql = (char *)list.data, .sql_len = list.len});
	buf_fini(&probe);
	buf_fini(&list);
}

/* ---- the answer */

/* The names and types of a result, as arrays of strings. */
struct column_lists {
	struct json *names, *types;
};

static const char *string_at(const struct json *array, size_t i)
{
	const struct json *v = json_first(array);

	while (i-- > 0)
		v = json_next(v);
	return json_as_string(v);
}

static const char *name_at(const void *lists, size_t i)
{
	return string_at(((const struct column_lists *)lists)->names, i);
}

static const char *type_at(const void *lists, size_t i)
{
	const char *type = string_at(((const struct column_lists *)lists)->types, i);

	return type != NULL && type[0] != '\0' ? type : NULL;
}

static void put_columns(struct as_query *q, const struct answer_result *result)
{
	struct stream_run *run = q->run;
	struct column_lists lists = {json_parse(result->columns.data, result->columns.len, NULL),
				     json_parse(result->types.data, result->types.len, NULL)};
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

	if (q->results_left == 0 || !wants_rows(run_current(q->run)))
		return;
	if (result->row_count == 0)
		put_columns(q, result);
	step_answer_begin_row(a, result->row_count == 0);
	for (; span_next(&values, &v); comma = ",") {
		buf_puts(&a->out, comma);
		put_value(&a->out, v);
	}
	step_answer_end_row(a);
}

static void on_result(void *arg, const struct answer_result *result)
{
	struct as_query *q = arg;
	struct stream_run *run = q->run;
	struct counter_values *counters = &run->at.state.conn.counters;
	const struct pipeline_step *step = run_current(run);

	if (q->results_left == 0)
		return;
	q->results_left--;
	if (result->last_insert_id != 0)
		counters->last_rowid = result->last_insert_id;
	if (step->kind != STEP_SEQUENCE && (result->row_count == 0 || !wants_rows(step)))
		put_columns(q, result);
	if (step->kind != STEP_SEQUENCE && step->kind != STEP_DESCRIBE)
		step_answer_end_result(&run->answer, run->at.step, result->rows_affected, &counters->last_rowid);
	run_pass_statement(run);
}

void as_query_begin(struct as_query *q, struct stream_run *run, struct query_conn *c, uint64_t timeout_ms)
{
	static const struct answer_handler handler = {on_row, on_result};
	const struct query_statement statement = run_statement(run);
	const struct pipeline_step *step = run_current(run);

	*q = (struct as_query){.run = run, .role = run->options.role, .results_left = 1};
	answer_reader_init(&q->reader, &handler, q);
	buf_printf(&q->body, "{\"timeout_ms\":%" PRIu64 ",", timeout_ms);
	if (step->kind == STEP_DESCRIBE)
		put_probe(q, c, &statement);
	else if (step->kind != STEP_SEQUENCE && step->text.kind == SQL_BEGIN)
		put_transaction(q);
	else
		put_statement(q, &statement);
	buf_puts(&q->body, "}");
}

/* /query tells nothing of the statements before the one that fails. So the first one without a result gets the
 * error. */
static void fail(struct as_query *q, const struct query_error *error)
{
	struct stream_run *run = q->run;
	const char *code = error->code == QUERY_REMOTE_ERROR ? "REMOTE_ERROR" : execution_code_of(error->code);

	run->error = *error;
	if (code == NULL || q->results_left == 0 || !run_fail_statement(run, code, error))
		run->next = PLACE_FAILED;
	else if (q->is_transaction)
		run->at.state.txn = TXN_FAILED;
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
	buf_fini(&q->body);
}
