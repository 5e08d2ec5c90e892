/* sink_table.c - see sink_table.h. */
#include "common/feed/sink_table.h"

#include <string.h>

#include "common/sql/literal.h"

#define SELECT_ROWS(newest)                                                                                            \
	"SELECT name, state, position, error, max(0, (" newest ") - CAST(position AS INTEGER)) "                       \
	"FROM main._grizzly_sinks WHERE typeof(name) = 'text' AND typeof(state) = 'text'"

static void add_stored_row(struct json *rows, sqlite3_stmt *stmt, const struct json *listed)
{
	const char *name = (const char *)sqlite3_column_text(stmt, 0);
	bool is_listed = listed == NULL || sink_table_find(listed, name) != NULL;
	struct json *row;

	if (!is_listed && sqlite3_column_type(stmt, 2) == SQLITE_NULL)
		return;
	row = json_new_object();
	json_add_string(row, "name", name);
	json_add_string(row, "state", is_listed ? (const char *)sqlite3_column_text(stmt, 1) : "unconfigured");
	json_add_string(row, "position", (const char *)sqlite3_column_text(stmt, 2));
	json_add_string(row, "error", is_listed ? (const char *)sqlite3_column_text(stmt, 3) : NULL);
	if (sqlite3_column_type(stmt, 4) == SQLITE_INTEGER)
		json_add_int(row, "lag_events", sqlite3_column_int64(stmt, 4));
	json_add(rows, NULL, row);
}

static void add_waiting_row(struct json *rows, const char *name)
{
	struct json *row = json_new_object();

	json_add_string(row, "name", name);
	json_add_string(row, "state", "waiting");
	json_add(rows, NULL, row);
}

struct json *sink_table_read(sqlite3 *db, const struct json *listed, struct errmsg *em)
{
	struct json *rows = json_new_array();
	struct buf text = {0};
	sqlite3_stmt *stmt = NULL;
	int rc = sqlite3_prepare_v2(
	    db, SELECT_ROWS("SELECT seq + count - 1 FROM main._grizzly_changes ORDER BY seq DESC LIMIT 1"), -1, &stmt,
	    NULL);

	/* SQLITE_ERROR means that a table does not exist. */
	if (rc == SQLITE_ERROR)
		rc = sqlite3_prepare_v2(db, SELECT_ROWS("NULL"), -1, &stmt, NULL);
	while (stmt != NULL && (rc = sqlite3_step(stmt)) == SQLITE_ROW)
		add_stored_row(rows, stmt, listed);
	sqlite3_finalize(stmt);
	for (const struct json *entry = json_first(listed); entry != NULL; entry = json_next(entry))
		if (sink_table_find(rows, json_get_string(entry, "name")) == NULL)
			add_waiting_row(rows, json_get_string(entry, "name"));
	json_write(&text, rows); /* only this reveals a failed allocation */
	if (text.failed || (rc != SQLITE_DONE && rc != SQLITE_ERROR)) {
		errmsg_set(em, DB_IO, "cannot read _grizzly_sinks: %s",
			   sqlite3_errstr(text.failed ? SQLITE_NOMEM : rc));
		json_free(rows);
		rows = NULL;
	}
	buf_fini(&text);
	return rows;
}

static bool has_text(const struct json *row, const char *column, const char *text)
{
	const char *stored = json_get_string(row, column);

	return strcmp(stored != NULL ? stored : "", text) == 0;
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
		buf_puts(sql, "CREATE TABLE IF NOT EXISTS _grizzly_sinks(name TEXT PRIMARY KEY, state TEXT, "
			      "position TEXT, error TEXT) WITHOUT ROWID;");
		put_text(sql, "INSERT OR IGNORE INTO _grizzly_sinks(name) VALUES (", name);
		buf_puts(sql, ");");
	}
	put_text(sql, "UPDATE _grizzly_sinks SET state = ", state);
	put_text(sql, ", position = ", position);
	put_text(sql, ", error = ", error);
	put_text(sql, " WHERE name = ", name);
	buf_puts(sql, ";");
}

void sink_table_put_removal(struct buf *sql, const char *name)
{
	put_text(sql, "DELETE FROM _grizzly_sinks WHERE name = ", name);
	buf_puts(sql, ";");
}
