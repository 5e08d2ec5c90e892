/* sqlite_check.c - see sqlite_check.h. */
#include "supervisor/backup/sqlite_check.h"

#include <stdbool.h>
#include <string.h>

#include "common/query/functions/functions.h"
#include "common/query/stale_indexes/computed_indexes.h"

enum db_err sqlite_file_open(struct sqlite_file *f, const char *path, bool writes,
			     const struct config_extensions *names, struct errmsg *em)
{
	enum db_err err = extensions_open(&f->extensions, names, em);

	if (err != DB_OK)
		return err;
	if (sqlite3_open_v2(path, &f->db, writes ? SQLITE_OPEN_READWRITE : SQLITE_OPEN_READONLY, NULL) == SQLITE_OK &&
	    functions_install(f->db, NULL, NULL) == SQLITE_OK)
		return extensions_load(f->extensions, f->db, em);
	return errmsg_set(em, DB_INVALID, "SQLite: %s", f->db == NULL ? "out of memory" : sqlite3_errmsg(f->db));
}

void sqlite_file_close(struct sqlite_file *f)
{
	sqlite3_close(f->db);
	extensions_free(f->extensions);
	*f = (struct sqlite_file){0};
}

static int compare_bytes(void *arg, int a_len, const void *a, int b_len, const void *b)
{
	int order = memcmp(a, b, (size_t)(a_len < b_len ? a_len : b_len));

	(void)arg;
	return order != 0 ? order : a_len - b_len;
}

/* Programs define collations of their own. SQLite must know all of them before it checks a file, though a quick check
 * does not use them. */
static void stand_in(void *arg, sqlite3 *db, int encoding, const char *collation)
{
	(void)arg;
	sqlite3_create_collation(db, collation, encoding, NULL, compare_bytes); /* if it fails so does the check */
}

/* SQLite 3.40 reports NULLs that a table WITHOUT ROWID does not have. It checks all pages before any row. */
static bool is_false_alarm(sqlite3 *db, const char *verdict)
{
	static const char sql[] =
	    "SELECT 1 FROM pragma_table_list WHERE wr AND instr(?, 'NULL value in ' || name || '.') = 1";
	sqlite3_stmt *statement = NULL;
	bool found = sqlite3_prepare_v2(db, sql, -1, &statement, NULL) == SQLITE_OK &&
		     sqlite3_bind_text(statement, 1, verdict, -1, SQLITE_STATIC) == SQLITE_OK &&
		     sqlite3_step(statement) == SQLITE_ROW;

	sqlite3_finalize(statement);
	return found;
}

/* An index that other libraries have computed is not damaged. The master of a restored cluster rebuilds it. */
static bool names_stale_index(sqlite3 *db, const char *verdict)
{
	const char *name = strstr(verdict, " index ");
	struct computed_indexes list = {0};
	bool found = false;

	if (name == NULL || computed_indexes_read(&list, db) != SQLITE_OK)
		return false;
	for (size_t i = 0; i < list.count && !found; i++)
		found = list.items[i].state != COMPUTED_USABLE &&
			strcmp(name + strlen(" index "), list.items[i].name) == 0;
	computed_indexes_fini(&list);
	return found;
}

enum db_err sqlite_check(sqlite3 *db, bool full, struct errmsg *em)
{
	sqlite3_stmt *statement = NULL;
	enum db_err err = DB_OK;
	const char *text;

	if (sqlite3_collation_needed(db, NULL, stand_in) != SQLITE_OK ||
	    sqlite3_prepare_v2(db, full ? "PRAGMA integrity_check(1)" : "PRAGMA quick_check(1)", -1, &statement,
			       NULL) != SQLITE_OK ||
	    sqlite3_step(statement) != SQLITE_ROW) {
		err = errmsg_set(em, DB_CORRUPT, "SQLite: %s", sqlite3_errmsg(db));
	} else {
		text = (const char *)sqlite3_column_text(statement, 0);
		if (text == NULL ||
		    (strcmp(text, "ok") != 0 && !is_false_alarm(db, text) && !names_stale_index(db, text)))
			err = errmsg_set(em, DB_CORRUPT, "it is damaged: %.300s", text == NULL ? "?" : text);
	}
	sqlite3_finalize(statement);
	return err;
}
