/*
 * schema_copy.h - a connection in memory with empty copies of some of a source's tables. SQLite prepares statements on
 * it, and never runs them.
 *
 * It begins without tables and modules. A table's copy has its indexes, but no triggers, and foreign keys are off.
 * A view keeps only its columns. A virtual table or a table-valued function becomes a stand-in
 * (engine/probe/stand_ins.h), so that the copy needs neither shadow tables nor extensions.
 *
 * The functions return SQLite's result codes. The source must allow the node's own SQL. For the source's thread.
 */
#ifndef GRIZZLY_ENGINE_RIGHTS_SCHEMA_COPY_H
#define GRIZZLY_ENGINE_RIGHTS_SCHEMA_COPY_H

#include "common/auth/table_roles.h"
#include "common/sql/cursor.h"

struct schema_copy;

struct copy_policy {
	/* Is asked about the uses of the tables that the copy has. False fails the preparation. */
	bool (*require)(void *arg, enum table_right right, const char *table);
	void *arg;
};

/* Free *out after an error too. The source outlives it. */
int schema_copy_create(struct schema_copy **out, sqlite3 *source);
void schema_copy_free(void *copy);
size_t schema_copy_bytes(const struct schema_copy *copy); /* of its tables */

/* SQLITE_NOTFOUND: the source lacks the table, or the copy has it already. After other errors, free the copy.
 * is_readable: the policy need not hear of every read. */
int schema_copy_add(struct schema_copy *copy, const char *name, bool is_readable);

struct copy_statement {
	const char *sql, *end; /* it begins with EXPLAIN, and a NUL is at `end` */
	/* NULL, or a name that the copy lacks. */
	const char *suspect;

	bool uses_suspect; /* SQLite has looked for such a table */
	const char *tail;  /* after SQLITE_OK: the end of the first statement */
	char *missing; /* after an error: NULL, or a name that SQLite has not found, perhaps after a schema and a dot */
};

/* The caller passes s->missing to sqlite3_free(). After other errors than SQLITE_ERROR and SQLITE_AUTH, free the copy. */
int schema_copy_prepare(struct schema_copy *copy, struct copy_statement *s, struct copy_policy policy);

#endif
