/* root_marks.c - see root_marks.h. */
#include "common/store/adoption/root_marks.h"

#include <stdlib.h>

#include "common/store/adoption/schema_roots.h"

struct new_roots {
	const struct pgno_set *old_roots;
	sqlite3_str *list; /* separated by commas */
};

static int list_if_new(void *arg, int, char **values, char **)
{
	const struct new_roots *found = arg;
	const uint32_t root = (uint32_t)strtoul(values[0], NULL, 10);

	if (!pgno_set_has(found->old_roots, root))
		sqlite3_str_appendf(found->list, "%s%u", sqlite3_str_length(found->list) > 0 ? "," : "", root);
	return 0;
}

static int mark(sqlite3 *db, const char *list)
{
	char *sql = sqlite3_mprintf("PRAGMA writable_schema = ON;"
				    "UPDATE main.sqlite_schema SET rootpage = rootpage + %u WHERE rootpage IN (%s);"
				    "PRAGMA writable_schema = OFF",
				    ROOT_MARK, list);
	const int rc = sql != NULL ? sqlite3_exec(db, sql, NULL, NULL, NULL) : SQLITE_NOMEM;

	sqlite3_free(sql);
	return rc;
}

int root_marks_add(sqlite3 *db, const struct pgno_set *old_roots)
{
	struct new_roots found = {old_roots, sqlite3_str_new(NULL)};
	int rc =
	    sqlite3_exec(db, "SELECT rootpage FROM main.sqlite_schema WHERE rootpage > 0", list_if_new, &found, NULL);

	if (rc == SQLITE_OK)
		rc = sqlite3_str_errcode(found.list);
	if (rc == SQLITE_OK && sqlite3_str_length(found.list) > 0)
		rc = mark(db, sqlite3_str_value(found.list));
	sqlite3_free(sqlite3_str_finish(found.list));
	return rc;
}
