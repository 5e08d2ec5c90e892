/* key.c - see key.h. */
#include "common/partition/key.h"

#define XXH_STATIC_LINKING_ONLY /* for a state on the stack */
#include <xxhash.h>

#include "common/api/sql_value.h"
#include "common/api/typed_value.h"

#define PIECE_BYTES 256

static uint64_t hash_number(char type, uint64_t bits)
{
	uint8_t bytes[1 + sizeof(bits)] = {(uint8_t)type};

	store_u64le(bytes + 1, bits);
	return XXH3_64bits(bytes, sizeof(bytes));
}

static uint64_t hash_bytes(char type, const char *bytes, size_t len)
{
	char piece[PIECE_BYTES] = {type};
	size_t used = 1;
	XXH3_state_t state;

	XXH3_INITSTATE(&state);
	XXH3_64bits_reset(&state);
	for (size_t i = 0; i < len; i++) {
		if (used == sizeof(piece)) {
			XXH3_64bits_update(&state, piece, used);
			used = 0;
		}
		piece[used++] = type == 't' && bytes[i] >= 'A' && bytes[i] <= 'Z' ? (char)(bytes[i] | 0x20) : bytes[i];
	}
	XXH3_64bits_update(&state, piece, used);
	return XXH3_64bits_digest(&state);
}

uint64_t key_hash(const struct query_value *v)
{
	uint64_t bits;
	size_t len;

	switch (v->type) {
	case QUERY_INTEGER:
		return hash_number('i', (uint64_t)v->integer);
	case QUERY_REAL:
		if (isnan(v->real)) /* SQLite stores NULL */
			break;
		if (v->real >= (double)INT64_MIN && v->real < -(double)INT64_MIN && v->real == (double)(int64_t)v->real)
			return hash_number('i', (uint64_t)(int64_t)v->real);
		memcpy(&bits, &v->real, sizeof(bits));
		return hash_number('r', bits);
	case QUERY_TEXT:
		len = v->data.len > 0 ? strnlen(v->data.bytes, v->data.len) : 0;
		while (len > 0 && v->data.bytes[len - 1] == ' ')
			len--;
		return hash_bytes('t', v->data.bytes, len);
	case QUERY_BLOB:
		return hash_bytes('b', v->data.bytes, v->data.len);
	case QUERY_NULL:
		break;
	}
	return hash_bytes('n', NULL, 0);
}

static bool is_converted(const struct query_value *v, enum sql_affinity affinity)
{
	if (affinity == SQL_AFFINITY_TEXT)
		return v->type == QUERY_INTEGER || (v->type == QUERY_REAL && !isnan(v->real));
	return affinity == SQL_AFFINITY_INTEGER && v->type == QUERY_TEXT;
}

int key_hash_value_as(sqlite3_value *value, enum sql_affinity affinity, uint64_t *hash)
{
	struct query_value v;

	if (affinity == SQL_AFFINITY_INTEGER) /* in place: SQLite 3.53 crashes on a copy from sqlite3_value_dup() */
		sqlite3_value_numeric_type(value);
	if (!query_value_from_sqlite(&v, value))
		return SQLITE_NOMEM;
	if (affinity == SQL_AFFINITY_TEXT && is_converted(&v, affinity)) {
		v.type = QUERY_TEXT;
		if ((v.data.bytes = (const char *)sqlite3_value_text(value)) == NULL)
			return SQLITE_NOMEM;
		v.data.len = (size_t)sqlite3_value_bytes(value);
	}
	*hash = key_hash(&v);
	return SQLITE_OK;
}

int key_hash_as(sqlite3 *db, const struct query_value *v, enum sql_affinity affinity, uint64_t *hash)
{
	struct sql_cursor q;

	if (!is_converted(v, affinity)) {
		*hash = key_hash(v);
		return SQLITE_OK;
	}
	q = sql_open(db, "SELECT ?");
	sql_bind_values(&q, v, 1);
	if (sql_next(&q))
		sql_check(&q, key_hash_value_as(sqlite3_column_value(q.stmt, 0), affinity, hash));
	return sql_close(&q);
}
