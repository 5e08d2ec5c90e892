/* lines.c - see lines.h. */
#include "common/feed/lines.h"

#include <stdlib.h>

#include "common/base/array.h"
#include "common/base/time_text.h"
#include "common/base/words.h"
#include "common/feed/key_mark.h"
#include "common/feed/table.h"
#include "common/sql/cursor.h"
#include "common/sql/outline.h"

/* The state of one call. The JSON that all rows of a table share is made once for each description. */
struct output {
	const struct feed_lines *lines;
	struct buf *out;
	struct feed_decoder event;
	bool is_selected;  /* the filter passes the described table */
	struct buf shared; /* ,"table":…,"key":[…] and then "name": for each column; empty until the first row */
	size_t *ends, end_capacity; /* where each of those pieces ends */
	struct buf hidden;          /* see find_hidden_names(); each name ends with a NUL */
	char gap_id[FEED_ID_MAX];   /* of a RENAME that the consumer cannot pass; else "" */
	bool is_gap_of_keys;        /* that ALTER changes a key instead */
	uint64_t time_us;
	char time[TIME_TEXT_MAX]; /* of time_us, which all commits of a record share */
};

/* Frees o's buffers. Returns code, or if that is QUERY_OK, the error of the output. */
static enum query_code output_end(struct output *o, enum query_code code, struct query_error *error)
{
	if (code == QUERY_OK)
		code = o->out->failed ? query_error_set(error, QUERY_INTERNAL, "out of memory")
				      : feed_decoder_error(&o->event, error);
	feed_decoder_fini(&o->event);
	buf_fini(&o->shared);
	buf_fini(&o->hidden);
	free(o->ends);
	return code;
}

void feed_lines_start(struct feed_lines *l, const struct feed_position *position)
{
	l->position = *position;
	l->keys_done = 0;
	l->is_new = true;
	l->owes_commit = l->is_at_end = false;
}

bool feed_lines_selects(const struct feed_lines *l, const struct query_value *table)
{
	/* System tables make no events, so any wildcard will do. */
	if (l->role != NULL &&
	    table_role_match(l->role, RIGHT_SELECT, table->data.bytes, table->data.len) == TABLE_UNLISTED)
		return false;
	for (size_t i = 0; i < l->table_count; i++)
		if (feed_name_is(table, l->tables[i]))
			return true;
	return l->table_count == 0;
}

/* The events of a name that is now a view or a virtual table come from a former table. They would show a role the rows
 * and columns that the view hides, unless that role may read all tables anyway. */
static enum query_code find_hidden_names(struct output *o, sqlite3 *db, struct query_error *error)
{
	const struct table_role *role = o->lines->role;
	struct sql_cursor q;

	if (role == NULL || table_role_match(role, RIGHT_SELECT, "", 0) == TABLE_BY_WILDCARD)
		return QUERY_OK;
	q = sql_open(db, "SELECT name FROM main.sqlite_schema WHERE type IN ('view', 'table') AND rootpage = 0");
	while (sql_next(&q)) {
		const char *name = sql_text(&q, 0);

		if (table_role_match(role, RIGHT_SELECT, name, strlen(name)) != TABLE_UNLISTED)
			buf_put(&o->hidden, name, strlen(name) + 1);
	}
	sql_check(&q, o->hidden.failed ? SQLITE_NOMEM : SQLITE_OK);
	if (sql_close(&q) != SQLITE_OK)
		return query_error_set(error, QUERY_INTERNAL, "cannot read the schema: %s", sqlite3_errstr(q.rc));
	return QUERY_OK;
}

static bool selects(const struct output *o, const struct query_value *table)
{
	return !names_have(&o->hidden, table->data.bytes, table->data.len) && feed_lines_selects(o->lines, table);
}

/* A pattern, a list, or a qualified or quoted name. "order items" may be a table that comes later, or was dropped. */
static bool looks_mistaken(const char *name)
{
	return strpbrk(name, ".,*%\"'`[") != NULL || name[0] == ' ' ||
	       (name[0] != '\0' && name[strlen(name) - 1] == ' ');
}

enum query_code feed_lines_check_tables(const struct feed_lines *l, sqlite3 *db, struct query_error *error)
{
	enum query_code code = QUERY_OK;

	for (size_t i = 0; i < l->table_count && code == QUERY_OK; i++) {
		const char *name = l->tables[i];
		struct sql_table t;
		const int rc = sql_table_read(&t, db, name);

		if (rc != SQLITE_OK)
			code = query_error_set(error, QUERY_INTERNAL, "cannot read the schema: %s", sqlite3_errstr(rc));
		else if (t.name != NULL ? !t.is_user_table : sql_name_is_internal(name))
			code = query_error_set(
			    error, QUERY_BAD_REQUEST,
			    "\"tables\" names \"%.100s\", but views, virtual and internal tables make no events", name);
		else if (t.name == NULL && looks_mistaken(name))
			code = query_error_set(error, QUERY_BAD_REQUEST,
					       "\"tables\" names \"%.100s\", but no table has exactly this name; list "
					       "bare names, or omit the option for all tables",
					       name);
		sql_table_fini(&t);
	}
	return code;
}

/* A position whose seq is 0 gives a line without seq and id. */
static void begin_line(const struct feed_lines *l, struct buf *out, const char *op, const struct feed_position *p)
{
	char id[FEED_ID_MAX];
	size_t id_len = p->seq != 0 ? feed_id_format(p, id) : 0;

	if (l->is_event_stream && id_len > 0) {
		buf_puts(out, "id: ");
		buf_put(out, id, id_len);
		buf_put_u8(out, '\n');
	}
	buf_puts(out, l->is_event_stream ? "data: {\"op\":\"" : "{\"op\":\"");
	buf_puts(out, op);
	if (id_len > 0) {
		buf_puts(out, "\",\"seq\":");
		buf_put(out, id, strcspn(id, "-"));
		buf_puts(out, ",\"id\":\"");
		buf_put(out, id, id_len);
		if (l->attempt != 0)
			buf_printf(out, ".%08x", (unsigned)l->attempt);
	}
	buf_puts(out, "\",\"lsn\":");
	json_put_int(out, (int64_t)(p->origin_lsn != 0 ? p->origin_lsn : p->lsn));
	if (p->partition != 0) {
		buf_puts(out, ",\"partition\":");
		json_put_int(out, p->partition);
	}
}

/* Returns the place of a snapshot's lines. */
static struct feed_position in_snapshot(const struct feed_lines *l, uint64_t lsn)
{
	return (struct feed_position){.lsn = lsn, .partition = l->position.origin_lsn == 0 ? l->position.partition : 0};
}

static void end_line(const struct feed_lines *l, struct buf *out)
{
	buf_put(out, "}\n\n", l->is_event_stream ? 3 : 2);
}

static void put_time(struct output *o, uint64_t time_us)
{
	if (o->time[0] == '\0' || o->time_us != time_us)
		time_text_put(time_us, o->time);
	o->time_us = time_us;
	json_put_member(o->out, "time", o->time);
}

void feed_lines_put_position(const struct feed_lines *l, struct buf *out)
{
	begin_line(l, out, "position", &l->position);
	end_line(l, out);
}

void feed_lines_put_snapshot(const struct feed_lines *l, struct buf *out, uint64_t lsn)
{
	const struct feed_position p = in_snapshot(l, lsn);

	begin_line(l, out, "snapshot", &p);
	end_line(l, out);
}

void feed_lines_put_truncate(const struct feed_lines *l, struct buf *out, const struct query_value *table, uint64_t lsn)
{
	begin_line(l, out, "snapshot", &(struct feed_position){.lsn = lsn});
	buf_puts(out, ",\"truncate\":");
	json_put_value(out, table);
	put_time(&(struct output){.out = out}, l->snapshot_time_us);
	end_line(l, out);
}

static void put_member(const struct output *o, const char *key, const struct query_value *v)
{
	buf_puts(o->out, key);
	json_put_result_value(o->out, v, o->lines->integer_texts);
}

static bool make_shared(struct output *o)
{
	const struct feed_description *t = &o->event.table;
	const char *comma = "";
	int64_t last_position = 0;

	if (!ARRAY_RESERVE(o->ends, o->end_capacity, t->count + 1))
		return false;
	buf_puts(&o->shared, ",\"table\":");
	json_put_value(&o->shared, &t->name);
	buf_puts(&o->shared, ",\"key\":[");
	for (size_t i = 0; i < t->count; i++)
		last_position = t->columns[i].key_position > last_position ? t->columns[i].key_position : last_position;
	for (int64_t position = 1; position <= last_position; position++) {
		for (size_t i = 0; i < t->count; i++) {
			if (t->columns[i].key_position != position)
				continue;
			buf_puts(&o->shared, comma);
			json_put_value(&o->shared, &t->columns[i].name);
			comma = ",";
		}
	}
	buf_put_u8(&o->shared, ']');
	for (size_t i = 0; i < t->count; i++) {
		o->ends[i] = o->shared.len;
		buf_put_u8(&o->shared, i == 0 ? '{' : ',');
		json_put_value(&o->shared, &t->columns[i].name);
		buf_put_u8(&o->shared, ':');
	}
	o->ends[t->count] = o->shared.len;
	return !o->shared.failed;
}

static void put_row(const struct output *o, const char *key, const struct query_value *row)
{
	if (row == NULL)
		return;
	buf_puts(o->out, key);
	for (size_t i = 0; i < o->event.table.count; i++) {
		buf_put(o->out, o->shared.data + o->ends[i], o->ends[i + 1] - o->ends[i]);
		put_member(o, "", &row[i + 1]);
	}
	buf_put_u8(o->out, '}');
}

static void put_change(struct output *o, const struct feed_position *p)
{
	const struct feed_decoder *e = &o->event;

	if (o->shared.len == 0 && !make_shared(o)) {
		o->out->failed = true;
		return;
	}
	begin_line(o->lines, o->out, e->old == NULL ? "insert" : e->new == NULL ? "delete" : "update", p);
	buf_put(o->out, o->shared.data, o->ends[0]);
	if (e->table.flags & FEED_MOVED)
		buf_puts(o->out, ",\"moved\":true");
	if (e->table.flags & FEED_RENAMED)
		buf_puts(o->out, ",\"renamed\":true");
	if (e->table.has_rowid && !(e->table.flags & FEED_LOCAL_ROWID)) {
		put_member(o, ",\"rowid\":", e->new != NULL ? e->new : e->old);
		if (e->old != NULL && e->new != NULL && e->old->integer != e->new->integer)
			put_member(o, ",\"old_rowid\":", e->old);
	}
	if (o->lines->has_topics) {
		feed_key_put_mark(o->out, "old_mark", &e->table, e->old);
		feed_key_put_mark(o->out, "new_mark", &e->table, e->new);
	}
	put_row(o, ",\"old\":", e->old);
	put_row(o, ",\"new\":", e->new);
}

/* After a schema event that omits rows, the consumer's copy must still have the rows of exactly the selected names. */
static void handle_omitted_rows(struct output *o, const struct feed_position *p)
{
	const char *sql = o->event.sql.data.bytes;
	const struct sql_outline head = sql_outline_head(sql, sql + o->event.sql.data.len);
	const struct feed_lines *l = o->lines;
	bool selects_new;
	char *name;

	if (l->has_topics && o->is_selected)
		put_member(o, ",\"truncate\":", &o->event.table.name);
	if (head.verb != VERB_RENAME_TABLE)
		return;
	if ((name = sql_token_name(&head.new_name)) == NULL) {
		o->out->failed = true;
		return;
	}
	selects_new = selects(o, &(struct query_value){QUERY_TEXT, .data = {name, strlen(name)}});
	sqlite3_free(name);
	if (l->has_topics ? selects_new : selects_new != o->is_selected)
		feed_id_format(p, o->gap_id);
}

static void put_event(struct output *o, const struct feed_position *p, uint64_t time_us)
{
	if (o->out->failed || !feed_decoder_load(&o->event))
		return;
	if (o->event.op == FEED_SCHEMA) {
		begin_line(o->lines, o->out, "schema", p);
		put_member(o, ",\"sql\":", &o->event.sql);
		if (o->event.change == FEED_ALTER && o->event.type == FEED_OF_LEGACY_TABLE)
			buf_puts(o->out, ",\"legacy_alter_table\":true");
		if (o->event.omits_rows)
			handle_omitted_rows(o, p);
	} else if (o->event.op == FEED_COMMIT) {
		begin_line(o->lines, o->out, "commit", p);
		put_time(o, time_us);
		if (o->event.request_id.type == QUERY_TEXT)
			put_member(o, ",\"request_id\":", &o->event.request_id);
		if (o->event.parts > 0) {
			put_member(o, ",\"transaction\":", &o->event.transaction);
			buf_printf(o->out, ",\"parts\":%d", (int)o->event.parts);
		}
	} else {
		put_change(o, p);
	}
	if (o->lines->has_topics && o->event.op != FEED_COMMIT) /* A batch may end before the commit. */
		put_time(o, time_us);
	end_line(o->lines, o->out);
}

/* Advances to the next event, past any descriptions. */
static bool next_event(struct output *o)
{
	while (feed_decoder_next(&o->event)) {
		o->event.in.bad |= o->event.op == FEED_BARRIER;
		if (o->event.op != FEED_TABLE)
			return !o->event.in.bad;
		o->is_selected = selects(o, &o->event.table.name);
		buf_clear(&o->shared);
	}
	return false;
}

enum query_code feed_lines_put_data(const struct feed_lines *l, struct buf *out, const void *data, size_t len,
				    uint64_t lsn, struct query_error *error)
{
	struct output o = {.lines = l, .out = out};
	const struct feed_position p = in_snapshot(l, lsn);

	for (feed_decoder_start(&o.event, data, len); next_event(&o);)
		put_event(&o, &p, l->snapshot_time_us);
	return output_end(&o, QUERY_OK, error);
}

/* Writes the deletes and inserts in one of a schema event's `keys`, with that event's position. *count numbers them.
 * Returns false if it stopped before their end. */
static bool put_key_rows(struct output *o, struct feed_lines *l, const struct feed_position *p, struct rd data,
			 uint64_t time_us, uint64_t *count, size_t len_max)
{
	struct output rows = {.lines = l, .out = o->out};
	const uint64_t first = *count;
	bool is_full = false;

	for (feed_decoder_start(&rows.event, data.p, data.left); !is_full && next_event(&rows);) {
		const size_t len = o->out->len;

		if (++*count <= l->keys_done)
			continue;
		if (rows.is_selected)
			put_event(&rows, p, time_us);
		if ((is_full = o->out->failed || (len > 0 && o->out->len > len_max)))
			o->out->len = len;
		else
			l->keys_done = *count;
	}
	if (*count == first && rows.is_selected) {
		feed_id_format(p, o->gap_id);
		o->is_gap_of_keys = true;
	}
	o->event.in.bad |= rows.event.in.bad;
	output_end(&rows, QUERY_OK, &(struct query_error){0}); /* o has its errors */
	return !is_full && !o->event.in.bad && o->gap_id[0] == '\0';
}

/* These lines precede the event's own, so that the position passes it only after all of them. */
static bool put_keys(struct output *o, struct feed_lines *l, const struct feed_position *p, uint64_t time_us,
		     size_t len_max)
{
	uint64_t count = 0;

	for (struct rd keys = o->event.keys, data; l->has_topics && feed_take_keys(&keys, &data);)
		if (!put_key_rows(o, l, p, data, time_us, &count, len_max))
			return false;
	return true;
}

/* Writes the row's events that follow the position. Returns false if it stopped before the end of the row. */
static bool put_stored_row(struct output *o, struct feed_lines *l, const struct feed_row *row, size_t len_max)
{
	struct feed_position p = {row->seq, row->tag, row->lsn, row->partition, row->origin_lsn};
	const bool continues = row->origin_lsn != 0 ? row->continues : row->lsn == l->position.lsn;
	const bool has_filter = l->table_count > 0 || l->role != NULL;

	for (feed_decoder_start(&o->event, row->data, row->len); next_event(o); p.seq++) {
		enum feed_op op = o->event.op;
		bool is_wanted;
		size_t len;

		/* A stream that begins inside a transaction gets its commit. A log record ends with a commit. */
		if (l->is_new)
			l->owes_commit = p.seq <= l->position.seq ? op != FEED_COMMIT
					 : p.seq == row->seq      ? continues
								  : l->owes_commit;
		if (p.seq <= l->position.seq)
			continue;
		if (!put_keys(o, l, &p, row->time_us, len_max))
			return false;
		len = o->out->len;
		is_wanted = op == FEED_COMMIT ? l->owes_commit || !has_filter : op == FEED_SCHEMA || o->is_selected;
		if (is_wanted)
			put_event(o, &p, row->time_us);
		if (o->out->failed || o->event.in.bad || o->gap_id[0] != '\0' || (len > 0 && o->out->len > len_max)) {
			o->out->len = len;
			return false;
		}
		l->owes_commit = op != FEED_COMMIT && (l->owes_commit || is_wanted);
		l->is_new = false;
		l->keys_done = 0;
		l->position = p;
	}
	o->event.in.bad |= p.seq != row->seq + row->count;
	return !o->event.in.bad;
}

enum query_code feed_lines_read(struct feed_lines *l, struct feed_reader *r, struct buf *out, size_t len_max,
				struct query_error *error)
{
	const struct feed_after after = {FEED_AFTER_ID, l->position.seq, l->position.tag};
	struct output o = {.lines = l, .out = out};
	struct feed_position verified;
	enum query_code code = feed_reader_find(r, &after, &verified, error);

	if (code == QUERY_OK)
		code = find_hidden_names(&o, r->db, error);
	l->is_at_end = false;
	l->stopped_at_len = 0;
	for (size_t scanned = 0; code == QUERY_OK && scanned < len_max && out->len < len_max;) {
		uint64_t next = l->position.seq + 1;
		struct feed_row row;

		code = feed_reader_row(r, next, l->row_len_max != 0 ? l->row_len_max : SIZE_MAX, &row, error);
		l->is_at_end =
		    code == QUERY_OK && (next >= row.seq + row.count || (l->last_lsn != 0 && row.lsn > l->last_lsn));
		if (code != QUERY_OK || l->is_at_end)
			break;
		if (row.data == NULL && l->row_len_max != 0 && row.len > l->row_len_max) {
			l->stopped_at_len = row.len;
			break;
		}
		if (!put_stored_row(&o, l, &row, len_max))
			break;
		scanned += row.len;
	}
	feed_reader_release(r);
	code = output_end(&o, code, error);
	if (code == QUERY_OK && l->is_at_end && r->delay[0] != '\0') {
		l->is_at_end = false; /* so that the caller comes back for the error */
		if (l->position.seq == after.number)
			code = query_error_set(error, QUERY_REMOTE_ERROR, "%s", r->delay);
	}
	if (code == QUERY_OK && o.gap_id[0] != '\0' && out->len == 0)
		code = query_error_set(error, QUERY_GONE,
				       "event %s %s a table whose rows the change feed could not repeat under the "
				       "new %s; snapshot=1 starts from the current rows",
				       o.gap_id, o.is_gap_of_keys ? "changes the key of" : "renames",
				       o.is_gap_of_keys ? "key" : "name");
	return code;
}
