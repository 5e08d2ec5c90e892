/* copy.c - see copy.h. */
#include "shell/export/copy.h"

#include <inttypes.h>
#include <sys/param.h>

#include "common/api/sql_value.h"
#include "common/sql/copy_steps.h"
#include "common/sql/literal.h"
#include "shell/import/read/notes.h"
#include "shell/transfer/file_format.h"
#include "shell/transfer/local_schema.h"

#define INLINE_BYTES_MAX 256 /* of a value in a row that goes in pieces */
#define PIECES_IN_GROUP  8   /* each || copies its left side, so pieces are joined in groups */

/* The steps of a whole database hold these two numbers, which can change while the schema does not. */
#define HEADER_NUMBERS ", user_version, application_id FROM pragma_user_version, pragma_application_id, "

/* ---- writing */

static bool check_written(struct copy *c, bool ok)
{
	if (!ok)
		errmsg_set(c->em, DB_IO, "cannot write: %s%s", sqlite3_errmsg(c->db),
			   strstr(sqlite3_errmsg(c->db), "function") != NULL
			       ? "; only the server has it, so write SQL or take a backup"
			       : "");
	return ok;
}

/* Writes and frees the text. */
static bool put_text(struct copy *c, struct buf *text)
{
	whole_file_write(c->text, text, c->em);
	buf_fini(text);
	return c->em->err == DB_OK;
}

/* Without a function of the server an index cannot be built. A CHECK needs it only while its table is created. */
static bool run_statement(struct copy *c, const char *sql)
{
	char function[LOCAL_SCHEMA_NAME_SIZE];
	bool ok;

	if (local_schema_run(c->db, sql))
		return true;
	if (!local_schema_lacks_function(c->db, function))
		return check_written(c, false);
	if (strncmp(sql, "CREATE TABLE", strlen("CREATE TABLE")) != 0) {
		notes_doubt(&(struct notes){.to = stderr}, NULL, NULL, NULL,
			    "left out, because only the server has %s(): %.200s", function, sql);
		c->left_out++;
		return true;
	}
	ok = check_written(c, local_schema_set_stub(c->db, function, true)) && run_statement(c, sql);
	return ok && check_written(c, local_schema_set_stub(c->db, function, false));
}

static bool put_statement(struct copy *c, const char *sql)
{
	struct buf text = {0};

	if (c->db != NULL)
		return run_statement(c, sql);
	sql_put_statement(&text, sql);
	return put_text(c, &text);
}

/* columns: those of a step, or "". */
static bool begin_rows(struct copy *c, const char *columns, size_t count)
{
	char *into = copy_step_into(c->table, columns);

	buf_clear(&c->sql);
	if (into == NULL)
		errmsg_set(c->em, DB_NOMEM, "out of memory");
	else if (c->db != NULL)
		check_written(c, copy_prepare_insert(c->db, &c->insert, "INSERT", into, count) == SQLITE_OK);
	else
		buf_printf(&c->sql, "INSERT INTO %s", into);
	c->insert_len = c->sql.len;
	sqlite3_free(into);
	return c->em->err == DB_OK;
}

/* Writes a long value into the table of pieces, behind *number pieces, and puts the expression that joins them again. */
static void put_pieces(struct copy *c, const struct query_value *v, const char *table, size_t *number)
{
	buf_puts(&c->sql, "CAST((");
	for (size_t at = 0; at < v->data.len && c->em->err == DB_OK; at += PLAIN_ROW_BYTES_MAX) {
		struct buf text = {0};

		buf_printf(&text, "INSERT INTO %s VALUES(%zu,", table, ++*number);
		sql_put_blob(&text, v->data.bytes + at, MIN(v->data.len - at, PLAIN_ROW_BYTES_MAX), 'x');
		buf_puts(&text, ");\n");
		put_text(c, &text);
		buf_printf(&c->sql, "%s(SELECT bytes FROM %s WHERE n=%zu)",
			   at == 0                          ? ""
			   : *number % PIECES_IN_GROUP != 0 ? "||"
							    : ")||(",
			   table, *number);
	}
	buf_puts(&c->sql, v->type == QUERY_TEXT ? ") AS TEXT)" : ") AS BLOB)");
}

/* No statement may be longer than a request, so the values of a large row come through a table of their own. */
static bool put_insert(struct copy *c, const struct query_value *values, size_t count, bool is_large)
{
	char pieces[sizeof(PIECES_TABLE_PREFIX) + 20];
	struct buf create = {0};
	size_t number = 0;

	if (is_large) {
		snprintf(pieces, sizeof(pieces), PIECES_TABLE_PREFIX "%" PRId64, c->versions[0]);
		buf_printf(&create, "CREATE TABLE %s(n INTEGER PRIMARY KEY, bytes);\n", pieces);
		put_text(c, &create);
	}
	c->sql.len = c->insert_len;
	for (size_t i = 0; i < count; i++) {
		if (is_large && remote_bytes(&values[i], 1) > INLINE_BYTES_MAX)
			put_pieces(c, &values[i], pieces, &number);
		else
			sql_put_value(&c->sql, &values[i], 'x', c->read_real);
		buf_puts(&c->sql, i + 1 < count ? "," : ");\n");
	}
	if (is_large)
		buf_printf(&c->sql, "DROP TABLE %s;\n", pieces);
	return c->em->err == DB_OK && whole_file_write(c->text, &c->sql, c->em) == DB_OK;
}

static bool put_row(void *arg, const struct query_value *values, size_t count)
{
	struct copy *c = arg;
	size_t bytes = remote_bytes(values, count);
	struct sql_cursor insert = {.stmt = c->insert};

	c->rows += strcmp(c->table, "sqlite_sequence") != 0;
	if (c->db == NULL)
		return put_insert(c, values, count, bytes > PLAIN_ROW_BYTES_MAX);
	c->large_rows += bytes > ROW_BYTES_MAX;
	sql_bind_values(&insert, values, count);
	return check_written(c, sql_run(&insert) == SQLITE_OK);
}

static bool begin(struct copy *c)
{
	if (sqlite3_open(":memory:", &c->scratch) != SQLITE_OK ||
	    sql_open_cached(c->scratch, &c->read_real, SQL_READ_REAL).rc != SQLITE_OK) {
		errmsg_set(c->em, DB_NOMEM, "out of memory");
		return false;
	}
	c->has_begun = true;
	return put_statement(c, "PRAGMA foreign_keys=OFF") && put_statement(c, "BEGIN TRANSACTION");
}

static enum db_err finish(struct copy *c)
{
	sqlite3_finalize(c->insert);
	if (c->em->err == DB_OK && c->has_begun)
		put_statement(c, "COMMIT");
	sqlite3_finalize(c->read_real);
	sqlite3_close(c->scratch);
	buf_fini(&c->steps);
	buf_fini(&c->sql);
	return c->em->err;
}

/* ---- tables */

static bool keep_step(struct buf *steps, const struct query_value *values, size_t count)
{
	for (size_t i = 0; i < STEP_COLUMN_COUNT; i++) {
		if (i < count && values[i].type == QUERY_TEXT && values[i].data.len > 0)
			buf_put(steps, values[i].data.bytes, strnlen(values[i].data.bytes, values[i].data.len));
		buf_put_u8(steps, '\0');
	}
	return !steps->failed;
}

static bool next_step(const struct buf *steps, size_t *at, const char *step[STEP_COLUMN_COUNT])
{
	if (*at == steps->len)
		return false;
	for (size_t i = 0; i < STEP_COLUMN_COUNT; i++) {
		step[i] = (const char *)steps->data + *at;
		*at += strlen(step[i]) + 1;
	}
	return true;
}

/* Writes the statements up to the next step with rows, and begins those. */
static bool run_to_rows(struct copy *c, size_t column_count)
{
	const char *step[STEP_COLUMN_COUNT];

	while (next_step(&c->steps, &c->next_step, step)) {
		const char *columns = step[STEP_COLUMNS];

		if (columns[0] != '\0') {
			c->table = step[STEP_NAME];
			return begin_rows(c, columns, column_count);
		}
		if (copy_step_warning(step[STEP_SQL]) != NULL)
			notes_add(&(struct notes){.to = stderr}, NULL, NULL, "%s", copy_step_warning(step[STEP_SQL]));
		else if (!put_statement(c, step[STEP_SQL]))
			break;
	}
	return false;
}

static bool on_table_columns(void *arg, const char *const *, size_t count)
{
	struct copy *c = arg;

	return !c->has_begun || run_to_rows(c, count);
}

static void take_versions(int64_t versions[COPY_VERSIONS], const struct query_value *values, size_t count)
{
	for (size_t i = 0; i < MIN(count, COPY_VERSIONS); i++)
		versions[i] = values[i].integer;
}

/* The steps follow their versions in one response, because two stale reads may go to different replicas. */
static bool on_step_row(void *arg, const struct query_value *values, size_t count)
{
	struct copy *c = arg;

	if (c->has_versions)
		return keep_step(&c->steps, values, count);
	take_versions(c->versions, values, count);
	c->has_versions = true;
	return true;
}

/* The first row of the answer has the versions. */
static bool on_table_row(void *arg, const struct query_value *values, size_t count)
{
	struct copy *c = arg;
	int64_t versions[COPY_VERSIONS] = {0};

	if (c->table != NULL)
		return put_row(c, values, count);
	take_versions(versions, values, count);
	if (memcmp(versions, c->versions, sizeof(versions)) == 0)
		return begin(c);
	errmsg_set(c->em, DB_BUSY, "the schema changed meanwhile; try again");
	return false;
}

static void read_rows(struct copy *c)
{
	struct result_sink sink = {.columns = on_table_columns, .row = on_table_row, .arg = c};
	const char *step[STEP_COLUMN_COUNT];
	struct buf sql = {0};

	buf_puts(&sql, c->version_sql);
	for (size_t at = 0; next_step(&c->steps, &at, step);)
		if (step[STEP_COLUMNS][0] != '\0')
			buf_printf(&sql, ";%s", step[STEP_SQL]);
	if (sql.failed)
		errmsg_set(c->em, DB_NOMEM, "out of memory");
	else if (remote_query(c->client, &sink, c->em, "%.*s", (int)sql.len, sql.data) == DB_OK)
		run_to_rows(c, 0);
	buf_fini(&sql);
}

enum db_err copy_tables(struct copy *c, char *const *tables, size_t count)
{
	const bool is_group = remote_integer(c->client, c->em, COPY_FIND_CATALOG) != 0;
	const unsigned options = c->db != NULL ? COPY_ROWIDS : is_group ? COPY_PARTITIONING : 0;
	const unsigned names = c->has_patterns ? 0 : COPY_NO_PATTERNS;
	char *query = copy_steps_query(tables, count, options | names | (is_group ? COPY_FROM_GROUP : 0));

	/* Each partition has its own schema_version. */
	c->version_sql = is_group ? "SELECT version FROM _grizzly_group" : "PRAGMA schema_version";
	if (count == 0)
		c->version_sql = is_group ? "SELECT version" HEADER_NUMBERS "_grizzly_group"
					  : "SELECT schema_version" HEADER_NUMBERS "pragma_schema_version";
	if (query == NULL)
		return errmsg_set(c->em, DB_NOMEM, "out of memory");
	for (size_t i = 0; i < count; i++)
		if (strchr(tables[i], '%') == NULL && !remote_exists(c->client, tables[i], c->em) &&
		    c->em->err == DB_OK)
			errmsg_set(c->em, DB_NOTFOUND, "no such table: %s", tables[i]);
	remote_query(c->client, &(struct result_sink){.row = on_step_row, .arg = c}, c->em, "%s;\n%s", c->version_sql,
		     query);
	if (c->em->err == DB_OK && count > 0 && c->steps.len == 0 && strchr(tables[0], '%') == NULL)
		errmsg_set(c->em, DB_INVALID,
			   "%s is an index or a system table; name the table that it belongs to, or export it as CSV",
			   tables[0]);
	if (c->em->err == DB_OK)
		read_rows(c);
	sqlite3_free(query);
	return finish(c);
}

/* ---- a query */

static bool on_query_columns(void *arg, const char *const *names, size_t count)
{
	struct copy *c = arg;

	buf_clear(&c->sql);
	sql_put_name(&c->sql, "CREATE TABLE IF NOT EXISTS ", c->table);
	for (size_t i = 0; i < count; i++) {
		for (size_t earlier = 0; earlier < i; earlier++)
			if (strcasecmp(names[earlier], names[i]) == 0)
				errmsg_set(c->em, DB_INVALID, "two columns are named \"%s\"; rename one with AS",
					   names[i]);
		sql_put_name(&c->sql, i == 0 ? "(" : ", ", names[i]);
	}
	buf_put(&c->sql, ")", sizeof(")"));
	if (c->sql.failed)
		errmsg_set(c->em, DB_NOMEM, "out of memory");
	return c->em->err == DB_OK && begin(c) && put_statement(c, (const char *)c->sql.data) &&
	       begin_rows(c, "", count);
}

enum db_err copy_query(struct copy *c, const char *query, const char *table)
{
	c->table = table;
	remote_query(c->client, &(struct result_sink){.columns = on_query_columns, .row = put_row, .arg = c}, c->em,
		     "%s", query);
	return finish(c);
}
