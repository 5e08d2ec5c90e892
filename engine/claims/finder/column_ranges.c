/* column_ranges.c - see row_values.h: converts a value as its column would, and finds the range that matches it. */
#include "engine/claims/finder/row_values.h"

#include <errno.h>
#include <math.h>
#include <stdlib.h>

#define NUMBER_SIZE   64
#define DECIMAL_ERROR 1e-13 /* relative: SQLite does not always find the REAL that is nearest to a text */
#define SPACES        " \t\n\v\f\r"

static bool is_whole_text(const char *text, const char *end)
{
	return end != text && end[strspn(end, SPACES)] == '\0';
}

static struct value_range range_of_decimal(enum comparison comparison, double real)
{
	const double error = fabs(real) < 0x1p53 && real == trunc(real) ? 0 : DECIMAL_ERROR;
	const struct query_value smaller = {.type = QUERY_REAL, .real = real * (1 - error)};
	const struct query_value larger = {.type = QUERY_REAL, .real = real * (1 + error)};
	const struct value_range other = value_range_of(comparison, &larger, COLLATION_BINARY);
	struct value_range range = value_range_of(comparison, &smaller, COLLATION_BINARY);

	value_range_widen(&range, &other);
	return range;
}

/* For a text in a numeric column, which SQLite converts if it spells a number. */
static struct value_range range_of_spelled(enum comparison comparison, const struct query_value *v,
					   enum collation collation)
{
	const size_t len = v->data.len < NUMBER_SIZE ? v->data.len : NUMBER_SIZE - 1;
	struct query_value number = {.type = QUERY_INTEGER};
	char text[NUMBER_SIZE] = "", *end;
	double real;

	if (len == 0 || strspn(memcpy(text, v->data.bytes, len), "0123456789+-.eE" SPACES) != len)
		return value_range_of(comparison, v, collation);
	if (len < v->data.len) /* It may be any value. */
		return value_range_of(comparison, v, COLLATION_UNKNOWN);
	errno = 0;
	number.integer = strtoll(text, &end, 10);
	if (errno == 0 && is_whole_text(text, end))
		return value_range_of(comparison, &number, collation);
	real = strtod(text, &end);
	return is_whole_text(text, end) ? range_of_decimal(comparison, real) : value_range_of(comparison, v, collation);
}

static struct query_value as_text(struct query_value v, char text[NUMBER_SIZE])
{
	if (v.type == QUERY_INTEGER)
		sqlite3_snprintf(NUMBER_SIZE, text, "%lld", (long long)v.integer);
	else
		sqlite3_snprintf(NUMBER_SIZE, text, "%!.17g", v.real);
	return (struct query_value){.type = QUERY_TEXT, .data = {text, strlen(text)}};
}

bool claim_compare(struct row_claim *c, const struct claim_table *t, int column, enum comparison comparison,
		   struct query_value v)
{
	const enum sql_affinity affinity = t->types[column].affinity;
	enum collation collation = t->types[column].collation;
	struct value_range range;
	char text[NUMBER_SIZE];

	if (affinity == SQL_AFFINITY_TEXT && (v.type == QUERY_INTEGER || v.type == QUERY_REAL))
		v = as_text(v, text);
	if (t->is_utf16 && collation == COLLATION_BINARY && comparison != COMPARE_EQUAL && comparison != COMPARE_ALIKE)
		collation = COLLATION_UNKNOWN;
	if (v.type == QUERY_TEXT && claim_column_is_numeric(t, column))
		range = range_of_spelled(comparison, &v, collation);
	else
		range = value_range_of(comparison, &v, collation);
	return row_claim_narrow(c, column, &range);
}
