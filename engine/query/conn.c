/*
 * conn.c - see conn.h: a connection made safe to hand clients' SQL to, its own statements, and what SQLite's errors
 * mean.
 */
#include "engine/query/conn.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/api/known_messages.h"
#include "common/base/log.h"
#include "common/sql/json_tables.h"
#include "engine/query/ddl/listings.h"
#include "engine/query/feed/capture.h"
#include "engine/query/full_text.h"
#include "engine/query/functions/sql_functions.h"
#include "engine/query/partition_rules/group_priv.h"
#include "engine/query/schema_conn.h"
#include "engine/query/statistics/optimize.h"
#include "engine/query/step.h"
#include "engine/query/typed_rows.h"

#define STATEMENT_CACHE_MAX_DEFAULT 256
#define STEPS_OF_A_PAGE             512 /* of guard_work(): one from the disk takes longer, one in memory less */
#define RESULT_BYTES_MAX_DEFAULT    ((size_t)64 << 20)
#define UNREADABLE_SCHEMA           "malformed database schema"
/* SQLite's own default; distributions raise it, and its parser is quadratic in it */
#define VARIABLES_MAX 32766

static const char *const control_sql[CONN_CONTROL_COUNT] = {
    [CONN_BEGIN] = "BEGIN",
    [CONN_BEGIN_IMMEDIATE] = "BEGIN IMMEDIATE",
    [CONN_COMMIT] = "COMMIT",
    [CONN_ROLLBACK] = "ROLLBACK",
    [CONN_SAVEPOINT] = "SAVEPOINT grizzly_request",
    [CONN_RELEASE] = "RELEASE grizzly_request",
    [CONN_ROLLBACK_TO] = "ROLLBACK TO grizzly_request",
    [CONN_CLIENT_BEGIN] = "SAVEPOINT grizzly_level_0",
    [CONN_CLIENT_COMMIT] = "RELEASE grizzly_level_0",
};

/* What stays of the virtual tables that SQLite has built in: some are tables without being created, and would read
 * files. The pragma_... ones come by themselves, and the authorizer is asked about them. */
static const char *modules[] = {JSON_TABLES, "dbstat",       "sqlite_stmt", "fts3",      "fts4",    "fts5", "fts4aux",
				"fts5vocab", "fts3tokenize", "rtree",       "rtree_i32", "geopoly", NULL};

/* The schema is trusted, for SQLite lets an untrusted one use neither full text nor R-trees.
 * Instead, modules and functions that are not on our lists are removed from the connection. */
static int configure(sqlite3 *db)
{
	static const struct {
		int option, value;
	} settings[] = {
	    {SQLITE_DBCONFIG_DEFENSIVE, 1},      {SQLITE_DBCONFIG_WRITABLE_SCHEMA, 0},
	    {SQLITE_DBCONFIG_TRUSTED_SCHEMA, 1}, {SQLITE_DBCONFIG_ENABLE_LOAD_EXTENSION, 0},
	    {SQLITE_DBCONFIG_ENABLE_FKEY, 1},    {SQLITE_DBCONFIG_ENABLE_FTS3_TOKENIZER, 0},
	};
	int rc = SQLITE_OK;

	for (size_t i = 0; i < sizeof(settings) / sizeof(settings[0]) && rc == SQLITE_OK; i++)
		rc = sqlite3_db_config(db, settings[i].option, settings[i].value, (int *)NULL);
	if (rc == SQLITE_OK)
		rc = sqlite3_drop_modules(db, modules);
	if (rc == SQLITE_OK)
		rc = sql_functions_restrict(db);
	if (rc != SQLITE_OK)
		return rc;
	sqlite3_limit(db, SQLITE_LIMIT_LENGTH, QUERY_VALUE_BYTES_MAX);
	sqlite3_limit(db, SQLITE_LIMIT_VARIABLE_NUMBER, VARIABLES_MAX);
	return sqlite3_extended_result_codes(db, 1);
}

/* Leaves the connection as if it had never been ours, but for its settings. */
static void release(struct query_conn *c)
{
	size_t i;

	for (i = 0; i < CONN_CONTROL_COUNT; i++)
		sqlite3_finalize(c->control[i]); /* returns an old step's error, already dealt with */
	sqlite3_finalize(c->vectors.stmt);
	stale_indexes_fini(&c->indexes);
	group_free(c);
	generated_ids_fini(&c->ids);
	reserved_rowids_fini(&c->rowids);
	table_notes_fini(&c->table_notes);
	receipts_fini(&c->receipts);
	counters_fini(&c->counters);
	statement_cache_free(c->cache);
	sqlite3_set_authorizer(c->db, NULL, NULL);
	sqlite3_progress_handler(c->db, 0, NULL, NULL);
	sqlite3_trace_v2(c->db, 0, NULL, NULL);
	sqlite3_commit_hook(c->db, NULL, NULL);
	sqlite3_update_hook(c->db, NULL, NULL);
	if (c->options.watch_reads != NULL)
		c->options.watch_reads(c->db, NULL, NULL);
	free(c);
}

/* Asked before each page. SQLite looks at the flag when the operation is over, and gives up its result. */
static bool may_read(void *arg)
{
	struct query_conn *c = arg;

	if (guard_work(&c->guard, STEPS_OF_A_PAGE))
		return true;
	if (c->guard.extended == NULL) /* the flag would stay set */
		sqlite3_interrupt(c->db);
	return false;
}

static enum db_err set_up_for_schema(struct query_conn *c, struct errmsg *em)
{
	const struct schema_conn_options options = {
	    .extensions = c->options.extensions, .guard = &c->guard, .tape = &c->random, .vectors = &c->vectors};

	return schema_conn_set_up(c->db, &options, em);
}

enum db_err query_conn_create(struct query_conn **out, sqlite3 *db, const struct query_conn_options *options,
			      struct errmsg *em)
{
	struct query_conn *c = calloc(1, sizeof(*c));
	enum db_err err;
	size_t i;
	int rc;

	*out = NULL;
	if (c == NULL) {
		sqlite3_close(db);
		return errmsg_set(em, DB_NOMEM, "out of memory");
	}
	c->db = db;
	c->pace.db = db;
	c->randomness.tape = &c->random;
	c->options = *options;
	if (c->options.statement_cache_max == 0)
		c->options.statement_cache_max = STATEMENT_CACHE_MAX_DEFAULT;
	if (c->options.result_bytes_max == 0)
		c->options.result_bytes_max = RESULT_BYTES_MAX_DEFAULT;
	if (c->options.receipts.count_max == 0)
		c->options.receipts.count_max = RECEIPTS_COUNT_MAX;
	if (c->options.receipts.age_max_ms == 0)
		c->options.receipts.age_max_ms = RECEIPTS_AGE_MAX_MS;
	if (c->options.receipts.bytes_max == 0)
		c->options.receipts.bytes_max = RECEIPTS_BYTES_MAX;
	receipts_init(&c->receipts, &c->options.receipts);
	rc = configure(db);
	if (rc == SQLITE_OK)
		rc = listings_install(db);
	if (rc == SQLITE_OK)
		rc = optimize_install(db);
	if (rc == SQLITE_OK)
		rc = group_install(c);
	if (rc == SQLITE_OK)
		rc = generated_ids_install(c);
	if (rc == SQLITE_OK)
		rc = reserved_rowids_install(c);
	if (rc == SQLITE_OK)
		rc = typed_rows_install(db);
	if (rc == SQLITE_OK)
		rc = counters_init(&c->counters, db);
	if (rc == SQLITE_OK)
		rc = random_tape_install(db, &c->randomness);
	for (i = 0; i < CONN_CONTROL_COUNT && rc == SQLITE_OK; i++)
		rc = sql_open_cached(db, &c->control[i], control_sql[i]).rc;
	if (rc == SQLITE_OK)
		c->cache = statement_cache_create(db, &c->authorizer, c->options.statement_cache_max);
	err = c->cache != NULL
		  ? set_up_for_schema(c, em)
		  : conn_db_error(c, rc == SQLITE_OK ? SQLITE_NOMEM : rc, em, "cannot set up a connection");
	if (err != DB_OK) {
		release(c);
		sqlite3_close(db);
		return err;
	}
	if (options->extensions != NULL)
		step_watch_extensions(c);
	authorizer_install(&c->authorizer, db);
	guard_install(&c->guard, db);
	c->guard.yields = options->yields;
	c->guard.yields_arg = options->yields_arg;
	if (options->watch_reads != NULL)
		options->watch_reads(db, may_read, c);
	*out = c;
	return DB_OK;
}

bool query_conn_is_spent(const struct query_conn *c)
{
	return c->pace.own_patterns;
}

void query_conn_free(struct query_conn *c)
{
	sqlite3 *db;

	if (c == NULL)
		return;
	db = c->db;
	conn_rollback(c);
	if (c->planner != NULL)
		c->free_planner(c->planner);
	if (c->claims != NULL)
		c->free_claims(c->claims);
	capture_stop(c);
	free(c->row);
	release(c);
	if (sqlite3_close(db) != SQLITE_OK)
		log_error("query connection cannot be closed why=\"%s\"", sqlite3_errmsg(db));
}

int conn_control(struct query_conn *c, enum conn_control which)
{
	const bool uses_savepoint = which >= CONN_SAVEPOINT;
	const struct counter_values before = uses_savepoint ? counters_get(&c->counters) : (struct counter_values){0};
	int rc;

	/* Trusted also while it runs: SQLite may prepare it anew, and asks again then. */
	authorizer_enter(&c->authorizer, AUTHORIZER_TRUSTED);
	rc = sql_run(&(struct sql_cursor){.stmt = c->control[which]});
	c->authorizer.phase = AUTHORIZER_STEP;
	if (uses_savepoint)
		counters_restore(&c->counters, &before);
	return rc;
}

int conn_run(struct query_conn *c, const char *sql)
{
	int rc;

	authorizer_enter(&c->authorizer, AUTHORIZER_TRUSTED);
	rc = sqlite3_exec(c->db, sql, NULL, NULL, NULL);
	c->authorizer.phase = AUTHORIZER_STEP;
	return rc;
}

struct sql_cursor conn_open_cursor(struct query_conn *c, const char *format, ...)
{
	struct sql_cursor q;
	va_list ap;

	authorizer_enter(&c->authorizer, AUTHORIZER_TRUSTED);
	va_start(ap, format);
	q = sql_vopen(c->db, format, ap);
	va_end(ap);
	return q;
}

enum query_code conn_close_cursor(struct query_conn *c, struct sql_cursor *q, struct query_error *error)
{
	/* Closing would clear the message of an error that another statement has passed to sql_check(). */
	enum query_code code = q->rc == SQLITE_OK ? QUERY_OK : conn_error(c, q->rc, error);

	if (sql_close(q) != SQLITE_OK && code == QUERY_OK)
		code = conn_error(c, q->rc, error);
	c->authorizer.phase = AUTHORIZER_STEP;
	return code;
}

enum query_code conn_ask(struct query_conn *c, const char *sql, const char *text, int64_t *answer,
			 struct query_error *error)
{
	struct sql_cursor q = conn_open_cursor(c, "%s", sql);

	if (text != NULL)
		sql_bind_text(&q, text);
	if (answer != NULL)
		*answer = sql_next(&q) ? sql_int(&q, 0) : 0;
	return conn_close_cursor(c, &q, error);
}

int conn_open_schema(struct query_conn *c, bool open)
{
	int rc = sqlite3_db_config(c->db, SQLITE_DBCONFIG_DEFENSIVE, (int)!open, (int *)NULL);

	return rc == SQLITE_OK ? sqlite3_db_config(c->db, SQLITE_DBCONFIG_WRITABLE_SCHEMA, (int)open, (int *)NULL) : rc;
}

bool conn_in_transaction(const struct query_conn *c)
{
	return sqlite3_get_autocommit(c->db) == 0;
}

unsigned conn_data_version(const struct query_conn *c)
{
	unsigned version = 0;

	sqlite3_file_control(c->db, NULL, SQLITE_FCNTL_DATA_VERSION, &version); /* cannot fail */
	return version;
}

uint64_t conn_snapshot_lsn(struct query_conn *c)
{
	uint64_t lsn = c->options.snapshot_lsn != NULL ? c->options.snapshot_lsn(c->db) : 0;

	if (c->indexes.read_lsn != 0)
		lsn = c->indexes.read_lsn;
	c->indexes.read_lsn = 0;
	return lsn;
}

void conn_rollback(struct query_conn *c)
{
	int rc = SQLITE_OK;

	if (conn_in_transaction(c))
		rc = conn_control(c, CONN_ROLLBACK);
	if (rc != SQLITE_OK)
		log_error("query rollback failed rc=%d why=\"%s\"", rc, sqlite3_errmsg(c->db));
}

static enum query_code interrupted(struct query_conn *c, struct query_error *error)
{
	switch (c->guard.stop) {
	case GUARD_TOO_LATE:
		return query_error_set(error, QUERY_TIMEOUT, "the request ran out of time and was stopped");
	case GUARD_OVER_BUDGET:
		return query_error_set(error, QUERY_TIMEOUT, "the request took too many operations and was stopped");
	case GUARD_NO_MEMORY:
		return query_error_set_memory(error);
	case GUARD_CANCELLED:
	case GUARD_GO:
		break;
	}
	return query_error_set(error, QUERY_INTERNAL, "the request was interrupted");
}

/* Besides the constraint itself SQLite reports parent tables that do not exist, or have no unique index on the key,
 * when a statement changes rows that refer to them. Both are plain SQLITE_ERRORs, told apart by texts that its manual
 * gives. */
static bool is_about_foreign_keys(int rc, const char *text)
{
	return rc == SQLITE_CONSTRAINT_FOREIGNKEY ||
	       (rc == SQLITE_ERROR &&
		(message_is(text, MESSAGE_FOREIGN_KEY_MISMATCH) || message_is(text, MESSAGE_NO_SUCH_MAIN_TABLE)));
}

/* Python's iterdump() writes tables in the order of their names, and counts on SQLite's default for foreign keys. */
static enum query_code explain_missing_parent(int rc, const char *text, struct query_error *error)
{
	char message[sizeof(error->message)];

	snprintf(message, sizeof(message),
		 "%s; a dump that fills a table before its parent must begin with PRAGMA foreign_keys=OFF", text);
	if (rc == SQLITE_ERROR)
		return query_error_set(error, QUERY_SQL_ERROR, "%s", message);
	return query_error_set_constraint(error, rc, message);
}

/* The store's VFS tells the page as its last errno. */
static enum query_code damaged(struct query_conn *c, struct query_error *error)
{
	char page[32] = "a page";
	int pgno = 0;

	if (sqlite3_file_control(c->db, "main", SQLITE_FCNTL_LAST_ERRNO, &pgno) == SQLITE_OK && pgno > 0)
		snprintf(page, sizeof(page), "page %d", pgno);
	return query_error_set(error, QUERY_INTERNAL,
			       "%s of the database is damaged on this node, and no other node has sent a copy; the "
			       "request changed nothing. Start the nodes that are down; if grizzly-supervisor scrub "
			       "still finds damage then, restore a backup",
			       page);
}

enum query_code conn_error(struct query_conn *c, int rc, struct query_error *error)
{
	const char *text = sqlite3_errmsg(c->db);

	if (c->guard.stop == GUARD_NO_MEMORY) /* a function or a virtual table may have made another error of it */
		return interrupted(c, error);
	if (rc == RESULT_ROW_TOO_LARGE)
		return query_error_set(error, QUERY_TOO_LARGE, "a row is larger than %d MiB",
				       QUERY_VALUE_BYTES_MAX >> 20);
	if (rc == STEP_REFUSED || rc == STEP_NOT_CAPTURED) {
		*error = c->refusal;
		return error->code;
	}
	c->foreign_keys_failed = is_about_foreign_keys(rc, text);
	/* A denial comes as SQLITE_AUTH, as SQLITE_ERROR when a function is denied. */
	if (c->authorizer.reason[0] != '\0' && rc != SQLITE_NOMEM)
		return query_error_set(error, QUERY_FORBIDDEN, "%s", c->authorizer.reason);
	if (c->foreign_keys_failed && (rc != SQLITE_ERROR || c->authorizer.inserts_into[0] != '\0') &&
	    table_notes_find(&c->table_notes, 0, NOTE_CREATED, NULL) != NULL)
		return explain_missing_parent(rc, text, error);
	switch (rc & 0xFF) {
	case SQLITE_ERROR:
		if (c->authorizer.advice != NULL)
			return query_error_set(error, QUERY_SQL_ERROR, "%s; %s", text, c->authorizer.advice);
		/* fall through */
	case SQLITE_MISMATCH:
	case SQLITE_SCHEMA:
	case SQLITE_RANGE:
		return query_error_set(error, QUERY_SQL_ERROR, "%s", text);
	case SQLITE_CONSTRAINT:
		return query_error_set_constraint(error, rc, text);
	case SQLITE_AUTH:
		return query_error_set(error, QUERY_FORBIDDEN, "%s", text);
	case SQLITE_TOOBIG:
		return query_error_set(error, QUERY_TOO_LARGE, "%s",
				       sqlite3_errcode(c->db) == rc ? text : sqlite3_errstr(rc));
	case SQLITE_INTERRUPT:
		return interrupted(c, error);
	case SQLITE_BUSY:
		return query_error_set(error, QUERY_OVERLOADED, "the database is busy; try again");
	case SQLITE_NOMEM:
		if (c->guard.stop != GUARD_GO)
			return interrupted(c, error);
		return query_error_set_memory(error);
	case SQLITE_FULL:
		return query_error_set(error, QUERY_INTERNAL, "the disk is full: the request changed nothing");
	case SQLITE_IOERR:
		if (rc == SQLITE_IOERR_DATA)
			return damaged(c, error);
		return query_error_set(error, QUERY_INTERNAL,
				       "input/output error (SQLite %d): the request changed nothing", rc);
	case SQLITE_CORRUPT:
		if (rc == SQLITE_CORRUPT_VTAB) /* a damaged page would have failed its checksum instead */
			return query_error_set(error, QUERY_SQL_ERROR,
					       "%.200s: a virtual table's index does not match its content; %s", text,
					       FULL_TEXT_REMEDY);
		if (rc == SQLITE_CORRUPT_INDEX)
			return query_error_set(
			    error, QUERY_INTERNAL,
			    "the database is corrupt on this node (SQLite %d): %s; an index does not "
			    "match its table, and grizzly-supervisor scrub names it",
			    rc, text);
		if (strncmp(text, UNREADABLE_SCHEMA, sizeof(UNREADABLE_SCHEMA) - 1) == 0)
			return query_error_set(error, QUERY_INTERNAL,
					       "SQLite %s of this node cannot read the schema: %s",
					       sqlite3_libversion(), text);
		/* fall through */
	case SQLITE_NOTADB:
		return query_error_set(error, QUERY_INTERNAL, "the database is corrupt on this node (SQLite %d): %s",
				       rc, text);
	case SQLITE_FORMAT: /* only catalog_read() returns it */
		return query_error_set(error, QUERY_INTERNAL,
				       "the catalog of partitions was written by a newer version: upgrade this node");
	case SQLITE_READONLY:
		return query_error_set(error, QUERY_INTERNAL,
				       "a request that writes came to a connection that only reads");
	default:
		return query_error_set(error, QUERY_INTERNAL, "SQLite error %d: %s", rc, text);
	}
}

enum db_err conn_db_error(struct query_conn *c, int rc, struct errmsg *em, const char *what)
{
	static const enum db_err errors[256] = {
	    [SQLITE_NOMEM] = DB_NOMEM,     [SQLITE_FULL] = DB_FULL,          [SQLITE_TOOBIG] = DB_TOO_LARGE,
	    [SQLITE_CORRUPT] = DB_CORRUPT, [SQLITE_NOTADB] = DB_CORRUPT,     [SQLITE_BUSY] = DB_BUSY,
	    [SQLITE_LOCKED] = DB_BUSY,     [SQLITE_CONSTRAINT] = DB_INVALID, [SQLITE_ERROR] = DB_INVALID,
	    [SQLITE_MISUSE] = DB_INVALID};

	return errmsg_set(em, errors[rc & 0xFF] != DB_OK ? errors[rc & 0xFF] : DB_IO, "%s: %s (SQLite %d)", what,
			  rc == SQLITE_NOMEM ? "out of memory" : sqlite3_errmsg(c->db), rc);
}
