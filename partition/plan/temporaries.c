/* temporaries.c - see temporaries.h. */
#include "partition/plan/temporaries.h"

#include "common/sql/cursor.h"
#include "common/sql/table_walk.h"

#define FIND_SQL "SELECT 1 FROM temp.sqlite_schema WHERE type IN ('table', 'view') AND name = %Q COLLATE NOCASE"

/* In a group, no temporary object outlasts the transaction that has created it. */
static bool may_exist(sqlite3 *db)
{
	return sqlite3_txn_state(db, "temp") == SQLITE_TXN_WRITE;
}

static int find_name(sqlite3 *db, const struct sql_token *token, bool *found)
{
	char *name = sql_token_name(token);
	int rc = SQLITE_OK;

	if (name == NULL)
		return SQLITE_NOMEM;
	*found = sqlite3_strnicmp(name, "sqlite_temp_", strlen("sqlite_temp_")) == 0 ||
		 sql_query_int(db, &rc, FIND_SQL, name) != 0;
	sqlite3_free(name);
	return rc;
}

int temporaries_find_target(sqlite3 *db, const struct sql_outline *write, bool *found)
{
	*found = write->schema != NULL && strcmp(write->schema, "temp") == 0;
	return write->schema == NULL && may_exist(db) ? find_name(db, &write->name, found) : SQLITE_OK;
}

static int walk_reads(sqlite3 *db, struct sql_lexer text, bool *found)
{
	struct table_walk walk = {.lexer = text};
	struct sql_token name;
	int rc = SQLITE_OK;

	while (rc == SQLITE_OK && !*found && table_walk_next(&walk, USE_READ, &name)) {
		const bool has_schema = name.start != walk.token.start;

		if (has_schema)
			*found = sql_token_is_named(&walk.token, "temp");
		else
			rc = find_name(db, &name, found);
	}
	if (!table_walk_end(&walk))
		rc = SQLITE_NOMEM;
	return rc;
}

int temporaries_find_read(sqlite3 *db, struct sql_lexer text, bool *found)
{
	*found = false;
	return may_exist(db) ? walk_reads(db, text, found) : SQLITE_OK;
}
