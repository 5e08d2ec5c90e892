/* tokens.c - see tokens.h. The mutex covers looking at a file and loading it: the newest content wins. */
#include "node/tokens.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/log.h"
#include "common/auth/token.h"
#include "common/file/stamp.h"

#define TOKENS_PATH "tokens"

struct tokens {
	struct auth *auth;
	const char *token_path;
	uint8_t cluster_id[16];
	pthread_mutex_t mutex; /* guards what follows */
	struct file_stamp token, file;
	struct token_set withdrawn; /* has only revocations */
	uint64_t failures_total, changes_total;
};

static enum db_err load_first(struct tokens *t, struct errmsg *em)
{
	char token[TOKEN_SIZE];
	enum db_err err = token_load(token, t->token_path, em);

	t->changes_total++;
	if (err != DB_OK)
		return err;
	err = auth_set_first(t->auth, token, em);
	if (strcmp(token, AUTH_WELL_KNOWN) == 0)
		log_warn("%s holds the well-known token of the examples: it is accepted from loopback addresses only",
			 t->token_path);
	explicit_bzero(token, strlen(token));
	return err;
}

static void drop_withdrawn(const struct tokens *t, struct token_file *f)
{
	size_t kept = 0;

	for (size_t i = 0; i < f->count; i++)
		if (!token_set_lists_as_revoked(&t->withdrawn, f->entries[i].id))
			f->entries[kept++] = f->entries[i];
	f->count = kept;
}

static enum db_err load_file(struct tokens *t, struct errmsg *em)
{
	struct token_file f;
	enum db_err err = token_file_load(&f, TOKENS_PATH, t->cluster_id, em);
	size_t count;

	t->changes_total++;
	if (err != DB_OK && err != DB_NOTFOUND)
		return err;
	drop_withdrawn(t, &f);
	count = f.count - token_file_count_partitions(&f);
	auth_set_file(t->auth, &f); /* none: nobody but who has the first token */
	log_info("tokens: %zu besides the first are accepted", count);
	return DB_OK;
}

/* What is damaged is looked at again when it changes, what could not be read the next time. */
static void note_result(struct tokens *t, struct file_stamp *seen, enum db_err err, const struct errmsg *em)
{
	if (err == DB_OK)
		return;
	t->failures_total++;
	if (err != DB_CORRUPT && err != DB_INVALID && err != DB_NOTFOUND)
		seen->size = -1;
	log_error("tokens: %s; the same tokens as before are accepted", em->text);
}

void tokens_look(struct tokens *t)
{
	struct errmsg em = {0};

	pthread_mutex_lock(&t->mutex);
	if (file_stamp_update(&t->token, t->token_path))
		note_result(t, &t->token, load_first(t, &em), &em);
	if (file_stamp_update(&t->file, TOKENS_PATH))
		note_result(t, &t->file, load_file(t, &em), &em);
	pthread_mutex_unlock(&t->mutex);
}

enum db_err tokens_reload(struct tokens *t, uint64_t *checksum, struct errmsg *em)
{
	enum db_err err;

	pthread_mutex_lock(&t->mutex);
	file_stamp_update(&t->file, TOKENS_PATH); /* notes what is about to be loaded */
	err = load_file(t, em);
	note_result(t, &t->file, err, em);
	*checksum = auth_file_checksum(t->auth);
	pthread_mutex_unlock(&t->mutex);
	tokens_look(t); /* the command goes on with the first token, which may be new */
	return err;
}

void tokens_withdraw(struct tokens *t, const struct token_set *set)
{
	const struct token_set revocations = {.revoked = set->revoked, .revoked_count = set->revoked_count};
	struct token_set before = {0};
	struct errmsg em = {0};
	enum db_err err;

	pthread_mutex_lock(&t->mutex);
	err = token_set_merge(&before, &t->withdrawn, &em);
	if (err == DB_OK)
		err = token_set_merge(&t->withdrawn, &revocations, &em);
	if (err == DB_OK && !token_set_equal(&before, &t->withdrawn))
		err = load_file(t, &em);
	note_result(t, &t->file, err, &em);
	pthread_mutex_unlock(&t->mutex);
	token_set_fini(&before);
}

enum db_err tokens_create(struct tokens **out, const uint8_t cluster_id[16], const char *token_path, struct errmsg *em)
{
	struct tokens *t = calloc(1, sizeof(*t));
	enum db_err err;

	*out = t;
	if (t == NULL)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	pthread_mutex_init(&t->mutex, NULL);
	t->token_path = token_path;
	memcpy(t->cluster_id, cluster_id, sizeof(t->cluster_id));
	err = auth_create(&t->auth, cluster_id, em);
	if (err == DB_OK) {
		file_stamp_update(&t->token, token_path);
		err = load_first(t, em);
	}
	if (err == DB_OK)
		tokens_look(t);
	return err;
}

void tokens_free(struct tokens *t)
{
	if (t == NULL)
		return;
	auth_free(t->auth);
	token_set_fini(&t->withdrawn);
	pthread_mutex_destroy(&t->mutex);
	free(t);
}

struct auth *tokens_auth(struct tokens *t)
{
	return t->auth;
}

struct tokens_counters tokens_get_counters(struct tokens *t)
{
	struct tokens_counters counters = {.tokens = auth_token_count(t->auth)};

	pthread_mutex_lock(&t->mutex);
	counters.failures_total = t->failures_total;
	counters.changes_total = t->changes_total;
	pthread_mutex_unlock(&t->mutex);
	return counters;
}
