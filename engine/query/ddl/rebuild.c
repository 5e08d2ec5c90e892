/* rebuild.c - see rebuild.h. */
#include "engine/query/ddl/rebuild.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/array.h"
#include "common/sql/table_walk.h"
#include "engine/query/conn.h"
#include "engine/query/ddl/child_tables.h"
#include "engine/query/ddl/stored_notes.h"

#define SOURCES_MAX 1000 /* of one statement, including those of its views */

/* ---- notes */

void rebuild_fini(struct rebuild *r)
{
	sqlite3_free(r->copy);
	sqlite3_free(r->former_name);
}

static void remove_note(struct table_notes *notes, size_t i)
{
	struct table_note *n = &notes->items[i];

	free(n->table);
	free(n->other);
	sqlite3_free(n->keys);
	sqlite3_free(n->mismatched);
	rebuild_fini(&n->rebuild);
	memmove(n, n + 1, (--notes->count - i) * sizeof(*n));
}

void table_notes_truncate(struct table_notes *notes, size_t count)
{
	while (notes->count > count)
		remove_note(notes, notes->count - 1);
}

void table_notes_fini(struct table_notes *notes)
{
	table_notes_truncate(notes, 0);
	free(notes->items);
}

struct table_note *table_notes_add(struct table_notes *notes, enum note_kind kind, const char *table, const char *other,
				   struct query_error *error)
{
	if (error->code != QUERY_OK)
		return NULL;
	if (ARRAY_RESERVE(notes->items, notes->capacity, notes->count + 1)) {
		struct table_note *n = &notes->items[notes->count++];

		*n = (struct table_note){.kind = kind, .table = strdup(table), .other = strdup(other)};
		if (n->table != NULL && n->other != NULL)
			return n;
		remove_note(notes, notes->count - 1);
	}
	query_error_set_memory(error);
	return NULL;
}

struct table_note *rebuild_note(struct query_conn *c, enum note_kind kind, const char *table, const char *other,
				struct query_error *error)
{
	return table_notes_add(&c->rebuilds.notes, kind, table, other, error);
}

static bool is_about(const struct table_note *n, enum note_kind kind, const char *table)
{
	return n->kind == kind && sqlite3_stricmp(n->table, table) == 0;
}

const struct table_note *table_notes_find(const struct table_notes *notes, size_t from, enum note_kind kind,
					  const char *table)
{
	for (size_t i = notes->count; i > from; i--)
		if (is_about(&notes->items[i - 1], kind, table))
			return &notes->items[i - 1];
	return NULL;
}

/* ---- statements */

/* A newer table has a higher position, and a RENAME keeps it. 0: the table is missing or virtual. */
static int64_t table_position(struct query_conn *c, const char *table, struct query_error *error)
{
	int64_t position = 0;

	if (error->code == QUERY_OK)
		conn_ask(c,
			 "SELECT rowid FROM main.sqlite_schema WHERE type = 'table' AND rootpage > 0 "
			 "AND name = ?1 COLLATE NOCASE",
			 table, &position, error);
	return position;
}

/* With the rows that it has read, a router names only the tables that they may be a copy of (rewrite_write.c). */
static enum copied classify_copy(struct query_conn *c, const char *sql, const char *source, const char *target,
				 struct query_error *error)
{
	const struct sql_lexer text = {sql, sql + strlen(sql)};

	if (!sql_table_exists(c->db, "main", source))
		return COPIED_ROWS;
	if (sql_has_token(text.p, text.end, "grizzly_rows") && children_exist(c, source, "1", error))
		return COPIED_KEYS;
	return children_classify_copy(c, source, target, text, error);
}

static void note_source(struct query_conn *c, const char *sql, const char *source, const char *target,
			struct query_error *error)
{
	const enum copied copied = classify_copy(c, sql, source, target, error);
	struct table_note *n =
	    rebuild_note(c, copied == COPIED_SUMMARY ? NOTE_READ : NOTE_COPIED, source, target, error);

	if (n != NULL)
		n->is_lasting = copied == COPIED_KEYS;
}

/* The statement's notes begin at index `first`. */
static void note_sources(struct query_conn *c, const char *sql, const char *target, size_t first,
			 struct query_error *error)
{
	const struct table_notes *notes = &c->rebuilds.notes;
	const size_t first_of_text = notes->count;
	struct table_walk names = {.lexer = {sql, sql + strlen(sql)}};
	struct sql_token token;

	while (notes->count - first < SOURCES_MAX && table_walk_next(&names, USE_READ, &token)) {
		char *source = sql_token_name(&token);

		names.outer.failed |= source == NULL;
		if (source != NULL && table_notes_find(notes, first, NOTE_COPIED, source) == NULL &&
		    table_notes_find(notes, first_of_text, NOTE_READ, source) == NULL)
			note_source(c, sql, source, target, error);
		sqlite3_free(source);
	}
	if (names.outer.failed)
		conn_error(c, SQLITE_NOMEM, error);
	buf_fini(&names.outer);
}

/* The sources come from the text, because the authorizer is not asked about that of INSERT … SELECT * FROM t. */
static void note_copy(struct query_conn *c, const char *sql, const char *target, struct query_error *error)
{
	const struct table_notes *notes = &c->rebuilds.notes;
	const size_t first = notes->count;

	note_sources(c, sql, target, first, error);
	for (size_t i = first; i < notes->count; i++) {
		char *view = NULL;

		if (!sql_table_exists(c->db, "main", notes->items[i].table))
			view = schema_ask(
			    c, error,
			    "SELECT sql FROM main.sqlite_schema WHERE type = 'view' AND name = %Q COLLATE NOCASE",
			    notes->items[i].table);
		if (view != NULL)
			note_sources(c, view, target, first, error);
		sqlite3_free(view);
	}
}

/* An empty table counts too, because Python's drivers commit the CREATE before they begin the transaction. */
static bool is_new(struct query_conn *c, const char *schema, const char *table, struct query_error *error)
{
	bool is_empty;

	if (table_notes_find(&c->rebuilds.notes, 0, NOTE_CREATED, table) != NULL)
		return true;
	is_empty =
	    sql_table_exists(c->db, schema, table) && !schema_has(c, error, "SELECT 1 FROM %s.\"%w\"", schema, table);
	if (error->code != QUERY_SQL_ERROR)
		return is_empty;
	error->code = QUERY_OK; /* some virtual tables cannot be scanned */
	return false;
}

static void note_rename(struct query_conn *c, const char *from, const struct sql_token *token,
			struct query_error *error)
{
	char *to = sql_token_name(token);
	struct table_note *n;

	if (to == NULL)
		conn_error(c, SQLITE_NOMEM, error);
	rebuild_note(c, NOTE_RENAMED, to, from, error);
	if (children_exist(c, from, CHILD_IS_OTHER, error) &&
	    (n = rebuild_note(c, NOTE_SET_ASIDE, to, from, error)) != NULL) {
		n->position = table_position(c, from, error);
		n->is_lasting = true;
	}
	sqlite3_free(to);
}

void rebuild_watch(struct query_conn *c, const struct sql_outline *head, const char *table, const char *sql,
		   struct query_error *error)
{
	if (head->verb == VERB_CREATE_TABLE && !sql_table_exists(c->db, head->schema, table)) {
		rebuild_note(c, NOTE_CREATED, table, "", error);
		note_copy(c, sql, table, error);
	} else if (head->verb == VERB_INSERT && head->selects && is_new(c, head->schema, table, error)) {
		note_copy(c, sql, table, error);
	} else if (head->verb == VERB_RENAME_TABLE && strcmp(head->schema, "main") == 0) {
		note_rename(c, table, &head->new_name, error);
	}
}

/* ---- recognition */

/* The copy of a table that refers to itself refers to the old table, too. It differs from a child in that the old table
 * has the referring column, or refers to itself while the copy has as many columns or most of their names. */
static bool is_child(struct query_conn *c, const char *target, const char *table, struct query_error *error)
{
	char *which = schema_ask(
	    c, error, "SELECT format(%Q, %Q)",
	    "child = %Q COLLATE NOCASE AND NOT EXISTS (SELECT 1 FROM pragma_table_info(parent) "
	    "  WHERE name = \"from\" COLLATE NOCASE AND NOT pk AND name IS NOT \"to\" COLLATE NOCASE) "
	    "AND NOT (parent COLLATE NOCASE IN (SELECT own.\"table\" FROM pragma_foreign_key_list(parent) own) AND "
	    "  (SELECT count(*) FROM pragma_table_info(parent)) <= max((SELECT count(*) FROM "
	    "pragma_table_info(child)), "
	    "  (SELECT 2 * count(*) - 1 FROM "
	    "    (SELECT name FROM pragma_table_info(child) INTERSECT SELECT name FROM pragma_table_info(parent)))))",
	    target);
	char *child = children_find_filled(c, table, which, error);
	const bool found = child != NULL;

	sqlite3_free(child);
	sqlite3_free(which);
	return found;
}

static bool is_copy(struct query_conn *c, const char *target, const char *table, bool is_split,
		    struct query_error *error)
{
	return (sql_table_exists(c->db, "temp", target) ||
		(table_position(c, target, error) > table_position(c, table, error) &&
		 !is_child(c, target, table, error))) &&
	       (!is_split || schema_has(c, error, "SELECT 1 FROM \"%w\"", target));
}

static void find_copy(struct query_conn *c, const struct table_notes *notes, const char *table, struct rebuild *r,
		      struct query_error *error)
{
	for (size_t i = notes->count; i > 0 && r->copy == NULL; i--) {
		const struct table_note *n = &notes->items[i - 1];
		const char *target = n->other;

		if (!is_about(n, NOTE_COPIED, table) &&
		    (r->former_name == NULL || !is_about(n, NOTE_COPIED, r->former_name)))
			continue;
		if (r->former_name != NULL && !sql_table_exists(c->db, NULL, target))
			target = r->former_name; /* the copy may have taken that name already */
		r->is_split = notes != &c->rebuilds.notes;
		if (is_copy(c, target, table, r->is_split, error))
			r->copy = schema_ask(c, error, "SELECT %Q", target);
	}
}

struct rebuild rebuild_recognise(struct query_conn *c, const char *table, struct query_error *error)
{
	const struct table_notes *own = &c->rebuilds.notes;
	struct table_notes stored = {0};
	const struct table_note *aside = table_notes_find(own, 0, NOTE_SET_ASIDE, table);
	struct rebuild r = {0};

	if (!c->rebuilds.ignores_stored)
		stored_notes_read(c, &stored, error);
	if (aside == NULL)
		aside = table_notes_find(&stored, 0, NOTE_SET_ASIDE, table);
	if (aside != NULL && aside->position == table_position(c, table, error))
		r.former_name = schema_ask(c, error, "SELECT %Q", aside->other);
	find_copy(c, own, table, &r, error);
	find_copy(c, &stored, table, &r, error);
	table_notes_fini(&stored);
	return r;
}
