/* libsql_errors.c - see libsql_errors.h. */
#include "common/http/libsql_errors.h"

#include <string.h>

#include "common/api/answer.h"
#include "common/json/json.h"

static bool is_libsql_path(const char *path, size_t len)
{
	static const char *const ends[] = {"/v1/execute",  "/v1/batch",  "/v2/pipeline",
					   "/v3/pipeline", "/v3/cursor", NULL};

	for (size_t i = 0; ends[i] != NULL; i++) {
		const size_t end_len = strlen(ends[i]);

		if (len >= end_len && memcmp(path + len - end_len, ends[i], end_len) == 0)
			return true;
	}
	return false;
}

void libsql_error_complete(struct buf *body, const char *path, size_t path_len)
{
	struct json *json;
	const char *message;

	if (body->failed || body->len == 0 || !is_libsql_path(path, path_len))
		return;
	json = json_parse((const char *)body->data, body->len, NULL);
	message = json_get_string(json, "message");
	if (message != NULL && json_get(json, "error") == NULL) {
		const uint8_t *brace = memrchr(body->data, '}', body->len);

		body->len = (size_t)(brace - body->data);
		json_put_member(body, "error", message);
		buf_puts(body, "}\n");
	}
	json_free(json);
}

void libsql_error_complete_unparsed(struct buf *body, const char *head, size_t len)
{
	const char *path = head != NULL ? memchr(head, '/', len) : NULL, *end = path;

	if (path == NULL)
		return;
	while (end < head + len && *end != ' ' && *end != '?')
		end++;
	libsql_error_complete(body, path, (size_t)(end - path));
}
