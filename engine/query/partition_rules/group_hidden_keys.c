/*
 * group_hidden_keys.c - refuses a cascade that changes a key which the preupdate hook cannot report (see group_priv.h).
 *
 * Older versions of SQLite give the id instead of the key if virtual columns have shifted the key to the id's position.
 * So the key is read from the table, before the change and after the statement.
 */
#include "engine/query/partition_rules/group_priv.h"

struct hidden_key {
	const struct catalog_table *table;
	int64_t id;
	uint64_t hash;
};

/* False: the row is gone, or there is an error. */
static bool read_key(struct query_conn *c, struct hidden_key *row)
{
	const enum authorizer_phase phase = c->authorizer.phase;
	struct sql_cursor q;
	bool found;

	c->authorizer.phase = AUTHORIZER_TRUSTED;
	q = sql_open(c->db, "SELECT \"%w\" FROM main.\"%w\" WHERE \"%w\" = %lld", row->table->key, row->table->name,
		     row->table->id, (long long)row->id);
	found = sql_next(&q) &&
		sql_check(&q, key_hash_value_as(sqlite3_column_value(q.stmt, 0), SQL_AFFINITY_BLOB, &row->hash));
	if (sql_close(&q) != SQLITE_OK)
		conn_error(c, q.rc, &c->group->error);
	c->authorizer.phase = phase;
	return found && q.rc == SQLITE_OK;
}

void group_watch_key(struct query_conn *c, const struct catalog_table *table, int64_t id)
{
	struct hidden_key row = {table, id, 0};

	if (!c->commits_prepared && read_key(c, &row))
		buf_put(&c->group->hidden_keys, &row, sizeof(row));
}

void group_check_watched_keys(struct query_conn *c)
{
	struct conn_group *g = c->group;
	const struct hidden_key *rows = (const struct hidden_key *)g->hidden_keys.data;

	if (g->hidden_keys.failed)
		query_error_set_memory(&g->error);
	for (size_t i = 0; i < g->hidden_keys.len / sizeof(*rows) && g->error.code == QUERY_OK; i++) {
		struct hidden_key now = rows[i];

		if (read_key(c, &now) && now.hash != rows[i].hash)
			query_error_set(
			    &g->error, QUERY_FORBIDDEN,
			    "%.100s.%.100s cannot be changed, because it is the key of a partitioned table; "
			    "DELETE the row and INSERT a new one",
			    now.table->name, now.table->key);
	}
}
