/*
 * fuzz_pushdown.c - the pushdown of any statement over the remote tables "h:1@a" and "h:1@b", and the local table c.
 *
 * If SQLite accepts the statement, it also accepts each part that would be sent, and the rewritten statement. That has
 * the same parameters and as many columns.
 */
#include <stdlib.h>

#include "engine/query/conn.h"
#include "federation/pushdown/pushdown.h"
#include "federation/scan/scan.h"
#include "federation/scan/virtual_table.h"
#include "federation/schema/schema_local.h"
#include "tests/fuzz/fuzz.h"

#define A "(k INTEGER PRIMARY KEY, n TEXT COLLATE NOCASE, v);"
#define B "(k INT, \"end\" REAL, \"left\", PRIMARY KEY(k, \"end\"));"
#define TABLES                                                                                                         \
	"CREATE TABLE a" A "CREATE TABLE \"h:1@a\"" A "CREATE TABLE b" B "CREATE TABLE \"h:1@b\"" B                    \
	"CREATE TABLE c(id INTEGER PRIMARY KEY, x TEXT, v)"

/* The columns of a correlated subquery's keys vary, and its SQL has been prepared for its description. */
static void check_part(sqlite3 *db, const struct remote_schema *schema)
{
	struct sql_cursor q;

	if (schema->outer_count > 0)
		return;
	q = sql_open(db, "SELECT * FROM %s AS t WHERE %s", schema->from, schema->filter != NULL ? schema->filter : "1");
	FUZZ_CHECK(q.stmt == NULL || (size_t)sqlite3_bind_parameter_count(q.stmt) == schema->param_count);
	FUZZ_CHECK(sql_close(&q) == SQLITE_OK);
}

static void check_rewritten(struct remote_query *q, sqlite3_stmt *original, const struct buf *sql)
{
	sqlite3 *db = q->local->db;
	struct sql_cursor rewritten;

	for (size_t i = 0; i < q->table_count; i++)
		check_part(db, q->tables[i]->schema);
	FUZZ_CHECK(remote_vtab_register(q, db) == SQLITE_OK);
	rewritten = sql_open(db, "%.*s", (int)sql->len, sql->data);
	if (rewritten.stmt != NULL) {
		FUZZ_CHECK(sqlite3_column_count(rewritten.stmt) == sqlite3_column_count(original));
		FUZZ_CHECK(sqlite3_bind_parameter_count(rewritten.stmt) == sqlite3_bind_parameter_count(original));
		for (int i = 1; i <= sqlite3_bind_parameter_count(original); i++)
			FUZZ_CHECK(sqlite3_stricmp(sqlite3_bind_parameter_name(rewritten.stmt, i),
						   sqlite3_bind_parameter_name(original, i)) == 0);
	}
	FUZZ_CHECK(sql_close(&rewritten) == SQLITE_OK);
	remote_vtab_unregister(q, db);
}

static struct remote_schema *refuse(const struct named_table *t, struct remote_query *q, const char *source,
				    struct query_error *failure)
{
	(void)t;
	(void)q;
	(void)source;
	(void)failure;
	return NULL;
}

static void check_statement(struct remote_query *q, const struct named_tables *named, struct sql_lexer sql)
{
	struct sql_cursor original = sql_open(q->local->db, "%.*s", (int)(sql.end - sql.p), sql.p);
	struct numbered_text statement;
	struct pushdown p = {.q = q,
			     .named = named,
			     .statement = &statement,
			     .is_explained = true,
			     .may_guess = true,
			     .describe_query = refuse};
	struct buf pushed = {0}, restored = {0};

	FUZZ_CHECK(numbered_text_read(&statement, sql, &(struct query_statement){0}, &(size_t){0}));
	if (pushdown_run(&p, &pushed) == QUERY_OK) {
		numbered_text_restore(&restored, &statement, sql_span(&pushed));
		if (original.stmt != NULL)
			check_rewritten(q, original.stmt, &restored);
	}
	pushdown_fini(&p);
	sql_close(&original);
	numbered_text_fini(&statement);
	buf_fini(&pushed);
	buf_fini(&restored);
}

static void check_with_tables(struct sql_lexer sql)
{
	const struct federated_ref refs[] = {{.address = "h:1", .table = (char[]){"a"}, .table_len = 1},
					     {.address = "h:1", .table = (char[]){"b"}, .table_len = 1}};
	struct query_conn conn = {0};
	struct remote_query q = {.schemas = remote_schemas_create(), .local = &conn};
	struct named_tables named = {0};

	FUZZ_CHECK(q.schemas != NULL && sqlite3_open(":memory:", &conn.db) == SQLITE_OK);
	FUZZ_CHECK(sql_exec(conn.db, TABLES) == SQLITE_OK);
	for (size_t i = 0; i < sizeof(refs) / sizeof(refs[0]); i++) {
		struct named_table *table = named_tables_add(&named, &refs[i]);

		FUZZ_CHECK(table != NULL &&
			   local_schema_read(conn.db, refs[i].table, false, &table->schema) == SQLITE_OK);
	}
	check_statement(&q, &named, sql);
	remote_scans_free(&q);
	remote_tables_free(&q);
	remote_schemas_free(q.schemas);
	named_tables_free(&named);
	FUZZ_CHECK(sqlite3_close(conn.db) == SQLITE_OK);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const struct sql_lexer sql = {(const char *)data, (const char *)data + size};

	/* Some PRAGMAs change the whole process while they are prepared. */
	if (size == 0 || memchr(data, '\0', size) != NULL || sql_has_token(sql.p, sql.end, "PRAGMA"))
		return 0;
	check_with_tables(sql);
	return 0;
}
