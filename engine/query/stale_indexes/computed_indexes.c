/* computed_indexes.c - see computed_indexes.h. */
#include "engine/query/stale_indexes/computed_indexes.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/array.h"
#include "common/sql/cursor.h"
#include "common/sql/module.h"
#include "engine/query/functions/django/calls.h"
#include "engine/query/idempotency/receipts.h"
#include "engine/query/stale_indexes/column_defaults.h"

#define CID_EXPRESSION (-2) /* in PRAGMA index_info */
#define HIDDEN_VIRTUAL 2    /* in PRAGMA table_xinfo; a STORED column has 3 */

#define FULL_TEXT_LIBRARIES "REAL as text of 17 digits"

static bool has_keyword(const char *sql, const char *keyword)
{
	return strcasestr(sql, keyword) != NULL && sql_has_token(sql, sql + strlen(sql), keyword);
}

/* The cursor is as for has_computed_key(). The index of a constraint has no text, and no added column. */
static bool is_computed_column(sqlite3 *db, struct sql_cursor *index, int64_t cid)
{
	struct sql_cursor columns = sql_open(db, "PRAGMA main.table_xinfo(%Q)", sql_text(index, 1));
	const bool may_be_added = sql_text(index, 2)[0] != '\0' && cid > 0;
	bool found = false;

	while (!found && sql_next(&columns))
		found = sql_int(&columns, 0) == cid &&
			(sql_int(&columns, 6) >= HIDDEN_VIRTUAL ||
			 (may_be_added &&
			  !column_default_is_stable(sql_text(&columns, 4), sql_affinity(sql_text(&columns, 2)))));
	return sql_check(index, sql_close(&columns)) && found;
}

/* The cursor's row begins with the names of the index and its table, and the index's text. */
static bool has_computed_key(sqlite3 *db, struct sql_cursor *index, bool checks_columns)
{
	struct sql_cursor keys = sql_open(db, "PRAGMA main.index_info(%Q)", sql_text(index, 0));
	bool found = false;

	while (!found && sql_next(&keys))
		found = sql_int(&keys, 1) == CID_EXPRESSION ||
			(checks_columns && is_computed_column(db, index, sql_int(&keys, 1)));
	return sql_check(index, sql_close(&keys)) && found;
}

static bool uses_zone(const char *sql)
{
	return strcasestr(sql, "django_") != NULL && django_calls_use_zone((struct sql_lexer){sql, sql + strlen(sql)});
}

/* Whether the index has a virtual column of a table that uses a time zone; one such column may depend on another. The
 * index of a UNIQUE constraint has no text, and is computed only because it has a virtual column. */
static bool inherits_zone(sqlite3 *db, struct sql_cursor *index)
{
	const char *table = sql_text(index, 1), *sql = sql_text(index, 2);
	struct sql_cursor q =
	    sql_open(db, "SELECT sql FROM main.sqlite_schema WHERE type = 'table' AND name = %Q", table);
	const bool is_used = sql_next(&q) && uses_zone(sql_text(&q, 0));
	bool found = false;

	if (!sql_check(index, sql_close(&q)) || !is_used)
		return false;
	q = sql_open(db, "PRAGMA main.table_xinfo(%Q)", table);
	while (!found && sql_next(&q))
		found = sql_int(&q, 6) == HIDDEN_VIRTUAL && (sql[0] == '\0' || sql_has_name(sql, sql_text(&q, 1)));
	return sql_check(index, sql_close(&q)) && found;
}

/* The cursor's row has the name, and the root page in its fourth column. */
static int add(sqlite3 *db, struct computed_indexes *list, struct sql_cursor *row, enum computed_kind kind,
	       struct library_versions libraries)
{
	struct computed_index x = {
	    .root_page = sql_int(row, 3), .state = COMPUTED_UNRECORDED, .kind = kind, .libraries = libraries};
	const char *name = sql_text(row, 0);
	struct sql_cursor q = {0};
	const char *error = "";

	if (!ARRAY_RESERVE(list->items, list->capacity, list->count + 1))
		return SQLITE_NOMEM;
	if (list->has_table)
		q = sql_open(db, "SELECT libraries, error FROM main._grizzly_libraries WHERE name = %Q", name);
	if (sql_next(&q)) {
		error = sql_text(&q, 1);
		x.state = error[0] != '\0' ? COMPUTED_FAILED : COMPUTED_USABLE;
		if (strcmp(sql_text(&q, 0), x.libraries.text) != 0 ||
		    (!list->has_own_architecture && kind != COMPUTED_FULL_TEXT))
			x.state = COMPUTED_FOREIGN;
	}
	x.name = strdup(name);
	x.error = strdup(error);
	list->items[list->count++] = x;
	list->stale_count += computed_index_is_stale(&x);
	return sql_close(&q) == SQLITE_OK && (x.name == NULL || x.error == NULL) ? SQLITE_NOMEM : q.rc;
}

int computed_indexes_read(struct computed_indexes *list, sqlite3 *db)
{
	bool checks_columns = false, may_inherit_zone = false;
	struct sql_cursor q = {0};

	computed_indexes_fini(list);
	list->has_table =
	    sql_query_int(db, &q.rc, "SELECT 1 FROM main.sqlite_schema WHERE name = '_grizzly_libraries'");
	if (q.rc == SQLITE_OK)
		q = sql_open(
		    db,
		    "SELECT name, tbl_name, sql, rootpage, type = 'table', %s AS has_row FROM main.sqlite_schema "
		    "WHERE type IN ('table', 'index') AND (instr(name, '" RECEIPTS_PREFIX "') <> 1 OR has_row)",
		    list->has_table ? "name IN (SELECT name FROM main._grizzly_libraries)" : "0");
	if (list->has_table)
		list->has_own_architecture =
		    sql_query_int(db, &q.rc, "SELECT libraries = %Q FROM main._grizzly_libraries WHERE name = %Q",
				  functions_architecture().text, ARCHITECTURE_ROW);
	while (sql_next(&q)) {
		const char *sql = sql_text(&q, 2);

		if (sql_int(&q, 3) == 0) {
			const struct sql_module module = sql_module_of(sql);

			if (sql_module_is_full_text(&module))
				sql_check(&q, add(db, list, &q, COMPUTED_FULL_TEXT,
						  (struct library_versions){FULL_TEXT_LIBRARIES}));
		} else if (sql_int(&q, 4)) { /* a table precedes its indexes */
			checks_columns = checks_columns || has_keyword(sql, "AS") || has_keyword(sql, "DEFAULT");
			may_inherit_zone = may_inherit_zone || uses_zone(sql);
		} else if (has_keyword(sql, "WHERE") || has_computed_key(db, &q, checks_columns)) {
			const bool has_zone = uses_zone(sql) || (may_inherit_zone && inherits_zone(db, &q));

			sql_check(&q, add(db, list, &q, COMPUTED_ENTRIES,
					  has_zone ? functions_libraries_with_zones() : functions_libraries()));
		} else if (sql_int(&q, 5)) {
			sql_check(&q, add(db, list, &q, COMPUTED_PLAIN, (struct library_versions){"none"}));
		}
	}
	if (sql_close(&q) != SQLITE_OK)
		computed_indexes_fini(list);
	return q.rc;
}

bool computed_indexes_may_have_failed(sqlite3 *db, const char *name)
{
	int rc = sqlite3_table_column_metadata(db, "main", "_grizzly_libraries", NULL, NULL, NULL, NULL, NULL, NULL);

	return rc == SQLITE_OK &&
	       (sql_query_int(db, &rc, "SELECT error <> '' FROM _grizzly_libraries WHERE name = %Q", name) ||
		rc != SQLITE_OK);
}

const struct computed_index *computed_indexes_find(const struct computed_indexes *list, const char *name)
{
	for (size_t i = 0; i < list->count; i++)
		if (strcmp(list->items[i].name, name) == 0)
			return &list->items[i];
	return NULL;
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
