/* group.c - see group.h and group_priv.h: keeps the catalog, and verifies claims. */
#include "engine/query/partition_rules/group_priv.h"

#include <stdlib.h>

#include "engine/query/feed/capture.h"

const struct partition_claim group_unchecked = {0};

/* ---- the catalog */

/* A plain cluster gets a catalog only with a change of its schema. After an error the catalog is read again. */
static bool is_current(struct query_conn *c)
{
	struct conn_group *g = c->group;
	struct sql_cursor q =
	    g->catalog != NULL
		? sql_open_cached(c->db, &g->version, "SELECT (revision << 40) + version FROM _grizzly_group")
		: sql_open_cached(c->db, &g->schema_version, "PRAGMA schema_version");
	bool is_same = sql_next(&q) && sql_int(&q, 0) == g->mark;

	/* If c's own change was rolled back, another transaction may have given the same version another content. */
	return sql_close(&q) == SQLITE_OK && is_same && (!g->is_own || conn_data_version(c) == g->data_version);
}

static int load(struct query_conn *c)
{
	struct conn_group *g = c->group;
	struct catalog *catalog = NULL;
	struct sql_cursor q = sql_open_cached(c->db, &g->schema_version, "PRAGMA schema_version");

	if (sql_next(&q)) { /* the open cursor keeps the snapshot */
		int length_max = sqlite3_limit(c->db, SQLITE_LIMIT_LENGTH, QUERY_VALUE_BYTES_MAX); /* pace.h */

		g->mark = sql_int(&q, 0);
		q.rc = catalog_read(c->db, &catalog);
		sqlite3_limit(c->db, SQLITE_LIMIT_LENGTH, length_max);
	}
	g->is_known = sql_close(&q) == SQLITE_OK;
	if (!g->is_known) {
		catalog_unref(catalog);
		return q.rc;
	}
	group_forget_tables(g);
	catalog_unref(g->catalog);
	g->catalog = catalog;
	if (catalog != NULL)
		g->mark = (int64_t)((catalog->revision << 40) + catalog->version);
	g->is_own = g->is_own && conn_data_version(c) == g->data_version;
	return SQLITE_OK;
}

/* The writer makes all changes itself, so it knows when a plain cluster gets a catalog. */
static bool is_still_plain(const struct query_conn *c)
{
	const struct conn_group *g = c->group;

	return g->is_known && !g->is_own && g->catalog == NULL &&
	       (c->options.next_lsn != NULL ||
		(sqlite3_txn_state(c->db, "main") != SQLITE_TXN_NONE && conn_data_version(c) == g->data_version));
}

enum query_code group_catalog(struct query_conn *c, const struct catalog **out, struct query_error *error)
{
	struct conn_group *g = c->group;
	const enum authorizer_phase phase = c->authorizer.phase;
	const bool is_armed = c->guard.armed;
	int rc = SQLITE_OK;

	if (!is_still_plain(c)) {
		c->authorizer.phase = AUTHORIZER_TRUSTED;
		c->guard.armed = false; /* or a small budget would never let a large catalog be read */
		if (!g->is_known || !is_current(c))
			rc = load(c);
		c->guard.armed = is_armed;
		c->authorizer.phase = phase;
		g->data_version = conn_data_version(c);
	}
	g->is_fresh = g->has_begun && rc == SQLITE_OK;
	*out = g->catalog;
	return rc == SQLITE_OK ? QUERY_OK : conn_error(c, rc, error);
}

const struct catalog *group_last_catalog(const struct query_conn *c)
{
	return c->group->catalog;
}

void group_forget_catalog(struct query_conn *c)
{
	c->group->is_known = c->group->is_fresh = false;
	c->group->is_own = true;
	c->group->data_version = conn_data_version(c);
}

bool group_has_catalog(struct query_conn *c)
{
	return sql_table_exists(c->db, "main", "_grizzly_group");
}

enum query_code group_create(struct query_conn *c, struct query_error *error)
{
	const struct group_hooks *hooks = &c->group->hooks;
	const struct catalog *catalog;
	int64_t is_utf8;
	int rc;

	if (group_catalog(c, &catalog, error) != QUERY_OK)
		return error->code;
	if (catalog != NULL)
		return QUERY_OK;
	if ((hooks->check_cluster != NULL && hooks->check_cluster(hooks->arg, error) != QUERY_OK) ||
	    conn_ask(c, "SELECT encoding = 'UTF-8' FROM pragma_encoding", NULL, &is_utf8, error) != QUERY_OK)
		return error->code;
	if (!is_utf8)
		return query_error_set(error, QUERY_FORBIDDEN,
				       "a database in UTF-16 cannot have partitions, because keys are hashed as UTF-8; "
				       "dump it, and import the dump into a new cluster");
	rc = conn_run(c, CATALOG_CREATE_SQL);
	group_forget_catalog(c);
	return rc == SQLITE_OK ? QUERY_OK : conn_error(c, rc, error);
}

/* ---- claims */

static bool has_others(const struct catalog *catalog)
{
	return catalog != NULL && (partition_set_count(catalog->members) > 1 || catalog->owners[0] != catalog->self);
}

enum query_code group_fail_stale(struct query_error *error)
{
	query_error_set(error, QUERY_CONFLICT, "the catalog of partitions has changed meanwhile; try again");
	error->reason = QUERY_REASON_STALE_CATALOG;
	return QUERY_CONFLICT;
}

static bool is_checked(const struct conn_group *g)
{
	return g->has_begun && !g->is_trusted && (g->claim == NULL || g->claim->version != 0);
}

enum query_code group_resume(struct query_conn *c, struct query_error *error)
{
	struct conn_group *g = c->group;
	const struct catalog *catalog;

	if (group_catalog(c, &catalog, error) != QUERY_OK)
		return error->code;
	g->is_checking = catalog != NULL && is_checked(g);
	if (g->is_checking)
		capture_keep_hook(c);
	return QUERY_OK;
}

/* allows_one: a group of one partition needs no claim. */
static bool fits(const struct catalog *catalog, const struct partition_claim *claim, bool allows_one)
{
	if (claim != NULL)
		return catalog != NULL && catalog->version == claim->version;
	return catalog == NULL || (allows_one && !has_others(catalog));
}

enum query_code group_begin(struct query_conn *c, const struct partition_claim *claim, struct query_error *error)
{
	struct conn_group *g = c->group;

	g->has_begun = true;
	g->claim = claim;
	g->copied_hash = g->exact_hash = 0;
	g->has_spoiled_copies = false;
	buf_fini(&g->written);
	buf_fini(&g->changed);
	buf_fini(&g->misuses);
	if (!is_checked(g))
		return QUERY_OK;
	if (group_resume(c, error) != QUERY_OK)
		return error->code;
	return fits(g->catalog, claim, true) ? QUERY_OK : group_fail_stale(error);
}

void group_continue(struct query_conn *c, const struct partition_claim *claim)
{
	c->group->has_begun = c->group->is_checking = true;
	c->group->claim = claim;
}

enum query_code group_begin_write(struct query_conn *c, const struct partition_claim *claim, bool allows_one,
				  struct query_error *error)
{
	struct conn_group *g = c->group;
	struct lock_holder holder;
	bool is_locked;
	int rc;

	if (group_begin(c, claim, error) != QUERY_OK)
		return error->code;
	if (!g->is_checking && (claim == NULL || !(claim->all || claim->ordinary)))
		return QUERY_OK;
	if (g->is_checking && !fits(g->catalog, claim, allows_one))
		return group_fail_stale(error);
	rc = locks_find_conflict(&g->locks, claim != NULL ? claim : &(struct partition_claim){.all = true}, NULL,
				 &holder, &is_locked);
	if (rc != SQLITE_OK)
		return conn_error(c, rc, error);
	return is_locked ? locks_refuse(error) : QUERY_OK;
}

enum query_code group_confirm(struct query_conn *c, const struct partition_claim *claim, bool allows_one,
			      struct query_error *error)
{
	const struct conn_group *g = c->group;
	const struct catalog *catalog = g->catalog;

	if ((claim != NULL && claim->version == 0) ||
	    (g->is_known && conn_data_version(c) == g->data_version && fits(catalog, claim, allows_one)))
		return QUERY_OK;
	if (group_catalog(c, &catalog, error) != QUERY_OK)
		return error->code;
	return fits(catalog, claim, allows_one) ? QUERY_OK : group_fail_stale(error);
}

void group_trust(struct query_conn *c, bool trusts)
{
	struct conn_group *g = c->group;

	g->is_trusted = trusts;
	g->is_checking = g->catalog != NULL && is_checked(g);
	if (!trusts)
		group_forget_catalog(c);
}

uint64_t group_end(struct query_conn *c)
{
	struct conn_group *g = c->group;

	g->has_begun = g->is_fresh = g->is_trusted = g->is_checking = false;
	g->claim = NULL;
	return g->copied_hash;
}

/* ---- the connection */

/* grizzly_owns(key): whether this partition owns a key, given as it is stored. */
static void owns(sqlite3_context *context, int, sqlite3_value **argv)
{
	struct query_conn *c = sqlite3_user_data(context);
	const struct catalog *catalog = c->group->catalog;
	struct query_error error;
	uint64_t hash;

	if (!c->group->is_fresh && group_catalog(c, &catalog, &error) != QUERY_OK)
		sqlite3_result_error(context, error.message, -1);
	else if (key_hash_value_as(argv[0], SQL_AFFINITY_BLOB, &hash) != SQLITE_OK)
		sqlite3_result_error_nomem(context);
	else
		sqlite3_result_int(context, catalog == NULL || catalog_owner(catalog, hash) == catalog->self);
}

int group_install(struct query_conn *c)
{
	c->group = calloc(1, sizeof(*c->group));
	if (c->group == NULL)
		return SQLITE_NOMEM;
	c->group->locks.db = c->db;
	return sqlite3_create_function(c->db, "grizzly_owns", 1, SQLITE_UTF8 | SQLITE_DIRECTONLY, c, owns, NULL, NULL);
}

struct locks *group_locks(struct query_conn *c)
{
	return &c->group->locks;
}

void group_set_hooks(struct query_conn *c, const struct group_hooks *hooks)
{
	c->group->hooks = *hooks;
}

void group_free(struct query_conn *c)
{
	struct conn_group *g = c->group;

	if (g == NULL)
		return;
	locks_fini(&g->locks);
	free(g->new_rows);
	buf_fini(&g->old_refusals);
	buf_fini(&g->written);
	buf_fini(&g->changed);
	buf_fini(&g->misuses);
	sqlite3_finalize(g->version);
	sqlite3_finalize(g->schema_version);
	group_forget_tables(g);
	catalog_unref(g->catalog);
	free(g);
}
