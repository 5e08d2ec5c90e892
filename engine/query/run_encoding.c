/* run_encoding.c - see run_encoding.h. */
#include "engine/query/run_encoding.h"

#include "common/base/clock.h"
#include "engine/query/result_list.h"
#include "engine/query/typed_rows.h"

/* The statement whose column names and types the result has. */
static sqlite3_stmt *described(const struct run *r, const struct statement *s)
{
	if (r->described == NULL || r->described[r->index] == NULL || s->control != CONTROL_NONE)
		return s->stmt;
	return r->described[r->index];
}

/* ---- JSON */

static void put_json_columns(struct run *r, struct statement *s)
{
	const struct query_request *request = r->request;

	if (r->results)
		buf_puts(r->out, r->index > 0 ? ",{" : "{");
	if (!statement_has_rows(s))
		return;
	if (!result_shape_update(&s->shape, request->format, request->qualifies_columns && !s->writes, described(r, s)))
		r->out->failed = true;
	else if (request->format != QUERY_NDJSON)
		buf_put(r->out, s->shape.head.data, s->shape.head.len);
	s->shape.integer_texts = request->integer_texts;
}

/* SQLite silently ignores PRAGMA incremental_vacuum in a database without auto_vacuum. */
static bool is_idle_vacuum(struct query_conn *c, const struct statement *s)
{
	const char *sql = sqlite3_sql(s->stmt);

	return sql_has_word(sql, sql + strlen(sql), "incremental_vacuum") &&
	       sql_query_int(c->db, NULL, "PRAGMA auto_vacuum") == 0;
}

static void put_json_counters(struct run *r, const struct statement_run *result)
{
	const struct statement *s = result->statement;

	if (statement_has_rows(s)) {
		result_put_row_count(r->out, result->row_count);
		if (s->writes)
			buf_put_u8(r->out, ',');
	}
	if (s->writes || s->control != CONTROL_NONE)
		result_put_counters(r->out, &result->counters, r->request->integer_texts, r->request->reports_counters);
	if (s->pragma_writes && is_idle_vacuum(r->c, s))
		buf_puts(r->out, ",\"message\":\"nothing was freed, because auto_vacuum is off; run VACUUM instead\"");
	if (r->results)
		buf_put_u8(r->out, '}');
}

static void put_json(struct run *r, const struct response_part *part)
{
	const enum query_format format = r->request->format;

	if (format == QUERY_NDJSON && part->kind != PART_COLUMNS && part->kind != PART_ROW)
		return;
	switch (part->kind) {
	case PART_BEGIN:
		buf_puts(r->out, r->sink != NULL ? "{" : "{\"status\":\"ok\",");
		if (r->results)
			buf_puts(r->out, "\"results\":[");
		break;
	case PART_COLUMNS:
		put_json_columns(r, part->result->statement);
		break;
	case PART_ROW:
		result_put_values(r->out, &part->result->statement->shape, format, part->result->row_count,
				  part->values);
		break;
	case PART_COUNTERS:
		put_json_counters(r, part->result);
		break;
	case PART_END:
		if (r->results)
			buf_put_u8(r->out, ']');
		break;
	}
}

static void put_json_error(struct run *r)
{
	if (r->open == RUN_OPEN_ROWS)
		buf_puts(r->out, r->results ? "]}" : "]");
	if (r->open != RUN_OPEN_ANSWER && r->results)
		buf_puts(r->out, "]");
	buf_puts(r->out, ",");
	answer_put_error_fields(r->out, r->error);
	buf_puts(r->out, "}\n");
}

/* ---- typed rows */

static void put_typed_rows(struct run *r, const struct response_part *part)
{
	switch (part->kind) {
	case PART_BEGIN:
		typed_rows_put_magic(r->out);
		break;
	case PART_COLUMNS:
		if (!typed_rows_put_columns(r->out, described(r, part->result->statement),
					    r->request->qualifies_columns))
			r->out->failed = true;
		break;
	case PART_ROW:
		typed_rows_put_values(r->out, part->values, part->value_count);
		break;
	case PART_COUNTERS:
		typed_rows_put_result_end(r->out, part->result->row_count);
		break;
	case PART_END:
		break;
	}
}

/* ---- a list of results */

static void end_list_entry(struct run *r, const struct statement_run *result)
{
	const struct result_counters *counters = &result->counters;
	const struct step_result entry = {.index = (unsigned)r->index,
					  .writes = result->statement->writes,
					  .inserts_zero = counters->has_inserted && counters->last_rowid == 0,
					  .changes = counters->changes,
					  .last_rowid = counters->last_rowid,
					  .total_changes = counters->total_changes,
					  .rows_len = r->out->len - r->rows_start};

	result_list_add_in_place(r->out, &entry);
}

static void put_list(struct run *r, const struct response_part *part)
{
	if (part->kind == PART_BEGIN)
		result_list_begin(r->out, r->request);
	if (part->kind == PART_COLUMNS)
		r->rows_start = r->out->len;
	if (part->result != NULL && statement_has_rows(part->result->statement))
		put_typed_rows(r, part);
	if (part->kind == PART_COUNTERS)
		end_list_entry(r, part->result);
}

/* ---- any format */

/* A stream's read meets query.result_bytes_max with the size of its JSON, whichever partition executes it. */
static bool counts_json(const struct run *r)
{
	return r->typed && r->request->is_of_stream && r->limits.result_bytes_max != 0;
}

void run_encode(struct run *r, const struct response_part *part)
{
	const size_t before = r->out->len;

	if (!r->typed || counts_json(r))
		put_json(r, part);
	else if (r->reading)
		put_typed_rows(r, part);
	else
		put_list(r, part);
	r->bytes += r->out->len - before;
	if (counts_json(r)) {
		r->out->len = before;
		put_typed_rows(r, part);
	}
}

void run_encode_trailer(struct run *r, uint64_t lsn, uint64_t started_us)
{
	if (r->typed) {
		typed_rows_put_end(r->out, r->index, lsn);
	} else if (run_is_one_object(r)) {
		const uint64_t now_us = clock_mono_us(); /* Another thread may have read started_us. */

		answer_put_trailer_fields(r->out, lsn, r->c->options.node_id,
					  now_us > started_us ? now_us - started_us : 0);
	}
}

void run_encode_success(struct run *r)
{
	if (run_is_one_object(r))
		buf_puts(r->out, r->sink != NULL ? ",\"status\":\"ok\"}\n" : "}\n");
}

void run_encode_error(struct run *r)
{
	if (r->request->format == QUERY_NDJSON)
		answer_put_error(r->out, r->error);
	else if (r->typed)
		typed_rows_put_error(r->out, r->error);
	else
		put_json_error(r);
}
