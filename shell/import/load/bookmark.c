/* bookmark.c - see bookmark.h. */
#include "shell/import/load/bookmark.h"

#include "shell/import/read/input.h"

/* The source of a bookmark's tombstones. Their target is the table, and their column finished is its fate. */
#define TOMBSTONE_OF(source, target) "printf('gone:%%d:%%s', " target " = '', " source ")"
#define IS_TOMBSTONE_OF_B            "t.source = " TOMBSTONE_OF("b.source", "b.target") " AND t.place = b.place"

/* The bookmarks b that a later import may continue. Needs the source and target of the one to leave out. */
#define OTHER_BOOKMARKS                                                                                                \
	BOOKMARK_TABLE " b WHERE (b.source GLOB '/*' OR b.source GLOB '" INPUT_PIPE_PREFIX "*' AND b.finished <> 1) "  \
		       "AND NOT (b.source = %Q AND b.target = %Q)"

static bool take_row(void *arg, const struct query_value *values, size_t count)
{
	struct bookmark *b = arg;

	if (count != 5 || values[0].type != QUERY_TEXT)
		return false;
	snprintf(b->stored_source, sizeof(b->stored_source), "%.*s", (int)values[0].data.len, values[0].data.bytes);
	b->place = (struct place){values[1].integer, values[2].integer};
	b->state = (enum import_state)values[3].integer;
	b->has_tombstones = values[4].integer != 0;
	return true;
}

enum db_err bookmark_read(struct bookmark *b, struct client *c, const char *source, const char *target,
			  struct errmsg *em)
{
	*b = (struct bookmark){.source = source, .target = target};
	/* Servers hide the table from all but a lookup of exactly this form. */
	b->has_table = remote_integer(c, em, "SELECT 1 FROM sqlite_schema WHERE name = '" BOOKMARK_TABLE "'") != 0;
	snprintf(b->stored_source, sizeof(b->stored_source), "%s", source);
	if (!b->has_table)
		return em->err;
	return remote_query(c, &(struct result_sink){.row = take_row, .arg = b}, em,
			    "SELECT source, place, checksum, finished, EXISTS (SELECT 1 FROM " BOOKMARK_TABLE
			    " t WHERE " IS_TOMBSTONE_OF_B ") "
			    "FROM " BOOKMARK_TABLE " b, (SELECT %Q AS mine) "
			    "WHERE target = %Q AND (source = mine OR NOT finished AND mine GLOB '" INPUT_PIPE_PREFIX
			    "*' "
			    "AND source GLOB '" INPUT_PIPE_PREFIX "*') ORDER BY source = mine DESC LIMIT 1",
			    source, target);
}

/* After a restart, the bookmark may reach the same place again. */
static bool void_tombstones(struct bookmark *b, struct batch *out)
{
	char *sql = sqlite3_mprintf("UPDATE " BOOKMARK_TABLE " SET place = -1 WHERE source = " TOMBSTONE_OF("%Q", "%Q"),
				    b->target, b->stored_source);

	if (sql == NULL)
		return false;
	batch_add_statement(out, sql, strlen(sql), 0);
	sqlite3_free(sql);
	b->has_tombstones = false;
	return true;
}

bool bookmark_move(struct bookmark *b, struct place to, enum import_state state, struct batch *out)
{
	/* Another place than the expected one gives NULL, which the column refuses. */
	char *sql =
	    sqlite3_mprintf("INSERT INTO " BOOKMARK_TABLE " VALUES (%Q, %Q, %lld, %lld, %d) "
			    "ON CONFLICT DO UPDATE SET source = %Q, place = iif(place = %lld, excluded.place, NULL), "
			    "checksum = excluded.checksum, finished = excluded.finished",
			    b->stored_source, b->target, (long long)to.count, (long long)to.checksum, state, b->source,
			    (long long)b->place.count);

	if (sql == NULL || (b->has_tombstones && !void_tombstones(b, out))) {
		sqlite3_free(sql);
		return false;
	}
	if (!b->has_table)
		batch_add_statement(out, BOOKMARK_CREATE, strlen(BOOKMARK_CREATE), 0);
	batch_add_statement(out, sql, strlen(sql), 0);
	sqlite3_free(sql);
	snprintf(b->stored_source, sizeof(b->stored_source), "%s", b->source);
	b->place = to;
	b->state = state;
	b->has_table = true;
	return true;
}

enum table_fate bookmark_read_fate(const struct bookmark *b, struct client *c, const char *table, struct errmsg *em)
{
	if (!b->has_tombstones)
		return TABLE_KEPT;
	return remote_integer(c, em,
			      "SELECT finished FROM " BOOKMARK_TABLE
			      " WHERE source = " TOMBSTONE_OF("%Q", "%Q") " AND target = %Q AND place = %lld",
			      b->target, b->stored_source, table, (long long)b->place.count);
}

enum db_err bookmark_bury_others(const struct bookmark *b, struct client *c, const char *table, struct errmsg *em)
{
	bool exists;
	char *is_gone;

	if (!b->has_table || strncasecmp(table, "sqlite_", strlen("sqlite_")) == 0 ||
	    remote_integer(c, em, "SELECT 1 FROM " OTHER_BOOKMARKS " AND b.target IN ('', %Q) LIMIT 1",
			   b->stored_source, b->target, table) == 0)
		return em->err;
	exists = remote_exists(c, table, em);
	if (exists && !remote_is_empty(c, table, em))
		return em->err;
	/* Another import may have begun to fill the table, so the statement repeats the test. */
	is_gone = sqlite3_mprintf(
	    exists ? "NOT EXISTS (SELECT 1 FROM \"%w\")"
		   : "NOT EXISTS (SELECT 1 FROM sqlite_schema WHERE type <> 'trigger' AND name = %Q COLLATE NOCASE)",
	    table);
	if (is_gone == NULL)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	remote_integer(
	    c, em,
	    "INSERT INTO " BOOKMARK_TABLE " SELECT " TOMBSTONE_OF(
		"b.source",
		"b.target") ", %Q, b.place, 0, %d "
			    "FROM " OTHER_BOOKMARKS
			    " AND b.target IN ('', %Q) AND %s ON CONFLICT DO UPDATE SET place = excluded.place, "
			    "finished = max(excluded.finished, iif(place = excluded.place, finished, 0))",
	    table, exists ? TABLE_EMPTIED : TABLE_DROPPED, b->stored_source, b->target, table, is_gone);
	sqlite3_free(is_gone);
	return em->err;
}
