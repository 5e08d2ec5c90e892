/* rqlite_request.c - see rqlite_request.h. Unknown options are ignored, as rqlite ignores them. */
#include "gateway/dialects/rqlite_request.h"

#include <event2/http.h>
#include <inttypes.h>
#include <stdlib.h>
#include <strings.h>

#include "common/base/text.h"
#include "common/api/request.h"
#include "gateway/dialects/rqlite_time.h"

/* ---- options. libevent's parser refuses those without a value, which rqlite's clients send. */

/* Where the option's value begins; NULL: it is absent. */
static const char *find_option(const char *options, const char *name)
{
	size_t len = strlen(name);
	const char *p;

	for (p = options; p != NULL; p = strchr(p, '&')) {
		p += *p == '&';
		if (strcspn(p, "=&") == len && memcmp(p, name, len) == 0)
			return p + len + (p[len] == '=');
	}
	return NULL;
}

bool rqlite_has_option(const char *options, const char *name)
{
	return find_option(options, name) != NULL;
}

bool rqlite_get_option(const char *options, const char *name, struct buf *value)
{
	const char *p = find_option(options, name);
	char *encoded, *decoded;
	size_t len;

	value->len = 0;
	if (p == NULL)
		return false;
	encoded = strndup(p, strcspn(p, "&"));
	decoded = encoded != NULL ? evhttp_uridecode(encoded, true, &len) : NULL;
	value->failed |= decoded == NULL;
	if (decoded != NULL && buf_reserve(value, len + 1)) {
		memcpy(value->data, decoded, len + 1);
		value->len = len;
	}
	free(encoded);
	free(decoded);
	return !value->failed;
}

/* The options of one request, while they are read. */
struct option_reader {
	const char *options;
	struct buf value;
	struct query_error *error;
};

static const char *read_option(struct option_reader *o, const char *name)
{
	return rqlite_get_option(o->options, name, &o->value) ? (const char *)o->value.data : "";
}

/* *ms is 0 if the option is absent, zero or negative. */
static enum query_code read_duration(uint64_t *ms, struct option_reader *o, const char *name)
{
	double exact_ms;

	if (!rqlite_duration_parse(read_option(o, name), &exact_ms))
		return query_error_set(o->error, QUERY_BAD_REQUEST, "%s must be a duration such as 500ms or 5s", name);
	*ms = exact_ms <= 0 ? 0 : exact_ms < 1 ? 1 : (uint64_t)exact_ms;
	return QUERY_OK;
}

static enum query_code read_timeout(struct rqlite_request *r, struct option_reader *o)
{
	if (read_duration(&r->timeout_ms, o, "db_timeout") != QUERY_OK)
		return o->error->code;
	r->is_db_timeout = r->timeout_ms > 0;
	return r->is_db_timeout ? QUERY_OK : read_duration(&r->timeout_ms, o, "timeout");
}

/* The LSN of a stale read may be lower than one that the client has seen, so `queue` ignores the level. */
static enum query_code read_level(struct rqlite_request *r, struct option_reader *o)
{
	const char *level = r->queue ? "weak" : read_option(o, "level");
	bool is_stale = strcasecmp(level, "none") == 0;
	uint64_t freshness_ms = 0;

	r->redirect =
	    rqlite_has_option(o->options, "redirect") && !r->queue &&
	    (!is_stale || r->endpoint == RQLITE_EXECUTE || (r->endpoint == RQLITE_REQUEST && r->entries.may_write));
	if (!is_stale) {
		if (level[0] != '\0' && strcasecmp(level, "auto") != 0)
			buf_puts(&r->consistency, ",\"consistency\":\"linearizable\"");
		return QUERY_OK;
	}
	buf_puts(&r->consistency, ",\"consistency\":\"stale\"");
	if (read_duration(&freshness_ms, o, "freshness") != QUERY_OK)
		return o->error->code;
	if (freshness_ms > 0)
		buf_printf(&r->consistency, ",\"max_lag_ms\":%" PRIu64, freshness_ms);
	return QUERY_OK;
}

static enum query_code put_request_id(struct rqlite_request *r, struct option_reader *o)
{
	const char *id = read_option(o, "request_id");

	if (r->endpoint == RQLITE_QUERY || !rqlite_has_option(o->options, "request_id"))
		return QUERY_OK;
	if (!query_request_id_ok(id, o->value.len))
		return query_error_set(o->error, QUERY_BAD_REQUEST,
				       "request_id must have 1 to %d bytes of UTF-8 and no control characters",
				       QUERY_REQUEST_ID_MAX);
	if (r->entries.count > 1 && !r->transaction)
		return query_error_set(o->error, QUERY_BAD_REQUEST,
				       "a request_id for several statements needs the option transaction");
	buf_puts(&r->query_options, ",\"request_id\":");
	json_put_string(&r->query_options, id, o->value.len);
	return QUERY_OK;
}

static enum query_code read_options(struct rqlite_request *r, struct option_reader *o)
{
	r->transaction = rqlite_has_option(o->options, "transaction") || rqlite_has_option(o->options, "atomic");
	r->timings = rqlite_has_option(o->options, "timings");
	r->associative = rqlite_has_option(o->options, "associative");
	r->blob_array = rqlite_has_option(o->options, "blob_array");
	r->pretty = rqlite_has_option(o->options, "pretty");
	r->raft_index = rqlite_has_option(o->options, "raft_index");
	if (r->associative)
		buf_puts(&r->query_options, ",\"format\":\"objects\"");
	if (r->endpoint != RQLITE_EXECUTE && !r->entries.name_other_clusters &&
	    rqlite_has_option(o->options, "qualify_columns"))
		buf_puts(&r->query_options, ",\"column_names\":\"qualified\"");
	if (read_timeout(r, o) != QUERY_OK || read_level(r, o) != QUERY_OK || put_request_id(r, o) != QUERY_OK)
		return o->error->code;
	if (o->value.failed || r->query_options.failed || r->consistency.failed)
		return query_error_set(o->error, QUERY_INTERNAL, "out of memory");
	return QUERY_OK;
}

/* ---- the body */

static void read_entry(struct entries *entries, struct json_reader *json)
{
	bool is_array = json->value.type == JSON_ARRAY;
	struct rqlite_params params;
	struct json_value sql;

	if (is_array)
		json_reader_next(json);
	sql = json->value;
	if (sql.type != JSON_STRING) {
		json_reader_refuse(json, "a statement is a string, or an array that begins with a string");
		return;
	}
	entries->may_be_empty = true; /* "" has no result */
	if (is_array)
		rqlite_params_read(&params, json, &sql);
	entries_add(entries, sql.text, sql.len, NULL, is_array ? &params : NULL);
	if (is_array)
		rqlite_params_fini(&params);
}

static enum query_code read_json(struct entries *entries, const char *body, size_t len, struct query_error *error)
{
	struct json_reader json;
	enum query_code code;

	json_reader_init(&json, body, len);
	json.takes_any_number = true;
	if (json_reader_next(&json) && json.value.type != JSON_ARRAY)
		json_reader_refuse(&json, "expected an array of statements");
	while (json_reader_next(&json))
		read_entry(entries, &json);
	code = entries_check(entries, &json.error, error);
	json_reader_fini(&json);
	return code;
}

static enum query_code read_sql(struct entries *entries, const char *sql, size_t len, struct query_error *error)
{
	const size_t valid = text_utf8_valid_len(sql, len);

	if (valid < len)
		return query_error_set(error, QUERY_BAD_REQUEST, "the SQL is not UTF-8 at byte %zu", valid + 1);
	entries_add(entries, sql, len, NULL, NULL);
	return entries_check(entries, NULL, error);
}

/* fetch() calls every string text/plain, JSON too. No SQL begins with a bracket. */
static bool is_sql_body(const struct rqlite_input *input)
{
	return input->is_plain_text && (input->body_len == 0 || input->body[0] != '[');
}

enum query_code rqlite_request_parse(struct rqlite_request *r, const struct rqlite_input *input,
				     struct query_error *error)
{
	struct option_reader o = {.options = input->options, .error = error};
	enum query_code code;

	*r = (struct rqlite_request){.endpoint = input->endpoint,
				     .entries = {.statements_max = input->statements_max, .keeps_blank = true}};
	r->queue = r->endpoint == RQLITE_EXECUTE && rqlite_has_option(o.options, "queue");
	r->entries.may_be_empty =
	    (r->queue && rqlite_has_option(o.options, "wait")) || (input->body != NULL && is_sql_body(input));
	if (input->body == NULL) {
		const char *sql = read_option(&o, "q");

		code = read_sql(&r->entries, sql, o.value.len, error);
	} else if (is_sql_body(input)) {
		code = read_sql(&r->entries, input->body, input->body_len, error);
	} else {
		code = read_json(&r->entries, input->body, input->body_len, error);
	}
	if (code == QUERY_OK)
		code = read_options(r, &o);
	buf_fini(&o.value);
	return code;
}

void rqlite_request_fini(struct rqlite_request *r)
{
	entries_fini(&r->entries);
	buf_fini(&r->query_options);
	buf_fini(&r->consistency);
}
