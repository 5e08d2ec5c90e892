/* explain.c - see explain.h. */
#include "federation/explain.h"

#include <inttypes.h>
#include <string.h>

#include "federation/scan/scan_sql.h"
#include "federation/scan/scan_whole.h"

static const char *strategy_of(const struct remote_scan *scan)
{
	if (scan->shape.schema->outer_count > 0)
		return "keys, many in a request, and one value for each; its tables when there are too many";
	if (scan->table->guess.needed > 0)
		return "its first rows; the whole join if those do not fill the page";
	if (scan->in_loop && scan->keyed && remote_scan_is_indexed(scan))
		return "keys, many in a request; the table once and found by hash when there are too many";
	if (scan->in_loop && scan->keyed)
		return "keys, many in a request; the table once and found by hash when there are more than a few";
	if (scan->in_loop)
		return "fetched once, kept and read again";
	return scan->query->has_keyed ? "fetched once and kept" : "fetched once, read as it comes";
}

static void put_row(struct buf *out, const struct remote_scan *scan, bool first)
{
	uint64_t rows = atomic_load(&scan->shape.schema->rows);
	struct buf sql = {0};

	remote_sql_put_text(&sql, &scan->shape, scan->in_loop && scan->keyed);
	buf_puts(out, first ? "[" : ",[");
	json_put_string(out, scan->table->name, strlen(scan->table->name));
	buf_put_u8(out, ',');
	json_put_string(out, scan->table->address, strlen(scan->table->address));
	buf_put_u8(out, ',');
	json_put_string(out, (const char *)sql.data, sql.len);
	buf_printf(out, ",\"%s\"", strategy_of(scan));
	if (scan->shape.schema->is_query || rows == UINT64_MAX)
		buf_puts(out, ",null]");
	else
		buf_printf(out, ",%" PRIu64 "]", rows);
	out->failed = out->failed || sql.failed;
	buf_fini(&sql);
}

enum query_outcome remote_explain(struct remote_query *q, struct run *r)
{
	size_t i, count = 0;

	if (r->request->format != QUERY_ROWS) {
		query_error_set(r->error, QUERY_BAD_REQUEST, "EXPLAIN FEDERATED answers in format \"rows\" only");
		return QUERY_FAILED;
	}
	buf_puts(r->out, r->sink != NULL ? "{" : "{\"status\":\"ok\",");
	if (r->request->from_statements)
		buf_puts(r->out, "\"results\":[{");
	buf_puts(r->out, "\"columns\":[\"table\",\"node\",\"sql\",\"strategy\",\"rows\"],"
			 "\"types\":[\"\",\"\",\"\",\"\",\"\"],\"rows\":[");
	for (i = 0; i < q->scan_count; i++)
		if (q->scans[i]->chosen)
			put_row(r->out, q->scans[i], count++ == 0);
	buf_printf(r->out, "],\"row_count\":%zu", count);
	if (r->request->from_statements)
		buf_puts(r->out, "}]");
	return r->out->failed ? run_out_of_memory(r) : QUERY_ANSWERED;
}
