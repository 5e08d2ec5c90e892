/* functions.c - functions_install() of functions.h, and generate_series(). */
#include "engine/query/functions/functions.h"

#define PCRE2_CODE_UNIT_WIDTH 8
#include <assert.h>
#include <gnu/libc-version.h>
#include <pcre2.h>
#include <stdio.h>
#include <string.h>
#include <sys/utsname.h>

#include "common/zone/tzdata.h"
#include "engine/query/functions/django/django_functions.h"
#include "engine/query/functions/sql_functions.h"
#include "engine/query/functions/table_function.h"
#include "engine/query/functions/vector_index.h"

/* A missing stop is 2^32 - 1; a missing step, or 0, is 1. With a NULL there are no rows. A sum that overflows is a
 * real, and ends the series. */
static char *complete_series(void *, sqlite3 *, sqlite3_value *const *values, sqlite3_str *select)
{
	if (values[1] == NULL)
		return sqlite3_mprintf("first argument to \"generate_series()\" missing or unusable");
	sqlite3_str_appendf(
	    select,
	    "WITH RECURSIVE a(start, stop, step) AS (SELECT CAST(?2 AS INT), CAST(%s AS INT), "
	    "CAST(%s AS INT) + (CAST(%s AS INT) = 0)), "
	    "s(value, start, stop, step) AS (SELECT start, * FROM a "
	    "WHERE step > 0 AND start <= stop OR step < 0 AND start >= stop "
	    "UNION ALL SELECT value + step, start, stop, step FROM s WHERE typeof(value + step) = 'integer' "
	    "AND iif(step > 0, value + step <= stop, value + step >= stop)) SELECT value, * FROM s",
	    values[2] != NULL ? "?3" : "4294967295", values[3] != NULL ? "?4" : "1", values[3] != NULL ? "?4" : "1");
	return NULL;
}

void functions_result_str(sqlite3_context *context, sqlite3_str *text)
{
	int rc = sqlite3_str_errcode(text), len = sqlite3_str_length(text);
	char *bytes = sqlite3_str_finish(text);

	if (rc == SQLITE_TOOBIG)
		sqlite3_result_error_toobig(context);
	else if (rc != SQLITE_OK)
		sqlite3_result_error_nomem(context);
	else
		sqlite3_result_text(context, len > 0 ? bytes : "", len, SQLITE_TRANSIENT);
	sqlite3_free(bytes);
}

bool function_work(sqlite3_context *context, size_t steps)
{
	if (guard_work(function_state(context)->guard, steps))
		return true;
	sqlite3_result_error_code(context, SQLITE_INTERRUPT);
	return false;
}

static void state_free(void *arg)
{
	struct function_state *state = arg;

	sqlite3_finalize(state->private_stmt); /* returns an old step's error */
	sqlite3_close(state->private_db);
	sqlite3_free(state);
}

int function_install(sqlite3 *db, struct function_state state, sql_function_call *call)
{
	const struct sql_function *f = state.function;
	struct function_state *copy = sqlite3_malloc(sizeof(*copy));
	int flags = FUNCTIONS_FLAGS | f->more_flags;

	if (copy == NULL)
		return SQLITE_NOMEM;
	*copy = state;
	if (sql_function_kind(f->name) != 0)
		flags &= ~SQLITE_DETERMINISTIC;
	if (f->end != NULL)
		return sqlite3_create_window_function(db, f->name, f->argc, flags, copy, call, f->end, f->value,
						      f->remove, state_free);
	return sqlite3_create_function_v2(db, f->name, f->argc, flags, copy, call, NULL, NULL, state_free);
}

int functions_install_list(sqlite3 *db, const struct sql_function *list, struct guard *guard)
{
	int rc = SQLITE_OK;

	for (const struct sql_function *f = list; f->name != NULL && rc == SQLITE_OK; f++)
		rc = function_install(db, (struct function_state){f, .guard = guard}, f->call);
	return rc;
}

struct library_versions functions_libraries(void)
{
	struct library_versions versions;
	char pcre[32] = "";

	pcre2_config(PCRE2_CONFIG_VERSION, pcre); /* a date follows the number */
	snprintf(versions.text, sizeof(versions.text), "SQLite %s, PCRE2 %.*s, glibc %s, functions 3",
		 sqlite3_libversion(), (int)strcspn(pcre, " "), pcre, gnu_get_libc_version());
	return versions;
}

struct library_versions functions_libraries_with_zones(void)
{
	struct library_versions versions = functions_libraries();
	const size_t len = strlen(versions.text);

	snprintf(versions.text + len, sizeof(versions.text) - len, ", tzdata %s", tzdata_version());
	return versions;
}

struct library_versions functions_architecture(void)
{
	struct library_versions architecture;
	struct utsname system;
	const int rc = uname(&system);

	assert(rc == 0);
	snprintf(architecture.text, sizeof(architecture.text), "%s", system.machine);
	return architecture;
}

int functions_install(sqlite3 *db, const struct django_options *options, struct vector_check *vectors)
{
	static const struct table_function series = {
	    "generate_series", "(value, start HIDDEN, stop HIDDEN, step HIDDEN)", 0xE, 0, "", complete_series};
	const struct sql_function *lists[] = {functions_text, functions_json, functions_like, functions_regexp,
					      functions_vectors};
	struct guard *guard = options->guard;
	int rc = SQLITE_OK;

	for (size_t i = 0; i < sizeof(lists) / sizeof(lists[0]) && rc == SQLITE_OK; i++)
		rc = functions_install_list(db, lists[i], guard);
	if (rc == SQLITE_OK)
		rc = django_functions_install(db, options);
	if (rc == SQLITE_OK)
		rc = vector_index_install(db, vectors);
	return rc == SQLITE_OK ? table_function_install(db, &series, NULL) : rc;
}
