/*
 * config.c - see config.h. Reads cluster.json by the table in config_keys.c.
 *
 * Comments and last commas are blanked first, so that what remains is plain JSON with every character in its place.
 */
#include "common/config/config.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>

#include "common/config/config_key.h"
#include "common/base/text.h"
#include "common/file/textfile.h"

void config_init(struct cluster_config *c)
{
	const struct config_key *k;

	memset(c, 0, sizeof(*c));
	for (k = config_keys; k->name != NULL; k++)
		config_set_number(c, k, k->initial);
	snprintf(c->bind, sizeof(c->bind), "127.0.0.1");
}

/* ---- plain JSON */

/* Behind the comment that begins at p. */
static char *comment_end(char *p, char *end)
{
	char *at = p[1] == '/' ? memchr(p, '\n', (size_t)(end - p)) : memmem(p + 1, (size_t)(end - p) - 1, "*/", 2);

	return at == NULL ? end : p[1] == '/' ? at : at + 2;
}

/* Writes spaces over comments, and over each comma behind which an object or list ends. text[len] is a NUL. */
static void blank_extras(char *text, size_t len)
{
	char *p = text, *end = text + len, *stop, *comma = NULL;

	for (; p < end; p++) {
		if (*p == '/' && (p[1] == '/' || p[1] == '*')) {
			for (stop = comment_end(p, end); p < stop; p++)
				*p = *p == '\n' ? '\n' : ' ';
			p--;
		} else if (*p == ',') {
			comma = p;
		} else if (strchr(" \t\r\n", *p) == NULL) {
			if (comma != NULL && (*p == '}' || *p == ']'))
				*comma = ' ';
			comma = NULL;
			if (*p == '"')
				for (p++; p < end && *p != '"' && *p != '\n'; p++)
					p += *p == '\\';
		}
	}
}

/* ---- keys */

static const struct config_key *find_key(const struct config_key *keys, const char *section, const char *name)
{
	const struct config_key *k;

	if (strcmp(section, "store") == 0 && strcmp(name, "keep_bytes") == 0)
		section = "log"; /* the older name of log.keep_bytes */
	for (k = keys; k->name != NULL; k++)
		if (strcmp(k->section, section) == 0 && strcmp(k->name, name) == 0)
			return k;
	return NULL;
}

static bool is_section(const char *name)
{
	const struct config_key *k;

	for (k = config_keys; k->name != NULL; k++)
		if (name[0] != '\0' && strcmp(k->section, name) == 0)
			return true;
	return false;
}

/* Edit distance with a cut-off is more than a misspelt key needs: the best is the one that shares most of its letters
 * in order. */
static size_t likeness(const char *a, const char *b)
{
	size_t same = 0;

	while (*a != '\0' && *b != '\0') {
		if (*a == *b) {
			same++;
			a++;
			b++;
		} else if (strchr(b, *a) != NULL && strlen(b) > strlen(a)) {
			b++;
		} else {
			a++;
		}
	}
	return same;
}

/* The known key that an unknown name resembles most. Of other sections only a key with exactly that name counts. NULL:
 * no key is alike. */
static const struct config_key *find_likely(const char *section, const char *name)
{
	size_t score, best_score = strlen(name) / 2;
	const struct config_key *k, *best = NULL;

	for (k = config_keys; k->name != NULL; k++) {
		score = strcmp(k->section, section) == 0 ? likeness(name, k->name) : 0;
		if (strcmp(k->name, name) == 0)
			score = strlen(name);
		if (score > best_score) {
			best = k;
			best_score = score;
		}
	}
	return best;
}

static void refuse_unknown(struct json_reader *r, const char *section, const char *name)
{
	const struct config_key *likely = find_likely(section, name);
	const char *dot = section[0] != '\0' ? "." : "";
	const char *other = likely != NULL && strcmp(likely->section, section) != 0 ? likely->section : "";

	if (likely == NULL)
		config_refuse(r, NULL, "unknown key \"%s%s%.60s\"", section, dot, name);
	else
		config_refuse(r, NULL, "unknown key \"%s%s%.60s\"; did you mean \"%s%s%s\"?", section, dot, name, other,
			      other[0] != '\0' ? "." : "", likely->name);
}

/* ---- reading */

bool config_is_overridden(const struct cluster_config *c, const struct config_key *k)
{
	return c->sources[k - config_keys] > CONFIG_FROM_FILE;
}

void config_read_key(struct cluster_config *c, const struct config_key *k, enum config_source source,
		     struct json_reader *r)
{
	c->sources[k - config_keys] = (uint8_t)source;
	if (k->type == &config_id && config_is_overridden(c, k))
		config_refuse(r, k, "the cluster's id can be set only in cluster.json");
	else
		k->type->read(c, k, r);
}

enum spelling { SPELT_NESTED = 1, SPELT_DOTTED = 2 };

/* Reads the keys of the object that r has come to. spelt: how the document has named each setting so far. */
static void read_object(struct cluster_config *c, const char *object, enum config_source source, uint8_t *spelt,
			struct json_reader *r)
{
	while (json_reader_next(r)) {
		const char *dot = object[0] == '\0' && r->key[0] != '.' ? strchr(r->key, '.') : NULL;
		const char *name = dot != NULL ? dot + 1 : r->key;
		const struct config_key *k;
		char section[64];

		snprintf(section, sizeof(section), "%s%.*s", object, dot != NULL ? (int)(dot - r->key) : 0, r->key);
		if ((k = find_key(config_retired_keys, section, name)) != NULL) {
			c->retired |= 1u << (k - config_retired_keys);
			json_reader_skip(r);
			continue;
		}
		k = find_key(config_keys, section, name);
		if (k != NULL)
			spelt[k - config_keys] |= dot != NULL ? SPELT_DOTTED : SPELT_NESTED;
		if (k != NULL && spelt[k - config_keys] == (SPELT_NESTED | SPELT_DOTTED))
			config_refuse(r, k, "set twice, with a dot and in the object \"%s\"", section);
		else if (k != NULL)
			config_read_key(c, k, source, r);
		else if (section[0] != '\0' || !is_section(name))
			refuse_unknown(r, section, name);
		else if (r->value.type != JSON_OBJECT)
			config_refuse(r, NULL, "%s: expected an object, found %s", name, json_type_name(r->value.type));
		else
			read_object(c, name, source, spelt, r);
	}
}

/* Of text without comments. */
static enum db_err read_plain(struct cluster_config *c, const struct buf *text, const char *path,
			      enum config_source source, struct errmsg *em)
{
	struct json_reader r;
	enum db_err err;

	json_reader_init(&r, text->data, text->len);
	if (json_reader_next(&r) && r.value.type != JSON_OBJECT)
		config_refuse(&r, NULL, "expected an object, found %s", json_type_name(r.value.type));
	read_object(c, "", source, (uint8_t[CONFIG_KEYS_MAX]){0}, &r);
	err = r.error.err;
	if (err != DB_OK)
		errmsg_set(em, err, "%s:%u:%u: %s", path, r.error.line, r.error.column, r.error.text);
	json_reader_fini(&r);
	return err;
}

enum db_err config_read_document(struct cluster_config *c, const void *bytes, size_t len, const char *path,
				 enum config_source source, struct errmsg *em)
{
	struct buf converted = {0}, plain = {0};
	enum db_err err = text_to_utf8(&bytes, &len, &converted, em);

	if (err != DB_OK) {
		errmsg_context(em, "%s", path);
		goto fini;
	}
	buf_put(&plain, bytes, len);
	buf_put_u8(&plain, '\0');
	if (plain.failed) {
		err = errmsg_set(em, DB_NOMEM, "out of memory");
		goto fini;
	}
	plain.len = len;
	blank_extras((char *)plain.data, len);
	err = read_plain(c, &plain, path, source, em);
fini:
	buf_fini(&converted);
	buf_fini(&plain);
	return err;
}

enum db_err config_parse(struct cluster_config *c, const char *text, size_t len, const char *path, struct errmsg *em)
{
	enum db_err err = config_read_document(c, text, len, path, CONFIG_FROM_FILE, em);

	if (err == DB_OK && (err = config_check(c, em)) != DB_OK)
		errmsg_context(em, "%s", path);
	return err;
}

enum db_err config_read_file(struct cluster_config *c, const char *path, enum config_source source, struct errmsg *em)
{
	struct buf text = {0};
	enum db_err err = textfile_read(&text, AT_FDCWD, path, CONFIG_FILE_BYTES_MAX, em);

	if (err == DB_OK)
		err = config_read_document(c, text.data, text.len, path, source, em);
	buf_fini(&text);
	return err;
}
