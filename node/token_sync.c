/* token_sync.c - see token_sync.h. */
#include "node/token_sync.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/auth/token_share.h"
#include "common/base/clock.h"
#include "common/base/container.h"
#include "common/base/log.h"
#include "common/base/thread.h"
#include "common/client/http_blocking.h"
#include "common/client/remote_access.h"
#include "common/sql/cursor.h"
#include "node/env.h"
#include "node/roles.h"
#include "node/tokens.h"

#define TABLE              TOKEN_SEAL_TABLE
#define LOOK_MS            100
#define RETRY_MS           1000
#define RESPONSE_BYTES_MAX ((size_t)64 << 10)

struct token_sync {
	struct node_env *env;
	struct thread thread;

	/* The thread's own. */
	sqlite3 *db;           /* opened at the first look */
	uint64_t lsn;          /* visible at the last look */
	char *row;             /* the committed, sealed set; NULL: none */
	uint64_t file_changes; /* tokens_counters.changes_total at the last look */
	bool merge_due;        /* the row, a file or the offers have changed since the last merge */
	uint64_t publish_ms;   /* not before this time */
	struct errmsg failure; /* as last logged */

	atomic_bool writing; /* the writer has job and job_sql */
	struct write_job job;
	struct buf job_sql;

	pthread_mutex_t mutex;   /* guards what follows; the thread alone changes the first three */
	bool merged;             /* at least once */
	struct token_share host; /* as of the last merge, and in force */
	struct token_set logged; /* the row as of the last merge; empty without a row that our key opens */
	struct token_set offers; /* of other hosts, since the last merge */
};

static bool is_empty(const struct token_set *set)
{
	return set->first[0] == '\0';
}

static bool needs_row(const struct token_sync *t)
{
	const struct members members = roles_get_members(t->env->roles);

	return members_name_hosts(&members);
}

/* ---- from the log into the files */

static enum db_err read_row(struct token_sync *t, struct errmsg *em)
{
	uint64_t lsn = store_visible_lsn(t->env->own.store);
	enum db_err err = t->db == NULL ? store_open_reader(t->env->own.store, &t->db, em) : DB_OK;
	int rc = SQLITE_OK;
	char *row;

	if (err != DB_OK || lsn == t->lsn)
		return err;
	if ((row = sql_query_text(t->db, &rc, "SELECT sealed FROM " TABLE)) != NULL) {
		t->merge_due |= t->row == NULL || strcmp(row, t->row) != 0;
		sqlite3_free(t->row);
		t->row = row;
	}
	if (rc == SQLITE_NOMEM)
		return errmsg_set(em, DB_NOMEM, "out of memory for the tokens");
	if (rc != SQLITE_OK && rc != SQLITE_ERROR) /* SQLITE_ERROR: no such table yet */
		return errmsg_set(em, DB_IO, "cannot read " TABLE ": %s", sqlite3_errmsg(t->db));
	t->lsn = lsn;
	return DB_OK;
}

/* With the directory locked. Fills host and logged. Offers are dropped on an error: their senders repeat them. */
static enum db_err merge_files(struct token_sync *t, struct token_share *host, struct token_set *logged,
			       struct errmsg *em)
{
	enum db_err err = token_share_load(host, t->env->config.cluster_id, em);
	struct token_set others;

	if (err == DB_OK && t->row != NULL) {
		err = token_unseal(logged, t->row, &host->key, em);
		if (err == DB_CORRUPT)
			err = DB_OK; /* a restored database has the row of another cluster: the master replaces it */
	}
	pthread_mutex_lock(&t->mutex);
	others = t->offers;
	t->offers = (struct token_set){0};
	pthread_mutex_unlock(&t->mutex);
	if (err == DB_OK)
		err = token_set_merge(&others, logged, em);
	if (err == DB_OK && (err = token_share_update(host, &others, em)) != DB_OK)
		tokens_withdraw(t->env->tokens, &others);
	token_set_fini(&others);
	return err;
}

/* Takes host and logged. */
static void put_in_force(struct token_sync *t, const struct token_share *host, const struct token_set *logged)
{
	tokens_look(t->env->tokens);
	if (t->merged && strcmp(host->set.first, t->host.set.first) != 0)
		log_info("tokens: the first token was replaced");
	if (!token_set_equal(&host->set, &t->host.set))
		t->publish_ms = 0;
	pthread_mutex_lock(&t->mutex);
	token_share_fini(&t->host);
	token_set_fini(&t->logged);
	t->host = *host;
	t->logged = *logged;
	t->merged = true;
	pthread_mutex_unlock(&t->mutex);
}

/* DB_BUSY: a command or another node has the lock. */
static enum db_err merge(struct token_sync *t, struct errmsg *em)
{
	struct token_set logged = {0};
	struct token_share host;
	int lock;
	enum db_err err = token_file_lock(&lock, false, em);

	if (err != DB_OK)
		return err;
	err = merge_files(t, &host, &logged, em);
	close(lock);
	if (err != DB_OK) {
		token_share_fini(&host);
		token_set_fini(&logged);
		return err;
	}
	put_in_force(t, &host, &logged);
	t->merge_due = false;
	return DB_OK;
}

/* ---- from the files into the log */

static void on_written(struct write_job *job)
{
	struct token_sync *t = CONTAINER_OF(job, struct token_sync, job);

	if (job->outcome == WRITE_ERROR)
		log_warn("tokens: a change is not in the log yet: %s", job->error.message);
	buf_fini(&job->answer);
	atomic_store(&t->writing, false);
}

static enum db_err write_row(struct token_sync *t, const struct buf *sealed, struct errmsg *em)
{
	static const struct query_request no_request;
	enum db_err err;

	buf_clear(&t->job_sql);
	buf_printf(&t->job_sql,
		   "CREATE TABLE IF NOT EXISTS " TABLE "(sealed TEXT NOT NULL); DELETE FROM " TABLE
		   "; INSERT INTO " TABLE " VALUES ('%s')",
		   (const char *)sealed->data);
	buf_put_u8(&t->job_sql, 0);
	if (t->job_sql.failed)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	t->job = (struct write_job){.request = &no_request,
				    .trusted_sql = (const char *)t->job_sql.data,
				    .uses_reserve = true, /* a lack of space must not hold up a revocation */
				    .deadline_ms = clock_mono_ms() + t->env->config.commit_timeout_ms,
				    .done = on_written};
	atomic_store(&t->writing, true);
	err = roles_submit(t->env->roles, &t->job, em);
	if (err != DB_OK)
		atomic_store(&t->writing, false);
	return err;
}

static bool is_running(struct http_transfer *offer)
{
	struct token_sync *t = offer->arg;

	return !atomic_load(&t->thread.stopping);
}

/* Asks with the log's first token: the master does not know a replacement made on this host. */
static enum db_err send_offer(struct token_sync *t, const char *master, const struct buf *sealed, struct errmsg *em)
{
	struct http_blocking client = {0};
	struct buf response = {0};
	struct http_transfer offer = {.address = master,
				      .path = "/tokens",
				      .bearer_token = is_empty(&t->logged) ? t->host.set.first : t->logged.first,
				      .body = sealed->data,
				      .body_len = sealed->len,
				      .timeout_ms = RETRY_MS,
				      .response = &response,
				      .response_max = RESPONSE_BYTES_MAX,
				      .may_wait = is_running,
				      .arg = t};
	enum db_err err;

	remote_access_tls(t->env->access, master, true, &offer.tls);
	err = http_blocking_run(&client, &offer, NULL);
	http_blocking_fini(&client);
	buf_fini(&response);
	if (err != DB_OK)
		return errmsg_set(em, err, "%s: %s", master, offer.cause);
	if (offer.status != 200)
		return errmsg_set(em, DB_INVALID, "the master at %s answers with status %ld", master, offer.status);
	return DB_OK;
}

/* DB_BUSY: it is not the time for it. */
static enum db_err publish(struct token_sync *t, struct errmsg *em)
{
	struct buf sealed = {0};
	const struct roles_view view = roles_get_view(t->env->roles);
	enum db_err err;

	if (!view.ready || (view.role == WIRE_ROLE_REPLICA && !view.lag_known) || atomic_load(&t->writing) ||
	    clock_mono_ms() < t->publish_ms)
		return DB_BUSY;
	t->publish_ms = clock_mono_ms() + RETRY_MS;
	err = token_seal(&sealed, &t->host.set, &t->host.key, em);
	if (err == DB_OK && view.role == WIRE_ROLE_MASTER)
		err = write_row(t, &sealed, em);
	else if (err == DB_OK)
		err = send_offer(t, view.master_http, &sealed, em);
	buf_fini(&sealed);
	return err;
}

/* ---- the thread */

static enum db_err synchronize(struct token_sync *t, struct errmsg *em)
{
	struct tokens_counters counters;
	enum db_err err = read_row(t, em);

	tokens_look(t->env->tokens);
	counters = tokens_get_counters(t->env->tokens);
	t->merge_due |= counters.changes_total != t->file_changes;
	t->file_changes = counters.changes_total;
	if (err == DB_OK && t->merge_due)
		err = merge(t, em);
	if (err == DB_OK && !token_set_equal(&t->host.set, &t->logged) && needs_row(t))
		err = publish(t, em);
	return err;
}

/* Logs each failure once. */
static void look(struct token_sync *t)
{
	struct errmsg em = {0};
	enum db_err err;

	if (!t->merged && access(TOKEN_SHARE_PATH, F_OK) != 0)
		return;
	err = synchronize(t, &em);
	if (err == DB_OK) {
		t->failure.text[0] = '\0';
	} else if (err != DB_BUSY && err != DB_CLOSED && strcmp(em.text, t->failure.text) != 0) {
		log_warn("tokens: this host and the log may differ: %s", em.text);
		t->failure = em;
	}
}

static void run(void *arg)
{
	struct token_sync *t = arg;

	do {
		pthread_mutex_lock(&t->mutex);
		t->merge_due |= !is_empty(&t->offers);
		pthread_mutex_unlock(&t->mutex);
		look(t);
	} while (t->merged ? thread_tick(&t->thread, LOOK_MS) : thread_poll(&t->thread, LOOK_MS, TOKENS_LOOK_MS));
}

enum db_err token_sync_create(struct token_sync **out, struct node_env *env, struct errmsg *em)
{
	struct token_sync *t = calloc(1, sizeof(*t));

	*out = t;
	if (t == NULL)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	t->env = env;
	t->merge_due = true;
	pthread_mutex_init(&t->mutex, NULL);
	return thread_start(&t->thread, "token-sync", 0, run, t, em);
}

void token_sync_stop(struct token_sync *t)
{
	if (t != NULL)
		thread_stop(&t->thread);
}

void token_sync_free(struct token_sync *t)
{
	if (t == NULL)
		return;
	sqlite3_close(t->db);
	sqlite3_free(t->row);
	buf_fini(&t->job_sql);
	token_share_fini(&t->host);
	token_set_fini(&t->logged);
	token_set_fini(&t->offers);
	pthread_mutex_destroy(&t->mutex);
	free(t);
}

/* ---- HTTP workers */

static void reply_state(struct http_request *req, const char *state)
{
	const char *options = http_request_options(req);
	const bool asks_for_roles = options != NULL && strcmp(options, TOKEN_ROLES_KEY) == 0;
	struct buf body = {0};

	buf_printf(&body, "{\"status\":\"ok\",\"state\":\"%s\",\"%s\":true,\"%s\":true%s}\n", state, TOKEN_SHORT_KEY,
		   TOKEN_GROUP_KEY, asks_for_roles ? ",\"" TOKEN_ROLES_KEY "\":true" : "");
	http_reply(req, 200, "application/json", &body);
}

void token_sync_on_offer(void *arg, struct http_request *req)
{
	struct token_sync *t = ((const struct node_env *)arg)->token_sync;
	struct token_set offer = {0};
	enum db_err err = DB_NOMEM;
	struct errmsg em = {DB_NOMEM, "out of memory"};
	size_t len = 0;
	const char *body = http_request_body(req, &len);
	char *sealed = strndup(body != NULL ? body : "", len < TOKEN_SEALED_MAX ? len : TOKEN_SEALED_MAX);

	pthread_mutex_lock(&t->mutex);
	if (sealed != NULL)
		err = t->merged ? token_unseal(&offer, sealed, &t->host.key, &em)
				: errmsg_set(&em, DB_INVALID, "this node shares no tokens with other hosts");
	if (err == DB_OK)
		err = token_set_merge(&t->offers, &offer, &em);
	if (err == DB_OK)
		thread_wake(&t->thread);
	pthread_mutex_unlock(&t->mutex);
	if (err == DB_OK)
		reply_state(req, "pending");
	else
		http_reply_errorf(req, em.err == DB_NOMEM ? QUERY_INTERNAL : QUERY_BAD_REQUEST, "%s", em.text);
	token_set_fini(&offer);
	free(sealed);
}

void token_sync_on_state(void *arg, struct http_request *req)
{
	const struct node_env *env = arg;
	struct token_sync *t = env->token_sync;
	const char *id = strrchr(http_request_path(req), '/') + 1;
	bool accepted, agreed, has_row = needs_row(t);

	pthread_mutex_lock(&t->mutex);
	accepted = token_file_has_id(&t->host.set.file, id);
	agreed = has_row ? !is_empty(&t->logged) && accepted == token_file_has_id(&t->logged.file, id) : t->merged;
	pthread_mutex_unlock(&t->mutex);
	reply_state(req, !agreed ? "pending" : accepted ? "valid" : "none");
}
