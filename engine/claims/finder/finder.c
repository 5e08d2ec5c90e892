/* finder.c - see finder.h: the life of a finder and its probe, and the order of its work. */
#include "engine/claims/finder/finder_priv.h"

#include <assert.h>
#include <stdlib.h>

#include "common/base/log.h"
#include "common/base/memory.h"
#include "engine/probe/stand_ins.h"
#include "engine/query/feed/capture.h"
#include "engine/query/functions/functions.h"
#include "engine/query/partition_rules/group_priv.h"
#include "engine/query/functions/sql_functions.h"
#include "engine/query/remote_reads.h"
#include "engine/query/schema_conn.h"

#define QUERIES_MAX           200
#define SOURCE_STATEMENTS_MAX 32
#define PROBE_MEMORY_MAX      ((size_t)16 << 20) /* It counts against the request, and cannot spill to a file. */
#define PROBE_VALUE_BYTES_MAX (1 << 20)

/* The finders' part of a connection. */
struct conn_claims {
	sqlite3_stmt *schema_version;
	struct lru statements;
	struct claim_finder *finder, *lock_finder; /* NULL unless it is a finder's home */
};

/* ---- life */

static void close_probe(struct claim_finder *f)
{
	lru_clear(&f->queries);
	sqlite3_close(f->probe); /* No statement is left, so it succeeds. */
	f->probe = NULL;
}

static void forget_schema(struct claim_finder *f)
{
	close_probe(f);
	scratch_free(f->scratch);
	f->scratch = NULL;
	claim_schema_fini(&f->schema);
	f->last_written = NULL;
	f->has_schema = false;
}

static void free_finder(struct claim_finder *f)
{
	if (f == NULL)
		return;
	forget_schema(f);
	buf_fini(&f->set.bytes);
	buf_fini(&f->possible_reads.bytes);
	buf_fini(&f->trigger_reads.bytes);
	buf_fini(&f->new_keys);
	free(f);
}

static void free_part(struct conn_claims *part)
{
	free_finder(part->finder);
	free_finder(part->lock_finder);
	sql_finalize(part->schema_version);
	lru_clear(&part->statements);
	free(part);
}

static struct conn_claims *part_of(struct query_conn *c)
{
	if (c->claims == NULL && (c->claims = malloc(sizeof(*c->claims))) != NULL) {
		*c->claims =
		    (struct conn_claims){.statements = {.max = SOURCE_STATEMENTS_MAX, .free_object = sql_finalize}};
		c->free_claims = free_part;
	}
	return c->claims;
}

static struct claim_finder *get_finder(struct claim_finder **f, struct claims *claims, bool sees_uncommitted_ddl)
{
	if (*f == NULL && (*f = malloc(sizeof(**f))) != NULL)
		**f = (struct claim_finder){.sees_uncommitted_ddl = sees_uncommitted_ddl,
					    .queries = {.max = QUERIES_MAX, .free_object = probe_query_free}};
	if (*f != NULL && claims != NULL)
		(*f)->claims = claims;
	return *f;
}

struct claim_finder *claim_finder_of(struct query_conn *home, struct claims *claims)
{
	return part_of(home) != NULL ? get_finder(&home->claims->finder, claims, false) : NULL;
}

struct claim_finder *claim_finder_for_locks(struct query_conn *writer, struct claims *claims)
{
	return part_of(writer) != NULL ? get_finder(&writer->claims->lock_finder, claims, true) : NULL;
}

struct lru *claim_finder_statements(const struct query_conn *c)
{
	return &c->claims->statements;
}

/* ---- the schema and the probe */

struct schema_access schema_access_begin(struct query_conn *c)
{
	const struct schema_access before = {c->authorizer.phase, c->guard.armed};

	c->authorizer.phase = AUTHORIZER_TRUSTED;
	c->guard.armed = false;
	return before;
}

void schema_access_end(struct query_conn *c, struct schema_access before)
{
	c->authorizer.phase = before.phase;
	c->guard.armed = before.was_armed;
}

static int read_version(struct query_conn *c, int64_t *version)
{
	struct sql_cursor q;

	if (part_of(c) == NULL)
		return SQLITE_NOMEM;
	q = sql_open_cached(c->db, &c->claims->schema_version, "PRAGMA main.schema_version");
	*version = sql_next(&q) ? sql_int(&q, 0) : 0;
	return sql_close(&q);
}

bool finder_schema_is_current(const struct claim_finder *f)
{
	int64_t version = 0;

	return read_version(f->source, &version) == SQLITE_OK && version == f->version;
}

static int count_internal_tables(sqlite3 *db)
{
	return sql_table_exists(db, "main", RECEIPTS_TABLE) + sql_table_exists(db, "main", RECEIPTS_KEYS_TABLE);
}

static int update_schema(struct claim_finder *f, struct query_conn *c)
{
	int64_t version = 0;
	int rc = read_version(c, &version), recompilations = 0;

	if (rc == SQLITE_OK && f->sees_uncommitted_ddl)
		recompilations = sqlite3_stmt_status(c->claims->schema_version, SQLITE_STMTSTATUS_REPREPARE, false);
	if (rc != SQLITE_OK || (f->has_schema && version == f->version && recompilations == f->recompilations))
		return rc;
	forget_schema(f);
	f->version = version;
	f->recompilations = recompilations;
	rc = claim_schema_read(&f->schema, c->db, c->options.extensions);
	f->internal_tables = count_internal_tables(c->db);
	f->is_partition = group_has_catalog(c);
	f->has_schema = rc == SQLITE_OK;
	return rc;
}

int claim_finder_get_schema(struct claim_finder *f, struct query_conn *c, const struct claim_schema **out)
{
	assert(f->source == NULL);
	*out = &f->schema;
	return update_schema(f, c);
}

static void last_insert_rowid(sqlite3_context *context, int, sqlite3_value **)
{
	const struct claim_finder *f = sqlite3_user_data(context);

	sqlite3_result_int64(context, counters_get(&f->source->counters).last_rowid);
}

static void changes(sqlite3_context *context, int, sqlite3_value **)
{
	const struct claim_finder *f = sqlite3_user_data(context);

	sqlite3_result_int64(context, counters_get(&f->source->counters).changes);
}

static void total_changes(sqlite3_context *context, int, sqlite3_value **)
{
	const struct claim_finder *f = sqlite3_user_data(context);

	sqlite3_result_int64(context, counters_total(&f->source->counters));
}

/* A random key of an INSERT is new, so any value will do. Elsewhere the probe would read other rows than the source. */
static void random_value(sqlite3_context *context, int, sqlite3_value **)
{
	struct claim_finder *f = sqlite3_user_data(context);

	if (f->query->inserted_count == 0 || f->query->plan_count > 0)
		sqlite3_result_error(context, "the probe has no random values", -1);
}

/* With the source's VFS, the connection sees the time that the statement sees. */
int finder_open_memory(const struct claim_finder *f, sqlite3 **db, struct guard *guard)
{
	const struct schema_conn_options options = {
	    .extensions = f->source->options.extensions, .has_stand_ins = true, .guard = guard};
	sqlite3_vfs *vfs = NULL;
	int rc = sqlite3_file_control(f->source->db, "main", SQLITE_FCNTL_VFS_POINTER, &vfs);

	if (rc == SQLITE_OK)
		rc = sqlite3_open_v2(":memory:", db, SQLITE_OPEN_READWRITE, vfs->zName);
	if (rc == SQLITE_OK && f->schema.encoding != SQLITE_UTF8)
		rc = sql_exec(*db, "PRAGMA encoding='UTF-16%s'", f->schema.encoding == SQLITE_UTF16LE ? "le" : "be");
	if (rc != SQLITE_OK || (rc = sql_exec(*db, "PRAGMA temp_store=memory")) != SQLITE_OK)
		return rc;
	guard_install(guard, *db);
	if ((rc = sql_functions_restrict(*db)) == SQLITE_OK && schema_conn_set_up(*db, &options, NULL) != DB_OK)
		rc = SQLITE_NOMEM;
	return rc == SQLITE_OK ? functions_install_patterns(*db, guard) : rc;
}

static bool is_provided(const void *extensions, const char *name)
{
	return extensions_provide(extensions, name);
}

int finder_add_stand_ins(const struct claim_finder *f, sqlite3 *db, uint64_t *guesses)
{
	static const char *const replaceable[] = {"NOCASE", "RTRIM"};
	const struct extensions *extensions = f->source->options.extensions;
	int rc = stand_ins_add_functions(db, f->source->db, guesses);

	if (rc == SQLITE_OK && extensions != NULL)
		rc = stand_ins_replace_functions(db, f->source->db, is_provided, extensions);
	for (size_t i = 0; i < sizeof(replaceable) / sizeof(replaceable[0]) && rc == SQLITE_OK; i++)
		if (extensions_replace_collation(extensions, replaceable[i]))
			rc = stand_ins_add_collation(db, replaceable[i], guesses);
	return rc;
}

/* The functions of extensions are only stand-ins. */
static int add_functions(struct claim_finder *f)
{
	int rc = sqlite3_create_module(f->probe, "vector_top_k", NULL, NULL); /* It reads a table without a stand-in. */

	if (rc == SQLITE_OK)
		rc = sqlite3_create_function(f->probe, "last_insert_rowid", 0, SQLITE_UTF8, f, last_insert_rowid, NULL,
					     NULL);
	if (rc == SQLITE_OK)
		rc = sqlite3_create_function(f->probe, "changes", 0, SQLITE_UTF8, f, changes, NULL, NULL);
	if (rc == SQLITE_OK)
		rc = sqlite3_create_function(f->probe, "total_changes", 0, SQLITE_UTF8, f, total_changes, NULL, NULL);
	for (const struct marked_function *m = sql_marked_functions; m->name != NULL && rc == SQLITE_OK; m++)
		if (m->kind == CALLS_RANDOM)
			rc = sqlite3_create_function(f->probe, m->name, m->argc, SQLITE_UTF8, f, random_value, NULL,
						     NULL);
	return rc == SQLITE_OK ? finder_add_stand_ins(f, f->probe, &f->guesses) : rc;
}

/* Some PRAGMAs compile views, which would add plans to a running query. They describe only the probe anyway. */
static int deny_pragmas(void *, int action, const char *, const char *, const char *, const char *)
{
	return action == SQLITE_PRAGMA ? SQLITE_DENY : SQLITE_OK;
}

static int open_probe(struct claim_finder *f)
{
	int rc = finder_open_memory(f, &f->probe, &f->guard);

	if (rc != SQLITE_OK)
		return rc;
	rc = add_functions(f);
	for (size_t i = 0; i < f->schema.count && rc == SQLITE_OK; i++) {
		struct schema_object *o = &f->schema.objects[i];

		if (o->type == OBJECT_TABLE)
			rc = scans_add_table(f, o);
		else if (o->type == OBJECT_VIEW)
			rc = stand_ins_add_view(f->probe, o->sql, false);
	}
	sqlite3_limit(f->probe, SQLITE_LIMIT_LENGTH, PROBE_VALUE_BYTES_MAX);
	return rc == SQLITE_OK ? sqlite3_set_authorizer(f->probe, deny_pragmas, NULL) : rc;
}

static void claim_pseudo_table(struct claim_finder *f, uint64_t table)
{
	union claim_buffer buffer;

	claim_set_add(&f->set, row_claim_init(&buffer, CLAIM_WRITE, table, ALL_COLUMNS));
}

static void claim_everything(struct claim_finder *f)
{
	claim_pseudo_table(f, SCHEMA_TABLE);
	claim_pseudo_table(f, ANY_TABLE);
}

/* The client's budget does not pay for reading the schema. */
static void begin(struct claim_finder *f, struct query_conn *c, const struct query_statement *statement)
{
	struct schema_access access;
	int rc;

	assert(f->source == NULL && f->fired == NULL);
	f->serial++;
	f->read_serial++;
	f->source = c;
	f->statement = statement;
	f->form = f->assigned = f->written_count = f->fired_count = 0;
	f->direct = (struct direct_rows){0};
	f->keeps_keys = f->is_last_scan_by_key = f->has_removed_parent = false;
	f->derives_columns = f->has_or_ignore = f->has_nested_ignore = f->has_unprobed_triggers = false;
	f->own_proposed = (struct proposed_rows){0};
	f->outer_watch = c->row_watch;
	f->outer_watch_arg = c->row_watch_arg;
	claim_set_clear(&f->set);
	f->set.is_large = f->committed != NULL;
	access = schema_access_begin(c);
	rc = f->has_schema && stored_rows_use_schema(c, &f->schema) ? SQLITE_OK : update_schema(f, c);
	if (rc == SQLITE_OK && statement != NULL && f->probe == NULL)
		rc = open_probe(f);
	schema_access_end(c, access);
	if (rc == SQLITE_OK)
		return;
	log_warn("a statement claims everything, because the schema cannot be read: %s", sqlite3_errstr(rc));
	forget_schema(f);
	claim_everything(f);
}

static const struct claim_set *end(struct claim_finder *f)
{
	capture_watch_rows(f->source, f->outer_watch, f->outer_watch_arg);
	f->committed = NULL;
	f->source = NULL;
	claim_set_add_all(&f->set, &f->keys);
	buf_fini(&f->keys.bytes);
	f->keys = (struct claim_set){0};
	return &f->set;
}

/* ---- a statement */

static bool lacks_memory(void *arg)
{
	const struct claim_finder *f = arg;

	return memory_meter_reserved() > f->memory_before + PROBE_MEMORY_MAX;
}

/* The probe's guard takes over, because it stops a statement in a way that leaves its transaction open. Returns the
 * source's guard for leave_probe(). */
static struct guard enter_probe(struct claim_finder *f)
{
	struct query_conn *c = f->source;
	const struct guard before = c->guard;

	c->authorizer.phase = AUTHORIZER_TRUSTED;
	if (c->guard.ops_max != 0)
		c->guard.ops_max += 4 * PROBE_OPS_MAX; /* It still counts pages and memory. */
	f->memory_before = memory_meter_reserved();
	guard_watch(&f->guard, c->db);
	return before;
}

/* The client's budget pays a little, so that a long request leaves the HTTP worker. */
static void leave_probe(struct claim_finder *f, const struct guard *before)
{
	struct query_conn *c = f->source;

	guard_watch(&c->guard, c->db);
	c->guard.ops = before->ops + f->guard.ops / 32;
	c->guard.ops_max = before->ops_max;
	c->guard.allocations = before->allocations;
	c->authorizer.phase = AUTHORIZER_STEP;
}

static void probe_statement(struct claim_finder *f, bool has_failed)
{
	const struct query_statement *s = f->statement;
	struct remote_reads *remote = f->source->remote;

	if (!f->has_schema)
		return;
	if (remote != NULL && remote->ops->lend(remote, f->probe) != SQLITE_OK)
		claim_everything(f);
	find_statement_reads(f, &(struct probed_sql){{s->sql, s->sql + s->sql_len},
						     .has_failed = has_failed,
						     .is_committed_failure = has_failed && f->committed != NULL});
	if (remote != NULL)
		remote->ops->take_back(remote, f->probe);
}

void claim_finder_begin_statement(struct claim_finder *f, struct query_conn *c, const struct query_statement *statement,
				  const struct statement *prepared, bool may_go_slow)
{
	struct guard before;

	begin(f, c, statement);
	f->prepared = prepared;
	f->may_go_slow = may_go_slow;
	f->guard = (struct guard){.armed = true, .ops_max = PROBE_OPS_MAX, .yields = lacks_memory, .yields_arg = f};
	before = enter_probe(f);
	probe_statement(f, false);
	leave_probe(f, &before);
	if (prepared->writes)
		capture_watch_rows(f->source, claim_written_row, f);
}

struct claim_set *claim_finder_begin_committed(struct claim_finder *f, struct query_conn *c,
					       const struct query_statement *statement,
					       const struct statement *prepared, struct committed_statement *committed)
{
	f->committed = committed;
	committed->trigger_reads = &f->trigger_reads;
	claim_set_clear(&f->trigger_reads);
	claim_finder_begin_statement(f, c, statement, prepared, false);
	committed->schema_has_or_fail = !f->has_schema || f->schema.has_or_fail;
	committed->has_unknown_reads |= !f->has_schema;
	f->serial++; /* Triggers claim whole tables again, in case the caller clears them. */
	f->read_serial++;
	return &f->set;
}

const struct claim_set *claim_finder_possible_reads(struct claim_finder *f)
{
	claim_set_clear(&f->possible_reads);
	list_named_tables(f, (struct sql_lexer){f->statement->sql, f->statement->sql + f->statement->sql_len},
			  &f->possible_reads);
	return &f->possible_reads;
}

const struct claim_set *claim_finder_end_statement(struct claim_finder *f, bool has_failed)
{
	const bool can_probe = conn_in_transaction(f->source) && f->source->guard.stop == GUARD_GO;
	const struct guard before = enter_probe(f);

	if (can_probe && has_failed)
		probe_statement(f, true);
	if (has_failed && f->has_removed_parent && f->committed != NULL) /* perhaps at a child that was not reported */
		f->committed->has_unknown_reads = true;
	if (can_probe && f->own_proposed.target != NULL)
		claim_unwritten_rows(f, has_failed);
	for (struct fired_row *row; (row = f->fired) != NULL; free(row)) {
		f->fired = row->next;
		if (can_probe)
			find_trigger_reads(f, row, has_failed);
	}
	if (can_probe)
		claim_unprobed_triggers(f, has_failed);
	leave_probe(f, &before);
	return end(f);
}

const struct claim_set *claim_finder_end_unexecuted(struct claim_finder *f)
{
	claim_unknown_keys(f, &f->own_proposed);
	return end(f);
}

const struct claim_set *claim_finder_named_tables(struct claim_finder *f, struct query_conn *c, struct sql_lexer text)
{
	begin(f, c, NULL);
	claim_named_tables(f, text);
	return end(f);
}

/* ---- a commit */

void claim_finder_begin_commit(struct claim_finder *f, struct query_conn *c)
{
	begin(f, c, NULL);
	capture_watch_rows(f->source, claim_written_row, f);
}

void claim_finder_begin_unwatched(struct claim_finder *f, struct query_conn *c)
{
	begin(f, c, NULL);
	claim_everything(f);
}

void claim_finder_allow_truncation(struct claim_finder *f)
{
	f->source->inexact_watch = f;
	f->source->has_hidden_rows = false;
}

/* The first write with an idempotency key should not wait for all open transactions. */
static bool has_only_added_internal_tables(const struct claim_finder *f)
{
	int64_t version = 0;

	return f->has_schema && read_version(f->source, &version) == SQLITE_OK && version > f->version &&
	       count_internal_tables(f->source->db) - f->internal_tables == version - f->version;
}

/* DDL may be rolled back, and other DDL then gets the same version. So the schema is forgotten after each. */
const struct claim_set *claim_finder_end_commit(struct claim_finder *f)
{
	if (f->source->inexact_watch == f) {
		f->source->inexact_watch = NULL;
		if (f->source->has_hidden_rows)
			claim_everything(f);
	}
	f->source->authorizer.phase = AUTHORIZER_TRUSTED;
	if (!finder_schema_is_current(f)) {
		if (!f->is_partition && group_has_catalog(f->source)) /* No holder of a lock could commit afterwards. */
			claim_everything(f);
		else if (!has_only_added_internal_tables(f))
			claim_pseudo_table(f, SCHEMA_TABLE);
		forget_schema(f);
	}
	f->source->authorizer.phase = AUTHORIZER_STEP;
	return end(f);
}
