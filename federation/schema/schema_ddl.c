/* schema_ddl.c - see schema_ddl.h. */
#include "federation/schema/schema_ddl.h"

#include "common/sql/outline.h"

/* The last COLLATE of a column's definition counts. */
static const char *find_collation(struct sql_lexer column)
{
	const char *found = "BINARY";

	for (struct sql_token t; sql_token_next_outer(&column, &t);)
		if (sql_token_is_word(&t, "COLLATE"))
			found = sql_take(&column, "NOCASE")  ? "NOCASE"
				: sql_take(&column, "RTRIM") ? "RTRIM"
							     : "BINARY";
	return found;
}

size_t remote_ddl_collations(const char *sql, size_t len, const char **out, size_t max)
{
	struct sql_lexer list = sql_table_definitions(sql, sql + len), item;
	struct sql_token first;
	size_t count = 0;

	/* The table's constraints follow the last column. */
	while (count < max && sql_take_item(&list, &item) && sql_token_next(&item, &first) &&
	       !sql_token_is_any(&first, "CONSTRAINT PRIMARY UNIQUE CHECK FOREIGN"))
		out[count++] = find_collation(item);
	return count;
}

bool remote_ddl_is_strict(const char *sql, size_t len)
{
	struct sql_lexer l = sql_table_definitions(sql, sql + len);

	sql_take_until(&l, 0);
	return sql_has_token(l.p, l.end, "STRICT");
}
