/* damaged_tables.c - see damaged_tables.h. */
#include "common/store/damaged_tables.h"

#include "common/store/integrity.h"
#include "common/store/store_internal.h"

/* dbstat fails at a damaged page, except at the last overflow page of a row, which it lists without reading it. */
static bool has_damage(struct store *s, sqlite3_stmt *pages, const sqlite3_value *name, const atomic_bool *cancelled)
{
	bool is_marked = false;

	sqlite3_bind_value(pages, 1, name); /* after a failure, there are no rows */
	while (!is_marked && !atomic_load(cancelled) && sqlite3_step(pages) == SQLITE_ROW) {
		const uint32_t pgno = (uint32_t)sqlite3_column_int64(pages, 0);

		is_marked = pgno > 0 && sums_has(&s->sums, pgno) && atomic_load(SUMS_AT(&s->sums, damage, pgno)) != 0;
	}
	return sqlite3_reset(pages) != SQLITE_OK || is_marked;
}

static void put_names(struct buf *out, struct store *s, sqlite3 *db, const atomic_bool *cancelled)
{
	static const char trees_sql[] =
	    "SELECT name, iif(type = 'index', 'an index of ', '') || printf('table \"%w\"', tbl_name) "
	    "FROM sqlite_schema WHERE rootpage > 0 ORDER BY 2 DESC";
	/* The prefix makes SQLite pass over a user's table of that name. */
	static const char pages_sql[] = "SELECT pageno FROM temp.dbstat('main') WHERE name = ?";
	sqlite3_stmt *trees = NULL, *pages = NULL;

	store_check_always(db);
	if (sqlite3_prepare_v2(db, trees_sql, -1, &trees, NULL) == SQLITE_OK &&
	    sqlite3_prepare_v2(db, pages_sql, -1, &pages, NULL) == SQLITE_OK)
		while (sqlite3_step(trees) == SQLITE_ROW)
			if (has_damage(s, pages, sqlite3_column_value(trees, 0), cancelled))
				buf_printf(out, "%s%s", out->len == 0 ? " in " : ", ", sqlite3_column_text(trees, 1));
	sqlite3_finalize(pages); /* an error only leaves names out */
	sqlite3_finalize(trees);
}

enum db_err damaged_tables_explain(struct store *s, const atomic_bool *cancelled, struct errmsg *em)
{
	struct store_damage damage;
	struct buf names = {0};
	sqlite3 *db = NULL;

	if (store_open_reader(s, &db, em) == DB_OK)
		put_names(&names, s, db, cancelled);
	sqlite3_close(db);
	damage = store_get_damage(s);
	errmsg_set(em, DB_CORRUPT, "%s%.*s; if no other node has a copy, save the other tables with /dump?tables=",
		   damage.text[0] != '\0' ? damage.text : "a page is damaged", (int)names.len,
		   names.len > 0 ? (const char *)names.data : "");
	buf_fini(&names);
	return DB_CORRUPT;
}
