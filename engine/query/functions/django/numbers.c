/* numbers.c - cot() and bitxor(): see django_functions.h. */
#include <math.h>

#include "engine/query/functions/django/django_priv.h"

/* An argument that is not a number gives NULL, as in SQLite's tan(). */
static void cotangent(sqlite3_context *context, int, sqlite3_value **argv)
{
	const int type = sqlite3_value_numeric_type(argv[0]);
	const double tangent = tan(sqlite3_value_double(argv[0]));

	if (type != SQLITE_INTEGER && type != SQLITE_FLOAT)
		return;
	if (tangent == 0)
		django_fail(context, "division by zero");
	else
		sqlite3_result_double(context, 1 / tangent);
}

static void exclusive_or(sqlite3_context *context, int, sqlite3_value **argv)
{
	sqlite3_result_int64(context, sqlite3_value_int64(argv[0]) ^ sqlite3_value_int64(argv[1]));
}

const struct sql_function django_numbers[] = {{"cot", 1, .call = cotangent}, {"bitxor", 2, .call = exclusive_or}, {0}};
