/* vector_index.c - see vector_index.h. */
#include "engine/query/functions/vector_index.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "engine/query/functions/functions.h"
#include "common/sql/lexer.h"
#include "engine/query/functions/table_function.h"
#include "engine/query/functions/vector.h"
#include "common/sql/statement_kind.h"
#include "common/sql/table.h"

#define INDEXES                                                                                                        \
	"SELECT name, tbl_name, sql, rootpage FROM main.sqlite_schema WHERE type = 'index' AND instr(lower(sql), "     \
	"'" VECTOR_INDEX_FUNCTION "')"

#define TOP_K "vector_top_k"

enum { EXPLAIN_OPCODE = 1, EXPLAIN_P2 = 3, EXPLAIN_P3 = 4, EXPLAIN_P4 = 5 }; /* columns */

/* A parsed CREATE INDEX statement. */
struct vector_index {
	const char *name, *table;
	struct sql_token column;
	const char *call; /* of the function */
	int call_len;
	const char *condition; /* "1" without a WHERE */
	bool by_cosine;
	const char *fault; /* not NULL: it is malformed */
};

/* libSQL's options for its approximate search are accepted, and mean nothing here. */
static bool take_option(struct vector_index *x, const struct sql_token *t)
{
	static const char *const known[] = {"'metric=cosine'", "'metric=l2'",         "'type=diskann'",
					    "'alpha=",         "'search_l=",          "'insert_l=",
					    "'max_neighbors=", "'compress_neighbors="};

	for (size_t i = 0; i < sizeof(known) / sizeof(known[0]); i++) {
		if (strncasecmp(t->start, known[i], strlen(known[i])) == 0) {
			x->by_cosine = i < 2 ? i == 0 : x->by_cosine;
			return true;
		}
	}
	return false;
}

/* Reads a row of INDEXES, into which x points afterwards. False: the index does not call the function. */
static bool parse(struct vector_index *x, sqlite3_stmt *row)
{
	const char *sql = (const char *)sqlite3_column_text(row, 2);
	struct sql_lexer l = {sql, sql + sqlite3_column_bytes(row, 2)};
	struct sql_token before = {0}, t = sql_token_take(&l), next;
	unsigned parentheses = 0;

	*x = (struct vector_index){(const char *)sqlite3_column_text(row, 0), (const char *)sqlite3_column_text(row, 1),
				   .condition = "1", .by_cosine = true};
	for (;; before = t, t = next) {
		next = sql_token_take(&l);
		if (sql_token_is_named(&t, VECTOR_INDEX_FUNCTION) && sql_token_is_mark(&next, '('))
			break;
		if (t.kind == SQL_TOKEN_END)
			return false;
		parentheses += sql_token_is_mark(&t, '(');
	}
	x->call = t.start;
	x->column = sql_token_take(&l);
	while (t = sql_token_take(&l), sql_token_is_mark(&t, ',')) {
		t = sql_token_take(&l);
		if (!take_option(x, &t))
			x->fault = "it has an unknown option; 'metric=cosine' and 'metric=l2' choose the distance";
	}
	x->call_len = (int)(t.end - x->call);
	next = sql_token_take(&l);
	if (parentheses != 1 || !sql_token_is_mark(&before, '(') || !sql_token_is_name(&x->column) ||
	    !sql_token_is_mark(&t, ')') || !sql_token_is_mark(&next, ')'))
		x->fault = "it must have exactly one column, inside " VECTOR_INDEX_FUNCTION "()";
	t = sql_token_take(&l);
	if (sql_token_is_word(&t, "WHERE"))
		x->condition = t.end;
	return true;
}

bool vector_index_is_unique(const char *statement)
{
	struct sql_lexer l = {statement, statement + strlen(statement)};
	struct sql_token t;

	if (!sql_take(&l, "CREATE UNIQUE"))
		return false;
	while (sql_token_next(&l, &t))
		if (sql_token_is_named(&t, VECTOR_INDEX_FUNCTION) && sql_take_mark(&l, '('))
			return true;
	return false;
}

/* ---- lengths */

static void index_value(sqlite3_context *context, int argc, sqlite3_value **argv)
{
	struct vector_check *check = sqlite3_user_data(context);
	const char *fault;
	struct vector v;

	if (argc == 0 || sqlite3_value_type(argv[0]) == SQLITE_NULL)
		return;
	fault = vector_read(&v, argv[0], false);
	if (fault != NULL)
		sqlite3_result_error(context, fault, -1);
	else
		sqlite3_result_int(context, v.has_doubles ? -(int)v.length : (int)v.length);
	sqlite3_free(v.owned);
	if (check != NULL)
		check->is_due = check->has_written = true;
}

/* The result of index_value() that the column's declared type requires; 0: the type is not a vector type. */
static int wanted_value(sqlite3 *db, const struct vector_index *x)
{
	char *column = sql_token_name(&x->column);
	const char *type = NULL;

	if (column != NULL)
		sqlite3_table_column_metadata(db, "main", x->table, column, &type, NULL, NULL, NULL, NULL);
	sqlite3_free(column);
	return type != NULL ? vector_type_shape(type) : 0;
}

static void put_case(sqlite3_str *sql, sqlite3 *db, const struct vector_index *x)
{
	static const char no_type[] =
	    "its column must have the type F32_BLOB(n) or F64_BLOB(n), with n from 1 to 65536";
	int wanted = x->fault == NULL ? wanted_value(db, x) : 0;

	if (wanted == 0)
		sqlite3_str_appendf(sql, " WHEN 1 THEN 'vector index %q: %q'", x->name,
				    x->fault != NULL ? x->fault : no_type);
	for (const char *sign = "<>"; wanted != 0 && *sign != '\0'; sign++) {
		char *wrong = sqlite3_mprintf(
		    "(SELECT %.*s FROM main.\"%w\" INDEXED BY \"%w\" WHERE (%s\n) AND %.*s %c %d)", x->call_len,
		    x->call, x->table, x->name, x->condition, x->call_len, x->call, *sign, wanted);

		/* Programs look for libSQL's words. */
		sqlite3_str_appendf(sql,
				    " WHEN %s NOT NULL THEN 'vector index %q: dimensions are different: ' || "
				    "abs(%s) || ' != %d (its column has floats of %d bits)'",
				    wrong, x->name, wrong, abs(wanted), wanted < 0 ? 64 : 32);
		sqlite3_free(wrong);
	}
}

/* Whether SELECT * comes before the end, or before the mark `stop`. */
static bool selects_all(const char *sql, char stop)
{
	const char *star = strchr(sql, '*');
	struct sql_lexer l;
	struct sql_token t;

	if (star == NULL)
		return false;
	l = (struct sql_lexer){sql, star + strlen(star)};
	while (sql_token_next(&l, &t) && !sql_token_is_mark(&t, stop))
		if (sql_token_is_word(&t, "SELECT")) {
			sql_take_keyword(&l, "ALL");
			if (sql_take_mark(&l, '*'))
				return true;
		}
	return false;
}

/* For INSERT INTO t SELECT *, SQLite may copy the entries of the source's indexes without calling their functions. */
void vector_index_begin_step(struct vector_check *check, sqlite3_stmt *stmt, const char *inserts_into)
{
	check->inserts_into = inserts_into;
	check->has_written = check->has_searched_target = false;
	if (inserts_into != NULL && !sqlite3_stmt_busy(stmt) && selects_all(sqlite3_sql(stmt), '('))
		check->may_have_copied = true;
}

void vector_index_end_step(struct vector_check *check)
{
	check->inserts_into = NULL;
}

static bool has_copying_trigger(sqlite3 *db, struct sql_cursor *outer)
{
	struct sql_cursor q = sql_open(db, "SELECT sql FROM main.sqlite_schema WHERE type = 'trigger' UNION ALL "
					   "SELECT sql FROM temp.sqlite_schema WHERE type = 'trigger'");
	bool found = false;

	while (!found && sql_next(&q))
		found = selects_all(sql_text(&q, 0), '\0');
	return sql_check(outer, sql_close(&q)) && found;
}

/* Whether the statement, which has run, or one of its triggers can write to the index in this row of INDEXES. */
static bool may_write(sqlite3 *db, const char *statement, struct sql_cursor *index)
{
	const enum sql_kind kind = sql_kind_of(statement, statement + strlen(statement));
	struct sql_cursor q;
	bool found = false;

	if (kind != SQL_DML && kind != SQL_WITH) /* DROP TABLE can fire triggers, and cannot be prepared again. */
		return sql_take(&(struct sql_lexer){statement, statement + strlen(statement)}, "DROP TABLE");
	q = sql_open(db, "EXPLAIN %s", statement);
	while (!found && sql_next(&q))
		found = strcmp(sql_text(&q, EXPLAIN_OPCODE), "OpenWrite") == 0 &&
			sql_int(&q, EXPLAIN_P2) == sql_int(index, 3) && sql_int(&q, EXPLAIN_P3) == 0;
	return sql_check(index, sql_close(&q)) && found;
}

/* One SELECT whose value is the first fault, or NULL. It names the schema so that SQLite notices when that changes. ?1
 * is true if only triggers are in question. With a statement, it looks only at the indexes that this may write to. */
static int prepare_check(sqlite3 *db, struct vector_check *check, const char *statement)
{
	sqlite3_str *text = sqlite3_str_new(NULL);
	struct vector_index x;
	struct sql_cursor q = sql_open(db, "%s", INDEXES);
	bool has_index = false;

	sqlite3_str_appendall(text, "SELECT CASE WHEN 0 THEN 0");
	while (sql_next(&q))
		if (parse(&x, q.stmt) && (statement == NULL || may_write(db, statement, &q))) {
			put_case(text, db, &x);
			has_index = true;
		}
	sqlite3_str_appendf(text, " END FROM main.sqlite_schema WHERE NOT ?1 OR %d LIMIT 1",
			    has_index && has_copying_trigger(db, &q));
	if (sql_close(&q) == SQLITE_OK)
		return sql_prepare(db, &check->stmt, sqlite3_str_finish(text));
	sqlite3_free(sqlite3_str_finish(text));
	return q.rc;
}

static int run_check(const struct vector_check *check)
{
	const int rc = sqlite3_bind_int(check->stmt, 1, !check->is_due && !check->may_have_copied);

	return rc == SQLITE_OK ? sqlite3_step(check->stmt) : rc;
}

static bool has_found_fault(const struct vector_check *check, int rc)
{
	return rc == SQLITE_ROW && sqlite3_column_type(check->stmt, 0) != SQLITE_NULL;
}

static int check_lengths(sqlite3 *db, struct vector_check *check, const char *statement, struct query_error *error)
{
	const bool is_due = check->is_due;
	struct vector_check written = {.is_due = true};
	const struct vector_check *last = check;
	int rc = check->stmt != NULL ? run_check(check) : SQLITE_ERROR;

	/* SQLITE_ERROR: it names an index that is gone. */
	if (rc == SQLITE_ERROR || sqlite3_stmt_status(check->stmt, SQLITE_STMTSTATUS_REPREPARE, 0) > 0) {
		sqlite3_finalize(check->stmt);
		check->stmt = NULL;
		rc = prepare_check(db, check, NULL);
		if (rc == SQLITE_OK)
			rc = run_check(check);
	}
	if (!is_due && has_found_fault(check, rc)) { /* Releases up to 0.7.0 have copied wrong vectors. */
		last = &written;
		if ((rc = prepare_check(db, &written, statement)) == SQLITE_OK)
			rc = run_check(&written);
	}
	if (has_found_fault(last, rc)) {
		query_error_set(error, QUERY_SQL_ERROR, "%s", sqlite3_column_text(last->stmt, 0));
		rc = SQLITE_MISMATCH;
	}
	sqlite3_finalize(written.stmt);
	sqlite3_reset(check->stmt); /* returns rc again */
	return rc == SQLITE_ROW || rc == SQLITE_DONE ? SQLITE_OK : rc;
}

/* The program of an INSERT begins with its source, a coroutine. SQLite inserts all its rows into a temporary table if
 * it sees a read of the target, which it cannot see in vector_top_k(). The searches of triggers, DO UPDATE and
 * RETURNING come after OpenWrite, and are meant to find the new rows. */
static int check_source(sqlite3 *db, const char *insert, struct query_error *error)
{
	struct sql_cursor q = sql_open(db, "EXPLAIN %s", insert);
	bool searches = false, is_stored = false, is_direct = false;

	while (sql_next(&q)) {
		const char *opcode = sql_text(&q, EXPLAIN_OPCODE);

		if (strcmp(opcode, "OpenWrite") == 0) {
			is_direct = !is_stored && sql_int(&q, EXPLAIN_P3) == 0; /* in the main database */
			break;
		}
		searches = searches || (strcmp(opcode, "VFilter") == 0 && strcmp(sql_text(&q, EXPLAIN_P4), TOP_K) == 0);
		is_stored = strcmp(opcode, "Insert") == 0 || (is_stored && strcmp(opcode, "EndCoroutine") != 0);
	}
	if (sql_close(&q) != SQLITE_OK || !searches || !is_direct)
		return q.rc;
	query_error_set(error, QUERY_SQL_ERROR,
			TOP_K
			"() would find the rows that this INSERT adds; put the SELECT into WITH ... AS MATERIALIZED");
	return SQLITE_MISMATCH;
}

int vector_index_check(sqlite3 *db, struct vector_check *check, const char *statement, struct query_error *error)
{
	int rc = check_lengths(db, check, statement, error);

	if (rc == SQLITE_OK && check->has_searched_target)
		rc = check_source(db, statement, error);
	check->is_due = check->may_have_copied = check->has_run_triggers = check->has_searched_target = false;
	return rc;
}

/* ---- vector_top_k() */

/* The rowid, or the primary key of a table WITHOUT ROWID. Returns NULL if it has no name. */
static const char *key_of(const struct sql_table *t)
{
	if (!t->has_rowid)
		return t->key.count == 1 ? t->all[t->key.columns[0].cid].name : NULL;
	return sql_table_rowid(t);
}

/* SQLite's sorter keeps only k rows. Vectors of zeros have no cosine, and come last. */
static void put_nearest(sqlite3_str *select, const struct vector_index *x, const char *key)
{
	int len = (int)(x->column.end - x->column.start);

	sqlite3_str_appendf(select,
			    "\"%w\" FROM main.\"%w\" NOT INDEXED WHERE (%s\n) AND %.*s NOT NULL "
			    "ORDER BY ifnull(vector_distance_%s(%.*s, ?2), 1e999) LIMIT ?3",
			    key, x->table, x->condition, len, x->column.start, x->by_cosine ? "cos" : "l2", len,
			    x->column.start);
}

/* A FULL JOIN tells the rows apart by their rowids, so a key that is no integer is replaced by a number there. */
static void put_search(sqlite3_str *select, const struct vector_index *x, const struct sql_table *t)
{
	if (t->has_rowid) {
		sqlite3_str_appendf(select, "SELECT \"%w\", NULL, NULL, NULL, ", key_of(t));
		put_nearest(select, x, key_of(t));
		return;
	}
	sqlite3_str_appendall(select, "WITH nearest(id) AS (SELECT ");
	put_nearest(select, x, key_of(t));
	sqlite3_str_appendall(select, ") SELECT iif(typeof(id) = 'integer', id, (1 << 63) + row_number() OVER ()), "
				      "NULL, NULL, NULL, id FROM nearest");
}

static void note_search(struct vector_check *check, const char *table)
{
	if (check != NULL && check->has_written && check->inserts_into != NULL &&
	    sqlite3_stricmp(table, check->inserts_into) == 0)
		check->has_searched_target = true;
}

static char *complete_search(void *check, sqlite3 *db, sqlite3_value *const *values, sqlite3_str *select)
{
	static const char find[] =
	    "SELECT * FROM (" INDEXES ") i WHERE ?1 COLLATE NOCASE IN (i.name, 'main.' || i.name)";
	struct sql_table t = {0};
	struct sql_cursor q;
	struct vector_index x;
	char *message = NULL;

	if (values[0] == NULL || values[1] == NULL || values[2] == NULL)
		return sqlite3_mprintf("vector_top_k() takes the name of an index, a vector and k");
	if (sqlite3_value_numeric_type(values[2]) > SQLITE_FLOAT || sqlite3_value_double(values[2]) < 0)
		return sqlite3_mprintf("vector_top_k(): k must be a non-negative integer");
	q = sql_open(db, "%s", find);
	sql_bind_text(&q, (const char *)sqlite3_value_text(values[0]));
	if (sql_next(&q) && parse(&x, q.stmt) && x.fault == NULL)
		q.rc = sql_table_read_columns(&t, db, "main", x.table);
	if (q.rc != SQLITE_OK)
		message = sqlite3_mprintf("%s", sqlite3_errmsg(db));
	else if (t.name == NULL)
		message = sqlite3_mprintf("vector_top_k(): no such vector index: %s", sqlite3_value_text(values[0]));
	else if (key_of(&t) == NULL && t.has_rowid)
		message = sqlite3_mprintf("vector_top_k(): columns hide all three names of the rowid; rename one");
	else if (key_of(&t) == NULL)
		message = sqlite3_mprintf("vector_top_k(): a table WITHOUT ROWID needs a primary key of one column");
	else
		put_search(select, &x, &t);
	if (t.name != NULL)
		note_search(check, t.name);
	sql_table_fini(&t);
	sql_close(&q);
	return message;
}

int vector_index_install(sqlite3 *db, struct vector_check *check)
{
	static const struct table_function top_k = {.name = TOP_K,
						    .columns = "(idx HIDDEN, vector HIDDEN, k HIDDEN, id)",
						    .arguments = 0x7,
						    .keys = TABLE_FUNCTION_SCANS,
						    .select = "",
						    .complete = complete_search};
	int rc =
	    sqlite3_create_function(db, VECTOR_INDEX_FUNCTION, -1, FUNCTIONS_FLAGS, check, index_value, NULL, NULL);

	return rc == SQLITE_OK ? table_function_install(db, &top_k, check) : rc;
}
