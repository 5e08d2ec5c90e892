/*
 * typed_value.h - the binary form of an SQL value, in typed rows and in the change feed.
 *
 *	value   = 0x00                                   NULL
 *		| 0x01 eight bytes, little-endian        REAL, never NaN
 *		| 0x02 zigzag                            INTEGER below 0 or above 127
 *		| 0x03 length bytes                      TEXT of 64 bytes or more
 *		| 0x04 length bytes                      BLOB
 *		| 0x40+length bytes                      TEXT below 64 bytes
 *		| 0x80+integer                           INTEGER from 0 to 127
 *
 * Numbers are base-128, least significant first, in as few bytes as possible. So every value has exactly one form.
 * The functions are inline because every value of every row passes through them. Pure; out->failed reports a lack of
 * memory.
 */
#ifndef GRIZZLY_COMMON_API_TYPED_VALUE_H
#define GRIZZLY_COMMON_API_TYPED_VALUE_H

#include <math.h>
#include <sqlite3.h>

#include "common/api/request.h"

enum typed_value_tag {
	TYPED_NULL = 0,
	TYPED_REAL = 1,
	TYPED_INTEGER = 2,
	TYPED_TEXT = 3,
	TYPED_BLOB = 4,
	TYPED_SHORT_TEXT = 0x40,
	TYPED_SHORT_INTEGER = 0x80,
};

#define TYPED_SHORT_TEXT_MAX    63
#define TYPED_SHORT_INTEGER_MAX 127
#define TYPED_NUMBER_BYTES_MAX  10

/* Makes v the result of a function or a column. Unless it is lasting, SQLite copies its text or blob. */
static inline void query_value_to_result(sqlite3_context *context, const struct query_value *v, bool lasting)
{
	switch (v->type) {
	case QUERY_INTEGER:
		sqlite3_result_int64(context, v->integer);
		break;
	case QUERY_REAL:
		sqlite3_result_double(context, v->real);
		break;
	case QUERY_TEXT:
		sqlite3_result_text64(context, v->data.len > 0 ? v->data.bytes : "", v->data.len,
				      lasting ? SQLITE_STATIC : SQLITE_TRANSIENT, SQLITE_UTF8);
		break;
	case QUERY_BLOB:
		sqlite3_result_blob64(context, v->data.len > 0 ? v->data.bytes : "", v->data.len,
				      lasting ? SQLITE_STATIC : SQLITE_TRANSIENT);
		break;
	case QUERY_NULL:
		sqlite3_result_null(context);
		break;
	}
}

/* Converts SQLite's value, and borrows its text or blob. Returns false if SQLite had no memory for it. */
static inline bool query_value_from_sqlite(struct query_value *v, sqlite3_value *from)
{
	switch (sqlite3_value_type(from)) {
	case SQLITE_INTEGER:
		v->type = QUERY_INTEGER;
		v->integer = sqlite3_value_int64(from);
		return true;
	case SQLITE_FLOAT:
		v->type = QUERY_REAL;
		v->real = sqlite3_value_double(from);
		return true;
	case SQLITE_TEXT:
		v->type = QUERY_TEXT;
		v->data.bytes = (const char *)sqlite3_value_text(from);
		v->data.len = (size_t)sqlite3_value_bytes(from);
		return v->data.bytes != NULL;
	case SQLITE_BLOB:
		v->type = QUERY_BLOB;
		v->data.bytes = sqlite3_value_blob(from);
		v->data.len = (size_t)sqlite3_value_bytes(from);
		return v->data.bytes != NULL || v->data.len == 0;
	default:
		v->type = QUERY_NULL;
		return true;
	}
}

/* The caller has reserved TYPED_NUMBER_BYTES_MAX bytes at `at`. Returns the end of the number. */
static inline uint8_t *typed_number_store(uint8_t *at, uint64_t v)
{
	for (; v >= 0x80; v >>= 7)
		*at++ = (uint8_t)(v | 0x80);
	*at++ = (uint8_t)v;
	return at;
}

static inline void typed_number_put(struct buf *out, uint64_t v)
{
	if (buf_reserve(out, TYPED_NUMBER_BYTES_MAX))
		out->len = (size_t)(typed_number_store(out->data + out->len, v) - out->data);
}

/* Appends the length as a number, and then the bytes. */
static inline void typed_bytes_put(struct buf *out, const void *bytes, size_t len)
{
	typed_number_put(out, len);
	buf_put(out, bytes, len);
}

static inline size_t typed_value_size_max(const struct query_value *v)
{
	return 1 + TYPED_NUMBER_BYTES_MAX + (v->type == QUERY_TEXT || v->type == QUERY_BLOB ? v->data.len : 0);
}

/* The caller has reserved typed_value_size_max() bytes at `at`. Returns the end of the value. A NaN becomes NULL. */
static inline uint8_t *typed_value_store(uint8_t *at, const struct query_value *v)
{
	size_t len = v->type == QUERY_TEXT || v->type == QUERY_BLOB ? v->data.len : 0;
	uint64_t bits;

	if (v->type == QUERY_INTEGER && v->integer >= 0 && v->integer <= TYPED_SHORT_INTEGER_MAX) {
		*at++ = (uint8_t)(TYPED_SHORT_INTEGER | v->integer);
	} else if (v->type == QUERY_INTEGER) {
		*at = TYPED_INTEGER;
		at = typed_number_store(at + 1, (uint64_t)v->integer << 1 ^ (v->integer < 0 ? UINT64_MAX : 0));
	} else if (v->type == QUERY_TEXT && len <= TYPED_SHORT_TEXT_MAX) {
		*at++ = (uint8_t)(TYPED_SHORT_TEXT | len);
	} else if (v->type == QUERY_TEXT || v->type == QUERY_BLOB) {
		*at = v->type == QUERY_TEXT ? TYPED_TEXT : TYPED_BLOB;
		at = typed_number_store(at + 1, len);
	} else if (v->type == QUERY_REAL && !isnan(v->real)) {
		memcpy(&bits, &v->real, sizeof(bits));
		*at = TYPED_REAL;
		store_u64le(at + 1, bits);
		at += 1 + sizeof(bits);
	} else {
		*at++ = TYPED_NULL;
	}
	if (len > 0)
		memcpy(at, v->data.bytes, len);
	return at + len;
}

static inline void typed_value_put(struct buf *out, const struct query_value *v)
{
	if (buf_reserve(out, typed_value_size_max(v)))
		out->len = (size_t)(typed_value_store(out->data + out->len, v) - out->data);
}

/* Appends the values of the statement's current row. */
static inline void typed_columns_put(struct buf *out, sqlite3_stmt *stmt)
{
	struct query_value v = {0};

	for (int i = 0, count = sqlite3_column_count(stmt); i < count; i++) {
		out->failed |= !query_value_from_sqlite(&v, sqlite3_column_value(stmt, i));
		typed_value_put(out, &v);
	}
}

static inline uint64_t typed_number_read(struct rd *in)
{
	uint64_t v = 0;

	for (unsigned shift = 0; shift < 64; shift += 7) {
		uint8_t byte = rd_u8(in);

		v |= (uint64_t)(byte & 0x7F) << shift;
		if (byte < 0x80)
			return v;
	}
	in->bad = true;
	return 0;
}

/* Reads a value, and borrows its text or blob. Malformed input sets in->bad, and *v is then undefined. */
static inline void typed_value_read(struct rd *in, struct query_value *v)
{
	uint8_t tag = rd_u8(in);
	uint64_t n;

	if (tag >= TYPED_SHORT_INTEGER) {
		*v = (struct query_value){.type = QUERY_INTEGER, .integer = tag - TYPED_SHORT_INTEGER};
	} else if (tag >= TYPED_SHORT_TEXT || tag == TYPED_TEXT || tag == TYPED_BLOB) {
		v->type = tag == TYPED_BLOB ? QUERY_BLOB : QUERY_TEXT;
		v->data.len =
		    tag >= TYPED_SHORT_TEXT ? (size_t)(tag - TYPED_SHORT_TEXT) : (size_t)typed_number_read(in);
		v->data.bytes = (const char *)rd_bytes(in, v->data.len);
	} else if (tag == TYPED_INTEGER) {
		n = typed_number_read(in);
		*v = (struct query_value){.type = QUERY_INTEGER, .integer = (int64_t)(n >> 1 ^ (0 - (n & 1)))};
	} else if (tag == TYPED_REAL) {
		n = rd_u64le(in);
		v->type = QUERY_REAL;
		memcpy(&v->real, &n, sizeof(n));
	} else {
		v->type = QUERY_NULL;
		in->bad |= tag != TYPED_NULL;
	}
}

#endif
