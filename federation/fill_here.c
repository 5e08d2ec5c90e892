/* fill_here.c - see fill_here.h. */
#include "federation/fill_here.h"

#include <stdlib.h>
#include <string.h>

#include "common/sql/outline.h"
#include "engine/query/typed_rows.h"
#include "engine/rows/grizzly_rows.h"
#include "federation/run_here.h"

#define FILL_BYTES_MAX ((size_t)48 << 20) /* of the rows; a value may have 64 MiB */

static enum query_code run_job(struct remote_job *job, struct query_conn *c, struct buf *rows,
			       struct query_error *error)
{
	const struct run fresh = {
	    .c = c, .error = error, .out = rows, .limits.bytes_max = FILL_BYTES_MAX, .reading = true, .typed = true};

	switch (remote_job_run(job, &fresh)) {
	case QUERY_ANSWERED:
		return QUERY_OK;
	case QUERY_OVER_BUDGET:
		return query_error_set(error, QUERY_TOO_LARGE,
				       "this write needs more than %zu MiB of rows of other nodes: split it",
				       FILL_BYTES_MAX >> 20);
	case QUERY_ABANDONED:
		return query_error_set(error, QUERY_NO_MASTER, "the node is stopping; the request was not executed");
	default:
		return error->code;
	}
}

/* ---- INSERT INTO table SELECT …, which alone needs the other nodes */

bool remote_fill_split(const struct federated_text *text, const char *sql, struct remote_fill_parts *parts)
{
	const struct federated_statement *s = &text->statements[0];
	struct sql_outline o;
	struct sql_token t;

	if (!sql_outline_write(&o, sql + s->start, s->end - s->start) || o.verb != VERB_INSERT ||
	    !clause_is_empty(o.with) || o.has_ignored_with || !sql_begins_select(o.source))
		return false;
	*parts = (struct remote_fill_parts){s->start, (size_t)(o.source.p - sql), (size_t)(o.upsert.p - sql), s->end};
	for (struct sql_lexer tail = {o.upsert.p, sql + s->end}; sql_token_next(&tail, &t);)
		if (t.kind == SQL_TOKEN_VARIABLE || t.kind == SQL_TOKEN_REF)
			return false;
	return text->refs[0].start >= parts->select;
}

/* How many columns rows have; 0: they are no answer. */
static size_t count_columns(const struct buf *rows)
{
	struct rd in = {rows->data, rows->len, false};

	rd_bytes(&in, TYPED_ROWS_MAGIC_LEN);
	return typed_rows_skip_columns(&in);
}

/* The request for the writer: the statement with rows (an answer in typed rows) in place of its SELECT. *out is for
 * query_request_free(); it borrows from, which it is a stand-in for. INTERNAL: no memory, or rows are no answer.
 * TOO_LARGE: too many columns. */
static enum query_code remote_fill_build(struct query_request **out, const struct query_request *from,
					 const struct remote_fill_parts *parts, const struct buf *rows,
					 struct query_error *error)
{
	struct block {
		struct query_request request;
		struct query_statement statement;
		struct query_param param;
	} * b;
	const char *sql = from->statements[0].sql;
	size_t columns = count_columns(rows), i;
	struct buf text = {0};
	char *bytes;

	*out = NULL;
	if (columns > GRIZZLY_ROWS_COLUMNS_MAX)
		return query_error_set(error, QUERY_TOO_LARGE,
				       "an INSERT from other nodes' tables may have %d columns, this one has %zu",
				       GRIZZLY_ROWS_COLUMNS_MAX, columns);
	buf_put(&text, sql + parts->start, parts->select - parts->start);
	buf_puts(&text, "SELECT ");
	for (i = 0; i < columns; i++)
		buf_printf(&text, "%sc%zu", i > 0 ? "," : "", i);
	buf_puts(&text, " FROM grizzly_rows(?) WHERE true "); /* an ON CONFLICT needs a WHERE before it */
	buf_put(&text, sql + parts->select_end, parts->end - parts->select_end);
	b = columns > 0 && !text.failed ? malloc(sizeof(*b) + text.len + 1 + rows->len) : NULL;
	if (b != NULL) {
		bytes = (char *)(b + 1);
		memcpy(bytes, text.data, text.len);
		bytes[text.len] = '\0';
		memcpy(bytes + text.len + 1, rows->data, rows->len);
		b->request = *from;
		b->request.document = NULL;
		b->request.reports_positions = false;
		b->request.asked = from;
		b->request.statements = &b->statement;
		b->param =
		    (struct query_param){.value = {.type = QUERY_BLOB, .data = {bytes + text.len + 1, rows->len}}};
		b->statement = (struct query_statement){bytes, text.len, &b->param, 1};
		*out = &b->request;
	}
	buf_fini(&text);
	return b != NULL ? QUERY_OK : query_error_set(error, QUERY_INTERNAL, "out of memory");
}

/* Appends the SELECT alone; in parentheses if its tables are all of one node, so that it may be sent there whole. */
static enum query_code put_select(struct buf *text, const struct query_statement *whole,
				  const struct remote_fill_parts *parts, struct query_error *error)
{
	const char *sql = whole->sql + parts->select;
	size_t len = parts->select_end - parts->select;
	struct federated_text *found;
	bool alone;

	if (federated_text_scan(&found, sql, len, error) != QUERY_OK)
		return error->code;
	alone = found->statements[0].one_address && !found->statements[0].names_local && whole->param_count == 0;
	federated_text_free(found);
	buf_printf(text, alone ? "SELECT * FROM (%.*s\n)" : "%.*s", (int)len, sql); /* it may end in a comment */
	buf_put_u8(text, '\0');
	return text->failed ? query_error_set(error, QUERY_INTERNAL, "out of memory") : QUERY_OK;
}

static enum query_code fill_by_select(struct remote_job *job, struct query_conn *c,
				      const struct remote_fill_parts *parts, struct query_request **filled,
				      struct query_error *error)
{
	const struct federated_request *fr = job->request;
	struct federated_request *select = NULL;
	struct query_request request = *fr->request;
	struct query_statement statement = request.statements[0];
	struct buf text = {0}, rows = {0};
	enum query_code code = put_select(&text, &statement, parts, error);

	statement.sql = (const char *)text.data;
	statement.sql_len = text.len - 1;
	request.reports_positions = false;
	request.statements = &statement;
	request.from_statements = false;
	request.format = QUERY_ROWS;
	if (code == QUERY_OK)
		code = federated_request_scan(&select, &request, error);
	if (code == QUERY_OK) {
		job->request = select;
		code = run_job(job, c, &rows, error);
	}
	if (code == QUERY_OK)
		code = remote_fill_build(filled, fr->request, parts, &rows, error);
	federated_request_free(select);
	buf_fini(&text);
	buf_fini(&rows);
	return code;
}

/* ---- any */

/* Whether a write with this request_id was committed before. */
static bool is_repeated(struct query_conn *c, const struct query_request *from)
{
	struct query_error ignored = {.statement = -1}; /* the writer looks again */
	bool found = false;
	uint64_t lsn;

	return from->request_id != NULL && query_find_write(c, from->request_id, &found, &lsn, &ignored) == QUERY_OK &&
	       found;
}

/* The request as it is: the writer answers it from its receipt, and never executes it. */
static enum query_code copy_request(struct query_request **filled, const struct query_request *from,
				    struct query_error *error)
{
	struct query_request *copy = malloc(sizeof(*copy));

	if (copy == NULL)
		return query_error_set(error, QUERY_INTERNAL, "out of memory");
	*copy = *from;
	copy->document = NULL;
	copy->reports_positions = false;
	copy->asked = from;
	*filled = copy;
	return QUERY_OK;
}

enum query_code fill_here(const struct federation *f, struct query_conn *c, const struct federated_request *fr,
			  const struct query_read_limits *limits, struct query_request **filled, struct buf *remote,
			  struct query_error *error)
{
	const struct query_request *from = fr->request;
	struct remote_fill_parts parts;
	struct buf rows = {0};
	struct remote_job job;
	enum query_code code;

	*filled = NULL;
	remote_job_init(&job, f, fr, limits);
	if (is_repeated(c, from)) {
		code = copy_request(filled, from, error);
	} else if (from->statement_count == 1 && fr->texts[0]->statement_count == 1 &&
		   remote_fill_split(fr->texts[0], from->statements[0].sql, &parts)) {
		code = fill_by_select(&job, c, &parts, filled, error);
	} else {
		job.copied = filled;
		code = run_job(&job, c, &rows, error);
	}
	if (code == QUERY_OK)
		remote_asker_put(job.asker, remote);
	buf_fini(&rows);
	remote_asker_fini(job.asker);
	return code;
}
