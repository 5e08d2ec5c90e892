/* sqlite_check.c - see sqlite_check.h. */
#include "supervisor/backup/sqlite_check.h"

#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>

#include "common/api/known_messages.h"
#include "common/sql/cursor.h"
#include "engine/query/ddl/built_index.h"
#include "engine/query/full_text.h"
#include "engine/query/index_check/index_check.h"
#include "engine/query/schema_conn.h"
#include "engine/query/stale_indexes/computed_indexes.h"

enum db_err sqlite_file_open(struct sqlite_file *f, const char *path, bool writes,
			     const struct config_extensions *names, struct errmsg *em)
{
	enum db_err err = extensions_open(&f->extensions, names, em);

	if (err != DB_OK)
		return err;
	if (sqlite3_open_v2(path, &f->db, writes ? SQLITE_OPEN_READWRITE : SQLITE_OPEN_READONLY, NULL) == SQLITE_OK)
		return schema_conn_set_up(f->db, &(struct schema_conn_options){.extensions = f->extensions}, em);
	return errmsg_set(em, DB_INVALID, "SQLite: %s", f->db == NULL ? "out of memory" : sqlite3_errmsg(f->db));
}

void sqlite_file_close(struct sqlite_file *f)
{
	sqlite3_close(f->db);
	extensions_free(f->extensions);
	*f = (struct sqlite_file){0};
}

static int compare_bytes(void *, int a_len, const void *a, int b_len, const void *b)
{
	int order = memcmp(a, b, (size_t)(a_len < b_len ? a_len : b_len));

	return order != 0 ? order : a_len - b_len;
}

/* Programs define collations of their own. SQLite must know all of them before it checks a file, though a quick check
 * does not use them. */
static void stand_in(void *, sqlite3 *db, int encoding, const char *collation)
{
	sqlite3_create_collation(db, collation, encoding, NULL, compare_bytes); /* if it fails so does the check */
}

/* An index that other libraries have computed is not damaged. The master of a restored cluster rebuilds it. */
static bool names_stale_index(const struct computed_indexes *list, const char *verdict)
{
	for (size_t i = 0; i < list->count; i++)
		if (list->items[i].state != COMPUTED_USABLE && index_is_in_finding(verdict, list->items[i].name))
			return true;
	return false;
}

/* A stale index has a finding for each row, so with any limit it could hide damage that comes later. */
enum db_err sqlite_check(sqlite3 *db, bool full, struct errmsg *em)
{
	struct sql_cursor q = {.rc = sqlite3_collation_needed(db, NULL, stand_in)};
	struct computed_indexes list = {0};
	enum db_err err = DB_OK;
	/* If the list cannot be read, no index is excused, and the check names the damage. */
	const bool has_list = computed_indexes_read(&list, db) == SQLITE_OK;

	if (q.rc == SQLITE_OK)
		q = sql_open(db, "PRAGMA %s_check(%d)", full ? "integrity" : "quick", INT_MAX);
	while (err == DB_OK && sql_next(&q)) {
		const char *verdict = sql_text(&q, 0);

		if (strcmp(verdict, "ok") == 0 || index_is_in_finding(verdict, BUILT_INDEX_UNFINISHED) ||
		    (has_list && names_stale_index(&list, verdict)))
			continue;
		if (full_text_is_stale(verdict))
			fprintf(stderr, "grizzly-supervisor: warning: %.300s; %s\n", verdict, FULL_TEXT_REMEDY);
		else if (finding_is_about_affinity(verdict))
			fprintf(stderr, "grizzly-supervisor: warning: %.300s\n", verdict);
		else
			err = errmsg_set(em, DB_CORRUPT, "it is damaged: %.300s", verdict);
	}
	if (sql_close(&q) != SQLITE_OK && err == DB_OK)
		err = errmsg_set(em, DB_CORRUPT, "SQLite: %s", sqlite3_errmsg(db));
	computed_indexes_fini(&list);
	return err;
}
