/* fetch.c - see fetch.h. */
#include "supervisor/commands/fetch.h"

#include <string.h>
#include <sys/param.h>

#define CONNECT_TIMEOUT_MS 2000u
#define STALL_TIMEOUT_S    30u
#define QUOTE_BYTES_MAX    ((size_t)300)

struct download {
	const struct fetch *f;
	struct buf refusal; /* the start of the body, if the status is not 200 */
	struct errmsg em;   /* of on_body() */
	enum db_err err;
};

/* Quotes the code and message of an error in the API's format, and the start of any other body. */
static enum db_err quote_refusal(const struct fetch *f, long status, const struct buf *refusal, struct errmsg *em)
{
	const char *body = refusal->len > 0 ? (const char *)refusal->data : "";
	struct json *json = json_parse(body, refusal->len, NULL);
	const char *code = json_get_string(json, "code"), *message = json_get_string(json, "message");

	if (code != NULL && message != NULL)
		errmsg_set(em, DB_INVALID, "%s answers %ld: %s: %s", f->address, status, code, message);
	else
		errmsg_set(em, DB_INVALID, "%s answers %ld: %.*s", f->address, status,
			   (int)MIN(refusal->len, QUOTE_BYTES_MAX), body);
	json_free(json);
	return DB_INVALID;
}

/* refusal: where t puts the body if the status is not 200. */
static enum db_err run(const struct fetch *f, struct http_transfer *t, const struct buf *refusal, struct errmsg *em)
{
	struct http_blocking client = {0};
	enum db_err err;

	t->address = f->address;
	t->path = f->path;
	t->body = f->body;
	t->body_len = f->body != NULL ? strlen(f->body) : 0;
	t->bearer_token = f->token;
	t->tls = *f->tls;
	t->connect_timeout_ms = f->connect_timeout_ms != 0 ? f->connect_timeout_ms : CONNECT_TIMEOUT_MS;
	t->timeout_ms = f->timeout_ms;
	t->stall_timeout_s = STALL_TIMEOUT_S;
	err = http_blocking_run(&client, t, em);
	http_blocking_fini(&client);
	if (t->unreachable)
		return errmsg_set(em, DB_UNAVAILABLE, "no connection to %s: %s", f->address, t->cause);
	if (err == DB_IO)
		return errmsg_set(em, DB_CLOSED, "the connection to %s broke: %s", f->address, t->cause);
	if (t->status == 0 || t->status == 200)
		return err;
	return quote_refusal(f, t->status, refusal, em);
}

static bool on_body(struct http_transfer *t, const void *bytes, size_t len)
{
	struct download *d = t->arg;

	if (t->status == 200)
		d->err = d->f->on_body(d->f->arg, t, bytes, len, &d->em);
	else if (d->refusal.len < QUOTE_BYTES_MAX)
		buf_put(&d->refusal, bytes, len);
	return d->err == DB_OK;
}

enum db_err fetch_get(const struct fetch *f, struct errmsg *em)
{
	struct download d = {.f = f};
	enum db_err err = run(f, &(struct http_transfer){.on_body = on_body, .arg = &d}, &d.refusal, em);

	buf_fini(&d.refusal);
	return d.err == DB_OK ? err : errmsg_set(em, d.err, "%s", d.em.text);
}

enum db_err fetch_text(const struct fetch *f, size_t max, struct buf *out, struct errmsg *em)
{
	return run(f, &(struct http_transfer){.response = out, .response_max = max}, out, em);
}

struct json *fetch_json(const struct fetch *f, struct errmsg *em)
{
	struct buf text = {0};
	struct json *json = fetch_text(f, 1 << 20, &text, em) == DB_OK ? json_parse(text.data, text.len, NULL) : NULL;

	buf_fini(&text);
	return json;
}
