/* merge.c - see merge.h. */
#include "common/partition/merge.h"

#include <assert.h>

#define NO_EVENT ((enum feed_op)0)

/* The state of merge_run(). */
struct run {
	struct merge *m;
	struct partition_set members;
	struct buf *out;
	size_t len_max;
	struct feed_row row; /* the next of the output */
	struct buf data;     /* of that row */
	const void *origin;  /* the data of the input's row that it comes from */
	const void *description;
};

void merge_fini(struct merge *m)
{
	for (unsigned p = 1; p <= PARTITIONS_MAX; p++) {
		buf_fini(&m->sources[p].input);
		feed_decoder_fini(&m->sources[p].decoder);
	}
	memset(m, 0, sizeof(*m));
}

/* ---- formats */

void merge_save(const struct merge *m, struct buf *state)
{
	buf_put_u8(state, (uint8_t)m->open);
	buf_put_u8(state, m->has_events);
	for (const struct merge_source *s = m->sources; s <= m->sources + PARTITIONS_MAX; s++) {
		if (s->cursor.seq == 0)
			continue;
		buf_put_u8(state, (uint8_t)(s - m->sources));
		buf_put_u64le(state, s->cursor.seq);
		buf_put_u32le(state, s->cursor.tag);
		buf_put_u64le(state, s->total);
		buf_put_u8(state, s->is_in_barrier);
		buf_put_u8(state, s->is_empty);
	}
}

void merge_load(struct merge *m, struct rd in)
{
	merge_fini(m);
	m->open = rd_u8(&in) % (PARTITIONS_MAX + 1);
	m->has_events = rd_u8(&in);
	while (in.left > 0 && !in.bad) {
		struct merge_source *s = &m->sources[rd_u8(&in) % (PARTITIONS_MAX + 1)];

		s->cursor.seq = rd_u64le(&in);
		s->cursor.tag = rd_u32le(&in);
		s->total = rd_u64le(&in);
		s->is_in_barrier = rd_u8(&in);
		s->is_empty = rd_u8(&in);
	}
}

void merge_put_row(struct buf *out, const struct feed_row *row)
{
	const uint64_t numbers[] = {row->seq, row->count, row->lsn, row->time_us, row->total};

	for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++)
		buf_put_u64le(out, numbers[i]);
	buf_put_u32le(out, row->tag);
	buf_put_u8(out, (uint8_t)row->partition);
	buf_put_u8(out, row->continues);
	buf_put_blob(out, row->data, row->len);
}

bool merge_read_row(struct rd *in, struct feed_row *row)
{
	uint64_t *const numbers[] = {&row->seq, &row->count, &row->lsn, &row->time_us, &row->total};

	if (in->left == 0)
		return false;
	for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++)
		*numbers[i] = rd_u64le(in);
	row->tag = rd_u32le(in);
	row->partition = rd_u8(in);
	row->continues = rd_u8(in);
	row->data = rd_blob(in, SIZE_MAX, &row->len);
	return !in->bad;
}

/* ---- input */

void merge_supply(struct merge_source *s, struct rd rows)
{
	assert(!s->has_next);
	buf_fini(&s->input);
	feed_decoder_fini(&s->decoder);
	buf_put(&s->input, rows.p, rows.left);
	s->rows = (struct rd){.p = s->input.data, .left = s->input.len, .bad = s->input.failed};
}

static enum feed_op peek(struct run *r, unsigned partition)
{
	struct merge_source *s = &r->m->sources[partition];

	while (!s->has_next) {
		if (!feed_decoder_next(&s->decoder)) {
			if (s->decoder.in.bad || !merge_read_row(&s->rows, &s->row))
				break;
			feed_decoder_start(&s->decoder, s->row.data, s->row.len);
		} else if (s->decoder.op == FEED_TABLE) {
			s->description = s->decoder.entry;
		} else {
			s->has_next = s->row.seq++ > s->cursor.seq;
		}
	}
	r->out->failed |= s->decoder.in.bad || s->rows.bad;
	return s->has_next ? s->decoder.op : NO_EVENT;
}

static void consume(struct run *r, struct merge_source *s)
{
	assert(s->has_next);
	r->row.total += s->total != 0 ? s->row.total - s->total : s->row.len;
	s->total = s->row.total;
	s->cursor = (struct feed_position){.seq = s->row.seq - 1, .tag = s->row.tag};
	s->has_next = false;
}

/* ---- output */

static void end_row(struct run *r)
{
	if (r->row.count == 0)
		return;
	r->row.data = r->data.data;
	r->row.len = r->data.len;
	merge_put_row(r->out, &r->row);
	r->out->failed |= r->data.failed;
	r->row = (struct feed_row){0};
	r->description = NULL;
	buf_clear(&r->data);
}

/* Outputs a partition's next event, after the description unless that is NULL. */
static void emit(struct run *r, unsigned partition, const struct rd *description)
{
	struct merge_source *s = &r->m->sources[partition];

	assert(s->has_next && r->m->open != 0);
	assert(partition == r->m->open || s->is_in_barrier); /* (1) */
	if (r->origin != s->row.data) {
		end_row(r);
		r->origin = s->row.data;
		r->row.partition = partition;
		r->row.lsn = s->row.lsn;
		r->row.time_us = s->row.time_us;
		r->row.continues = r->m->has_events;
		buf_put_u8(&r->data, FEED_VERSION);
	}
	if (description != NULL && description->p != r->description) {
		buf_put(&r->data, description->p, description->left);
		r->description = description->p;
	}
	buf_put(&r->data, s->decoder.entry.p, s->decoder.entry.left);
	r->row.count++;
	r->m->has_events = s->decoder.op != FEED_COMMIT;
}

/* ---- transactions */

/* Returns the next partition of the open transaction, or 0. */
static unsigned next_part(const struct run *r, unsigned p)
{
	if (p == 0 || !r->m->sources[1].is_in_barrier)
		return p == 0 ? r->m->open : 0;
	while (++p <= PARTITIONS_MAX)
		if (r->m->sources[p].is_in_barrier && (!r->m->sources[p].is_empty || partition_set_has(r->members, p)))
			return p;
	return 0;
}

static bool pass_barrier(struct run *r)
{
	struct merge_source *sources = r->m->sources;
	struct rd body = sources[1].decoder.body;
	struct partition_set set, empty;

	for (unsigned i = 0; i < 2; i++)
		set.bits[i] = rd_u64le(&body);
	for (unsigned i = 0; i < 2; i++) {
		empty.bits[i] = rd_u64le(&body);
		set.bits[i] &= r->members.bits[i] | ~empty.bits[i];
	}
	partition_set_add(&set, 1);
	for (unsigned p = 0; (p = partition_set_next(set, p)) != 0;)
		if (peek(r, p) != FEED_BARRIER ||
		    memcmp(sources[p].decoder.body.p, sources[1].decoder.body.p, FEED_BARRIER_BYTES) != 0)
			return false;
	for (unsigned p = 0; (p = partition_set_next(set, p)) != 0;) {
		sources[p].is_in_barrier = true;
		sources[p].is_empty = partition_set_has(empty, p);
		consume(r, &sources[p]);
	}
	return true;
}

/* Opens the oldest transaction that may pass. */
static bool begin_transaction(struct run *r)
{
	struct merge *m = r->m;

	for (unsigned p = 0; (p = partition_set_next(r->members, p)) != 0;)
		if (peek(r, p) != NO_EVENT && peek(r, p) != FEED_BARRIER &&
		    (m->open == 0 || m->sources[p].row.time_us < m->sources[m->open].row.time_us))
			m->open = p;
	if (m->open == 0 && peek(r, 1) == FEED_BARRIER && pass_barrier(r))
		m->open = 1;
	return m->open != 0;
}

static bool is_row(enum feed_op op)
{
	return op == FEED_INSERT || op == FEED_UPDATE || op == FEED_DELETE;
}

/* Of the source's next row. The lowest passes first (5). */
static uint32_t rank(const struct merge_source *s)
{
	const struct feed_decoder *d = &s->decoder;

	return d->op == FEED_DELETE && (d->table.flags & FEED_PARTITIONED) ? 0 : d->table.statement;
}

/* Sets *next to the part whose row passes next, or to 0 if all are at a schema event or their commit. Returns false if
 * a part needs input. The rows of releases up to 0.7.0 have no numbers, and pass in the order of the partitions. */
static bool choose_part(struct run *r, unsigned *next)
{
	const struct merge_source *sources = r->m->sources;
	unsigned first = 0, lowest = 0;
	bool has_numbers = true;

	for (unsigned p = 0; (p = next_part(r, p)) != 0;) {
		const enum feed_op op = peek(r, p);

		if (op == FEED_SCHEMA || op == FEED_COMMIT)
			continue;
		if (!is_row(op))
			return false;
		has_numbers &= sources[p].decoder.table.statement != 0;
		first = first != 0 ? first : p;
		if (lowest == 0 || rank(&sources[p]) < rank(&sources[lowest]))
			lowest = p;
	}
	*next = has_numbers ? lowest : first;
	return true;
}

/* Passes the rows of all parts up to their next schema event or their commit. Returns false if it must pause. */
static bool pass_rows(struct run *r)
{
	for (unsigned p; choose_part(r, &p);) {
		struct merge_source *s = &r->m->sources[p];

		if (p == 0)
			return true;
		for (const uint32_t chosen = rank(s); is_row(peek(r, p)) && rank(s) <= chosen; consume(r, s))
			if (r->out->len > r->len_max)
				return false;
			else if (p == 1 || (s->decoder.table.flags & FEED_PARTITIONED))
				emit(r, p, &s->description);
	}
	return false;
}

/* Follows the schema event of partition 1, which has brought its own `keys` (event.h). */
static void emit_keys(struct run *r)
{
	bool has_keys = false;

	for (unsigned p = 0; (p = next_part(r, p)) != 0;) {
		const struct rd *keys = &r->m->sources[p].decoder.keys;

		if (p != 1)
			buf_put(&r->data, keys->p, keys->left);
		has_keys |= keys->left > 0;
	}
	if (has_keys)
		r->origin = NULL; /* ends the row before the next event */
}

/* Passes the rows of all parts, and then their next schema event or their commit. Returns false if it must pause. */
static bool continue_transaction(struct run *r)
{
	struct merge *m = r->m;
	struct feed_decoder *first = &m->sources[m->open].decoder;
	const struct rd *omitted = NULL;
	enum feed_op end = FEED_COMMIT;

	if (!pass_rows(r) || r->out->len > r->len_max)
		return false;
	for (unsigned p = 0; (p = next_part(r, p)) != 0;) {
		const struct merge_source *s = &m->sources[p];

		end = s->decoder.op == FEED_SCHEMA ? FEED_SCHEMA : end;
		omitted = s->decoder.omits_rows ? &s->description : omitted;
	}
	if (end == FEED_COMMIT ? m->has_events || (feed_decoder_load(first) && first->parts > 0)
			       : m->open == 1 && first->op == FEED_SCHEMA) {
		emit(r, m->open, omitted);
		emit_keys(r);
	}
	for (unsigned p = 0; (p = next_part(r, p)) != 0;)
		if (m->sources[p].decoder.op == end)
			consume(r, &m->sources[p]);
	if (end == FEED_COMMIT) {
		for (unsigned p = PARTITIONS_MAX; m->sources[1].is_in_barrier; p--)
			m->sources[p].is_in_barrier = false;
		m->open = 0;
	}
	return true;
}

bool merge_run(struct merge *m, struct partition_set members, struct buf *out, size_t len_max)
{
	struct run r = {.m = m, .members = members, .out = out, .len_max = len_max};

	while (!out->failed && (m->open != 0 || begin_transaction(&r)) && continue_transaction(&r))
		continue;
	for (unsigned p = 0; (p = partition_set_next(members, p)) != 0;)
		peek(&r, p);
	end_row(&r);
	buf_fini(&r.data);
	return !out->failed;
}
