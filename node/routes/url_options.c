/* url_options.c - see url_options.h. */
#include "node/routes/url_options.h"

#include <event2/http.h>
#include <string.h>

#include "common/api/request_options.h"
#include "common/base/text.h"
#include "common/http/body.h"
#include "gateway/script_body.h"

/* Removes the options that the body has. *brace is the position of its last one, or 0 if it is no JSON object with
 * members. False: out of memory. */
static bool read_outline(struct evkeyvalq *options, size_t *brace, const char *body, size_t len)
{
	struct json_reader json;
	bool is_object, has_members = false;
	enum db_err err;

	json_reader_init(&json, body, len);
	is_object = json_reader_next(&json) && json.value.type == JSON_OBJECT;
	while (is_object && json_reader_next(&json)) {
		has_members = true;
		if (options_know(json.key))
			evhttp_remove_header(options, json.key);
		json_reader_skip(&json);
	}
	err = json.error.err;
	*brace = has_members && err == DB_OK ? (size_t)((const char *)memrchr(body, '}', len) - body) : 0;
	json_reader_fini(&json);
	return err != DB_NOMEM;
}

/* The body's parser checks the value, but would not see invalid UTF-8, which json_put_string() replaces. */
static enum query_code put_member(struct buf *out, const struct query_option *option, struct query_error *error)
{
	struct json_value value;

	if (options_read_url_value(&value, option, error) != QUERY_OK)
		return error->code;
	if (text_utf8_valid_len(value.text, value.len) != value.len)
		return query_error_set(error, QUERY_BAD_REQUEST, "\"%s\" in the address is not UTF-8", option->name);
	buf_printf(out, ",\"%s\":", option->name);
	if (value.type == JSON_INTEGER)
		json_put_int(out, value.integer);
	else
		json_put_string(out, value.text, value.len);
	return QUERY_OK;
}

static enum query_code insert_members(struct http_request *req, struct evkeyvalq *options, struct query_error *error)
{
	size_t len, brace;
	const char *old = http_request_body(req, &len);
	struct buf body = {0};

	if (!read_outline(options, &brace, old, len))
		return query_error_set_memory(error);
	if (brace == 0)
		return QUERY_OK;
	buf_put(&body, old, brace);
	for (const struct evkeyval *pair = options->tqh_first; pair != NULL; pair = pair->next.tqe_next) {
		if (put_member(&body, &(struct query_option){pair->key, pair->value}, error) != QUERY_OK) {
			buf_fini(&body);
			return error->code;
		}
	}
	buf_put(&body, old + brace, len - brace);
	return http_request_replace_body(req, &body) ? QUERY_OK : query_error_set_memory(error);
}

enum query_code url_options_copy_to_body(struct http_request *req, struct query_error *error)
{
	struct evkeyvalq options = {0};
	enum query_code code;

	if (http_request_options(req) == NULL || is_script_body(req))
		return QUERY_OK;
	code = query_url_parse(&options, req, error);
	if (code == QUERY_OK)
		code = insert_members(req, &options, error);
	evhttp_clear_headers(&options);
	return code;
}
