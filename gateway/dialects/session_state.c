/* session_state.c - see session_state.h. */
#include "gateway/dialects/session_state.h"

#include <assert.h>
#include <sqlite3.h>
#include <string.h>

#include "common/sql/outline.h"
#include "common/sql/statement_kind.h"
#include "common/sql/table_walk.h"
#include "engine/query/functions/sql_functions.h"
#include "engine/query/pragmas.h"

static size_t earlier(size_t a, size_t b)
{
	return a == 0 || (b != 0 && b < a) ? b : a;
}

/* ---- temporary objects */

static struct session_name *find_name(struct session_state *s, const struct sql_token *t)
{
	for (size_t i = 0; i < s->name_count; i++)
		if (sql_token_is_named(t, s->names[i].text))
			return &s->names[i];
	return NULL;
}

static void add_name(struct session_state *s, const struct sql_token *t, size_t entry)
{
	char *text;

	if (find_name(s, t) != NULL)
		return;
	if (s->name_count < SESSION_NAMES_MAX && (text = sql_token_name(t)) != NULL)
		s->names[s->name_count++] = (struct session_name){text, entry};
	else
		s->for_all = earlier(s->for_all, entry);
}

/* Only the entry that has created a table can end its name, because another one's DROP may fail. */
static void drop_name(struct session_state *s, const struct sql_token *t, size_t entry)
{
	struct session_name *name = find_name(s, t);

	if (name == NULL || name->entry != entry)
		return;
	sqlite3_free(name->text);
	*name = s->names[--s->name_count];
}

static void follow_ddl(struct session_state *s, struct sql_lexer l, size_t entry)
{
	const struct sql_outline o = sql_outline_head(l.p, l.end);

	if (o.verb == VERB_DROP_TABLE && (o.schema == NULL || strcmp(o.schema, "temp") == 0))
		drop_name(s, &o.name, entry);
	if (o.verb == VERB_RENAME_TABLE && find_name(s, &o.name) != NULL)
		add_name(s, &o.new_name, entry);
	if (!sql_comes_next(l, "CREATE") || o.schema == NULL || strcmp(o.schema, "temp") != 0)
		return;
	if (o.verb == VERB_CREATE_TRIGGER)
		s->for_writes = earlier(s->for_writes, entry);
	else
		add_name(s, &o.name, entry);
}

static size_t creator_of(struct session_state *s, const struct sql_token *t)
{
	const struct session_name *name = find_name(s, t);

	return name != NULL ? name->entry : 0;
}

static size_t find_creator_in_tokens(struct session_state *s, struct sql_lexer l)
{
	size_t creator = 0;

	for (struct sql_token t; sql_token_next(&l, &t);)
		creator = earlier(creator, creator_of(s, &t));
	return creator;
}

static size_t find_creator_in_tables(struct session_state *s, struct sql_lexer l)
{
	struct table_walk walk = {.lexer = l};
	size_t creator = 0;

	for (struct sql_token t; table_walk_next(&walk, USE_READ | USE_WRITE, &t);)
		creator = earlier(creator, creator_of(s, &t));
	if (walk.outer.failed)
		creator = find_creator_in_tokens(s, l);
	buf_fini(&walk.outer);
	return creator;
}

/* In a read or DML, a column or a value may have the name of a temporary object without needing it. */
static size_t find_creator(struct session_state *s, enum sql_kind kind, struct sql_lexer l)
{
	if (s->name_count == 0)
		return 0;
	if (!sql_is_read_or_dml(kind) || sql_comes_next(l, "EXPLAIN") || sql_has_word(l.p, l.end, "pragma_") ||
	    sql_has_word(l.p, l.end, "vector_top_k"))
		return find_creator_in_tokens(s, l);
	return find_creator_in_tables(s, l);
}

/* ---- statements */

/* defer_foreign_keys ends with each commit in SQLite too. */
static bool sets_switch(struct sql_lexer l)
{
	const struct pragma *pragma = sql_take(&l, "PRAGMA") ? pragma_take(&l) : NULL;

	return pragma != NULL && pragma->rule == PRAGMA_SWITCH && pragma->which != SWITCH_DEFER_FOREIGN_KEYS &&
	       sql_skip_blank(l.p, l.end) < l.end;
}

size_t session_state_follow(struct session_state *s, struct sql_lexer statement, bool may_write, size_t entry,
			    size_t needed)
{
	const enum sql_kind kind = sql_kind_of(statement.p, statement.end);

	assert(entry > 0);
	needed = earlier(needed, earlier(s->for_all, find_creator(s, kind, statement)));
	if (may_write || kind == SQL_PRAGMA)
		needed = earlier(needed, s->for_writes);
	if (s->for_total_changes != 0 && sql_has_word(statement.p, statement.end, "total_changes") &&
	    sql_text_calls(statement, CALLS_CHANGES))
		needed = earlier(needed, s->for_total_changes);

	if (sql_may_change_schema(kind))
		follow_ddl(s, statement, entry);
	else if (kind == SQL_PRAGMA && sets_switch(statement))
		s->for_writes = earlier(s->for_writes, entry);
	else if (may_write)
		s->for_total_changes = earlier(s->for_total_changes, entry);
	return needed;
}

void session_state_fini(struct session_state *s)
{
	for (size_t i = 0; i < s->name_count; i++)
		sqlite3_free(s->names[i].text);
}
