/*
 * rights_oracle.h - compares the check of rights with the b-trees that SQLite opens, which EXPLAIN lists by root page.
 *
 * The role may do anything with `mine`, read `shown`, and insert into `inbox`. The check's connection lacks the
 * forbidden tables, as if they were created just after it, so no miss can hide behind its look at the schema.
 * Nor can one hide behind the refusal of a keyword that was taken for a table, because the role may read such names.
 * The unit test and the fuzz target share this file.
 */
#ifndef GRIZZLY_TESTS_UNIT_ENGINE_RIGHTS_RIGHTS_ORACLE_H
#define GRIZZLY_TESTS_UNIT_ENGINE_RIGHTS_RIGHTS_ORACLE_H

#include <assert.h>
#include <stdlib.h>

#include "common/sql/lock_clause.h"
#include "common/sql/outline.h"
#include "engine/rights/check.h"

#define ORACLE_ROLES                                                                                                   \
	"{\"r\":{\"select\":[\"mine\",\"shown\",\"from\",\"join\",\"in\"],\"insert\":[\"mine\",\"inbox\"],"            \
	"\"update\":[\"mine\"],\"delete\":[\"mine\"]}}"
#define ORACLE_PAGES   64
#define ORACLE_CURSORS 4096

enum oracle_table { ORACLE_MINE, ORACLE_SHOWN, ORACLE_INBOX, ORACLE_FORBIDDEN };

enum oracle_verdict { ORACLE_INVALID, ORACLE_HARMLESS, ORACLE_EXCEEDS_ROLE };

struct oracle {
	sqlite3 *db;                            /* has all tables */
	enum oracle_table tables[ORACLE_PAGES]; /* by root page */
	bool saw_other_action;
	bool saw_forbidden_read; /* in a read or in DML, since oracle_judge() began */
	struct query_conn *conn;
	struct rights_cache cache;
	struct table_roles *roles;
};

static inline int oracle_authorize(void *arg, int action, const char *name, const char *detail, const char *schema,
				   const char *trigger)
{
	struct oracle *o = arg;

	(void)detail, (void)schema, (void)trigger;
	switch (action) {
	case SQLITE_PRAGMA: /* Many take effect while they are prepared. */
		return SQLITE_IGNORE;
	case SQLITE_READ:
		o->saw_other_action |= sqlite3_stricmp(name, "dbstat") == 0;
		return SQLITE_OK;
	case SQLITE_SELECT:
	case SQLITE_INSERT:
	case SQLITE_UPDATE:
	case SQLITE_DELETE:
	case SQLITE_FUNCTION:
	case SQLITE_RECURSIVE:
	case SQLITE_TRANSACTION:
	case SQLITE_SAVEPOINT:
		return SQLITE_OK;
	default:
		o->saw_other_action = true;
		return SQLITE_OK;
	}
}

static inline void oracle_create_table(struct oracle *o, sqlite3 *checked, const char *name, enum oracle_table table)
{
	static const char create[] = "CREATE TABLE \"%w\"(a UNIQUE)";
	struct sql_cursor q;
	int rc = sql_exec(o->db, create, name);

	if (rc == SQLITE_OK && table != ORACLE_FORBIDDEN)
		rc = sql_exec(checked, create, name);
	q = sql_open(o->db, "SELECT rootpage FROM sqlite_schema WHERE tbl_name = %Q", name);
	while (sql_next(&q))
		o->tables[sql_int(&q, 0)] = table;
	rc |= sql_close(&q);
	assert(rc == SQLITE_OK);
}

static inline void oracle_init(struct oracle *o)
{
	static const char *const names[] = {"mine", "shown",    "inbox",   "secret",    "window", "with", "left",
					    "or",   "conflict", "replace", "recursive", "of",     "a b"};
	static struct cluster_config config = {.roles = ORACLE_ROLES};
	sqlite3 *checked;
	int rc;

	*o = (struct oracle){.roles = table_roles_create(&config)};
	rc = sqlite3_open(":memory:", &o->db) | sqlite3_open(":memory:", &checked);
	assert(rc == SQLITE_OK && o->roles != NULL);
	o->tables[1] = ORACLE_SHOWN; /* sqlite_schema */
	for (unsigned i = 0; i < sizeof(names) / sizeof(names[0]); i++)
		oracle_create_table(o, checked, names[i], i < ORACLE_FORBIDDEN ? i : ORACLE_FORBIDDEN);
	sqlite3_set_authorizer(o->db, oracle_authorize, o);
	rc = query_conn_create(&o->conn, checked, &(struct query_conn_options){.node_id = "node1"}, NULL);
	assert(rc == DB_OK);
}

static inline void oracle_fini(struct oracle *o)
{
	rights_cache_fini(&o->cache);
	query_conn_free(o->conn);
	table_roles_release(o->roles);
	sqlite3_close(o->db);
}

typedef enum query_code oracle_check(struct rights_check *c, const char *sql, size_t len, struct query_error *error);

static inline bool oracle_allows(struct oracle *o, oracle_check *half, const char *sql, struct query_error *error)
{
	struct rights_check check = {
	    .role = table_roles_find(o->roles, role_id("r")), .conn = o->conn, .cache = &o->cache};
	const enum query_code code = half(&check, sql, strlen(sql), error);

	rights_check_fini(&check);
	assert(code == QUERY_OK || code == QUERY_TOO_LARGE ||
	       (code == QUERY_FORBIDDEN && error->reason == QUERY_REASON_ROLE));
	return code == QUERY_OK;
}

static inline bool oracle_check_allows(struct oracle *o, const char *sql, struct query_error *error)
{
	return oracle_allows(o, rights_check_by_walk, sql, error);
}

static inline bool oracle_program_exceeds_role(struct oracle *o, sqlite3_stmt *program)
{
	bool is_inbox[ORACLE_CURSORS] = {false}, writes_inbox = false, exceeds = false;

	while (sqlite3_step(program) == SQLITE_ROW) {
		const char *op = (const char *)sqlite3_column_text(program, 1);
		const unsigned p1 = sqlite3_column_int(program, 2), p2 = sqlite3_column_int(program, 3);
		const bool is_main = sqlite3_column_int(program, 4) == 0 && p2 < ORACLE_PAGES;

		if ((strcmp(op, "OpenRead") == 0 || strcmp(op, "ReopenIdx") == 0) && is_main) {
			o->saw_forbidden_read |= o->tables[p2] >= ORACLE_INBOX;
		} else if (strcmp(op, "OpenWrite") == 0 && is_main) {
			exceeds |= o->tables[p2] == ORACLE_SHOWN || o->tables[p2] == ORACLE_FORBIDDEN;
			writes_inbox |= is_inbox[p1 % ORACLE_CURSORS] = o->tables[p2] == ORACLE_INBOX;
		} else if (strcmp(op, "Clear") == 0) {
			exceeds |= p1 >= ORACLE_PAGES || o->tables[p1] != ORACLE_MINE;
		} else if (strcmp(op, "Delete") == 0 || strcmp(op, "IdxDelete") == 0) {
			exceeds |= is_inbox[p1 % ORACLE_CURSORS];
		} else if (strcmp(op, "ResultRow") == 0) {
			exceeds |= writes_inbox;
		}
	}
	return exceeds || o->saw_forbidden_read;
}

/* Judges each statement up to the first that SQLite refuses. Conditional DDL is never executed for the role. */
static inline enum oracle_verdict oracle_judge(struct oracle *o, const char *sql)
{
	const char *end = sql + strlen(sql);
	enum oracle_verdict verdict = ORACLE_HARMLESS;

	o->saw_forbidden_read = false;
	while (verdict == ORACLE_HARMLESS && (sql = sql_skip_blank(sql, end)) < end) {
		const char *prefix = sql_comes_next((struct sql_lexer){sql, end}, "EXPLAIN") ? "" : "EXPLAIN ", *tail;
		struct buf text = {0};
		sqlite3_stmt *program;

		buf_puts(&text, prefix);
		sql_put_without_locks(&text, sql, end);
		o->saw_other_action = false;
		if (sqlite3_prepare_v2(o->db, (const char *)text.data, -1, &program, &tail) != SQLITE_OK)
			verdict = ORACLE_INVALID;
		else if (!sql_is_conditional_ddl(sql, end) &&
			 (o->saw_other_action ||
			  (sqlite3_stmt_isexplain(program) == 1 && oracle_program_exceeds_role(o, program))))
			verdict = ORACLE_EXCEEDS_ROLE;
		else
			sql += tail - (const char *)text.data - strlen(prefix);
		sqlite3_finalize(program);
		buf_fini(&text);
	}
	return verdict;
}

#endif
