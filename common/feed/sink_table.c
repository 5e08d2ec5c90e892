/* sink_table.c - see sink_table.h. */
#include "common/feed/sink_table.h"

#include <string.h>

#include "common/feed/reader.h"
#include "common/sql/cursor.h"
#include "common/sql/literal.h"

#define SELECT_ROWS(tables)                                                                                            \
	"SELECT name, state, position, error, max(0, ? - CAST(position AS INTEGER)), (" tables ") "                    \
	"FROM main._grizzly_sinks s WHERE typeof(name) = 'text' AND typeof(state) = 'text'"
#define FILTER "SELECT tables FROM main._grizzly_sink_filters WHERE name = s.name"
#define TABLES                                                                                                         \
	"SELECT name FROM main.sqlite_schema WHERE type = 'table' AND name NOT GLOB '_grizzly_*' AND "                 \
	"name NOT GLOB 'sqlite_*'"

/* Opens the last statement whose tables exist. The second needs more tables than the first, so a commit that creates
 * them in between does no harm. */
static struct sql_cursor open_last(sqlite3 *db, const char *first, const char *second)
{
	struct sql_cursor q = sql_open(db, "%s", first);
	struct sql_cursor next = q.rc == SQLITE_OK ? sql_open(db, "%s", second) : q;

	if (next.rc == SQLITE_ERROR)
		return q;
	sql_close(&q);
	return next;
}

struct sql_cursor sink_table_select_topics(sqlite3 *db)
{
	return open_last(db, TABLES, TABLES " UNION SELECT name FROM main._grizzly_sink_topics");
}

static void add_stored_row(struct json *rows, sqlite3_stmt *stmt, const struct json *listed)
{
	const char *name = (const char *)sqlite3_column_text(stmt, 0);
	bool is_listed = listed == NULL || sink_table_find(listed, name) != NULL;
	struct json *row;

	if (!is_listed && sqlite3_column_type(stmt, 2) == SQLITE_NULL)
		return;
	row = json_add(rows, NULL, json_new_object());
	json_add_string(row, "name", name);
	json_add_string(row, "state", is_listed ? (const char *)sqlite3_column_text(stmt, 1) : "unconfigured");
	json_add_string(row, "position", (const char *)sqlite3_column_text(stmt, 2));
	json_add_string(row, "error", is_listed ? (const char *)sqlite3_column_text(stmt, 3) : NULL);
	json_add_string(row, "tables", (const char *)sqlite3_column_text(stmt, 5));
	if (sqlite3_column_type(stmt, 4) == SQLITE_INTEGER)
		json_add_int(row, "lag_events", sqlite3_column_int64(stmt, 4));
}

static void add_waiting_row(struct json *rows, const char *name, const struct query_error *feed)
{
	struct json *row = json_add(rows, NULL, json_new_object());

	json_add_string(row, "name", name);
	json_add_string(row, "state", "waiting");
	if (feed->code != QUERY_OK)
		json_add_string(row, "error", feed->message);
}

struct json *sink_table_read(sqlite3 *db, const struct json *listed, struct errmsg *em)
{
	struct feed_reader reader = {.db = db};
	struct query_error feed = {0};
	struct feed_row newest = {0};
	struct json *rows = json_new_array();
	struct buf text = {0};
	struct sql_cursor q;

	if (listed != NULL) { /* Without the feed's tables, no lag is shown. */
		feed_reader_first(&reader, &(uint64_t){0}, &feed);
		feed_reader_row(&reader, UINT64_MAX, 0, &newest, &(struct query_error){0});
		feed_reader_fini(&reader);
	}
	if (reader.is_group && reader.partition > 1) {
		query_error_set(&feed, QUERY_CONFLICT, "the sinks of a group's feed run in partition 1; list it there");
		for (const struct json *entry = json_first(listed); entry != NULL; entry = json_next(entry))
			if (sql_query_int(db, NULL, "SELECT instr(sinks, json_quote(%Q)) = 0 FROM main._grizzly_merge",
					  json_get_string(entry, "name")))
				add_waiting_row(rows, json_get_string(entry, "name"), &feed);
		return rows;
	}
	q = open_last(db, SELECT_ROWS("NULL"), SELECT_ROWS(FILTER));
	if (newest.count > 0)
		sql_bind_int(&q, (int64_t)feed_row_end(&newest).seq);
	while (sql_next(&q))
		add_stored_row(rows, q.stmt, listed);
	sql_close(&q);
	for (const struct json *entry = json_first(listed); entry != NULL; entry = json_next(entry))
		if (sink_table_find(rows, json_get_string(entry, "name")) == NULL)
			add_waiting_row(rows, json_get_string(entry, "name"), &feed);
	json_write(&text, rows); /* only this reveals a failed allocation */
	if (text.failed || (q.rc != SQLITE_OK && q.rc != SQLITE_ERROR)) {
		errmsg_set(em, DB_IO, "cannot read _grizzly_sinks: %s",
			   sqlite3_errstr(text.failed ? SQLITE_NOMEM : q.rc));
		json_free(rows);
		rows = NULL;
	}
	buf_fini(&text);
	return rows;
}

static bool has_text(const struct json *row, const char *column, const char *text)
{
	return strcmp(json_get_string_or(row, column, ""), text) == 0;
}

const struct json *sink_table_find(const struct json *rows, const char *name)
{
	const struct json *row = name != NULL ? json_first(rows) : NULL;

	while (row != NULL && !has_text(row, "name", name))
		row = json_next(row);
	return row;
}

static void put_text(struct buf *sql, const char *before, const char *text)
{
	buf_puts(sql, before);
	if (text[0] == '\0')
		buf_puts(sql, "NULL");
	else
		sql_put_quoted(sql, text, strlen(text), '\'');
}

void sink_table_put_row(struct buf *sql, const struct json *old, const char *name, const char *state,
			const char *position, const char *error)
{
	if (has_text(old, "state", state) && has_text(old, "position", position) && has_text(old, "error", error))
		return;
	if (old == NULL) {
		put_text(sql, SINK_TABLE_CREATE "INSERT OR IGNORE INTO _grizzly_sinks(name) VALUES (", name);
		buf_puts(sql, ");");
	}
	put_text(sql, "UPDATE _grizzly_sinks SET state = ", state);
	put_text(sql, ", position = ", position);
	put_text(sql, ", error = ", error);
	put_text(sql, " WHERE name = ", name);
	buf_puts(sql, ";");
}

void sink_table_put_filter(struct buf *sql, const struct json *old, const char *name, const char *tables)
{
	if (has_text(old, "tables", tables))
		return;
	buf_puts(sql, "CREATE TABLE IF NOT EXISTS _grizzly_sink_filters(name TEXT PRIMARY KEY, tables) WITHOUT ROWID;");
	put_text(sql, "REPLACE INTO _grizzly_sink_filters VALUES (", name);
	put_text(sql, ", ", tables);
	buf_puts(sql, ");");
}

void sink_table_put_topics(struct buf *sql)
{
	buf_puts(sql, "CREATE TABLE IF NOT EXISTS _grizzly_sink_topics(name TEXT PRIMARY KEY) WITHOUT ROWID;"
		      "INSERT OR IGNORE INTO _grizzly_sink_topics " TABLES ";");
}

void sink_table_put_removal(struct buf *sql, const char *name)
{
	put_text(sql, "DELETE FROM _grizzly_sinks WHERE name = ", name);
	buf_puts(sql, ";");
}
