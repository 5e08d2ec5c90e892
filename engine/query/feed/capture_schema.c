/* capture_schema.c - watches the statements that the preupdate hook misses: DDL and VACUUM (see capture_priv.h). */
#include "engine/query/feed/capture_priv.h"

#include <stdlib.h>
#include <sys/param.h>

#include "common/feed/reader.h"
#include "common/sql/outline.h"
#include "common/sql/partition_alter.h"
#include "engine/query/partition_rules/group.h"
#include "engine/query/step.h"

/* Returns the first value of the first row, or 0. Closes the cursor. */
static int64_t first_number(struct capture *cp, struct sql_cursor q)
{
	int64_t number = sql_next(&q) ? sql_int(&q, 0) : 0;

	capture_check(cp, sql_close(&q));
	return number;
}

/* ---- the rows that leave a table's name by RENAME TO or DROP TABLE
 *
 * Filters and Kafka's topics know rows only by their table's name. So a RENAME deletes each row under the old name, and
 * inserts it under the new one. Except for FEED_RENAMED these are ordinary events, which suit every consumer.
 *
 * They must not make a migration fail. If they would not fit, the schema event says that it omits rows (event.h).
 */

#define REBUILD_COPIES    3         /* a rebuild repeats a table up to three times */
#define UNREAD_KEYS_BYTES (1 << 20) /* of the rows of a changed key, while no Kafka sink is listed */

static void remove_deletes(struct capture *cp)
{
	if (capture_buffer_end(&cp->buffer).bytes > cp->leaving.start.bytes) { /* else a rollback has removed them */
		capture_buffer_truncate(&cp->buffer, cp->leaving.start);
		cp->pending = NULL;
	}
}

/* The sinks of a group's feed are listed in partition 1. */
static bool has_kafka_sink(struct capture *cp)
{
	if (cp->settings != NULL && atomic_load(&cp->settings->has_kafka_sink))
		return true;
	return cp->is_group &&
	       first_number(cp, sql_open(cp->c->db, "SELECT instr(sinks, json_quote(%Q)) FROM main._grizzly_merge",
					 FEED_KAFKA_MARK)) != 0;
}

/* The deletes and the inserts may fill half of a transaction. The other half is for the migration's own pages.
 * The migration's copy of the table may still follow. */
static uint64_t room_for_deletes(struct capture *cp, bool is_rename)
{
	uint64_t used = capture_buffer_end(&cp->buffer).bytes - cp->committed_bytes;
	uint64_t half = (cp->transaction_bytes_max != 0 ? cp->transaction_bytes_max : UINT64_MAX) / 2;

	if (used >= half || (!is_rename && !has_kafka_sink(cp)))
		return 0;
	return MIN((half - used) / (is_rename ? 2 : 1), half / REBUILD_COPIES);
}

/* A sink that is listed later may read them, but that is no reason to delay the ALTER of a large table. */
static uint64_t room_for_keys(struct capture *cp)
{
	const uint64_t room = room_for_deletes(cp, true);

	return has_kafka_sink(cp) ? room : MIN(room, UNREAD_KEYS_BYTES);
}

static bool is_temporary(struct capture *cp, const struct sql_outline *head, const char *name)
{
	return head->schema != NULL ? strcmp(head->schema, "temp") == 0
				    : cp->c->scope.temporary && sql_table_exists(cp->c->db, "temp", name);
}

static void begin_leaving(struct capture *cp, const char *sql)
{
	const struct sql_outline head = sql_outline_head(sql, sql + strlen(sql));
	const bool is_rename = head.verb == VERB_RENAME_TABLE;
	struct capture_leaving *l = &cp->leaving;
	struct capture_saved saved;
	char *name;

	if (head.verb == VERB_ALTER_OTHER) {
		saved = capture_enter(cp);
		capture_keys_begin(cp, &head, room_for_keys(cp));
		capture_leave(cp, saved);
	}
	if (!is_rename && head.verb != VERB_DROP_TABLE)
		return;
	saved = capture_enter(cp);
	name = sql_token_name(&head.name);
	l->start = capture_buffer_end(&cp->buffer);
	if (name == NULL || (is_rename && (l->new_name = sql_token_name(&head.new_name)) == NULL)) {
		capture_check(cp, SQLITE_NOMEM);
	} else if (!is_temporary(cp, &head, name) && capture_check(cp, sql_table_read(&l->table, cp->c->db, name)) &&
		   l->table.is_user_table) {
		l->is_emptied = (!l->table.has_rowid || l->table.rowid_name != NULL) &&
				capture_all_rows(cp, l->table.name, FEED_DELETE, room_for_deletes(cp, is_rename));
		if (!l->is_emptied) {
			remove_deletes(cp);
			capture_check(cp, feed_table_describe(&l->table, &l->description));
		}
	}
	sqlite3_free(name);
	capture_leave(cp, saved);
}

/* Follows the schema event. has_left is false if the statement has failed, or was about a temporary table. */
static void end_leaving(struct capture *cp, bool has_left)
{
	struct capture_leaving *l = &cp->leaving;

	capture_keys_end(cp, has_left);
	if (l->is_emptied && !has_left)
		remove_deletes(cp);
	else if (l->is_emptied && l->new_name != NULL)
		capture_all_rows(cp, l->new_name, FEED_INSERT, UINT64_MAX);
	if (l->is_emptied && has_left && cp->error.code == QUERY_OK)
		cp->repeated_bytes += capture_buffer_end(&cp->buffer).bytes - l->start.bytes;
	cp->buffer.description = NULL;
	sql_table_fini(&l->table);
	buf_fini(&l->description);
	sqlite3_free(l->new_name);
	*l = (struct capture_leaving){0};
}

/* Otherwise a rebuild would prune the events before it, which sinks and as_of may still need. A few repeated rows are
 * not worth the scan that bounds the uncounted bytes. */
uint64_t capture_uncounted_bytes(struct capture *cp)
{
	const uint64_t keep_bytes = cp->settings != NULL ? atomic_load(&cp->settings->keep_bytes) : UINT64_MAX;
	const uint64_t bytes = MIN(cp->repeated_bytes, capture_buffer_end(&cp->buffer).bytes);
	int64_t stored = 0;

	if (bytes <= keep_bytes / 16)
		return 0;
	conn_ask(cp->c, "SELECT max(0, sum(length(data)) - (max(total) - min(total))) FROM main._grizzly_changes", NULL,
		 &stored, &cp->error);
	cp->c->authorizer.phase = AUTHORIZER_TRUSTED;
	return (uint64_t)stored / REBUILD_COPIES < keep_bytes ? bytes : 0;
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
	const struct buf *omitted = cp->leaving.description.len > 0 ? &cp->leaving.description : NULL;
	char *name = NULL, *text = NULL;
	struct ddl_text d = {0};

	cp->has_ddl = cp->tables_are_stale = true;
	if (sql != NULL && parse_ddl(&d, sql)) {
		text = d.change == FEED_CREATE ? strdup(sql) : copy_statement(sql);
		name = sql_token_name(&d.name);
	}
	if (d.change == FEED_ALTER && cp->c->scope.switched[SWITCH_LEGACY_ALTER_TABLE])
		d.type = FEED_OF_LEGACY_TABLE;
	if (name == NULL || text == NULL)
		capture_check(cp, SQLITE_NOMEM);
	else if (!sql_name_is_internal(name) && capture_begin_event(cp, omitted))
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
	end_leaving(cp, has_changed);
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

/* ---- PARTITION BY NONE */

/* Grizzly's own ALTERs change nothing that a consumer could reproduce. But this partition lacks the earlier events of
 * a table that stops being partitioned, so as_of must stop there. The event is a comment, which any SQLite can run. */
static void note_partition_alter(struct capture *cp, const struct partition_alter *alter)
{
	const struct catalog *catalog = group_last_catalog(cp->c);
	const struct catalog_table *entry;
	char *name;

	if (!alter->is_valid || !alter->is_none || catalog == NULL || catalog->last_number < 2)
		return;
	name = sql_token_name(&alter->table);
	if (name == NULL)
		capture_check(cp, SQLITE_NOMEM);
	else if ((entry = catalog_find_table(catalog, name)) != NULL && entry->kind == TABLE_PARTITIONED &&
		 capture_begin_event(cp, NULL))
		feed_put_schema(&cp->buffer.tail, FEED_ALTER, FEED_OF_TABLE, name, "/* PARTITION BY NONE */");
	sqlite3_free(name);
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
	struct partition_alter alter;

	if (s->alone) {
		check_vacuum(cp);
	} else if (s->alters != NULL && partition_alter_parse(&alter, s->alters, strchr(s->alters, '\0')) != NULL) {
		note_partition_alter(cp, &alter); /* If the ALTER fails, its rollback removes the event. */
	} else if (s->writes && !s->dml) {
		begin_ddl(cp, s->stmt, s->alters != NULL ? s->alters : sqlite3_sql(s->stmt));
		cp->ddl.is_top_level = true;
		if (cp->ddl.stmt != NULL)
			begin_leaving(cp, cp->ddl.sql);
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
		end_leaving(cp, false);
	cp->ddl = (struct capture_ddl){0};
	return step_result(cp, rc);
}
