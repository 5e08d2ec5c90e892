/* generated_ids.c - see generated_ids.h. */
#include "engine/query/partition_rules/generated_ids.h"

#include "engine/query/partition_rules/group_priv.h"
#include "engine/query/step.h"

#define IDS_OF_A_COUNT (PARTITIONS_MAX + 1)
#define COUNTS_MAX     (((int64_t)1 << 53) / IDS_OF_A_COUNT)
#define STORE_SQL      "UPDATE main._grizzly_group SET ids = ?1 + ?2 WHERE ids < ?1"
#define BUCKETS_MIN    16 /* a partition with fewer would skip too many ids that it does not own */

unsigned generated_id_partition(const struct catalog *catalog, const char *request_id, unsigned preferred)
{
	unsigned counts[PARTITIONS_MAX + 1] = {0}, p = 1;

	if (request_id != NULL)
		return catalog_owner(catalog, key_hash(&(struct query_value){
						  .type = QUERY_TEXT, .data = {request_id, strlen(request_id)}}));
	preferred = preferred != 0 ? preferred : catalog->self;
	for (unsigned bucket = 0; bucket < PARTITION_BUCKETS; bucket++)
		if (++counts[catalog->owners[bucket]] == BUCKETS_MIN && catalog->owners[bucket] == preferred)
			return preferred;
	while (counts[p] < BUCKETS_MIN)
		p++;
	return p;
}

/* ---- the count */

static void skip_past(struct generated_ids *ids, int64_t id)
{
	if (id < GENERATED_IDS_JUMP_MAX && id / IDS_OF_A_COUNT >= ids->next)
		ids->next = id / IDS_OF_A_COUNT + 1;
}

/* A cluster gets a new number, and another stored count, when it is added to a group. A move raises that count. */
static int begin_counting(struct query_conn *c, const struct catalog *catalog)
{
	struct generated_ids *ids = &c->ids;
	int rc = SQLITE_OK;
	bool is_new = ids->self != catalog->self;
	int64_t stored = is_new || ids->version != catalog->version + catalog->revision
			     ? sql_query_int(c->db, &rc, "SELECT max(ids, 1) FROM _grizzly_group")
			     : 0;

	if (rc == SQLITE_OK) {
		ids->next = is_new || stored > ids->next + GENERATED_IDS_RESERVE ? stored : ids->next;
		ids->version = catalog->version + catalog->revision;
		ids->self = catalog->self;
		ids->is_unstored = true;
	}
	return rc;
}

static bool has_autoincrement(struct query_conn *c, const struct catalog_table *t)
{
	int has = 0;

	return sqlite3_table_column_metadata(c->db, "main", t->name, t->id, NULL, NULL, NULL, NULL, &has) ==
		   SQLITE_OK &&
	       has;
}

/* A SELECT of the largest id that the table has or, with AUTOINCREMENT, ever had. If only_if_taken, it returns a row
 * only if the id ?1 is in use or the key ?2 is locked. The result is for sqlite3_free(). */
static char *largest_sql(struct query_conn *c, const struct catalog_table *t, bool only_if_taken)
{
	return sqlite3_mprintf(
	    "SELECT max(seq, ifnull((SELECT max(\"%w\") FROM main.\"%w\" WHERE \"%w\" < %lld), 0)) "
	    "FROM (SELECT ifnull(max(seq), 0) AS seq FROM %s WHERE name = %Q AND seq < %lld) WHERE %d OR seq >= ?1 OR "
	    "EXISTS (SELECT 1 FROM main.\"%w\" WHERE \"%w\" = ?1) OR "
	    "EXISTS (SELECT 1 FROM main._grizzly_locks WHERE key = ?2)",
	    t->id, t->name, t->id, (long long)GENERATED_IDS_JUMP_MAX,
	    has_autoincrement(c, t) ? "main.sqlite_sequence" : "(SELECT '' AS name, 0 AS seq)", t->name,
	    (long long)GENERATED_IDS_JUMP_MAX, !only_if_taken, t->name, t->id);
}

int generated_ids_pass_old(struct query_conn *c, const struct catalog *catalog)
{
	int rc = SQLITE_OK;

	for (size_t i = 0; rc == SQLITE_OK && partition_set_count(catalog->members) == 1 && i < catalog->table_count;
	     i++) {
		const struct catalog_table *t = &catalog->tables[i];
		struct sql_cursor q = {.owns_stmt = true};

		if (t->id == NULL)
			continue;
		if (sql_check(&q, begin_counting(c, catalog)) &&
		    sql_check(&q, sql_prepare(c->db, &q.stmt, largest_sql(c, t, false))) && sql_next(&q))
			skip_past(&c->ids, sql_int(&q, 0));
		rc = sql_close(&q);
	}
	return rc;
}

int generated_ids_store(struct query_conn *c)
{
	struct sql_cursor q = {0};

	/* The request that made this cluster a partition may have failed. */
	if (sql_table_exists(c->db, "main", "_grizzly_group")) {
		authorizer_enter(&c->authorizer, AUTHORIZER_TRUSTED);
		q = sql_open_cached(c->db, &c->ids.store, STORE_SQL);
		sql_bind_int(&q, c->ids.next);
		sql_bind_int(&q, GENERATED_IDS_RESERVE);
		sql_run(&q);
		c->authorizer.phase = AUTHORIZER_STEP;
	}
	c->ids.is_unstored = false;
	return q.rc;
}

/* ---- the functions */

/* SQLITE_DONE: *id is set. SQLITE_FULL: no count is left. */
static int generate(struct query_conn *c, const struct catalog *catalog, const struct catalog_table *t, int64_t *id)
{
	struct generated_ids *ids = &c->ids;
	sqlite3_stmt **find = &ids->finds[(t - catalog->tables) % GENERATED_IDS_FINDS];
	int rc = sql_prepare(c->db, find, largest_sql(c, t, true));

	while (rc == SQLITE_OK && ids->next < COUNTS_MAX) {
		uint64_t hash = 0;

		*id = ids->next++ * IDS_OF_A_COUNT + catalog->self;
		if (t->id_cid == t->key_cid) {
			hash = key_hash(&(struct query_value){.type = QUERY_INTEGER, .integer = *id});
			if (catalog_owner(catalog, hash) != catalog->self)
				continue;
			ids->last_key = hash;
			ids->key_count++;
		}
		sqlite3_bind_int64(*find, 1, *id); /* neither can fail */
		sqlite3_bind_int64(*find, 2, (int64_t)hash);
		if ((rc = sqlite3_step(*find)) == SQLITE_ROW) {
			skip_past(ids, sqlite3_column_int64(*find, 0));
			rc = SQLITE_OK;
		}
		sqlite3_reset(*find); /* repeats the step's error */
	}
	return rc == SQLITE_OK ? SQLITE_FULL : rc;
}

static enum query_code refuse(struct query_conn *c)
{
	return query_error_set(&c->refusal, QUERY_FORBIDDEN,
			       "only the partitions themselves may call " GENERATED_ID_FUNCTION
			       "(): omit the id instead");
}

/* A statement that may be replayed has c->random, and would get another id then. */
static bool may_generate(const struct query_conn *c, const struct catalog *catalog, const struct catalog_table *t)
{
	return c->random == NULL && t != NULL && t->id != NULL &&
	       (t->id_cid != t->key_cid || memchr(catalog->owners, (int)catalog->self, PARTITION_BUCKETS) != NULL);
}

static enum query_code new_id(struct query_conn *c, const char *name, int64_t above, int64_t *id)
{
	const bool may_skip = c->scope.switched[SWITCH_IGNORE_CHECKS] ||
			      (c->random != NULL && c->group->claim != NULL && c->group->claim->all);
	const struct catalog_table *t = NULL;
	const struct catalog *catalog;
	int rc;

	if (group_catalog(c, &catalog, &c->refusal) != QUERY_OK)
		return c->refusal.code;
	if (catalog != NULL && name != NULL)
		t = catalog_find_table(catalog, name);
	if (catalog == NULL || !(name == NULL ? may_skip : c->in_batch && may_generate(c, catalog, t)))
		return refuse(c);
	if (!c->in_batch) /* the writer repeats the call */
		return QUERY_OK;
	if ((rc = begin_counting(c, catalog)) == SQLITE_OK) {
		skip_past(&c->ids, above);
		rc = name != NULL ? generate(c, catalog, t, id) : SQLITE_DONE;
	}
	if (c->ids.next >= COUNTS_MAX)
		return query_error_set(&c->refusal, QUERY_TOO_LARGE, "partition %u has no ids below 2^53 left",
				       catalog->self);
	return rc == SQLITE_DONE ? QUERY_OK : conn_error(c, rc, &c->refusal);
}

static void on_id(sqlite3_context *context, int argc, sqlite3_value **argv)
{
	struct query_conn *c = sqlite3_user_data(context);
	const unsigned char *refusal = argc > 2 ? sqlite3_value_text(argv[2]) : NULL;
	int64_t id = 0;

	if (argc > 2)
		query_error_set(&c->refusal, QUERY_FORBIDDEN, "%s", refusal != NULL ? (const char *)refusal : "");
	if (argc <= 2 && new_id(c, argc > 0 ? (const char *)sqlite3_value_text(argv[0]) : NULL,
				argc > 1 ? sqlite3_value_int64(argv[1]) : 0, &id) == QUERY_OK)
		sqlite3_result_int64(context, id);
	else
		sqlite3_result_error_code(context, STEP_REFUSED);
}

static void on_id_taken(sqlite3_context *context, int, sqlite3_value **)
{
	struct query_conn *c = sqlite3_user_data(context);

	query_error_set(&c->refusal, QUERY_CONFLICT, "another client has just inserted a generated id; try again");
	c->refusal.reason = QUERY_REASON_STALE_CATALOG;
	if (c->random == NULL) /* It is not in a step, so a client has called it. */
		refuse(c);
	sqlite3_result_error_code(context, STEP_REFUSED);
}

int generated_ids_install(struct query_conn *c)
{
	const int flags = SQLITE_UTF8 | SQLITE_DIRECTONLY;
	int rc = sqlite3_create_function(c->db, GENERATED_ID_FUNCTION, -1, flags, c, on_id, NULL, NULL);

	return rc == SQLITE_OK
		   ? sqlite3_create_function(c->db, GENERATED_ID_TAKEN_FUNCTION, 0, flags, c, on_id_taken, NULL, NULL)
		   : rc;
}

void generated_ids_fini(struct generated_ids *ids)
{
	for (size_t i = 0; i < GENERATED_IDS_FINDS; i++)
		sqlite3_finalize(ids->finds[i]); /* each repeats an old step's error */
	sqlite3_finalize(ids->store);
}
