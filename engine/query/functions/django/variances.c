/*
 * variances.c - var_pop(), var_samp(), stddev_pop() and stddev_samp(), also for windows: see django_functions.h.
 *
 * The sums are exact and the result is rounded once, as in Python's module statistics. So it depends neither on the
 * order of the rows nor on values that have left a window's frame. A sum has about 4,300 bits at most.
 */
#include <float.h>
#include <math.h>
#include <openssl/bn.h>
#include <stdlib.h>

#include "common/base/buf.h"
#include "engine/query/functions/django/django_priv.h"

#define RESULT_BITS       58 /* about; more than a double has, so that the last bit can mark an inexact result */
#define STEPS_OF_A_VALUE  200
#define STEPS_OF_A_RESULT 5000

enum { OF_SAMPLE = 1, ROOT = 2 }; /* bits of the variant */

/* Each function that returns bool fails only for lack of memory. */
struct sums {
	int64_t count;
	int64_t infinite; /* of those values; they are not in the sums */
	int exponent;     /* the values are counted in units of 2^exponent; it only falls */
	bool has_failed;
	BN_CTX *pool; /* owns the numbers */
	BIGNUM *values, *squares;
	BIGNUM *a, *b, *c; /* scratch */
};

static bool set_integer(BIGNUM *out, int64_t value)
{
	uint8_t bytes[8];

	store_u64le(bytes, value < 0 ? -(uint64_t)value : (uint64_t)value);
	if (BN_lebin2bn(bytes, sizeof(bytes), out) == NULL)
		return false;
	BN_set_negative(out, value < 0);
	return true;
}

static bool start(struct sums *s)
{
	if ((s->pool = BN_CTX_new()) == NULL)
		return false;
	BN_CTX_start(s->pool);
	s->values = BN_CTX_get(s->pool);
	s->squares = BN_CTX_get(s->pool);
	s->a = BN_CTX_get(s->pool);
	s->b = BN_CTX_get(s->pool);
	s->c = BN_CTX_get(s->pool);
	return s->c != NULL; /* after one failure, all later calls fail */
}

/* Adds or removes the value mantissa * 2^exponent. */
static bool accumulate(struct sums *s, int64_t mantissa, int exponent, bool adds)
{
	int (*const apply)(BIGNUM *, const BIGNUM *, const BIGNUM *) = adds ? BN_add : BN_sub;

	if (exponent < s->exponent) {
		if (!BN_lshift(s->values, s->values, s->exponent - exponent) ||
		    !BN_lshift(s->squares, s->squares, 2 * (s->exponent - exponent)))
			return false;
		s->exponent = exponent;
	}
	return set_integer(s->a, mantissa) && BN_lshift(s->a, s->a, exponent - s->exponent) &&
	       apply(s->values, s->values, s->a) && BN_sqr(s->b, s->a, s->pool) && apply(s->squares, s->squares, s->b);
}

static bool count_value(struct sums *s, sqlite3_value *value, bool adds)
{
	const int change = adds ? 1 : -1;
	int64_t mantissa;
	int exponent;
	double real;

	s->count += change;
	if (sqlite3_value_numeric_type(value) == SQLITE_INTEGER)
		return accumulate(s, sqlite3_value_int64(value), 0, adds);
	real = sqlite3_value_double(value);
	if (!isfinite(real)) {
		s->infinite += change;
		return true;
	}
	mantissa = (int64_t)ldexp(frexp(real, &exponent), DBL_MANT_DIG);
	return accumulate(s, mantissa, exponent - DBL_MANT_DIG, adds);
}

static void update(sqlite3_context *context, sqlite3_value *value, bool adds)
{
	struct sums *s;

	if (sqlite3_value_type(value) == SQLITE_NULL || !function_work(context, STEPS_OF_A_VALUE))
		return;
	s = sqlite3_aggregate_context(context, sizeof(*s));
	if (s != NULL && !s->has_failed)
		s->has_failed = (s->pool == NULL && !start(s)) || !count_value(s, value, adds);
	if (s == NULL || s->has_failed)
		sqlite3_result_error_nomem(context);
}

static void add(sqlite3_context *context, int, sqlite3_value **argv)
{
	update(context, argv[0], true);
}

static void remove_value(sqlite3_context *context, int, sqlite3_value **argv)
{
	update(context, argv[0], false);
}

/* Makes a / b the variance: (count * squares - values^2) / (count * degrees). */
static bool set_fraction(struct sums *s, int64_t degrees)
{
	return set_integer(s->c, s->count) && BN_mul(s->a, s->c, s->squares, s->pool) &&
	       BN_sqr(s->b, s->values, s->pool) && BN_sub(s->a, s->a, s->b) && set_integer(s->b, degrees) &&
	       BN_mul(s->b, s->b, s->c, s->pool);
}

/* Finds the square root of c, rounded down, one bit at a time. */
static bool find_root(struct sums *s, int64_t *root, bool *is_exact)
{
	bool is_square = BN_is_zero(s->c);

	*root = 0;
	for (int bit = BN_num_bits(s->c) / 2; bit >= 0 && !is_square; bit--) {
		const int64_t guess = *root | INT64_C(1) << bit;

		if (!set_integer(s->a, guess) || !BN_sqr(s->b, s->a, s->pool))
			return false;
		if (BN_cmp(s->b, s->c) <= 0)
			*root = guess;
		is_square = BN_cmp(s->b, s->c) == 0;
	}
	*is_exact = *is_exact && is_square;
	return true;
}

/* Rounds a / b, or its square root, to the nearest double. */
static bool divide(struct sums *s, bool takes_root, double *result)
{
	const int power = takes_root ? 2 : 1;
	const int scale = RESULT_BITS - (BN_num_bits(s->a) - BN_num_bits(s->b)) / power;
	BIGNUM *scaled = scale >= 0 ? s->a : s->b;
	uint8_t bytes[8];
	int64_t digits;
	bool is_exact;

	if (!BN_lshift(scaled, scaled, power * abs(scale)) || !BN_div(s->c, s->a, s->a, s->b, s->pool))
		return false;
	is_exact = BN_is_zero(s->a);
	if (takes_root ? !find_root(s, &digits, &is_exact) : BN_bn2lebinpad(s->c, bytes, sizeof(bytes)) < 0)
		return false;
	if (!takes_root)
		digits = (int64_t)load_u64le(bytes);
	*result = ldexp((double)(digits | !is_exact), 2 * s->exponent / power - scale);
	return true;
}

static void current_value(sqlite3_context *context)
{
	struct sums *s = sqlite3_aggregate_context(context, 0);
	const int variant = function_variant(context);
	const int64_t degrees = s != NULL ? s->count - ((variant & OF_SAMPLE) != 0) : 0;
	double result;

	if (degrees <= 0 || s->infinite > 0 || !function_work(context, STEPS_OF_A_RESULT))
		return;
	if (!s->has_failed && set_fraction(s, degrees) && divide(s, (variant & ROOT) != 0, &result))
		sqlite3_result_double(context, result);
	else
		sqlite3_result_error_nomem(context);
}

static void end(sqlite3_context *context)
{
	struct sums *s = sqlite3_aggregate_context(context, 0);

	current_value(context);
	if (s != NULL && s->pool != NULL) {
		BN_CTX_end(s->pool);
		BN_CTX_free(s->pool);
	}
}

const struct sql_function django_variances[] = {
    {"var_pop", 1, add, 0, .remove = remove_value, current_value, end},
    {"var_samp", 1, add, OF_SAMPLE, .remove = remove_value, current_value, end},
    {"stddev_pop", 1, add, ROOT, .remove = remove_value, current_value, end},
    {"stddev_samp", 1, add, OF_SAMPLE | ROOT, .remove = remove_value, current_value, end},
    {0}};
