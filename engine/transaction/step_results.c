/* step_results.c - see step_results.h. */
#include "engine/transaction/step_results.h"

#include <string.h>

#include "common/json/json.h"
#include "common/sql/lock_clause.h"
#include "common/sql/statement_kind.h"
#include "engine/rows/results.h"
#include "engine/rows/rows_reader.h"
#include "engine/transaction/progress.h"

bool step_is_select(const struct pipeline_step *step)
{
	const struct query_statement *s = &step->statement;
	const struct sql_lexer l = {sql_skip_blank(s->sql, s->sql + s->sql_len), s->sql + s->sql_len};

	return sql_main_kind_of(l.p, l.end) == SQL_READ && !sql_comes_next(l, "EXPLAIN");
}

/* ---- columns */

static bool read_types(struct step_results *r, const char *sql, size_t len)
{
	struct statement *prepared;
	struct script_walk walk;
	bool ok;

	if (script_walk_begin(&walk, r->conn->cache, sql, len) != SQLITE_OK)
		return false;
	guard_arm(&r->conn->guard, 0, 0, NULL);
	r->conn->guard.allocations_max = GUARD_BRIEF_ALLOCATIONS;
	ok = script_walk_next(&walk, &prepared) == SQLITE_OK && prepared != NULL;
	for (int i = 0; ok && i < sqlite3_column_count(prepared->stmt); i++) {
		const char *type = sqlite3_column_decltype(prepared->stmt, i);

		buf_puts(&r->types, type != NULL ? type : "");
		buf_put_u8(&r->types, '\0');
	}
	guard_disarm(&r->conn->guard);
	script_walk_end(&walk);
	return ok;
}

bool step_results_prepare(struct step_results *r)
{
	const struct query_statement s = run_statement(r->run);
	struct buf plain = {0};
	bool ok;

	buf_clear(&r->types);
	r->knows_types = true;
	if (!r->run->at.state.is_in_group || s.sql == NULL || s.sql_len > SCRIPT_BYTES_KEPT ||
	    !sql_is_read_or_dml(sql_kind_of(s.sql, s.sql + s.sql_len)))
		return false;
	if (!sql_may_have_lock_clause(s.sql, s.sql + s.sql_len))
		return read_types(r, s.sql, s.sql_len);
	sql_put_without_locks(&plain, s.sql, s.sql + s.sql_len);
	ok = !plain.failed && read_types(r, (const char *)plain.data, plain.len);
	buf_fini(&plain);
	return ok;
}

/* Results report types in lower case, and a stream reports them as they were declared. */
struct respelled {
	const struct result_columns *reported;
	const struct buf *declared;
};

static const char *respelled_name(const void *arg, size_t i)
{
	const struct result_columns *reported = ((const struct respelled *)arg)->reported;

	return reported->name(reported->from, i);
}

/* The columns may have moved since the statement was prepared here, so another one's spelling will do. */
static const char *respelled_type(const void *arg, size_t i)
{
	const struct respelled *columns = arg;
	const char *type = columns->reported->type(columns->reported->from, i);
	const char *declared = (const char *)columns->declared->data;

	if (type == NULL || type[0] == '\0')
		return NULL;
	for (size_t at = 0, column = 0; !columns->declared->failed && at < columns->declared->len; column++) {
		if (sqlite3_stricmp(declared + at, type) == 0) {
			type = declared + at;
			if (column >= i)
				break;
		}
		at += strlen(declared + at) + 1;
	}
	return type;
}

/* ---- one result, in any format */

static bool is_wanted(const struct step_results *r)
{
	return r->skipped == 0 && r->expected > 0 && run_current(r->run)->kind != STEP_SEQUENCE;
}

static bool wants_rows(const struct step_results *r)
{
	return is_wanted(r) && run_current(r->run)->kind != STEP_DESCRIBE && !run_current(r->run)->omits_rows;
}

static void begin_result(struct step_results *r, const struct result_columns *columns)
{
	const struct respelled respelled = {columns, &r->types};
	struct description d = {.columns = {columns->count, respelled_name, respelled_type, &respelled}};
	struct stream_run *run = r->run;

	r->is_in_result = true;
	if (!is_wanted(r))
		return;
	if (columns->count > 0 && !r->knows_types)
		step_results_prepare(r);
	if (run_current(run)->kind != STEP_DESCRIBE) {
		step_answer_begin_result(&run->answer, run->at.step, &d.columns);
		return;
	}
	d.is_readonly = step_is_select(run_current(run));
	d.columns.count = d.is_readonly ? d.columns.count : 0;
	d.params = execution_params_of(r->params);
	step_answer_put_description(&run->answer, run->at.step, &d);
}

static void put_counters(struct stream_run *run, int64_t changes)
{
	const struct query_statement *s = &run_current(run)->statement;
	const bool omits_rowid = changes > 1 && run->at.state.is_in_group && run->options.omits_bulk_rowid != NULL &&
				 run->options.omits_bulk_rowid(run, s);

	if (run_current(run)->text.kind == SQL_ALTER && run->at.state.is_in_group && run->options.warn_of_alter != NULL)
		run->options.warn_of_alter(run, s);
	step_answer_end_result(&run->answer, run->at.step, changes,
			       omits_rowid ? NULL : &run->at.state.conn.counters.last_rowid);
}

static void put_replay_value(struct step_results *r)
{
	const struct buf *value = r->replay_values++;

	buf_put(&r->run->answer.replay_value, value->data, value->len);
	r->run->answer.out.failed |= value->failed;
}

static void end_result(struct step_results *r, const struct result_counters *result)
{
	struct stream_run *run = r->run;
	struct query_statement s;

	r->is_in_result = false;
	if (r->skipped > 0) {
		r->skipped--;
		return;
	}
	if (r->expected == 0)
		return;
	s = run_statement(run);
	run->answer.out.failed |= s.sql == NULL;
	if (r->replay_values != NULL)
		put_replay_value(r);
	if (run_current(run)->kind != STEP_DESCRIBE) {
		if (s.sql != NULL && sql_main_kind_of(s.sql, s.sql + s.sql_len) == SQL_DML)
			counter_values_add(&run->at.state.conn.counters, result);
		if (is_wanted(r))
			put_counters(run, result->changes);
	}
	run_pass_statement(run);
	r->expected--;
	r->knows_types = false;
	buf_clear(&r->types);
}

/* ---- typed rows */

static void begin_typed_result(struct step_results *r, const struct rows_reader *reader)
{
	const struct result_columns columns = rows_reader_columns(reader);

	begin_result(r, &columns);
}

static void put_typed_row(struct step_results *r, const struct rows_reader *reader)
{
	if (wants_rows(r))
		step_answer_put_row(&r->run->answer, rows_reader_values(reader), rows_reader_column_count(reader));
}

static void end_read(struct step_results *r)
{
	if (r->is_in_result)
		end_result(r, &(struct result_counters){0});
}

static void take_typed_rows(struct step_results *r)
{
	struct query_error *error = &r->json.error;
	enum rows_event event;

	while ((event = rows_reader_next(r->typed, error)) == ROWS_ROW || event == ROWS_RESULT) {
		if (event == ROWS_RESULT) {
			end_read(r);
			begin_typed_result(r, r->typed);
		} else {
			size_t len;
			const void *row = rows_reader_encoded_row(r->typed, &len);

			r->hash = results_hash_row(r->hash, row, len, r->is_ordered);
			r->row_count++;
			put_typed_row(r, r->typed);
		}
	}
	error->outcome_unknown = false; /* Only reads have this format, whatever a message quotes. */
	r->is_complete = event == ROWS_DONE;
	if (r->is_complete || (event == ROWS_REFUSED && error->statement >= (int)rows_reader_result_count(r->typed)))
		end_read(r);
}

void step_results_feed_rows(struct step_results *r, const void *bytes, size_t len)
{
	if (r->json.error.code != QUERY_OK)
		return;
	if ((r->typed == NULL && rows_reader_create(&r->typed, 200, TYPED_ROWS_TYPE, NULL, NULL) != DB_OK) ||
	    rows_reader_feed(r->typed, bytes, len) != DB_OK)
		query_error_set_memory(&r->json.error);
	else
		take_typed_rows(r);
}

/* ---- a list of results */

static bool take_listed_rows(struct step_results *r, const struct step_result *result)
{
	struct rows_reader *reader = results_open(result, &r->json.error);
	enum rows_event event = ROWS_MORE;

	if (reader == NULL)
		return false;
	begin_typed_result(r, reader);
	while (wants_rows(r) && (event = rows_reader_next(reader, &r->json.error)) == ROWS_ROW)
		put_typed_row(r, reader);
	rows_reader_free(reader);
	return event == ROWS_MORE;
}

static bool take_listed(void *arg, const struct step_result *result)
{
	struct step_results *r = arg;
	const struct result_counters counters = results_counters(result);

	if (result->rows == NULL)
		begin_result(r, &(struct result_columns){0});
	else if (!take_listed_rows(r, result))
		return false;
	end_result(r, &counters);
	return true;
}

void step_results_feed_list(struct step_results *r, const void *bytes, size_t len)
{
	r->is_complete = results_each(bytes, len, take_listed, r, &r->json.error) == QUERY_OK;
	r->json.error.outcome_unknown = !r->is_complete; /* The statements have run. */
}

/* ---- JSON */

struct json_columns {
	struct json *names, *types;
};

static const char *string_at(const struct json *array, size_t i)
{
	const struct json *v = json_first(array);

	while (i-- > 0)
		v = json_next(v);
	return json_as_string(v);
}

static const char *name_at(const void *columns, size_t i)
{
	return string_at(((const struct json_columns *)columns)->names, i);
}

static const char *type_at(const void *columns, size_t i)
{
	return string_at(((const struct json_columns *)columns)->types, i);
}

static void begin_json_result(struct step_results *r, const struct answer_result *result)
{
	struct json_columns columns = {0};

	if (result->columns.len > 0) {
		columns.names = json_parse(result->columns.data, result->columns.len, NULL);
		columns.types = json_parse(result->types.data, result->types.len, NULL);
		r->run->answer.out.failed |= columns.names == NULL;
	}
	begin_result(r, &(struct result_columns){json_count(columns.names), name_at, type_at, &columns});
	json_free(columns.names);
	json_free(columns.types);
}

static void put_tagged_value(struct buf *out, struct span v)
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

static void on_json_row(void *arg, const struct answer_result *result, struct span row)
{
	struct step_results *r = arg;
	struct step_answer *a = &r->run->answer;
	struct span values = span_inside(row), v;

	if (!r->is_in_result)
		begin_json_result(r, result);
	if (!wants_rows(r))
		return;
	step_answer_begin_row(a);
	for (const char *comma = ""; span_next(&values, &v); comma = ",") {
		buf_puts(&a->out, comma);
		if (a->pipeline->wants_plain_rows)
			span_put_plain(&a->out, v);
		else
			put_tagged_value(&a->out, v);
	}
	step_answer_end_row(a);
}

static void on_json_result(void *arg, const struct answer_result *result)
{
	const struct result_counters counters = {result->rows_affected, result->total_changes, result->last_insert_id,
						 result->last_insert_id != 0 || result->inserts_zero};
	struct step_results *r = arg;

	if (!r->is_in_result)
		begin_json_result(r, result);
	end_result(r, &counters);
}

void step_results_feed_json(struct step_results *r, const void *bytes, size_t len)
{
	answer_reader_feed(&r->json, bytes, len);
}

/* ---- life */

void step_results_init(struct step_results *r, struct stream_run *run, struct query_conn *c, size_t expected)
{
	static const struct answer_handler handler = {on_json_row, on_json_result};

	*r = (struct step_results){.expected = expected, .hash = RESULTS_HASH_OF_NO_ROWS, .run = run, .conn = c};
	answer_reader_init(&r->json, &handler, r);
}

const struct query_error *step_results_finish(struct step_results *r, bool whole, bool may_write)
{
	if (r->typed != NULL && whole) {
		rows_reader_finish(r->typed);
		take_typed_rows(r);
	}
	r->json.only_reads = !may_write;
	if (!r->is_complete || !whole) /* Without a complete JSON response either, this sets the error. */
		answer_reader_finish(&r->json, whole);
	if (r->expected > 1) /* The first of these statements gets the error, whichever has failed. */
		r->json.error.position = 0;
	return r->json.error.code != QUERY_OK ? &r->json.error : NULL;
}

void step_results_fini(struct step_results *r)
{
	answer_reader_fini(&r->json);
	rows_reader_free(r->typed);
	sqlite3_finalize(r->params);
	buf_fini(&r->types);
}
