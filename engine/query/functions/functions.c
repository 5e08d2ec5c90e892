/* functions.c - functions_install() of functions.h, generate_series() and printf(). */
#include "engine/query/functions/functions.h"

#define PCRE2_CODE_UNIT_WIDTH 8
#include <assert.h>
#include <gnu/libc-version.h>
#include <pcre2.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/utsname.h>

#include "common/zone/tzdata.h"
#include "engine/query/functions/builtins.h"
#include "engine/query/functions/django/django_functions.h"
#include "engine/query/functions/table_function.h"
#include "engine/query/functions/vector_index.h"

/* A missing stop is 2^32 - 1; a missing step, or 0, is 1. With a NULL there are no rows. A sum that overflows is a
 * real, and ends the series. */
static char *complete_series(void *arg, sqlite3 *db, sqlite3_value *const *values, sqlite3_str *select)
{
	(void)arg;
	(void)db;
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

/* Moves over a width or a precision, and over its argument if it is a star. Returns it as SQLite reads it. */
static int64_t take_size(const char **p, int *at, int argc, sqlite3_value **argv)
{
	uint32_t size = 0;

	if (**p == '*') {
		++*p;
		return ++*at < argc ? llabs(sqlite3_value_int(argv[*at])) & INT32_MAX : 0;
	}
	for (; **p >= '0' && **p <= '9'; ++*p)
		size = 10 * size + (uint32_t)(**p - '0');
	return size & INT32_MAX;
}

/* The sum of the precisions of %c. SQLite 3.40 repeats a character that often, even if the result is too long. */
static int64_t count_repetitions(const char *p, int argc, sqlite3_value **argv)
{
	int64_t count = 0;

	for (int at = 0; (p = strchr(p, '%')) != NULL; p++) {
		int64_t precision = 0;

		p += 1 + strspn(p + 1, "-+ #!0,");
		take_size(&p, &at, argc, argv);
		if (*p == '.') {
			p++;
			precision = take_size(&p, &at, argc, argv);
		}
		p += strspn(p, "l");
		if (*p == '\0' || strchr("dsgzqQwcouxXfeEGinpr%", *p) == NULL)
			break; /* SQLite stops here too */
		count += *p == 'c' ? precision : 0;
		at += *p != '%' && *p != 'n';
	}
	return count;
}

/* SQLite's own printf() answers NULL for a result beyond the limit of length, and so it does for an empty one. With a
 * character before the format only the first remains. */
static void format(sqlite3_context *context, int argc, sqlite3_value **argv)
{
	const unsigned char *text = argc > 0 ? sqlite3_value_text(argv[0]) : NULL;
	sqlite3_stmt *stmt;

	if (text == NULL)
		return;
	if (strchr((const char *)text, 'c') != NULL &&
	    count_repetitions((const char *)text, argc, argv) >
		sqlite3_limit(sqlite3_context_db_handle(context), SQLITE_LIMIT_LENGTH, -1)) {
		sqlite3_result_error_toobig(context);
		return;
	}
	if ((stmt = builtins_call(context, "printf", argc, argv)) == NULL)
		return;
	if (sqlite3_column_type(stmt, 0) != SQLITE_NULL) {
		sqlite3_result_value(context, sqlite3_column_value(stmt, 0));
	} else {
		sqlite3_reset(stmt);
		if (builtins_run(stmt, context,
				 sqlite3_bind_text(stmt, 1, sqlite3_mprintf(" %s", text), -1, sqlite3_free)) &&
		    sqlite3_column_type(stmt, 0) == SQLITE_NULL)
			sqlite3_result_error_toobig(context);
	}
	builtins_end(stmt);
}

int functions_install_list(sqlite3 *db, const struct sql_function *list, struct guard *guard)
{
	const int version = sqlite3_libversion_number();
	int rc = SQLITE_OK;

	for (const struct sql_function *f = list; f->name != NULL && rc == SQLITE_OK; f++) {
		struct builtins *b = NULL;

		if (version < f->exists_since || (f->native_since != 0 && version >= f->native_since))
			continue;
		if (f->uses_builtins && (b = sqlite3_malloc(sizeof(*b))) == NULL)
			return SQLITE_NOMEM;
		if (b != NULL)
			*b = (struct builtins){.guard = guard};
		rc = sqlite3_create_function_v2(db, f->name, f->argc, FUNCTIONS_FLAGS ^ f->toggled_flags,
						b != NULL ? (void *)b : guard, f->call, NULL, NULL,
						b != NULL ? builtins_free : NULL);
	}
	return rc;
}

struct library_versions functions_libraries(void)
{
	struct library_versions versions;
	char pcre[32] = "";

	pcre2_config(PCRE2_CONFIG_VERSION, pcre); /* a date follows the number */
	snprintf(versions.text, sizeof(versions.text), "SQLite %s, PCRE2 %.*s, glibc %s", sqlite3_libversion(),
		 (int)strcspn(pcre, " "), pcre, gnu_get_libc_version());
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
	static const struct sql_function formats[] = {
	    {"printf", -1, format, .uses_builtins = true}, {"format", -1, format, .uses_builtins = true}, {0}};
	const struct sql_function *lists[] = {formats,         functions_json,   functions_like,
					      functions_newer, functions_regexp, functions_vectors};
	struct guard *guard = options->guard;
	int rc = functions_install_text(db, guard);

	for (size_t i = 0; i < sizeof(lists) / sizeof(lists[0]) && rc == SQLITE_OK; i++)
		rc = functions_install_list(db, lists[i], guard);
	if (rc == SQLITE_OK)
		rc = functions_install_string_agg(db);
	if (rc == SQLITE_OK)
		rc = functions_install_dates(db);
	if (rc == SQLITE_OK)
		rc = django_functions_install(db, options);
	if (rc == SQLITE_OK)
		rc = vector_index_install(db, vectors);
	return rc == SQLITE_OK ? table_function_install(db, &series, NULL) : rc;
}
