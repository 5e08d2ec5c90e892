/*
 * statement_kind.h - classifies an SQL statement by its first words.
 *
 * The rest of the statement is not checked: SQLite does that when it prepares the statement. Pure; cannot fail.
 */
#ifndef GRIZZLY_COMMON_SQL_STATEMENT_KIND_H
#define GRIZZLY_COMMON_SQL_STATEMENT_KIND_H

#include "common/sql/lexer.h"

/* The functions below depend on this order. */
enum sql_kind {
	SQL_READ,   /* SELECT, VALUES, EXPLAIN */
	SQL_WITH,   /* a read or DML; see sql_main_kind_of() */
	SQL_PRAGMA, /* reads, writes or changes a setting */
	SQL_DML,    /* INSERT, REPLACE, UPDATE, DELETE */

	SQL_DDL,   /* CREATE and DROP, except of an index */
	SQL_INDEX, /* CREATE INDEX, DROP INDEX */
	SQL_ALTER,
	SQL_OTHER, /* ANALYZE, REINDEX, and any text that is not recognised */

	SQL_VACUUM,
	SQL_VACUUM_INTO,
	SQL_MEMBERSHIP, /* ADD and REMOVE, as in ADD REPLICA; REBALANCE; ALTER PARTITION; CANCEL QUERY; RESET */
	SQL_FEED,       /* START FEED, STOP FEED */
	SQL_SHOW,

	SQL_BEGIN,
	SQL_COMMIT,   /* also END */
	SQL_ROLLBACK, /* of the whole transaction */
	SQL_SAVEPOINT,
	SQL_RELEASE,
	SQL_ROLLBACK_TO,
};

/* The kind of the first statement in the text. */
enum sql_kind sql_kind_of(const char *sql, const char *end);
enum sql_kind sql_main_kind_of(const char *sql, const char *end); /* the same after any WITH clause */
/* Takes WITH and its common table expressions, if they come next. The lexer is then before the main statement. */
void sql_take_with(struct sql_lexer *l);

static inline bool sql_is_read_or_dml(enum sql_kind kind)
{
	return kind == SQL_READ || kind == SQL_WITH || kind == SQL_DML;
}

static inline bool sql_may_change_schema(enum sql_kind kind)
{
	return kind >= SQL_DDL && kind <= SQL_OTHER;
}

static inline bool sql_surely_writes(enum sql_kind kind)
{
	return kind >= SQL_DML && kind <= SQL_OTHER;
}

/* These statements are not allowed in a transaction. */
static inline bool sql_runs_alone(enum sql_kind kind)
{
	return kind >= SQL_VACUUM && kind <= SQL_SHOW;
}

/* Transaction control, including savepoints. */
static inline bool sql_is_control(enum sql_kind kind)
{
	return kind >= SQL_BEGIN;
}

static inline bool sql_may_write(enum sql_kind kind)
{
	return kind != SQL_READ && !sql_is_control(kind);
}

bool sql_is_explain(const char *p, const char *end);

/* ---- statements of interactive transactions */

enum begin_kind { BEGIN_DEFERRED, BEGIN_IMMEDIATE, BEGIN_EXCLUSIVE, BEGIN_CONCURRENT, BEGIN_READONLY };

struct statement_text {
	enum sql_kind kind;
	enum begin_kind begin; /* of SQL_BEGIN */
	bool is_federated;     /* it names a host:port@table */
	bool has_quoted_ref;   /* or a "host:port@table", which may be local (table_refs.h) */
	bool locks, no_wait;   /* it has FOR UPDATE; with NOWAIT */
};

/* Like sql_kind_of(), but a blank text is SQL_READ. BEGIN CONCURRENT, BEGIN READONLY and ROLLBACK may never reach
 * SQLite, so they are recognised only if nothing follows; else they count as BEGIN DEFERRED and SQL_ROLLBACK_TO. */
struct statement_text statement_text_read(const char *sql, size_t len);

#endif
