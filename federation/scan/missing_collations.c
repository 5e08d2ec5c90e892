/* missing_collations.c - see missing_collations.h. */
#include "federation/scan/missing_collations.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/log.h"
#include "common/sql/cursor.h"
#include "common/sql/lexer.h"
#include "federation/scan/table.h"

/* The connection owns it. */
struct missing_collation {
	SLIST_ENTRY(missing_collation) link;
	const struct remote_table *table; /* the first that has it; NULL: its query has ended */
	sqlite3 *db;
	char name[];
};

static int compare(void *arg, int a_len, const void *a, int b_len, const void *b)
{
	const struct missing_collation *m = arg;
	const int order = a_len != b_len ? a_len - b_len : a_len > 0 ? memcmp(a, b, (size_t)a_len) : 0;
	struct query_error error;

	if (m->table == NULL) {
		sqlite3_interrupt(m->db);
	} else if (order != 0 && m->table->query->error.code == QUERY_OK) {
		if (strcmp(m->name, REMOTE_UNKNOWN_COLLATION) == 0)
			query_error_set(&error, QUERY_SQL_ERROR,
					"%s: its columns may have an extension's collation, which an extension's "
					"function or INDEXED BY hides; name the collation with COLLATE",
					m->table->name);
		else
			query_error_set(
			    &error, QUERY_SQL_ERROR,
			    "%s: no such collation sequence in this cluster: %s; load its extension here too, or "
			    "compare with COLLATE BINARY",
			    m->table->name, m->name);
		remote_query_fail(m->table->query, &error);
	}
	return order;
}

static int add_if_missing(const struct remote_table *table, const char *quoted, sqlite3 *db)
{
	struct sql_cursor probe = sql_open(db, "SELECT '' < '' COLLATE %s", quoted);
	struct missing_collation *m;
	int rc = sql_close(&probe);

	if ((rc & 0xff) != SQLITE_ERROR)
		return rc;
	if ((m = malloc(sizeof(*m) + strlen(quoted) + 1)) == NULL)
		return SQLITE_NOMEM;
	*m = (struct missing_collation){.table = table, .db = db};
	sql_unquote(m->name, quoted, strchr(quoted, '\0'));
	rc = sqlite3_create_collation_v2(db, m->name, SQLITE_UTF8, m, compare, free);
	if (rc == SQLITE_OK)
		SLIST_INSERT_HEAD(&table->query->missing_collations, m, link);
	else
		free(m);
	return rc;
}

int missing_collations_add(struct remote_query *q, sqlite3 *db)
{
	int rc = SQLITE_OK;

	for (size_t i = 0; i < q->table_count; i++) {
		const struct remote_schema *schema = q->tables[i]->schema;

		for (size_t k = 0; !schema->in_group && k < schema->column_count && rc == SQLITE_OK; k++)
			if (schema->columns[k].other_collation != NULL)
				rc = add_if_missing(q->tables[i], schema->columns[k].other_collation, db);
	}
	return rc;
}

/* SQLite frees m before it has finished with the name, so that needs a copy. */
static void remove_from_db(const struct missing_collation *m)
{
	char *name = strdup(m->name);

	if (name == NULL || sqlite3_create_collation(m->db, name, SQLITE_UTF8, NULL, NULL) != SQLITE_OK)
		log_warn("the stand-in for the collation %s cannot be removed from a connection", m->name);
	free(name);
}

void missing_collations_remove(struct remote_query *q, sqlite3 *db)
{
	struct missing_collation *m, *next;

	for (m = SLIST_FIRST(&q->missing_collations); m != NULL; m = next) {
		next = SLIST_NEXT(m, link);
		if (m->db != db)
			continue;
		SLIST_REMOVE(&q->missing_collations, m, missing_collation, link);
		m->table = NULL;
		remove_from_db(m);
	}
}
