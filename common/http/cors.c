/* cors.c - see cors.h. Replaced lists are kept until the server is freed, for workers may still be reading them. */
#include "common/http/cors.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "common/http/internal.h"

#define EXPOSED "X-Request-Id, Retry-After, WWW-Authenticate, Allow, Accept-Encoding, Date"

struct http_cors {
	struct config_cors config;
	struct http_cors *older;
};

/* The value of the line "Origin: value" in a head, if it is whole. */
static bool find_origin(char out[CONFIG_ORIGIN_MAX], const char *head, size_t len)
{
	static const char name[] = "\nOrigin:";
	const char *at = head, *end = head + len, *value_end;

	while ((at = memchr(at, '\n', (size_t)(end - at))) != NULL) {
		if ((size_t)(end - at) > sizeof(name) && strncasecmp(at, name, sizeof(name) - 1) == 0)
			break;
		if (++at + 1 < end && (at[0] == '\n' || (at[0] == '\r' && at[1] == '\n')))
			return false; /* the head has ended */
	}
	if (at == NULL)
		return false;
	for (at += sizeof(name) - 1; at < end && (*at == ' ' || *at == '\t'); at++)
		;
	value_end = memchr(at, '\n', (size_t)(end - at));
	while (value_end != NULL && value_end > at && strchr("\r \t", value_end[-1]) != NULL)
		value_end--;
	if (value_end == NULL || value_end == at || (size_t)(value_end - at) >= CONFIG_ORIGIN_MAX)
		return false;
	memcpy(out, at, (size_t)(value_end - at));
	out[value_end - at] = '\0';
	return strpbrk(out, "\r\n") == NULL && strlen(out) == (size_t)(value_end - at);
}

void http_cors_put_lines(struct buf *out, const struct config_cors *cors, const char *head, size_t len)
{
	char origin[CONFIG_ORIGIN_MAX];
	const char *allowed;

	if (!config_cors_is_set(cors))
		return;
	buf_puts(out, "Vary: Origin\r\n");
	if (find_origin(origin, head, len) && (allowed = config_cors_allowed(cors, origin)) != NULL)
		buf_printf(out, "Access-Control-Allow-Origin: %s\r\nAccess-Control-Expose-Headers: " EXPOSED "\r\n",
			   allowed);
}

bool http_cors_put_preflight(struct buf *out, const struct config_cors *cors, const char *head, size_t len)
{
	if (!config_cors_is_set(cors) || len < 8 || memcmp(head, "OPTIONS ", 8) != 0)
		return false;
	buf_puts(out, "HTTP/1.1 204 No Content\r\nConnection: close\r\n"
		      "Access-Control-Allow-Methods: GET, HEAD, POST, OPTIONS\r\n"
		      "Access-Control-Allow-Headers: " HTTP_CORS_ALLOW_HEADERS "\r\n");
	http_cors_put_lines(out, cors, head, len);
	buf_puts(out, "\r\n");
	return true;
}

/* ---- the server's */

const struct config_cors *http_cors_of(const struct http_server *s)
{
	const struct http_cors *cors = atomic_load_explicit(&s->cors, memory_order_acquire);

	return cors == NULL || !config_cors_is_set(&cors->config) ? NULL : &cors->config;
}

enum db_err http_server_set_cors(struct http_server *s, const struct config_cors *config)
{
	struct http_cors *now = atomic_load(&s->cors), *fresh;

	if (now != NULL ? memcmp(&now->config, config, sizeof(*config)) == 0 : !config_cors_is_set(config))
		return DB_OK;
	fresh = calloc(1, sizeof(*fresh));
	if (fresh == NULL)
		return DB_NOMEM;
	fresh->config = *config;
	fresh->older = now;
	atomic_store_explicit(&s->cors, fresh, memory_order_release);
	return DB_OK;
}

void http_cors_free(struct http_server *s)
{
	struct http_cors *cors = atomic_load(&s->cors), *older;

	for (; cors != NULL; cors = older) {
		older = cors->older;
		free(cors);
	}
}

bool http_request_origin_allowed(const struct http_request *req)
{
	const struct config_cors *cors = http_cors_of(req->worker->server);
	const char *origin = http_request_header(req, "Origin");

	return origin == NULL || (cors != NULL && config_cors_allowed(cors, origin) != NULL);
}

void http_cors_answer(struct http_request *req, const struct config_cors *cors)
{
	const char *origin = http_request_header(req, "Origin");
	const char *allowed = origin != NULL ? config_cors_allowed(cors, origin) : NULL;

	http_reply_add_header(req, "Vary", "Origin"); /* also without one: a cache must not give this to a page */
	if (allowed == NULL)
		return;
	http_reply_add_header(req, "Access-Control-Allow-Origin", allowed);
	http_reply_add_header(req, "Access-Control-Expose-Headers", EXPOSED);
}

void http_cors_preflight(struct http_request *req, const char *methods)
{
	struct buf nothing = {0};

	http_reply_add_header(req, "Allow", methods);
	if (http_request_header(req, "Access-Control-Request-Method") != NULL) {
		http_reply_add_header(req, "Access-Control-Allow-Methods", methods);
		http_reply_add_header(req, "Access-Control-Allow-Headers", HTTP_CORS_ALLOW_HEADERS);
		http_reply_add_header(req, "Access-Control-Max-Age", HTTP_CORS_MAX_AGE_S);
	}
	http_reply(req, 204, NULL, &nothing);
}
