/* statements.c - see statements.h. */
#include "shell/import/read/statements.h"

#include <sys/param.h>

#include "common/sql/copy_steps.h"
#include "common/sql/partition_alter.h"
#include "common/sql/splitter.h"
#include "engine/query/ddl/alter_column.h"

#define PARSED_BYTES_MAX ((size_t)128 << 10) /* the parse tree of a longer statement would need too much memory */

/* Leaves name empty if it has a schema before it, or is too long. */
static void take_name(struct sql_lexer *l, char name[STATEMENT_TABLE_SIZE])
{
	struct sql_token t = sql_token_take(l);

	if (sql_token_is_name(&t) && !sql_take_mark(l, '.') && t.end - t.start < STATEMENT_TABLE_SIZE)
		sql_unquote(name, t.start, t.end);
}

static bool is_bookkeeping(const char *name)
{
	return strcmp(name, BOOKMARK_TABLE) == 0 || strncmp(name, "_grizzly_", strlen("_grizzly_")) == 0;
}

/* Whether a statement that changes rows calls a function that tells of earlier statements. *selects: it has a SELECT. */
static bool uses_state(struct sql_lexer l, bool *selects)
{
	for (struct sql_token t; sql_token_next(&l, &t);) {
		if (t.kind != SQL_TOKEN_WORD)
			continue;
		*selects = *selects || sql_token_is_word(&t, "SELECT");
		if (sql_token_is_word(&t, "last_insert_rowid") ||
		    ((sql_token_is_word(&t, "changes") || sql_token_is_word(&t, "total_changes")) && l.end - l.p >= 2 &&
		     memcmp(l.p, "()", 2) == 0))
			return true;
	}
	return false;
}

static enum load_effect effect_of_dml(struct sql_lexer l, char table[STATEMENT_TABLE_SIZE])
{
	bool selects = false, deletes, inserts;

	if (uses_state(l, &selects))
		return EFFECT_STATEFUL;
	deletes = sql_take(&l, "DELETE FROM");
	inserts = sql_take(&l, "INSERT");
	if (!deletes && !inserts && !sql_take(&l, "REPLACE") && !sql_take(&l, "UPDATE"))
		return EFFECT_CHANGE;
	if (sql_take(&l, "OR")) {
		sql_token_take(&l); /* REPLACE, IGNORE or the like */
		inserts = false;
	}
	sql_take(&l, "INTO");
	if (inserts && !selects && (sql_take(&l, "sqlite_schema") || sql_take(&l, "sqlite_master")))
		return EFFECT_VIRTUAL_TABLE;
	take_name(&l, table);
	if (deletes)
		return strcasecmp(table, "sqlite_sequence") == 0 ? EFFECT_NONE : EFFECT_REMOVAL;
	if (!inserts || selects)
		return EFFECT_CHANGE;
	return is_bookkeeping(table) ? EFFECT_BOOKKEEPING : EFFECT_INSERT;
}

static enum load_effect effect_of_ddl(struct sql_lexer l, char table[STATEMENT_TABLE_SIZE], bool *may_exist)
{
	bool is_table = sql_take(&l, "CREATE TABLE");

	if (!is_table && sql_take(&l, "DROP")) {
		sql_token_take(&l); /* TABLE, INDEX, VIEW or TRIGGER */
		sql_take(&l, "IF EXISTS");
		take_name(&l, table);
		return EFFECT_REMOVAL;
	}
	if (!is_table && !sql_take(&l, "CREATE INDEX"))
		return sql_take(&l, "CREATE TEMP") || sql_take(&l, "CREATE TEMPORARY") ? EFFECT_STATEFUL : EFFECT_NONE;
	*may_exist = sql_take_keyword(&l, "IF NOT EXISTS");
	take_name(&l, table);
	return is_bookkeeping(table) && !*may_exist ? EFFECT_BOOKKEEPING : is_table ? EFFECT_CREATE_TABLE : EFFECT_NONE;
}

static enum load_effect effect_of(struct file_statement *st)
{
	const struct sql_lexer l = {st->sql, st->sql + st->len};
	const enum sql_kind kind = st->kind;

	st->table[0] = '\0';
	st->may_exist = false;
	if (kind == SQL_DML || kind == SQL_WITH)
		return effect_of_dml(l, st->table);
	if (kind == SQL_DDL || kind == SQL_INDEX)
		return effect_of_ddl(l, st->table, &st->may_exist);
	if (kind == SQL_SAVEPOINT || kind == SQL_RELEASE || kind == SQL_ROLLBACK_TO)
		return EFFECT_STATEFUL;
	return kind == SQL_ALTER && partition_alter_parse(NULL, l.p, l.end) == NULL ? EFFECT_REMOVAL : EFFECT_NONE;
}

/* Gets the text up to a statement's semicolon, or up to the file's end, into the window; returns its end. */
static const char *frame(struct text_stream *s, bool *has_semicolon, struct errmsg *em)
{
	struct splitter splitter = {0};
	size_t len;

	while ((len = splitter_scan(&splitter, s->p, s->end - s->p)) == 0 && !s->is_last)
		if (text_stream_more(s, em) != DB_OK)
			return NULL;
	*has_semicolon = len > 0;
	return len > 0 ? s->p + len : s->end;
}

static enum db_err check_comments(const struct text_stream *s, const char *end, struct tally *with_cr,
				  struct errmsg *em)
{
	const char *at = s->p;
	const enum sql_hidden hidden = sql_find_hidden(&at, end);
	const uint64_t line = s->line + text_stream_count_lines(s->p, at);

	if (hidden == SQL_HIDDEN_TEXT)
		tally_add(with_cr, line, at, end - at);
	if (hidden == SQL_HIDDEN_UNCLOSED)
		return stop_at_line(em, line, "this comment is never closed, and hides the statements after it");
	return hidden == SQL_HIDDEN_STATEMENTS ? stop_at_line(em, line, SQL_HIDDEN_MESSAGE) : DB_OK;
}

bool statements_next(struct text_stream *s, struct file_statement *out, struct errmsg *em)
{
	const char *end;

	do {
		if (em->err != DB_OK || (s->p == s->end && s->is_last) ||
		    (end = frame(s, &out->has_semicolon, em)) == NULL)
			return false;
		if ((!out->has_semicolon || memmem(s->p, end - s->p, "--", 2) != NULL) &&
		    check_comments(s, end, &out->comments_with_cr, em) != DB_OK)
			return false;
		text_stream_advance(s, sql_skip_blank(s->p, end));
	} while (s->p == end);
	out->sql = s->p;
	out->len = end - s->p;
	out->line = s->line;
	out->kind = sql_kind_of(out->sql, end);
	text_stream_advance(s, end);
	if (memchr(out->sql, '\0', out->len) != NULL)
		stop_at_line(em, out->line, "the statement has a NUL; remove it");
	else
		out->effect = effect_of(out);
	if (em->err == DB_OK && strncmp(out->table, PIECES_TABLE_PREFIX, strlen(PIECES_TABLE_PREFIX)) == 0)
		out->effect = EFFECT_NONE;
	return em->err == DB_OK;
}

const char *statements_syntax_error(sqlite3 *empty, const char *sql, size_t len)
{
	sqlite3_stmt *stmt = NULL;
	const char *message;

	if (len > PARSED_BYTES_MAX || sql_kind_of(sql, sql + len) == SQL_PRAGMA) /* preparing a PRAGMA executes it */
		return NULL;
	if (alter_column_end(sql_skip_blank(sql, sql + len), sql + len) != NULL ||
	    partition_alter_parse(NULL, sql_skip_blank(sql, sql + len), sql + len) != NULL ||
	    sqlite3_prepare_v2(empty, sql, (int)len, &stmt, NULL) == SQLITE_OK) {
		sqlite3_finalize(stmt);
		return NULL;
	}
	message = sqlite3_errmsg(empty);
	return strstr(message, "syntax error") != NULL || strstr(message, "incomplete input") != NULL ||
		       strstr(message, "unrecognized token") != NULL
		   ? message
		   : NULL;
}

bool statements_begin_here(const char *p, const char *end)
{
	sqlite3 *empty = NULL;
	bool is_valid, ends_line = false;
	size_t count = 0;

	end = p + MIN((size_t)(end - p), PARSED_BYTES_MAX);
	is_valid = memchr(p, ';', end - p) != NULL && sqlite3_open(":memory:", &empty) == SQLITE_OK;
	for (; is_valid && !ends_line && count < 3 && (p = sql_skip_blank(p, end)) < end; count++) {
		size_t len = splitter_scan(&(struct splitter){0}, p, end - p);

		is_valid = (len > 0 || count > 0) &&
			   statements_syntax_error(empty, p, len > 0 ? len : (size_t)(end - p)) == NULL;
		p = len > 0 ? p + len : end;
		ends_line = count == 0 && p < end && (*p == '\n' || *p == '\r');
	}
	sqlite3_close(empty);
	return is_valid && count > 0;
}

/* MySQL's tools escape each backslash and each double quote. False: the string is not theirs. */
static bool find_escape(const struct sql_token *t, bool has_backticks, bool *found)
{
	bool has_bare_quote = false;

	for (const char *p = t->start; p + 1 < t->end; p++) {
		has_bare_quote |= *p == '"';
		if (*p != '\\')
			continue;
		p++;
		if (strchr("0nrtbZ\"\\", *p) == NULL ||
		    (*p != '\\' && p - t->start == 4 && p[-2] == ':')) /* 'C:\new' */
			return false;
		*found |= has_backticks || *p == '"';
	}
	*found &= !has_bare_quote;
	return true;
}

bool statements_count_mysql_values(const struct file_statement *st, struct tally *values)
{
	struct sql_lexer l = {st->sql, st->sql + st->len};
	bool has_backticks = false;

	if (st->effect != EFFECT_INSERT && st->effect != EFFECT_CHANGE)
		return st->kind != SQL_PRAGMA && !sql_has_word(l.p, l.end, "AUTOINCREMENT");
	if (memchr(st->sql, '\\', st->len) == NULL && memmem(st->sql, st->len, "0x", 2) == NULL)
		return true;
	for (struct sql_token t; sql_token_next(&l, &t);) {
		bool differs = has_backticks && t.end - t.start > 2 && memcmp(t.start, "0x", 2) == 0;

		has_backticks |= *t.start == '`';
		if (sql_token_is_word(&t, "char") || sql_token_is_word(&t, "unistr") ||
		    (*t.start == '\'' && !find_escape(&t, has_backticks, &differs)))
			return false;
		if (differs)
			tally_add(values, st->line, t.start, t.end - t.start);
	}
	return true;
}

/* Moves to the first column that a CREATE TABLE or ALTER TABLE defines. False: there is none. */
static bool enter_columns(struct sql_lexer *l)
{
	for (struct sql_token t; sql_token_next(l, &t) && !sql_token_is_word(&t, "AS");)
		if (sql_token_is_mark(&t, '(') || sql_token_is_word(&t, "ADD"))
			return true;
	return false;
}

bool statements_find_serial(const struct file_statement *st, struct sql_token *column)
{
	struct sql_lexer l = {st->sql, st->sql + st->len};

	if ((st->effect != EFFECT_CREATE_TABLE && st->kind != SQL_ALTER) || !enter_columns(&l))
		return false;
	sql_take_keyword(&l, "COLUMN");
	for (bool has_more = true; has_more;) {
		bool is_type = !sql_comes_next(l, "CONSTRAINT");
		struct sql_token t = {0};

		*column = sql_token_take(&l);
		while (sql_token_next_outer(&l, &t) && !sql_token_is_mark(&t, ',') && !sql_token_is_mark(&t, ')')) {
			is_type = is_type && !sql_token_is_any(&t, "CONSTRAINT DEFAULT REFERENCES COLLATE");
			if (is_type && sql_token_is_any(&t, "serial smallserial bigserial serial2 serial4 serial8 "
							    "AUTO_INCREMENT IDENTITY"))
				return true;
		}
		has_more = sql_token_is_mark(&t, ',');
	}
	return false;
}

bool statements_turns_foreign_keys_off(const struct file_statement *st)
{
	struct sql_lexer l = {st->sql, st->sql + st->len};
	struct sql_token t;

	if (!sql_take_keyword(&l, "PRAGMA"))
		return false;
	t = sql_take_qualified(&l, &(struct sql_token){0});
	if (!sql_token_is_named(&t, "foreign_keys") || !(sql_take_mark(&l, '=') || sql_take_mark(&l, '(')))
		return false;
	return sql_take(&l, "off") || sql_take(&l, "no") || sql_take(&l, "false") ||
	       (sql_token_next(&l, &t) && t.kind == SQL_TOKEN_NUMBER && *t.start == '0');
}

bool statements_seems_cut_off(const struct file_statement *st)
{
	const char *end = st->sql + st->len, *last = end - 1;

	while (last > st->sql && (*last == ' ' || *last == '\t'))
		last--;
	if (*last != '\n' && *last != '\r')
		return st->kind != SQL_COMMIT;
	/* Its next line may have had a condition. */
	return (st->kind == SQL_DML || st->kind == SQL_WITH) && sql_has_token(st->sql, end, "UPDATE FROM");
}
