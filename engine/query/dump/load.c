/* load.c - see load.h. */
#include "engine/query/dump/load.h"

#include "common/api/known_messages.h"
#include "common/api/sql_value.h"
#include "common/base/container.h"
#include "common/base/log.h"
#include "common/sql/copy_steps.h"
#include "common/sql/splitter.h"
#include "engine/query/ddl/schema_edit.h"
#include "engine/query/dump/copy_walk.h"
#include "engine/query/feed/feed_state.h"
#include "engine/query/full_text.h"
#include "engine/query/partition_rules/group.h"
#include "engine/query/run.h"

/* Of SQLite's file format. */
#define FILE_MAGIC       "SQLite format 3"
#define HEADER_BYTES     100
#define PAGE_SIZE_AT     16 /* big-endian; 1 stands for 65536 */
#define WRITE_VERSION_AT 18 /* 2: WAL mode; the next byte is the same for reading */

#define DISCARDED_BYTES 4096 /* of answers, between two questions to the guard */

struct copy {
	struct copy_walk walk;
	struct query_conn *c;
	sqlite3_stmt *insert; /* into the table that is being filled */
	bool resets_feed;
};

bool query_load_is_file(const struct query_load *load)
{
	return strncmp((const char *)load->bytes, FILE_MAGIC, strlen(FILE_MAGIC)) == 0;
}

static enum query_code begin(struct query_conn *c, struct query_error *error)
{
	struct errmsg em = {0};

	c->authorizer.allows_quoted_strings = true;
	c->write_pace = QUERY_PROVEN;
	return query_batch_begin(c, &em) == DB_OK ? QUERY_OK : query_error_set(error, QUERY_INTERNAL, "%s", em.text);
}

/* Commits if code is QUERY_OK. */
static enum query_code end(struct query_conn *c, enum query_code code, struct query_error *error)
{
	struct errmsg em = {0};

	if (code != QUERY_OK)
		query_batch_rollback(c);
	else if (query_batch_commit(c, &em) != DB_OK)
		code = query_error_set(error, QUERY_INTERNAL, "%s", em.text);
	scope_reset(c);
	c->authorizer.allows_quoted_strings = false;
	return code;
}

/* ---- a script */

static bool discard(void *, struct buf *out)
{
	buf_clear(out);
	return true;
}

static enum query_code load_script(struct query_conn *c, struct query_load *load, uint64_t deadline_ms,
				   struct query_error *error)
{
	const struct query_sink sink = {.flush = discard, .chunk_bytes = DISCARDED_BYTES};
	struct query_statement script = {.sql = (const char *)load->bytes, .sql_len = load->len};
	const struct query_request request = {
	    .role = AUTH_ADMIN, .statements = &script, .statement_count = 1, .cancelled = load->cancelled};
	struct buf out = {0};
	/* wrote: the dump of an empty database has only a PRAGMA, which is no mistake. */
	const struct run run = {.c = c, .request = &request, .error = error, .out = &out, .sink = &sink, .wrote = true};
	enum query_code code;
	bool batch_lost;

	if (strlen(script.sql) != load->len)
		return query_error_set(error, QUERY_BAD_REQUEST,
				       "the body is neither a SQLite file nor SQL in UTF-8: it has a NUL at byte %zu",
				       strlen(script.sql));
	code = begin(c, error);
	if (code == QUERY_OK)
		code = run_as_write(&run, deadline_ms, &batch_lost);
	load->last_insert_id = counters_get(&c->counters).last_rowid;
	load->rows_affected = counters_get(&c->counters).changes;
	buf_fini(&out);
	return end(c, code, error);
}

/* ---- a copy */

/* Adds to the error of the copy's connection what it is about. */
static enum query_code explain(struct query_error *error, const char *what, const char *sql)
{
	const struct query_error why = *error;

	if (query_code_http_status(why.code) < 500)
		query_error_set(error, why.code, "%.300s, in: %s%.100s", why.message, what, sql);
	return why.code;
}

static enum query_code on_statement(struct copy_walk *w, const char *sql)
{
	struct query_statement statement = {.sql = sql, .sql_len = strlen(sql)};
	const struct query_request request = {
	    .role = AUTH_ADMIN, .statements = &statement, .statement_count = 1, .from_statements = true};
	struct query_conn *c = CONTAINER_OF(w, struct copy, walk)->c;
	struct buf out = {0};
	struct run run = {.c = c, .request = &request, .error = w->error, .out = &out, .wrote = true};
	enum query_outcome outcome;

	if (copy_step_warning(sql) != NULL) {
		log_warn("%s", copy_step_warning(sql));
		return QUERY_OK;
	}
	run.flushed = true; /* so that no pace holds: the statement cannot run again */
	outcome = run_request(&run);
	buf_fini(&out);
	if (outcome == QUERY_ABANDONED)
		return query_error_set(w->error, QUERY_TIMEOUT, "the client has gone");
	return outcome == QUERY_ANSWERED ? QUERY_OK : explain(w->error, "", sql);
}

static bool on_row(void *walk, const struct query_value *values, size_t count)
{
	struct copy_walk *w = walk;
	struct copy *copy = CONTAINER_OF(w, struct copy, walk);
	struct sql_cursor insert = {0};

	if (!w->has_rows) {
		authorizer_enter(&copy->c->authorizer, AUTHORIZER_PREPARE);
		/* OR FAIL: no conflict clause of the table may drop a row. */
		insert.rc = copy_prepare_insert(copy->c->db, &copy->insert, "INSERT OR FAIL", w->into, count);
		copy->c->authorizer.phase = AUTHORIZER_STEP;
	}
	insert.stmt = copy->insert;
	w->has_rows = true;
	sql_bind_values(&insert, values, count);
	if (sql_run(&insert) == SQLITE_OK)
		return true;
	conn_error(copy->c, insert.rc, w->error);
	explain(w->error, "INSERT INTO ", w->into);
	return false;
}

static enum query_code edit_schema(struct query_conn *c, const char *sql, struct query_error *error)
{
	return schema_edit(c, error, "%s", sql) == QUERY_OK ? schema_renew(c, error) : error->code;
}

/* SQLite drops no table while a SELECT runs, so that only makes the script. */
static enum query_code drop_tables(struct query_conn *c, struct query_error *error)
{
	static const char list[] =
	    "SELECT format('PRAGMA user_version=0; PRAGMA application_id=0;%s', "
	    "  group_concat(format('DROP TABLE \"%w\";', name), '')) FROM sqlite_schema "
	    "WHERE type = 'table' AND name <> 'sqlite_sequence' AND name NOT GLOB '" RECEIPTS_PREFIX "*'";
	struct sql_cursor q = conn_open_cursor(c, "%s", list);
	char *drops = sql_next_text(&q);

	if (sql_close(&q) == SQLITE_OK)
		q.rc = drops != NULL ? conn_run(c, drops) : SQLITE_NOMEM;
	sqlite3_free(drops);
	return conn_close_cursor(c, &q, error);
}

/* Triggers, views and virtual tables have no pages, and are deleted from the schema: DROP would need the module of a
 * virtual table, and its data intact. sqlite_sequence can be dropped only under another name. */
enum query_code query_drop_all(struct query_conn *c, struct query_error *error)
{
	if (edit_schema(c, "DELETE FROM sqlite_schema WHERE coalesce(rootpage, 0) = 0", error) != QUERY_OK ||
	    drop_tables(c, error) != QUERY_OK ||
	    edit_schema(c,
			"UPDATE sqlite_schema SET name = 'x', tbl_name = 'x', sql = 'CREATE TABLE x(name,seq)' "
			"WHERE name = 'sqlite_sequence'",
			error) != QUERY_OK)
		return error->code;
	return drop_tables(c, error);
}

/* The source's guard is armed; the copy's gets the same limits. */
static enum query_code replace(struct copy *copy)
{
	const struct guard *limits = &copy->walk.source->guard;
	struct query_error *error = copy->walk.error;
	struct query_conn *c = copy->c;
	enum query_code code = begin(c, error);

	copy->walk.on_statement = on_statement;
	copy->walk.on_row = on_row;
	scope_enforce(c, false);
	guard_arm(&c->guard, 0, limits->deadline_ms, limits->cancelled);
	if (code == QUERY_OK)
		code = query_drop_all(c, error);
	if (code == QUERY_OK)
		code = copy_walk(&copy->walk, NULL, 0, COPY_ROWIDS | (copy->walk.group != NULL ? COPY_FROM_GROUP : 0));
	guard_disarm(&c->guard);
	sqlite3_finalize(copy->insert);
	if (code == QUERY_OK && copy->resets_feed)
		code = feed_state_reset(c, true, error);
	return end(c, code, error);
}

enum query_code query_load_from(struct query_conn *c, struct query_conn *source, const struct query_dump *dump,
				struct query_error *error)
{
	struct copy copy = {.walk = {.source = source, .error = error}, .c = c};
	const struct catalog *catalog = NULL;
	int rc = conn_control(source, CONN_BEGIN);
	enum query_code code = rc == SQLITE_OK ? group_catalog(source, &catalog, error) : conn_error(source, rc, error);

	copy.walk.group = catalog_has_others(catalog) ? dump : NULL;
	guard_arm(&source->guard, 0, 0, dump->cancelled);
	if (code == QUERY_OK)
		code = replace(&copy);
	guard_disarm(&source->guard);
	conn_rollback(source);
	return code;
}

/* ---- a file */

/* SQLite would read zeros for what a last page lacks. */
static bool has_whole_pages(const struct query_load *load)
{
	size_t size = load->len >= HEADER_BYTES ? load->bytes[PAGE_SIZE_AT] << 8 | load->bytes[PAGE_SIZE_AT + 1] : 0;

	return size != 0 && load->len % (size == 1 ? 65536 : size) == 0;
}

/* The file gets a connection like any other, with the same functions and restrictions. */
static enum query_code open_file(struct query_conn **out, const struct query_conn *c, struct query_load *load,
				 struct query_error *error)
{
	const struct query_conn_options options = {
	    .extensions = c->options.extensions, .yields = c->options.yields, .yields_arg = c->options.yields_arg};
	struct errmsg em = {0};
	sqlite3 *db = NULL;

	if (!has_whole_pages(load))
		return query_error_set(error, QUERY_BAD_REQUEST,
				       "the file is truncated or damaged: its %zu bytes are no whole number of pages",
				       load->len);
	for (int i = WRITE_VERSION_AT; i <= WRITE_VERSION_AT + 1; i++)
		if (load->bytes[i] == 2) /* SQLite reads no database in WAL mode from memory */
			load->bytes[i] = 1;
	if (sqlite3_open(":memory:", &db) != SQLITE_OK ||
	    sqlite3_deserialize(db, "main", load->bytes, (sqlite3_int64)load->len, (sqlite3_int64)load->len,
				SQLITE_DESERIALIZE_READONLY) != SQLITE_OK ||
	    sqlite3_exec(db, "PRAGMA cell_size_check=ON; PRAGMA schema_version", NULL, NULL, NULL) != SQLITE_OK) {
		errmsg_set(&em, DB_INVALID, "%s", sqlite3_errmsg(db));
		sqlite3_close(db);
	} else if (query_conn_create(out, db, &options, &em) == DB_OK) {
		return QUERY_OK;
	}
	return query_error_set(error, em.err == DB_NOMEM ? QUERY_INTERNAL : QUERY_BAD_REQUEST,
			       "SQLite cannot read the file: %s", em.text);
}

/* SQLite checks all pages first. The copy builds its own indexes, and gives each value its affinity. */
static enum query_code check_file(struct copy_walk *w)
{
	struct sql_cursor q = conn_open_cursor(w->source, "PRAGMA quick_check(1)");
	const char *verdict = sql_next(&q) ? sql_text(&q, 0) : "";
	enum query_code code = QUERY_OK;

	if (full_text_is_stale(verdict))
		log_warn("in the uploaded file: %.200s; %s", verdict, FULL_TEXT_REMEDY);
	else if (strcmp(verdict, "ok") != 0 && !finding_is_about_affinity(verdict) &&
		 sqlite3_strglob("wrong # of entries in index *", verdict) != 0)
		code = query_error_set(w->error, QUERY_BAD_REQUEST, "the file is damaged: %s", verdict);
	return sql_close(&q) == SQLITE_OK ? code : copy_walk_fail(w, q.rc);
}

enum query_code query_load(struct query_conn *c, struct query_load *load, uint64_t deadline_ms,
			   struct query_error *error)
{
	struct copy copy = {.walk = {.is_upload = true, .error = error}, .c = c, .resets_feed = load->resets_feed};
	const struct catalog *catalog;
	const char *sql = (const char *)load->bytes;
	enum query_code code;

	if (!query_load_is_file(load) && sql_find_hidden(&sql, strchr(sql, '\0')) == SQL_HIDDEN_STATEMENTS)
		return query_error_set(error, QUERY_BAD_REQUEST, SQL_HIDDEN_MESSAGE);
	if (group_catalog(c, &catalog, error) != QUERY_OK)
		return error->code;
	if (catalog != NULL)
		return query_error_set(error, QUERY_FORBIDDEN,
				       "a group of partitions loads only SQL in UTF-8 of up to http.body_bytes_max, "
				       "because each row must be sent to its partition; use grizzly import");
	if (!query_load_is_file(load))
		return load_script(c, load, deadline_ms, error);
	if (open_file(&copy.walk.source, c, load, error) != QUERY_OK)
		return error->code;
	guard_arm(&copy.walk.source->guard, 0, deadline_ms, load->cancelled);
	code = check_file(&copy.walk);
	if (code == QUERY_OK)
		code = replace(&copy);
	guard_disarm(&copy.walk.source->guard);
	query_conn_free(copy.walk.source);
	return code;
}
