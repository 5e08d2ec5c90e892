/* event.c - see event.h. */
#include "common/feed/event.h"

#include <assert.h>
#include <stdlib.h>

#include "common/base/array.h"

/* How the body of `keys` begins: the name, no rowid, one column without a name or a key, and a NUL for the flags. */
static const char keys_head[] = "\x4D_grizzly_keys\x80\x81\x40\x80";

size_t feed_entry_begin(struct buf *out, enum feed_op op)
{
	const uint8_t head[FEED_ENTRY_HEAD] = {(uint8_t)op};
	size_t offset = out->len;

	buf_put(out, head, sizeof(head));
	return offset;
}

void feed_entry_end(struct buf *out, size_t offset)
{
	if (out->failed)
		return;
	assert(out->len - offset - FEED_ENTRY_HEAD <= UINT32_MAX);
	store_u32le(out->data + offset + 1, (uint32_t)(out->len - offset - FEED_ENTRY_HEAD));
}

/* The length in bytes of a value that the encoder has just written. It runs three times for each updated column. */
static inline size_t value_length(const uint8_t *value)
{
	size_t len = 1;
	uint64_t number = 0;

	if (*value >= TYPED_SHORT_TEXT || *value <= TYPED_REAL)
		return *value == TYPED_REAL ? 9 : (*value & 0xC0) == TYPED_SHORT_TEXT ? 1u + (*value & 0x3F) : 1;
	do
		number |= (uint64_t)(value[len] & 0x7F) << 7 * (len - 1);
	while (value[len++] >= 0x80);
	return *value == TYPED_INTEGER ? len : len + (size_t)number;
}

void feed_update_end(struct buf *out, size_t offset, size_t columns)
{
	uint8_t *old, *new, *to;

	if (out->failed)
		return;
	old = new = out->data + offset + FEED_ENTRY_HEAD;
	for (size_t i = 0; i <= columns; i++)
		new += value_length(new);
	to = new;
	for (size_t i = 0; i <= columns; i++) {
		size_t old_len = value_length(old), len = value_length(new);

		if (len == old_len && memcmp(old, new, len) == 0) {
			*to++ = FEED_SAME_VALUE;
		} else {
			memmove(to, new, len);
			to += len;
		}
		old += old_len;
		new += len;
	}
	assert(new == out->data + out->len);
	out->len = (size_t)(to - out->data);
	feed_entry_end(out, offset);
}

void feed_put_integer(struct buf *out, int64_t integer)
{
	typed_value_put(out, &(struct query_value){.type = QUERY_INTEGER, .integer = integer});
}

void feed_put_text(struct buf *out, const char *text)
{
	if (text == NULL)
		buf_put_u8(out, TYPED_NULL);
	else
		typed_value_put(out, &(struct query_value){.type = QUERY_TEXT, .data = {text, strlen(text)}});
}

void feed_put_schema(struct buf *out, enum feed_change change, enum feed_object type, const char *name, const char *sql)
{
	size_t offset = feed_entry_begin(out, FEED_SCHEMA);

	assert(name != NULL && sql != NULL);
	feed_put_integer(out, change);
	feed_put_integer(out, type);
	feed_put_text(out, name);
	feed_put_text(out, sql);
	feed_entry_end(out, offset);
}

void feed_put_commit(struct buf *out, const char *request_id)
{
	size_t offset = feed_entry_begin(out, FEED_COMMIT);

	feed_put_text(out, request_id);
	feed_entry_end(out, offset);
}

void feed_put_keys(struct buf *out, const struct buf *entries)
{
	size_t offset = feed_entry_begin(out, FEED_TABLE);

	buf_put(out, keys_head, sizeof(keys_head));
	buf_put_u8(out, FEED_VERSION);
	buf_put(out, entries->data, entries->len);
	feed_entry_end(out, offset);
}

bool feed_take_keys(struct rd *keys, struct rd *data)
{
	struct rd in = *keys;
	const uint8_t *body;
	size_t len;

	if (rd_u8(&in) != FEED_TABLE || (body = rd_blob(&in, SIZE_MAX, &len)) == NULL || len < sizeof(keys_head) ||
	    memcmp(body, keys_head, sizeof(keys_head)) != 0)
		return false;
	rd_init(data, body + sizeof(keys_head), len - sizeof(keys_head));
	*keys = in;
	return true;
}

void feed_description_set_flags(struct buf *out, size_t len, unsigned flags, uint32_t statement)
{
	assert(len <= out->len);
	out->len = len;
	if (flags != 0 || statement != 0)
		buf_put_u8(out, (uint8_t)flags);
	if (statement != 0)
		buf_put_u32le(out, statement);
	feed_entry_end(out, 0);
}

static void read_text(struct rd *in, struct query_value *v)
{
	typed_value_read(in, v);
	in->bad |= v->type != QUERY_TEXT;
}

static int64_t read_integer(struct rd *in, int64_t max)
{
	struct query_value v;

	typed_value_read(in, &v);
	in->bad |= v.type != QUERY_INTEGER || v.integer < 0 || v.integer > max;
	return in->bad ? 0 : v.integer;
}

static void read_description(struct feed_decoder *d)
{
	struct feed_description *t = &d->table;

	read_text(&d->body, &t->name);
	t->has_rowid = read_integer(&d->body, 1);
	t->count = (size_t)read_integer(&d->body, (int64_t)d->body.left);
	d->body.bad |= t->count == 0 || !ARRAY_RESERVE(t->columns, d->column_capacity, t->count) ||
		       !ARRAY_RESERVE(d->values, d->value_capacity, 2 * (t->count + 1));
	for (size_t i = 0; i < t->count && !d->body.bad; i++) {
		read_text(&d->body, &t->columns[i].name);
		t->columns[i].key_position = read_integer(&d->body, INT16_MAX);
	}
	t->flags = d->body.left > 0 ? rd_u8(&d->body) : 0;
	t->statement = d->body.left >= sizeof(t->statement) ? rd_u32le(&d->body) : 0;
}

/* old is the source of unchanged values, or NULL. */
static struct query_value *read_row(struct feed_decoder *d, struct query_value *row, const struct query_value *old)
{
	for (size_t i = 0; i <= d->table.count; i++) {
		if (old != NULL && d->body.left > 0 && *d->body.p == FEED_SAME_VALUE) {
			rd_u8(&d->body);
			row[i] = old[i];
		} else {
			typed_value_read(&d->body, &row[i]);
		}
	}
	d->body.bad |= row[0].type != (d->table.has_rowid ? QUERY_INTEGER : QUERY_NULL);
	return row;
}

void feed_decoder_start(struct feed_decoder *d, const void *data, size_t len)
{
	rd_init(&d->in, data, len);
	d->in.bad |= rd_u8(&d->in) != FEED_VERSION;
	d->table.count = 0;
}

bool feed_decoder_next(struct feed_decoder *d)
{
	const uint8_t *body;
	size_t len;

	if (d->in.bad || d->in.left == 0)
		return false;
	d->omits_rows = d->op == FEED_TABLE && d->table.count > 0 && *d->in.p == FEED_SCHEMA;
	d->op = rd_u8(&d->in);
	body = rd_blob(&d->in, SIZE_MAX, &len);
	if (d->in.bad)
		return false;
	rd_init(&d->body, body, len);
	d->keys = d->in;
	while (d->op == FEED_SCHEMA && feed_take_keys(&d->in, &(struct rd){0}))
		continue;
	d->keys.left -= d->in.left;
	d->entry = (struct rd){.p = body - FEED_ENTRY_HEAD, .left = FEED_ENTRY_HEAD + len + d->keys.left};
	if (d->op == FEED_TABLE)
		read_description(d);
	else if (d->op == FEED_INSERT || d->op == FEED_UPDATE || d->op == FEED_DELETE)
		d->body.bad = d->table.count == 0;
	else if (d->op == FEED_BARRIER)
		d->body.bad = len != FEED_BARRIER_BYTES;
	else
		d->body.bad = d->op != FEED_SCHEMA && d->op != FEED_COMMIT;
	d->in.bad = d->body.bad;
	return !d->in.bad;
}

bool feed_decoder_load(struct feed_decoder *d)
{
	assert(d->op != FEED_TABLE && !d->in.bad);
	d->old = d->new = NULL;
	if (d->op == FEED_UPDATE || d->op == FEED_DELETE)
		d->old = read_row(d, d->values, NULL);
	if (d->op == FEED_UPDATE || d->op == FEED_INSERT)
		d->new = read_row(d, d->values + d->table.count + 1, d->old);
	if (d->op == FEED_SCHEMA) {
		d->change = (enum feed_change)read_integer(&d->body, FEED_DROP);
		d->type = (enum feed_object)read_integer(&d->body, FEED_OF_TRIGGER);
		read_text(&d->body, &d->name);
		read_text(&d->body, &d->sql);
	} else if (d->op == FEED_COMMIT) {
		typed_value_read(&d->body, &d->request_id);
		d->body.bad |= d->request_id.type != QUERY_TEXT && d->request_id.type != QUERY_NULL;
		d->parts = 0;
		if (d->body.left > 0) {
			read_text(&d->body, &d->transaction);
			d->parts = read_integer(&d->body, UINT8_MAX);
		}
	} else if (d->op == FEED_BARRIER) {
		rd_bytes(&d->body, FEED_BARRIER_BYTES);
	}
	d->in.bad = d->body.bad || d->body.left > 0;
	return !d->in.bad;
}

enum query_code feed_decoder_error(const struct feed_decoder *d, struct query_error *error)
{
	if (!d->in.bad)
		return QUERY_OK;
	return query_error_set(error, QUERY_INTERNAL,
			       "cannot decode an event of the change feed: it is malformed or from a later release, or "
			       "memory ran out");
}

void feed_decoder_fini(struct feed_decoder *d)
{
	free(d->table.columns);
	free(d->values);
	*d = (struct feed_decoder){0};
}

bool feed_name_is(const struct query_value *name, const char *other)
{
	return strlen(other) == name->data.len && sqlite3_strnicmp(name->data.bytes, other, (int)name->data.len) == 0;
}
