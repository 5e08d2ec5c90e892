/* token_table.c - see token_table.h. */
#include "node/token_table.h"

#include <sqlite3.h>
#include <stdlib.h>
#include <string.h>

#include "common/sql/cursor.h"

#define TABLE "_grizzly_tokens"

void token_table_fini(struct token_table *t)
{
	sqlite3_close(t->db);
	free(t->sealed);
}

void token_table_put_sql(struct buf *out, const char *sealed)
{
	buf_printf(out,
		   "CREATE TABLE IF NOT EXISTS " TABLE "(sealed TEXT NOT NULL); DELETE FROM " TABLE
		   "; INSERT INTO " TABLE " VALUES ('%s')",
		   sealed);
	buf_put_u8(out, 0);
}

static enum db_err take_row(struct token_table *t, sqlite3_stmt *row, bool *changed, struct errmsg *em)
{
	const char *sealed = (const char *)sqlite3_column_text(row, 0);

	if (sealed != NULL && t->sealed != NULL && strcmp(sealed, t->sealed) == 0)
		return DB_OK;
	free(t->sealed);
	t->sealed = sealed != NULL ? strdup(sealed) : NULL;
	*changed = true;
	return t->sealed != NULL ? DB_OK : errmsg_set(em, DB_NOMEM, "out of memory for the tokens");
}

enum db_err token_table_look(struct token_table *t, bool *changed, struct errmsg *em)
{
	uint64_t lsn = store_visible_lsn(t->store);
	enum db_err err = t->db == NULL ? store_open_reader(t->store, &t->db, em) : DB_OK;
	struct sql_cursor q;

	if (err != DB_OK || lsn == t->lsn)
		return err;
	q = sql_open(t->db, "SELECT sealed FROM " TABLE);
	if (sql_next(&q))
		err = take_row(t, q.stmt, changed, em);
	if (sql_close(&q) != SQLITE_OK && q.rc != SQLITE_ERROR) /* SQLITE_ERROR: no such table yet */
		err = errmsg_set(em, DB_IO, "cannot read " TABLE ": %s", sqlite3_errmsg(t->db));
	if (err == DB_OK)
		t->lsn = lsn;
	return err;
}
