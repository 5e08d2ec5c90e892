/* lock_clause.c - see lock_clause.h. */
#include "common/sql/lock_clause.h"

#include <assert.h>

#include "common/sql/outline.h"
#include "common/sql/statement_kind.h"

#define DEPTH_MAX 100 /* of parentheses around a clause */

/* p is after FOR. A comment is not skipped, because many of them inside a string would take quadratic time. */
static bool may_continue_clause(const char *p, const char *end)
{
	const char *next = sql_skip_white(p, end);

	if (end - next < 2)
		return false;
	return *next == '-' || *next == '/' ||
	       (next > p && (strncasecmp(next, "UP", 2) == 0 || strncasecmp(next, "NO", 2) == 0));
}

bool sql_may_have_lock_clause(const char *sql, const char *end)
{
	for (const char *letter = "Ff"; *letter != '\0'; letter++)
		for (const char *p = sql; (p = memchr(p, *letter, (size_t)(end - p))) != NULL && end - p > 3; p++)
			if ((p[1] | 0x20) == 'o' && (p[2] | 0x20) == 'r' && may_continue_clause(p + 3, end))
				return true;
	return false;
}

static bool take_names(struct sql_lexer *l, struct sql_lexer *names)
{
	struct sql_token name;

	names->p = l->p;
	do
		name = sql_token_take(l);
	while (sql_token_is_name(&name) && sql_take_mark(l, ','));
	names->end = name.end;
	return sql_token_is_name(&name);
}

static bool may_follow_clause(struct sql_lexer l)
{
	const bool is_upsert = sql_comes_next(l, "ON CONFLICT");
	const struct sql_token t = sql_token_take(&l);

	return is_upsert || t.kind == SQL_TOKEN_END || sql_token_is_mark(&t, ';') || sql_token_is_mark(&t, ')') ||
	       sql_token_is_any(&t, "LIMIT RETURNING");
}

/* l is after FOR. */
static bool read_clause(struct lock_clause *clause, struct sql_lexer l)
{
	if (!sql_take_keyword(&l, "UPDATE") && !sql_take_keyword(&l, "NO KEY UPDATE"))
		return false;
	if (sql_take_keyword(&l, "OF") && !take_names(&l, &clause->tables))
		return false;
	if (sql_take_keyword(&l, "NOWAIT"))
		clause->policy = LOCK_NOWAIT;
	else if (sql_take_keyword(&l, "SKIP LOCKED"))
		clause->policy = LOCK_SKIP;
	clause->text.end = l.p;
	return may_follow_clause(l);
}

static void find_clauses(struct lock_clauses *out, struct sql_lexer l)
{
	const char *selects[DEPTH_MAX] = {0}; /* the open one at each depth */
	struct sql_token t;
	size_t depth = 0;

	while (out->count < LOCK_CLAUSES_MAX && sql_token_next(&l, &t) && !sql_token_is_mark(&t, ';')) {
		struct lock_clause clause = {.text.p = t.start};

		depth += sql_token_is_mark(&t, '(');
		depth -= depth > 0 && sql_token_is_mark(&t, ')');
		if (depth >= DEPTH_MAX)
			continue;
		if (sql_token_is_mark(&t, '(')) {
			selects[depth] = NULL;
		} else if (selects[depth] == NULL) {
			selects[depth] = sql_token_is_word(&t, "SELECT") ? t.start : NULL;
		} else if (sql_token_is_word(&t, "FOR") && read_clause(&clause, l)) {
			clause.select = selects[depth];
			selects[depth] = NULL;
			out->at[out->count++] = clause;
			l.p = clause.text.end;
		}
	}
}

bool sql_find_lock_clauses(struct lock_clauses *out, const char *sql, const char *end)
{
	out->count = 0;
	if (sql_may_have_lock_clause(sql, end) && sql_is_read_or_dml(sql_kind_of(sql, end)))
		find_clauses(out, (struct sql_lexer){sql_skip_blank(sql, end), end});
	return out->count > 0;
}

const struct lock_clause *lock_clauses_find(const struct lock_clauses *all, enum lock_policy policy)
{
	for (size_t i = 0; i < all->count; i++)
		if (all->at[i].policy == policy)
			return &all->at[i];
	return NULL;
}

struct lock_clause lock_clauses_next(const struct lock_clauses *all)
{
	const struct lock_clause *skips = lock_clauses_find(all, LOCK_SKIP);

	assert(all->count > 0);
	return skips != NULL ? *skips : all->at[0];
}

bool lock_tables_are_outermost(struct sql_lexer tables, struct sql_lexer from)
{
	size_t count = 0;

	for (struct sql_token t; !clause_is_empty(tables) && sql_token_next(&tables, &t); sql_take_mark(&tables, ','))
		if (++count > SQL_JOIN_TABLES_MAX || !sql_from_has_alias(from, &t))
			return false;
	return count > 0;
}

void sql_put_without_locks(struct buf *out, const char *sql, const char *end)
{
	const size_t start = out->len;
	struct lock_clauses clauses;

	buf_put(out, sql, (size_t)(end - sql));
	if (buf_text(out) == NULL)
		return;
	sql_find_lock_clauses(&clauses, sql, end);
	for (const struct lock_clause *c = clauses.at; c < clauses.at + clauses.count; c++)
		memset(out->data + start + (c->text.p - sql), ' ', (size_t)(c->text.end - c->text.p));
}

void sql_uncomment_locks(char *sql, const char *end)
{
	static const char mark[] = "/*grizzly FOR ";
	struct sql_lexer l = {sql, end};
	struct sql_token t;

	while (sql_token_next(&l, &t)) {
		const char *open = sql_skip_white(l.p, end), *after;

		if ((size_t)(end - open) < strlen(mark) || memcmp(open, mark, strlen(mark)) != 0 ||
		    (after = sql_find_closer(open, end, "*/")) == NULL)
			continue;
		memset(sql + (open - sql), ' ', strcspn(mark, " "));
		memset(sql + (after - sql) - 2, ' ', 2);
		l.p = after;
	}
}

bool sql_spell_advisory_locks(struct buf *text, bool is_dml)
{
	struct sql_lexer l = {(char *)text->data, (char *)text->data + text->len};
	struct lock_clauses clauses;

	sql_uncomment_locks((char *)text->data, l.end);
	if (sql_find_lock_clauses(&clauses, l.p, l.end) || is_dml)
		return clauses.count > 0;
	for (struct sql_token t; sql_token_next(&l, &t) && !sql_token_is_mark(&t, ';');)
		text->len = (size_t)(t.end - (char *)text->data);
	buf_puts(text, " FOR UPDATE");
	return sql_find_lock_clauses(&clauses, (char *)text->data, (char *)text->data + text->len);
}
