/* full_text_repair.c - see full_text_repair.h. */
#include "engine/query/stale_indexes/full_text_repair.h"

#include "common/base/log.h"
#include "common/sql/affinity.h"
#include "common/sql/module.h"
#include "common/sql/outline.h"
#include "engine/query/conn.h"

#define OLD_DIGITS    15
#define NEW_DIGITS    17
#define SEARCHES_MAX  10000 /* changed values whose spellings are looked up in one table */
#define TRIGRAM_BYTES 3
#define STALE         "an older SQLite has indexed its values"

struct repair {
	sqlite3 *db;
	const char *table;
	struct sql_module module;
	enum full_text_mode mode;
	unsigned searches;
	int rc;
};

/* ---- which version has written the index */

enum spelling { SPELLING_UNKNOWN, SPELLING_NEW, SPELLING_OLD };

/* A table with detail=none knows no phrases, and then counts as having the old one. */
static bool has_phrase(struct repair *r, const char *text, bool is_old)
{
	int rc = SQLITE_OK;
	const bool found = sql_query_int(
	    r->db, &rc, "SELECT 1 FROM main.\"%w\" WHERE \"%w\" MATCH '\"' || replace(%Q, '\"', ' ') || '\"'", r->table,
	    r->table, text);

	if (rc != SQLITE_OK && rc != SQLITE_ERROR)
		r->rc = rc;
	return rc == SQLITE_ERROR ? is_old : found;
}

/* Another value may have either text as its own, so finding both proves nothing. */
static enum spelling look_up(struct repair *r, const char *old_text, const char *new_text)
{
	const bool has_new = has_phrase(r, new_text, false);

	r->searches++;
	if (has_phrase(r, old_text, true))
		return has_new ? SPELLING_UNKNOWN : SPELLING_OLD;
	return has_new && r->mode != FULL_TEXT_REPAIR_MIXED ? SPELLING_NEW : SPELLING_UNKNOWN;
}

/* Whether a table of trigrams lacks the part of a value that follows a NUL. */
static bool lacks_rest(struct repair *r, const char *rest)
{
	if (strlen(rest) < TRIGRAM_BYTES)
		return false;
	r->searches++;
	return !has_phrase(r, rest, false);
}

/* The setting must not outlast the step, because FTS5 does not apply it everywhere. */
static bool step_with_old_digits(sqlite3 *db, struct sql_cursor *q)
{
	bool has_row;

	sql_check(q, sqlite3_db_config(db, SQLITE_DBCONFIG_FP_DIGITS, OLD_DIGITS, (int *)NULL));
	has_row = sql_next(q);
	return sql_check(q, sqlite3_db_config(db, SQLITE_DBCONFIG_FP_DIGITS, NEW_DIGITS, (int *)NULL)) && has_row;
}

/* Reads the texts as both versions spell them, which also covers the REALs inside a view or a virtual column. An
 * application may have indexed other words than these, so a changed text is looked up in the index. In a table that
 * stores its content, any such text counts as old, because an exact check follows. */
static enum spelling find_spelling(struct repair *r, const char *texts, const char *source)
{
	const bool has_trigrams = sql_has_word(r->module.arguments.p, r->module.arguments.end, "trigram");
	const bool is_own = !r->module.has_content_option;
	struct sql_cursor old = sql_open(r->db, "SELECT %s FROM main.\"%w\"", texts, source);
	struct sql_cursor new = sql_open(r->db, "SELECT %s FROM main.\"%w\"", texts, source);
	enum spelling found = SPELLING_UNKNOWN;

	while (found == SPELLING_UNKNOWN && r->rc == SQLITE_OK && r->searches < SEARCHES_MAX &&
	       step_with_old_digits(r->db, &old) && sql_next(&new))
		for (int i = 0; i < sqlite3_column_count(new.stmt) && found == SPELLING_UNKNOWN; i++) {
			const char *text = sql_text(&new, i);

			if (strcmp(sql_text(&old, i), text) != 0)
				found = is_own ? SPELLING_OLD : look_up(r, sql_text(&old, i), text);
			else if (has_trigrams && strlen(text) < (size_t)sqlite3_column_bytes(new.stmt, i) &&
				 (is_own || lacks_rest(r, text + strlen(text) + 1)))
				found = SPELLING_OLD;
		}
	sql_check(&new, sql_close(&old));
	/* With SQLITE_ERROR, the table lacks its content or its tokenizer, or a view cannot compute some row. */
	if (sql_close(&new) != SQLITE_ERROR && r->rc == SQLITE_OK)
		r->rc = new.rc;
	return found;
}

/* FTS5 has `column UNINDEXED`, and FTS4 has `notindexed=column`. */
static bool is_indexed(const struct sql_module *m, const char *column)
{
	for (struct sql_lexer list = m->arguments, item; sql_take_item(&list, &item);)
		if (sql_take_name(&item, column)
			? sql_take(&item, "UNINDEXED")
			: sql_take(&item, "notindexed") && sql_take_mark(&item, '=') && sql_take_name(&item, column))
			return false;
	return true;
}

/* content: the table or view that has the external content, or NULL. Its REAL columns may have lost all their rows. */
static bool has_old_content(struct repair *r, const char *content)
{
	struct sql_cursor columns =
	    sql_open(r->db,
		     "SELECT f.name, c.type FROM pragma_table_info(%Q, 'main') f "
		     "LEFT JOIN pragma_table_xinfo(%Q, 'main') c ON c.name = f.name COLLATE NOCASE",
		     r->table, content);
	sqlite3_str *texts = sqlite3_str_new(r->db);
	bool is_old = false;

	sqlite3_str_appendall(texts, "''");
	while (sql_next(&columns)) {
		if (!is_indexed(&r->module, sql_text(&columns, 0)))
			continue;
		sqlite3_str_appendf(texts, ", CAST(\"%w\" AS TEXT)", sql_text(&columns, 0));
		is_old |= r->mode == FULL_TEXT_REPAIR_MIXED && sql_affinity(sql_text(&columns, 1)) == SQL_AFFINITY_REAL;
	}
	sql_check(&columns, sqlite3_str_errcode(texts));
	if (sql_close(&columns) == SQLITE_OK)
		is_old = is_old || find_spelling(r, sqlite3_str_value(texts), r->table) == SPELLING_OLD;
	else if (columns.rc != SQLITE_ERROR)
		r->rc = columns.rc;
	sqlite3_free(sqlite3_str_finish(texts));
	return is_old && r->rc == SQLITE_OK;
}

/* A contentless table does not tell what it has indexed. Only the columns that its triggers name are known. */
static bool has_old_values_of_triggers(struct repair *r)
{
	struct sql_cursor q = sql_open(
	    r->db,
	    "SELECT t.sql, t.tbl_name, c.name, format('CAST(\"%%w\" AS TEXT)', c.name) "
	    "FROM main.sqlite_schema t, pragma_table_xinfo(t.tbl_name, 'main') c "
	    "WHERE t.type = 'trigger' AND t.tbl_name NOT IN (SELECT name FROM main.sqlite_schema WHERE type = 'view')");
	bool is_old = false;

	while (!is_old && r->rc == SQLITE_OK && sql_next(&q))
		is_old = sql_has_name(sql_text(&q, 0), r->table) && sql_has_name(sql_text(&q, 0), sql_text(&q, 2)) &&
			 find_spelling(r, sql_text(&q, 3), sql_text(&q, 1)) == SPELLING_OLD;
	if (sql_close(&q) != SQLITE_ERROR && r->rc == SQLITE_OK)
		r->rc = q.rc;
	return is_old;
}

/* ---- the repair */

static int run_command(const struct repair *r, const char *command)
{
	return sql_exec(r->db, "INSERT INTO main.\"%w\"(\"%w\") VALUES (%Q)", r->table, r->table, command);
}

static const char *rebuild(struct repair *r)
{
	int rc;

	if (r->mode == FULL_TEXT_CHECK)
		return STALE;
	log_info("rebuilding full-text table \"%s\" for SQLite %s", r->table, sqlite3_libversion());
	if ((rc = run_command(r, "rebuild")) == SQLITE_ERROR)
		return STALE ", and its content cannot be read";
	r->rc = rc;
	return NULL;
}

/* SQLite's own check is exact, but takes about as long as a rebuild. */
static const char *repair_own_content(struct repair *r)
{
	int rc;

	if (r->mode == FULL_TEXT_REPAIR && !has_old_content(r, NULL))
		return NULL;
	if (((rc = run_command(r, "integrity-check")) & 0xFF) == SQLITE_CORRUPT)
		return rebuild(r);
	r->rc = rc == SQLITE_ERROR ? SQLITE_OK : rc; /* Nobody can write a table that lacks its tokenizer. */
	return NULL;
}

/* An application may index only some rows of its content, so the others are taken out again after the rebuild. */
static const char *repair_external_content(struct repair *r)
{
	const char *obstacle = STALE ", and its content cannot be read";
	struct sql_cursor q;
	char *others;

	if (!sql_query_int(r->db, &r->rc, "SELECT 1 FROM main.sqlite_schema WHERE name = '%q_docsize'", r->table))
		return STALE ", and it does not record which rows";
	if (sql_query_int(r->db, &r->rc,
			  "SELECT 1 FROM main.\"%w_docsize\" WHERE rowid NOT IN (SELECT +rowid FROM main.\"%w\")",
			  r->table, r->table))
		return STALE ", and its content lacks rows";
	others = sql_query_text(r->db, &r->rc,
				"SELECT json_group_array(rowid) FROM main.\"%w\" "
				"WHERE +rowid NOT IN (SELECT rowid FROM main.\"%w_docsize\")",
				r->table, r->table);
	if (r->rc == SQLITE_ERROR) {
		r->rc = SQLITE_OK;
	} else if (r->rc == SQLITE_OK && (obstacle = rebuild(r)) == NULL && r->rc == SQLITE_OK) {
		q = sql_open(r->db, "DELETE FROM main.\"%w\" WHERE rowid IN (SELECT value FROM json_each(?))",
			     r->table);
		sql_bind_text(&q, others);
		r->rc = sql_run(&q);
	}
	sqlite3_free(others);
	return obstacle;
}

static const char *repair(struct repair *r)
{
	const char *obstacle = NULL;
	char *content = NULL;

	if (!r->module.has_content_option)
		obstacle = repair_own_content(r);
	else if (r->module.content.kind != SQL_TOKEN_END && (content = sql_token_name(&r->module.content)) == NULL)
		r->rc = SQLITE_NOMEM;
	else if (content == NULL || content[0] == '\0')
		obstacle = has_old_values_of_triggers(r) ? STALE ", and it has no content" : NULL;
	else if (has_old_content(r, content))
		obstacle = repair_external_content(r);
	sqlite3_free(content);
	return obstacle;
}

const char *full_text_repair(struct query_conn *c, const char *table, enum full_text_mode mode,
			     struct query_error *error)
{
	const enum authorizer_phase phase = c->authorizer.phase;
	struct repair r = {.db = c->db, .table = table, .mode = mode};
	const char *obstacle = NULL;
	char *create;

	c->authorizer.phase = AUTHORIZER_TRUSTED;
	create = sql_query_text(c->db, &r.rc, "SELECT sql FROM main.sqlite_schema WHERE type = 'table' AND name = %Q",
				table);
	if (create != NULL)
		r.module = sql_module_of(create);
	if (sql_module_is_full_text(&r.module))
		obstacle = repair(&r);
	if (r.rc != SQLITE_OK)
		conn_error(c, r.rc, error);
	sqlite3_free(create);
	c->authorizer.phase = phase;
	return r.rc == SQLITE_OK ? obstacle : NULL;
}
