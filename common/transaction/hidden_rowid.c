/* hidden_rowid.c - see hidden_rowid.h. */
#include "common/transaction/hidden_rowid.h"

#include <string.h>

bool rowid_is_hidden(struct query_conn *c, struct statement *s)
{
	enum { ORIGIN = 3 }; /* a column */
	enum authorizer_phase phase = c->authorizer.phase;
	struct sql_cursor q;
	bool found = false;
	int compilation = 1 + sqlite3_stmt_status(s->stmt, SQLITE_STMTSTATUS_REPREPARE, false);

	if (s->rowid_checked == compilation)
		return s->rowid_is_hidden;
	c->authorizer.phase = AUTHORIZER_TRUSTED;
	q = sql_open(c->db, "PRAGMA index_list(%Q)", s->inserts_into);
	while (!found && sql_next(&q))
		found = strcmp(sql_text(&q, ORIGIN), "pk") == 0;
	c->authorizer.phase = phase;
	if (sql_close(&q) != SQLITE_OK)
		return false;
	s->rowid_checked = compilation;
	s->rowid_is_hidden = found;
	return found;
}
