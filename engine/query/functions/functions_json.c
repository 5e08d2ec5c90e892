/*
 * functions_json.c - json_patch() and jsonb_patch(), refused where SQLite's own would run for long: see functions.h.
 *
 * SQLite's json_patch() compares each key of one object with each key of the other; its other JSON functions take time
 * that grows with their arguments. Objects of sensible size are given to SQLite's own function.
 */
#include <stdio.h>
#include <string.h>

#include "common/json/framer.h"
#include "common/sql/cursor.h"
#include "common/sql/json_tables.h"
#include "engine/query/functions/functions.h"

#define KEY_PAIRS_MAX        ((uint64_t)1 << 24) /* 0.1 s, about */
#define BINARY_KEY_PAIRS_MAX ((uint64_t)1 << 30) /* a few seconds; programs may rely on more than the above */
#define STEPS_OF_A_PAIR      4

/* At least as many as the value has keys. */
static uint64_t estimate_keys(sqlite3_value *value)
{
	/* SQLite's binary form: a key and its value take at least two bytes. */
	const char *text = sqlite3_value_type(value) != SQLITE_BLOB ? (const char *)sqlite3_value_text(value) : NULL;
	const size_t len = (size_t)sqlite3_value_bytes(value);
	uint64_t count = 0;

	for (const char *at = text; at != NULL && (at = memchr(at, ':', len - (size_t)(at - text))) != NULL; at++)
		count++;
	return text != NULL ? count : len / 2;
}

/* Keys within arrays do not count, because an array is never merged. */
struct key_counts {
	uint64_t all;
	uint64_t widest; /* of one object */
};

/* Counts up to the end of the object that p is in, and returns the position after it. SQLite has limited the depth. */
static const char *count_members(const char *p, const char *end, struct key_counts *keys)
{
	uint64_t own = 0;

	while (p != NULL && p < end && *p != '}') {
		if (*p == '{')
			p = count_members(p + 1, end, keys);
		else if (*p == '"' || *p == '[')
			p = json_value_end(p, end);
		else
			own += *p++ == ':';
	}
	keys->all += own;
	keys->widest = own > keys->widest ? own : keys->widest;
	return p != NULL && p < end ? p + 1 : end;
}

/* Runs SELECT name(argv…) on a private connection, because a connection cannot reach a function that was replaced. NULL: context
 * has the error. */
static sqlite3_stmt *begin_call(sqlite3_context *context, const char *name, int argc, sqlite3_value **argv)
{
	struct function_state *s = function_state(context);
	int rc;

	if (s->private_db == NULL && sqlite3_open_v2(":memory:", &s->private_db,
						     SQLITE_OPEN_READWRITE | SQLITE_OPEN_NOMUTEX, NULL) != SQLITE_OK) {
		sqlite3_close(s->private_db);
		s->private_db = NULL;
		sqlite3_result_error_nomem(context);
		return NULL;
	}
	sqlite3_reset(s->private_stmt); /* returns an old step's error */
	sqlite3_limit(s->private_db, SQLITE_LIMIT_LENGTH,
		      sqlite3_limit(sqlite3_context_db_handle(context), SQLITE_LIMIT_LENGTH, -1));
	rc = sql_prepare(s->private_db, &s->private_stmt,
			 sqlite3_mprintf("SELECT %s(?%s)", name, argc > 1 ? ", ?" : ""));
	for (int i = 0; i < argc && rc == SQLITE_OK; i++)
		rc = sqlite3_bind_value(s->private_stmt, i + 1, argv[i]);
	if (rc == SQLITE_OK && (rc = sqlite3_step(s->private_stmt)) == SQLITE_ROW)
		return s->private_stmt;
	if (rc == SQLITE_NOMEM) {
		sqlite3_result_error_nomem(context);
	} else {
		sqlite3_result_error(context, sqlite3_errmsg(s->private_db), -1);
		sqlite3_result_error_code(context, rc);
	}
	return NULL;
}

/* Frees the copies of the arguments, which may be large. */
static void end_call(sqlite3_stmt *stmt)
{
	sqlite3_reset(stmt);
	sqlite3_clear_bindings(stmt);
}

/* SQLite's json() turns the binary form and JSON5 into plain JSON. False: context has the error. */
static bool count_keys(sqlite3_context *context, sqlite3_value *value, struct key_counts *keys)
{
	sqlite3_stmt *stmt = begin_call(context, "json", 1, &value);
	const char *text;

	if (stmt == NULL)
		return false;
	text = (const char *)sqlite3_column_text(stmt, 0);
	if (text != NULL)
		count_members(text, text + sqlite3_column_bytes(stmt, 0), keys);
	else
		sqlite3_result_error_nomem(context);
	end_call(stmt);
	return text != NULL;
}

/* The variant is whether the result is binary. */
static void patch(sqlite3_context *context, int, sqlite3_value **argv)
{
	const bool is_binary = function_variant(context);
	const char *name = function_state(context)->function->name;
	uint64_t pairs = estimate_keys(argv[0]) * estimate_keys(argv[1]);
	sqlite3_stmt *stmt;
	char message[80];

	if (pairs > KEY_PAIRS_MAX) {
		struct key_counts old = {0}, new = {0};

		if (!count_keys(context, argv[0], &old) || !count_keys(context, argv[1], &new))
			return;
		pairs = (is_binary ? old.widest : old.all) * new.all; /* A new key meets the keys of one old object. */
	}
	if (pairs > (is_binary ? BINARY_KEY_PAIRS_MAX : KEY_PAIRS_MAX)) {
		snprintf(message, sizeof(message), "%s(): both objects are too large to be merged; split the patch",
			 name);
		sqlite3_result_error(context, message, -1);
		sqlite3_result_error_code(context, SQLITE_TOOBIG);
		return;
	}
	if (!function_work(context, pairs * STEPS_OF_A_PAIR) || (stmt = begin_call(context, name, 2, argv)) == NULL)
		return;
	sqlite3_result_value(context, sqlite3_column_value(stmt, 0));
	if (sqlite3_column_type(stmt, 0) == SQLITE_TEXT)
		sqlite3_result_subtype(context, JSON_SUBTYPE);
	end_call(stmt);
}

const struct sql_function functions_json[] = {
    {"json_patch", 2, patch, .more_flags = SQLITE_RESULT_SUBTYPE}, {"jsonb_patch", 2, patch, .variant = true}, {0}};
