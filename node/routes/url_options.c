/* url_options.c - see url_options.h. */
#include "node/routes/url_options.h"

#include <string.h>

#include "common/http/body.h"
#include "common/json/json_reader.h"
#include "gateway/dialects/rqlite_request.h"
#include "gateway/script_body.h"

enum option { REQUEST_ID, CONSISTENCY, MIN_LSN, MAX_LAG_MS, OPTION_COUNT };

static const char *const names[OPTION_COUNT] = {"request_id", "consistency", "min_lsn", "max_lag_ms"};

struct outline {
	bool has[OPTION_COUNT];
	size_t brace; /* the position of the last one; 0: the body is no JSON object with members */
};

static bool has_any_option(const char *options)
{
	for (enum option option = 0; option < OPTION_COUNT; option++)
		if (rqlite_has_option(options, names[option]))
			return true;
	return false;
}

/* False: out of memory. */
static bool read_outline(struct outline *out, const char *body, size_t len)
{
	struct json_reader json;
	bool is_object, has_members = false;
	enum db_err err;

	*out = (struct outline){0};
	json_reader_init(&json, body, len);
	is_object = json_reader_next(&json) && json.value.type == JSON_OBJECT;
	while (is_object && json_reader_next(&json)) {
		has_members = true;
		for (enum option option = 0; option < OPTION_COUNT; option++)
			out->has[option] |= strcmp(json.key, names[option]) == 0;
		json_reader_skip(&json);
	}
	if (has_members && json.error.err == DB_OK)
		out->brace = (size_t)((const char *)memrchr(body, '}', len) - body);
	err = json.error.err;
	json_reader_fini(&json);
	return err != DB_NOMEM;
}

/* The body's parser checks the value, but would not see invalid UTF-8, which json_put_string() replaces. */
static enum query_code put_member(struct buf *members, enum option option, const char *value, size_t len,
				  struct query_error *error)
{
	int64_t number;

	if (len == 0 || (option == CONSISTENCY && strcmp(value, "linearizable") != 0))
		return QUERY_OK;
	if (option == REQUEST_ID && !query_request_id_ok(value, len))
		return query_error_set(error, QUERY_BAD_REQUEST,
				       "\"request_id\" must have 1 to %d bytes of UTF-8 and no control characters",
				       QUERY_REQUEST_ID_MAX);
	buf_printf(members, ",\"%s\":", names[option]);
	if (option != REQUEST_ID && json_parse_int(value, len, &number))
		json_put_int(members, number);
	else
		json_put_string(members, value, len);
	return QUERY_OK;
}

static enum query_code put_members(struct buf *members, const char *options, const struct outline *outline,
				   struct query_error *error)
{
	enum query_code code = QUERY_OK;
	struct buf value = {0};

	for (enum option option = 0; option < OPTION_COUNT && code == QUERY_OK; option++)
		if (!outline->has[option] && rqlite_get_option(options, names[option], &value))
			code = put_member(members, option, (const char *)value.data, value.len, error);
	if (code == QUERY_OK && (value.failed || members->failed))
		code = query_error_set_memory(error);
	buf_fini(&value);
	return code;
}

static bool insert_members(struct http_request *req, size_t position, const struct buf *members)
{
	size_t len;
	const char *old = http_request_body(req, &len);
	struct buf body = {0};

	buf_put(&body, old, position);
	buf_put(&body, members->data, members->len);
	buf_put(&body, old + position, len - position);
	return http_request_replace_body(req, &body);
}

enum query_code url_options_copy_to_body(struct http_request *req, struct query_error *error)
{
	const char *options = http_request_options(req), *body;
	struct buf members = {0};
	struct outline outline;
	enum query_code code;
	size_t len;

	if (options == NULL || !has_any_option(options) || is_script_body(req))
		return QUERY_OK;
	body = http_request_body(req, &len);
	if (!read_outline(&outline, body, len))
		return query_error_set_memory(error);
	if (outline.brace == 0)
		return QUERY_OK;
	code = put_members(&members, options, &outline, error);
	if (code == QUERY_OK && members.len > 0 && !insert_members(req, outline.brace, &members))
		code = query_error_set_memory(error);
	buf_fini(&members);
	return code;
}
