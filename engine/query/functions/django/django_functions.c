/* django_functions.c - see django_functions.h and django_priv.h. */
#include "engine/query/functions/django/django_functions.h"

#include <stdarg.h>
#include <stdio.h>
#include <strings.h>

#include "engine/query/functions/django/django_priv.h"
#include "engine/query/functions/functions.h"
#include "engine/query/functions/sql_functions.h"

static const struct django_function *const lists[] = {django_aggregates, django_dates,     django_durations,
						      django_hashes,     django_numbers,   django_random,
						      django_strings,    django_variances, NULL};

static const struct django_function *function_of(sqlite3_context *context)
{
	const struct django_state *state = sqlite3_user_data(context);

	return state->function;
}

int django_variant(sqlite3_context *context)
{
	return function_of(context)->variant;
}

const char *django_text(sqlite3_value *value)
{
	const unsigned char *text = sqlite3_value_text(value);

	return text != NULL ? (const char *)text : "";
}

void django_fail(sqlite3_context *context, const char *format, ...)
{
	char text[320];
	const int len = snprintf(text, sizeof(text), "%s(): ", function_of(context)->name);
	va_list ap;

	va_start(ap, format);
	vsnprintf(text + len, sizeof(text) - (size_t)len, format, ap);
	va_end(ap);
	sqlite3_result_error(context, text, -1);
}

bool django_work(sqlite3_context *context, size_t steps)
{
	const struct django_state *state = sqlite3_user_data(context);

	if (guard_work(state->guard, steps))
		return true;
	sqlite3_result_error_code(context, SQLITE_INTERRUPT);
	return false;
}

static void call_scalar(sqlite3_context *context, int argc, sqlite3_value **argv)
{
	const struct django_function *f = function_of(context);
	size_t bytes = 0;

	for (int i = 0; i < argc; i++) {
		const int type = sqlite3_value_type(argv[i]);

		if (type == SQLITE_NULL && i < argc - f->zones)
			return;
		if (type == SQLITE_TEXT || type == SQLITE_BLOB)
			bytes += (size_t)sqlite3_value_bytes(argv[i]);
	}
	if (django_work(context, bytes))
		f->call(context, argc, argv);
}

static int install(sqlite3 *db, const struct django_function *f, const struct django_options *options)
{
	const int flags = sql_function_kind(f->name) != 0 ? FUNCTIONS_FLAGS & ~SQLITE_DETERMINISTIC : FUNCTIONS_FLAGS;
	struct django_state *state = sqlite3_malloc(sizeof(*state));

	if (state == NULL)
		return SQLITE_NOMEM;
	*state = (struct django_state){.guard = options->guard, .function = f, .tape = options->tape};
	if (f->end != NULL)
		return sqlite3_create_window_function(db, f->name, f->argc, flags, state, f->call, f->end, f->value,
						      f->remove, sqlite3_free);
	return sqlite3_create_function_v2(db, f->name, f->argc, flags, state, call_scalar, NULL, NULL, sqlite3_free);
}

int django_functions_install(sqlite3 *db, const struct django_options *options)
{
	int rc = SQLITE_OK;

	for (size_t i = 0; lists[i] != NULL; i++)
		for (const struct django_function *f = lists[i]; f->name != NULL && rc == SQLITE_OK; f++)
			if (options->is_taken == NULL || !options->is_taken(options->is_taken_arg, f->name))
				rc = install(db, f, options);
	return rc;
}

const struct django_function *django_function_find(const char *name)
{
	for (size_t i = 0; lists[i] != NULL; i++)
		for (const struct django_function *f = lists[i]; f->name != NULL; f++)
			if (strcasecmp(f->name, name) == 0)
				return f;
	return NULL;
}
