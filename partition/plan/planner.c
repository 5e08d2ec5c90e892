/* planner.c - see plan.h: keeps a planner up to date with its connection, and makes forks. */
#include "partition/plan/planner.h"

#include <stdlib.h>
#include <xxhash.h>

#include "common/sql/outline.h"
#include "common/sql/splitter.h"
#include "common/sql/trigger.h"
#include "engine/probe/probe_text.h"
#include "engine/query/partition_rules/group.h"
#include "engine/query/repeatable.h"
#include "engine/query/step.h"
#include "partition/plan/schema_graph.h"
#include "partition/plan/wide_scans.h"

/* A cached statement may name a table that is gone, and would fail only when it runs. Its `calls` may be
 * those of a view or trigger that has changed. */
static void take_catalog(struct planner *p, const struct catalog *catalog)
{
	struct catalog *earlier = p->catalog;

	probe_free(p->footprint.probe);
	p->footprint.probe = NULL;
	read_cache_free(p->reads);
	p->reads = catalog != NULL ? read_cache_create() : NULL; /* A planner also works without one. */
	schema_graph_unref(p->graph);
	p->graph = NULL;
	p->callers.are_known = false;
	for (size_t i = 0; i < KNOWN_PLANS; i++) {
		buf_fini(&p->known[i].text);
		p->known[i].sql_len = 0;
	}
	p->footprint.catalog = p->catalog = catalog != NULL ? catalog_ref(catalog) : NULL;
	catalog_unref(earlier);
	if (catalog != NULL)
		statement_cache_clear(p->conn->cache);
}

static void free_planner(struct planner *p)
{
	take_catalog(p, NULL);
	footprint_fini(&p->footprint);
	query_conn_free(p->spare);
	sqlite3_finalize(p->schema_version);
	free(p);
}

enum query_code planner_get(struct query_conn *c, struct planner **out, struct query_error *error)
{
	const struct catalog *catalog;

	*out = NULL;
	if (group_catalog(c, &catalog, error) != QUERY_OK)
		return error->code;
	if (catalog == NULL)
		return QUERY_OK;
	if (c->planner == NULL && (c->planner = calloc(1, sizeof(*c->planner))) == NULL)
		return query_error_set_memory(error);
	c->free_planner = free_planner;
	*out = c->planner;
	(*out)->conn = c;
	(*out)->version = catalog->version;
	if ((*out)->catalog != catalog)
		take_catalog(*out, catalog);
	return QUERY_OK;
}

struct planner *planner_get_last(const struct query_conn *c)
{
	return c->planner != NULL && c->planner->catalog == group_last_catalog(c) ? c->planner : NULL;
}

const struct catalog *planner_catalog(const struct planner *p)
{
	return p->catalog;
}

enum query_code planner_get_graph(struct planner *p, struct schema_graph **out, struct query_error *error)
{
	struct query_conn *c = p->conn;
	int rc = SQLITE_OK;

	if (p->graph == NULL) {
		const enum authorizer_phase phase = c->authorizer.phase;
		const int length_max = sqlite3_limit(c->db, SQLITE_LIMIT_LENGTH, QUERY_VALUE_BYTES_MAX); /* pace.h */

		c->authorizer.phase = AUTHORIZER_TRUSTED;
		rc = schema_graph_read(c->db, p->catalog, &p->graph);
		c->authorizer.phase = phase;
		sqlite3_limit(c->db, SQLITE_LIMIT_LENGTH, length_max);
	}
	*out = p->graph;
	return rc == SQLITE_OK ? QUERY_OK : conn_error(c, rc, error);
}

struct query_conn *planner_conn(const struct planner *p)
{
	return p->conn;
}

enum query_code planner_need_probe(struct planner *p, struct query_error *error)
{
	struct query_conn *c = p->conn;
	const bool is_armed = c->guard.armed;
	int rc;

	if (p->footprint.probe != NULL)
		return QUERY_OK;
	c->guard.armed = false; /* or a small budget would never suffice for a large schema */
	rc = probe_create(&p->footprint.probe, c->db, c->options.extensions, p->catalog);
	if (rc == SQLITE_OK && c->planner == p) /* A fork or a guest needs a new one after each DDL statement. */
		rc = probe_add_functions(p->footprint.probe);
	c->guard.armed = is_armed;
	return rc == SQLITE_OK
		   ? QUERY_OK
		   : query_error_set(error, QUERY_INTERNAL, "cannot plan for partitions: %s", sqlite3_errstr(rc));
}

/* ---- calls */

#define DEFINITIONS_OF(schema) "SELECT sql, type = 'table', type FROM " schema ".sqlite_schema"

static bool has_condition(const struct extensions *extensions, const char *type, const char *sql)
{
	struct sql_trigger trigger;
	struct sql_lexer statement;
	bool found;

	if (strcmp(type, "trigger") != 0)
		return strcmp(type, "view") == 0 &&
		       wide_scans_may_call(extensions, (struct sql_lexer){sql, sql + strlen(sql)});
	trigger = sql_trigger_read(sql);
	found = wide_scans_may_call(extensions, trigger.when);
	while (!found && sql_trigger_take_statement(&trigger.body, &statement))
		found = wide_scans_may_call(extensions, statement);
	return found;
}

/* This search of the schema's text only spares most schemas an exact test. The client's budget does not pay for it. */
static struct schema_callers find_callers(struct query_conn *c)
{
	const enum authorizer_phase phase = c->authorizer.phase;
	const bool is_armed = c->guard.armed;
	struct schema_callers found = {.are_known = true};
	struct sql_cursor q;

	c->authorizer.phase = AUTHORIZER_TRUSTED;
	c->guard.armed = false;
	q = sql_open(c->db, "%s%s", DEFINITIONS_OF("main"),
		     c->scope.temporary ? " UNION ALL " DEFINITIONS_OF("temp") : "");
	while (sql_next(&q)) {
		const char *sql = sql_text(&q, 0);

		if (sql_text_calls((struct sql_lexer){sql, sql + strlen(sql)}, CALLS_COUNTER)) {
			found.has_any = true;
			found.has_table |= sql_int(&q, 1) != 0;
		}
		found.has_random |= sql_text_calls((struct sql_lexer){sql, sql + strlen(sql)}, CALLS_RANDOM);
		found.has_clock |= text_may_read_clock((struct sql_lexer){sql, sql + strlen(sql)});
		found.has_trigger |= strcmp(sql_text(&q, 2), "trigger") == 0;
		found.has_replace |= sql_has_token(sql, sql + strlen(sql), "REPLACE");
		found.has_condition |= has_condition(c->options.extensions, sql_text(&q, 2), sql);
	}
	c->guard.armed = is_armed;
	c->authorizer.phase = phase;
	if (sql_close(&q) != SQLITE_OK)
		return (struct schema_callers){.has_any = true,
					       .has_table = true,
					       .has_random = true,
					       .has_clock = true,
					       .has_trigger = true,
					       .has_replace = true,
					       .has_condition = true};
	return found;
}

const struct schema_callers *planner_get_callers(struct planner *p)
{
	if (!p->callers.are_known)
		p->callers = find_callers(p->conn);
	return &p->callers;
}

bool planner_schema_calls_counter(struct planner *p)
{
	return planner_get_callers(p)->has_any;
}

unsigned planner_find_calls(struct planner *p, struct statement *s)
{
	const char *sql = sqlite3_sql(s->stmt);
	unsigned wanted = 0;

	if (s->dml && planner_schema_calls_counter(p) && p->callers.has_table)
		wanted |= CALLS_COUNTER;
	if (s->dml && (p->callers.has_clock || text_may_read_clock((struct sql_lexer){sql, sql + strlen(sql)})))
		wanted |= CALLS_TIME;
	if (s->inserts_into != NULL && (p->callers.has_trigger || p->callers.has_replace))
		wanted |= CALLS_DELETE;
	return wanted != 0 ? s->calls | (statement_program_calls(p->conn, s) & wanted) : s->calls;
}

/* ---- the cache of plans that depend on no value, or only on the parameter that is the key */

#define TEXT_BYTES_MAX 4096

/* NULL: the statement is not cached. The schema of a fork changes without a new catalog. */
static struct known_plan *slot_of(struct planner *p, const struct query_statement *s)
{
	if (s->sql_len == 0 || s->sql_len > TEXT_BYTES_MAX || p->conn->planner != p || p->conn->scope.temporary)
		return NULL;
	return &p->known[XXH3_64bits(s->sql, s->sql_len) % KNOWN_PLANS];
}

void known_plans_add(struct planner *p, const struct statement_plan *plan, struct key_param key)
{
	const struct query_statement *s = &plan->statement;
	struct known_plan *known = slot_of(p, s);

	if (known == NULL || plan->action > PLAN_ONE || (plan->calls & CALLS_COUNTER) || plan->claim.all ||
	    plan->claim.count != (key.number != 0) || (key.number != 0 && plan->claim.ordinary))
		return;
	buf_fini(&known->text);
	*known = (struct known_plan){.param_count = s->param_count, .key = key, .is_ordinary = plan->claim.ordinary};
	buf_put(&known->text, s->sql, s->sql_len);
	if (plan->target != NULL)
		buf_put(&known->text, plan->target, strlen(plan->target) + 1);
	known->sql_len = known->text.failed ? 0 : s->sql_len;
}

const struct known_plan *known_plans_find(struct planner *p, const struct query_statement *s, uint64_t *key_hash)
{
	const struct known_plan *known = slot_of(p, s);
	const struct query_value *key;

	if (known == NULL || known->sql_len != s->sql_len || known->param_count != s->param_count ||
	    memcmp(known->text.data, s->sql, s->sql_len) != 0)
		return NULL;
	if (known->key.number == 0)
		return known;
	key = &s->params[known->key.number - 1].value;
	if (s->params[0].name != NULL || key->type == QUERY_NULL) /* NULL may ask for a generated id. */
		return NULL;
	return key_hash_as(p->conn->db, key, known->key.affinity, key_hash) == SQLITE_OK ? known : NULL;
}

/* ---- guests */

/* Each connection has its own copy of the catalog, so another connection also replaces the probe. */
enum query_code planner_visit(struct planner **guest, struct query_conn *c, struct query_error *error)
{
	const struct catalog *catalog;

	if (group_catalog(c, &catalog, error) != QUERY_OK)
		return error->code;
	if (catalog == NULL)
		return group_fail_stale(error);
	if (*guest == NULL && (*guest = calloc(1, sizeof(**guest))) == NULL)
		return query_error_set_memory(error);
	(*guest)->conn = c;
	(*guest)->version = catalog->version;
	if ((*guest)->catalog != catalog)
		take_catalog(*guest, catalog);
	return QUERY_OK;
}

void planner_free_guest(struct planner *guest)
{
	if (guest != NULL)
		free_planner(guest);
}

/* ---- forks */

/* Tables come first, and a virtual table creates its own shadow tables. SQLite lets nobody create its own tables. */
#define SCHEMA_SQL                                                                                                     \
	"SELECT CASE name WHEN 'sqlite_stat1' THEN 'ANALYZE sqlite_schema' WHEN 'sqlite_sequence' THEN "               \
	"'CREATE TABLE _grizzly_x(x INTEGER PRIMARY KEY AUTOINCREMENT); DROP TABLE _grizzly_x' ELSE sql END, "         \
	"iif(type = 'table', name, NULL) "                                                                             \
	"FROM main.sqlite_schema WHERE sql NOT NULL AND name NOT GLOB 'sqlite_stat[234]' AND tbl_name NOT IN "         \
	"(SELECT name FROM pragma_table_list WHERE type = 'shadow') ORDER BY type <> 'table', rowid"

/* One INSERT for each row of the catalog. */
#define ROWS_SQL                                                                                                       \
	"SELECT group_concat(format('SELECT ''INSERT INTO %s VALUES ('' || %s || '')'', NULL FROM %s', name, "         \
	"(SELECT group_concat(format('quote(\"%w\")', c.name), ' || '','' || ') FROM pragma_table_info(t.name) c), "   \
	"name), ' UNION ALL '), NULL FROM main.sqlite_schema t "                                                       \
	"WHERE name IN ('" FORMER_TABLES "', '" FORMER_COPIES "', "                                                    \
	"'_grizzly_group', '_grizzly_partitions', '_grizzly_tables', '_grizzly_layout')"

/* Runs each text that the SELECT gives on the origin: on the fork, unless the table that the second column names exists
 * there, or with `is_nested` as another such SELECT. */
static enum query_code copy(struct query_conn *from, struct query_conn *to, const char *select, bool is_nested,
			    struct query_error *error)
{
	enum query_code code = QUERY_OK;
	struct sql_cursor q = sql_open(from->db, "%s", select);
	int rc;

	while (code == QUERY_OK && sql_next(&q)) {
		const char *sql = (const char *)sqlite3_column_text(q.stmt, 0),
			   *name = (const char *)sqlite3_column_text(q.stmt, 1);

		if (sql == NULL)
			code = query_error_set_memory(error);
		else if (is_nested)
			code = copy(from, to, sql, false, error);
		else if ((name == NULL || !sql_table_exists(to->db, "main", name)) &&
			 (rc = conn_run(to, sql)) != SQLITE_OK)
			code = conn_error(to, rc, error);
	}
	return sql_close(&q) == SQLITE_OK ? code : conn_error(from, q.rc, error);
}

static enum query_code follow_fork(struct planner *fork, struct query_error *error)
{
	const struct catalog *catalog;

	if (group_catalog(fork->conn, &catalog, error) != QUERY_OK)
		return error->code;
	take_catalog(fork, catalog);
	return catalog != NULL ? QUERY_OK : query_error_set(error, QUERY_INTERNAL, "the fork has lost its catalog");
}

/* The fork stays in one transaction, as the statements of a request do. */
static enum query_code fill_fork(struct planner *fork, struct query_conn *from, struct query_error *error)
{
	struct query_conn *c = fork->conn;
	int rc = conn_control(c, CONN_BEGIN);

	if (rc != SQLITE_OK)
		return conn_error(c, rc, error);
	group_forget_catalog(c);
	if (copy(from, c, SCHEMA_SQL, false, error) != QUERY_OK || copy(from, c, ROWS_SQL, true, error) != QUERY_OK ||
	    follow_fork(fork, error) != QUERY_OK)
		return error->code;
	fork->all = (struct partition_claim){.version = fork->catalog->version, .all = true};
	return group_begin(c, &fork->all, error);
}

enum query_code planner_fork(const struct planner *p, struct planner **out, struct query_error *error)
{
	const struct query_conn_options options = {.node_id = p->conn->options.node_id,
						   .extensions = p->conn->options.extensions};
	struct errmsg em = {0};
	struct planner *fork = calloc(1, sizeof(*fork));
	sqlite3 *db = NULL;

	*out = NULL;
	if (fork == NULL || sqlite3_open(":memory:", &db) != SQLITE_OK ||
	    sqlite3_exec(db, "PRAGMA temp_store=memory", NULL, NULL, NULL) != SQLITE_OK) {
		sqlite3_close(db);
		free(fork);
		return query_error_set_memory(error);
	}
	if (query_conn_create(&fork->conn, db, &options, &em) != DB_OK) {
		free(fork);
		return query_error_set(error, QUERY_INTERNAL, "%s", em.text);
	}
	fork->version = p->version;
	if (fill_fork(fork, p->conn, error) != QUERY_OK) {
		planner_free(fork);
		return error->code;
	}
	*out = fork;
	return QUERY_OK;
}

void planner_free(struct planner *fork)
{
	struct query_conn *c = fork != NULL ? fork->conn : NULL;

	if (fork == NULL)
		return;
	group_end(c);
	scope_reset(c);
	free_planner(fork);
	query_conn_free(c);
}

/* CREATE TABLE … AS only needs its columns here. Returns the text to execute, for sqlite3_free(). */
static char *without_rows(const struct query_statement *ddl)
{
	const struct sql_outline head = sql_outline_head(ddl->sql, ddl->sql + ddl->sql_len);
	const struct sql_lexer l = head.source;

	if (head.verb != VERB_CREATE_TABLE || !head.selects)
		return sqlite3_mprintf("%s", ddl->sql);
	return sqlite3_mprintf("%.*s SELECT * FROM (%.*s\n) LIMIT 0", (int)(l.p - ddl->sql), ddl->sql,
			       (int)(sql_statement_end(l.p, l.end) - l.p), l.p);
}

/* The fork passes over the virtual tables of a dump, which would not open without their rows. It may also have been
 * made after the savepoint that a statement ends, and then has nothing to undo. */
static enum query_code execute(struct query_conn *c, struct statement *s, struct query_error *error)
{
	bool ends = s->control == CONTROL_COMMIT || s->control == CONTROL_ROLLBACK || s->control == CONTROL_RELEASE ||
		    s->control == CONTROL_ROLLBACK_TO;
	enum query_code code;
	int rc;

	if (s->control == CONTROL_DUMPED_TABLE || s->control == CONTROL_DUMPED_OWN || (ends && c->scope.depth == 0))
		return QUERY_OK;
	if (s->control != CONTROL_NONE)
		return scope_run(c, AUTH_ADMIN, s, error);
	authorizer_enter(&c->authorizer, AUTHORIZER_STEP);
	c->authorizer.pragma_writes_allowed = s->pragma_writes;
	while ((rc = step_statement(c, s, AUTH_ADMIN, true)) == SQLITE_ROW)
		continue;
	code = rc == SQLITE_DONE ? QUERY_OK : conn_error(c, rc, error);
	sqlite3_reset(s->stmt); /* repeats the step's error */
	scope_note(c, s);
	return code;
}

enum query_code planner_apply(struct planner *fork, const struct query_statement *ddl, struct query_error *error)
{
	struct query_conn *c = fork->conn;
	char *sql = without_rows(ddl);
	struct statement *s = NULL;
	struct script_walk walk;
	enum query_code code = QUERY_OK;
	int rc;

	if (sql == NULL || script_walk_begin(&walk, c->cache, sql, strlen(sql)) != SQLITE_OK) {
		sqlite3_free(sql);
		return query_error_set_memory(error);
	}
	if ((rc = script_walk_next(&walk, &s)) != SQLITE_OK)
		code = conn_error(c, rc, error);
	else if (s != NULL)
		code = execute(c, s, error);
	script_walk_end(&walk);
	sqlite3_free(sql);
	return code == QUERY_OK ? follow_fork(fork, error) : code;
}
