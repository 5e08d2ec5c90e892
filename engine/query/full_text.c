/* full_text.c - see full_text.h. */
#include "engine/query/full_text.h"

#include "common/sql/cursor.h"

int full_text_refresh(sqlite3 *db)
{
	struct sql_cursor tables =
	    sql_open(db, "SELECT name FROM main.sqlite_schema WHERE type = 'table' AND ifnull(rootpage, 0) = 0 "
			 "AND instr(lower(sql), 'fts5')");

	while (sql_next(&tables)) {
		/* A search for the empty phrase reads no content, which a table may lack. */
		const int rc = sql_exec(db, "SELECT 1 FROM main.\"%w\"('\"\"')", sql_text(&tables, 0));

		/* A table that cannot be searched is of another module, or the check will report it. */
		if ((rc & 0xFF) != SQLITE_ERROR && (rc & 0xFF) != SQLITE_CORRUPT)
			sql_check(&tables, rc);
	}
	return sql_close(&tables);
}

bool full_text_is_stale(const char *verdict)
{
	return sqlite3_strglob("malformed inverted index for FTS[345] table *", verdict) == 0 ||
	       sqlite3_strglob("unable to validate the inverted index for FTS*: SQL logic error", verdict) == 0 ||
	       sqlite3_strglob("fts5: checksum mismatch for table *", verdict) == 0;
}
