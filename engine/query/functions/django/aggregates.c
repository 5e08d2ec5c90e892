/* aggregates.c - any_value(), bit_and(), bit_or() and bit_xor(), also for windows: see django_functions.h. */
#include "engine/query/functions/django/django_priv.h"

/* ---- any_value() gives the first value, as Django's does. Once that has left a window's frame it gives the last one,
 * so that it never keeps more than two. */

struct any {
	int64_t count;
	sqlite3_value *first, *last; /* first is NULL after it has left */
};

static void any_add(sqlite3_context *context, int, sqlite3_value **argv)
{
	struct any *any = sqlite3_aggregate_context(context, sizeof(*any));
	sqlite3_value *copy = any != NULL ? sqlite3_value_dup(argv[0]) : NULL;

	if (copy == NULL) {
		sqlite3_result_error_nomem(context);
	} else if (any->count++ == 0) {
		any->first = copy;
	} else {
		sqlite3_value_free(any->last);
		any->last = copy;
	}
}

static void any_remove(sqlite3_context *context, int, sqlite3_value **)
{
	struct any *any = sqlite3_aggregate_context(context, 0);

	any->count--;
	sqlite3_value_free(any->first);
	any->first = NULL;
}

static void any_value(sqlite3_context *context)
{
	const struct any *any = sqlite3_aggregate_context(context, 0);

	if (any != NULL && any->count > 0)
		sqlite3_result_value(context, any->first != NULL ? any->first : any->last);
}

static void any_end(sqlite3_context *context)
{
	struct any *any = sqlite3_aggregate_context(context, 0);

	any_value(context);
	if (any != NULL) {
		sqlite3_value_free(any->first);
		sqlite3_value_free(any->last);
	}
}

/* ---- the bitwise aggregates count the values that have each bit, so that a value can be removed again */

enum bit_operator { BIT_AND, BIT_OR, BIT_XOR };

struct bits {
	int64_t count, ones[64];
};

static void bits_count(sqlite3_context *context, sqlite3_value *value, int change)
{
	struct bits *bits;

	if (sqlite3_value_type(value) == SQLITE_NULL)
		return;
	if ((bits = sqlite3_aggregate_context(context, sizeof(*bits))) == NULL) {
		sqlite3_result_error_nomem(context);
		return;
	}
	bits->count += change;
	for (uint64_t rest = (uint64_t)sqlite3_value_int64(value); rest != 0; rest &= rest - 1)
		bits->ones[__builtin_ctzll(rest)] += change;
}

static void bits_add(sqlite3_context *context, int, sqlite3_value **argv)
{
	bits_count(context, argv[0], 1);
}

static void bits_remove(sqlite3_context *context, int, sqlite3_value **argv)
{
	bits_count(context, argv[0], -1);
}

static void bits_value(sqlite3_context *context)
{
	const struct bits *bits = sqlite3_aggregate_context(context, 0);
	const int variant = function_variant(context);
	uint64_t result = 0;

	if (bits == NULL || bits->count == 0)
		return;
	for (int i = 0; i < 64; i++) {
		const int64_t ones = bits->ones[i];

		if (variant == BIT_AND ? ones == bits->count : variant == BIT_OR ? ones > 0 : ones % 2 == 1)
			result |= UINT64_C(1) << i;
	}
	sqlite3_result_int64(context, (int64_t)result);
}

const struct sql_function django_aggregates[] = {
    {"any_value", 1, any_add, .remove = any_remove, any_value, any_end},
    {"bit_and", 1, bits_add, BIT_AND, .remove = bits_remove, bits_value, bits_value},
    {"bit_or", 1, bits_add, BIT_OR, .remove = bits_remove, bits_value, bits_value},
    {"bit_xor", 1, bits_add, BIT_XOR, .remove = bits_remove, bits_value, bits_value},
    {0}};
