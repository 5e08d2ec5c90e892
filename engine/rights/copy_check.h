/*
 * copy_check.h - lets SQLite find the tables of a role's reads and DML, without any knowledge of their grammar.
 *
 * SQLite prepares each statement on the role's schema_copy. If it misses a table that the role may use, the copy gets
 * that table, and SQLite tries again. If it misses any other table, the statement is refused, even if this node lacks
 * the table too. After any other error the statement is undecided, because another node may have a newer schema or
 * SQLite. A statement beyond the request's budget ends the check. For the connection's thread.
 */
#ifndef GRIZZLY_ENGINE_RIGHTS_COPY_CHECK_H
#define GRIZZLY_ENGINE_RIGHTS_COPY_CHECK_H

#include "common/auth/table_roles.h"
#include "common/base/lru.h"
#include "engine/query/conn.h"

#define SCHEMA_COPIES_MAX     32
#define SCHEMA_COPY_BYTES_MAX ((size_t)512 << 10)

/* Those of the last roles. Zero-initialise it, and call schema_copies_clear() before the connection is closed. */
struct schema_copies {
	struct lru by_rights;
	uint64_t schema_version;
};

void schema_copies_clear(struct schema_copies *copies);

/* The allocations and CPU time that the check has spent on one request. The caller zeroes the struct. */
struct copy_budget {
	uint64_t spent;
	uint64_t until_cpu_us;
	bool is_late; /* the CPU time has run out */
};

/* For one text. Set the first fields, and zero the rest. */
struct copy_check {
	struct query_conn *conn;
	struct schema_copies *copies;
	uint64_t rights;                                                      /* a hash of the role's */
	uint64_t schema_version;                                              /* as in struct schema_names */
	bool (*allows)(void *arg, enum table_right right, const char *table); /* must not use the connection */
	bool (*always_allows_read)(void *arg, const char *table);             /* whatever the schema is */
	void *arg;
	struct copy_budget *budget;

	unsigned undecided; /* statements */
	bool is_refused;
	bool is_too_large; /* the budget has run out at refusal.statement */
	struct {
		int statement; /* how many come before it */
		size_t offset;
		enum table_right right;
		char table[256];
	} refusal;

	/* Private. */
	struct schema_copy *copy;
};

/* False: out of memory. */
bool copy_check_run(struct copy_check *k, const char *sql, size_t len);

#endif
