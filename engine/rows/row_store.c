/* row_store.c - see row_store.h. */
#include "engine/rows/row_store.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "common/api/typed_value.h"
#include "common/base/array.h"
#include "common/file/spill.h"

#define CHUNK_FIRST ((size_t)512) /* A transaction may keep thousands of stores with one row. */
#define CHUNK_MAX   ((size_t)1 << 20)

#define SPILL_FACTOR 16 /* by which a chunk on disk is larger, so that there are few files */

struct chunk {
	uint8_t *data;
	size_t size, used;
	struct spill file; /* data is its; closed: data is memory */
};

struct row_store {
	struct row_budget *budget;
	size_t columns;
	struct chunk *chunks;
	size_t count, room;
	uint64_t rows;
};

struct row_store *row_store_create(struct row_budget *budget, size_t columns)
{
	struct row_store *s = calloc(1, sizeof(*s));

	if (s == NULL)
		return NULL;
	s->budget = budget;
	s->columns = columns;
	return s;
}

void row_store_free(struct row_store *s)
{
	size_t i;

	if (s == NULL)
		return;
	for (i = 0; i < s->count; i++) {
		if (s->chunks[i].file.data != NULL) {
			s->budget->disk_left += s->chunks[i].size;
			spill_close(&s->chunks[i].file);
		} else {
			s->budget->memory_left += s->chunks[i].size;
			free(s->chunks[i].data);
		}
	}
	free(s->chunks);
	free(s);
}

uint64_t row_store_count(const struct row_store *s)
{
	return s->rows;
}

/* ---- adding */

/* Rows begin at multiples of this in their chunk. */
static size_t aligned(size_t size)
{
	return (size + sizeof(void *) - 1) & ~(sizeof(void *) - 1);
}

static enum db_err too_large(struct errmsg *em)
{
	return errmsg_set(em, DB_TOO_LARGE,
			  "the query needs too many rows of other nodes: add conditions that the other node can use, "
			  "or a subquery that is sent there whole");
}

/* size: of the row that may not fit any more. */
static enum db_err add_chunk(struct row_store *s, size_t size, struct errmsg *em)
{
	struct row_budget *b = s->budget;
	struct chunk *c;
	size_t want = s->count < 11 ? CHUNK_FIRST << s->count : CHUNK_MAX;
	enum db_err err;

	if (!ARRAY_RESERVE(s->chunks, s->room, s->count + 1))
		return errmsg_set(em, DB_NOMEM, "out of memory");
	c = &s->chunks[s->count];
	memset(c, 0, sizeof(*c));
	c->size = size > want ? size : want;
	if (c->size <= b->memory_left) {
		c->data = malloc(c->size);
		if (c->data == NULL)
			return errmsg_set(em, DB_NOMEM, "out of memory");
		b->memory_left -= c->size;
	} else {
		want *= SPILL_FACTOR;
		c->size = size > want ? size : want;
		if (b->dir == NULL || c->size > b->disk_left)
			return too_large(em);
		err = spill_open(&c->file, b->dir, c->size, em);
		if (err != DB_OK)
			return err;
		c->data = c->file.data;
		b->disk_left -= c->size;
	}
	s->count++;
	return DB_OK;
}

enum db_err row_store_add(struct row_store *s, const struct query_value *values, struct stored_row **row,
			  struct errmsg *em)
{
	struct chunk *c = s->count > 0 ? &s->chunks[s->count - 1] : NULL;
	size_t size = 0, whole, i;
	enum db_err err;
	uint8_t *p;

	for (i = 0; i < s->columns; i++)
		size += typed_value_size_max(&values[i]);
	if (size > UINT32_MAX)
		return too_large(em);
	whole = aligned(sizeof(struct stored_row) + size);
	if (c == NULL || c->size - c->used < whole) {
		err = add_chunk(s, whole, em);
		if (err != DB_OK)
			return err;
		c = &s->chunks[s->count - 1];
	}
	*row = (struct stored_row *)(void *)(c->data + c->used);
	(*row)->next = NULL;
	(*row)->hash = 0;
	p = (*row)->bytes;
	for (i = 0; i < s->columns; i++)
		p = typed_value_store(p, &values[i]);
	assert(p <= (*row)->bytes + size);
	(*row)->size = (uint32_t)(p - (*row)->bytes);
	c->used += aligned(sizeof(struct stored_row) + (*row)->size);
	s->rows++;
	return DB_OK;
}

bool row_store_same(const struct stored_row *a, const struct stored_row *b)
{
	return a->size == b->size && memcmp(a->bytes, b->bytes, a->size) == 0;
}

void row_store_drop_last(struct row_store *s, struct stored_row *row)
{
	struct chunk *c = &s->chunks[s->count - 1];

	assert((uint8_t *)row + aligned(sizeof(*row) + row->size) == c->data + c->used);
	c->used = (size_t)((uint8_t *)row - c->data);
	s->rows--;
}

/* ---- reading */

struct stored_row *row_store_next(const struct row_store *s, struct row_walk *w)
{
	struct stored_row *row;

	while (w->chunk < s->count && w->at == s->chunks[w->chunk].used) {
		if (w->chunk + 1 == s->count)
			return NULL; /* more may come into this one */
		w->chunk++;
		w->at = 0;
	}
	if (w->chunk >= s->count)
		return NULL;
	row = (struct stored_row *)(void *)(s->chunks[w->chunk].data + w->at);
	w->at += aligned(sizeof(*row) + row->size);
	return row;
}

void row_store_values(const struct row_store *s, const struct stored_row *row, struct query_value *values)
{
	struct rd in = {.p = row->bytes, .left = row->size};

	for (size_t i = 0; i < s->columns; i++)
		typed_value_read(&in, &values[i]);
}

/* ---- by hash */

struct row_index {
	size_t mask;
	struct bucket {
		struct stored_row *first, *last;
	} buckets[];
};

enum db_err row_index_create(struct row_index **out, struct row_store *s)
{
	struct row_walk walk = {0};
	struct stored_row *row;
	struct row_index *i;
	size_t buckets = 16;

	*out = NULL;
	while (buckets < s->rows)
		buckets *= 2;
	i = calloc(1, sizeof(*i) + buckets * sizeof(i->buckets[0]));
	if (i == NULL)
		return DB_NOMEM;
	i->mask = buckets - 1;
	while ((row = row_store_next(s, &walk)) != NULL) {
		struct bucket *b = &i->buckets[row->hash & i->mask];

		row->next = NULL;
		if (b->last != NULL)
			b->last->next = row;
		else
			b->first = row;
		b->last = row;
	}
	*out = i;
	return DB_OK;
}

void row_index_free(struct row_index *i)
{
	free(i);
}

static const struct stored_row *with_hash(const struct stored_row *row, uint32_t hash)
{
	while (row != NULL && row->hash != hash)
		row = row->next;
	return row;
}

const struct stored_row *row_index_find(const struct row_index *i, uint32_t hash)
{
	return with_hash(i->buckets[hash & i->mask].first, hash);
}

const struct stored_row *row_index_next(const struct stored_row *row)
{
	return with_hash(row->next, row->hash);
}
