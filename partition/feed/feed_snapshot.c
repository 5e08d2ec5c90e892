/* feed_snapshot.c - see group_feed.h: supplies a snapshot of the feed with the rows of all partitions. */
#include "partition/feed/group_feed.h"

#include <assert.h>
#include <stdlib.h>

#include "common/base/clock.h"
#include "common/base/container.h"
#include "partition/router/kept_cuts.h"

struct group_snapshot {
	struct feed_group_rows rows;
	struct group_io *io;
	struct catalog *catalog;
	struct step pin;
	uint64_t renewed_ms;
	sqlite3 *db;
	struct cut_view view; /* what db reads */

	struct partition_set unfinished; /* with the current table */
	struct buf payloads[PARTITIONS_MAX + 1], chunks;
	struct rd unread; /* of chunks */
};

static struct group_snapshot *snapshot_of(struct feed_group_rows *rows)
{
	return CONTAINER_OF(rows, struct group_snapshot, rows);
}

static bool begin_table(struct feed_group_rows *rows, const char *name)
{
	struct group_snapshot *s = snapshot_of(rows);
	const struct catalog_table *table = catalog_find_table(s->catalog, name);

	if (table == NULL || table->kind != TABLE_PARTITIONED)
		return false;
	s->unfinished = catalog_owners(s->catalog);
	for (unsigned p = 0; (p = partition_set_next(s->unfinished, p)) != 0;) {
		buf_clear(&s->payloads[p]);
		buf_put_u32le(&s->payloads[p], (uint32_t)(table - s->catalog->tables));
	}
	return true;
}

static enum query_code fetch(struct group_snapshot *s, struct query_error *error)
{
	s->pin.feed_op = FEED_STEP_ROWS;
	if (feed_step_send(s->io, s->catalog, s->unfinished, s->pin, s->payloads) != QUERY_OK)
		return (*error = s->io->error).code;
	assert(s->unread.left == 0); /* It points into the chunks. */
	buf_clear(&s->chunks);
	for (unsigned p = 0; (p = partition_set_next(s->unfinished, p)) != 0;) {
		struct rd in = feed_step_head(s->io, p).rest;
		size_t len = 0;
		const uint8_t *position = rd_blob(&in, SIZE_MAX, &len);

		s->payloads[p].len = sizeof(uint32_t);
		buf_put(&s->payloads[p], position, len);
		buf_put(&s->chunks, in.p, in.left);
		if (in.bad || s->chunks.failed || s->payloads[p].failed)
			return query_error_set(error, QUERY_INTERNAL, "cannot read the rows of partition %u", p);
		if (len == 0)
			partition_set_remove(&s->unfinished, p);
	}
	rd_init(&s->unread, s->chunks.data, s->chunks.len);
	return QUERY_OK;
}

static enum query_code read_chunk(struct feed_group_rows *rows, struct buf *data, struct query_error *error)
{
	struct group_snapshot *s = snapshot_of(rows);

	while (s->unread.left == 0 && partition_set_count(s->unfinished) > 0)
		if (fetch(s, error) != QUERY_OK)
			return error->code;
	if (s->unread.left > 0) {
		size_t len = 0;
		const uint8_t *chunk = rd_blob(&s->unread, SIZE_MAX, &len);

		buf_put(data, chunk, len);
		data->failed |= s->unread.bad;
	}
	return QUERY_OK;
}

/* A failure matters only if more rows are needed, and fetch() then reports it. */
static void keep(struct feed_group_rows *rows, bool is_needed)
{
	struct group_snapshot *s = snapshot_of(rows);
	const struct step step = {
	    .feed_op = FEED_STEP_HEAD, .id = s->pin.id, .keep_ms = is_needed ? s->pin.keep_ms : 0};

	if (clock_mono_ms() < s->renewed_ms + step.keep_ms / 4)
		return;
	s->renewed_ms = clock_mono_ms();
	feed_step_send(s->io, s->catalog, s->catalog->members, step, NULL);
}

static void snapshot_free(struct feed_group_rows *rows)
{
	struct group_snapshot *s = snapshot_of(rows);

	store_read_at(s->db, NULL);
	kept_cuts_return(s->io->f->cuts, &s->view);
	for (unsigned p = 1; p <= PARTITIONS_MAX; p++)
		buf_fini(&s->payloads[p]);
	buf_fini(&s->chunks);
	catalog_unref(s->catalog);
	group_io_free(s->io);
	free(s);
}

enum query_code group_feed_snapshot(struct frontend *f, sqlite3 *db, struct feed_group_rows **out,
				    struct query_error *error)
{
	const uint64_t deadline_ms = clock_mono_ms() + FEED_WAIT_MS;
	struct group_snapshot *s = calloc(1, sizeof(*s));

	if (s == NULL || (s->io = group_io_create(f, NULL)) == NULL) {
		free(s);
		return query_error_set_memory(error);
	}
	s->rows = (struct feed_group_rows){begin_table, read_chunk, keep, snapshot_free, {0}};
	s->pin = (struct step){.id.time_us = clock_wall_us(), .keep_ms = f->options.config->query.timeout_max_ms};
	sqlite3_randomness(sizeof(s->pin.id.random), &s->pin.id.random);
	s->db = db;
	*out = &s->rows;
	if (group_feed_await(s->io, deadline_ms) != QUERY_OK)
		return (*error = s->io->error).code;
	if (collector_pin(f->collector, s->pin, deadline_ms, &s->catalog, &s->rows.position, error) != QUERY_OK)
		return error->code;
	if (kept_cuts_borrow(f->cuts, s->pin.id, s->pin.keep_ms, &s->view, error) != QUERY_OK)
		return error->code = QUERY_NO_MASTER;
	store_read_at(db, &s->view.hold);
	return QUERY_OK;
}
