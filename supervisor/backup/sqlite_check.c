/* sqlite_check.c - see sqlite_check.h. */
#include "supervisor/backup/sqlite_check.h"

#include <stdbool.h>
#include <string.h>

#include "common/query/functions/functions.h"
#include "common/query/stale_indexes/computed_indexes.h"
#include "common/sql/cursor.h"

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
	return sql_query_int(
	    db, NULL, "SELECT 1 FROM pragma_table_list WHERE wr AND instr(%Q, 'NULL value in ' || name || '.') = 1",
	    verdict);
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
	int rc = sqlite3_collation_needed(db, NULL, stand_in);
	char *verdict = sql_query_text(db, &rc, "PRAGMA %s_check(1)", full ? "integrity" : "quick");
	enum db_err err = DB_OK;

	if (verdict == NULL)
		err = errmsg_set(em, DB_CORRUPT, "SQLite: %s", sqlite3_errmsg(db));
	else if (strcmp(verdict, "ok") != 0 && !is_false_alarm(db, verdict) && !names_stale_index(db, verdict))
		err = errmsg_set(em, DB_CORRUPT, "it is damaged: %.300s", verdict);
	sqlite3_free(verdict);
	return err;
}
