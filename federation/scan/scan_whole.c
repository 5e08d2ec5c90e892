/*
 * scan_whole.c - see scan_whole.h.
 *
 * Rows are found by the hash of what the conditions with = or IS compare; SQLite then compares exactly. Equal values
 * have an equal hash whatever their type (1 = 1.0 = '01') and collation; a value for which that cannot be promised is
 * looked for in all rows.
 */
#include "federation/scan/scan_whole.h"

#include <ctype.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "common/partition/key.h"
#include "federation/scan/scan_range.h"

/* ---- hashing */

enum text_number { TEXT_NO_NUMBER, TEXT_INTEGER, TEXT_INEXACT_NUMBER };

/* The number that numeric affinity may make of a text. Only SQLite knows how it rounds an inexact one. */
static enum text_number number_in(const struct query_value *text, int64_t *integer)
{
	const unsigned char *bytes = (const unsigned char *)text->data.bytes;
	size_t at = 0, end = text->data.len > 0 ? strnlen(text->data.bytes, text->data.len) : 0;
	bool is_exact = end == text->data.len, has_digit = false;
	int sign = 1;

	while (at < end && isspace(bytes[at]))
		at++;
	while (at < end && isspace(bytes[end - 1]))
		end--;
	if (at < end && (bytes[at] == '-' || bytes[at] == '+'))
		sign = bytes[at++] == '-' ? -1 : 1;
	for (*integer = 0; at < end; at++) {
		if (isdigit(bytes[at])) {
			has_digit = true;
			is_exact = is_exact && !__builtin_mul_overflow(*integer, 10, integer) &&
				   !__builtin_add_overflow(*integer, sign * (bytes[at] - '0'), integer);
		} else if (bytes[at] == '.' ||
			   (has_digit && (tolower(bytes[at]) == 'e' || tolower(bytes[at - 1]) == 'e'))) {
			is_exact = false;
		} else {
			return TEXT_NO_NUMBER;
		}
	}
	return !has_digit ? TEXT_NO_NUMBER : is_exact ? TEXT_INTEGER : TEXT_INEXACT_NUMBER;
}

bool remote_text_may_be_number(const struct query_value *v)
{
	return v->type == QUERY_TEXT && number_in(v, &(int64_t){0}) != TEXT_NO_NUMBER;
}

bool remote_text_is_integer(const struct query_value *v)
{
	return v->type == QUERY_TEXT && number_in(v, &(int64_t){0}) == TEXT_INTEGER;
}

/* key_hash() unites an integer with an equal real, and the texts that any of SQLite's collations finds equal. */
static uint64_t hash_value(const struct query_value *v, const char *collation)
{
	struct query_value number = {.type = QUERY_INTEGER};

	if (v->type == QUERY_TEXT && number_in(v, &number.integer) == TEXT_INTEGER)
		return key_hash(&number);
	if (v->type == QUERY_TEXT && strcmp(collation, "BINARY") == 0)
		return XXH3_64bits(v->data.bytes, v->data.len);
	return key_hash(v);
}

/* No hash is known to unite the texts that an extension's collation treats as equal. */
static bool is_hashed(const struct remote_scan *scan, const struct remote_condition *c)
{
	const char *collation = remote_condition_collation(&scan->shape, c);

	return remote_condition_is_equality(c) && remote_known_collation(collation) != NULL &&
	       !extensions_replace_collation(scan->query->extensions, collation);
}

/* Adds the value that a condition compares to the hash. */
static uint32_t mix(uint32_t hash, const struct remote_scan *scan, const struct remote_condition *c,
		    const struct query_value *v)
{
	const char *collation = remote_condition_collation(&scan->shape, c);

	return (uint32_t)((hash ^ hash_value(v, collation)) * 0x9E3779B97F4A7C15u >> 32);
}

/* Of a row. False: a text that would be compared as a number stands where texts are none. */
static bool hash_row(struct remote_scan *scan, const struct query_value *values, uint32_t *hash)
{
	size_t i;

	*hash = 0;
	for (i = 0; i < scan->shape.condition_count; i++) {
		const struct remote_condition *c = &scan->shape.conditions[i];
		size_t column = c->column >= 0 ? (size_t)c->column : scan->shape.schema->column_count;
		const struct query_value *v;

		if (!is_hashed(scan, c))
			continue;
		v = &values[scan->position[column]];
		if (v->type == QUERY_TEXT && number_in(v, &(int64_t){0}) == TEXT_INEXACT_NUMBER) {
			scan->whole.has_inexact_numbers = true;
			if (c->column >= 0 && scan->shape.schema->columns[c->column].affinity == REMOTE_NUMERIC)
				return false;
		}
		*hash = mix(*hash, scan, c, v);
	}
	return true;
}

bool remote_scan_has_hashed(const struct remote_scan *scan)
{
	size_t i;

	for (i = 0; i < scan->shape.condition_count; i++)
		if (is_hashed(scan, &scan->shape.conditions[i]))
			return true;
	return false;
}

bool remote_scan_is_indexed(const struct remote_scan *scan)
{
	const struct remote_shape *shape = &scan->shape;
	size_t i;

	for (i = 0; i < shape->condition_count; i++) {
		const struct remote_condition *c = &shape->conditions[i];

		if (remote_condition_is_equality(c) && c->collation == NULL &&
		    (c->column < 0 || shape->schema->columns[c->column].indexed))
			return true;
	}
	return false;
}

/* ---- fetching */

enum query_code remote_whole_start(struct remote_scan *scan, struct remote_argument *fixed)
{
	row_index_free(scan->whole.index);
	free(scan->whole.sorted);
	free(scan->whole.fixed);
	scan->whole = (struct remote_whole){.rows = remote_result_start(scan, fixed, UINT64_MAX, true), .fixed = fixed};
	return scan->whole.rows != NULL ? QUERY_OK : scan->query->error.code;
}

enum query_code remote_whole_finish(struct remote_scan *scan)
{
	struct row_store *store = remote_result_store(scan->whole.rows);
	struct row_walk walk = {0};
	struct query_value *values;
	struct stored_row *row;
	bool ok = remote_scan_has_hashed(scan), has_memory;

	for (const struct query_value *next; !remote_result_has_ended(scan->whole.rows);)
		if (remote_result_next(scan->whole.rows, &next) != QUERY_OK)
			return scan->query->error.code;
	values = calloc(scan->shape.column_count, sizeof(*values));
	if (values == NULL)
		return remote_query_no_memory(scan->query);
	while (ok && (row = row_store_next(store, &walk)) != NULL) {
		row_store_values(store, row, values);
		ok = hash_row(scan, values, &row->hash);
	}
	has_memory = remote_scan_has_hashed(scan) || remote_range_sort(scan, store, values);
	free(values);
	if (!has_memory || (ok && row_index_create(&scan->whole.index, store) != DB_OK))
		return remote_query_no_memory(scan->query);
	return QUERY_OK;
}

static size_t bytes_of(const struct query_value *values, size_t count)
{
	size_t bytes = 0;

	for (const struct query_value *v = values; v < values + count; v++)
		bytes += v->type == QUERY_TEXT || v->type == QUERY_BLOB ? 1 + v->data.len : sizeof(v->integer);
	return bytes;
}

enum query_code remote_whole_try(struct remote_scan *scan, size_t bytes_max)
{
	struct remote_argument *fixed = calloc(scan->shape.condition_count, sizeof(*fixed));
	enum query_code code;
	size_t bytes = 0;

	if (fixed == NULL)
		return remote_query_no_memory(scan->query);
	for (size_t i = 0; i < scan->shape.condition_count; i++)
		fixed[i].skip = !remote_condition_is_unary(&scan->shape.conditions[i]);
	code = remote_whole_start(scan, fixed);
	while (code == QUERY_OK && bytes <= bytes_max && !remote_result_has_ended(scan->whole.rows)) {
		const struct query_value *row;

		code = remote_result_next(scan->whole.rows, &row);
		bytes += row != NULL ? bytes_of(row, scan->shape.column_count) : 0;
	}
	if (code == QUERY_OK && bytes <= bytes_max)
		code = remote_whole_finish(scan);
	if (code == QUERY_OK && scan->whole.index == NULL) {
		remote_result_discard(scan->whole.rows);
		free(scan->whole.fixed);
		scan->whole = (struct remote_whole){0};
	}
	return code;
}

/* ---- finding */

bool remote_whole_has(const struct remote_scan *scan, const struct remote_argument *arguments)
{
	const struct remote_argument *fixed = scan->whole.fixed;
	size_t i;

	for (i = 0; i < scan->shape.condition_count; i++)
		if (!fixed[i].skip && !remote_condition_is_unary(&scan->shape.conditions[i]) &&
		    (arguments[i].skip || !remote_values_are_same(&fixed[i].value, &arguments[i].value)))
			return false;
	return true;
}

/* Text affinity turns an infinity into a text that is no number. */
static bool is_finite_number(const struct query_value *v)
{
	return v->type == QUERY_INTEGER || (v->type == QUERY_REAL && isfinite(v->real));
}

bool remote_whole_find(const struct remote_scan *scan, const struct remote_argument *arguments,
		       const struct stored_row **row)
{
	uint32_t hash = 0;

	if (scan->whole.index == NULL)
		return false;
	for (size_t i = 0; i < scan->shape.condition_count; i++) {
		if (!is_hashed(scan, &scan->shape.conditions[i]))
			continue;
		if (arguments[i].skip && (!is_finite_number(&arguments[i].value) || scan->whole.has_inexact_numbers))
			return false;
		hash = mix(hash, scan, &scan->shape.conditions[i], &arguments[i].value);
	}
	*row = row_index_find(scan->whole.index, hash);
	return true;
}
