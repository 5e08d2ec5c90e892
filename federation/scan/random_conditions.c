/* random_conditions.c - see random_conditions.h. */
#include "federation/scan/random_conditions.h"

#include <string.h>
#include <sys/param.h>

#define CONDITIONS_MAX 16 /* SQLite omits the check of no further ones. */

static int position_of(const struct remote_scan *scan, const struct remote_condition *c)
{
	return scan->position[c->column >= 0 ? (size_t)c->column : scan->shape.schema->column_count];
}

/* In a loop, SQLite would build an automatic index for an equality. */
static bool can_search(const struct remote_scan *scan, const struct remote_condition *c)
{
	const struct remote_column *column = c->column >= 0 ? &scan->shape.schema->columns[c->column] : NULL;
	const char *collation = remote_condition_collation(&scan->shape, c);
	const bool is_indexed = column == NULL || column->indexed;

	if (position_of(scan, c) < 0 || remote_known_collation(collation) == NULL ||
	    extensions_replace_collation(scan->query->extensions, collation))
		return false;
	if (remote_condition_is_range(c))
		return is_indexed && (column == NULL || column->affinity == REMOTE_NUMERIC ||
				      strcmp(scan->query->encoding, "UTF-8") == 0);
	return remote_condition_is_equality(c) ? is_indexed || scan->in_loop : c->is_in && is_indexed;
}

/* SQLite checks a BETWEEN again unless the cursor decides both bounds. The other one may have any affinity, which
 * matters only to a column that is not numeric. */
static void add_bounds(struct remote_scan *scan, int column)
{
	if (column >= 0 && scan->shape.schema->columns[column].affinity != REMOTE_NUMERIC)
		return;
	for (size_t i = 0; i < MIN(scan->shape.condition_count, CONDITIONS_MAX); i++) {
		const struct remote_condition *c = &scan->shape.conditions[i];

		if (c->column == column && remote_condition_is_range(c) && can_search(scan, c))
			scan->random_searches |= 1u << i;
	}
}

void random_conditions_note(struct remote_scan *scan, const struct bytecode *b, size_t at)
{
	const size_t count = MIN(scan->shape.condition_count, CONDITIONS_MAX);
	const unsigned drawn = (unsigned)bytecode_random_arguments(b, at, count);

	for (size_t i = 0; i < count; i++) {
		const struct remote_condition *c = &scan->shape.conditions[i];
		const unsigned found = c->is_in ? CONVERTS_TO_TEXT : bytecode_conversions(b, at, c->column);
		const unsigned bit = 1u << i;

		scan->random_conditions |= c->op != SQLITE_INDEX_CONSTRAINT_MATCH ? drawn & bit : 0;
		scan->compared_as_is |= found & CONVERTS_NOTHING ? bit : 0;
		scan->compared_as_text |= found & CONVERTS_TO_TEXT ? bit : 0;
		scan->compared_as_number |= found == 0 || (found & CONVERTS_TO_NUMBER) ? bit : 0;
	}
}

/* Lookups of the same shape share a scan, and the cursor would decide them all. Unless the column is numeric, the
 * affinity of each value matters: '07' equals the 7 of an INTEGER column, and '7' differs from a BLOB column's 7. */
static bool has_one_meaning(const struct remote_scan *scan, size_t i, bool knows_all_uses)
{
	const struct remote_condition *c = &scan->shape.conditions[i];
	const struct remote_schema *schema = scan->shape.schema;

	if (c->column < 0 || c->column == schema->rowid_column)
		return true;
	if (c->is_in && remote_list_may_hide_collation(scan->table, c->column))
		return false;
	if (schema->columns[c->column].affinity == REMOTE_NUMERIC)
		return true;
	if (!knows_all_uses || (c->is_in && scan->query->traits.subquery_lists))
		return false;
	return ((scan->compared_as_number | (scan->compared_as_is & scan->compared_as_text)) >> i & 1) == 0;
}

void random_conditions_choose(struct remote_scan *scan, bool knows_all_uses)
{
	for (size_t i = 0; i < MIN(scan->shape.condition_count, CONDITIONS_MAX); i++) {
		const struct remote_condition *c = &scan->shape.conditions[i];

		if ((scan->random_conditions >> i & 1) == 0 || !can_search(scan, c) ||
		    !has_one_meaning(scan, i, knows_all_uses))
			continue;
		scan->random_searches |= 1u << i;
		if (remote_condition_is_range(c))
			add_bounds(scan, c->column);
	}
}

bool random_condition_is_search(const struct remote_scan *scan, size_t i)
{
	return i < CONDITIONS_MAX && (scan->random_searches >> i & 1) != 0;
}

bool random_condition_is_filter(const struct remote_scan *scan, size_t i)
{
	return i < CONDITIONS_MAX && ((scan->random_conditions & ~scan->random_searches) >> i & 1) != 0;
}

/* ---- comparing */

static size_t compared_length(const struct query_value *v, const char *collation)
{
	size_t len = v->data.len;

	while (sqlite3_stricmp(collation, "RTRIM") == 0 && len > 0 && v->data.bytes[len - 1] == ' ')
		len--;
	return len;
}

static int compare_bytes(const struct query_value *a, const struct query_value *b, const char *collation)
{
	const size_t a_len = compared_length(a, collation), b_len = compared_length(b, collation);
	const size_t len = MIN(a_len, b_len);
	int order = 0;

	if (len > 0)
		order = sqlite3_stricmp(collation, "NOCASE") == 0
			    ? sqlite3_strnicmp(a->data.bytes, b->data.bytes, (int)len)
			    : memcmp(a->data.bytes, b->data.bytes, len);
	return order != 0 ? order : (a_len > b_len) - (a_len < b_len);
}

static int compare(const struct query_value *a, const struct query_value *b, const char *collation)
{
	static const int ranks[] = {
	    [QUERY_NULL] = 0, [QUERY_INTEGER] = 1, [QUERY_REAL] = 1, [QUERY_TEXT] = 2, [QUERY_BLOB] = 3};
	long double x, y;

	if (ranks[a->type] != ranks[b->type] || a->type == QUERY_NULL)
		return ranks[a->type] - ranks[b->type];
	if (query_value_has_bytes(a))
		return compare_bytes(a, b, a->type == QUERY_TEXT ? collation : "BINARY");
	x = a->type == QUERY_INTEGER ? (long double)a->integer : a->real;
	y = b->type == QUERY_INTEGER ? (long double)b->integer : b->real;
	return (x > y) - (x < y);
}

static bool holds(const struct remote_condition *c, const struct query_value *value, const struct query_value *wanted,
		  const char *collation)
{
	const int order = compare(value, wanted, collation);

	if (value->type == QUERY_NULL && c->op != SQLITE_INDEX_CONSTRAINT_IS)
		return false;
	switch (c->op) {
	case SQLITE_INDEX_CONSTRAINT_LT:
		return order < 0;
	case SQLITE_INDEX_CONSTRAINT_LE:
		return order <= 0;
	case SQLITE_INDEX_CONSTRAINT_GT:
		return order > 0;
	case SQLITE_INDEX_CONSTRAINT_GE:
		return order >= 0;
	default:
		return order == 0;
	}
}

bool random_conditions_match(const struct remote_scan *scan, const struct remote_argument *arguments,
			     const struct query_value *row)
{
	for (size_t i = 0; i < scan->shape.condition_count; i++) {
		const struct remote_condition *c = &scan->shape.conditions[i];
		const char *collation = remote_condition_collation(&scan->shape, c);
		bool matches = !random_condition_is_search(scan, i);

		for (size_t k = 0; !matches && k < arguments[i].list_len; k++)
			matches = holds(c, &row[position_of(scan, c)], &arguments[i].list[k], collation);
		if (!matches)
			return false;
	}
	return true;
}
