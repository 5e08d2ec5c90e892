/*
 * config_key.h - the table of settings: one row says everything about one key of cluster.json.
 *
 * Reading and checking the file go by it, and so do the file of a new cluster, `check-config`, what a reload takes up,
 * the comparison of two configurations, docs/reference/settings.md and grizzly-cluster.json(5). For a new setting add a
 * field to struct cluster_config and a row to config_keys.c, and run `make settings`, which writes the two pages. Pure.
 * For common/config/config*.c and the tests.
 */
#ifndef GRIZZLY_COMMON_CONFIG_CONFIG_KEY_H
#define GRIZZLY_COMMON_CONFIG_CONFIG_KEY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/buf.h"
#include "common/config/config_show.h"
#include "common/json/json.h"
#include "common/json/json_reader.h"

struct config_key;

struct config_type {
	/* Takes the value that r has come to, or refuses it with config_refuse(). */
	void (*read)(struct cluster_config *c, const struct config_key *k, struct json_reader *r);
	/* Adds the value to an object, under the key's name. */
	void (*add)(struct json *object, const struct cluster_config *c, const struct config_key *k);
	const char *allowed; /* for people: "a path"; NULL: see min, max and words */
	bool (*is_valid)(const char *text); /* for config_read_text(), which always accepts ""; NULL: any text */
};

struct config_key {
	const char *section; /* the object that the key is in; "": the outermost */
	const char *name;
	unsigned use; /* of enum config_use */
	const struct config_type *type;
	size_t offset, size;      /* of the field in struct cluster_config */
	uint64_t min, max;        /* of a number */
	uint64_t initial;         /* of a number, a word or a flag; texts and lists begin empty */
	const char *const *words; /* by the field's value, then NULL */
	const char *text;         /* whole sentences for people, `code` in backticks */
};

extern const struct config_key config_keys[]; /* ends with a row without a name */
/* The same for settings that no longer exist. A row has only its names, and a text that says what holds instead. */
extern const struct config_key config_retired_keys[];

extern const struct config_type config_number, config_flag, config_word, config_path, config_name, config_id,
    config_bind, config_dns_name, config_host_name;
extern const struct config_type config_origins;                     /* config_cors.c */
extern const struct config_type config_nodes, config_allowed_nodes; /* config_remote.c */
extern const struct config_type config_etcd_urls;                   /* config_etcd.c */
extern const struct config_type config_extension_files;              /* config_extensions.c */
extern const struct config_type config_preferred_hosts;              /* config_preferred.c */
extern const struct config_type config_sink_list;                    /* config_sinks.c */
extern const struct config_type config_role_list;                    /* config_roles.c */
extern const struct config_type config_audit_classes;                /* config_audit.c */
extern const struct config_type config_bucket, config_endpoint, config_region; /* config_archive.c */

/* `read` and `add` of the types whose field is a string. */
void config_read_text(struct cluster_config *c, const struct config_key *k, struct json_reader *r);
void config_add_text(struct json *object, const struct cluster_config *c, const struct config_key *k);
/* For numbers, words and flags; does nothing to other fields. */
void config_set_number(struct cluster_config *c, const struct config_key *k, uint64_t value);
/* Refuses the value that r has come to, with k's name before the message: "http.workers: expected …". NULL: without
 * one. */
void config_refuse(struct json_reader *r, const struct config_key *k, const char *fmt, ...) PRINTF_LIKE(3, 4);
/* The string that r has come to; NULL: it is none, or has a NUL inside. */
const char *config_string(const struct json_reader *r);
/* host:port, either of them with stars; an IPv6 address stands in []. */
bool config_is_address(const char *text);

/* These read settings over those in c, and record their source. They do not call config_check(). */
void config_read_key(struct cluster_config *c, const struct config_key *k, enum config_source source,
		     struct json_reader *r);
enum db_err config_read_document(struct cluster_config *c, const void *bytes, size_t len, const char *path,
				 enum config_source source, struct errmsg *em);
enum db_err config_read_file(struct cluster_config *c, const char *path, enum config_source source, struct errmsg *em);
bool config_is_overridden(const struct cluster_config *c, const struct config_key *k);
bool config_key_equal(const struct cluster_config *a, const struct cluster_config *b, const struct config_key *k);
void config_copy_key(struct cluster_config *to, const struct cluster_config *from, const struct config_key *k);

/* Whether the settings go together. DB_INVALID: the message names them. */
enum db_err config_check(const struct cluster_config *c, struct errmsg *em);

/* Adds the setting to a document of the form of cluster.json. */
void config_add_key(struct json *root, const struct cluster_config *c, const struct config_key *k);
/* As JSON. */
void config_put_value(struct buf *out, const struct cluster_config *c, const struct config_key *k);
/* Appends the sentence for people, and one that says whether a reload applies the setting. */
void config_put_text(struct buf *out, const struct config_key *k);
/* "a path", "\"text\" or \"json\"", "a whole number from 1 to 64". */
void config_put_allowed(struct buf *out, const struct config_key *k);

#endif
