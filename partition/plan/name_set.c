/* name_set.c - see name_set.h. */
#include "partition/plan/name_set.h"

#include <stdlib.h>

#include "common/base/array.h"
#include "common/sql/table_walk.h"

static bool covers(const struct name_set *set, uint64_t name, bool is_written)
{
	for (size_t i = 0; i < set->count && !set->is_everything; i++)
		if (set->items[i].name == name && (set->items[i].is_written || !is_written))
			return true;
	return set->is_everything;
}

void name_set_add(struct name_set *set, uint64_t name, bool is_written)
{
	if (covers(set, name, is_written))
		return;
	if (set->count < NAME_SET_MAX && ARRAY_RESERVE(set->items, set->capacity, set->count + 1))
		set->items[set->count++] = (struct name_use){name, is_written};
	else
		set->is_everything = true;
}

void name_set_add_all(struct name_set *set, const struct name_set *other)
{
	set->is_everything |= other->is_everything;
	for (size_t i = 0; i < other->count; i++)
		name_set_add(set, other->items[i].name, other->items[i].is_written);
}

static bool describes_schema(const struct sql_token *table)
{
	return sql_has_word(table->start, table->end, "sqlite_") || sql_has_word(table->start, table->end, "pragma_");
}

void name_set_add_tables(struct name_set *set, struct sql_lexer text)
{
	struct table_walk walk = {.lexer = text};
	struct sql_token table;

	while (table_walk_next(&walk, USE_READ | USE_WRITE, &table)) {
		name_set_add(set, sql_token_hash(&table), walk.use == USE_WRITE);
		if (describes_schema(&table))
			name_set_add(set, NAME_OF_SCHEMA, false);
	}
	set->is_everything |= !table_walk_end(&walk);
}

void name_set_fini(struct name_set *set)
{
	free(set->items);
	*set = (struct name_set){0};
}

bool name_set_has(const struct name_set *set, uint64_t name)
{
	return covers(set, name, false);
}

bool name_sets_conflict(const struct name_set *a, const struct name_set *b)
{
	if (a->is_everything)
		return b->is_everything || b->count > 0;
	for (size_t i = 0; i < a->count; i++)
		if (covers(b, a->items[i].name, !a->items[i].is_written))
			return true;
	return false;
}

void name_set_encode(struct buf *out, const struct name_set *set)
{
	buf_put_u8(out, set->is_everything);
	buf_put_u64le(out, set->count);
	for (size_t i = 0; i < set->count; i++) {
		buf_put_u64le(out, set->items[i].name);
		buf_put_u8(out, set->items[i].is_written);
	}
}

struct name_set name_set_decode(struct rd *in)
{
	struct name_set set = {.is_everything = rd_u8(in) != 0};

	for (uint64_t left = rd_u64le(in); left > 0 && !in->bad; left--) {
		const uint64_t name = rd_u64le(in);

		name_set_add(&set, name, rd_u8(in) != 0);
	}
	set.is_everything |= in->bad;
	return set;
}
