/*
 * fuzz_rights.c - the check of rights on tables, and the classes of the audit log.
 *
 * The input is SQL. If the walk allows it, SQLite's program for it uses no table beyond the role (rights_oracle.h).
 * SQLite's check alone refuses its forbidden reads, but no valid text that the walk allows. An input that begins with a
 * brace is the setting `roles` instead; every valid one can be searched.
 */
#include <string.h>

#include "common/api/statement_audit.h"
#include "common/sql/splitter.h"
#include "common/sql/statement_kind.h"
#include "tests/fuzz/fuzz.h"
#include "tests/unit/engine/rights/rights_oracle.h"

#define SQL_BYTES_MAX 600 /* CTEs that use each other twice take exponential time to prepare */

static struct oracle oracle;

static void close_oracle(void)
{
	oracle_fini(&oracle);
}

static void check_setting(const char *text)
{
	static struct cluster_config config;
	struct table_roles *roles;
	struct buf document = {0};

	config_init(&config);
	buf_printf(&document, "{\"roles\":%s}", text);
	if (config_parse(&config, (const char *)document.data, document.len, "cluster.json", NULL) == DB_OK) {
		const struct table_role *role;

		FUZZ_CHECK((roles = table_roles_create(&config)) != NULL);
		FUZZ_CHECK(table_roles_grant(roles, role_id("migrate")).kind == ROLE_MIGRATE);
		if ((role = table_roles_find(roles, role_id("r"))) != NULL && table_role_hash(role, RIGHT_SELECT) == 0)
			FUZZ_CHECK(table_role_match(role, RIGHT_SELECT, text, strlen(text)) == TABLE_UNLISTED);
		table_roles_release(roles);
	}
	buf_fini(&document);
}

/* The audit log would miss a statement that only SQLite takes for one. Preparing a PRAGMA can execute it. */
static void check_statement_end(const char *text)
{
	const char *end = strchr(text, '\0'), *start = sql_skip_blank(text, end), *tail;
	sqlite3_stmt *statement;

	if (sql_kind_of(start, end) != SQL_PRAGMA && !sql_comes_next((struct sql_lexer){start, end}, "EXPLAIN") &&
	    sqlite3_prepare_v2(oracle.db, start, -1, &statement, &tail) == SQLITE_OK) {
		FUZZ_CHECK(sql_skip_blank(sql_statement_end(start, end), end) == sql_skip_blank(tail, end));
		sqlite3_finalize(statement);
	}
}

/* A statement with barriers needs no further ones. */
static void check_barriers(const char *text, bool is_valid)
{
	struct rights_check check = {.conn = oracle.conn, .cache = &oracle.cache};
	struct buf once = {0}, twice = {0};
	struct query_error error;

	if (rights_add_barriers(&check, text, strlen(text), &once, &error) == QUERY_OK && once.len > 0 && is_valid) {
		FUZZ_CHECK(rights_add_barriers(&check, (char *)once.data, once.len - 1, &twice, &error) == QUERY_OK);
		FUZZ_CHECK(twice.len == 0);
	}
	rights_check_fini(&check);
	buf_fini(&once);
	buf_fini(&twice);
}

static void check_sql(const char *text)
{
	struct query_error error;
	const bool passes_walk = oracle_check_allows(&oracle, text, &error);
	enum oracle_verdict verdict;

	if (strlen(text) > SQL_BYTES_MAX)
		return;
	verdict = oracle_judge(&oracle, text);
	check_barriers(text, passes_walk && verdict != ORACLE_INVALID);
	FUZZ_CHECK(!passes_walk || verdict != ORACLE_EXCEEDS_ROLE);
	if (oracle_allows(&oracle, rights_check_by_sqlite, text, &error))
		FUZZ_CHECK(!oracle.saw_forbidden_read);
	else
		FUZZ_CHECK(!passes_walk || verdict == ORACLE_INVALID || error.code == QUERY_TOO_LARGE);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	char *text = strndup((const char *)data, size);

	if (oracle.db == NULL) {
		oracle_init(&oracle);
		FUZZ_CHECK(atexit(close_oracle) == 0);
	}
	FUZZ_CHECK(text != NULL && statement_audit_class(text, strlen(text)) != AUDIT_DENIED);
	if (strlen(text) <= SQL_BYTES_MAX)
		check_statement_end(text);
	if (text[0] == '{')
		check_setting(text);
	else
		check_sql(text);
	free(text);
	return 0;
}
