/*
 * json_reader.h - reads a JSON text value by value and builds nothing.
 *
 * Takes what RFC 8259 allows and refuses the rest: bytes that are not UTF-8, half surrogate pairs, repeated keys,
 * U+0000 in keys, integers beyond 64 bits, reals beyond a double, more than JSON_DEPTH_MAX containers in each other.
 * 1 is an integer, 1.0 a real. Used by request.c for the bodies of queries, and by json.c, which builds documents.
 * Forgiving inside and strict at the end: after an error json_reader_next() returns false for ever, so that a caller
 * reads straight down and looks at error once. Memory may fail; the text is hostile.
 */
#ifndef GRIZZLY_COMMON_JSON_JSON_READER_H
#define GRIZZLY_COMMON_JSON_JSON_READER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/err.h"

#define JSON_DEPTH_MAX 1000 /* as cJSON has it */

enum json_type { JSON_NONE, JSON_NULL, JSON_BOOLEAN, JSON_INTEGER, JSON_REAL, JSON_STRING, JSON_ARRAY, JSON_OBJECT };

/* For messages: "an integer", "null"; JSON_NONE: "nothing". */
const char *json_type_name(enum json_type type);

struct json_error {
	enum db_err err;       /* DB_OK: there is none; DB_INVALID: the text is no JSON; DB_NOMEM */
	unsigned line, column; /* from 1, in characters; 0: it has no place */
	char text[160];        /* without place; printable */
};

struct json_value {
	enum json_type type;
	const char *text; /* JSON_STRING: UTF-8 with a NUL behind it, and perhaps others inside */
	size_t len;
	int64_t integer; /* JSON_INTEGER; JSON_BOOLEAN: 0, 1 */
	double real;
};

struct json_reader {
	const char *key; /* the value's key, without a NUL inside; NULL: it is in no object */
	size_t key_len;
	struct json_value value; /* JSON_NONE after json_reader_next() returned false */
	size_t from, to;         /* where a value that is not a container stands in the text */
	struct json_error error;
	bool takes_any_number; /* may be set: integers beyond 64 bits are reals, reals beyond a double infinite */
	bool replaces_surrogates; /* may be set: half of a surrogate pair is U+FFFD */
	/* The rest is private. */
	const char *text;      /* as given */
	char *copy;            /* the same, in which strings are decoded where they stand */
	char *p, *end;         /* of copy */
	struct json_key *keys; /* of the objects that are open, one after the other */
	size_t key_count, keys_max;
	bool first; /* nothing has been read of the innermost container, or of the text */
	unsigned depth;
	struct {
		uint32_t first_key; /* an index of keys */
		bool is_object;
	} levels[JSON_DEPTH_MAX];
};

/* Borrows text until json_reader_fini(). */
void json_reader_init(struct json_reader *r, const void *text, size_t len);
void json_reader_fini(struct json_reader *r);
/* Takes the memory out that keys and texts of values point into; the caller free()s it. */
void *json_reader_take(struct json_reader *r);

/* The next value of the innermost container. After an array or object come its own values. False: the container
 * ends, and the one around it goes on; or the whole text ends; or there is an error. */
bool json_reader_next(struct json_reader *r);
/* Passes over the values of the container that r has just come to; nothing to do for other values. */
void json_reader_skip(struct json_reader *r);
/* How much of the text has been read. After the end of a container, that is the position behind it. */
size_t json_reader_offset(const struct json_reader *r);
/* Whether text is an integer as JSON has it, and nothing else, that fits into 64 bits. A NUL stands behind it. */
bool json_parse_int(const char *text, size_t len, int64_t *out);

/* Makes the value that r has just come to an error, with its place. An earlier error stays. */
void json_reader_refuse(struct json_reader *r, const char *why);

#endif
