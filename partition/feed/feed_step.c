/* feed_step.c - see group_feed.h: sends and answers the step `feed`. */
#include "partition/feed/group_feed.h"

#include <assert.h>

#include "common/json/json.h"
#include "common/partition/moved_rows.h"
#include "partition/router/kept_cuts.h"

#define EVENTS_BYTES ((size_t)1 << 20) /* an answer ends with the row that reaches its size */
#define SCAN_BYTES   ((size_t)256 << 10)
#define SCAN_ROWS    4096

/* ---- the rows of a snapshot */

struct scan {
	const struct catalog *catalog;
	struct buf chunks, chunk;
	size_t rows, description_len, repeated_len;
};

static void end_chunk(struct scan *s)
{
	if (s->chunk.len > 0)
		buf_put_blob(&s->chunks, s->chunk.data, s->chunk.len);
	s->chunks.failed |= s->chunk.failed;
	s->chunk.len = s->repeated_len = 0;
}

static int put_row(void *arg, struct moved_table *table, const struct query_value *row)
{
	struct query_value rowid = {.type = table->t.has_rowid ? QUERY_INTEGER : QUERY_NULL};
	struct scan *s = arg;

	if (s->catalog->owners[moved_row_bucket(table, row)] == s->catalog->self) {
		size_t offset;

		if (s->chunk.len == 0) {
			feed_table_describe(&table->t, &s->chunk);
			feed_description_set_flags(&s->chunk, s->chunk.len,
						   table->entry->id == NULL ? FEED_LOCAL_ROWID : 0, 0);
			s->description_len = s->chunk.len;
		}
		for (size_t i = 0; i < table->t.count; i++)
			if (table->t.columns[i].cid == table->entry->id_cid)
				rowid.integer = row[i + 1].integer;
		offset = feed_entry_begin(&s->chunk, FEED_INSERT);
		for (size_t i = 0; i <= table->t.count; i++)
			typed_value_put(&s->chunk, i == 0 ? &rowid : &row[i]);
		feed_entry_end(&s->chunk, offset);
		if (s->chunk.len + (s->repeated_len += s->description_len) >= FEED_SNAPSHOT_CHUNK_BYTES)
			end_chunk(s);
	}
	return ++s->rows < SCAN_ROWS && s->chunks.len < SCAN_BYTES ? SQLITE_OK : SQLITE_ROW;
}

static enum query_code put_rows(struct query_conn *c, struct rd in, struct buf *out, struct query_error *error)
{
	struct catalog one;
	struct moved_tables tables = {c->db, &one, TABLE_PARTITIONED, NULL};
	const uint32_t index = rd_u32le(&in);
	struct buf position = {0};
	struct scan s = {0};
	int rc;

	if (group_catalog(c, &s.catalog, error) != QUERY_OK)
		return error->code;
	if (in.bad || s.catalog == NULL || index >= s.catalog->table_count)
		return query_error_set(error, QUERY_BAD_REQUEST, "the step names no table of this partition");
	one = (struct catalog){.tables = &s.catalog->tables[index], .table_count = 1};
	buf_put(&position, in.p, in.left);
	rc = moved_tables_scan(&tables, &position, false, put_row, &s);
	end_chunk(&s);
	buf_put_blob(out, position.data, rc == SQLITE_ROW ? position.len : 0);
	buf_put(out, s.chunks.data, s.chunks.len);
	out->failed |= position.failed || s.chunks.failed;
	moved_tables_fini(&tables);
	buf_fini(&position);
	buf_fini(&s.chunk);
	buf_fini(&s.chunks);
	return rc == SQLITE_ROW || rc == SQLITE_DONE ? QUERY_OK : conn_error(c, rc, error);
}

/* ---- answers */

static enum query_code put_events(struct feed_reader *r, struct rd in, uint64_t last, struct buf *out,
				  struct query_error *error)
{
	struct feed_after after = {.number = rd_u64le(&in)};
	struct feed_position cursor;
	struct feed_row row;

	after.tag = rd_u32le(&in);
	after.kind = after.number != 0 ? FEED_AFTER_ID : FEED_AFTER_OLDEST;
	if (!r->is_group)
		return query_error_set(error, QUERY_GONE, "a partition has stopped its feed");
	if (feed_reader_find(r, &after, &cursor, error) != QUERY_OK)
		return error->code;
	for (; cursor.seq < last && out->len < EVENTS_BYTES && !out->failed; cursor = feed_row_end(&row)) {
		if (feed_reader_row(r, cursor.seq + 1, SIZE_MAX, &row, error) != QUERY_OK)
			return error->code;
		merge_put_row(out, &row);
	}
	return QUERY_OK;
}

static enum query_code put_answer(struct query_conn *c, struct feed_reader *r, const struct step *step, struct buf *out,
				  struct query_error *error)
{
	const struct rd in = step->payload;
	struct feed_row oldest, newest = {.seq = 1};
	struct sql_cursor q;

	if (feed_reader_bounds(r, &oldest, &newest, error) != QUERY_OK && error->code != QUERY_CONFLICT)
		return error->code;
	buf_put_u8(out, r->is_group);
	buf_put_u64le(out, feed_row_end(&newest).seq);
	buf_put_u32le(out, newest.tag);
	q = sql_open(c->db, "SELECT min(prepared), max(prepared) FROM _grizzly_transactions WHERE prepared");
	if (sql_next(&q)) {
		buf_put_u64le(out, (uint64_t)sql_int(&q, 0));
		buf_put_u64le(out, (uint64_t)sql_int(&q, 1));
	}
	if (sql_close(&q) != SQLITE_OK)
		return conn_error(c, q.rc, error);
	if (step->feed_op == FEED_STEP_ROWS)
		return put_rows(c, in, out, error);
	if (step->feed_op == FEED_STEP_PROGRESS && r->is_group) {
		struct buf state = {0};
		struct errmsg delay;
		enum query_code code = feed_state_read_merge(c, &state, &delay, error);

		buf_put_blob(out, delay.text, strlen(delay.text));
		buf_put(out, state.data, state.len);
		buf_fini(&state);
		return code;
	}
	if (in.left == 0)
		return QUERY_OK;
	return put_events(r, in, step->feed_op == FEED_STEP_EVENTS ? feed_row_end(&newest).seq : 0, out, error);
}

static enum query_code put_sinks(const struct frontend_options *o, struct query_conn *c, struct buf *out,
				 struct query_error *error)
{
	struct errmsg em = {0};
	struct json *rows = o->describe_sinks(o->sinks, c->db, &em), *names = json_new_array();

	for (const struct json *row = json_first(rows); row != NULL; row = json_next(row))
		json_add_string(names, NULL, json_get_string(row, "name"));
	if (atomic_load(&o->feed->has_kafka_sink))
		json_add_string(names, NULL, FEED_KAFKA_MARK);
	json_write(out, names);
	json_free(names);
	json_free(rows);
	return em.err == DB_OK ? QUERY_OK : query_error_set(error, QUERY_INTERNAL, "%s", em.text);
}

enum query_code feed_step_answer(struct frontend *f, struct query_conn *c, const struct step *step, struct buf *answer,
				 struct query_error *error)
{
	struct feed_reader reader = {.db = c->db, .is_local = true};
	struct cut_view view = {0};
	enum query_code code = QUERY_OK;

	if (step->feed_op == FEED_STEP_NOTIFY || step->feed_op == FEED_STEP_SINKS)
		collector_notify(f->collector, step->router);
	if (step->feed_op == FEED_STEP_PIN) {
		kept_cuts_release(f->cuts, step->id);
		if (!kept_cuts_pin(f->cuts, step->id, step->keep_ms, &view.hold))
			code = query_error_set(error, QUERY_OVERLOADED, "a partition keeps too many snapshots");
	} else if (step->id.time_us != 0 && kept_cuts_borrow(f->cuts, step->id, step->keep_ms, &view, error)) {
		code = query_error_set(error, QUERY_REMOTE_ERROR, "a partition has lost the snapshot; begin again");
	}
	if (code == QUERY_OK) {
		int rc;

		store_read_at(c->db, view.hold.is_held ? &view.hold : NULL);
		rc = conn_control(c, CONN_BEGIN);
		authorizer_enter(&c->authorizer, AUTHORIZER_TRUSTED);
		code = rc == SQLITE_OK ? put_answer(c, &reader, step, answer, error) : conn_error(c, rc, error);
		feed_reader_fini(&reader);
		if (code == QUERY_OK && step->feed_op == FEED_STEP_SINKS)
			code = put_sinks(&f->options, c, answer, error);
		conn_rollback(c);
		store_read_at(c->db, NULL);
	}
	if (code == QUERY_OK && step->feed_op == FEED_STEP_EVENTS && step->payload.left >= sizeof(uint64_t))
		atomic_store(&f->options.feed->merged_seq, load_u64le(step->payload.p));
	kept_cuts_return(f->cuts, &view);
	return error->code = code == QUERY_OK && answer->failed ? query_error_set_memory(error) : code;
}

/* ---- the sender */

struct feed_head feed_step_head(const struct group_io *io, unsigned partition)
{
	struct feed_head head = {.rest = round_rows(&io->round, partition)};

	assert(partition_set_has(io->round.to, partition));
	head.is_group = rd_u8(&head.rest);
	head.newest.seq = rd_u64le(&head.rest);
	head.newest.tag = rd_u32le(&head.rest);
	head.first_prepared = rd_u64le(&head.rest);
	head.last_prepared = rd_u64le(&head.rest);
	return head;
}

/* A replica also answers `progress` itself, because its own copy of the feed must have the events. */
enum query_code feed_step_send(struct group_io *io, const struct catalog *catalog, struct partition_set to,
			       struct step step, const struct buf *payloads)
{
	struct round_part *own = &io->round.parts[catalog->self];
	struct partition_set others = to;
	struct roles_view view;
	enum query_code code;

	assert(step.id.time_us != 0 || (step.feed_op != FEED_STEP_PIN && step.feed_op != FEED_STEP_ROWS));
	step.kind = STEP_KIND_FEED;
	if (step.feed_op == FEED_STEP_PROGRESS || group_io_is_master(io, &view))
		partition_set_remove(&others, catalog->self);
	code = group_io_send_step(io, catalog, others, &step, payloads);
	if (partition_set_count(others) == partition_set_count(to))
		return code;
	assert(own->answer.len == 0 && own->error.code == QUERY_OK);
	io->round.to = to;
	if (payloads != NULL)
		rd_init(&step.payload, payloads[catalog->self].data, payloads[catalog->self].len);
	return feed_step_answer(io->f, io->conn, &step, &own->answer, &own->error) == QUERY_OK || code != QUERY_OK
		   ? code
		   : (io->error = own->error).code;
}

enum query_code feed_step_send_cursors(struct group_io *io, const struct catalog *catalog, struct partition_set to,
				       struct step step, const struct merge *merge)
{
	uint8_t bytes[PARTITIONS_MAX + 1][sizeof(uint64_t) + sizeof(uint32_t)];
	struct buf payloads[PARTITIONS_MAX + 1];

	for (unsigned p = 0; p <= PARTITIONS_MAX; p++) {
		store_u64le(bytes[p], merge->sources[p].cursor.seq);
		store_u32le(bytes[p] + sizeof(uint64_t), merge->sources[p].cursor.tag);
		payloads[p] = (struct buf){.data = bytes[p], .len = sizeof(bytes[p])};
	}
	return feed_step_send(io, catalog, to, step, payloads);
}
