/* computed_indexes.c - see computed_indexes.h. */
#include "engine/query/stale_indexes/computed_indexes.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/array.h"
#include "common/sql/cursor.h"
#include "common/sql/lexer.h"
#include "engine/query/functions/django/calls.h"
#include "engine/query/functions/revision.h"
#include "engine/query/idempotency/receipts.h"

#define CID_EXPRESSION (-2) /* in PRAGMA index_info */
#define HIDDEN_VIRTUAL 2    /* in PRAGMA table_xinfo */

static bool has_keyword(const char *sql, const char *keyword)
{
	return strcasestr(sql, keyword) != NULL && sql_has_token(sql, sql + strlen(sql), keyword);
}

static bool is_virtual(sqlite3 *db, struct sql_cursor *outer, const char *table, int64_t cid)
{
	struct sql_cursor columns = sql_open(db, "PRAGMA main.table_xinfo(%Q)", table);
	bool found = false;

	while (!found && sql_next(&columns))
		found = sql_int(&columns, 0) == cid && sql_int(&columns, 6) == HIDDEN_VIRTUAL;
	return sql_check(outer, sql_close(&columns)) && found;
}

/* The cursor's row begins with the names of the index and its table. */
static bool has_computed_key(sqlite3 *db, struct sql_cursor *index, bool may_have_generated)
{
	struct sql_cursor keys = sql_open(db, "PRAGMA main.index_info(%Q)", sql_text(index, 0));
	bool found = false;

	while (!found && sql_next(&keys))
		found = sql_int(&keys, 1) == CID_EXPRESSION ||
			(may_have_generated && is_virtual(db, &keys, sql_text(index, 1), sql_int(&keys, 1)));
	return sql_check(index, sql_close(&keys)) && found;
}

static bool uses_zone(const char *sql)
{
	return strcasestr(sql, "django_") != NULL && django_calls_use_zone((struct sql_lexer){sql, sql + strlen(sql)});
}

static bool has_name(const char *sql, const char *name)
{
	struct sql_lexer l = {sql, sql + strlen(sql)};
	struct sql_token t;

	while (sql_token_next(&l, &t))
		if (sql_token_is_named(&t, name))
			return true;
	return false;
}

/* Whether the index has a virtual column of a table for which uses() holds; one such column may depend on another. The
 * index of a UNIQUE constraint has no text, and is computed only because it has a virtual column. */
static bool inherits(sqlite3 *db, struct sql_cursor *index, bool (*uses)(const char *sql))
{
	const char *table = sql_text(index, 1), *sql = sql_text(index, 2);
	struct sql_cursor q =
	    sql_open(db, "SELECT sql FROM main.sqlite_schema WHERE type = 'table' AND name = %Q", table);
	const bool is_used = sql_next(&q) && uses(sql_text(&q, 0));
	bool found = false;

	if (!sql_check(index, sql_close(&q)) || !is_used)
		return false;
	q = sql_open(db, "PRAGMA main.table_xinfo(%Q)", table);
	while (!found && sql_next(&q))
		found = sql_int(&q, 6) == HIDDEN_VIRTUAL && (sql[0] == '\0' || has_name(sql, sql_text(&q, 1)));
	return sql_check(index, sql_close(&q)) && found;
}

static struct library_versions libraries_of(bool has_zone, bool is_revised)
{
	struct library_versions versions = has_zone ? functions_libraries_with_zones() : functions_libraries();
	const size_t len = strlen(versions.text);

	snprintf(versions.text + len, sizeof(versions.text) - len, "%s", is_revised ? FUNCTIONS_REVISION : "");
	return versions;
}

static int add(sqlite3 *db, struct computed_indexes *list, const char *name, sqlite3_int64 root_page,
	       const struct library_versions *libraries)
{
	struct computed_index x = {.root_page = root_page,
				   .state = COMPUTED_UNRECORDED,
				   .is_plain = libraries == NULL,
				   .libraries = libraries != NULL ? *libraries : (struct library_versions){"none"}};
	struct sql_cursor q = {0};
	const char *error = "";

	if (!ARRAY_RESERVE(list->items, list->capacity, list->count + 1))
		return SQLITE_NOMEM;
	if (list->has_table)
		q = sql_open(db, "SELECT libraries, error FROM main._grizzly_libraries WHERE name = %Q", name);
	if (sql_next(&q)) {
		error = sql_text(&q, 1);
		x.state = error[0] != '\0' ? COMPUTED_FAILED : COMPUTED_USABLE;
		if (strcmp(sql_text(&q, 0), x.libraries.text) != 0 || list->architecture == ARCHITECTURE_OTHER)
			x.state = COMPUTED_FOREIGN;
	}
	x.name = strdup(name);
	x.error = strdup(error);
	list->items[list->count++] = x;
	list->stale_count += x.state != COMPUTED_USABLE;
	return sql_close(&q) == SQLITE_OK && (x.name == NULL || x.error == NULL) ? SQLITE_NOMEM : q.rc;
}

static int read_architecture(struct computed_indexes *list, sqlite3 *db)
{
	struct sql_cursor q = sql_open(db, "SELECT libraries = %Q FROM main._grizzly_libraries WHERE name = %Q",
				       functions_architecture().text, ARCHITECTURE_ROW);

	if (sql_next(&q))
		list->architecture = sql_int(&q, 0) ? ARCHITECTURE_SAME : ARCHITECTURE_OTHER;
	return sql_close(&q);
}

int computed_indexes_read(struct computed_indexes *list, sqlite3 *db)
{
	bool may_have_generated = false, may_inherit_zone = false, may_inherit_revision = false;
	struct sql_cursor q = {0};

	computed_indexes_fini(list);
	list->has_table =
	    sql_query_int(db, &q.rc, "SELECT 1 FROM main.sqlite_schema WHERE name = '_grizzly_libraries'");
	if (q.rc == SQLITE_OK)
		q = sql_open(
		    db,
		    "SELECT name, tbl_name, sql, rootpage, type = 'table', %s AS has_row FROM main.sqlite_schema "
		    "WHERE rootpage > 0 AND (instr(name, '" RECEIPTS_PREFIX "') <> 1 OR has_row)",
		    list->has_table ? "name IN (SELECT name FROM main._grizzly_libraries)" : "0");
	if (list->has_table)
		sql_check(&q, read_architecture(list, db));
	while (sql_next(&q)) {
		const char *sql = sql_text(&q, 2);

		if (sql_int(&q, 4)) { /* a table precedes its indexes */
			may_have_generated = may_have_generated || has_keyword(sql, "AS");
			may_inherit_zone = may_inherit_zone || uses_zone(sql);
			may_inherit_revision =
			    may_inherit_revision || (may_have_generated && functions_are_revised(sql));
		} else if (has_keyword(sql, "WHERE") || has_computed_key(db, &q, may_have_generated)) {
			const bool has_zone = uses_zone(sql) || (may_inherit_zone && inherits(db, &q, uses_zone));
			const bool is_revised = functions_are_revised(sql) ||
						(may_inherit_revision && inherits(db, &q, functions_are_revised));
			const struct library_versions libraries = libraries_of(has_zone, is_revised);

			sql_check(&q, add(db, list, sql_text(&q, 0), sql_int(&q, 3), &libraries));
		} else if (sql_int(&q, 5)) {
			sql_check(&q, add(db, list, sql_text(&q, 0), sql_int(&q, 3), NULL));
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
