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
	bool needs_lock;  /* until the transaction ends */
};

/* Call it before each statement from the one that takes the write lock on. */
void new_tables_note(struct new_tables *t, const struct query_statement *s, enum sql_kind kind);
void new_tables_clear(struct new_tables *t);

#endif
