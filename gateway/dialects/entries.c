/*
 * entries.c - see entries.h.
 *
 * Each element of /query's "statements" holds one statement, so an entry with several is split. One that has
 * parameters for the whole text is not; it works when it is alone, as "sql".
 */
#include "gateway/dialects/entries.h"

#include "common/sql/lock_clause.h"
#include "common/sql/outline.h"
#include "common/sql/splitter.h"
#include "common/sql/statement_kind.h"
#include "common/sql/table_refs.h"
#include "engine/query/functions/sql_functions.h"

#define BLANK_STAND_IN "SELECT 1 WHERE 0"

struct entry {
	size_t text_from, text_to; /* without the comma behind it */
	size_t first_statement, last_statement;
	size_t needed; /* see session_state_follow() */
	bool is_split, drops_table;
	enum entry_kind kind;
};

static struct entry entry_at(const struct entries *e, size_t i)
{
	return ((const struct entry *)(const void *)e->index.data)[i];
}

void entries_fini(struct entries *e)
{
	buf_fini(&e->text);
	buf_fini(&e->index);
	session_state_fini(&e->session);
}

/* ---- the SQL text */

/* The two words count even as names, because programs may rely on such a request being atomic. */
static bool shares_state(enum sql_kind kind, const char *sql, const char *end)
{
	if (kind == SQL_PRAGMA)
		return memchr(sql, '=', (size_t)(end - sql)) != NULL || sql_has_word(sql, end, "foreign_keys");
	if (sql_is_control(kind) || sql_has_word(sql, end, "last_insert_rowid"))
		return true;
	return sql_has_word(sql, end, "changes") &&
	       (sql_has_word(sql, end, "changes(") || sql_text_calls((struct sql_lexer){sql, end}, CALLS_CHANGES));
}

static bool may_write(enum sql_kind kind, const char *sql, const char *end)
{
	if (kind == SQL_PRAGMA)
		return memchr(sql, '=', (size_t)(end - sql)) != NULL;
	if (kind == SQL_WITH)
		return sql_main_kind_of(sql, end) != SQL_READ ||
		       sql_find_lock_clauses(&(struct lock_clauses){0}, sql, end);
	return kind != SQL_READ;
}

/* ---- the list */

/* At most one of whole and dealt is not NULL. */
static void put_element(struct buf *out, const char *sql, const char *end, const struct buf *whole,
			struct rqlite_params *dealt)
{
	buf_puts(out, "{\"sql\":");
	json_put_string(out, sql, (size_t)(end - sql));
	if (whole != NULL) {
		buf_puts(out, ",\"params\":");
		buf_put(out, whole->data, whole->len);
	}
	if (dealt != NULL)
		rqlite_params_put(dealt, out, sql, end);
	buf_puts(out, "},");
}

void entries_add(struct entries *e, const char *sql, size_t len, const struct buf *whole, struct rqlite_params *dealt)
{
	struct entry entry = {.text_from = e->text.len, .first_statement = e->statement_count, .kind = ENTRY_READS};
	const char *end = sql + len, *p = sql_skip_blank(sql, end);

	if (p == end && len > 0 && e->keeps_blank) {
		p = sql = BLANK_STAND_IN;
		end = sql + strlen(sql);
		entry.kind = ENTRY_BLANK;
	}
	while (p < end && e->statement_count <= e->statements_max) {
		const char *behind = sql_statement_end(p, end);
		enum sql_kind kind = sql_kind_of(p, behind);
		const bool writes = may_write(kind, p, behind);

		if (whole == NULL)
			put_element(&e->text, p, behind, NULL, dealt);
		e->share_state = e->share_state || shares_state(kind, p, behind);
		entry.needed = session_state_follow(&e->session, (struct sql_lexer){p, behind}, writes, e->count + 1,
						    entry.needed);
		if (writes)
			entry.kind = ENTRY_MAY_WRITE;
		entry.drops_table |= kind == SQL_DDL && sql_outline_head(p, behind).verb == VERB_DROP_TABLE;
		entry.last_statement = e->statement_count++;
		p = sql_skip_blank(behind, end);
	}
	if (e->statement_count == entry.first_statement)
		return;
	if (whole != NULL)
		put_element(&e->text, sql, end, whole, NULL);
	e->name_other_clusters = e->name_other_clusters || sql_has_ref(sql, end);
	e->has_quoted_ref = e->has_quoted_ref || sql_has_quoted_ref(sql, end);
	e->may_write = e->may_write || entry.kind == ENTRY_MAY_WRITE;
	entry.text_to = e->text.len - 1;
	entry.is_split = whole == NULL && entry.last_statement > entry.first_statement;
	buf_put(&e->index, &entry, sizeof(entry));
	e->count++;
}

enum query_code entries_check(const struct entries *e, const struct json_error *json, struct query_error *error)
{
	if (e->text.failed || e->index.failed || (json != NULL && json->err == DB_NOMEM))
		return query_error_set(error, QUERY_INTERNAL, "out of memory");
	if (json != NULL && json->err != DB_OK)
		return query_error_set(error, QUERY_BAD_REQUEST, "invalid body at line %u, column %u: %s", json->line,
				       json->column, json->text);
	if (e->statement_count > e->statements_max)
		return query_error_set(error, QUERY_TOO_LARGE,
				       "the request has more than %zu statements (query.statements_max)",
				       e->statements_max);
	if (e->count == 0 && !e->may_be_empty)
		return query_error_set(error, QUERY_BAD_REQUEST, "the request has no statement");
	return QUERY_OK;
}

void entries_put_query(const struct entries *e, struct buf *body, size_t first, size_t end)
{
	size_t from = entry_at(e, first).text_from, len = entry_at(e, end - 1).text_to - from;

	if (end - first == 1 && !entry_at(e, first).is_split) {
		buf_put(body, e->text.data + from, len - 1);
		return;
	}
	buf_puts(body, "{\"statements\":[");
	buf_put(body, e->text.data + from, len);
	buf_put_u8(body, ']');
}

size_t entries_last_statement(const struct entries *e, size_t first, size_t entry)
{
	return entry_at(e, entry).last_statement - entry_at(e, first).first_statement;
}

size_t entries_find_drop(const struct entries *e, size_t first, size_t end)
{
	while (first < end && !entry_at(e, first).drops_table)
		first++;
	return first;
}

size_t entries_find_stateless(const struct entries *e, size_t first, size_t end)
{
	size_t i = first;

	while (i < end && (entry_at(e, i).needed == 0 || entry_at(e, i).needed > first))
		i++;
	return i;
}

enum entry_kind entries_kind(const struct entries *e, size_t entry)
{
	return entry_at(e, entry).kind;
}
