/* sql_functions.c - see sql_functions.h. */
#include "engine/query/functions/sql_functions.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "common/base/buf.h"
#include "common/sql/cursor.h"
#include "engine/query/functions/django/django_functions.h"

/* In the order of strcasecmp(). The functions of django_functions.h are allowed too. */
static const char *const allowed[] = {
    "->",
    "->>",
    "abs",
    "acos",
    "acosh",
    "affinity",
    "asin",
    "asinh",
    "atan",
    "atan2",
    "atanh",
    "avg",
    "bm25",
    "ceil",
    "ceiling",
    "changes",
    "char",
    "coalesce",
    "concat",
    "concat_ws",
    "cos",
    "cosh",
    "count",
    "cume_dist",
    "current_date",
    "current_time",
    "current_timestamp",
    "date",
    "datetime",
    "degrees",
    "dense_rank",
    "exp",
    "first_value",
    "floor",
    "format",
    "fts5",
    "fts5_get_locale",
    "fts5_insttoken",
    "fts5_locale",
    "fts5_source_id",
    "geopoly_area",
    "geopoly_bbox",
    "geopoly_blob",
    "geopoly_ccw",
    "geopoly_contains_point",
    "geopoly_debug",
    "geopoly_group_bbox",
    "geopoly_json",
    "geopoly_overlap",
    "geopoly_regular",
    "geopoly_svg",
    "geopoly_within",
    "geopoly_xform",
    "glob",
    "grizzly_id",
    "grizzly_id_taken",
    "grizzly_owns",
    "grizzly_pack",
    "grizzly_rowid",
    "group_concat",
    "hex",
    "highlight",
    "if",
    "ifnull",
    "iif",
    "instr",
    "json",
    "json_array",
    "json_array_insert",
    "json_array_length",
    "json_error_position",
    "json_extract",
    "json_group_array",
    "json_group_object",
    "json_insert",
    "json_object",
    "json_patch",
    "json_pretty",
    "json_quote",
    "json_remove",
    "json_replace",
    "json_set",
    "json_type",
    "json_valid",
    "jsonb",
    "jsonb_array",
    "jsonb_array_insert",
    "jsonb_extract",
    "jsonb_group_array",
    "jsonb_group_object",
    "jsonb_insert",
    "jsonb_object",
    "jsonb_patch",
    "jsonb_remove",
    "jsonb_replace",
    "jsonb_set",
    "julianday",
    "lag",
    "last_insert_rowid",
    "last_value",
    "lead",
    "length",
    "libsql_vector_idx",
    "like",
    "like_to_glob",
    "likelihood",
    "likely",
    "ln",
    "log",
    "log10",
    "log2",
    "lower",
    "ltrim",
    "match",
    "matchinfo",
    "max",
    "median",
    "min",
    "mod",
    "nth_value",
    "ntile",
    "nullif",
    "octet_length",
    "offsets",
    "optimize",
    "percent_rank",
    "percentile",
    "percentile_cont",
    "percentile_disc",
    "pi",
    "pow",
    "power",
    "printf",
    "quote",
    "radians",
    "random",
    "randomblob",
    "rank",
    "regexp",
    "regexpi",
    "replace",
    "round",
    "row_number",
    "rtreecheck",
    "rtreedepth",
    "rtreenode",
    "rtrim",
    "sign",
    "sin",
    "sinh",
    "snippet",
    "soundex",
    "sqrt",
    "strftime",
    "string_agg",
    "substr",
    "substring",
    "subtype",
    "sum",
    "tan",
    "tanh",
    "time",
    "timediff",
    "total",
    "total_changes",
    "trim",
    "trunc",
    "typeof",
    "unhex",
    "unicode",
    "unistr",
    "unistr_quote",
    "unixepoch",
    "unlikely",
    "upper",
    "vector",
    "vector32",
    "vector64",
    "vector_distance_cos",
    "vector_distance_l2",
    "vector_extract",
    "zeroblob",
};

static int compare(const void *name, const void *entry)
{
	return strcasecmp(name, *(const char *const *)entry);
}

bool sql_function_allowed(const char *name)
{
	/* Its own, for ALTER TABLE and the like: nobody else can call them. The rest with this beginning tell its
	 * version. */
	if (strncasecmp(name, "sqlite_", 7) == 0)
		return strcasecmp(name, "sqlite_log") != 0;
	return bsearch(name, allowed, sizeof(allowed) / sizeof(allowed[0]), sizeof(allowed[0]), compare) != NULL ||
	       django_function_find(name) != NULL;
}

static void refuse(sqlite3_context *context, int argc, sqlite3_value **argv)
{
	const char *name = sqlite3_user_data(context); /* NULL: there was no memory for it */
	char text[100];

	(void)argc;
	(void)argv;
	snprintf(text, sizeof(text), "%.60s() is not allowed", name != NULL ? name : "this function");
	sqlite3_result_error(context, text, -1);
}

/* Lists the functions that are not allowed: for each the number of arguments, then the name and a NUL. */
static int list_refused(sqlite3 *db, struct buf *out)
{
	enum { NAME = 0, ARGUMENTS = 4 }; /* columns */
	struct sql_cursor q = sql_open(db, "PRAGMA function_list");

	while (sql_next(&q)) {
		const char *name = sql_text(&q, NAME);
		int arguments = (int)sql_int(&q, ARGUMENTS);

		if (!sql_function_allowed(name)) {
			buf_put(out, &arguments, sizeof(arguments));
			buf_put(out, name, strlen(name) + 1);
		}
	}
	return sql_close(&q) == SQLITE_OK && out->failed ? SQLITE_NOMEM : q.rc;
}

int sql_functions_restrict(sqlite3 *db)
{
	/* So that a schema that names the function can be read; only a call of it fails. */
	const int flags = SQLITE_UTF8 | SQLITE_INNOCUOUS | SQLITE_DETERMINISTIC;
	struct buf refused = {0};
	int rc = list_refused(db, &refused);
	size_t at = 0;

	while (rc == SQLITE_OK && at < refused.len) {
		const char *name = (const char *)refused.data + at + sizeof(int);
		int arguments;

		memcpy(&arguments, refused.data + at, sizeof(arguments));
		rc = sqlite3_create_function_v2(db, name, arguments, flags, strdup(name), refuse, NULL, NULL, free);
		at += sizeof(arguments) + strlen(name) + 1;
	}
	buf_fini(&refused);
	return rc;
}
