/*
 * envelope.c - see envelope.h.
 *
 * The batch is read from its end, because in the lines of GET /changes only a commit has the time of the events before
 * it. The messages are therefore added in reverse order.
 */
#include "sink/envelope.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <xxhash.h>

#include "common/api/answer.h"
#include "common/base/array.h"
#include "common/base/time_text.h"
#include "common/config/sink_url.h"
#include "sink/line.h"

#define HASH_SUFFIX_LEN 9

struct translation {
	struct envelopes *out;
	struct buf *b; /* out->bytes */
	const char *prefix;
	uint64_t ts_ms;
	bool lacks_rowid; /* of a new row whose key has NULL */
	struct line line;
};

static struct envelope_part part_since(const struct buf *b, size_t at)
{
	return (struct envelope_part){at, b->len - at};
}

static void add(struct translation *t, struct envelope message)
{
	struct envelopes *out = t->out;
	const char *id = line_text(&t->line, "id");
	const size_t at = t->b->len;

	buf_puts(t->b, id != NULL ? id : "");
	message.id = part_since(t->b, at);
	if (ARRAY_RESERVE(out->items, out->capacity, out->count + 1))
		out->items[out->count++] = message;
	else
		t->b->failed = true;
}

/* A table name that Kafka would refuse is changed, and gets a hash so that two tables do not share a topic. */
static size_t put_topic(struct translation *t, const char *table)
{
	size_t at = t->b->len, len = strlen(table), room = KAFKA_TOPIC_MAX - strlen(t->prefix) - 1;

	buf_printf(t->b, "%s.", t->prefix);
	if (len <= room && strspn(table, KAFKA_NAME_CHARS) == len) {
		buf_puts(t->b, table);
	} else {
		for (size_t i = 0; i < len && i < room - HASH_SUFFIX_LEN; i++)
			buf_put_u8(t->b, strchr(KAFKA_NAME_CHARS, table[i]) != NULL ? (uint8_t)table[i] : '_');
		buf_printf(t->b, "-%08" PRIx32, (uint32_t)XXH32(table, len, 0));
	}
	buf_put_u8(t->b, 0);
	return at;
}

/* Writes the character `before`, the name and the value, which is null if there is no field. */
static void put_member(struct buf *b, char before, const char *name, const struct line_field *f)
{
	buf_put_u8(b, (uint8_t)before);
	json_put_string(b, name, strlen(name));
	buf_put_u8(b, ':');
	buf_put(b, f != NULL ? f->json : "null", f != NULL ? f->json_len : strlen("null"));
}

static void put_row(struct buf *b, const struct line_fields *row)
{
	for (size_t i = 0; row != NULL && i < row->count; i++)
		put_member(b, i == 0 ? '{' : ',', row->items[i].name, &row->items[i]);
	buf_puts(b, row != NULL && row->count > 0 ? "}" : "null");
}

/* The result is null if the line lacks a part of the key. Several rows may have NULL in their primary key, so the rowid
 * is added to it. So is the line's mark of the key (common/feed/key_mark.h). */
static struct envelope_part put_key(struct translation *t, const struct line_fields *row)
{
	const struct line *l = &t->line;
	const struct line_field *rowid = row == &l->old_row ? line_find(&l->members, "old_rowid") : NULL;
	const struct line_field *mark = line_find(&l->members, row == &l->old_row ? "old_mark" : "new_mark");
	const size_t at = t->b->len;
	bool needs_rowid = l->key.count == 0;

	for (size_t i = 0; i < l->key.count; i++) {
		const struct line_field *f = l->key.items[i].text != NULL ? line_find(row, l->key.items[i].text) : NULL;

		if (f == NULL)
			return (struct envelope_part){at, 0};
		put_member(t->b, i == 0 ? '{' : ',', f->name, f);
		needs_rowid |= f->json_len == strlen("null") && memcmp(f->json, "null", f->json_len) == 0;
	}
	rowid = rowid != NULL ? rowid : line_find(&l->members, "rowid");
	if (needs_rowid && rowid != NULL)
		put_member(t->b, l->key.count == 0 ? '{' : ',', "rowid", rowid);
	if (mark != NULL)
		put_member(t->b, ',', "$exact", mark);
	t->lacks_rowid = needs_rowid && rowid == NULL && row == &l->new_row;
	buf_put_u8(t->b, '}');
	return part_since(t->b, l->key.count > 0 || rowid != NULL ? at : t->b->len);
}

static void put_if_present(struct translation *t, const char *name)
{
	const struct line_field *f = line_find(&t->line.members, name);

	if (f != NULL)
		put_member(t->b, ',', name, f);
}

/* Ends the value that begins at the offset at. */
static struct envelope_part put_source(struct translation *t, size_t at, const char *table_member)
{
	buf_printf(t->b, ",\"ts_ms\":%" PRIu64 ",\"source\":{\"connector\":\"grizzly\"", t->ts_ms);
	buf_printf(t->b, ",\"ts_ms\":%" PRIu64 ",\"db\":\"%s\"", t->ts_ms, t->prefix);
	put_member(t->b, ',', "table", line_find(&t->line.members, table_member));
	put_member(t->b, ',', "lsn", line_find(&t->line.members, "lsn"));
	put_member(t->b, ',', "seq", line_find(&t->line.members, "seq"));
	put_if_present(t, "partition");
	put_if_present(t, "renamed");
	buf_puts(t->b, "}}");
	return part_since(t->b, at);
}

static struct envelope_part put_change(struct translation *t, char op)
{
	size_t at = t->b->len;

	buf_puts(t->b, "{\"before\":");
	put_row(t->b, op == 'u' || op == 'd' ? &t->line.old_row : NULL);
	buf_puts(t->b, ",\"after\":");
	put_row(t->b, op != 'd' ? &t->line.new_row : NULL);
	buf_printf(t->b, ",\"op\":\"%c\"", op);
	return put_source(t, at, "table");
}

static void add_keyed(struct translation *t, size_t topic_at, struct envelope_part key, struct envelope_part value)
{
	add(t, (struct envelope){topic_at, ENVELOPE_BY_KEY, .key = key, .value = value});
}

static bool add_row_messages(struct translation *t, bool has_old, bool has_new)
{
	const struct envelope_part null = {0};
	struct envelope_part old_key = has_old ? put_key(t, &t->line.old_row) : null;
	struct envelope_part new_key = has_new ? put_key(t, &t->line.new_row) : null;
	const char *table = line_text(&t->line, "table");
	size_t topic_at;

	if (table == NULL || (has_old && old_key.len == 0) || (has_new && new_key.len == 0))
		return false;
	topic_at = put_topic(t, table);
	if (old_key.len == new_key.len && memcmp(t->b->data + old_key.at, t->b->data + new_key.at, new_key.len) == 0) {
		add_keyed(t, topic_at, new_key, put_change(t, 'u'));
		return true;
	}
	if (has_new)
		add_keyed(t, topic_at, new_key, put_change(t, line_find(&t->line.members, "seq") != NULL ? 'c' : 'r'));
	if (has_old) {
		add_keyed(t, topic_at, old_key, null); /* the tombstone */
		add_keyed(t, topic_at, old_key, put_change(t, 'd'));
	}
	return true;
}

static void add_schema_message(struct translation *t)
{
	struct envelope e = {.topic_at = t->b->len, .route = ENVELOPE_FIRST_PARTITION};

	buf_put(t->b, t->prefix, strlen(t->prefix) + 1);
	e.key.at = t->b->len;
	buf_printf(t->b, "{\"databaseName\":\"%s\"}", t->prefix);
	e.key = part_since(t->b, e.key.at);
	put_member(t->b, '{', "ddl", line_find(&t->line.members, "sql"));
	e.value = put_source(t, e.key.at + e.key.len, "table");
	add(t, e);
}

static void add_truncate_message(struct translation *t, const char *table)
{
	struct envelope e = {.topic_at = put_topic(t, table), .route = ENVELOPE_USED_PARTITIONS};

	e.key.at = t->b->len;
	buf_puts(t->b, "{}"); /* no row has this key */
	e.key = part_since(t->b, e.key.at);
	buf_puts(t->b, "{\"before\":null,\"after\":null,\"op\":\"t\"");
	e.value = put_source(t, e.key.at + e.key.len, "truncate");
	add(t, e);
}

/* False: the line lacks a member. Lines of other kinds, such as position, make no message. */
static bool translate_line(struct translation *t)
{
	const char *op = line_text(&t->line, "op"), *time = line_text(&t->line, "time");
	uint64_t time_us;

	if (op == NULL || (time != NULL ? !time_text_parse(time, &time_us) : strcmp(op, "commit") == 0))
		return false;
	if (time != NULL)
		t->ts_ms = time_us / 1000;
	if (strcmp(op, "insert") == 0 || strcmp(op, "update") == 0 || strcmp(op, "delete") == 0)
		return add_row_messages(t, op[0] != 'i', op[0] != 'd');
	if (line_text(&t->line, "truncate") != NULL)
		add_truncate_message(t, line_text(&t->line, "truncate"));
	if (strcmp(op, "schema") == 0)
		add_schema_message(t);
	return true;
}

enum db_err envelopes_translate(struct envelopes *out, const struct buf *batch, const char *prefix, uint64_t now_ms,
				struct errmsg *em)
{
	struct translation t = {.out = out, .b = &out->bytes, .prefix = prefix, .ts_ms = now_ms};
	enum db_err err = DB_OK;
	size_t len = batch->len;

	assert(out->count == 0 && strlen(prefix) <= KAFKA_PREFIX_MAX);
	while (len > 0 && (err = line_read_last(&t.line, batch, &len, em)) == DB_OK) {
		if (line_find(&t.line.members, "seq") == NULL)
			t.ts_ms = now_ms; /* no commit belongs to the lines of a snapshot */
		if (!translate_line(&t)) {
			err = errmsg_set(em, DB_INVALID, "an event lacks its op, table, key or time");
			break;
		}
		if (t.lacks_rowid) {
			err = errmsg_set(
			    em, DB_INVALID,
			    "a row of the partitioned table %.100s has NULL in its primary key, so Kafka could "
			    "not tell it from others; fill that column, then skip the event or send a snapshot",
			    line_text(&t.line, "table"));
			break;
		}
	}
	line_fini(&t.line);
	for (size_t i = 0; i < out->count / 2; i++) {
		struct envelope first = out->items[i];

		out->items[i] = out->items[out->count - 1 - i];
		out->items[out->count - 1 - i] = first;
	}
	return out->bytes.failed ? errmsg_set(em, DB_NOMEM, "out of memory") : err;
}

void envelopes_fini(struct envelopes *e)
{
	free(e->items);
	buf_fini(&e->bytes);
}
