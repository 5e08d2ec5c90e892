/* capture_schema.c - watches the statements that the preupdate hook misses: DDL and VACUUM (see capture_priv.h). */
#include "common/query/feed/capture_priv.h"

#include <stdlib.h>

#include "common/query/step.h"
#include "common/sql/outline.h"
#include "common/sql/partition_alter.h"

/* Returns the first value of the first row, or 0. Closes the cursor. */
static int64_t first_number(struct capture *cp, struct sql_cursor q)
{
	int64_t number = sql_next(&q) ? sql_int(&q, 0) : 0;

	capture_check(cp, sql_close(&q));
	return number;
}

/* ---- DDL */

struct ddl_text {
	enum feed_change change;
	enum feed_object type;
	bool is_virtual;
	struct sql_token name;
};

/* Consumes one of the words, and returns its index. Returns count if none comes next. */
static size_t take_one(struct sql_lexer *l, const char *const *words, size_t count)
{
	size_t i = 0;

	while (i < count && !sql_take(l, words[i]))
		i++;
	return i;
}

/* Parses the start of a statement that SQLite has accepted. Returns false unless it is a CREATE, ALTER or DROP, and for
 * CREATE TEMP. */
static bool parse_ddl(struct ddl_text *d, const char *sql)
{
	static const char *const changes[] = {[FEED_CREATE] = "CREATE", [FEED_ALTER] = "ALTER", [FEED_DROP] = "DROP"};
	static const char *const types[] = {[FEED_OF_TABLE] = "TABLE",
					    [FEED_OF_VIEW] = "VIEW",
					    [FEED_OF_INDEX] = "INDEX",
					    [FEED_OF_TRIGGER] = "TRIGGER"};
	const char *end = sql + strlen(sql);
	struct sql_lexer l = {sql_skip_blank(sql, end), end};

	if ((d->change = take_one(&l, changes, FEED_DROP + 1)) > FEED_DROP)
		return false;
	d->is_virtual = !sql_take(&l, "UNIQUE") && sql_take(&l, "VIRTUAL");
	if ((d->type = take_one(&l, types, FEED_OF_TRIGGER + 1)) > FEED_OF_TRIGGER)
		return false;
	d->name = sql_outline_head(sql, end).name;
	return true;
}

/* Copies the first statement, without the comments around it and its semicolon. */
static char *copy_statement(const char *sql)
{
	const char *end = sql + strlen(sql);
	const struct sql_lexer first = sql_take_until(&(struct sql_lexer){sql_skip_blank(sql, end), end}, 0);

	return strndup(first.p, (size_t)(first.end - first.p));
}

/* sql is a CREATE as sqlite_schema has it, a client's ALTER or DROP, or NULL if memory ran out. */
static void add_event(struct capture *cp, const char *sql)
{
	char *name = NULL, *text = NULL;
	struct ddl_text d = {0};

	cp->has_ddl = cp->tables_are_stale = true;
	if (sql != NULL && parse_ddl(&d, sql)) {
		text = d.change == FEED_CREATE ? strdup(sql) : copy_statement(sql);
		name = sql_token_name(&d.name);
	}
	if (name == NULL || text == NULL)
		capture_check(cp, SQLITE_NOMEM);
	else if (!sql_name_is_internal(name) && capture_begin_event(cp, capture_omitted_table(cp)))
		feed_put_schema(&cp->buffer.tail, d.change, d.type, name, text);
	/* The hook does not report the rows of CREATE TABLE ... AS SELECT. */
	if (capture_check(cp, SQLITE_OK) && d.change == FEED_CREATE && d.type == FEED_OF_TABLE && !d.is_virtual &&
	    first_number(cp, sql_open(cp->c->db, "SELECT 1 FROM main.\"%w\"", name)) != 0)
		capture_all_rows(cp, name, FEED_INSERT, UINT64_MAX);
	cp->has_dumped_tables |= d.is_virtual && cp->ddl.stmt == NULL;
	sqlite3_free(name);
	free(text);
}

static int64_t schema_version(struct capture *cp)
{
	return first_number(cp, sql_open(cp->c->db, "PRAGMA main.schema_version"));
}

static void begin_ddl(struct capture *cp, sqlite3_stmt *stmt, const char *sql)
{
	struct capture_saved saved;
	struct ddl_text d;

	if (!parse_ddl(&d, sql))
		return;
	capture_finish_pending(cp);
	saved = capture_enter(cp);
	/* A consumer reproduces these row changes by running the statement. DROP TABLE differs: its foreign keys delete
	 * and update rows of other tables. */
	cp->ddl = (struct capture_ddl){.stmt = stmt,
				       .sql = sql,
				       .creates = d.change == FEED_CREATE,
				       .hides_rows = d.change == FEED_ALTER || d.is_virtual};
	cp->ddl.version = schema_version(cp);
	cp->ddl.last_rowid = first_number(cp, sql_open(cp->c->db, "SELECT max(rowid) FROM main.sqlite_schema"));
	capture_leave(cp, saved);
}

static void end_ddl(struct capture *cp)
{
	const struct capture_saved saved = capture_enter(cp);
	bool has_changed;

	capture_finish_pending(cp);
	has_changed = schema_version(cp) != cp->ddl.version;
	if (has_changed && cp->ddl.creates) { /* its own row comes before those of its indexes or shadow tables */
		struct sql_cursor q =
		    sql_open(cp->c->db, "SELECT sql FROM main.sqlite_schema WHERE rowid > %lld ORDER BY rowid",
			     (long long)cp->ddl.last_rowid);

		if (sql_next(&q))
			add_event(cp, sql_text(&q, 0));
		capture_check(cp, sql_close(&q));
	} else if (has_changed) {
		add_event(cp, cp->ddl.sql);
	}
	capture_end_leaving(cp, has_changed);
	cp->ddl = (struct capture_ddl){0};
	capture_leave(cp, saved);
}

void capture_trace(struct query_conn *c, sqlite3_stmt *stmt, bool has_ended)
{
	struct capture *cp = c->capture;

	if (!has_ended && cp->ddl.stmt == NULL)
		begin_ddl(cp, stmt, sqlite3_sql(stmt));
	else if (has_ended && cp->ddl.stmt == stmt && !cp->ddl.is_top_level)
		end_ddl(cp);
}

enum query_code capture_edited_schema(struct query_conn *c, const char *sql, struct query_error *error)
{
	add_event(c->capture, sql);
	return capture_result(c->capture, error);
}

/* ---- VACUUM */

static bool has_rowid_gaps(struct capture *cp, const char *name)
{
	struct sql_table t;
	bool has_gaps =
	    capture_check(cp, sql_table_read(&t, cp->c->db, name)) && t.is_user_table &&
	    (t.rowid_name == NULL ||
	     first_number(cp, sql_open(cp->c->db, "SELECT min(%s) <> 1 OR max(%s) <> count(*) FROM main.\"%w\"",
				       t.rowid_name, t.rowid_name, name)));

	sql_table_fini(&t);
	return has_gaps;
}

/* VACUUM numbers the rows of a table without a key or an index from 1, and calls no hook. */
static void check_vacuum(struct capture *cp)
{
	struct sql_cursor q =
	    sql_open(cp->c->db, "SELECT name FROM main.sqlite_schema s WHERE type = 'table' AND rootpage > 0 "
				"AND NOT EXISTS (SELECT 1 FROM pragma_index_list(s.name)) "
				"AND NOT EXISTS (SELECT 1 FROM pragma_table_info(s.name) WHERE pk)");

	while (cp->error.code == QUERY_OK && sql_next(&q))
		if (has_rowid_gaps(cp, sql_text(&q, 0)))
			query_error_set(
			    &cp->error, QUERY_CONFLICT,
			    "VACUUM would change the rowids of table \"%.100s\", which the change feed cannot "
			    "report; create an index on any of its columns first, so that it keeps them",
			    sql_text(&q, 0));
	capture_check(cp, sql_close(&q));
}

/* ---- steps */

static int step_result(struct capture *cp, int rc)
{
	if (capture_result(cp, &cp->c->refusal) == QUERY_OK)
		return rc;
	if (!cp->has_joined) /* no rollback will clear it */
		cp->error.code = QUERY_OK;
	return cp->c->guard.stop != GUARD_GO ? SQLITE_INTERRUPT : STEP_NOT_CAPTURED;
}

int capture_before_step(struct query_conn *c, const struct statement *s)
{
	struct capture *cp = c->capture;

	if (s->alone) {
		check_vacuum(cp);
	} else if (s->alters != NULL && partition_alter_parse(NULL, s->alters, strchr(s->alters, '\0')) != NULL) {
		return SQLITE_OK; /* it changes nothing that a consumer could reproduce */
	} else if (s->writes && !s->dml) {
		begin_ddl(cp, s->stmt, s->alters != NULL ? s->alters : sqlite3_sql(s->stmt));
		cp->ddl.is_top_level = true;
		if (cp->ddl.stmt != NULL)
			capture_begin_leaving(cp, cp->ddl.sql);
	} else {
		return SQLITE_OK;
	}
	return step_result(cp, SQLITE_OK);
}

int capture_after_step(struct query_conn *c, int rc)
{
	struct capture *cp = c->capture;

	/* OR FAIL keeps the earlier rows. Selecting the last of them replaces SQLite's message, so save that first. */
	if (step_is_conflict(rc) && cp->pending != NULL) {
		conn_error(c, rc, &c->refusal);
		rc = STEP_REFUSED;
	}
	if (rc == SQLITE_DONE && cp->ddl.stmt != NULL)
		end_ddl(cp);
	else if (rc == SQLITE_DONE || rc == SQLITE_ROW || rc == STEP_REFUSED)
		capture_finish_pending(cp);
	if (cp->ddl.stmt != NULL)
		capture_end_leaving(cp, false);
	cp->ddl = (struct capture_ddl){0};
	return step_result(cp, rc);
}
