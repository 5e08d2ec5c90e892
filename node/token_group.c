/* token_group.c - see token_group.h. */
#include "node/token_group.h"

#include <poll.h>
#include <stdlib.h>

#include "common/auth/token_share.h"
#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/thread.h"
#include "common/client/http_blocking.h"
#include "common/file/stamp.h"
#include "engine/query/partition_rules/group.h"
#include "gateway/front_request.h"
#include "node/tokens.h"

#define LOOK_MS    100
#define BUSY_MS    20
#define BUSY_TRIES 100
#define RETRY_MS   1000
#define REPEAT_MS  60000

struct token_group {
	struct node_env *env;
	struct thread thread;
	pthread_mutex_t mutex; /* guards what follows */
	struct query_conn *conn;
	struct catalog *catalog;
	struct file_stamp stamp;
	struct token_share share; /* as of the stamp */
	uint64_t due_ms[PARTITIONS_MAX + 1];
	enum db_err logged[PARTITIONS_MAX + 1];
};

/* The key ties an exchange to the two clusters, so a cluster that is not in the other's catalog changes nothing. */
static enum db_err make_key(struct token_key *key, const uint8_t *sender, const uint8_t *receiver, const char *token,
			    struct errmsg *em)
{
	memcpy(key->cluster_id, receiver, sizeof(key->cluster_id));
	return token_hash(key->secret, sender, receiver, token, strlen(token)) == DB_OK
		   ? DB_OK
		   : errmsg_set(em, DB_NOMEM, "the token cannot be hashed");
}

static void accept_members(struct node_env *env, const struct catalog *c)
{
	struct buf ids = {0};

	for (unsigned p = 0; (p = partition_set_next(c->members, p)) != 0;)
		buf_put(&ids, c->partitions[p].cluster_id, CATALOG_CLUSTER_ID_SIZE);
	auth_set_members(tokens_auth(env->tokens), &ids);
}

/* Merges the sealed set into the files, and appends the result to reply unless that is NULL. */
static enum db_err merge(struct node_env *env, struct buf *sealed, const struct token_key *key, struct buf *reply,
			 struct errmsg *em)
{
	struct token_share share = {0};
	struct token_set theirs;
	enum db_err err;

	buf_put_u8(sealed, '\0');
	err = token_unseal(&theirs, sealed->failed ? "" : (const char *)sealed->data, key, em);
	if (err == DB_OK && (err = store_mark_partition(env->own.store, em)) == DB_OK) /* commands look for the mark */
		err = token_share_merge_group(&share, env->config.cluster_id, &theirs, em);
	if (err == DB_OK)
		partition_contacts_set_token(remote_access_contacts(env->access), share.partition_token, 0);
	else if (err != DB_BUSY)
		tokens_withdraw(env->tokens, &theirs); /* which is empty unless the key has opened it */
	if (err == DB_OK && reply != NULL)
		err = token_seal(reply, &share.set, key, em);
	tokens_look(env->tokens);
	token_share_fini(&share);
	token_set_fini(&theirs);
	return err;
}

void token_group_on_exchange(void *arg, struct http_request *req)
{
	struct node_env *env = arg;
	const struct catalog *c = frontend_get_catalog(req);
	struct errmsg em = {DB_CORRUPT, "only the partitions of a group exchange tokens"};
	const char *token = http_request_bearer(req);
	struct buf sealed = {0}, reply = {0};
	char name[TOKEN_NAME_MAX + 1];
	enum db_err err = DB_CORRUPT;
	struct auth_memo memo;
	struct token_key key;
	size_t len = 0;
	const void *body = http_request_body(req, &len);

	/* A set has the first token, which other admins must neither learn nor replace. */
	if (auth_check(tokens_auth(env->tokens), &memo, token, strlen(token), true, name) != AUTH_OK || memo.name[0])
		c = NULL;
	if (c != NULL)
		accept_members(env, c); /* the sender may use its partition token at once */
	buf_put(&sealed, body, len);
	for (unsigned p = 0; c != NULL && err == DB_CORRUPT && (p = partition_set_next(c->members, p)) != 0;)
		if ((err = make_key(&key, c->partitions[p].cluster_id, env->config.cluster_id, token, &em)) == DB_OK)
			err = merge(env, &sealed, &key, &reply, &em);
	if (err == DB_OK)
		http_reply(req, 200, "text/plain", &reply);
	else
		http_reply_errorf(req, err == DB_BUSY ? QUERY_CONFLICT : QUERY_FORBIDDEN, "%s", em.text);
	buf_fini(&sealed);
	buf_fini(&reply);
}

static bool is_running(struct http_transfer *t)
{
	return !atomic_load(&((struct token_group *)t->arg)->thread.stopping);
}

/* DB_BUSY: it is worth trying again at once. DB_UNAVAILABLE: the partition is down. */
static enum db_err exchange(struct token_group *g, struct partition_tries *to, struct errmsg *em)
{
	const uint8_t *receiver = g->catalog->partitions[to->partition].cluster_id;
	struct remote_access *access = g->env->access;
	struct buf sealed = {0}, response = {0};
	struct http_blocking client = {0};
	char token[REMOTE_TOKEN_MAX];
	struct http_transfer t = {.address = to->address,
				  .path = "/tokens/group",
				  .bearer_token = token,
				  .timeout_ms = 2 * RETRY_MS,
				  .response = &response,
				  .response_max = TOKEN_SEALED_MAX,
				  .may_wait = is_running,
				  .arg = g};
	struct token_key key;
	enum db_err err = remote_access_partition(access, to, token, em);

	if (err == DB_OK && (err = make_key(&key, g->env->config.cluster_id, receiver, token, em)) == DB_OK &&
	    (err = token_seal(&sealed, &g->share.set, &key, em)) == DB_OK) {
		t.body = sealed.data;
		t.body_len = sealed.len;
		remote_access_tls(access, to->address, false, &t.tls);
		if (http_blocking_run(&client, &t, em) != DB_OK)
			err = DB_UNAVAILABLE;
		else if (t.status == 200)
			err = merge(g->env, &response, &key, NULL, em);
		else if (t.status == 409 ||
			 (t.status == 401 && partition_contacts_refused(remote_access_contacts(access), to)))
			err = DB_BUSY;
		else
			err = errmsg_set(em, DB_INVALID, "status %ld %.*s", t.status, (int)response.len,
					 response.len > 0 ? (const char *)response.data : "");
	}
	explicit_bzero(token, sizeof(token));
	http_blocking_fini(&client);
	buf_fini(&sealed);
	buf_fini(&response);
	return err;
}

/* Makes all exchanges due if the set has changed. */
static enum db_err load_share(struct token_group *g, struct errmsg *em)
{
	enum db_err err;

	if (!file_stamp_update(&g->stamp, TOKEN_SHARE_PATH) && g->share.partition_token[0] != '\0')
		return DB_OK;
	memset(g->due_ms, 0, sizeof(g->due_ms));
	token_share_fini(&g->share);
	err = token_share_merge_group(&g->share, g->env->config.cluster_id, &(struct token_set){0}, em);
	if (err == DB_OK)
		partition_contacts_set_token(remote_access_contacts(g->env->access), g->share.partition_token, 0);
	else
		token_share_fini(&g->share);
	return err;
}

static void share_with(struct token_group *g, unsigned p)
{
	/* A revocation must reach every partition. */
	struct partition_tries to = {p, g->catalog->partitions[p].addresses, .suits_any_release = true};
	enum db_err err = DB_BUSY;
	struct errmsg em = {0};

	for (int i = 0; err == DB_BUSY && i < BUSY_TRIES && !g->thread.stopping; i++) {
		if (i > 0)
			poll(NULL, 0, BUSY_MS);
		if ((err = load_share(g, &em)) == DB_OK && clock_mono_ms() < g->due_ms[p])
			return;
		if (err == DB_OK)
			err = exchange(g, &to, &em);
	}
	if (err == DB_UNAVAILABLE && to.address[0] == '\0')
		return; /* this cluster may be a copy, and must not send yet */
	if (err == DB_OK)
		partition_contacts_set_token(remote_access_contacts(g->env->access), g->share.partition_token, p);
	else if (err != DB_BUSY && err != DB_UNAVAILABLE && err != g->logged[p])
		log_info("tokens: partition %u may have other tokens: %s", p, em.text);
	g->logged[p] = err;
	g->due_ms[p] = clock_mono_ms() + (err == DB_OK ? REPEAT_MS : RETRY_MS);
}

/* Keeps the last catalog after an error, which node/health/schema_watch.c logs. */
static void follow_catalog(struct token_group *g)
{
	const struct query_conn_options options = {.node_id = "", .statement_cache_max = 1};
	struct query_error error;
	const struct catalog *c;
	sqlite3 *db = NULL;

	if (g->conn == NULL && (store_open_reader(g->env->own.store, &db, NULL) != DB_OK ||
				query_conn_create(&g->conn, db, &options, NULL) != DB_OK))
		return;
	if (group_catalog(g->conn, &c, &error) != QUERY_OK || c == NULL || c == g->catalog)
		return;
	if (g->catalog != NULL && g->catalog->revision != c->revision)
		memset(g->due_ms, 0, sizeof(g->due_ms));
	accept_members(g->env, c);
	catalog_unref(g->catalog);
	g->catalog = catalog_ref(c);
}

void token_group_await(void *env)
{
	struct token_group *g = ((struct node_env *)env)->token_group;

	pthread_mutex_lock(&g->mutex);
	follow_catalog(g);
	for (unsigned p = 0; g->catalog != NULL && (p = partition_set_next(g->catalog->members, p)) != 0;)
		if (p != g->catalog->self && partition_set_has(g->catalog->members, g->catalog->self))
			share_with(g, p);
	pthread_mutex_unlock(&g->mutex);
}

static void run(void *arg)
{
	struct token_group *g = arg;
	struct fence *fence = &g->env->frontend->fence;
	bool is_partition;

	do {
		if (fence->tokens_until_ms != 0 && (fence->is_at_address || fence->displaced_below != 0))
			fence->tokens_until_ms = clock_mono_ms() + REMOTE_PATIENCE_MS;
		if ((is_partition = store_is_partition(g->env->own.store)))
			token_group_await(g->env);
		if (fence->tokens_until_ms != UINT64_MAX)
			fence->tokens_until_ms = 0;
	} while (thread_tick(&g->thread, fence->tokens_until_ms ? BUSY_MS : is_partition ? LOOK_MS : TOKENS_LOOK_MS));
}

enum db_err token_group_create(struct token_group **out, struct node_env *env, struct errmsg *em)
{
	struct token_group *g = *out = calloc(1, sizeof(*g));

	if (g == NULL)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	g->env = env;
	env->frontend->fence.tokens_until_ms = store_is_partition(env->own.store) ? UINT64_MAX : 0;
	pthread_mutex_init(&g->mutex, NULL);
	return thread_start(&g->thread, "token-group", 0, run, g, em);
}

void token_group_stop(struct token_group *g)
{
	if (g != NULL)
		thread_stop(&g->thread);
}

void token_group_free(struct token_group *g)
{
	if (g == NULL)
		return;
	token_share_fini(&g->share);
	catalog_unref(g->catalog);
	query_conn_free(g->conn);
	pthread_mutex_destroy(&g->mutex);
	free(g);
}
