/*
 * transaction_tables.c - the tables that a group_txn uses and changes, so that it can outlast DDL on other tables.
 *
 * The catalog has chosen the partitions and the texts of the log's entries. They stay valid under a new catalog that
 * would choose the same. The transaction then replays its log there, and compares the results as after any lost lock.
 */
#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/sql/outline.h"
#include "engine/query/repeatable.h"
#include "partition/transaction/transaction_priv.h"

#define CATALOG_LAG_MS 1000 /* the partitions commit DDL one after another */

static struct sql_lexer text_of(const struct query_statement *s)
{
	return (struct sql_lexer){s->sql, s->sql + s->sql_len};
}

/* ---- noting names */

void txn_note_statement(struct group_txn *t, const struct query_statement *s)
{
	const struct sql_lexer text = text_of(s);
	const enum sql_kind kind = sql_kind_of(text.p, text.end);

	name_set_add_tables(&t->tables.used, text);
	if (kind == SQL_PRAGMA && !pragma_ignores_data(s))
		name_set_add(&t->tables.used, NAME_OF_SCHEMA, false);
	if (sql_may_change_schema(kind)) { /* It has failed, is temporary, or has no effect. */
		const struct sql_outline head = sql_outline_head(text.p, text.end);

		name_set_add(&t->tables.used, head.verb != VERB_OTHER ? sql_token_hash(&head.name) : NAME_OF_SCHEMA,
			     false);
	}
}

/* Most transactions meet no DDL and lock no rows, so their logs are never searched. */
static void note_log(struct group_txn *t, size_t count)
{
	for (; t->tables.noted < count; t->tables.noted++) {
		const struct log_entry *e = &t->entries[t->tables.noted];

		if (!e->is_control && !e->s.is_trusted)
			txn_note_statement(t, &e->s.statement);
		t->tables.needs_key_locks |= e->is_volatile || (e->is_source && e->is_random);
	}
}

void txn_note_tables(struct group_txn *t, const struct statement_plan *plan)
{
	if (plan->changes_schema && !plan->has_no_effect && plan->action != PLAN_ONE)
		schema_graph_add_ddl(t->tables.schema, &t->tables.changed, text_of(&plan->statement));
	else if (plan->has_no_effect || (t->claims.changes_schema && plan->action != PLAN_CONTROL))
		txn_note_statement(t, &plan->statement);
}

/* Its reads change nothing for a holder of row locks. */
struct name_set txn_find_changes(struct group_txn *t)
{
	struct name_set used = {0}, changes = {0};

	note_log(t, t->count);
	name_set_add_all(&used, &t->tables.used);
	schema_graph_expand(t->tables.schema, &used);
	changes.is_everything = used.is_everything || t->locks_all || t->takes_ids;
	for (size_t i = 0; i < used.count; i++)
		if (used.items[i].is_written)
			name_set_add(&changes, used.items[i].name, true);
	name_set_add_all(&changes, &t->tables.changed);
	name_set_fini(&used);
	return changes;
}

static bool may_outlast_ddl(const struct group_txn *t)
{
	return !t->has_own_catalog && !t->locks_all && !t->takes_ids && !t->claims.changes_schema;
}

void txn_publish_tables(struct group_txn *t)
{
	const bool holds_or_waits = group_txn_has_row_locks(t) || t->state == ROUTER_PAUSED;

	note_log(t, t->count);
	pthread_mutex_lock(&t->frontend->mutex);
	t->tables.may_be_passed =
	    holds_or_waits && may_outlast_ddl(t) && !t->tables.needs_key_locks && !t->relies_on_keys;
	name_set_add_all(&t->tables.published, &t->tables.used);
	pthread_mutex_unlock(&t->frontend->mutex);
}

void txn_tables_fini(struct txn_tables *tables)
{
	name_set_fini(&tables->used);
	name_set_fini(&tables->changed);
	name_set_fini(&tables->published);
	name_set_fini(&tables->passed);
}

uint64_t txn_hash_tables_of(const struct group_txn *t, const struct query_statement *s)
{
	struct name_set used = {0};
	uint64_t hash;

	name_set_add_tables(&used, text_of(s));
	hash = schema_graph_hash(t->tables.schema, &used);
	name_set_fini(&used);
	return hash;
}

/* ---- a new catalog */

void txn_take_catalog(struct group_txn *t, const struct catalog *catalog, struct schema_graph *schema)
{
	catalog_unref(t->catalog);
	schema_graph_unref(t->tables.schema);
	t->catalog = catalog_ref(catalog);
	t->tables.schema = schema_graph_ref(schema);
	planner_free(t->fork);
	t->fork = NULL;
	t->applied = 0;
}

static bool may_await_catalog(struct group_txn *t)
{
	if (t->op.stale_ms == 0)
		t->op.stale_ms = clock_mono_ms();
	return clock_mono_ms() < t->op.stale_ms + CATALOG_LAG_MS;
}

/* An import of ids raises the revision (CATALOG_IMPORT_SQL), and so does a move. */
bool txn_follow_catalog(struct group_txn *t)
{
	const struct name_set *used = &t->tables.used;
	struct schema_graph *schema = NULL;
	struct query_error error;
	struct planner *planner;

	if (!may_outlast_ddl(t) || t->op.id_partition != 0) /* The latter may have to leave a partition. */
		return false;
	if (planner_get(t->op.call->worker->conn, &planner, &error) != QUERY_OK ||
	    (planner != NULL && planner_get_graph(planner, &schema, &error) != QUERY_OK)) {
		log_warn("a transaction fails because the new schema cannot be read: %s", error.message);
		return false;
	}
	if (schema == NULL || planner_catalog(planner)->version <= t->catalog->version)
		return planner != NULL && may_await_catalog(t);
	note_log(t, t->op.start);
	if (planner_catalog(planner)->revision != t->catalog->revision ||
	    schema_graph_hash(schema, used) != schema_graph_hash(t->tables.schema, used))
		return false;
	txn_take_catalog(t, planner_catalog(planner), schema);
	t->op.stale_ms = 0;
	return true;
}
