/* schema_copy_prepare.c - see schema_copy.h: how a statement's uses of tables are found. */
#include "engine/rights/schema_copy_priv.h"

#include <string.h>

#include "common/api/known_messages.h"

enum { OPCODE = 1, P2 = 3, P3 = 4 }; /* columns of EXPLAIN */

static bool require(const struct schema_copy *copy, enum table_right right, const char *table)
{
	return copy->policy.require(copy->policy.arg, right, table);
}

/* ---- tables that the copy has */

static bool allows_action(const struct schema_copy *copy, int action, const char *name, const char *detail,
			  const char *schema, const char *view)
{
	switch (action) {
	case SQLITE_READ: /* A name without a schema may be that of a CTE. */
		return schema == NULL || require(copy, RIGHT_SELECT, name);
	case SQLITE_FUNCTION:
		return view == NULL || strcmp(detail, VIEW_MARKER) != 0 || require(copy, RIGHT_SELECT, view);
	case SQLITE_INSERT:
		return require(copy, RIGHT_INSERT, name);
	case SQLITE_UPDATE: /* SQLite reports an UPDATE of the schema when a stand-in declares its columns. */
		return strcmp(name, "sqlite_master") == 0 ||
		       (require(copy, RIGHT_UPDATE, name) && require(copy, RIGHT_SELECT, name));
	case SQLITE_DELETE:
		return require(copy, RIGHT_DELETE, name) && require(copy, RIGHT_SELECT, name);
	default:
		return action == SQLITE_SELECT || action == SQLITE_RECURSIVE;
	}
}

static int authorize(void *arg, int action, const char *name, const char *detail, const char *schema, const char *view)
{
	const struct schema_copy *copy = arg;

	if (copy->policy.require == NULL || allows_action(copy, action, name, detail, schema, view))
		return SQLITE_OK;
	return SQLITE_DENY;
}

int schema_copy_install_authorizer(struct schema_copy *copy)
{
	return sqlite3_set_authorizer(copy->db, authorize, copy);
}

static int require_root_page(struct schema_copy *copy, int64_t page)
{
	struct sql_cursor q =
	    sql_open_cached(copy->db, &copy->find_root, "SELECT tbl_name FROM sqlite_schema WHERE rootpage = ?");

	sql_bind_int(&q, page);
	if (sql_next(&q) && !require(copy, RIGHT_SELECT, sql_text(&q, 0)))
		sql_check(&q, SQLITE_AUTH);
	return sql_close(&q);
}

/* The authorizer misses the columns of USING and NATURAL, and the source of INSERT … SELECT *. */
static int check_program(struct schema_copy *copy, sqlite3_stmt *program)
{
	struct sql_cursor q = {.stmt = program};

	while (sql_next(&q)) {
		const char *opcode = sql_text(&q, OPCODE);

		if ((strcmp(opcode, "OpenRead") == 0 || strcmp(opcode, "ReopenIdx") == 0) && sql_int(&q, P3) == 0)
			sql_check(&q, require_root_page(copy, sql_int(&q, P2)));
	}
	return sql_close(&q);
}

/* ---- tables that it lacks */

static int set_missing(struct copy_statement *s, const char *name)
{
	sqlite3_free(s->missing);
	s->missing = sqlite3_mprintf("%s", name);
	return s->missing != NULL ? SQLITE_OK : SQLITE_NOMEM;
}

static int connect_suspect(sqlite3 *, void *arg, int, const char *const *, sqlite3_vtab **, char **)
{
	struct copy_statement *s = arg;

	s->uses_suspect = true;
	return SQLITE_ERROR;
}

/* SQLite registers some modules itself when a statement names them, such as those of the PRAGMAs. They count as
 * missing, and are dropped, as is the suspect's. */
static int drop_other_modules(struct schema_copy *copy, struct copy_statement *s)
{
	struct sql_cursor q = sql_open(copy->db, "PRAGMA module_list");

	while (sql_next(&q))
		if (!schema_copy_has_module(copy, sql_text(&q, 0)) && sql_check(&q, set_missing(s, sql_text(&q, 0))))
			sql_check(&q, sqlite3_create_module(copy->db, s->missing, NULL, NULL));
	return sql_close(&q);
}

/* ---- preparing */

static int prepare(struct schema_copy *copy, struct copy_statement *s)
{
	sqlite3_stmt *program;
	const char *missing;
	int rc = sqlite3_prepare_v2(copy->db, s->sql, (int)(s->end - s->sql) + 1, &program, &s->tail);

	if (rc == SQLITE_ERROR && (missing = message_rest(sqlite3_errmsg(copy->db), MESSAGE_NO_SUCH_TABLE)) != NULL)
		return set_missing(s, missing);
	if (rc == SQLITE_OK && copy->has_unreadable_table)
		rc = check_program(copy, program);
	sqlite3_finalize(program); /* repeats the step's error */
	return rc;
}

int schema_copy_prepare(struct schema_copy *copy, struct copy_statement *s, struct copy_policy policy)
{
	static const sqlite3_module suspect = {.xConnect = connect_suspect};
	int rc, dropped;

	s->missing = NULL;
	if (s->suspect != NULL && !schema_copy_has_module(copy, s->suspect) &&
	    (rc = sqlite3_create_module(copy->db, s->suspect, &suspect, s)) != SQLITE_OK)
		return rc;
	copy->policy = policy;
	rc = prepare(copy, s);
	copy->policy = (struct copy_policy){0};
	if ((dropped = drop_other_modules(copy, s)) != SQLITE_OK)
		return dropped;
	return rc == SQLITE_OK && s->missing != NULL ? SQLITE_ERROR : rc;
}
