/* sql_functions.c - see sql_functions.h. */
#include "engine/query/functions/sql_functions.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "common/base/buf.h"
#include "common/sql/call_walk.h"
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

const struct marked_function sql_marked_functions[] = {
    {"changes", 0, CALLS_CHANGES},
    {"last_insert_rowid", 0, CALLS_LAST_ROWID},
    {"rand", 0, CALLS_RANDOM},
    {"random", 0, CALLS_RANDOM},
    {"randomblob", 1, CALLS_RANDOM},
    {"total_changes", 0, CALLS_CHANGES},
    {"uuidv4", 0, CALLS_RANDOM},
    {"uuidv7", 0, CALLS_RANDOM},
    {0},
};

unsigned sql_function_kind(const char *name)
{
	for (const struct marked_function *f = sql_marked_functions; f->name != NULL; f++)
		if ((*name | 0x20) == *f->name && strcasecmp(name, f->name) == 0)
			return f->kind;
	return 0;
}

static bool has_call(struct sql_lexer text, const char *function)
{
	struct call_walk calls = call_walk_of(text);

	for (struct sql_token name; call_walk_next(&calls, &name);)
		if (sql_token_is_named(&name, function))
			return true;
	return false;
}

/* This is much faster than reading the tokens. The name is in lower case. */
static bool has_name(struct sql_lexer text, const char *name)
{
	const char initials[] = {*name, (char)(*name & ~0x20)};
	const size_t len = strlen(name);

	for (size_t i = 0; i < sizeof(initials) && text.p != text.end; i++)
		for (const char *p = text.p; (p = memchr(p, initials[i], (size_t)(text.end - p))) != NULL; p++)
			if ((size_t)(text.end - p) >= len && strncasecmp(p, name, len) == 0)
				return true;
	return false;
}

bool sql_text_calls(struct sql_lexer text, unsigned kinds)
{
	for (const struct marked_function *f = sql_marked_functions; f->name != NULL; f++)
		if ((f->kind & kinds) && has_name(text, f->name) && has_call(text, f->name))
			return true;
	return false;
}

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

static void refuse(sqlite3_context *context, int, sqlite3_value **)
{
	const char *name = sqlite3_user_data(context); /* NULL: there was no memory for it */
	char text[100];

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
