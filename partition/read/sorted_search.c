/* sorted_search.c - see sorted_search.h. */
#include "partition/read/sorted_search.h"

#include "common/sql/cursor.h"
#include "federation/schema/row_traits.h"
#include "federation/select/select_form.h"

#define VIEW_SQL "SELECT sql FROM sqlite_schema WHERE type = 'view' AND name = %Q COLLATE NOCASE"

struct search {
	sqlite3 *db;
	struct sql_lexer with;
	unsigned of_ctes; /* the traits of any of them */
	int rc;
};

static unsigned traits_of_table(struct row_traits_reader *r, const struct sql_token *token)
{
	struct search *s = r->arg;
	struct sql_lexer with = s->with;
	char *name = sql_token_name(token), *sql;
	unsigned traits = 0;

	if (name == NULL)
		s->rc = SQLITE_NOMEM;
	sql = sql_query_text(s->db, &s->rc, VIEW_SQL, name);
	if (sql != NULL)
		traits = row_traits_read(r, (struct sql_lexer){sql, sql + strlen(sql)});
	for (struct sql_token defined; s->of_ctes != 0 && select_find_definition(&with, &defined);)
		if (sql_token_same_name(&defined, token))
			traits |= s->of_ctes;
	sqlite3_free(sql);
	sqlite3_free(name);
	return traits;
}

int sorted_search_find(sqlite3 *db, struct sql_lexer with, struct sql_lexer text, bool *is_found)
{
	struct search s = {.db = db, .with = with};
	struct row_traits_reader reader = {.of_table = traits_of_table, .arg = &s};

	if (sql_has_token(text.p, text.end, "SELECT WHERE")) {
		s.of_ctes = row_traits_read(&reader, with);
		row_traits_read(&reader, text);
	}
	*is_found = reader.searches_sorted_rows;
	return s.rc;
}
