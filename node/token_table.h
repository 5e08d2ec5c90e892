/* token_table.h - the table _grizzly_tokens, whose one row is the cluster's sealed token set. One thread. */
#ifndef GRIZZLY_NODE_TOKEN_TABLE_H
#define GRIZZLY_NODE_TOKEN_TABLE_H

#include "common/base/buf.h"
#include "common/store/store.h"

/* Begins as zero but for store. */
struct token_table {
	struct store *store;
	sqlite3 *db;  /* opened at the first look */
	uint64_t lsn; /* visible at the last look */
	char *sealed; /* the committed row; NULL: none */
};

void token_table_fini(struct token_table *t);
/* Brings t->sealed up to date. Sets *changed if that has changed, and never clears it. DB_IO, DB_NOMEM. */
enum db_err token_table_look(struct token_table *t, bool *changed, struct errmsg *em);
/* The statements that replace the row, NUL-terminated. sealed: hex digits. */
void token_table_put_sql(struct buf *out, const char *sealed);

#endif
