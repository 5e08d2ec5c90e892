/* reader.c - see reader.h. */
#include "common/feed/reader.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/clock.h"
#include "common/base/hex.h"
#include "common/base/time_text.h"
#include "common/json/number.h"
#include "common/sql/cursor.h"
#include "common/sql/table.h"

#define TAG_DIGITS 8
#define SELECT_ROW(rest)                                                                                               \
	"SELECT seq, count, lsn, time_us, total, tag, length(data), CASE WHEN length(data) <= ?2 THEN data END" rest   \
	" WHERE seq <= ?1 ORDER BY seq DESC LIMIT 1"

size_t feed_id_format(const struct feed_position *p, char out[FEED_ID_MAX])
{
	const uint8_t tag[] = {(uint8_t)(p->tag >> 24), (uint8_t)(p->tag >> 16), (uint8_t)(p->tag >> 8),
			       (uint8_t)p->tag};
	size_t len = number_put_int(out, (int64_t)p->seq);

	out[len] = '-';
	return (size_t)(hex_format(out + len + 1, tag, sizeof(tag)) - out);
}

/* An id may end with the attempt of struct feed_lines, which does not change the position. */
static bool is_tag(const char *text)
{
	const size_t len = strlen(text);
	const bool has_attempt =
	    len == 2 * TAG_DIGITS + 1 && text[TAG_DIGITS] == '.' && hex_is_digits(text + TAG_DIGITS + 1, TAG_DIGITS);

	return (len == TAG_DIGITS || has_attempt) && hex_is_digits(text, TAG_DIGITS);
}

bool feed_after_parse(struct feed_after *after, const char *text)
{
	size_t digits = strspn(text, "0123456789");
	const char *rest = text + digits;

	*after = (struct feed_after){.number = strtoull(text, NULL, 10)};
	if (digits == 0 && *text != '-') {
		after->kind = strcmp(text, "oldest") == 0 ? FEED_AFTER_OLDEST : FEED_AFTER_NOW;
		return after->kind == FEED_AFTER_OLDEST || strcmp(text, "now") == 0;
	}
	if (*rest == '\0') {
		after->kind = FEED_AFTER_LSN;
	} else if (digits > 0 && *rest == '-' && is_tag(rest + 1)) {
		after->kind = FEED_AFTER_ID;
		after->tag = (uint32_t)strtoul(rest + 1, NULL, 16);
	} else {
		after->kind = FEED_AFTER_TIME;
		return rest[strspn(rest, ".0123456789")] != '\0' &&
		       time_text_parse_near(text, clock_wall_us(), TIME_PAST, &after->number);
	}
	return after->number <= INT64_MAX;
}

void feed_reader_release(struct feed_reader *r)
{
	sqlite3_reset(r->row); /* returns the last step's error, which has been reported */
	sqlite3_reset(r->merged_row);
}

void feed_reader_fini(struct feed_reader *r)
{
	sqlite3_finalize(r->state);
	sqlite3_finalize(r->row);
	sqlite3_finalize(r->self);
	sqlite3_finalize(r->merge);
	sqlite3_finalize(r->merged_row);
	r->state = r->row = r->self = r->merge = r->merged_row = NULL;
}

static enum query_code fail(int rc, struct query_error *error)
{
	return query_error_set(error, QUERY_INTERNAL, "cannot read the change feed: %s", sqlite3_errstr(rc));
}

/* Takes the local feed's *first. */
static enum query_code read_group(struct feed_reader *r, uint64_t *first, struct query_error *error)
{
	struct sql_cursor q = sql_open_cached(
	    r->db, &r->self, "SELECT self FROM main._grizzly_group, main._grizzly_partitions WHERE number <> self");

	r->partition = sql_next(&q) ? (unsigned)sql_int(&q, 0) : 0;
	if (sql_close(&q) != SQLITE_OK || !r->is_group)
		return q.rc == SQLITE_OK ? QUERY_OK : fail(q.rc, error);
	q = sql_open_cached(r->db, &r->merge,
			    "SELECT iif(floor = 0 AND origin_lsn = 0, min(seq, ?), max(seq, floor)), m.lsn, error "
			    "FROM main._grizzly_merge m, main._grizzly_merged "
			    "WHERE state NOT NULL AND seq = (SELECT min(seq) FROM main._grizzly_merged)");
	sql_bind_int(&q, (int64_t)*first);
	if ((r->is_merged = sql_next(&q))) {
		*first = (uint64_t)sql_int(&q, 0);
		r->growth_lsn = (uint64_t)sql_int(&q, 1);
		snprintf(r->delay, sizeof(r->delay), "%s", sql_text(&q, 2));
	}
	if (sql_close(&q) != SQLITE_OK)
		return fail(q.rc, error);
	if (!r->is_merged)
		return query_error_set(error, QUERY_CONFLICT,
				       "the change feed now covers the whole group, and its sinks run in partition 1");
	return QUERY_OK;
}

enum query_code feed_reader_first(struct feed_reader *r, uint64_t *first, struct query_error *error)
{
	struct sql_cursor q = sql_open_cached(
	    r->db, &r->state,
	    "SELECT max(floor, (SELECT min(seq) FROM main._grizzly_changes)), state = 'private', state = 'group' "
	    "FROM main._grizzly_feed WHERE state <> 'off' AND EXISTS (SELECT 1 FROM main._grizzly_changes)");
	bool is_on = sql_next(&q);

	r->is_group = is_on && sql_int(&q, 2) != 0;
	r->is_merged = false;
	r->delay[0] = '\0';
	if (is_on) {
		*first = (uint64_t)sql_int(&q, 0);
		r->is_private = sql_int(&q, 1) != 0;
	}
	if (sql_close(&q) != SQLITE_OK && q.rc != SQLITE_ERROR) /* SQLITE_ERROR means that the tables do not exist */
		return fail(q.rc, error);
	if (!is_on || (r->is_private && !r->accepts_private))
		return query_error_set(error, QUERY_CONFLICT,
				       "the change feed is off; an admin starts it with START FEED");
	if (r->is_local || r->accepts_private || !sql_table_exists(r->db, "main", "_grizzly_group"))
		return QUERY_OK;
	return read_group(r, first, error);
}

static enum query_code read_row(struct feed_reader *r, bool is_merged, uint64_t seq, size_t len_max,
				struct feed_row *row, struct query_error *error)
{
	static const char merged[] = SELECT_ROW(", partition, origin_lsn, continues FROM main._grizzly_merged");
	struct sql_cursor q = is_merged ? sql_open_cached(r->db, &r->merged_row, merged)
					: sql_open_cached(r->db, &r->row, SELECT_ROW(" FROM main._grizzly_changes"));
	bool has_row;
	int limit;

	*row = (struct feed_row){0};
	feed_reader_release(r);
	sql_bind_int(&q, seq < INT64_MAX ? (int64_t)seq : INT64_MAX);
	sql_bind_int(&q, len_max < INT64_MAX ? (int64_t)len_max : INT64_MAX);
	limit = sqlite3_limit(r->db, SQLITE_LIMIT_LENGTH, INT_MAX); /* an update holds two rows of the maximum size */
	has_row = sql_next(&q);
	sqlite3_limit(r->db, SQLITE_LIMIT_LENGTH, limit);
	if (!has_row)
		return q.rc == SQLITE_OK ? QUERY_OK : fail(q.rc, error);
	*row = (struct feed_row){
	    .seq = (uint64_t)sql_int(&q, 0),
	    .count = (uint64_t)sql_int(&q, 1),
	    .lsn = (uint64_t)sql_int(&q, 2),
	    .time_us = (uint64_t)sql_int(&q, 3),
	    .total = (uint64_t)sql_int(&q, 4),
	    .tag = (uint32_t)sql_int(&q, 5),
	    .len = (size_t)sql_int(&q, 6),
	    .data = sqlite3_column_blob(q.stmt, 7),
	    .partition = is_merged     ? (unsigned)sql_int(&q, 8)
			 : r->is_group ? 0
				       : r->partition,
	    .origin_lsn = is_merged ? (uint64_t)sql_int(&q, 9) : 0,
	    .continues = is_merged && sql_int(&q, 10) != 0,
	};
	return QUERY_OK;
}

enum query_code feed_reader_row(struct feed_reader *r, uint64_t seq, size_t len_max, struct feed_row *row,
				struct query_error *error)
{
	enum query_code code = read_row(r, r->is_merged, seq, len_max, row, error);

	return code == QUERY_OK && r->is_merged && row->count == 0 ? read_row(r, false, seq, len_max, row, error)
								   : code;
}

enum query_code feed_reader_bounds(struct feed_reader *r, struct feed_row *oldest, struct feed_row *newest,
				   struct query_error *error)
{
	uint64_t first = 0;
	enum query_code code = feed_reader_first(r, &first, error);

	if (code == QUERY_OK)
		code = feed_reader_row(r, first, 0, oldest, error);
	if (code == QUERY_OK)
		code = feed_reader_row(r, UINT64_MAX, 0, newest, error);
	return code;
}

static bool is_after(const struct feed_row *row, const struct feed_after *after)
{
	return (after->kind == FEED_AFTER_LSN ? row->lsn : row->time_us) > after->number;
}

/* Advances *row to the last row, up to the event high, that is not after an LSN or a time. */
static enum query_code bisect(struct feed_reader *r, const struct feed_after *after, struct feed_row *row,
			      uint64_t high, struct query_error *error)
{
	for (uint64_t low = row->seq + row->count; low <= high;) {
		uint64_t middle = low + (high - low) / 2;
		struct feed_row found;

		if (feed_reader_row(r, middle, 0, &found, error) != QUERY_OK)
			return error->code;
		if (is_after(&found, after)) {
			high = middle - 1;
		} else {
			*row = found;
			low = middle + 1;
		}
	}
	return QUERY_OK;
}

static enum query_code gone(const struct feed_row *oldest, const char *reason, struct query_error *error)
{
	struct feed_position end = feed_row_end(oldest);
	char id[FEED_ID_MAX], time[TIME_TEXT_MAX];

	feed_id_format(&end, id);
	time_text_put(oldest->time_us, time);
	return query_error_set(error, QUERY_GONE,
			       "the position %s; the oldest id is %s (%s), and snapshot=1 starts from the current rows",
			       reason, id, time);
}

enum query_code feed_reader_find(struct feed_reader *r, const struct feed_after *after, struct feed_position *position,
				 struct query_error *error)
{
	struct feed_row oldest = {0}, newest = {0}, row;
	enum query_code code = feed_reader_bounds(r, &oldest, &newest, error);
	bool is_id = after->kind == FEED_AFTER_ID, is_search = after->kind >= FEED_AFTER_LSN;

	r->is_ahead = false;
	if (code != QUERY_OK)
		return code;
	if (is_id ? after->number < feed_row_end(&oldest).seq : is_search && is_after(&oldest, after))
		return gone(&oldest, "is older than the change feed", error);
	row = after->kind == FEED_AFTER_NOW ? newest : oldest;
	if (is_search)
		code = bisect(r, after, &row, feed_row_end(&newest).seq, error);
	else if (is_id)
		code = feed_reader_row(r, after->number, 0, &row, error);
	*position = feed_row_end(&row);
	if (code != QUERY_OK || !is_id)
		return code;
	r->is_ahead = after->number > position->seq;
	if (r->is_ahead || after->tag != row.tag)
		return gone(&oldest, "belongs to another history of the database", error);
	position->seq = after->number;
	return QUERY_OK;
}
