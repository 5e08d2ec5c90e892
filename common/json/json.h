/*
 * json.h - JSON documents: parse, read, build, write.
 *
 * cJSON holds the documents, and only json.c includes it. json_reader.h adds what cJSON lacks: integers are exact
 * over 64 bits; texts that are not JSON, and repeated keys, are refused with line and column. Strings are C strings,
 * so a document with U+0000 in a string is refused. Reading from NULL, or what is not there, gives NULL, 0 or
 * JSON_NONE. A document belongs to one thread at a time.
 */
#ifndef GRIZZLY_COMMON_JSON_JSON_H
#define GRIZZLY_COMMON_JSON_JSON_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/buf.h"
#include "common/json/json_reader.h" /* enum json_type, struct json_error */

struct json; /* any value, with all that is in it */

/* The caller's, for json_free(). NULL: *error (NULL is allowed) says why; any type of value may stand outermost. */
struct json *json_parse(const void *text, size_t len, struct json_error *error);
/* The document in a small file. DB_INVALID: it is no JSON, or larger than JSON_FILE_BYTES_MAX; DB_NOTFOUND, DB_IO,
 * DB_NOMEM: em names the file. */
#define JSON_FILE_BYTES_MAX ((size_t)1 << 20)
enum db_err json_load(struct json **out, const char *path, struct errmsg *em);
void json_free(struct json *v); /* the outermost value, with all others */

/* Reading: everything returned is borrowed from the document. */
enum json_type json_type_of(const struct json *v);
const char *json_as_string(const struct json *v); /* NULL: it is no string */
int64_t json_as_int(const struct json *v);        /* 0: it is no integer */

/* The value of a key; takes time with the number of keys. */
struct json *json_get(const struct json *object, const char *key);
const char *json_get_string(const struct json *object, const char *key); /* as json_as_string() */
int64_t json_get_int(const struct json *object, const char *key);        /* as json_as_int() */
bool json_get_bool(const struct json *object, const char *key);          /* whether it is true */
size_t json_count(const struct json *container);                         /* takes time with the number of values */
const char *json_get_string_or(const struct json *object, const char *key, const char *otherwise);
bool json_string_is(const struct json *object, const char *key, const char *value); /* false if either is missing */
/* for (v = json_first(container); v != NULL; v = json_next(v)): in the order of the text. */
struct json *json_first(const struct json *container);
struct json *json_next(const struct json *v);
const char *json_key(const struct json *v); /* NULL: it is in no object */

/* Building. A failed allocation shows when the document is written. key is NULL in an array, and must be new in an
 * object. */
struct json *json_new_object(void); /* for json_free() or json_add() */
struct json *json_new_array(void);
struct json *json_copy(const struct json *v);
/* Takes v, which is NULL if memory was short. Returns it, or NULL if it could not be added. */
struct json *json_add(struct json *container, const char *key, struct json *v);
void json_add_string(struct json *container, const char *key, const char *text); /* not UTF-8: '?'; NULL: null */
void json_add_int(struct json *container, const char *key, int64_t v);
void json_add_bool(struct json *container, const char *key, bool v);
void json_add_null(struct json *container, const char *key);

/* Appends the document's text. When memory was short, now or while it was built, out->failed is set. */
void json_write(struct buf *out, const struct json *v);
void json_write_indented(struct buf *out, const struct json *v); /* by two spaces; no line end at its end */
bool json_print(const struct json *v);                           /* indented, on stdout; false: memory was short */
char *json_to_text(struct json *v); /* frees v; the caller free()s the text; NULL: memory was short */

#endif
