/*
 * new_tables.h - recognises a transaction that only creates tables and fills them, as pandas' to_sql() does.
 *
 * Its DDL takes the write lock. But nobody else can use its tables, so it may give the lock back, and go on privately
 * without claims. If the text of a statement misleads this module, COMMIT meets a conflict at worst. Pure.
 */
#ifndef GRIZZLY_ENGINE_TRANSACTION_NEW_TABLES_H
#define GRIZZLY_ENGINE_TRANSACTION_NEW_TABLES_H

#include "common/api/request.h"
#include "common/sql/statement_kind.h"

/* All zero at first. */
struct new_tables {
	struct buf names; /* each ends with a NUL */
	size_t ddl_depth; /* a ROLLBACK TO that leaves at most so many levels undoes the last DDL */
	bool needs_lock;  /* until the transaction ends */
	bool may_be_old;  /* likewise: DDL was undone, so a name may mean a table that others use */
};

/* Call it before each statement from the one that takes the write lock on. */
void new_tables_note(struct new_tables *t, const struct query_statement *s, enum sql_kind kind);
/* Call it after each statement that has succeeded. depth counts the open transaction and its savepoints. */
void new_tables_follow(struct new_tables *t, enum sql_kind kind, size_t depth);
void new_tables_clear(struct new_tables *t);

#endif
