/* webhook.c - sends each batch as one HTTP request. Errors name only the host, because the path may be a secret. */
#include "config.h"

#include <ctype.h>
#include <fcntl.h>
#include <stdlib.h>
#include <time.h>

#include "common/base/known_texts.h"
#include "common/client/http_blocking.h"
#include "common/file/textfile.h"
#include "sink/sink.h"

#define TOKEN_BYTES_MAX    16384
#define RESPONSE_BYTES_MAX 65536

/* Unlike token_load(), this accepts any length, because the receiver decides what its tokens look like. */
static enum db_err read_token(struct buf *token, const char *path, struct errmsg *em)
{
	enum db_err err = textfile_read_utf8(token, AT_FDCWD, path, TOKEN_BYTES_MAX, em);
	size_t valid = 0;

	if (err != DB_OK)
		return errmsg_context(em, "token_file");
	while (token->len > 0 && isspace(token->data[token->len - 1]))
		token->len--;
	while (valid < token->len && isgraph(token->data[valid]))
		valid++;
	if (valid == 0 || valid < token->len)
		return errmsg_set(em, DB_INVALID, "token_file: %s must hold one line of ASCII without spaces", path);
	buf_put_u8(token, 0);
	return token->failed ? errmsg_set(em, DB_NOMEM, "out of memory") : DB_OK;
}

struct response {
	size_t len;
	long long retry_after_s;
};

/* The body is read only so that the connection can be used again. */
static bool on_body(struct http_transfer *t, const void *, size_t len)
{
	const char *retry_after = http_transfer_header(t, "Retry-After");
	struct response *r = t->arg;
	struct tm date = {0};

	if (retry_after != NULL)
		r->retry_after_s = strptime(retry_after, "%a, %d %b %Y %T GMT", &date) != NULL
				       ? timegm(&date) - time(NULL)
				       : strtoll(retry_after, NULL, 10);
	r->len += len;
	return r->len <= RESPONSE_BYTES_MAX;
}

/* The master finds the status and the delay in the error's text (common/api/known_messages.h). */
static enum db_err post(struct http_blocking *client, const struct sink_options *o, const char *token,
			const struct buf *batch, struct errmsg *em)
{
	static const char *const headers[] = {"Content-Type: application/x-ndjson",
					      "User-Agent: grizzly-sink/" PACKAGE_VERSION, NULL};
	struct response response = {0};
	struct http_transfer t = {.base_url = o->url.origin,
				  .path = o->url.path,
				  .bearer_token = token,
				  .headers = headers,
				  .body = batch->data,
				  .body_len = batch->len,
				  .tls = {.on = o->url.scheme == SINK_HTTPS, .ca_file = o->ca_file},
				  .timeout_ms = o->timeout_ms,
				  .on_body = on_body,
				  .arg = &response};

	http_blocking_run(client, &t, em); /* only the status counts */
	if (t.status / 100 == 2)
		return DB_OK;
	if (t.status >= 400 && response.retry_after_s > 0)
		return errmsg_set(em, DB_IO, "%s " SINK_STATUS_LABEL "%ld and " SINK_RETRY_AFTER_LABEL "%lld",
				  o->url.host, t.status, response.retry_after_s);
	if (t.status >= 300)
		return errmsg_set(em, DB_IO, "%s " SINK_STATUS_LABEL "%ld%s", o->url.host, t.status,
				  t.status / 100 == 3 ? ", and redirects are not followed" : "");
	if (t.timed_out)
		return errmsg_set(em, DB_TIMEOUT, "%s: no response within %g s", o->url.host,
				  (double)o->timeout_ms / 1000);
	if (em->err == DB_OK)
		errmsg_set(em, DB_IO, "the response has no final status");
	return errmsg_context(em, "%s", o->url.host);
}

static enum db_err deliver(void *state, const struct sink_options *o, const struct buf *batch, struct errmsg *em)
{
	struct buf token = {0};
	enum db_err err = o->token_file != NULL ? read_token(&token, o->token_file, em) : DB_OK;

	if (err == DB_OK)
		err = post(state, o, (const char *)token.data, batch, em);
	buf_fini(&token);
	return err;
}

static void close_webhook(void *state)
{
	http_blocking_fini(state);
}

const struct sink_kind sink_webhook = {sizeof(struct http_blocking), NULL, deliver, close_webhook};
