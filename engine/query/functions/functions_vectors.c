/* functions_vectors.c - libSQL's functions on vectors (vector.h): see functions.h. */
#include <stdio.h>

#include "engine/query/functions/functions.h"
#include "engine/query/functions/vector.h"

#define STEPS_OF_A_TEXT_ELEMENT 64

/* False: context has the error. */
static bool take(struct vector *v, sqlite3_context *context, sqlite3_value *value, bool text_as_doubles)
{
	const char *fault = vector_read(v, value, text_as_doubles);

	if (fault != NULL)
		sqlite3_result_error(context, fault, -1);
	else if (function_work(context, v->owned != NULL ? v->length * STEPS_OF_A_TEXT_ELEMENT : v->length / 8))
		return true;
	sqlite3_free(v->owned);
	return false;
}

static void convert(sqlite3_context *context, int, sqlite3_value **argv)
{
	const bool to_doubles = function_variant(context);
	struct vector v;
	void *blob;
	size_t len;

	if (!take(&v, context, argv[0], to_doubles))
		return;
	len = v.length * (to_doubles ? sizeof(double) : sizeof(float));
	blob = sqlite3_malloc64(len + 1);
	for (size_t i = 0; blob != NULL && i < v.length; i++) {
		if (to_doubles)
			((double *)blob)[i] = vector_element(&v, i);
		else
			((float *)blob)[i] = (float)vector_element(&v, i);
	}
	sqlite3_free(v.owned);
	if (blob == NULL) {
		sqlite3_result_error_nomem(context);
		return;
	}
	((char *)blob)[len] = VECTOR_DOUBLES;
	sqlite3_result_blob64(context, blob, len + to_doubles, sqlite3_free);
}

static void vector_extract(sqlite3_context *context, int, sqlite3_value **argv)
{
	sqlite3_str *text;
	struct vector v;

	if (!take(&v, context, argv[0], false))
		return;
	if (!function_work(context, v.length * STEPS_OF_A_TEXT_ELEMENT)) {
		sqlite3_free(v.owned);
		return;
	}
	text = sqlite3_str_new(sqlite3_context_db_handle(context));
	sqlite3_str_appendall(text, "[");
	for (size_t i = 0; i < v.length; i++)
		sqlite3_str_appendf(text, "%s%g", i > 0 ? "," : "", vector_element(&v, i));
	sqlite3_str_appendall(text, "]");
	sqlite3_free(v.owned);
	functions_result_str(context, text);
}

/* ---- distances */

static void kept_free(void *arg)
{
	sqlite3_free(((struct vector *)arg)->owned);
	sqlite3_free(arg);
}

/* A text that is constant is read once for all rows: SQLite keeps it. */
static bool take_argument(struct vector *v, sqlite3_context *context, sqlite3_value **argv, int i)
{
	const struct vector *kept = sqlite3_value_type(argv[i]) == SQLITE_TEXT ? sqlite3_get_auxdata(context, i) : NULL;

	if (kept == NULL)
		return take(v, context, argv[i], false);
	*v = *kept;
	v->owned = NULL;
	return true;
}

static void keep_argument(const struct vector *v, sqlite3_context *context, int i)
{
	struct vector *kept = v->owned != NULL ? sqlite3_malloc(sizeof(*kept)) : NULL;

	if (kept != NULL) {
		*kept = *v;
		sqlite3_set_auxdata(context, i, kept, kept_free);
	} else {
		sqlite3_free(v->owned);
	}
}

static void put_distance(sqlite3_context *context, const struct vector *a, const struct vector *b, bool by_cosine)
{
	char text[100];

	if (a->has_doubles != b->has_doubles) {
		sqlite3_result_error(context, "vector_distance: vectors must have the same type; a text has 32 bits",
				     -1);
	} else if (a->length != b->length) {
		snprintf(text, sizeof(text), "vector_distance: vectors must have the same length: %zu != %zu",
			 a->length, b->length);
		sqlite3_result_error(context, text, -1);
	} else {
		sqlite3_result_double(context, vector_distance(a, b, by_cosine)); /* NaN becomes NULL */
	}
}

/* The variant is whether it is the cosine distance. */
static void distance(sqlite3_context *context, int, sqlite3_value **argv)
{
	struct vector a, b;

	if (!take_argument(&a, context, argv, 0))
		return;
	if (take_argument(&b, context, argv, 1)) {
		put_distance(context, &a, &b, function_variant(context));
		keep_argument(&b, context, 1);
	}
	keep_argument(&a, context, 0);
}

const struct sql_function functions_vectors[] = {{"vector", 1, .call = convert},
						 {"vector32", 1, .call = convert},
						 {"vector64", 1, convert, .variant = true},
						 {"vector_extract", 1, .call = vector_extract},
						 {"vector_distance_cos", 2, distance, .variant = true},
						 {"vector_distance_l2", 2, .call = distance},
						 {0}};
