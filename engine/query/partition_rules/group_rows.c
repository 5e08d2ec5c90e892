/*
 * group_rows.c - checks each row that the preupdate hook reports, so that a fault in routing is an error and not a
 * misplaced row (see group_priv.h). capture_rows.c lists the faults of the hook's values.
 */
#define SQLITE_ENABLE_PREUPDATE_HOOK /* otherwise sqlite3.h does not declare it */
#include "engine/query/partition_rules/group_rows.h"

#include <stdlib.h>
#include <xxhash.h>

#include "common/base/array.h"
#include "common/partition/exact_hash.h"
#include "engine/query/partition_rules/group_priv.h"

struct described_table {
	struct sql_table columns;
	unsigned valid_events; /* a bit for each enum sql_verb that check_stored_schema() has accepted */
};

struct row {
	struct query_conn *c;
	int op;
	const struct catalog_table *table;
	const struct sql_table *columns;
	int64_t rowid;
	bool is_old;
};

void group_forget_tables(struct conn_group *g)
{
	for (size_t i = 0; g->tables != NULL && i < g->catalog->table_count; i++)
		sql_table_fini(&g->tables[i].columns);
	free(g->tables);
	g->tables = NULL;
}

static bool check(struct query_conn *c, int rc)
{
	if (rc != SQLITE_OK)
		conn_error(c, rc, &c->group->error);
	return rc == SQLITE_OK;
}

static const struct sql_table *describe(struct query_conn *c, const struct catalog_table *table)
{
	struct conn_group *g = c->group;
	const enum authorizer_phase phase = c->authorizer.phase;
	struct sql_table *t;

	if (g->tables == NULL && (g->tables = calloc(g->catalog->table_count, sizeof(*g->tables))) == NULL) {
		check(c, SQLITE_NOMEM);
		return NULL;
	}
	t = &g->tables[table - g->catalog->tables].columns;
	c->authorizer.phase = AUTHORIZER_TRUSTED;
	if (t->name == NULL && !check(c, sql_table_read(t, c->db, table->name)))
		sql_table_fini(t);
	c->authorizer.phase = phase;
	return t->name != NULL ? t : NULL;
}

/* Returns false if the hook may have a wrong value, and after an error. */
static bool get(const struct row *r, const struct sql_column *column, struct query_value *v)
{
	sqlite3_value *value = NULL;

	*v = (struct query_value){.type = QUERY_INTEGER, .integer = r->rowid};
	if (column->cid == r->table->id_cid)
		return true;
	if (!check(r->c, (r->is_old ? sqlite3_preupdate_old : sqlite3_preupdate_new)(r->c->db, column->cid, &value)) ||
	    !check(r->c, query_value_from_sqlite(v, value) ? SQLITE_OK : SQLITE_NOMEM))
		return false;
	return v->type != QUERY_NULL || !column->has_default || r->op != SQLITE_INSERT || column->key_position > 0;
}

/* ---- copied tables */

/* The rows that a statement has inserted into a table whose rowid is no column. */
struct new_rows {
	const struct catalog_table *table;
	int64_t lowest;         /* rowid */
	uint64_t sum, weighted; /* of their hashes, and of each times its rowid */
};

static uint64_t hash_number(uint64_t number, uint64_t seed)
{
	return XXH3_64bits_withSeed(&number, sizeof(number), seed);
}

static uint64_t hash_value(const struct query_value *v, uint64_t seed)
{
	if (v->type == QUERY_TEXT || v->type == QUERY_BLOB)
		return XXH3_64bits_withSeed(v->data.bytes, v->data.len, seed);
	return hash_number(key_hash(v), seed);
}

static uint64_t hash_table(const struct row *r)
{
	return XXH3_64bits_withSeed(r->table->name, strlen(r->table->name), (uint64_t)r->op);
}

/* The hash of releases up to 0.7.0. A removed row counts with its primary key alone. */
static void add_to_hash(const struct row *r)
{
	uint64_t hash = hash_table(r);
	struct query_value v;

	for (const struct sql_column *column = r->columns->columns; column < r->columns->columns + r->columns->count;
	     column++)
		if ((!r->is_old || column->key_position > 0) && get(r, column, &v))
			hash = hash_value(&v, hash);
	r->c->group->copied_hash += hash;
}

/* A row counts with its primary key, and with all its values if that is missing or has a NULL. Its rowid does not count,
 * because earlier releases may have given the copies of a row different ones. */
static uint64_t hash_old_row(const struct row *r, uint64_t hash)
{
	const struct sql_table *t = r->columns;
	bool is_identified = t->key.count > 0;
	struct query_value v;

	if (t->rowid_cid >= 0)
		return hash_number((uint64_t)r->rowid, hash);
	for (const struct sql_column *column = t->columns; column < t->columns + t->count; column++) {
		if (column->key_position == 0)
			continue;
		if (get(r, column, &v) && v.type != QUERY_NULL)
			hash = hash_value(&v, hash);
		else
			is_identified = false;
	}
	if (is_identified || !t->has_rowid)
		return hash;
	if (t->rowid_name == NULL) /* no row can be selected, and no move or repair can give it another rowid */
		return hash_number((uint64_t)r->rowid, hash);
	for (const struct sql_column *column = t->columns; column < t->columns + t->count; column++)
		if (get(r, column, &v))
			hash = hash_value(&v, hash);
	return hash;
}

static uint64_t hash_new_row(const struct row *r, uint64_t hash)
{
	struct query_value v;

	for (const struct sql_column *column = r->columns->columns; column < r->columns->columns + r->columns->count;
	     column++)
		if (get(r, column, &v))
			hash = hash_value(&v, hash + (uint64_t)column->cid);
	return hash;
}

static void add_new_row(const struct row *r, uint64_t hash)
{
	struct conn_group *g = r->c->group;
	size_t i = 0;

	while (i < g->new_rows_count && g->new_rows[i].table != r->table)
		i++;
	if (!check(r->c, ARRAY_RESERVE(g->new_rows, g->new_rows_capacity, i + 1) ? SQLITE_OK : SQLITE_NOMEM))
		return;
	if (i == g->new_rows_count)
		g->new_rows[g->new_rows_count++] = (struct new_rows){.table = r->table, .lowest = r->rowid};
	if (r->rowid < g->new_rows[i].lowest)
		g->new_rows[i].lowest = r->rowid;
	g->new_rows[i].sum += hash;
	g->new_rows[i].weighted += hash * (uint64_t)r->rowid;
}

/* New rowids count from the statement's lowest, because the largest of the old ones may differ among the copies. */
void group_end_rows(struct conn_group *g)
{
	for (size_t i = 0; i < g->new_rows_count; i++)
		g->exact_hash += g->new_rows[i].weighted - g->new_rows[i].sum * (uint64_t)g->new_rows[i].lowest;
	g->new_rows_count = 0;
}

static void add_to_exact_hash(const struct row *r, int64_t old_rowid)
{
	const struct sql_table *t = r->columns;
	uint64_t hash = hash_table(r);
	struct row old = *r;

	old.is_old = true;
	old.rowid = old_rowid;
	if (r->op != SQLITE_INSERT)
		hash = hash_old_row(&old, hash);
	if (r->op != SQLITE_DELETE)
		hash = hash_new_row(r, hash);
	if (t->rowid_cid >= 0 || (t->has_rowid && r->op == SQLITE_UPDATE && r->rowid != old_rowid))
		hash = hash_number((uint64_t)r->rowid, hash);
	else if (t->has_rowid && r->op == SQLITE_INSERT)
		add_new_row(r, hash);
	r->c->group->exact_hash += hash;
}

uint64_t group_exact_hash(const struct query_conn *c)
{
	return c->group->exact_hash != 0 ? c->group->exact_hash | EXACT_HASH_BIT : 0;
}

/* ---- partitioned tables */

static void fail_misplaced(struct conn_group *g, const char *table)
{
	query_error_set(&g->error, QUERY_INTERNAL,
			"the statement would change a row of \"%.100s\" that its plan did not expect in partition %u; "
			"nothing was changed",
			table, g->catalog->self);
}

static void refuse_change(const struct row *r, const char *column)
{
	query_error_set(&r->c->group->error, QUERY_FORBIDDEN,
			"%.100s.%.100s cannot be changed, because it is the %s of a partitioned table; "
			"DELETE the row and INSERT a new one",
			r->table->name, column, column == r->table->key ? "key" : "generated id");
}

static bool changes_primary_key(const struct row *r)
{
	struct row old = *r;
	struct query_value a, b;

	old.is_old = true;
	for (const struct sql_column *c = r->columns->columns; c < r->columns->columns + r->columns->count; c++)
		if (c->key_position > 0 &&
		    (!get(r, c, &a) || !get(&old, c, &b) || key_hash(&a) != key_hash(&b) ||
		     (a.type == QUERY_TEXT && b.type == QUERY_TEXT &&
		      (a.data.len != b.data.len || memcmp(a.data.bytes, b.data.bytes, a.data.len) != 0))))
			return true;
	return false;
}

/* The action of a foreign key to a copied table also reaches the copies of rows that move. If such a copy is out of
 * date, its owner is about to replace it. But nothing would undo the effects on other rows, or a new primary key. */
static bool may_reach_copies(const struct row *r)
{
	struct conn_group *g = r->c->group;
	const int depth = sqlite3_preupdate_depth(r->c->db);

	if (!g->catalog->partitions[g->catalog->self].is_moving || g->claim == NULL || !g->claim->all || depth == 0)
		return false;
	g->has_spoiled_copies |= depth > 1 || (r->op == SQLITE_UPDATE && changes_primary_key(r));
	g->is_copy = true;
	return true;
}

static void check_key(const struct row *r, const struct sql_column *column, int64_t old_rowid)
{
	struct conn_group *g = r->c->group;
	struct row old = *r;
	struct query_value v;
	uint64_t hash;

	if (!get(r, column, &v)) /* The planner has checked what the statement itself assigns. */
		return;
	hash = key_hash(&v);
	old.is_old = true;
	old.rowid = old_rowid;
	if (r->op == SQLITE_UPDATE && get(&old, column, &v) && key_hash(&v) != hash)
		refuse_change(r, r->table->key);
	else if ((catalog_owner(g->catalog, hash) != g->catalog->self && !may_reach_copies(r)) ||
		 (g->claim != NULL && !claim_has_key(g->claim, hash) &&
		  !(r->c->ids.is_unstored && r->c->ids.last_key == hash)))
		fail_misplaced(g, r->table->name);
}

/* DDL checks these rules too. But an extension may be newer than the table, and a trigger older than its rule. */
static void check_stored_schema(const struct row *r)
{
	const enum sql_verb event = r->op == SQLITE_INSERT ? VERB_INSERT : r->is_old ? VERB_DELETE : VERB_UPDATE;
	const enum authorizer_phase phase = r->c->authorizer.phase;
	struct conn_group *g = r->c->group;
	struct described_table *t = &g->tables[r->table - g->catalog->tables];

	if ((t->valid_events & 1u << event) || r->c->commits_prepared || !catalog_has_others(g->catalog))
		return;
	r->c->authorizer.phase = AUTHORIZER_TRUSTED;
	if (event != VERB_DELETE)
		group_check_collation(r->c, r->table, &g->error);
	if (g->catalog->self != 1) /* which has the rows of ordinary tables */
		group_check_triggers_of(r->c, r->table->name, event, &g->error);
	r->c->authorizer.phase = phase;
	if (g->error.code == QUERY_OK)
		t->valid_events |= 1u << event;
}

static void check_partitioned(const struct row *r, int64_t old_rowid)
{
	struct conn_group *g = r->c->group;
	const struct sql_table *t = r->columns;
	struct query_value v;

	check_stored_schema(r);
	if (r->op == SQLITE_UPDATE && r->table->id != NULL && r->rowid != old_rowid)
		refuse_change(r, r->table->id_cid == r->table->key_cid ? r->table->key : r->table->id);
	for (const struct sql_column *column = t->columns; column < t->columns + t->count && g->error.code == QUERY_OK;
	     column++) {
		if (column->key_position > 0 && t->has_rowid && !r->is_old && get(r, column, &v) &&
		    v.type == QUERY_NULL)
			query_error_set(&g->error, QUERY_FORBIDDEN,
					"the primary key of the partitioned table \"%.100s\" cannot contain NULL, "
					"because it must identify the row; give \"%.100s\" a value",
					r->table->name, column->name);
		else if (column->cid == r->table->key_cid)
			check_key(r, column, old_rowid);
	}
}

void group_check_row(struct query_conn *c, int op, const char *table, int64_t old_rowid, int64_t new_rowid)
{
	struct conn_group *g = c->group;
	const bool has_all = g->claim == NULL || g->claim->all;
	struct row r = {
	    .c = c, .op = op, .is_old = op == SQLITE_DELETE, .table = catalog_find_table(g->catalog, table)};

	r.rowid = r.is_old ? old_rowid : new_rowid;
	if (g->error.code != QUERY_OK)
		return;
	if (!g->is_ddl)
		group_note_write(c, table);
	if (!g->is_ddl && op != SQLITE_INSERT)
		group_note_change(c, table);
	if (r.table == NULL) { /* DDL fills the tables of a new virtual table in every partition */
		if (!g->is_ddl && (g->catalog->self != 1 || !(has_all || g->claim->ordinary)) &&
		    !sql_name_is_internal(table))
			fail_misplaced(g, table);
	} else if (r.table->kind == TABLE_COPIED && !has_all) {
		fail_misplaced(g, table);
	} else if ((r.columns = describe(c, r.table)) != NULL) {
		if (r.table->kind == TABLE_COPIED) {
			add_to_hash(&r);
			add_to_exact_hash(&r, old_rowid);
		} else {
			check_partitioned(&r, old_rowid);
		}
	}
}
