/* index_libraries.c - see index_libraries.h. On the writer's thread. */
#include "engine/query/stale_indexes/index_libraries.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "common/base/log.h"
#include "common/sql/table.h"
#include "engine/query/conn.h"
#include "engine/query/ddl/schema_edit.h"
#include "engine/query/stale_indexes/full_text_repair.h"

/* An empty table, which a master of 0.8.0 leaves alone. It says that a newer one has had full-text tables. */
#define FULL_TEXT_MARK "_grizzly_full_text"

static const struct computed_indexes *read_list(struct query_conn *c, struct query_error *error)
{
	int rc = stale_indexes_refresh(c);

	error->code = rc == SQLITE_OK ? QUERY_OK : conn_error(c, rc, error);
	return &c->indexes.list;
}

void index_libraries_take_over(struct query_conn *c, const char *former, const char *master)
{
	struct index_libraries *l = &c->libraries;
	struct query_error error;
	const struct computed_indexes *list = read_list(c, &error);
	bool is_valid =
	    list->count == 0 || (list->has_own_architecture &&
				 schema_has(c, &error, "SELECT 1 FROM _grizzly_libraries WHERE master = %Q", former));

	snprintf(l->master, sizeof(l->master), "%s", master);
	l->is_mixed = sql_table_exists(c->db, "main", FULL_TEXT_MARK);
	l->is_invalid = !is_valid || error.code != QUERY_OK; /* the next commit reports an error that persists */
	l->has_stale = l->is_invalid || list->stale_count > 0;
}

/* SQLite reports at most 100 faults. The check fails with SQL_ERROR if an expression no longer accepts some row. */
static bool is_intact(struct query_conn *c, const char *name, struct query_error *error)
{
	bool intact =
	    schema_has(c, error,
		       "SELECT nullif(count(*) < 100 AND NOT max(instr(integrity_check || ' ', 'index %q ')), 0) "
		       "FROM sqlite_schema, pragma_integrity_check(tbl_name) WHERE type = 'index' AND name = %Q",
		       name, name);

	if (error->code == QUERY_SQL_ERROR && conn_in_transaction(c))
		error->code = QUERY_OK;
	return intact;
}

static void store(struct query_conn *c, const struct computed_index *x, const char *failure, struct query_error *error)
{
	if (x->kind == COMPUTED_FULL_TEXT && !c->libraries.is_invalid)
		schema_run(c, error, "CREATE TABLE IF NOT EXISTS " FULL_TEXT_MARK "(unused)");
	if (x->kind == COMPUTED_PLAIN && failure == NULL && !c->libraries.is_invalid)
		schema_run(c, error, "DELETE FROM _grizzly_libraries WHERE name = %Q", x->name);
	else
		schema_run(c, error, "REPLACE INTO _grizzly_libraries VALUES (%Q, iif(%d, NULL, %Q), %Q, %Q)", x->name,
			   c->libraries.is_invalid, x->libraries.text, failure, c->libraries.master);
}

/* Its row is valid whoever wrote last, because only the masters that maintain it keep it. DDL may have replaced a stale
 * table, renamed it, or followed the user's own repair. Returns as record_index() does. */
static bool record_full_text(struct query_conn *c, const struct computed_index *x, struct query_error *error)
{
	const bool is_new = x->state == COMPUTED_UNRECORDED;
	const char *failure = NULL;

	if (!is_new && (x->state == COMPUTED_USABLE || !c->indexes.has_run_ddl || c->libraries.is_invalid))
		return false;
	if (!c->libraries.is_invalid && (!is_new || c->libraries.has_stale))
		failure = full_text_repair(c, x->name, FULL_TEXT_CHECK, error);
	store(c, x, failure, error);
	c->libraries.has_stale |= failure != NULL;
	return !is_new || failure != NULL || c->libraries.is_invalid;
}

/* Returns true if the index's state has changed. */
static bool record_index(struct query_conn *c, const struct computed_index *x, struct query_error *error)
{
	bool may_be_rebuilt = c->indexes.has_run_ddl && (x->state == COMPUTED_FAILED || x->state == COMPUTED_FOREIGN);

	if (c->libraries.is_invalid || (may_be_rebuilt && is_intact(c, x->name, error))) {
		store(c, x, NULL, error);
		return true;
	}
	/* The index of a UNIQUE constraint is renamed with its table, so it may be a stale one. */
	if (x->state == COMPUTED_UNRECORDED) {
		bool is_stale =
		    c->libraries.has_stale && strncmp(x->name, "sqlite_", 7) == 0 && !is_intact(c, x->name, error);

		store(c, x, is_stale ? "UNIQUE constraint failed" : NULL, error);
	}
	return false;
}

/* A list that was read in the open transaction is not cached, which shows that the schema has changed. */
bool index_libraries_is_due(struct query_conn *c)
{
	const struct index_libraries *l = &c->libraries;

	return l->master[0] != '\0' && (!l->is_recorded || c->indexes.has_run_ddl ||
					stale_indexes_refresh(c) != SQLITE_OK || !c->indexes.is_cached);
}

enum query_code index_libraries_record(struct query_conn *c, struct query_error *error)
{
	const struct computed_indexes *list = read_list(c, error);
	bool has_changed = false;

	if (list->count == 0 && !list->has_table)
		return error->code;
	schema_run(c, error, LIBRARIES_TABLE_SQL);
	schema_run(c, error,
		   "DELETE FROM _grizzly_libraries WHERE name <> %Q "
		   "AND name NOT IN (SELECT name FROM sqlite_schema WHERE type = 'index' "
		   "OR type = 'table' AND ifnull(rootpage, 0) = 0)",
		   ARCHITECTURE_ROW);
	if (!list->has_own_architecture) {
		schema_run(c, error, "REPLACE INTO _grizzly_libraries VALUES (%Q, %Q, NULL, %Q)", ARCHITECTURE_ROW,
			   functions_architecture().text, c->libraries.master);
		has_changed = list->has_table; /* Creating the table changes the schema version too. */
	}
	schema_run(c, error, "UPDATE _grizzly_libraries SET master = %Q WHERE master <> %Q", c->libraries.master,
		   c->libraries.master);
	for (size_t i = 0; i < list->count && error->code == QUERY_OK; i++)
		has_changed |= (list->items[i].kind == COMPUTED_FULL_TEXT ? record_full_text
									  : record_index)(c, &list->items[i], error);
	return has_changed && error->code == QUERY_OK ? schema_renew(c, error) : error->code;
}

void index_libraries_on_commit(struct query_conn *c)
{
	struct index_libraries *l = &c->libraries;

	l->is_recorded = stale_indexes_refresh(c) == SQLITE_OK;
	l->is_invalid = c->indexes.has_run_ddl = false;
	l->has_stale = l->has_stale && (!l->is_recorded || c->indexes.list.stale_count > 0);
}

enum query_code index_libraries_mark_wrong(struct query_conn *c, const char *name, const char *failure,
					   struct query_error *error)
{
	const struct computed_index *x;

	c->libraries.has_stale = true;
	schema_run(c, error, LIBRARIES_TABLE_SQL);
	schema_run(c, error, "REPLACE INTO _grizzly_libraries VALUES (%Q, NULL, NULL, %Q)", name, c->libraries.master);
	if (error->code != QUERY_OK || schema_renew(c, error) != QUERY_OK || failure == NULL)
		return error->code;
	x = computed_indexes_find(read_list(c, error), name);
	if (x != NULL)
		store(c, x, failure, error);
	return error->code;
}

/* These two return why the index stays stale, or NULL. */
static const char *rebuild_full_text(struct query_conn *c, const struct computed_index *x, const char *failure,
				     struct query_error *error)
{
	if (failure == NULL)
		failure = full_text_repair(c, x->name,
					   c->libraries.is_mixed ? FULL_TEXT_REPAIR_MIXED : FULL_TEXT_REPAIR, error);
	if (failure != NULL)
		log_warn("cannot rebuild full-text table \"%s\": %s", x->name, failure);
	return failure;
}

static const char *rebuild_index(struct query_conn *c, const struct computed_index *x, const char *failure,
				 struct query_error *error)
{
	if (failure != NULL) {
		log_warn("cannot rebuild index \"%s\", verifying it instead: %s", x->name, failure);
		return is_intact(c, x->name, error) ? NULL : failure;
	}
	if (x->kind == COMPUTED_PLAIN)
		log_info("rebuilding index \"%s\", which does not match its table", x->name);
	else
		log_info("rebuilding index \"%s\" for %s on %s", x->name, x->libraries.text,
			 functions_architecture().text);
	schema_run(c, error, "REINDEX main.\"%w\"", x->name);
	return NULL;
}

enum query_code index_libraries_rebuild(struct query_conn *c, const char *failure, bool *is_done,
					struct query_error *error)
{
	const struct computed_indexes *list = read_list(c, error);
	const struct computed_index *x = NULL;

	assert(conn_in_transaction(c) && !c->libraries.is_invalid);
	for (size_t i = 0; i < list->count && x == NULL; i++)
		if (list->items[i].state == COMPUTED_FOREIGN)
			x = &list->items[i];
	*is_done = x == NULL;
	if (x == NULL)
		return error->code;
	store(c, x, (x->kind == COMPUTED_FULL_TEXT ? rebuild_full_text : rebuild_index)(c, x, failure, error), error);
	return error->code == QUERY_OK ? schema_renew(c, error) : error->code;
}
