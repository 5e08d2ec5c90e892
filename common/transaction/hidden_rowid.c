/* hidden_rowid.c - see hidden_rowid.h. */
#include "common/transaction/hidden_rowid.h"

#include <string.h>

bool rowid_is_hidden(struct query_conn *c, const char *table)
{
	enum { ORIGIN = 3 }; /* a column */
	enum authorizer_phase phase = c->authorizer.phase;
	struct sql_cursor q;
	bool found = false;

	c->authorizer.phase = AUTHORIZER_TRUSTED;
	q = sql_open(c->db, "PRAGMA index_list(%Q)", table);
	while (!found && sql_next(&q))
		found = strcmp(sql_text(&q, ORIGIN), "pk") == 0;
	c->authorizer.phase = phase;
	return sql_close(&q) == SQLITE_OK && found;
}
