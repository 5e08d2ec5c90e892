/* snapshot.c - see snapshot.h. Rows pass through the stored format, so that they are written exactly as events are. */
#include "common/feed/snapshot.h"

#include <stdlib.h>

#include "common/feed/table.h"

#define JSON_GROWTH    6 /* A stored byte becomes at most this many: "\u0001". */
#define POSITION_BYTES 256

/* Each step is a statement, or else the name of a table whose rows follow. Triggers come last, so that the rows do not
 * fire them in a copy. */
static const char steps_sql[] =
    "WITH objects AS MATERIALIZED (SELECT rowid AS position, type, name, sql FROM main.sqlite_schema"
    "  WHERE sql NOT NULL AND tbl_name NOT LIKE 'sqlite!_%' ESCAPE '!' AND tbl_name NOT LIKE '!_grizzly!_%' ESCAPE '!'"
    "    AND name NOT LIKE '!_grizzly!_%' ESCAPE '!'"
    "    AND tbl_name COLLATE NOCASE NOT IN (" SQL_SHADOW_TABLES "))"
    "SELECT sql, name, CASE type WHEN 'table' THEN 1 WHEN 'trigger' THEN 4 ELSE 2 END AS stage, position FROM objects "
    "UNION ALL SELECT NULL, name, 3, position FROM objects WHERE type = 'table' ORDER BY stage, position";

struct feed_snapshot {
	sqlite3 *db;
	uint64_t lsn;
	const struct feed_lines *lines;
	sqlite3_stmt *steps;
	sqlite3_stmt *rows; /* of `table`; NULL between tables */
	struct sql_table table;
	struct buf data;     /* the next chunk of lines, in the stored format */
	size_t repeated_len; /* the size of the table's description, which each line repeats */
	bool has_begun, has_row;
	struct feed_group_rows *group;
	bool is_partitioned; /* the rows of the current table come from `group` */
};

void feed_snapshot_free(struct feed_snapshot *s)
{
	if (s == NULL)
		return;
	sqlite3_finalize(s->steps);
	sqlite3_finalize(s->rows);
	sql_table_fini(&s->table);
	buf_fini(&s->data);
	free(s);
}

static enum query_code fail(int rc, struct query_error *error)
{
	return query_error_set(error, QUERY_INTERNAL, "cannot read the snapshot: %s", sqlite3_errstr(rc));
}

enum query_code feed_snapshot_create(struct feed_snapshot **out, sqlite3 *db, uint64_t lsn, struct feed_lines *lines,
				     struct feed_group_rows *group, struct query_error *error)
{
	struct feed_reader reader = {.db = db};
	struct feed_position position;
	struct feed_row last;
	enum query_code code =
	    feed_reader_find(&reader, &(struct feed_after){.kind = FEED_AFTER_NOW}, &position, error);

	*out = NULL;
	if (code == QUERY_OK)
		code = feed_reader_row(&reader, group != NULL ? group->position.seq : position.seq, 0, &last, error);
	feed_reader_fini(&reader);
	if (code != QUERY_OK)
		return code;
	if (reader.is_group != (group != NULL))
		return query_error_set(error, QUERY_NO_MASTER, "the change feed has changed meanwhile; try again");
	feed_lines_start(lines, group != NULL ? &group->position : &position);
	lines->snapshot_time_us = last.time_us;
	*out = malloc(sizeof(**out));
	if (*out == NULL)
		return fail(SQLITE_NOMEM, error);
	**out = (struct feed_snapshot){.db = db, .lsn = lsn, .lines = lines, .group = group};
	return QUERY_OK;
}

/* These two return SQLITE_OK while there is more to do, and SQLITE_DONE at the end of the snapshot. */

static int put_rows(struct feed_snapshot *s)
{
	struct buf *data = &s->data;
	size_t first;
	int rc = SQLITE_ROW;

	feed_table_describe(&s->table, data);
	for (first = data->len; !data->failed && (s->has_row || (rc = sqlite3_step(s->rows)) == SQLITE_ROW);) {
		size_t offset = feed_entry_begin(data, FEED_INSERT);

		if ((rc = feed_table_put_row(&s->table, s->rows, data)) != SQLITE_OK)
			return rc;
		feed_entry_end(data, offset);
		s->has_row = offset > first && data->len + s->repeated_len > FEED_SNAPSHOT_CHUNK_BYTES;
		if (s->has_row) {
			data->len = offset; /* The row begins the next chunk. */
			break;
		}
		s->repeated_len += first;
	}
	if (rc != SQLITE_DONE)
		return rc == SQLITE_ROW ? SQLITE_OK : rc;
	sqlite3_finalize(s->rows);
	s->rows = NULL;
	return SQLITE_OK;
}

static int take_step(struct feed_snapshot *s, struct buf *data)
{
	struct sql_cursor q = sql_open_cached(s->db, &s->steps, steps_sql);
	struct query_value name;
	int rc;

	if (!sql_next(&q))
		return q.rc == SQLITE_OK ? SQLITE_DONE : q.rc;
	if (!query_value_from_sqlite(&name, sqlite3_column_value(s->steps, 1)))
		return SQLITE_NOMEM;
	if (sqlite3_column_type(s->steps, 0) != SQLITE_NULL) {
		/* A line has only the SQL text, so the other fields need not be right. */
		feed_put_schema(data, FEED_CREATE, FEED_OF_TABLE, "", (const char *)sqlite3_column_text(s->steps, 0));
		return SQLITE_OK;
	}
	if (!feed_lines_selects(s->lines, &name))
		return SQLITE_OK;
	if (s->group != NULL && (s->is_partitioned = s->group->begin_table(s->group, sql_text(&q, 1))))
		return SQLITE_OK;
	sql_table_fini(&s->table);
	rc = sql_table_read(&s->table, s->db, (const char *)sqlite3_column_text(s->steps, 1));
	return rc == SQLITE_OK && s->table.is_user_table ? feed_table_select(&s->table, s->db, false, &s->rows) : rc;
}

enum query_code feed_snapshot_read(struct feed_snapshot *s, struct buf *out, size_t len_max, bool *is_done,
				   struct query_error *error)
{
	int rc = SQLITE_OK;

	*is_done = false;
	if (!s->has_begun)
		feed_lines_put_snapshot(s->lines, out, s->lsn);
	s->has_begun = true;
	if (s->group != NULL)
		s->group->keep(s->group, true);
	for (;; buf_clear(&s->data), s->repeated_len = 0) {
		if (s->data.len == 0 && s->is_partitioned) {
			buf_put_u8(&s->data, FEED_VERSION);
			if (s->group->read(s->group, &s->data, error) != QUERY_OK)
				return error->code;
			s->is_partitioned = s->data.len > 1;
			s->repeated_len = FEED_SNAPSHOT_CHUNK_BYTES;
		} else if (s->data.len == 0) {
			buf_put_u8(&s->data, FEED_VERSION);
			rc = s->rows != NULL ? put_rows(s) : take_step(s, &s->data);
		}
		if (rc != SQLITE_OK || s->data.failed)
			break;
		if (out->len > 0 && out->len + JSON_GROWTH * (s->data.len + s->repeated_len) + POSITION_BYTES > len_max)
			return QUERY_OK;
		if (feed_lines_put_data(s->lines, out, s->data.data, s->data.len, s->lsn, error) != QUERY_OK)
			return error->code;
	}
	*is_done = rc == SQLITE_DONE;
	if (*is_done && s->group != NULL)
		s->group->keep(s->group, false);
	if (*is_done)
		feed_lines_put_position(s->lines, out);
	if (rc == SQLITE_ERROR && s->table.is_user_table && s->table.has_rowid && s->table.rowid_name == NULL)
		return query_error_set(
		    error, QUERY_CONFLICT,
		    "a snapshot cannot read the table \"%s\"; rename one of its columns rowid, oid and "
		    "_rowid_",
		    s->table.name);
	if (out->failed || s->data.failed)
		rc = SQLITE_NOMEM;
	return rc == SQLITE_DONE ? QUERY_OK : fail(rc, error);
}
