/* new_tables.c - see new_tables.h. */
#include "engine/transaction/new_tables.h"

#include <sqlite3.h>

#include "common/base/words.h"
#include "common/sql/table_walk.h"
#include "engine/query/pragmas.h"

#define NAMES_BYTES_MAX 4096 /* Each statement searches them all. */

static bool is_new(const struct new_tables *t, const struct sql_token *name)
{
	for (const char *known = NULL; (known = names_next(&t->names, known)) != NULL;)
		if (sql_token_is_named(name, known))
			return true;
	return false;
}

static bool add(struct new_tables *t, const struct sql_token *token)
{
	char *name = sql_token_name(token);
	const bool fits = name != NULL && t->names.len + strlen(name) < NAMES_BYTES_MAX;

	if (fits)
		buf_put(&t->names, name, strlen(name) + 1);
	sqlite3_free(name);
	return fits && !t->names.failed;
}

/* Whether the name of a new table follows each occurrence of the keyword. */
static bool is_new_after(const struct new_tables *t, struct sql_lexer l, const char *keyword)
{
	struct sql_token token;

	while (sql_token_next(&l, &token))
		if (sql_token_is_word(&token, keyword) && !(sql_token_next(&l, &token) && is_new(t, &token)))
			return false;
	return true;
}

static bool uses_only_new(const struct new_tables *t, struct sql_lexer l)
{
	struct table_walk walk = {.lexer = l};
	struct sql_token name;
	bool only_new = true;

	while (only_new && table_walk_next(&walk, USE_READ | USE_WRITE, &name))
		only_new =
		    is_new(t, &name) || sql_token_is_any(&name, "sqlite_master sqlite_schema sqlite_temp_master");
	return table_walk_end(&walk) && only_new;
}

/* The result of DROP TABLE does not depend on the table's rows, so others may use them until the COMMIT. */
static bool replaces_table(struct new_tables *t, struct sql_lexer l)
{
	const struct sql_outline head = sql_outline_head(l.p, l.end);

	if (head.verb == VERB_DROP_TABLE)
		return true;
	if (head.verb != VERB_CREATE_TABLE || head.if_not_exists || head.selects)
		return false;
	return add(t, &head.name) && is_new_after(t, l, "REFERENCES");
}

static bool describes_schema(struct sql_lexer l)
{
	const struct pragma *pragma = sql_take(&l, "PRAGMA") ? pragma_take(&l) : NULL;

	return pragma != NULL && pragma->rule == PRAGMA_READS && strstr(pragma->name, "_check") == NULL;
}

static bool is_independent(struct new_tables *t, struct sql_lexer l, enum sql_kind kind)
{
	if (sql_is_read_or_dml(kind))
		return uses_only_new(t, l);
	if (kind == SQL_DDL)
		return replaces_table(t, l);
	if (kind == SQL_INDEX)
		return sql_comes_next(l, "CREATE") && is_new_after(t, l, "ON");
	return sql_is_control(kind) || describes_schema(l);
}

void new_tables_note(struct new_tables *t, const struct query_statement *s, enum sql_kind kind)
{
	const char *end = s->sql + s->sql_len;

	if (!t->needs_lock)
		t->needs_lock = !is_independent(t, (struct sql_lexer){sql_skip_blank(s->sql, end), end}, kind);
}

void new_tables_follow(struct new_tables *t, enum sql_kind kind, size_t depth)
{
	t->may_be_old |= kind == SQL_ROLLBACK_TO && depth <= t->ddl_depth;
	if (kind == SQL_DDL || depth < t->ddl_depth)
		t->ddl_depth = depth;
}

void new_tables_clear(struct new_tables *t)
{
	buf_fini(&t->names);
	*t = (struct new_tables){0};
}
