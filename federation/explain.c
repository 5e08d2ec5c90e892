/* explain.c - see explain.h. */
#include "federation/explain.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "federation/run_passes.h"
#include "federation/scan/scan_sql.h"
#include "federation/scan/scan_whole.h"

#define STRATEGY_BYTES_MAX 128

bool remote_is_explained(const struct federated_request *fr)
{
	return fr != NULL && fr->texts[0] != NULL && fr->texts[0]->statements[0].verb == FEDERATED_PLAN;
}

bool remote_explains_whole(const struct federated_request *fr)
{
	const struct federated_statement *s = remote_is_explained(fr) ? &fr->texts[0]->statements[0] : NULL;

	return s != NULL && s->one_address && !s->names_local;
}

static const char *strategy_of(const struct remote_scan *scan)
{
	if (scan->shape.schema->outer_count > 0)
		return "keys, many in a request, and one value for each; its tables when there are too many";
	if (scan->table->guess.needed > 0)
		return "its first rows; the whole join if those do not fill the page";
	if (scan->in_loop && scan->is_whole)
		return "fetched once with the conditions that stay the same, kept and searched here";
	if (scan->in_loop && scan->keyed && scan->query->prefer_keys && scan->table == scan->query->trial.table)
		return "keys, many in a request; the table once, and perhaps first in the join, when there are too "
		       "many";
	if (scan->in_loop && scan->keyed && !remote_scan_has_hashed(scan))
		return "keys, many in a request";
	if (scan->in_loop && scan->keyed && remote_scan_is_indexed(scan))
		return "keys, many in a request; the table once and found by hash when there are too many";
	if (scan->in_loop && scan->keyed)
		return "keys, many in a request; the table once and found by hash when there are more than a few";
	if (scan->in_loop)
		return "fetched once, kept and read again";
	return scan->query->has_keyed || scan->query->keeps_rows ? "fetched once and kept"
								 : "fetched once, read as it comes";
}

/* Appends a row without its last value, and frees sql. */
static void begin_row(struct buf *out, const char *table, const char *address, struct buf *sql, const char *strategy)
{
	buf_put_u8(out, '[');
	json_put_string(out, table, strlen(table));
	buf_put_u8(out, ',');
	json_put_string(out, address, strlen(address));
	buf_put_u8(out, ',');
	json_put_string(out, (const char *)sql->data, sql->len);
	buf_put_u8(out, ',');
	json_put_string(out, strategy, strlen(strategy));
	buf_put_u8(out, ',');
	out->failed = out->failed || sql->failed;
	buf_fini(sql);
}

static void put_scan(struct buf *out, const struct remote_scan *scan)
{
	const uint64_t rows = atomic_load(&scan->shape.schema->rows);
	const struct remote_query *q = scan->query;
	char strategy[sizeof(q->obstacle) + STRATEGY_BYTES_MAX];
	struct buf sql = {0};

	snprintf(strategy, sizeof(strategy), "%s%s%s%s", q->is_general ? "general, because of " : "", q->obstacle,
		 q->is_general ? "; " : "", strategy_of(scan));
	remote_sql_put_text(&sql, &scan->shape, scan->in_loop && scan->keyed && !scan->is_whole);
	begin_row(out, scan->table->name, scan->table->address, &sql, strategy);
	if (scan->shape.schema->is_query || rows == UINT64_MAX)
		buf_puts(out, "null]");
	else
		buf_printf(out, "%" PRIu64 "]", rows);
}

static void put_whole(struct buf *out, const struct federated_request *fr)
{
	const struct federated_text *text = fr->texts[0];
	const struct federated_statement *s = &text->statements[0];
	const char *asked = fr->request->statements[0].sql, *start = sql_skip_space(asked + s->body, asked + s->end);
	char name[FEDERATED_NAME_MAX];
	struct buf sql = {0};

	federated_ref_name(name, sizeof(name), &text->refs[0]);
	federated_text_rewrite(&sql, text, asked, (size_t)(start - asked), s->end, federated_ref_put_shipped, NULL);
	begin_row(out, name, text->refs[0].address, &sql, "the whole statement runs there");
	buf_puts(out, "null]");
}

/* Returns how many rows it has appended. */
static size_t put_rows(struct buf *out, const struct remote_query *q, const struct federated_request *fr)
{
	size_t count = 0;

	if (remote_explains_whole(fr)) {
		put_whole(out, fr);
		return 1;
	}
	for (size_t i = 0; i < q->scan_count; i++) {
		if (!q->scans[i]->chosen)
			continue;
		buf_puts(out, count++ > 0 ? "," : "");
		put_scan(out, q->scans[i]);
	}
	return count;
}

/* remote_prepare() leaves an invalid statement's error to the run, and none follows here. */
static enum query_code choose_scans(struct remote_query *q, struct run *r, const struct federated_request *fr)
{
	const struct query_statement *text = &r->request->statements[0];
	struct script_walk walk;
	struct statement *s;
	int rc;

	q->keeps_rows = fr->texts[0]->statements[0].writes_local;
	r->error->code = QUERY_OK;
	if (remote_prepare(q, r) != QUERY_OK)
		return r->error->code;
	if (script_walk_begin(&walk, r->c->cache, text->sql, text->sql_len) != SQLITE_OK)
		return query_error_set_memory(r->error);
	if ((rc = script_walk_next(&walk, &s)) != SQLITE_OK)
		conn_error(r->c, rc, r->error);
	script_walk_end(&walk);
	return r->error->code;
}

enum query_outcome remote_explain(struct remote_query *q, struct run *r, const struct federated_request *fr)
{
	size_t count;

	if (r->request->format != QUERY_ROWS) {
		query_error_set(r->error, QUERY_BAD_REQUEST, "EXPLAIN FEDERATED answers in format \"rows\" only");
		return QUERY_FAILED;
	}
	if (!remote_explains_whole(fr) && choose_scans(q, r, fr) != QUERY_OK)
		return QUERY_FAILED;
	buf_puts(r->out, r->sink != NULL ? "{" : "{\"status\":\"ok\",");
	if (r->request->from_statements)
		buf_puts(r->out, "\"results\":[{");
	buf_puts(r->out, "\"columns\":[\"table\",\"node\",\"sql\",\"strategy\",\"rows\"],"
			 "\"types\":[\"\",\"\",\"\",\"\",\"\"],\"rows\":[");
	count = put_rows(r->out, q, fr);
	buf_printf(r->out, "],\"row_count\":%zu", count);
	if (r->request->from_statements)
		buf_puts(r->out, "}]");
	return r->out->failed ? run_out_of_memory(r) : QUERY_ANSWERED;
}
