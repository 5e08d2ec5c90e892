/* found_keys.c - see found_keys.h. */
#include "partition/locks/found_keys.h"

#include <stdlib.h>
#include <xxhash.h>

#include "common/api/sql_value.h"
#include "common/base/array.h"
#include "common/sql/literal.h"
#include "engine/query/typed_rows.h"
#include "partition/plan/plan.h"

enum table_kind key_layout_kind(const struct key_layout *layout, const struct locked_table *t)
{
	const struct catalog_table *table = catalog_find_table(layout->catalog, t->table->sql.name);

	return table != NULL ? table->kind : TABLE_ORDINARY;
}

static bool is_partitioned(const struct key_layout *layout, const struct locked_table *t)
{
	return key_layout_kind(layout, t) == TABLE_PARTITIONED;
}

static void put_partition_key(struct buf *out, const struct key_layout *layout, const struct locked_table *t)
{
	buf_put(out, t->alias.start, (size_t)(t->alias.end - t->alias.start));
	sql_put_name(out, ".", catalog_find_table(layout->catalog, t->table->sql.name)->key);
}

void key_layout_put_columns(struct buf *out, const struct key_layout *layout)
{
	for (const struct locked_table *t = layout->tables; t < layout->tables + layout->count; t++) {
		buf_puts(out, ", ");
		key_query_put_columns(out, t, t->table->key);
		if (is_partitioned(layout, t)) {
			buf_puts(out, ", ");
			put_partition_key(out, layout, t);
		}
	}
}

static size_t count_columns(const struct key_layout *layout)
{
	size_t count = 0;

	for (const struct locked_table *t = layout->tables; t < layout->tables + layout->count; t++)
		count += (size_t)__builtin_popcountll(t->table->key) + is_partitioned(layout, t);
	return count;
}

/* ---- reading */

/* NULL: memory was short. */
static char *take_string(struct buf *text)
{
	char *string = text->failed ? NULL : strndup((const char *)text->data, text->len);

	buf_fini(text);
	return string;
}

static void put_literal(struct buf *out, const struct query_value *v)
{
	if (v->type == QUERY_REAL)
		sql_put_exact_real(out, v->real);
	else
		sql_put_value(out, v, 'x', NULL);
}

/* Moves *values past the key. */
static bool read_key(struct found_key *key, const struct key_layout *layout, const struct query_value **values)
{
	const int width = __builtin_popcountll(key->of->table->key);
	struct buf text = {0};
	int nulls = 0;

	for (int i = 0; i < width; i++) {
		nulls += (*values)->type == QUERY_NULL;
		buf_puts(&text, i > 0 ? ", " : "(");
		put_literal(&text, (*values)++);
	}
	buf_puts(&text, ")");
	key->has_null = nulls > 0;
	key->is_null = nulls == width;
	key->id = XXH3_64bits_withSeed(text.data, text.len, key->of->table->id);
	key->literal = take_string(&text);
	key->partition = REFERENCE_LOCK_PARTITION; /* which also has the ordinary tables */
	if (!is_partitioned(layout, key->of))
		return key->literal != NULL;
	key->partition = catalog_owner(layout->catalog, key_hash(*values));
	key->has_null_pin = (*values)->type == QUERY_NULL;
	put_literal(&text, (*values)++);
	key->pin = take_string(&text);
	return key->literal != NULL && key->pin != NULL;
}

/* The values begin with the limit. */
static bool read_row(struct found_keys *keys, const struct key_layout *layout, const struct query_value *values)
{
	uint64_t tuple = 0;

	keys->has_null_limit = values->type != QUERY_INTEGER;
	keys->limit = keys->has_null_limit ? 0 : values->integer;
	values++;
	if (!ARRAY_RESERVE(keys->at, keys->capacity, keys->count + layout->count))
		return false;
	for (size_t i = 0; i < layout->count; i++) {
		struct found_key *key = &keys->at[keys->count++];

		*key = (struct found_key){.of = &layout->tables[i]};
		if (!read_key(key, layout, &values))
			return false;
		tuple = XXH3_64bits_withSeed(&key->id, sizeof(key->id), tuple);
	}
	for (size_t i = keys->count - layout->count; i < keys->count; i++)
		keys->at[i].tuple = tuple;
	return true;
}

bool found_keys_read(struct found_keys *keys, const struct key_layout *layout, const void *result, size_t len)
{
	struct rd in = {result, len, false};
	const size_t width = typed_rows_skip_columns(&in), used = count_columns(layout) + 1;
	struct query_value *row = !in.bad && width >= used ? calloc(width, sizeof(*row)) : NULL;
	bool ok = row != NULL;

	for (struct rd next = in; ok && rd_u8(&next) != TYPED_ROWS_RESULT_END; next = in)
		ok = step_read_row(&in, row, width) && read_row(keys, layout, row + width - used);
	free(row);
	return ok;
}

static void key_fini(struct found_key *key)
{
	free(key->literal);
	free(key->pin);
}

void found_keys_remove(struct found_keys *keys, bool (*matches)(const void *arg, const struct found_key *key),
		       const void *arg)
{
	size_t kept = 0;

	for (size_t i = 0; i < keys->count; i++) {
		if (matches(arg, &keys->at[i]))
			key_fini(&keys->at[i]);
		else
			keys->at[kept++] = keys->at[i];
	}
	keys->count = kept;
}

void found_keys_fini(struct found_keys *keys)
{
	for (size_t i = 0; i < keys->count; i++)
		key_fini(&keys->at[i]);
	free(keys->at);
	*keys = (struct found_keys){0};
}

/* ---- conditions */

/* IN finds no NULL. The primary keys alone name the rows too. */
static bool can_pin(const struct found_keys *keys, const struct locked_table *t)
{
	for (size_t i = 0; i < keys->count; i++)
		if (keys->at[i].of == t && keys->at[i].has_null_pin)
			return false;
	return true;
}

static void put_pins(struct buf *out, const struct found_keys *keys, const struct key_layout *layout,
		     const struct locked_table *t)
{
	const char *before = " IN (";

	buf_puts(out, " AND ");
	put_partition_key(out, layout, t);
	for (size_t i = 0; i < keys->count; i++) {
		if (keys->at[i].of == t) {
			buf_printf(out, "%s%s", before, keys->at[i].pin);
			before = ", ";
		}
	}
	buf_puts(out, ")");
}

void found_keys_put_condition(struct buf *out, const struct found_keys *keys, const struct key_layout *layout,
			      unsigned partition)
{
	if (keys->count == 0) {
		buf_puts(out, NO_PICKS);
		return;
	}
	for (const struct locked_table *t = layout->tables; t < layout->tables + layout->count; t++) {
		struct buf list = {0};

		for (const struct found_key *key = keys->at; key < keys->at + keys->count; key++)
			if (key->of == t && (partition == 0 || key->partition == partition))
				buf_printf(&list, "%s%s", list.len > 0 ? ", " : "", key->literal);
		buf_puts(out, t > layout->tables ? " AND " : "");
		key_query_put_in(out, t, &list);
		buf_fini(&list);
		if (partition == 0 && is_partitioned(layout, t) && can_pin(keys, t))
			put_pins(out, keys, layout, t);
	}
}

/* ---- sets */

bool key_set_add(struct key_set *set, const struct found_keys *keys)
{
	if (keys->count == 0)
		return true;
	if (!ARRAY_RESERVE(set->at, set->capacity, set->count + 2 * keys->count))
		return false;
	for (size_t i = 0; i < keys->count; i++) {
		set->at[set->count++] = keys->at[i].id;
		set->at[set->count++] = keys->at[i].tuple;
	}
	qsort(set->at, set->count, sizeof(*set->at), compare_u64);
	return true;
}

bool key_set_has(const struct key_set *set, uint64_t hash)
{
	return set->count > 0 && bsearch(&hash, set->at, set->count, sizeof(hash), compare_u64) != NULL;
}
