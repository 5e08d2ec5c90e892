/* django_functions.c - see django_functions.h and django_priv.h. */
#include "engine/query/functions/django/django_functions.h"

#include <stdarg.h>
#include <stdio.h>
#include <strings.h>

#include "engine/query/functions/django/django_priv.h"

static const struct sql_function *const lists[] = {django_aggregates, django_dates,     django_durations,
						   django_hashes,     django_numbers,   django_random,
						   django_strings,    django_variances, NULL};

const char *django_text(sqlite3_value *value)
{
	const unsigned char *text = sqlite3_value_text(value);

	return text != NULL ? (const char *)text : "";
}

void django_fail(sqlite3_context *context, const char *format, ...)
{
	char text[320];
	const int len = snprintf(text, sizeof(text), "%s(): ", function_state(context)->function->name);
	va_list ap;

	va_start(ap, format);
	vsnprintf(text + len, sizeof(text) - (size_t)len, format, ap);
	va_end(ap);
	sqlite3_result_error(context, text, -1);
}

static void call_scalar(sqlite3_context *context, int argc, sqlite3_value **argv)
{
	const struct sql_function *f = function_state(context)->function;
	size_t bytes = 0;

	for (int i = 0; i < argc; i++) {
		const int type = sqlite3_value_type(argv[i]);

		if (type == SQLITE_NULL && i < argc - f->zones)
			return;
		if (type == SQLITE_TEXT || type == SQLITE_BLOB)
			bytes += (size_t)sqlite3_value_bytes(argv[i]);
	}
	if (function_work(context, bytes))
		f->call(context, argc, argv);
}

int django_functions_install(sqlite3 *db, const struct django_options *options)
{
	int rc = SQLITE_OK;

	for (size_t i = 0; lists[i] != NULL; i++)
		for (const struct sql_function *f = lists[i]; f->name != NULL && rc == SQLITE_OK; f++)
			if (options->is_taken == NULL || !options->is_taken(options->is_taken_arg, f->name))
				rc = function_install(
				    db, (struct function_state){f, .guard = options->guard, .tape = options->tape},
				    f->end != NULL ? f->call : call_scalar);
	return rc;
}

const struct sql_function *django_function_find(const char *name)
{
	for (size_t i = 0; lists[i] != NULL; i++)
		for (const struct sql_function *f = lists[i]; f->name != NULL; f++)
			if (strcasecmp(f->name, name) == 0)
				return f;
	return NULL;
}
