/* ship_request.c - see ship_request.h. */
#include "federation/plan/ship_request.h"

#include <inttypes.h>

void ship_put_statement(struct buf *out, const struct query_statement *s)
{
	bool named = s->param_count > 0 && s->params[0].name != NULL;

	buf_puts(out, "\"sql\":");
	json_put_string(out, s->sql, s->sql_len);
	for (size_t i = 0; i < s->param_count; i++) {
		buf_puts(out, i > 0 ? "," : named ? ",\"params\":{" : ",\"params\":[");
		if (named) {
			json_put_string(out, s->params[i].name, strlen(s->params[i].name));
			buf_put_u8(out, ':');
		}
		json_put_value(out, &s->params[i].value);
	}
	if (s->param_count > 0)
		buf_puts(out, named ? "}" : "]");
}

static void put_statement(struct buf *out, const struct query_statement *s, const struct federated_text *scan)
{
	struct query_statement shipped = *s;
	struct buf sql = {0};

	if (scan != NULL) {
		federated_text_rewrite(&sql, scan, s->sql, 0, s->sql_len, federated_ref_put_shipped, NULL);
		shipped = (struct query_statement){(const char *)sql.data, sql.len, s->params, s->param_count};
	}
	ship_put_statement(out, &shipped);
	out->failed = out->failed || sql.failed;
	buf_fini(&sql);
}

/* fr is NULL if the texts stay as they are. */
static void put_statements(struct buf *out, const struct query_request *r, const struct federated_request *fr)
{
	buf_puts(out, r->from_statements ? "\"statements\":[{" : "");
	for (size_t i = 0; i < r->statement_count; i++) {
		buf_puts(out, i > 0 ? "},{" : "");
		put_statement(out, &r->statements[i], fr != NULL ? fr->texts[i] : NULL);
	}
	buf_puts(out, r->from_statements ? "}]" : "");
}

void ship_stream_request_put(struct buf *out, const struct query_request *r)
{
	buf_printf(out, "{\"timeout_ms\":%" PRIu64 ",", r->timeout_ms);
	put_statements(out, r, NULL);
	json_put_member(out, "request_id", r->request_id);
	buf_puts(out, "}");
}

void ship_request_put(struct buf *out, const struct federated_request *fr, enum query_format format, bool integer_texts,
		      uint64_t timeout_ms)
{
	static const char *const consistencies[] = {"linearizable", "session", "stale"};
	static const char *const formats[] = {"rows", "objects", "ndjson"};
	const struct query_request *r = fr->request;

	buf_put_u8(out, '{');
	put_statements(out, r, fr);
	buf_printf(out, ",\"consistency\":\"%s\",\"format\":\"%s\"", consistencies[r->consistency], formats[format]);
	if (integer_texts)
		buf_puts(out, ",\"integers\":\"text\"");
	buf_printf(out, ",\"timeout_ms\":%" PRIu64, timeout_ms);
	if (r->min_lsn > 0)
		buf_printf(out, ",\"min_lsn\":%" PRIu64, r->min_lsn);
	if (r->max_lag_ms != UINT64_MAX)
		buf_printf(out, ",\"max_lag_ms\":%" PRIu64, r->max_lag_ms);
	json_put_member(out, "request_id", r->request_id);
	buf_puts(out, "}");
}
