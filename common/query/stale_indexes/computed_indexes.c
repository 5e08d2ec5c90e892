/* computed_indexes.c - see computed_indexes.h. */
#include "common/query/stale_indexes/computed_indexes.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/array.h"
#include "common/query/functions/functions.h"
#include "common/query/idempotency/receipts.h"
#include "common/sql/lexer.h"

#define CID_EXPRESSION (-2) /* in PRAGMA index_info */
#define HIDDEN_VIRTUAL 2    /* in PRAGMA table_xinfo */

struct scan {
	sqlite3 *db;
	int rc; /* the first error, after which no statement has rows */
	bool may_have_generated;
};

static sqlite3_stmt *prepare(struct scan *s, const char *format, const char *name)
{
	char *sql = sqlite3_mprintf(format, name);
	sqlite3_stmt *stmt = NULL;

	if (s->rc == SQLITE_OK)
		s->rc = sql != NULL ? sqlite3_prepare_v2(s->db, sql, -1, &stmt, NULL) : SQLITE_NOMEM;
	sqlite3_free(sql);
	return stmt;
}

static bool next_row(struct scan *s, sqlite3_stmt *stmt)
{
	int rc = s->rc == SQLITE_OK ? sqlite3_step(stmt) : s->rc;

	if (rc != SQLITE_ROW && rc != SQLITE_DONE)
		s->rc = rc;
	return rc == SQLITE_ROW;
}

static const char *text_of(struct scan *s, sqlite3_stmt *row, int column)
{
	const char *text = (const char *)sqlite3_column_text(row, column);

	if (text == NULL && sqlite3_errcode(s->db) == SQLITE_NOMEM)
		s->rc = SQLITE_NOMEM;
	return text != NULL ? text : "";
}

static bool has_keyword(const char *sql, const char *keyword)
{
	return strcasestr(sql, keyword) != NULL && sql_has_token(sql, sql + strlen(sql), keyword);
}

static bool is_virtual(struct scan *s, const char *table, int cid)
{
	sqlite3_stmt *columns = prepare(s, "PRAGMA main.table_xinfo(%Q)", table);
	bool found = false;

	while (!found && next_row(s, columns))
		found = sqlite3_column_int(columns, 0) == cid && sqlite3_column_int(columns, 6) == HIDDEN_VIRTUAL;
	sqlite3_finalize(columns);
	return found;
}

static bool has_computed_key(struct scan *s, const char *index, const char *table)
{
	sqlite3_stmt *keys = prepare(s, "PRAGMA main.index_info(%Q)", index);
	bool found = false;

	while (!found && next_row(s, keys)) {
		int cid = sqlite3_column_int(keys, 1);

		found = cid == CID_EXPRESSION || (s->may_have_generated && is_virtual(s, table, cid));
	}
	sqlite3_finalize(keys);
	return found;
}

static void add(struct scan *s, struct computed_indexes *list, const char *name, sqlite3_int64 root_page)
{
	struct computed_index x = {.root_page = root_page, .state = COMPUTED_UNRECORDED};
	sqlite3_stmt *row = NULL;
	const char *error = "";

	if (!ARRAY_RESERVE(list->items, list->capacity, list->count + 1)) {
		s->rc = SQLITE_NOMEM;
		return;
	}
	if (list->has_table)
		row = prepare(s, "SELECT libraries, error FROM main._grizzly_libraries WHERE name = %Q", name);
	if (row != NULL && next_row(s, row)) {
		error = text_of(s, row, 1);
		x.state = error[0] != '\0' ? COMPUTED_FAILED : COMPUTED_USABLE;
		if (strcmp(text_of(s, row, 0), functions_libraries().text) != 0)
			x.state = COMPUTED_FOREIGN;
	}
	x.name = strdup(name);
	x.error = strdup(error);
	sqlite3_finalize(row);
	if (x.name == NULL || x.error == NULL)
		s->rc = SQLITE_NOMEM;
	list->items[list->count++] = x;
	list->stale_count += x.state != COMPUTED_USABLE;
}

int computed_indexes_read(struct computed_indexes *list, sqlite3 *db)
{
	struct scan s = {.db = db};
	sqlite3_stmt *table = prepare(&s, "SELECT 1 FROM main.sqlite_schema WHERE name = %Q", "_grizzly_libraries");
	sqlite3_stmt *rows = prepare(&s,
				     "SELECT name, tbl_name, sql, rootpage, type = 'table' FROM main.sqlite_schema "
				     "WHERE rootpage > 0 AND instr(name, %Q) <> 1",
				     RECEIPTS_PREFIX);

	computed_indexes_fini(list);
	list->has_table = next_row(&s, table);
	while (next_row(&s, rows)) {
		const char *name = text_of(&s, rows, 0), *sql = text_of(&s, rows, 2);

		if (sqlite3_column_int(rows, 4)) /* a table precedes its indexes */
			s.may_have_generated = s.may_have_generated || has_keyword(sql, "AS");
		else if (has_keyword(sql, "WHERE") || has_computed_key(&s, name, text_of(&s, rows, 1)))
			add(&s, list, name, sqlite3_column_int64(rows, 3));
	}
	sqlite3_finalize(table);
	sqlite3_finalize(rows);
	if (s.rc != SQLITE_OK)
		computed_indexes_fini(list);
	return s.rc;
}

void computed_indexes_fini(struct computed_indexes *list)
{
	for (size_t i = 0; i < list->count; i++) {
		free(list->items[i].name);
		free(list->items[i].error);
	}
	free(list->items);
	*list = (struct computed_indexes){0};
}
