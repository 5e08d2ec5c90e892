/* etcd_client.c - see etcd_client.h. */
#include "supervisor/etcd/etcd_client.h"

#include <fcntl.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/clock.h"
#include "common/file/textfile.h"
#include "common/client/http_blocking.h"

/* A member that has just lost its leader holds a request for seconds, so it is given up early and asked again. The time
 * doubles when a member exceeds it and none answers, for an etcd that is merely slow, and falls back after a while. */
#define TIMEOUT_MIN_MS     300u
#define TIMEOUT_MAX_MS     2400u
#define SLOW_FOR_MS        60000u
#define ANSWER_BYTES_MAX   ((size_t)4 << 20)
#define PASSWORD_BYTES_MAX 1024

struct etcd_client {
	struct config_coordinator settings;
	struct http_blocking http;
	size_t member; /* index of the URL to ask */
	uint64_t timeout_ms;
	uint64_t slow_until_ms; /* timeout_ms falls back then */
	uint64_t deadline_ms;   /* of the request in progress */
	atomic_uint_fast64_t end_ms;
	char authorization[2048]; /* the header; "": not logged in */
};

struct reply {
	long status;
	struct json *json;
};

static size_t nearest_member(const struct cluster_config *config)
{
	char own[CONFIG_ADDRESS_MAX];
	size_t i;

	config_host_address(config_shown_host(config), 0, own);
	for (i = 0; i < config->coordinator.etcd.count; i++)
		if (strncmp(config->coordinator.etcd.urls[i].address, own, strlen(own) - 1) == 0) /* but for the port */
			return i;
	return 0;
}

enum db_err etcd_client_create(struct etcd_client **out, const struct cluster_config *config, struct errmsg *em)
{
	struct etcd_client *c = calloc(1, sizeof(*c));

	*out = NULL;
	if (c == NULL)
		return errmsg_set(em, DB_NOMEM, "no memory for a client of etcd");
	c->settings = config->coordinator;
	c->member = nearest_member(config);
	atomic_init(&c->end_ms, UINT64_MAX);
	*out = c;
	return DB_OK;
}

void etcd_client_free(struct etcd_client *c)
{
	if (c == NULL)
		return;
	http_blocking_fini(&c->http);
	free(c);
}

void etcd_client_end_at(struct etcd_client *c, uint64_t end_ms)
{
	atomic_store(&c->end_ms, end_ms);
}

/* ---- one exchange with one member */

static const char *unless_empty(const char *text)
{
	return text[0] != '\0' ? text : NULL;
}

static bool has_time(struct http_transfer *t)
{
	struct etcd_client *c = t->arg;

	return clock_mono_ms() < c->deadline_ms && clock_mono_ms() < atomic_load(&c->end_ms);
}

/* etcd leaves out what is zero or false, so any other server's "{}" would pass for an answer. */
static bool is_of_etcd(const struct json *json)
{
	return json_get(json, "header") != NULL || json_get(json_get(json, "result"), "header") != NULL;
}

static enum db_err judge(const struct reply *r, const char *address, struct errmsg *em)
{
	const char *message = json_get_string(r->json, "message");

	if (r->status == 200 && is_of_etcd(r->json))
		return DB_OK;
	if (message == NULL)
		message = json_get_string(json_get(r->json, "error"), "message"); /* of a keep-alive */
	if (message == NULL)
		return errmsg_set(em, DB_UNAVAILABLE, "etcd at %s: its answer with status %ld is not understood",
				  address, r->status);
	/* From etcd 3.6 on a learner refuses with 400. */
	if (r->status / 100 != 4 || strstr(message, "learner") != NULL)
		return errmsg_set(em, DB_UNAVAILABLE, "etcd at %s: %s", address, message);
	return errmsg_set(em, r->status == 404 ? DB_NOTFOUND : DB_INVALID, "etcd at %s refuses: %s", address, message);
}

/* Replaces *r. body NULL: memory was short. */
static enum db_err exchange(struct etcd_client *c, const char *path, const char *body, uint64_t timeout_ms,
			    struct reply *r, struct errmsg *em)
{
	const struct config_etcd_url *url = &c->settings.etcd.urls[c->member];
	/* With the first header a member without a leader refuses at once. */
	const char *const headers[] = {"Grpc-Metadata-Hasleader: true", unless_empty(c->authorization), NULL};
	char full_path[64];
	struct buf text = {0};
	struct http_transfer t = {.address = url->address,
				  .path = full_path,
				  .headers = headers,
				  .body = body,
				  .tls = {.on = url->tls,
					  .ca_file = unless_empty(c->settings.ca_file),
					  .cert_file = unless_empty(c->settings.cert_file),
					  .key_file = unless_empty(c->settings.key_file)},
				  .response = &text,
				  .response_max = ANSWER_BYTES_MAX,
				  .may_wait = has_time,
				  .arg = c};
	enum db_err err;

	json_free(r->json);
	*r = (struct reply){0};
	c->deadline_ms = clock_mono_ms() + timeout_ms;
	if (body == NULL || !has_time(&t))
		return errmsg_set(em, DB_UNAVAILABLE, "etcd at %s: %s", url->address,
				  db_err_text(body == NULL ? DB_NOMEM : DB_TIMEOUT));
	t.body_len = strlen(body);
	snprintf(full_path, sizeof(full_path), "/v3/%s", path);
	err = http_blocking_run(&c->http, &t, NULL);
	if (err == DB_OK)
		*r = (struct reply){t.status, text.len > 0 ? json_parse(text.data, text.len, NULL) : NULL};
	buf_fini(&text);
	return err == DB_OK ? judge(r, url->address, em)
			    : errmsg_set(em, DB_UNAVAILABLE, "etcd at %s: %s", url->address, t.cause);
}

/* ---- logging in */

static enum db_err make_login(char **body, const struct config_coordinator *settings, struct errmsg *em)
{
	struct buf password = {0};
	enum db_err err = textfile_read(&password, AT_FDCWD, settings->password_file, PASSWORD_BYTES_MAX, em);

	if (err == DB_OK) {
		struct json *request = json_new_object();

		buf_put_u8(&password, 0); /* textfile_read() has left room */
		password.data[strcspn((const char *)password.data, "\r\n")] = '\0';
		json_add_string(request, "name", settings->user);
		json_add_string(request, "password", (const char *)password.data);
		*body = json_to_text(request);
	}
	buf_fini(&password);
	return err == DB_OK ? DB_OK : errmsg_context(em, "coordinator.password_file");
}

static enum db_err log_in(struct etcd_client *c, struct reply *r, struct errmsg *em)
{
	char *body = NULL;
	enum db_err err = make_login(&body, &c->settings, em);
	const char *token;

	c->authorization[0] = '\0';
	if (err == DB_OK) /* etcd hashes the password slowly */
		err = exchange(c, "auth/authenticate", body, TIMEOUT_MAX_MS, r, em);
	free(body);
	if (err != DB_OK)
		return err;
	token = json_get_string(r->json, "token");
	if (token == NULL || strpbrk(token, "\r\n") != NULL ||
	    snprintf(c->authorization, sizeof(c->authorization), "Authorization: %s", token) >=
		(int)sizeof(c->authorization))
		return errmsg_set(em, DB_INVALID, "etcd has answered the login without a usable token");
	return DB_OK;
}

/* etcd refuses a missing or outdated login with 400 or 401. */
static enum db_err ask_member(struct etcd_client *c, const char *path, const char *body, struct reply *r,
			      struct errmsg *em)
{
	enum db_err err = exchange(c, path, body, c->timeout_ms, r, em);

	if (c->settings.user[0] == '\0' || err != DB_INVALID || (r->status != 400 && r->status != 401))
		return err;
	err = log_in(c, r, em);
	return err == DB_OK ? exchange(c, path, body, c->timeout_ms, r, em) : err;
}

enum db_err etcd_call(struct etcd_client *c, const char *path, struct json *request, struct json **answer,
		      struct errmsg *em)
{
	uint64_t begun_ms = clock_mono_ms();
	char *body = json_to_text(request);
	enum db_err err = DB_UNAVAILABLE;
	struct errmsg refusal = {0};
	struct reply r = {0};
	bool timed_out = false;

	if (begun_ms >= c->slow_until_ms)
		c->timeout_ms = TIMEOUT_MIN_MS;
	for (size_t tries = 0; tries < c->settings.etcd.count; tries++) {
		err = ask_member(c, path, body, &r, em);
		if (err != DB_UNAVAILABLE && err != DB_INVALID)
			break;
		if (err == DB_INVALID)
			refusal = *em;
		timed_out |= clock_mono_ms() >= c->deadline_ms;
		c->member = (c->member + 1) % c->settings.etcd.count;
	}
	free(body);
	if (err == DB_UNAVAILABLE && refusal.text[0] != '\0') /* it says more than a member that is down */
		err = errmsg_set(em, DB_INVALID, "%s", refusal.text);
	if ((err == DB_UNAVAILABLE || err == DB_INVALID) && timed_out && c->timeout_ms < TIMEOUT_MAX_MS) {
		c->timeout_ms *= 2;
		c->slow_until_ms = begun_ms + SLOW_FOR_MS;
	}
	if (err != DB_OK || answer == NULL) {
		json_free(r.json);
		r.json = NULL;
	}
	if (answer != NULL)
		*answer = r.json;
	return err;
}
