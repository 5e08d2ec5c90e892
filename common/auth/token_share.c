/* token_share.c - see token_share.h. */
#include "common/auth/token_share.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/base/hex.h"
#include "common/file/textfile.h"
#include "common/auth/token.h"

#define FIRST_PATH "token"
#define FILE_PATH  "tokens"
#define KEY_DIGITS (2 * TOKEN_KEY_SIZE)

void token_share_fini(struct token_share *s)
{
	token_set_fini(&s->set);
	explicit_bzero(s, sizeof(*s));
}

/* ---- reading */

static enum db_err parse(struct token_share *out, const char *text, const uint8_t cluster_id[16], struct errmsg *em)
{
	char digits[KEY_DIGITS + 1];

	memcpy(out->key.cluster_id, cluster_id, sizeof(out->key.cluster_id));
	snprintf(digits, sizeof(digits), "%.*s", KEY_DIGITS, text);
	if (!hex_parse(out->key.secret, TOKEN_KEY_SIZE, digits))
		return errmsg_set(em, DB_CORRUPT, "the key of the tokens is damaged");
	return token_unseal(&out->set, text + KEY_DIGITS, &out->key, em);
}

enum db_err token_share_load(struct token_share *out, const uint8_t cluster_id[16], struct errmsg *em)
{
	struct buf text = {0};
	enum db_err err = textfile_read(&text, AT_FDCWD, TOKEN_SHARE_PATH, KEY_DIGITS + TOKEN_SEALED_MAX, em);

	*out = (struct token_share){0};
	buf_put_u8(&text, 0); /* textfile_read() has left room */
	if (err == DB_OK)
		err = parse(out, (const char *)text.data, cluster_id, em);
	if (err == DB_CORRUPT || err == DB_NOTFOUND)
		errmsg_context(em, TOKEN_SHARE_ADVICE);
	buf_fini(&text);
	return err;
}

/* Takes D/token into set. A file that is invalid or unreadable changes nothing, because it must not hold up the
 * revocation of other tokens. The nodes report it. DB_NOTFOUND. */
static enum db_err take_first(struct token_set *set, struct errmsg *em)
{
	char token[TOKEN_SIZE];
	enum db_err err = token_load(token, FIRST_PATH, em);
	struct stat st;

	if (err != DB_OK)
		return err == DB_NOTFOUND || err == DB_NOMEM || set->first[0] == '\0' ? err : DB_OK;
	if (stat(FIRST_PATH, &st) == 0)
		token_set_take_first(set, token,
				     (uint64_t)st.st_mtim.tv_sec * 1000000 + (uint64_t)st.st_mtim.tv_nsec / 1000);
	else
		err = errmsg_errno(em, errno, "cannot read \"" FIRST_PATH "\"");
	explicit_bzero(token, strlen(token));
	return err;
}

/* ---- writing */

static enum db_err put(struct buf *text, const struct token_share *s, struct errmsg *em)
{
	hex_put(text, s->key.secret, TOKEN_KEY_SIZE);
	return token_seal(text, &s->set, &s->key, em);
}

static enum db_err store_share(const struct token_share *s, struct errmsg *em)
{
	struct buf text = {0};
	enum db_err err = put(&text, s, em);

	if (err == DB_OK)
		err = textfile_write(TOKEN_SHARE_PATH, &text, &(struct textfile_options){.owner_dir = "."}, em);
	buf_fini(&text);
	return err;
}

static enum db_err store_first(const struct token_set *set, struct errmsg *em)
{
	const struct textfile_options options = {.owner_dir = ".", .modified_us = set->first_us};

	return textfile_printf(FIRST_PATH, &options, em, "%s\n", set->first);
}

/* ---- updating */

/* Whether D/tokens, which has failed to load with err, can be replaced. After an error that may pass, such as a lack of
 * descriptors, it cannot, because it may have a revocation that the set lacks. Nor can a file of a newer format. */
static bool is_lost(enum db_err err)
{
	struct buf text = {0};
	unsigned version;
	bool is_foreign;

	if (err != DB_INVALID)
		return err == DB_NOTFOUND || err == DB_CORRUPT || (err == DB_IO && access(FILE_PATH, R_OK) != 0);
	err = textfile_read(&text, AT_FDCWD, FILE_PATH, TOKEN_SEALED_MAX, NULL);
	is_foreign = err == DB_OK && buf_text(&text) != NULL &&
		     sscanf((const char *)text.data, "%*s %9u", &version) == 1 && version == TOKEN_FILE_VERSION;
	buf_fini(&text);
	return is_foreign;
}

/* Takes D/tokens into the set, merges others, and writes D/tokens if it differs then. */
static enum db_err update_file(struct token_share *s, const struct token_set *others, struct errmsg *em)
{
	struct token_file file;
	enum db_err err = token_file_load(&file, FILE_PATH, s->key.cluster_id, em);
	bool lost = is_lost(err);

	if (err == DB_OK)
		err = token_set_take_file(&s->set, &file, em);
	if (err == DB_OK || lost)
		err = token_set_merge(&s->set, others, em);
	if (err == DB_OK && (lost || !token_file_same_ids(&file, &s->set.file)))
		err = token_file_store(&s->set.file, FILE_PATH, s->key.cluster_id, em);
	token_file_fini(&file);
	return err;
}

/* The same for D/token and D/tokens. */
static enum db_err update_files(struct token_share *s, const struct token_set *others, struct errmsg *em)
{
	char in_file[TOKEN_LEN_MAX + 1] = "";
	enum db_err err = take_first(&s->set, em);

	if (err == DB_OK)
		memcpy(in_file, s->set.first, sizeof(in_file));
	if (err == DB_OK || err == DB_NOTFOUND)
		err = update_file(s, others, em);
	if (err == DB_OK && strcmp(in_file, s->set.first) != 0)
		err = store_first(&s->set, em);
	explicit_bzero(in_file, sizeof(in_file));
	return err;
}

enum db_err token_share_update(struct token_share *s, const struct token_set *others, struct errmsg *em)
{
	struct token_set stored = {0};
	enum db_err err = token_set_merge(&stored, &s->set, em);

	if (err == DB_OK)
		err = update_files(s, others, em);
	if (err == DB_OK && !token_set_equal(&stored, &s->set))
		err = store_share(s, em);
	token_set_fini(&stored);
	return err;
}

enum db_err token_share_repair(const uint8_t cluster_id[16], struct errmsg *em)
{
	const struct token_set none = {0};
	struct token_share s;
	enum db_err err;
	int lock;

	if (access(TOKEN_SHARE_PATH, F_OK) != 0)
		return DB_OK;
	err = token_file_lock(&lock, true, em);
	if (err != DB_OK)
		return err;
	err = token_share_load(&s, cluster_id, em);
	if (err == DB_OK)
		err = token_share_update(&s, &none, em);
	token_share_fini(&s);
	close(lock);
	return err;
}

/* ---- joining */

/* Takes the changes made on this host into s, and writes no file. */
static enum db_err take_files(struct token_share *s, struct errmsg *em)
{
	struct token_file file;
	enum db_err err = token_file_load(&file, FILE_PATH, s->key.cluster_id, em);

	if (err == DB_OK)
		err = token_set_take_file(&s->set, &file, em);
	token_file_fini(&file);
	return err == DB_OK || err == DB_NOTFOUND ? take_first(&s->set, em) : err;
}

static enum db_err create_share(struct token_share *s, const uint8_t cluster_id[16], struct errmsg *em)
{
	enum db_err err;

	memcpy(s->key.cluster_id, cluster_id, sizeof(s->key.cluster_id));
	arc4random_buf(s->key.secret, TOKEN_KEY_SIZE);
	err = take_files(s, em);
	return err == DB_OK ? store_share(s, em) : err;
}

/* Takes no lock, so that the supervisor's loop never waits for a command. The set is read before the other files, and
 * written after them: they are never older than it. */
enum db_err token_share_export(struct buf *text, const uint8_t cluster_id[16], bool create, struct errmsg *em)
{
	struct token_share s;
	enum db_err err = token_share_load(&s, cluster_id, em);

	if (err == DB_OK)
		err = take_files(&s, em);
	else if (err == DB_NOTFOUND && create)
		err = create_share(&s, cluster_id, em);
	if (err == DB_OK)
		err = put(text, &s, em);
	token_share_fini(&s);
	return err;
}

enum db_err token_share_import(const char *text, const uint8_t cluster_id[16], struct errmsg *em)
{
	struct token_share s = {0};
	enum db_err err = parse(&s, text, cluster_id, em);

	if (err == DB_OK)
		err = token_file_store(&s.set.file, FILE_PATH, cluster_id, em);
	if (err == DB_OK)
		err = store_first(&s.set, em);
	if (err == DB_OK)
		err = store_share(&s, em);
	token_share_fini(&s);
	return err;
}

/* ---- groups */

/* The token is derived from the key, so all hosts of the cluster know it. */
static enum db_err add_partition_token(struct token_set *to, struct token_share *s, struct errmsg *em)
{
	struct token_entry e = {.role = AUTH_ADMIN};
	uint8_t secret[TOKEN_HASH_SIZE];

	memcpy(e.salt, s->key.cluster_id, sizeof(e.salt));
	if (token_hash(secret, e.salt, e.salt, (const char *)s->key.secret, TOKEN_KEY_SIZE) != DB_OK)
		return errmsg_set(em, DB_NOMEM, "the token cannot be hashed");
	hex_format(e.id, secret, TOKEN_ID_LEN / 2);
	snprintf(e.name, sizeof(e.name), TOKEN_PARTITION "%s", e.id);
	hex_format(s->partition_token + sprintf(s->partition_token, TOKEN_PREFIX "%s_", e.id), secret, sizeof(secret));
	explicit_bzero(secret, sizeof(secret));
	if (token_hash(e.hash, e.salt, e.salt, s->partition_token, TOKEN_TEXT_LEN) != DB_OK)
		return errmsg_set(em, DB_NOMEM, "the token cannot be hashed");
	return token_set_merge(to, &(struct token_set){.file = {&e, 1}}, em);
}

enum db_err token_share_merge_group(struct token_share *s, const uint8_t cluster_id[16], const struct token_set *other,
				    struct errmsg *em)
{
	struct token_set sum = {0};
	int lock;
	enum db_err err = token_file_lock(&lock, false, em);

	*s = (struct token_share){0};
	if (err != DB_OK)
		return err;
	if ((err = token_share_load(s, cluster_id, em)) == DB_NOTFOUND)
		err = create_share(s, cluster_id, em);
	if (err == DB_OK && (err = add_partition_token(&sum, s, em)) == DB_OK &&
	    (err = token_set_merge(&sum, &s->set, em)) == DB_OK && (err = token_set_merge(&sum, other, em)) == DB_OK)
		err = sum.file.count < TOKEN_FILE_MAX
			  ? token_share_update(s, &sum, em)
			  : errmsg_set(em, DB_FULL, "the partitions have too many tokens together: revoke some");
	token_set_fini(&sum);
	close(lock);
	return err;
}

/* A note is an entry in the list of revoked tokens, with a hash of the name and the cluster as its id. */
static bool make_note(struct revoked_token *note, const char *name, const uint8_t cluster_id[16])
{
	uint8_t hash[TOKEN_HASH_SIZE];

	return token_hash(hash, cluster_id, cluster_id, name, strlen(name)) == DB_OK &&
	       hex_format(note->id, hash, TOKEN_ID_LEN / 2) != NULL;
}

enum db_err token_share_note_revoked(const char *name, const uint8_t cluster_id[16], struct errmsg *em)
{
	struct revoked_token note = {clock_wall_us(), ""};
	const struct token_set set = {.revoked = &note, .revoked_count = make_note(&note, name, cluster_id)};
	struct token_share s;
	enum db_err err = token_share_load(&s, cluster_id, em);

	if (err == DB_OK)
		err = token_share_update(&s, &set, em);
	token_share_fini(&s);
	return err;
}

bool token_share_revoked_elsewhere(const char *name, const uint8_t cluster_id[16])
{
	struct revoked_token note;
	struct token_share s;
	bool found = false, is_loaded = token_share_load(&s, cluster_id, &(struct errmsg){0}) == DB_OK;

	for (size_t i = 0; is_loaded && i < s.set.file.count; i++) {
		const struct token_entry *e = &s.set.file.entries[i];

		found |= token_is_partition(e) && memcmp(e->salt, cluster_id, sizeof(e->salt)) != 0 &&
			 make_note(&note, name, e->salt) && token_set_lists_as_revoked(&s.set, note.id);
	}
	token_share_fini(&s);
	return found;
}
