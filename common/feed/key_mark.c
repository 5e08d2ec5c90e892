/* key_mark.c - see key_mark.h. */
#include "common/feed/key_mark.h"

#include <math.h>

#include "common/base/hex.h"
#include "common/base/text.h"
#include "common/json/base64.h"
#include "common/sql/affinity.h"

enum feed_key_kind feed_key_kind_of(const char *declared_type)
{
	if (sql_affinity(declared_type) == SQL_AFFINITY_TEXT)
		return FEED_KEY_TEXT;
	if (strcasestr(declared_type, "BLOB") != NULL || strcasestr(declared_type, "BINARY") != NULL)
		return FEED_KEY_BLOB;
	return FEED_KEY_ANY;
}

static bool is_invalid_text(const struct query_value *v)
{
	return v->type == QUERY_TEXT && text_utf8_valid_len(v->data.bytes, v->data.len) < v->data.len;
}

/* If the type does not tell, padding does: UUIDs and most hashes have it as blobs, and words do not end with it. */
static bool prefers_blob(enum feed_key_kind kind, bool has_padding)
{
	return kind == FEED_KEY_BLOB || (kind == FEED_KEY_ANY && has_padding);
}

bool feed_key_needs_mark(enum feed_key_kind kind, const struct query_value *v)
{
	const char *text;

	if (is_invalid_text(v) || (v->type == QUERY_REAL && isinf(v->real)))
		return true;
	if (v->type == QUERY_BLOB)
		return kind != FEED_KEY_UNKNOWN && !prefers_blob(kind, v->data.len % 3 != 0);
	if (v->type != QUERY_TEXT)
		return false;
	text = v->data.bytes;
	return prefers_blob(kind, v->data.len > 0 && text[v->data.len - 1] == '=') &&
	       base64_is_valid(text, v->data.len);
}

static void put_word(struct buf *out, const struct query_value *v)
{
	buf_puts(out, v->type == QUERY_BLOB ? "blob" : v->type == QUERY_REAL ? "real" : "text");
	if (is_invalid_text(v)) {
		buf_put_u8(out, ':');
		hex_put(out, (const uint8_t *)v->data.bytes, v->data.len);
	}
}

void feed_key_put_mark(struct buf *out, const char *name, const struct feed_description *t,
		       const struct query_value *row)
{
	const size_t start = out->len;
	const char *comma = "";
	bool is_needed = false;

	if (row == NULL)
		return;
	buf_printf(out, ",\"%s\":\"", name);
	for (size_t i = 0; i < t->count; i++) {
		if (t->columns[i].key_position == 0)
			continue;
		buf_puts(out, comma);
		comma = ",";
		if (feed_key_needs_mark(t->columns[i].key_kind, &row[i + 1])) {
			put_word(out, &row[i + 1]);
			is_needed = true;
		}
	}
	buf_put_u8(out, '"');
	if (!is_needed)
		out->len = start;
}
