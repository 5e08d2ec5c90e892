/* index_changes.c - see index_changes.h. */
#define SQLITE_ENABLE_PREUPDATE_HOOK /* else sqlite3.h does not show it */
#include "master/index/index_changes.h"

#include <string.h>

#include "common/sql/cursor.h"
#include "engine/query/conn.h"

/* Whether an update leaves the row's entry as it is. */
static bool keeps_entry(const struct index_changes *c, sqlite3 *db)
{
	sqlite3_value *old, *new;
	unsigned i;

	if (c->texts->partial) /* its condition may ask for any column */
		return false;
	for (i = 0; i < c->texts->column_count; i++)
		if (sqlite3_preupdate_old(db, c->texts->columns[i], &old) != SQLITE_OK ||
		    sqlite3_preupdate_new(db, c->texts->columns[i], &new) != SQLITE_OK || !sql_values_equal(old, new))
			return false;
	return true;
}

/* db: has the old row; NULL: there was none, so that its entry cannot be in the index. */
static void note(struct index_changes *c, sqlite3 *db, sqlite3_int64 rowid)
{
	struct sql_cursor q = {.stmt = c->note, .bound = (int)c->texts->column_count};
	sqlite3_value *old;

	for (int i = 0; db != NULL && i < q.bound; i++)
		if (sql_check(&q, sqlite3_preupdate_old(db, c->texts->columns[i], &old)))
			q.rc = sqlite3_bind_value(c->note, i + 1, old);
	sql_bind_int(&q, rowid);
	c->failed |= sql_run(&q) != SQLITE_OK;
	sqlite3_clear_bindings(c->note);
}

/* Before each change of a row. */
static void on_change(void *arg, sqlite3 *db, int op, const char *schema, const char *table, sqlite3_int64 old_rowid,
		      sqlite3_int64 new_rowid)
{
	struct index_changes *c = arg;

	if (c->failed || strcmp(table, c->texts->table) != 0 || strcmp(schema, "main") != 0)
		return;
	c->backlog++;
	if (op == SQLITE_UPDATE && old_rowid == new_rowid && keeps_entry(c, db))
		return;
	if (op != SQLITE_INSERT)
		note(c, db, old_rowid);
	if (op == SQLITE_INSERT || (op == SQLITE_UPDATE && old_rowid != new_rowid))
		note(c, NULL, new_rowid);
}

int index_changes_follow(struct index_changes *c, const struct index_texts *texts, struct query_conn *writer,
			 sqlite3 *builder)
{
	int rc = sql_open_cached(builder, &c->note, texts->note).rc;

	if (rc != SQLITE_OK)
		return rc;
	c->texts = texts;
	c->writer = writer;
	capture_share_hook(writer, on_change, c);
	return SQLITE_OK;
}

void index_changes_stop(struct index_changes *c)
{
	if (c->writer != NULL)
		capture_share_hook(c->writer, NULL, NULL);
	c->writer = NULL;
	sqlite3_finalize(c->note);
	c->note = NULL;
}
