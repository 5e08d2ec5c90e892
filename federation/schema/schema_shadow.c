/* schema_shadow.c - see schema_shadow.h. */
#include "federation/schema/schema_shadow.h"

#include <stdlib.h>
#include <string.h>

#include "common/sql/cursor.h"
#include "common/sql/json_tables.h"
#include "common/sql/lexer.h"
#include "common/sql/literal.h"
#include "common/sql/outline.h"
#include "common/sql/table.h"
#include "engine/query/authorizer.h"
#include "engine/query/functions/sql_functions.h"
#include "engine/query/schema_conn.h"
#include "federation/schema/schema_types.h"

#define STEPS_BETWEEN_LOOKS 1000
#define LOOKS_MAX           2000    /* so two million steps of SQLite, some ten milliseconds */
#define VALUE_BYTES_MAX     1000000 /* a schema's text may be as long */
#define ROWS_MAX            50000   /* columns of all tables that are read: a node that tells more lies */
#define RESULT_NAME         "the columns in question"
#define RESULT              "\"" RESULT_NAME "\""
#define UNTYPED             "UNTYPED BLOB" /* SQLite reports no type for an untyped column, as for an expression */
#define ROWS_UNKNOWN        1000
#define NAMED               "\"the columns by number\""
#define VIEW_OF_SOURCE      "SELECT sql FROM sqlite_schema WHERE format('main.\"%%w\"', name) = %Q COLLATE NOCASE"

/* Rows come in this order: what makes tables of its own first, then by name, then by column. */
#define ROWS_OF_USED                                                                                                   \
	"SELECT u.type, m.name, m.sql, c.name, c.type, c.hidden FROM used AS u JOIN sqlite_schema AS m ON m.name = "   \
	"u.name "                                                                                                      \
	"AND m.type = u.type LEFT JOIN pragma_table_xinfo(CASE u.type WHEN 'table' THEN u.name END) AS c ORDER BY "    \
	"m.sql "                                                                                                       \
	"LIKE 'CREATE VIRTUAL%' DESC, m.name, c.cid"
/* A name that holds a quote is written in several ways: it counts as used. */
#define IS_IN(text) "m.type IN ('table', 'view') AND (instr(lower(" text "), lower(m.name)) OR m.name GLOB '*[\"`'']*')"
#define VIEWS_USE                                                                                                      \
	" UNION SELECT m.type, m.name FROM used AS u JOIN sqlite_schema AS v ON u.type = 'view' AND v.type = 'view' "  \
	"AND "                                                                                                         \
	"v.name = u.name JOIN sqlite_schema AS m ON " IS_IN("v.sql") ") " ROWS_OF_USED

struct remote_shadow {
	sqlite3 *db;
	struct authorizer authorizer;
	struct buf create; /* CREATE TABLE of the table whose columns are coming */
	struct buf name;   /* its name */
	struct buf text;   /* the remote's CREATE TABLE for `create` */
	/* The definitions in that text of the columns that have not come. */
	struct sql_lexer definitions;
	size_t column;
	const char *other_collation; /* the last of an extension's that has compared texts */
	bool strict;
	bool has_general_view;
	bool collates;            /* not all is compared by BINARY */
	bool has_other_collation; /* a text names one of an extension */
	bool may_use_json;
	unsigned looks, rows;
};

static int look(void *arg)
{
	struct remote_shadow *s = arg;

	return ++s->looks > LOOKS_MAX;
}

/* Takes the place of an extension's collation. Its only job is to tell that it was used. */
struct stand_in {
	struct remote_shadow *shadow;
	char name[];
};

static int note_use(void *arg, int a_len, const void *a, int b_len, const void *b)
{
	const struct stand_in *stand_in = arg;

	stand_in->shadow->other_collation = stand_in->name;
	return a_len != b_len ? a_len - b_len : memcmp(a, b, (size_t)a_len);
}

/* If this fails, so does the statement that needs the collation. */
static void add_stand_in(void *arg, sqlite3 *db, int encoding, const char *name)
{
	struct stand_in *stand_in = malloc(sizeof(*stand_in) + strlen(name) + 1);

	if (stand_in == NULL)
		return;
	stand_in->shadow = arg;
	strcpy(stand_in->name, name);
	if (sqlite3_create_collation_v2(db, name, encoding, stand_in, note_use, free) != SQLITE_OK)
		free(stand_in);
}

struct remote_shadow *remote_shadow_create(void)
{
	static const char *modules[] = {JSON_TABLES, "fts3",      "fts4",    "fts5", "rtree",
					"rtree_i32", "fts5vocab", "geopoly", NULL};
	struct remote_shadow *s = calloc(1, sizeof(*s));

	if (s == NULL)
		return NULL;
	if (sqlite3_open_v2(":memory:", &s->db, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_NOMUTEX,
			    NULL) != SQLITE_OK ||
	    sqlite3_drop_modules(s->db, modules) != SQLITE_OK || schema_conn_set_up(s->db, NULL, NULL) != DB_OK) {
		remote_shadow_free(s);
		return NULL;
	}
	sqlite3_limit(s->db, SQLITE_LIMIT_LENGTH, VALUE_BYTES_MAX);
	sqlite3_progress_handler(s->db, STEPS_BETWEEN_LOOKS, look, s);
	sqlite3_collation_needed(s->db, s, add_stand_in);
	authorizer_install(&s->authorizer, s->db);
	return s;
}

void remote_shadow_free(struct remote_shadow *s)
{
	if (s == NULL)
		return;
	sqlite3_close(s->db);
	buf_fini(&s->create);
	buf_fini(&s->name);
	buf_fini(&s->text);
	free(s);
}

/* Like sql_open(), with the rules for a client's statement. */
static struct sql_cursor prepare(struct remote_shadow *s, const char *format, ...)
{
	struct sql_cursor q;
	va_list ap;

	authorizer_enter(&s->authorizer, AUTHORIZER_PREPARE);
	va_start(ap, format);
	q = sql_vopen(s->db, format, ap);
	va_end(ap);
	s->authorizer.phase = AUTHORIZER_STEP;
	return q;
}

static bool run(struct remote_shadow *s, const void *sql, size_t len)
{
	struct sql_cursor q;

	if (len > VALUE_BYTES_MAX)
		return false;
	q = prepare(s, "%.*s", (int)len, sql);
	return sql_run(&q) == SQLITE_OK;
}

/* ---- the tables and views that are read */

const char *remote_shadow_question(bool is_query)
{
	static const char of_query[] = "WITH RECURSIVE used(type, name) AS (SELECT m.type, m.name FROM sqlite_schema "
				       "AS m WHERE " IS_IN("?") VIEWS_USE;
	static const char of_view[] = "WITH RECURSIVE used(type, name) AS (SELECT type, name FROM sqlite_schema WHERE "
				      "type = 'view' AND name = ? COLLATE NOCASE" VIEWS_USE;

	return is_query ? of_query : of_view;
}

static void note_collations(struct remote_shadow *s, const char *sql, size_t len)
{
	struct sql_lexer l = {sql, sql + len};
	struct sql_token t;

	while (sql_token_next(&l, &t)) {
		if (!sql_token_is_word(&t, "COLLATE"))
			continue;
		t = sql_token_take(&l);
		s->collates = true;
		s->has_other_collation |= !sql_token_is_named_any(&t, SQL_COLLATIONS);
	}
}

/* Makes the table whose columns have come. If that fails, what reads it cannot be judged either: see guess_types(). */
static void end_table(struct remote_shadow *s)
{
	if (s->create.len > 0) {
		buf_puts(&s->create, ")");
		if (!s->create.failed)
			run(s, s->create.data, s->create.len);
	}
	buf_clear(&s->create);
	buf_clear(&s->name);
}

static void begin_table(struct remote_shadow *s, const struct query_value *name, const struct query_value *sql)
{
	buf_puts(&s->create, "CREATE TABLE main.");
	sql_put_identifier(&s->create, name->data.bytes, name->data.len);
	s->column = 0;
	s->definitions = (struct sql_lexer){0};
	s->strict = false;
	if (sql->type != QUERY_TEXT || sql->data.len == 0)
		return;
	buf_clear(&s->text);
	buf_put(&s->text, sql->data.bytes, sql->data.len);
	s->create.failed |= s->text.failed;
	if (!s->text.failed)
		s->definitions = sql_table_definitions((char *)s->text.data, (char *)s->text.data + s->text.len);
	s->strict = sql_table_is_strict(sql->data.bytes, sql->data.len);
	note_collations(s, sql->data.bytes, sql->data.len);
}

static void put_column(struct remote_shadow *s, const struct query_value *name, const struct query_value *type)
{
	char *text = type->type == QUERY_TEXT ? strndup(type->data.bytes, type->data.len) : strdup("");
	struct sql_token token;
	char *collation;

	remote_ddl_take_collation(&s->definitions, &token);
	collation = sql_token_name(&token);
	buf_puts(&s->create, s->column == 0 ? "(" : ",");
	sql_put_identifier(&s->create, name->data.bytes, name->data.len);
	buf_printf(&s->create, " %s", text != NULL ? remote_plain_type(text, s->strict) : "");
	sql_put_name(&s->create, " COLLATE ", collation != NULL ? collation : "");
	s->create.failed |= text == NULL || collation == NULL;
	s->column++;
	free(text);
	sqlite3_free(collation);
}

static bool begins_with(const struct query_value *v, const char *start)
{
	return v->type == QUERY_TEXT && v->data.len > strlen(start) &&
	       strncasecmp(v->data.bytes, start, strlen(start)) == 0;
}

/* Views and virtual tables are made by their own text: a virtual table has functions and hidden columns. Nothing else
 * that the other node may have sent as a text is run: CREATE TABLE … AS SELECT could fill the memory. */
static bool is_made_by_text(const struct query_value *sql)
{
	return begins_with(sql, "CREATE VIEW ") || begins_with(sql, "CREATE VIRTUAL ");
}

static bool is_general(struct sql_lexer view)
{
	return sql_has_token(view.p, view.end, "ORDER LIMIT") || sql_text_calls(view, CALLS_RANDOM);
}

bool remote_shadow_take(struct remote_shadow *s, const struct query_value *v, size_t columns)
{
	const struct query_value *type = &v[0], *name = &v[1], *sql = &v[2];

	if (++s->rows > ROWS_MAX || columns != REMOTE_SHADOW_COLUMNS || type->type != QUERY_TEXT ||
	    type->data.len == 0 || name->type != QUERY_TEXT || name->data.len == 0)
		return false;
	if (s->name.len != name->data.len || memcmp(s->name.data, name->data.bytes, s->name.len) != 0) {
		end_table(s);
		buf_put(&s->name, name->data.bytes, name->data.len);
		if (begins_with(sql, "CREATE VIEW "))
			s->has_general_view |=
			    is_general((struct sql_lexer){sql->data.bytes, sql->data.bytes + sql->data.len});
		if (sql->type == QUERY_TEXT)
			s->may_use_json |=
			    sql_may_use_json((struct sql_lexer){sql->data.bytes, sql->data.bytes + sql->data.len});
		if (is_made_by_text(sql)) {
			run(s, sql->data.bytes, sql->data.len);
			note_collations(s, sql->data.bytes, sql->data.len);
		} else {
			begin_table(s, name, sql);
		}
	}
	if (s->create.len > 0 && v[3].type == QUERY_TEXT)
		put_column(s, &v[3], &v[4]);
	return true;
}

/* 0: the source is no view, or has no plain number as its LIMIT. */
static uint64_t limit_of_view(struct remote_shadow *s, const char *source)
{
	char *sql = sql_query_text(s->db, NULL, VIEW_OF_SOURCE, source);
	struct sql_lexer text = {sql, sql != NULL ? strchr(sql, '\0') : NULL};
	uint64_t limit;

	sql_take_until(&text, STOP_AT(CLAUSE_LIMIT));
	limit = sql_take_keyword(&text, "LIMIT") ? strtoull(text.p, NULL, 10) : 0;
	sqlite3_free(sql);
	return limit;
}

/* ---- how columns compare */

/* Sets each column's type; an expression that has no affinity of its own is told from a column that has none. */
static bool judge_types(struct remote_shadow *s, struct remote_schema *schema)
{
	struct sql_cursor create =
	    prepare(s, "CREATE TABLE main." RESULT " AS SELECT * FROM %s LIMIT 0", schema->source);
	bool ok = sql_run(&create) == SQLITE_OK;
	sqlite3_stmt *of_source = ok ? prepare(s, "SELECT * FROM %s LIMIT 0", schema->source).stmt : NULL;
	sqlite3_stmt *of_result = prepare(s, "SELECT * FROM main." RESULT).stmt;

	ok = ok && sqlite3_column_count(of_source) == (int)schema->column_count &&
	     sqlite3_column_count(of_result) == (int)schema->column_count;
	for (size_t i = 0; ok && i < schema->column_count; i++) {
		struct remote_column *c = &schema->columns[i];
		const char *type = sqlite3_column_decltype(of_result, (int)i);

		c->plain_type = remote_plain_type(type != NULL ? type : "", false);
		c->affinity = remote_type_affinity(c->plain_type);
		if (c->affinity == REMOTE_BLOB && sqlite3_column_decltype(of_source, (int)i) == NULL)
			c->affinity = REMOTE_NONE;
	}
	sqlite3_finalize(of_source);
	sqlite3_finalize(of_result);
	return ok;
}

/* As if all that has a type were a column of that type. */
static void guess_types(struct remote_schema *schema)
{
	size_t i;

	for (i = 0; i < schema->column_count; i++) {
		struct remote_column *c = &schema->columns[i];

		c->plain_type = remote_plain_type(c->type, false);
		c->affinity = c->type[0] != '\0' ? remote_type_affinity(c->type) : REMOTE_NONE;
	}
}

/* Whether the column finds the two values equal. */
static bool finds_equal(struct remote_shadow *s, struct remote_schema *schema, size_t column, const char *values)
{
	struct sql_cursor q = prepare(
	    s, "SELECT count(*) FROM (SELECT c%d FROM main." NAMED " WHERE 0 UNION SELECT column1 FROM (VALUES %s))",
	    (int)column, values);
	bool equal = sql_next(&q) && sql_int(&q, 0) == 1;

	schema->is_guessed |= sql_close(&q) != SQLITE_OK;
	return equal;
}

static void judge_collation(struct remote_shadow *s, struct remote_schema *schema, size_t i)
{
	struct remote_column *column = &schema->columns[i];

	s->other_collation = NULL;
	if (finds_equal(s, schema, i, "('a'), ('A')"))
		column->collation = "NOCASE";
	else if (s->other_collation != NULL)
		schema->is_guessed |= !remote_column_set_collation(column, s->other_collation);
	else if (finds_equal(s, schema, i, "('a'), ('a ')"))
		column->collation = "RTRIM";
}

/* COLLATE hides the declared type of an untyped column, but keeps its affinity, which a scalar compound takes on. */
static void judge_untyped(struct remote_shadow *s, struct remote_schema *schema, size_t i)
{
	struct sql_cursor q =
	    prepare(s, "SELECT (SELECT 5 UNION ALL SELECT c%d FROM main." NAMED ") = CAST(5 AS TEXT)", (int)i);

	if (sql_next(&q) && sql_int(&q, 0) == 0)
		schema->columns[i].affinity = REMOTE_BLOB;
	schema->is_guessed |= sql_close(&q) != SQLITE_OK;
}

static void judge_collations(struct remote_shadow *s, struct remote_schema *schema)
{
	struct buf sql = {0};
	size_t i;

	buf_puts(&sql, "CREATE VIEW main." NAMED);
	for (i = 0; i < schema->column_count; i++)
		buf_printf(&sql, "%sc%zu", i > 0 ? "," : "(", i);
	buf_printf(&sql, ") AS SELECT * FROM %s", schema->source);
	schema->is_guessed = sql.failed || !run(s, sql.data, sql.len);
	for (i = 0; i < schema->column_count && !schema->is_guessed; i++) {
		judge_collation(s, schema, i);
		if (schema->columns[i].affinity == REMOTE_NONE)
			judge_untyped(s, schema, i);
	}
	buf_fini(&sql);
}

void remote_shadow_judge(struct remote_shadow *s, struct remote_schema *schema)
{
	schema->is_general = s->has_general_view;
	schema->row_limit = schema->is_general ? limit_of_view(s, schema->source) : 0;
	end_table(s);
	note_collations(s, schema->source, strlen(schema->source));
	schema->is_guessed = !judge_types(s, schema);
	if (schema->is_guessed)
		guess_types(schema);
	else if (s->collates)
		judge_collations(s, schema);
	schema->may_hide_collation = schema->is_guessed && s->has_other_collation;
	for (size_t i = 0; i < schema->column_count; i++)
		schema->columns[i].may_be_json = s->may_use_json;
}

/* ---- from schemas that are known already */

static void put_table(struct buf *sql, const char *name, const struct remote_schema *schema)
{
	sql_put_name(sql, "CREATE TABLE ", name);
	for (size_t i = 0; i < schema->column_count; i++) {
		const struct remote_column *c = &schema->columns[i];
		const char *type = remote_column_declared_type(c, false);

		sql_put_name(sql, i > 0 ? "," : "(", c->name);
		buf_printf(sql, " %s COLLATE %s%s", *type != '\0' ? type : UNTYPED, c->collation,
			   (int)i == schema->rowid_column ? " PRIMARY KEY" : "");
	}
	buf_puts(sql, ")");
}

static void put_view(struct buf *sql, const char *name, const char *table, const struct remote_schema *schema)
{
	sql_put_name(sql, "CREATE VIEW ", name);
	for (size_t i = 0; i < schema->column_count; i++) {
		buf_puts(sql, i > 0 ? "," : " AS SELECT ");
		sql_put_name(sql, schema->columns[i].affinity == REMOTE_NONE ? "+" : "", schema->columns[i].name);
		sql_put_name(sql, " AS ", schema->columns[i].name);
	}
	sql_put_name(sql, " FROM ", table);
}

/* A view's expressions need a view here too, so that they have no affinity. */
bool remote_shadow_add(struct remote_shadow *s, const char *name, const struct remote_schema *schema)
{
	const bool is_view = !remote_schema_is_table(schema);
	char *table = sqlite3_mprintf(is_view ? "rows of %s" : "%s", name);
	struct buf sql = {0};
	bool ok = table != NULL;

	s->looks = 0;
	for (size_t i = 0; i < schema->column_count; i++) {
		s->collates |= strcmp(schema->columns[i].collation, "BINARY") != 0;
		s->may_use_json |= schema->columns[i].may_be_json;
	}
	if (ok && !sql_table_exists(s->db, "main", table)) {
		put_table(&sql, table, schema);
		ok = !sql.failed && run(s, sql.data, sql.len);
		if (ok && is_view) {
			buf_clear(&sql);
			put_view(&sql, name, table, schema);
			ok = !sql.failed && run(s, sql.data, sql.len);
		}
	}
	buf_fini(&sql);
	sqlite3_free(table);
	return ok;
}

sqlite3 *remote_shadow_db(struct remote_shadow *s)
{
	return s->db;
}

bool remote_shadow_describe(struct remote_shadow *s, struct remote_schema *schema, const char *select)
{
	struct sql_cursor q;
	bool ok = true;

	s->looks = 0;
	if (sql_table_exists(s->db, "main", RESULT_NAME) &&
	    sql_exec(s->db, "DROP TABLE " RESULT "; DROP VIEW IF EXISTS " NAMED) != SQLITE_OK)
		return false;
	q = prepare(s, "SELECT * FROM (%s)", select);
	for (int i = 0; ok && i < sqlite3_column_count(q.stmt); i++) {
		const char *name = sqlite3_column_name(q.stmt, i), *type = sqlite3_column_decltype(q.stmt, i);

		if (type == NULL || strcmp(type, UNTYPED) == 0)
			type = "";
		ok = name != NULL && remote_schema_add_column(schema, name, type) != NULL;
	}
	if (sql_close(&q) != SQLITE_OK || !ok)
		return false;
	remote_shadow_judge(s, schema);
	atomic_store(&schema->rows, ROWS_UNKNOWN);
	return !schema->is_guessed;
}
