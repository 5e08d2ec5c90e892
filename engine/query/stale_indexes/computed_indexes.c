/* computed_indexes.c - see computed_indexes.h. */
#include "engine/query/stale_indexes/computed_indexes.h"

#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "common/base/array.h"
#include "common/sql/cursor.h"
#include "common/sql/module.h"
#include "engine/query/functions/django/calls.h"
#include "engine/query/idempotency/receipts.h"
#include "engine/query/stale_indexes/column_defaults.h"

#define CID_EXPRESSION (-2) /* in PRAGMA index_info */
#define HIDDEN_VIRTUAL 2    /* in PRAGMA table_xinfo; a STORED column has 3 */

#define TABLE_BUCKETS 1021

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

/* ---- a walk over the schema, in which a table precedes its indexes */

struct walk {
	sqlite3 *db;
	struct computed_indexes *list;
	struct plain_objects earlier;
	bool has_changed[TABLE_BUCKETS]; /* some table of that bucket */
	bool checks_columns, may_inherit_zone;
};

static uint64_t hash_of(struct sql_cursor *row)
{
	const char *name = sql_text(row, 0), *sql = sql_text(row, 2);

	return XXH3_64bits_withSeed(sql, strlen(sql), XXH3_64bits(name, strlen(name)));
}

static bool was_plain(const struct walk *w, uint64_t hash)
{
	return w->earlier.count > 0 &&
	       bsearch(&hash, w->earlier.hashes, w->earlier.count, sizeof(hash), compare_u64) != NULL;
}

/* An object that is left out for lack of memory is examined again. */
static void note_plain(struct plain_objects *plain, uint64_t hash)
{
	if (ARRAY_RESERVE(plain->hashes, plain->capacity, plain->count + 1))
		plain->hashes[plain->count++] = hash;
}

/* This ignores case, as SQLite's names do. */
static size_t bucket_of(const char *table)
{
	size_t sum = 0;

	for (; *table != '\0'; table++)
		sum = sum * 31 + (size_t)(*table | ('a' ^ 'A'));
	return sum % TABLE_BUCKETS;
}

static void visit_table(struct walk *w, struct sql_cursor *row)
{
	const char *sql = sql_text(row, 2);
	const uint64_t hash = hash_of(row);
	const bool is_known = was_plain(w, hash);

	note_plain(&w->list->plain, hash);
	w->has_changed[bucket_of(sql_text(row, 0))] |= !is_known;
	w->checks_columns = w->checks_columns || is_known || has_keyword(sql, "AS") || has_keyword(sql, "DEFAULT");
	w->may_inherit_zone = w->may_inherit_zone || uses_zone(sql);
}

static void visit_index(struct walk *w, struct sql_cursor *row)
{
	const char *sql = sql_text(row, 2);
	const uint64_t hash = hash_of(row);
	const bool is_known = was_plain(w, hash) && !w->has_changed[bucket_of(sql_text(row, 1))];

	if (!is_known && (has_keyword(sql, "WHERE") || has_computed_key(w->db, row, w->checks_columns))) {
		const bool has_zone = uses_zone(sql) || (w->may_inherit_zone && inherits_zone(w->db, row));

		sql_check(row, add(w->db, w->list, row, COMPUTED_ENTRIES,
				   has_zone ? functions_libraries_with_zones() : functions_libraries()));
		return;
	}
	note_plain(&w->list->plain, hash);
	if (sql_int(row, 5))
		sql_check(row, add(w->db, w->list, row, COMPUTED_PLAIN, (struct library_versions){"none"}));
}

static void visit_virtual_table(struct walk *w, struct sql_cursor *row)
{
	const struct sql_module module = sql_module_of(sql_text(row, 2));

	if (sql_module_is_full_text(&module))
		sql_check(row,
			  add(w->db, w->list, row, COMPUTED_FULL_TEXT, (struct library_versions){FULL_TEXT_LIBRARIES}));
}

int computed_indexes_read(struct computed_indexes *list, sqlite3 *db)
{
	struct walk w = {.db = db, .list = list, .earlier = list->plain};
	struct sql_cursor q = {0};

	list->plain = (struct plain_objects){0};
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
		if (sql_int(&q, 3) == 0)
			visit_virtual_table(&w, &q);
		else if (sql_int(&q, 4))
			visit_table(&w, &q);
		else
			visit_index(&w, &q);
	}
	free(w.earlier.hashes);
	if (sql_close(&q) != SQLITE_OK)
		computed_indexes_fini(list);
	else if (list->plain.count > 0)
		qsort(list->plain.hashes, list->plain.count, sizeof(*list->plain.hashes), compare_u64);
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
	free(list->plain.hashes);
	*list = (struct computed_indexes){0};
}
