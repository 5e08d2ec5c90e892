/* relay.c - see relay.h. */
#include "gateway/live/relay.h"

#include "common/base/clock.h"
#include "common/client/http_client.h"
#include "gateway/live/pieces.h"

#define RETRY_MS   20
#define SILENCE_MS 8000 /* The other node sends a position every 2 s. */
#define YEAR_MS    (365 * 86400000ull)

static bool on_body(void *arg, const void *bytes, size_t len)
{
	struct relay *r = arg;
	struct buf *b = &r->partial;
	const size_t start = b->len;
	size_t end;

	r->heard_ms = clock_mono_ms();
	r->is_paused = r->events.len >= PIECE_BYTES;
	if (r->is_paused)
		return false;
	buf_put(b, bytes, len);
	for (end = b->len; end > start; end--)
		if (b->data[end - 1] == '\n' && (!r->live->is_sse || (end > 1 && b->data[end - 2] == '\n')))
			break;
	if (end > start && r->status == 200) {
		buf_put(&r->events, b->data, end);
		b->len -= end;
		memmove(b->data, b->data + end, b->len);
	}
	live_again(r->live);
	return true;
}

static void on_end(void *arg, enum db_err err, const struct errmsg *em)
{
	struct relay *r = arg;

	r->call = NULL;
	r->has_ended = true;
	errmsg_set(&r->failure, err, "%s", err != DB_OK ? em->text : "");
	if (r->live != NULL)
		live_again(r->live);
}

/* The client's token stays out of the URL. */
static void put_path(struct buf *out, const char *options)
{
	buf_puts(out, "/changes?");
	for (size_t len; options != NULL && *options != '\0'; options += len + (options[len] == '&')) {
		len = strcspn(options, "&");
		if (strncmp(options, "token=", strlen("token=")) != 0)
			buf_printf(out, "%.*s&", (int)len, options);
	}
	out->len -= !out->failed;
	buf_put_u8(out, '\0');
}

/* Partition 1 must see a role that hides tables, which it can only do by the client's token. */
static bool sends_client_token(const struct relay *r)
{
	return r->catalog->self == 1 || http_request_token_kind(r->live->http) == ROLE_TABLES;
}

static enum db_err start_call(struct relay *r, struct errmsg *em)
{
	const struct live *l = r->live;
	const struct frontend_options *node = frontend_get_options(l->worker->frontend);
	const struct http_client_options options = remote_pool_client_options(node->pool);
	const struct http_call_handler handler = {.on_body = on_body, .on_end = on_end, .arg = r, .status = &r->status};
	const char *id = http_request_header(l->http, "Last-Event-ID");
	const bool is_own = r->catalog->self == 1;
	char token[REMOTE_TOKEN_MAX], resume[128];
	struct buf path = {0};
	const struct roles_view view = role_view(&node->role);
	struct remote_request request = {.address = is_own ? view.master_http : r->tries.address,
					 .token = sends_client_token(r) ? l->token : token,
					 .accept = l->is_sse ? "text/event-stream" : NULL,
					 .headers = (const char *const[]){id != NULL ? resume : NULL, NULL},
					 .cluster_id = r->catalog->partitions[1].cluster_id,
					 .catalog_version = r->catalog->version,
					 .deadline_ms = clock_mono_ms() + YEAR_MS,
					 .member = is_own,
					 .is_forwarded = is_own};
	enum db_err err = is_own ? DB_OK : remote_access_partition(node->access, &r->tries, token, em);

	snprintf(resume, sizeof(resume), "Last-Event-ID: %s", id != NULL ? id : "");
	put_path(&path, http_request_options(l->http));
	request.path = (const char *)path.data;
	if (path.failed)
		err = errmsg_set(em, DB_NOMEM, "out of memory");
	if (err == DB_OK && r->client == NULL)
		err = http_client_create(&r->client, http_worker_base(l->worker->worker), &options, em);
	if (err == DB_OK)
		err = http_call_start(&r->call, r->client, &request, &handler, em);
	explicit_bzero(token, sizeof(token));
	buf_fini(&path);
	return err;
}

/* Until the client has got something, a failed call is repeated for as long as a failover takes. */
static enum query_code end_call(struct relay *r, struct query_error *error)
{
	struct remote_access *access = frontend_get_options(r->live->worker->frontend)->access;
	struct query_error why = {0};

	if (r->failure.err == DB_OK && r->status == 200) {
		live_end(r->live, NULL);
		return QUERY_OK;
	}
	query_error_read(&why, r->partial.data, r->partial.len);
	if (why.code == QUERY_OK)
		query_error_set(&why, QUERY_NO_MASTER, "%s",
				r->failure.err != DB_OK ? r->failure.text : "bad response");
	if (why.code != QUERY_NO_MASTER && why.code != QUERY_NOT_FOUND && why.code != QUERY_UNAUTHORIZED)
		return (*error = why).code;
	if (why.code == QUERY_UNAUTHORIZED && !sends_client_token(r))
		partition_contacts_refused(remote_access_contacts(access), &r->tries);
	if (!partition_contacts_failed(remote_access_contacts(access), &r->tries, clock_mono_ms()) ||
	    r->live->has_begun)
		return query_error_set(error, QUERY_REMOTE_ERROR, "partition 1: %s", why.message);
	r->has_ended = false;
	buf_clear(&r->partial);
	r->live->not_before_ms = clock_mono_ms() + RETRY_MS;
	live_again(r->live);
	return QUERY_OK;
}

enum query_code relay_poll(struct relay *r, struct query_error *error)
{
	if (r->partial.failed || r->events.failed)
		return query_error_set_memory(error);
	r->tries.partition = 1;
	r->tries.addresses = r->catalog->partitions[1].addresses;
	if (r->call == NULL && !r->has_ended)
		r->has_ended = start_call(r, &r->failure) != DB_OK;
	if (r->events.len > 0 && !r->live->has_begun)
		partition_contacts_answered(
		    remote_access_contacts(frontend_get_options(r->live->worker->frontend)->access), &r->tries);
	if (r->events.len > 0)
		live_send(r->live, &r->events);
	if (r->call != NULL && r->is_paused) {
		r->is_paused = false;
		r->heard_ms = clock_mono_ms();
		http_call_resume(r->call);
	}
	return r->has_ended && r->events.len == 0 ? end_call(r, error) : QUERY_OK;
}

void relay_check_silence(struct relay *r)
{
	if (r->call != NULL && !r->is_paused && clock_mono_ms() >= r->heard_ms + SILENCE_MS)
		http_call_cancel(r->call);
}

void relay_fini(struct relay *r)
{
	r->live = NULL;
	http_client_free(r->client);
	catalog_unref(r->catalog);
	buf_fini(&r->events);
	buf_fini(&r->partial);
}
