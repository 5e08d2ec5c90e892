/* bucket.c - see bucket.h. It sends and retries the requests, and keeps the credentials and the idle connections. */
#include "common/bucket/bucket.h"

#include <poll.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/base/array.h"
#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/bucket/credentials_source.h"
#include "common/bucket/listing.h"
#include "common/bucket/location.h"
#include "common/bucket/response.h"
#include "common/bucket/signature.h"

#define CONNECT_TIMEOUT_MS 10000
#define STALL_TIMEOUT_S    20
#define TIMEOUT_BASE_MS    60000 /* an attempt may take this long, plus its bytes at the slowest rate */
#define SLOWEST_BYTES_MS   16
#define TIMEOUTS_MAX       3 /* a request gives up after so many attempts that timed out */
#define PAUSE_FIRST_MS     100
#define PAUSE_MAX_MS       5000
#define RENEWAL_RETRY_US   (10 * UINT64_C(1000000))
#define PAGE_BYTES_MAX     ((size_t)8 << 20)
#define ACK_BYTES_MAX      ((size_t)64 << 10) /* of the response to a PUT or a DELETE */

struct bucket {
	struct location location;
	struct bucket_options options; /* only region, ca_file and credentials_file are set among the strings */
	char *ca_file, *credentials_file;
	struct errmsg environment; /* an error here fails each request, but not the start of a cluster */
	atomic_bool is_working;    /* the last request that ended did not run out of retries */

	pthread_mutex_t credentials_lock; /* is held while new ones are obtained, so that only one thread asks */
	struct credentials credentials;
	uint64_t version;    /* counts how often they were obtained */
	uint64_t renewal_us; /* 0: there are none */

	pthread_mutex_t idle_lock;
	struct http_blocking *idle;
	size_t idle_count, idle_capacity;
};

struct request {
	const char *method;
	struct buf path;
	const void *body;
	size_t body_len;
	struct signature signature;
	struct response response;
	unsigned timeouts;
	uint64_t version, denied_version; /* of the credentials in the last attempt, and of those that got a 403 */
};

static bool is_set(const char *text)
{
	return text != NULL && text[0] != '\0';
}

/* Other S3 clients obey these variables. Obeying them here would redirect existing archives, and ignoring them would
 * send another store's data and key to AWS. */
enum db_err bucket_check_variable(const struct bucket_options *options, const char *assignment, struct errmsg *em)
{
	static const char *const names[] = {"AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"};

	for (size_t i = 0; i < sizeof(names) / sizeof(*names) && is_set(options->url) && !is_set(options->endpoint);
	     i++) {
		const size_t len = strlen(names[i]);

		if (strncmp(assignment, names[i], len) == 0 && assignment[len] == '=' && assignment[len + 1] != '\0')
			return errmsg_set(em, DB_INVALID,
					  "%s does not select the store: set archive.endpoint, or for a bucket at AWS "
					  "remove that variable",
					  names[i]);
	}
	return DB_OK;
}

enum db_err bucket_check_environment(const struct bucket_options *options, struct errmsg *em)
{
	enum db_err err = DB_OK;

	for (char **entry = environ; *entry != NULL && err == DB_OK; entry++)
		err = bucket_check_variable(options, *entry, em);
	return err;
}

static void warn_of_unused_region(const char *region)
{
	const char *other_region = credentials_variable("AWS_DEFAULT_REGION");

	if (region == NULL && other_region != NULL && strcmp(other_region, "us-east-1") != 0)
		log_warn("AWS_DEFAULT_REGION is ignored, so the region is us-east-1; set archive.region or AWS_REGION");
}

enum db_err bucket_open(struct bucket **out, const struct bucket_options *options, struct errmsg *em)
{
	const char *region = is_set(options->region) ? options->region : credentials_variable("AWS_REGION");
	struct bucket *b = calloc(1, sizeof(*b));
	enum db_err err;

	*out = NULL;
	if (b == NULL)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	pthread_mutex_init(&b->credentials_lock, NULL);
	pthread_mutex_init(&b->idle_lock, NULL);
	err = location_init(&b->location, is_set(options->url) ? options->url : "",
			    is_set(options->endpoint) ? options->endpoint : "", region != NULL ? region : "us-east-1",
			    em);
	if ((is_set(options->ca_file) && (b->ca_file = strdup(options->ca_file)) == NULL) ||
	    (is_set(options->credentials_file) && (b->credentials_file = strdup(options->credentials_file)) == NULL))
		err = errmsg_set(em, DB_NOMEM, "out of memory");
	if (err != DB_OK) {
		bucket_close(b);
		return err;
	}
	b->options = (struct bucket_options){.region = b->location.region,
					     .ca_file = b->ca_file,
					     .credentials_file = b->credentials_file,
					     .attempts = options->attempts > 0 ? options->attempts : BUCKET_ATTEMPTS,
					     .cancelled = options->cancelled,
					     .arg = options->arg};
	b->options.retry_ms = options->retry_ms == 0 && options->attempts == 0 ? BUCKET_RETRY_MS : options->retry_ms;
	b->environment.err = bucket_check_environment(options, &b->environment);
	warn_of_unused_region(region);
	*out = b;
	return DB_OK;
}

void bucket_close(struct bucket *b)
{
	if (b == NULL)
		return;
	for (size_t i = 0; i < b->idle_count; i++)
		http_blocking_fini(&b->idle[i]);
	pthread_mutex_destroy(&b->credentials_lock);
	pthread_mutex_destroy(&b->idle_lock);
	free(b->idle);
	free(b->ca_file);
	free(b->credentials_file);
	free(b);
}

const char *bucket_url(const struct bucket *b)
{
	return b->location.url;
}

/* The store, and anybody who can write to it, controls parts of a message. */
static void make_printable(char *text)
{
	for (; *text != '\0'; text++)
		if ((unsigned char)*text < ' ' || (unsigned char)*text > '~')
			*text = '?';
}

/* Copies the credentials to *c. It first replaces them if they were denied or will expire soon. */
static enum db_err get_credentials(struct bucket *b, struct request *rq, struct credentials *c, struct errmsg *em)
{
	enum db_err err = DB_OK;
	uint64_t now_us;

	pthread_mutex_lock(&b->credentials_lock);
	now_us = clock_wall_us();
	if (rq->denied_version == b->version)
		b->renewal_us = 0;
	if (now_us >= b->renewal_us) {
		err = credentials_obtain(c, &b->options, em);
		if (err == DB_OK) {
			b->credentials = *c;
			b->version++;
			b->renewal_us = credentials_renewal_us(c, now_us);
		} else if (err != DB_CLOSED && b->renewal_us != 0 && now_us < b->credentials.expires_us) {
			make_printable(em->text);
			log_warn("%s; the current credentials stay in use until they expire", em->text);
			b->renewal_us = now_us + RENEWAL_RETRY_US;
			err = DB_OK;
		}
	}
	*c = b->credentials;
	rq->version = b->version;
	pthread_mutex_unlock(&b->credentials_lock);
	return err;
}

static struct http_blocking take_client(struct bucket *b)
{
	struct http_blocking client = {0};

	pthread_mutex_lock(&b->idle_lock);
	if (b->idle_count > 0)
		client = b->idle[--b->idle_count];
	pthread_mutex_unlock(&b->idle_lock);
	return client;
}

static void return_client(struct bucket *b, struct http_blocking *client)
{
	pthread_mutex_lock(&b->idle_lock);
	if (ARRAY_RESERVE(b->idle, b->idle_capacity, b->idle_count + 1))
		b->idle[b->idle_count++] = *client;
	else
		http_blocking_fini(client);
	pthread_mutex_unlock(&b->idle_lock);
}

static enum db_err attempt(struct bucket *b, struct request *rq, struct errmsg *em)
{
	size_t bytes_max = rq->body != NULL ? rq->body_len : rq->response.body_max;
	struct credentials c;
	struct http_blocking client;
	struct http_transfer t = {
	    .method = rq->method,
	    .base_url = b->location.base_url,
	    .path = (const char *)rq->path.data,
	    .headers = rq->signature.headers,
	    .body = rq->body,
	    .body_len = rq->body_len,
	    .expects_continue = true, /* otherwise a 403 could look like a broken connection */
	    .tls.ca_file = b->ca_file,
	    .connect_timeout_ms = CONNECT_TIMEOUT_MS,
	    .stall_timeout_s = STALL_TIMEOUT_S,
	    .timeout_ms = TIMEOUT_BASE_MS + (bytes_max < INT32_MAX ? bytes_max : INT32_MAX) / SLOWEST_BYTES_MS,
	};
	enum db_err err = get_credentials(b, rq, &c, em);

	rq->response.denied = false;
	if (err != DB_OK)
		return err;
	if (!signature_sign(&rq->signature, t.method, &b->location, t.path, &c, clock_wall_us()))
		return errmsg_set(em, DB_NOMEM, "the request cannot be signed");
	rq->response.secrets[0] = c.secret;
	rq->response.secrets[1] = c.token;
	client = take_client(b);
	err = response_receive(&rq->response, &client, &t, em);
	return_client(b, &client);
	rq->response.secrets[0] = rq->response.secrets[1] = NULL;
	rq->timeouts += t.timed_out;
	return err;
}

/* Adds up to half of the pause as jitter. The next attempt notices a cancellation. */
static void pause_before_retry(const struct bucket_options *options, uint64_t pause_ms)
{
	uint64_t until_ms;

	pause_ms += clock_mono_us() % (pause_ms / 2);
	until_ms = clock_mono_ms() + (pause_ms < PAUSE_MAX_MS ? pause_ms : PAUSE_MAX_MS);
	while (clock_mono_ms() < until_ms && (options->cancelled == NULL || !options->cancelled(options->arg)))
		poll(NULL, 0, 10);
}

static enum db_err send_with_retries(struct bucket *b, struct request *rq, struct errmsg *em)
{
	const uint64_t until_ms = atomic_load(&b->is_working) ? clock_mono_ms() + b->options.retry_ms : 0;
	uint64_t pause_ms = PAUSE_FIRST_MS;
	unsigned failures = 0;

	if (b->environment.err != DB_OK)
		return errmsg_set(em, b->environment.err, "%s", b->environment.text);
	if (rq->path.failed)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	if (!signature_hash_body(&rq->signature, rq->body, rq->body_len))
		return errmsg_set(em, DB_INVALID, "OpenSSL cannot compute SHA-256 and MD5");
	rq->response.options = &b->options;
	for (;;) {
		enum db_err err = attempt(b, rq, em);

		if (rq->response.denied && rq->denied_version == 0) {
			rq->denied_version = rq->version;
			continue;
		}
		if (err != DB_UNAVAILABLE || ((++failures >= b->options.attempts || rq->timeouts >= TIMEOUTS_MAX) &&
					      clock_mono_ms() >= until_ms)) {
			atomic_store(&b->is_working, err != DB_UNAVAILABLE);
			return err;
		}
		if (failures == b->options.attempts) {
			make_printable(em->text);
			log_warn("still trying %s: %s", b->location.url, em->text);
		}
		pause_before_retry(&b->options, pause_ms);
		if (pause_ms < PAUSE_MAX_MS)
			pause_ms *= 2;
	}
}

static enum db_err report(const struct bucket *b, const char *verb, const char *name, enum db_err err,
			  const struct errmsg *cause, struct errmsg *em)
{
	if (err == DB_OK || em == NULL)
		return err;
	errmsg_set(em, err, "cannot %s %s/%s: %s", verb, b->location.url, name, cause->text);
	make_printable(em->text);
	return err;
}

static enum db_err request_object(struct bucket *b, struct request *rq, const char *verb, const char *name,
				  struct errmsg *em)
{
	struct errmsg cause = {0};
	struct buf ack = {0};
	enum db_err err;

	if (rq->response.body == NULL)
		rq->response = (struct response){.body = &ack, .body_max = ACK_BYTES_MAX};
	if (location_put_object(&rq->path, &b->location, name))
		err = send_with_retries(b, rq, &cause);
	else
		err = errmsg_set(&cause, DB_INVALID, "the name has an empty segment, \".\" or \"..\"");
	if (err == DB_NOTFOUND && strcmp(rq->method, "GET") != 0)
		err = rq->body != NULL ? DB_REFUSED : DB_OK;
	if (err != DB_OK)
		buf_clear(rq->response.body);
	rq->response.body = NULL;
	buf_fini(&rq->path);
	buf_fini(&ack);
	return report(b, verb, name, err, &cause, em);
}

enum db_err bucket_put(struct bucket *b, const char *name, const void *bytes, size_t len, struct errmsg *em)
{
	struct request rq = {.method = "PUT", .body = len > 0 ? bytes : "", .body_len = len};

	return request_object(b, &rq, "write", name, em);
}

enum db_err bucket_get(struct bucket *b, const char *name, size_t bytes_max, struct buf *out, struct errmsg *em)
{
	struct request rq = {.method = "GET", .response = {.body = out, .body_max = bytes_max}};

	return request_object(b, &rq, "read", name, em);
}

enum db_err bucket_delete(struct bucket *b, const char *name, struct errmsg *em)
{
	struct request rq = {.method = "DELETE"};

	return request_object(b, &rq, "delete", name, em);
}

enum db_err bucket_list(struct bucket *b, const struct bucket_query *query, struct bucket_listing *out,
			struct errmsg *em)
{
	struct listing listing = {.prefix = b->location.prefix, .query = query, .out = out};
	struct errmsg cause = {0};
	struct buf page = {0};
	enum db_err err;

	*out = (struct bucket_listing){0};
	do {
		struct request rq = {.method = "GET", .response = {.body = &page, .body_max = PAGE_BYTES_MAX}};

		location_put_list(&rq.path, &b->location, query, listing.token);
		err = send_with_retries(b, &rq, &cause);
		buf_fini(&rq.path);
		if (err == DB_OK)
			err = listing_add_page(&listing, (struct xml){(const char *)page.data, page.len}, &cause);
	} while (err == DB_OK && listing.token[0] != '\0');
	buf_fini(&page);
	if (err != DB_OK)
		bucket_listing_fini(out);
	return report(b, "list", query->prefix != NULL ? query->prefix : "", err == DB_NOTFOUND ? DB_REFUSED : err,
		      &cause, em);
}
