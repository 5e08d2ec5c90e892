/* test_merge.c - merges random histories that arrive in random pieces, with restarts from the stored state. */
#include <stdlib.h>

#include "common/partition/merge.h"
#include "tests/unit/unit.h"

#define PARTS  4
#define KEYS   8
#define COPIED KEYS /* the key of the row in a copied table */

/* A row is (key, its number of changes, the number of schema events so far, transaction). */
struct world {
	unsigned seed, members;
	struct buf feeds[PARTS + 1], data[PARTS + 1];
	struct feed_row rows[PARTS + 1];
	int64_t changes[KEYS + 1], schema, keys, transaction;
	uint32_t statement; /* 0 outside a barrier, and for an older release */
	unsigned owners[KEYS];
};

static unsigned roll(struct world *w, unsigned count)
{
	return (unsigned)rand_r(&w->seed) % count;
}

static void end_row(struct world *w, unsigned p)
{
	struct feed_row *row = &w->rows[p];

	*row = (struct feed_row){row->seq, row->count, .time_us = roll(w, 9), .len = w->data[p].len,
				 .data = w->data[p].data};
	if (row->count > 0)
		merge_put_row(&w->feeds[p], row);
	*row = (struct feed_row){.seq = row->seq + row->count + (row->seq == 0)};
	buf_clear(&w->data[p]);
	buf_put_u8(&w->data[p], FEED_VERSION);
}

static struct buf *event(struct world *w, unsigned p)
{
	if (w->rows[p].seq == 0 || roll(w, 3) == 0)
		end_row(w, p);
	w->rows[p].count++;
	return &w->data[p];
}

static void put_change(struct world *w, unsigned p, unsigned key, enum feed_op op)
{
	const int64_t values[] = {key, w->changes[key], w->schema, w->transaction};
	struct buf *out = event(w, p);
	size_t offset = feed_entry_begin(out, FEED_TABLE);

	feed_put_text(out, "t");
	feed_put_integer(out, true);
	feed_put_integer(out, 3);
	for (int i = 0; i < 3; i++) {
		feed_put_text(out, "c");
		feed_put_integer(out, 0);
	}
	buf_put_u8(out, key == COPIED ? 0 : FEED_PARTITIONED);
	if (w->statement != 0)
		buf_put_u32le(out, w->statement);
	feed_entry_end(out, offset);
	offset = feed_entry_begin(out, op);
	for (int i = 0; i < 4; i++)
		feed_put_integer(out, values[i]);
	feed_entry_end(out, offset);
}

static unsigned change_key(struct world *w)
{
	const unsigned key = roll(w, KEYS);

	w->changes[key]++;
	put_change(w, w->owners[key] + 1, key, FEED_INSERT);
	return w->owners[key] + 1;
}

/* The insert is in the statement of the delete, or in the next one. */
static void move_key(struct world *w)
{
	const unsigned key = roll(w, KEYS);

	w->changes[key]++;
	put_change(w, w->owners[key] + 1, key, FEED_DELETE);
	w->statement += roll(w, 2);
	w->changes[key]++;
	w->owners[key] = roll(w, w->members);
	put_change(w, w->owners[key] + 1, key, FEED_INSERT);
}

static void put_schema(struct world *w, unsigned p)
{
	feed_put_schema(event(w, p), FEED_ALTER, FEED_OF_TABLE, "t", "ALTER");
	if (roll(w, 3) != 0)
		return;
	w->keys++;
	feed_put_keys(&w->data[p], &(struct buf){0});
	end_row(w, p);
}

/* It may add a partition, and ends with a handover. */
static void lock_all(struct world *w)
{
	w->members += w->members < PARTS && roll(w, 3) == 0;
	for (unsigned p = 1; p <= w->members; p++) {
		struct buf *out = event(w, p);
		const size_t offset = feed_entry_begin(out, FEED_BARRIER);

		for (int i = 0; i < 6; i++)
			buf_put_u64le(out, i == 0 ? (2u << w->members) - 2 : i == 5 ? (uint64_t)w->transaction : 0);
		feed_entry_end(out, offset);
	}
	w->statement = roll(w, 4) != 0;
	for (unsigned kind; (kind = roll(w, 8)) != 0; w->statement += w->statement != 0) {
		if (kind > 4 && w->statement != 0) {
			move_key(w);
			continue;
		}
		w->schema += kind == 1;
		w->changes[COPIED] += kind == 2;
		for (unsigned p = 1; p <= w->members; p++)
			if (kind == 1)
				put_schema(w, p);
			else if (kind == 2)
				put_change(w, p, COPIED, FEED_INSERT);
			else
				change_key(w);
	}
	for (unsigned p = 1; p <= w->members; p++)
		feed_put_commit(event(w, p), NULL);
	w->statement = 0;
	w->owners[w->transaction % KEYS] = roll(w, w->members);
}

static void supply(struct world *w, struct merge_source *s, const struct buf *feed)
{
	struct rd in = {.p = feed->data, .left = feed->len};
	struct buf piece = {0};
	struct feed_row row = {0};

	while (merge_read_row(&in, &row) && (piece.len == 0 || roll(w, 3) != 0))
		if (feed_row_end(&row).seq > s->cursor.seq)
			merge_put_row(&piece, &row);
	merge_supply(s, (struct rd){.p = piece.data, .left = piece.len});
	buf_fini(&piece);
}

static void check_output(const struct world *w, struct rd in)
{
	struct feed_decoder d = {0};
	struct world seen = {0};
	bool is_open = false;

	for (struct feed_row row; merge_read_row(&in, &row);) {
		CU_ASSERT(row.continues == is_open);
		for (feed_decoder_start(&d, row.data, row.len); feed_decoder_next(&d);) {
			if (d.op == FEED_TABLE)
				continue;
			CU_ASSERT_FATAL(feed_decoder_load(&d) && !d.omits_rows && (is_open || d.op != FEED_COMMIT));
			row.count--;
			seen.schema += d.op == FEED_SCHEMA;
			for (; feed_take_keys(&d.keys, &(struct rd){0}); seen.keys++)
				CU_ASSERT(d.in.left == 0);
			if (!(is_open = d.op != FEED_COMMIT))
				seen.transaction = 0;
			d.new = d.new != NULL ? d.new : d.old;
			if (d.new == NULL)
				continue;
			CU_ASSERT(d.new[1].integer == ++seen.changes[d.new[0].integer]);
			CU_ASSERT(d.new[2].integer == seen.schema);
			CU_ASSERT(seen.transaction == 0 || seen.transaction == d.new[3].integer);
			seen.transaction = d.new[3].integer;
		}
		CU_ASSERT(row.count == 0);
	}
	CU_ASSERT(seen.keys == w->keys);
	CU_ASSERT(!is_open && seen.schema == w->schema && memcmp(seen.changes, w->changes, sizeof(w->changes)) == 0);
	feed_decoder_fini(&d);
}

static void merge_history(struct world *w, struct buf *out)
{
	struct merge m = {0};

	for (unsigned done = 0, turns = 0; done < w->members && turns < 10000; turns++) {
		unsigned p = 1 + roll(w, w->members);
		struct buf state = {0};

		if (!m.sources[p].has_next)
			supply(w, &m.sources[p], &w->feeds[p]);
		CU_ASSERT(
		    merge_run(&m, (struct partition_set){{(2u << w->members) - 2}}, out, out->len + roll(w, 999)));
		merge_save(&m, &state);
		if (roll(w, 12) == 0)
			merge_load(&m, (struct rd){.p = state.data, .left = state.len});
		buf_fini(&state);
		for (done = 0, p = 1; p <= w->members; p++)
			done += m.sources[p].cursor.seq + 1 == w->rows[p].seq;
	}
	merge_fini(&m);
}

UNIT_TEST(each_change_comes_once_in_order_and_within_its_transaction)
{
	for (unsigned seed = 1; seed <= 100; seed++) {
		struct world w = {.seed = seed, .members = 1};
		struct buf out = {0};

		while (++w.transaction < 50)
			if (roll(&w, 4) == 0)
				lock_all(&w);
			else
				feed_put_commit(event(&w, change_key(&w)), NULL);
		for (unsigned p = 1; p <= PARTS; p++)
			end_row(&w, p);
		merge_history(&w, &out);
		check_output(&w, (struct rd){.p = out.data, .left = out.len});
		for (unsigned p = 1; p <= PARTS; p++) {
			buf_fini(&w.feeds[p]);
			buf_fini(&w.data[p]);
		}
		buf_fini(&out);
	}
}
