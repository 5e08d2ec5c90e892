/* key_literal.c - see clause_search.h: writes a stored value as an SQL literal that finds its row again. */
#include "engine/locks/clause_search.h"

#include "common/api/sql_value.h"
#include "common/api/typed_value.h"
#include "common/sql/cursor.h"
#include "common/sql/literal.h"

/* Whether a UTF-16 text has only printable ASCII characters. */
static bool is_plain_utf16(const uint8_t *bytes, size_t len, bool is_big_endian)
{
	for (size_t i = 0; i + 1 < len; i += 2) {
		const uint8_t low = bytes[i + is_big_endian], high = bytes[i + !is_big_endian];

		if (high != 0 || low < ' ' || low > '~')
			return false;
	}
	return len % 2 == 0;
}

/* Not every UTF-16 text survives UTF-8, and CAST reads a blob in the database's encoding. So other texts than plain
 * ones are written as their stored bytes. The plus removes the affinity of the CAST. */
static bool put_stored_utf16(struct buf *out, sqlite3_value *text)
{
	const int encoding = sqlite3_value_encoding(text);
	const uint8_t *bytes;
	size_t len;

	if (encoding == SQLITE_UTF8)
		return false;
	bytes = sqlite3_value_blob(text);
	len = (size_t)sqlite3_value_bytes16(text);
	if (len == 0 || is_plain_utf16(bytes, len, encoding == SQLITE_UTF16BE))
		return false;
	buf_puts(out, "+CAST(");
	sql_put_blob(out, bytes, len, 'x');
	buf_puts(out, " AS TEXT)");
	return true;
}

void key_literal_put(struct buf *out, sqlite3_value *value, sqlite3 *db, sqlite3_stmt **read_real)
{
	const int type = sqlite3_value_type(value);
	struct query_value v;

	if (type == SQLITE_TEXT && put_stored_utf16(out, value))
		return;
	if (type == SQLITE_FLOAT)
		out->failed |= sql_open_cached(db, read_real, SQL_READ_REAL).rc != SQLITE_OK;
	out->failed |= !query_value_from_sqlite(&v, value);
	if (!out->failed)
		sql_put_value(out, &v, 'x', *read_real);
}
