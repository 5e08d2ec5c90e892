/* key_mark.c - see key_mark.h. */
#include "common/feed/key_mark.h"

#include <math.h>

#include "common/base/hex.h"
#include "common/base/text.h"

/* False: the value needs no mark. */
static bool put_word(struct buf *out, const struct query_value *v)
{
	if (v->type == QUERY_REAL && isinf(v->real)) {
		buf_puts(out, "real");
		return true;
	}
	if (v->type != QUERY_TEXT || text_utf8_valid_len(v->data.bytes, v->data.len) == v->data.len)
		return false;
	buf_puts(out, "text:");
	hex_put(out, (const uint8_t *)v->data.bytes, v->data.len);
	return true;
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
		is_needed |= put_word(out, &row[i + 1]);
	}
	buf_put_u8(out, '"');
	if (!is_needed)
		out->len = start;
}
