/* assets.c - see assets.h. */
#include "console/assets.h"

static const char *const headers[][2] = {
    {"Content-Security-Policy", "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; "
				"base-uri 'none'; form-action 'none'; frame-ancestors 'none'"},
    {"X-Content-Type-Options", "nosniff"},
    {"Referrer-Policy", "no-referrer"},
    {"Cache-Control", "no-cache"},
};

static const struct console_asset *find(const char *path)
{
	if (strcmp(path, CONSOLE_PATH) == 0 || strcmp(path, CONSOLE_PATH "/") == 0)
		path = CONSOLE_PATH "/index.html";
	if (strncmp(path, CONSOLE_PATH "/", strlen(CONSOLE_PATH "/")) != 0)
		return NULL;
	for (const struct console_asset *asset = console_assets; asset->name != NULL; asset++)
		if (strcmp(path + strlen(CONSOLE_PATH "/"), asset->name) == 0)
			return asset;
	return NULL;
}

static const char *content_type(const struct console_asset *asset)
{
	const char *ending = strrchr(asset->name, '.');

	if (strcmp(ending, ".js") == 0)
		return "text/javascript; charset=utf-8";
	return strcmp(ending, ".css") == 0 ? "text/css; charset=utf-8" : "text/html; charset=utf-8";
}

void console_on_asset(void *, struct http_request *req)
{
	const struct console_asset *asset = find(http_request_path(req));
	struct buf body = {0};

	if (asset == NULL) {
		http_reply_errorf(req, QUERY_NOT_FOUND, "no such path; the console is at " CONSOLE_PATH);
		return;
	}
	for (size_t i = 0; i < sizeof(headers) / sizeof(headers[0]); i++)
		http_reply_add_header(req, headers[i][0], headers[i][1]);
	buf_put(&body, asset->bytes, asset->len);
	http_reply(req, 200, content_type(asset), &body);
}

bool console_put_asset_response(struct buf *out, const char *head, size_t head_len)
{
	const struct console_asset *asset;
	char line[64] = "", *path = line + strlen("GET ");

	memcpy(line, head, head_len < sizeof(line) ? head_len : sizeof(line) - 1);
	path[strcspn(path, " ?")] = '\0';
	if (strcmp(line, "GET /") == 0 && memmem(head, head_len, "text/html", strlen("text/html")) != NULL) {
		buf_puts(out, "HTTP/1.1 302 Found\r\nConnection: close\r\nLocation: " CONSOLE_PATH
			      "\r\nContent-Length: 0\r\n\r\n");
		return true;
	}
	if (strncmp(line, "GET ", strlen("GET ")) != 0 || (asset = find(path)) == NULL)
		return false;
	buf_printf(out, "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Type: %s\r\nContent-Length: %zu\r\n",
		   content_type(asset), asset->len);
	for (size_t i = 0; i < sizeof(headers) / sizeof(headers[0]); i++)
		buf_printf(out, "%s: %s\r\n", headers[i][0], headers[i][1]);
	buf_puts(out, "\r\n");
	buf_put(out, asset->bytes, asset->len);
	return true;
}
