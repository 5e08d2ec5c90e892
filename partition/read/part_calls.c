/* part_calls.c - see part_calls.h. */
#include "partition/read/part_calls.h"

#include "common/sql/call_walk.h"
#include "common/sql/table_walk.h"
#include "engine/query/extensions.h"
#include "engine/query/repeatable.h"
#include "partition/read/read_cache.h"

/* SQLITE_ERROR means that the name is no view: it belongs to a CTE, or to a function that needs arguments. */
static unsigned explain_source(const struct select_context *context, struct sql_lexer name)
{
	char *sql = sqlite3_mprintf("SELECT * FROM %.*s", (int)(name.end - name.p), name.p);
	unsigned calls = 0;
	const int rc = sql != NULL ? sql_program_calls(context->db, context->extensions, sql, &calls) : SQLITE_NOMEM;

	sqlite3_free(sql);
	return rc == SQLITE_OK || rc == SQLITE_ERROR ? calls : CALLS_UNKNOWN;
}

static unsigned source_calls(const struct select_context *context, const struct sql_token *name)
{
	const struct read_cache_key key = {CACHED_CALLS, {name->start, name->end}};
	struct buf bytes = {0};
	unsigned calls;

	if (read_cache_find_bytes(context->cache, key, &bytes) && !bytes.failed) {
		memcpy(&calls, bytes.data, sizeof(calls));
	} else if ((calls = explain_source(context, key.text)) != CALLS_UNKNOWN) {
		buf_put(&bytes, &calls, sizeof(calls));
		read_cache_add_bytes(context->cache, key, &bytes);
	}
	buf_fini(&bytes);
	return calls;
}

static bool has_volatile_call(const struct extensions *extensions, struct sql_lexer text)
{
	struct call_walk calls = call_walk_of(text);
	bool found = false;

	for (struct sql_token t; !found && call_walk_next(&calls, &t);) {
		char *name = sql_token_name(&t);

		found = name == NULL || extensions_have_volatile(extensions, name);
		sqlite3_free(name);
	}
	return found;
}

bool part_calls(const struct select_context *context, struct sql_lexer part, unsigned kinds)
{
	struct table_walk walk = {.lexer = part};
	bool found =
	    sql_text_calls(part, kinds) || ((kinds & CALLS_VOLATILE) && has_volatile_call(context->extensions, part));

	for (struct sql_token name; !found && table_walk_next(&walk, USE_READ, &name);)
		found = source_calls(context, &name) & kinds;
	found |= walk.outer.failed;
	buf_fini(&walk.outer);
	return found;
}
