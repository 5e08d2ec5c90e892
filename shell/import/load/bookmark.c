/* bookmark.c - see bookmark.h. */
#include "shell/import/load/bookmark.h"

#include "shell/import/read/input.h"

static bool take_row(void *arg, const struct query_value *values, size_t count)
{
	struct bookmark *b = arg;

	if (count != 4 || values[0].type != QUERY_TEXT)
		return false;
	snprintf(b->stored_source, sizeof(b->stored_source), "%.*s", (int)values[0].data.len, values[0].data.bytes);
	b->place = (struct place){values[1].integer, values[2].integer};
	b->finished = values[3].integer != 0;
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
			    "SELECT source, place, checksum, finished FROM " BOOKMARK_TABLE ", (SELECT %Q AS mine) "
			    "WHERE target = %Q AND (source = mine OR NOT finished AND mine GLOB '" INPUT_PIPE_PREFIX
			    "*' "
			    "AND source GLOB '" INPUT_PIPE_PREFIX "*') ORDER BY source = mine DESC LIMIT 1",
			    source, target);
}

bool bookmark_move(struct bookmark *b, struct place to, bool finished, struct batch *out)
{
	/* Another place than the expected one gives NULL, which the column refuses. */
	char *sql =
	    sqlite3_mprintf("INSERT INTO " BOOKMARK_TABLE " VALUES (%Q, %Q, %lld, %lld, %d) "
			    "ON CONFLICT DO UPDATE SET source = %Q, place = iif(place = %lld, excluded.place, NULL), "
			    "checksum = excluded.checksum, finished = excluded.finished",
			    b->stored_source, b->target, (long long)to.count, (long long)to.checksum, finished,
			    b->source, (long long)b->place.count);

	if (sql == NULL)
		return false;
	if (!b->has_table)
		batch_add_statement(out, BOOKMARK_CREATE, strlen(BOOKMARK_CREATE), 0);
	batch_add_statement(out, sql, strlen(sql), 0);
	sqlite3_free(sql);
	snprintf(b->stored_source, sizeof(b->stored_source), "%s", b->source);
	b->place = to;
	b->finished = finished;
	b->has_table = true;
	return true;
}
