/*
 * receipts.c - see receipts.h. Every statement here runs trusted: the authorizer knows clients' statements only.
 *
 * The table's layout (a change needs another name, for databases live long):
 *   seq          1, 2, 3, … without gaps: rows are added behind the last and removed before the first
 *   request_id   the client's
 *   lsn          of the log record that has the write and this row
 *   time_ms      wall clock of the master that wrote it; only informs. For keys instead their horizon: the latest time
 *                of a key before this row, removed ones too. So the first row says which keys may have been removed
 *   bytes        what the row counts for: RECEIPTS_ROW_BYTES and the first lengths of request_id and answer
 *   bytes_end    the sum of bytes of this row and all before it, removed ones too
 *   fingerprint  query_request_fingerprint()
 *   answer       the JSON up to its trailer; last, so that its overflow pages are read for a repeat only
 */
#include "engine/query/idempotency/receipts.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "common/base/clock.h"
#include "common/base/known_texts.h"
#include "common/sql/table.h"
#include "engine/query/conn.h"
#include "engine/query/idempotency/dropped_answer.h"
#include "engine/query/idempotency/keys.h"
#include "engine/query/partition_rules/group.h"

#define PRUNE_ROWS_MIN 4
#define KEY_SKEW_MS    300000 /* how far a key's time may be ahead of the master's clock */
/* The horizon refuses a discarded key that has a time, so such a key is young only while drivers retry. */
#define TIMED_KEY_YOUNG_MS 60000
#define SMALL_ANSWER_BYTES 1024 /* Dropping a smaller one would free no page. */

const uint8_t receipts_any_fingerprint[QUERY_FINGERPRINT_SIZE] = {0};

/* The fingerprints and the answer of tombstones are a stored format. */
const uint8_t receipts_revoked_fingerprint[QUERY_FINGERPRINT_SIZE] = "revoked";
static const uint8_t discarded_fingerprint[QUERY_FINGERPRINT_SIZE] = "discarded";
static const uint8_t horizon_fingerprint[QUERY_FINGERPRINT_SIZE] = "horizon";
static const uint8_t no_answer[] = {RECEIPTS_PIPELINE_MARK};

#define CREATE_SQL(table)                                                                                              \
	"CREATE TABLE " table "(seq INTEGER PRIMARY KEY, request_id TEXT NOT NULL UNIQUE, lsn INTEGER NOT NULL, "      \
	"time_ms INTEGER NOT NULL, bytes INTEGER NOT NULL, bytes_end INTEGER NOT NULL, fingerprint BLOB NOT NULL, "    \
	"answer BLOB NOT NULL)"

#define STATEMENT_SQL(table)                                                                                           \
	{                                                                                                              \
		[RECEIPTS_FIND] = "SELECT lsn, fingerprint, answer FROM " table " WHERE request_id = ?1",              \
		[RECEIPTS_LAST] =                                                                                      \
		    "SELECT seq, bytes_end, time_ms, request_id FROM " table " ORDER BY seq DESC LIMIT 1",             \
		[RECEIPTS_OLDEST] =                                                                                    \
		    "SELECT seq, bytes_end - bytes, time_ms, request_id FROM " table " ORDER BY seq LIMIT 1",          \
		[RECEIPTS_INSERT] = "INSERT INTO " table " VALUES(?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8)",                    \
		[RECEIPTS_DELETE] = "DELETE FROM " table " WHERE seq = ?1",                                            \
		[RECEIPTS_NEXT] = "SELECT seq, bytes_end - bytes, length(answer) FROM " table                          \
				  " WHERE seq > ?1 ORDER BY seq LIMIT 1",                                              \
		[RECEIPTS_DROP_ANSWER] =                                                                               \
		    "UPDATE " table " SET answer = CAST('" DROPPED_ANSWER "' AS BLOB) WHERE seq = ?1",                 \
	}

static const char *const sql_of_ids[RECEIPTS_STATEMENT_COUNT] = STATEMENT_SQL(RECEIPTS_TABLE);
static const char *const sql_of_keys[RECEIPTS_STATEMENT_COUNT] = STATEMENT_SQL(RECEIPTS_KEYS_TABLE);

/* The two ends of the table. */
struct ends {
	int64_t last_seq;
	int64_t bytes_end;
	int64_t time_ms; /* for the next row */
	int64_t now_ms;
};

/* Our own statements' failures: never the client's fault. */
static enum query_code failed(struct query_conn *c, int rc, struct query_error *error)
{
	enum query_code code = conn_error(c, rc, error);

	if (code == QUERY_SQL_ERROR || code == QUERY_CONSTRAINT || code == QUERY_FORBIDDEN)
		code = query_error_set(error, QUERY_INTERNAL,
				       "the table " RECEIPTS_TABLE " or " RECEIPTS_KEYS_TABLE " cannot be used: %s",
				       sqlite3_errmsg(c->db));
	return code;
}

static int64_t wall_ms(void)
{
	return (int64_t)(clock_wall_us() / 1000);
}

/* 0: the id has no time. */
static int64_t time_of(const char *id)
{
	return is_key_id(id) ? (int64_t)key_id_time_ms(id) : 0;
}

/* ---- statements */

void receipts_init(struct receipts *r, const struct receipts_bounds *bounds)
{
	*r = (struct receipts){.of_ids.name = RECEIPTS_TABLE};
	receipt_ages_init(&r->of_ids.ages, bounds->age_max_ms, clock_mono_ms());
	receipt_ages_init(&r->of_ids.youth, bounds->age_min_ms, clock_mono_ms());
	r->of_keys = r->of_ids;
	r->of_keys.name = RECEIPTS_KEYS_TABLE;
}

static void forget_statements(struct receipt_table *t)
{
	size_t i;

	for (i = 0; i < RECEIPTS_STATEMENT_COUNT; i++) {
		sqlite3_finalize(t->statements[i]); /* returns an old step's error, already dealt with */
		t->statements[i] = NULL;
	}
}

void receipts_fini(struct receipts *r)
{
	forget_statements(&r->of_ids);
	forget_statements(&r->of_keys);
	sqlite3_finalize(r->find_copy); /* as in forget_statements() */
	r->find_copy = NULL;
}

static struct receipt_table *table_of(struct query_conn *c, const char *id)
{
	return is_key_id(id) ? &c->receipts.of_keys : &c->receipts.of_ids;
}

static bool has_keys(const struct query_conn *c, const struct receipt_table *t)
{
	return t == &c->receipts.of_keys;
}

/* The statement stays trusted until finish(), because SQLite may prepare it anew in a step. */
static struct sql_cursor open_statement(struct query_conn *c, struct receipt_table *t, enum receipts_statement which)
{
	authorizer_enter(&c->authorizer, AUTHORIZER_TRUSTED);
	return sql_open_cached(c->db, &t->statements[which], (has_keys(c, t) ? sql_of_keys : sql_of_ids)[which]);
}

static enum query_code finish(struct query_conn *c, int rc, struct query_error *error)
{
	c->authorizer.phase = AUTHORIZER_STEP;
	return rc == SQLITE_OK ? QUERY_OK : failed(c, rc, error);
}

/* The first receipt creates the table. Returns false after an error, too. */
static bool has_table(sqlite3 *db, const char *name, int *rc)
{
	return sql_query_int(db, rc, "SELECT 1 FROM sqlite_schema WHERE type = 'table' AND name = %Q", name);
}

/* ---- finding */

/* Opens a cursor, and returns whether it stands on the receipt. */
static bool seek(struct query_conn *c, const char *id, struct sql_cursor *q)
{
	struct receipt_table *t = table_of(c, id);
	int rc = SQLITE_OK;

	authorizer_enter(&c->authorizer, AUTHORIZER_TRUSTED);
	if (t->statements[RECEIPTS_FIND] != NULL || has_table(c->db, t->name, &rc)) {
		*q = open_statement(c, t, RECEIPTS_FIND);
		sql_bind_text(q, id);
		if (sql_next(q))
			return true;
		if (sql_close(q) != SQLITE_ERROR || has_table(c->db, t->name, &rc))
			return false;
	}
	/* The table may have gone with the transaction that made it; then the statements go, too. */
	forget_statements(t);
	*q = (struct sql_cursor){.rc = rc};
	return false;
}

static bool is_fingerprint(const uint8_t *fingerprint, const uint8_t *expected)
{
	return fingerprint != NULL && memcmp(fingerprint, expected, QUERY_FINGERPRINT_SIZE) == 0;
}

bool receipts_is_revocation(const struct query_request *request)
{
	return is_fingerprint(request->fingerprint, receipts_revoked_fingerprint);
}

enum id_state { ID_UNUSED, ID_COMMITTED, ID_REVOKED, ID_DISCARDED };

/* Opens a cursor like seek(). */
static enum id_state seek_own_state(struct query_conn *c, const char *id, struct sql_cursor *q)
{
	const uint8_t *kept;

	if (!seek(c, id, q))
		return ID_UNUSED;
	kept = sqlite3_column_bytes(q->stmt, 1) == QUERY_FINGERPRINT_SIZE ? sqlite3_column_blob(q->stmt, 1) : NULL;
	if (is_fingerprint(kept, receipts_revoked_fingerprint))
		return ID_REVOKED;
	return is_fingerprint(kept, discarded_fingerprint) ? ID_DISCARDED : ID_COMMITTED;
}

/* Likewise, but it also finds the copy of another partition's receipt, which overrules a tombstone. */
static enum id_state seek_state(struct query_conn *c, const char *id, struct sql_cursor *q)
{
	const enum id_state state = seek_own_state(c, id, q);
	struct sql_cursor copy;

	if (state == ID_COMMITTED || q->rc != SQLITE_OK || !sql_table_exists(c->db, "main", RECEIPT_COPIES))
		return state;
	copy = sql_open_cached(c->db, &c->receipts.find_copy,
			       "SELECT lsn, fingerprint, answer FROM " RECEIPT_COPIES " WHERE request_id = ?1");
	sql_bind_text(&copy, id);
	if (!sql_next(&copy)) {
		sql_check(q, sql_close(&copy));
		return state;
	}
	sql_check(&copy, sql_close(q));
	*q = copy;
	return ID_COMMITTED;
}

enum query_code receipts_refuse_reused_key(struct query_error *error)
{
	query_error_set(error, QUERY_BAD_REQUEST, RECEIPTS_KEY_REUSED);
	error->reason = QUERY_REASON_KEY_REUSED;
	return error->code;
}

static enum query_code take_answer(struct query_conn *c, const struct query_request *request, sqlite3_stmt *stmt,
				   struct buf *out, uint64_t *lsn, struct query_error *error)
{
	uint8_t fingerprint[QUERY_FINGERPRINT_SIZE];
	const void *kept = sqlite3_column_blob(stmt, 1), *answer;
	bool is_same;

	query_request_fingerprint(request, fingerprint);
	*lsn = (uint64_t)sqlite3_column_int64(stmt, 0);
	is_same = memcmp(fingerprint, receipts_any_fingerprint, QUERY_FINGERPRINT_SIZE) == 0 ||
		  (kept != NULL && sqlite3_column_bytes(stmt, 1) == QUERY_FINGERPRINT_SIZE &&
		   memcmp(kept, fingerprint, QUERY_FINGERPRINT_SIZE) == 0);
	if (!is_same && is_key_id(request->request_id))
		return receipts_refuse_reused_key(error);
	if (!is_same) {
		query_error_set(error, QUERY_BAD_REQUEST, "request_id \"%s" RECEIPTS_ID_REUSED "%" PRIu64,
				request->request_id, *lsn);
		error->reason = QUERY_REASON_KEY_REUSED;
		return error->code;
	}
	answer = sqlite3_column_blob(stmt, 2);
	if (answer == NULL)
		return failed(c, SQLITE_NOMEM, error); /* no answer is empty */
	if (answer_is_dropped(answer, (size_t)sqlite3_column_bytes(stmt, 2)))
		return dropped_answer_refuse(*lsn, error);
	buf_put(out, answer, (size_t)sqlite3_column_bytes(stmt, 2));
	if (!receipts_is_of_pipeline(answer, 1))
		buf_puts(out, ",\"repeated\":true");
	return out->failed ? failed(c, SQLITE_NOMEM, error) : QUERY_OK;
}

static enum query_code refuse_discarded(struct query_error *error)
{
	query_error_set(
	    error, QUERY_GONE,
	    "the idempotency key is older than the records that are kept, so an earlier copy of the request "
	    "may have been committed; if there was none, check the client's clock");
	error->outcome_unknown = true;
	return error->code;
}

/* After seek() has found no receipt. A horizon in the future comes from a clock that was set back since, and would
 * refuse all writes until then. */
static enum query_code check_horizon(struct query_conn *c, const char *id, struct query_error *error)
{
	struct receipt_table *t = &c->receipts.of_keys;
	const int64_t key_ms = time_of(id);
	struct sql_cursor q;
	int64_t horizon_ms;

	if (key_ms == 0 || t->statements[RECEIPTS_FIND] == NULL) /* It has no time, or there is no table. */
		return QUERY_OK;
	q = open_statement(c, t, RECEIPTS_OLDEST);
	horizon_ms = sql_next(&q) ? sql_int(&q, 2) : 0;
	if (finish(c, sql_close(&q), error) != QUERY_OK)
		return error->code;
	return key_ms > horizon_ms || horizon_ms > wall_ms() ? QUERY_OK : refuse_discarded(error);
}

/* In a group, a move brings a tombstone together with the horizon of the partition that had committed the key. */
static enum query_code check_tombstone(struct query_conn *c, const char *id, struct query_error *error)
{
	const struct catalog *catalog;

	if (group_catalog(c, &catalog, error) != QUERY_OK)
		return error->code;
	return catalog != NULL ? check_horizon(c, id, error) : QUERY_OK;
}

/* Closes the cursor of seek_state(). GONE: the id may have had a receipt. */
static enum query_code end_seek(struct query_conn *c, const char *id, enum id_state state, struct sql_cursor *q,
				struct query_error *error)
{
	if (finish(c, sql_close(q), error) != QUERY_OK)
		return error->code;
	if (state == ID_DISCARDED)
		return refuse_discarded(error);
	if (state == ID_REVOKED)
		return check_tombstone(c, id, error);
	return state == ID_UNUSED ? check_horizon(c, id, error) : QUERY_OK;
}

/* A revocation leaves tombstones in all other partitions even if the one that decides the write has committed it. So
 * only that one may refuse the id. A stale plan may have chosen another, and so may a stream that has not joined the
 * group yet. Neither can write here, because its claim does not hold. */
static enum query_code refuse_if_decider(struct query_conn *c, const struct query_request *request,
					 enum receipt_lookup lookup, struct query_error *error)
{
	struct query_error why;

	if (lookup != LOOKUP_TO_DECIDE)
		return QUERY_OK;
	if (group_confirm(c, request->claim, true, &why) == QUERY_OK)
		return query_error_set(error, QUERY_BAD_REQUEST, "the request_id or idempotency key was revoked");
	if (why.reason == QUERY_REASON_STALE_CATALOG)
		return QUERY_OK;
	*error = why;
	return error->code;
}

enum query_code receipts_find(struct query_conn *c, const struct query_request *request, enum receipt_lookup lookup,
			      struct buf *out, bool *found, uint64_t *lsn, struct query_error *error)
{
	enum query_code code = QUERY_OK;
	struct sql_cursor q;
	enum id_state state;

	*found = false;
	if (c->receipts.deferred != NULL)
		return QUERY_OK;
	state = seek_state(c, request->request_id, &q);
	*found = state == ID_COMMITTED;
	if (*found)
		code = take_answer(c, request, q.stmt, out, lsn, error);
	if (end_seek(c, request->request_id, state, &q, error) != QUERY_OK)
		return error->code;
	return state == ID_REVOKED ? refuse_if_decider(c, request, lookup, error) : code;
}

bool receipts_prove_unused(struct query_conn *c, const char *id)
{
	struct query_error error;
	struct sql_cursor q;
	const enum id_state state = seek_state(c, id, &q);

	return end_seek(c, id, state, &q, &error) == QUERY_OK && state == ID_UNUSED;
}

enum query_code query_find_write(struct query_conn *c, const char *request_id, bool *found, uint64_t *lsn,
				 struct query_error *error)
{
	struct sql_cursor q;

	if ((*found = seek_state(c, request_id, &q) == ID_COMMITTED))
		*lsn = (uint64_t)sql_int(&q, 0);
	return finish(c, sql_close(&q), error);
}

enum query_code query_find_forgotten(struct query_conn *c, uint64_t *lsn, struct query_error *error)
{
	int rc = SQLITE_OK;

	*lsn = 0;
	authorizer_enter(&c->authorizer, AUTHORIZER_TRUSTED);
	if (has_table(c->db, RECEIPTS_TABLE, &rc))
		*lsn = (uint64_t)sql_query_int(c->db, &rc,
					       "SELECT CASE seq WHEN 1 THEN 0 ELSE lsn END FROM " RECEIPTS_TABLE
					       " ORDER BY seq LIMIT 1");
	return finish(c, rc, error);
}

/* ---- keeping */

static int64_t row_bytes(const char *id, size_t answer_len)
{
	return (int64_t)(RECEIPTS_ROW_BYTES + strlen(id) + answer_len);
}

/* A key from a client whose clock is ahead counts with the present time, or it would get all others refused. */
static int64_t horizon_after(int64_t before_ms, const char *id, int64_t now_ms)
{
	const int64_t key_ms = time_of(id);

	return MIN(MAX(before_ms, key_ms), now_ms);
}

static int insert(struct query_conn *c, const struct query_request *request, const void *answer, size_t len,
		  struct ends *e)
{
	const int64_t bytes = row_bytes(request->request_id, len);
	struct receipt_table *t = table_of(c, request->request_id);
	struct sql_cursor q = open_statement(c, t, RECEIPTS_INSERT);
	uint64_t lsn = c->options.next_lsn != NULL ? c->options.next_lsn(c->options.next_lsn_arg) : 0;
	uint8_t fingerprint[QUERY_FINGERPRINT_SIZE];

	query_request_fingerprint(request, fingerprint);
	e->last_seq++;
	e->bytes_end += bytes;
	receipt_ages_note(&t->ages, e->last_seq, clock_mono_ms());
	receipt_ages_note(&t->youth, e->last_seq, clock_mono_ms());
	t->trimmed_seq = MIN(t->trimmed_seq, e->last_seq - 1); /* After a rollback a seq comes again. */
	sql_bind_int(&q, e->last_seq);
	sql_bind_text(&q, request->request_id);
	sql_bind_int(&q, (int64_t)lsn);
	sql_bind_int(&q, e->time_ms);
	sql_bind_int(&q, bytes);
	sql_bind_int(&q, e->bytes_end);
	sql_bind_blob(&q, fingerprint, sizeof(fingerprint));
	sql_bind_blob(&q, answer, len);
	e->time_ms = horizon_after(e->time_ms, request->request_id, e->now_ms);
	return sql_run(&q);
}

struct oldest_row {
	int64_t seq, bytes_before, horizon_ms;
	char id[QUERY_REQUEST_ID_MAX + 1];
};

static bool exceeds_size(const struct query_conn *c, const struct ends *e, int64_t bytes_before)
{
	return (uint64_t)(e->bytes_end - bytes_before) > c->options.receipts.bytes_max;
}

static bool must_go(const struct query_conn *c, const struct receipt_table *t, const struct ends *e,
		    const struct oldest_row *row)
{
	const struct receipts_bounds *bounds = &c->options.receipts;
	const int64_t key_ms = time_of(row->id);
	const bool is_timed = key_ms != 0 && key_ms <= e->now_ms + KEY_SKEW_MS;
	const uint64_t young_ms = is_timed ? MIN(bounds->age_min_ms, TIMED_KEY_YOUNG_MS) : bounds->age_min_ms;
	const int64_t old_count = receipt_ages_last_older(&t->youth, young_ms, clock_mono_ms()) - row->seq + 1;

	return row->seq <= t->ages.expired_seq ||
	       (old_count > 0 && ((uint64_t)old_count > bounds->count_max || exceeds_size(c, e, row->bytes_before)));
}

/* The table must have a row. */
static int read_oldest(struct query_conn *c, struct receipt_table *t, struct oldest_row *row)
{
	struct sql_cursor q = open_statement(c, t, RECEIPTS_OLDEST);

	*row = (struct oldest_row){0};
	if (sql_next(&q)) {
		*row = (struct oldest_row){sql_int(&q, 0), sql_int(&q, 1), sql_int(&q, 2), ""};
		snprintf(row->id, sizeof(row->id), "%s", sql_text(&q, 3));
	}
	return sql_close(&q);
}

static int raise_horizon(struct query_conn *c, int64_t horizon_ms)
{
	struct sql_cursor q = sql_open(c->db, "UPDATE " RECEIPTS_KEYS_TABLE " SET time_ms = max(time_ms, ?) "
					      "WHERE seq = (SELECT min(seq) FROM " RECEIPTS_KEYS_TABLE ")");

	sql_bind_int(&q, horizon_ms);
	return sql_run(&q);
}

/* The keys that a removed row has refused must stay refused. Usually the horizon of the next row covers them all. */
static int cover_removed(struct query_conn *c, const struct oldest_row *removed, struct oldest_row *next,
			 struct ends *e)
{
	const struct query_request tombstone = {.request_id = removed->id, .fingerprint = discarded_fingerprint};
	const int64_t key_ms = time_of(removed->id);
	int rc = SQLITE_OK;

	if (removed->horizon_ms > next->horizon_ms && removed->horizon_ms <= e->now_ms) {
		next->horizon_ms = removed->horizon_ms;
		rc = raise_horizon(c, next->horizon_ms);
	}
	if (rc == SQLITE_OK && key_ms > next->horizon_ms && imaxabs(key_ms - e->now_ms) <= KEY_SKEW_MS)
		rc = insert(c, &tombstone, no_answer, sizeof(no_answer), e);
	return rc;
}

/* Drops the large answers of the young rows that exceed the size. It looks at no more than `left` rows. */
static int trim(struct query_conn *c, struct receipt_table *t, const struct ends *e, int64_t left)
{
	int rc = SQLITE_OK;

	while (rc == SQLITE_OK && left-- > 0) {
		struct sql_cursor q = open_statement(c, t, RECEIPTS_NEXT);
		bool is_large;

		sql_bind_int(&q, t->trimmed_seq);
		if (!sql_next(&q) || sql_int(&q, 0) == e->last_seq || !exceeds_size(c, e, sql_int(&q, 1)))
			return sql_close(&q);
		t->trimmed_seq = sql_int(&q, 0);
		is_large = sql_int(&q, 2) > SMALL_ANSWER_BYTES;
		if ((rc = sql_close(&q)) == SQLITE_OK && is_large) {
			q = open_statement(c, t, RECEIPTS_DROP_ANSWER);
			sql_bind_int(&q, t->trimmed_seq);
			rc = sql_run(&q);
		}
	}
	return rc;
}

static int prune(struct query_conn *c, struct receipt_table *t, struct ends *e, int64_t bytes)
{
	const int64_t rows_max = PRUNE_ROWS_MIN + bytes / RECEIPTS_ROW_BYTES; /* no row counts for less than that */
	const int64_t newest = e->last_seq;                                   /* stays in any case */
	int64_t left = rows_max;
	struct oldest_row row;
	int rc = read_oldest(c, t, &row);

	while (rc == SQLITE_OK && left-- > 0 && row.seq < newest && must_go(c, t, e, &row)) {
		const struct oldest_row removed = row;
		struct sql_cursor q = open_statement(c, t, RECEIPTS_DELETE);

		sql_bind_int(&q, row.seq);
		if ((rc = sql_run(&q)) == SQLITE_OK)
			rc = read_oldest(c, t, &row);
		if (rc == SQLITE_OK && has_keys(c, t))
			rc = cover_removed(c, &removed, &row, e);
	}
	return rc == SQLITE_OK && exceeds_size(c, e, row.bytes_before) ? trim(c, t, e, rows_max) : rc;
}

/* Adds a receipt after the last one. */
static int append(struct query_conn *c, const struct query_request *request, const void *answer, size_t len,
		  bool prunes)
{
	const int64_t now_ms = wall_ms();
	struct receipt_table *t = table_of(c, request->request_id);
	struct sql_cursor last;
	struct ends ends = {.time_ms = has_keys(c, t) ? 0 : now_ms, .now_ms = now_ms};
	int rc = SQLITE_OK;

	authorizer_enter(&c->authorizer, AUTHORIZER_TRUSTED);
	if (t->statements[RECEIPTS_LAST] == NULL && !has_table(c->db, t->name, &rc) && rc == SQLITE_OK)
		rc = conn_run(c, has_keys(c, t) ? CREATE_SQL(RECEIPTS_KEYS_TABLE) : CREATE_SQL(RECEIPTS_TABLE));
	if (rc != SQLITE_OK)
		return rc;
	last = open_statement(c, t, RECEIPTS_LAST);
	if (sql_next(&last)) {
		ends.last_seq = sql_int(&last, 0);
		ends.bytes_end = sql_int(&last, 1);
		if (has_keys(c, t))
			ends.time_ms = horizon_after(sql_int(&last, 2), sql_text(&last, 3), now_ms);
	}
	if ((rc = sql_close(&last)) == SQLITE_OK)
		rc = insert(c, request, answer, len, &ends);
	return rc == SQLITE_OK && prunes ? prune(c, t, &ends, row_bytes(request->request_id, len)) : rc;
}

enum query_code receipts_revoke(struct query_conn *c, const char *id, struct buf *out, struct query_error *error)
{
	const struct query_request tombstone = {.request_id = id, .fingerprint = receipts_revoked_fingerprint};
	struct sql_cursor q;
	const enum id_state state = seek_state(c, id, &q);

	if (end_seek(c, id, state, &q, error) != QUERY_OK)
		return error->code;
	buf_puts(out, state == ID_COMMITTED ? RECEIPTS_COMMITTED : RECEIPTS_REVOKED);
	if (out->failed)
		return failed(c, SQLITE_NOMEM, error);
	return state == ID_UNUSED ? receipts_keep(c, &tombstone, no_answer, sizeof(no_answer), error) : QUERY_OK;
}

enum query_code receipts_refuse_size(size_t len, struct query_error *error)
{
	query_error_set(error, QUERY_TOO_LARGE,
			"the answer has %zu bytes; with a request_id it may have %zu: return less with "
			"RETURNING, or leave out the request_id or the idempotency key",
			len, RECEIPTS_ANSWER_MAX);
	error->reason = QUERY_REASON_REQUEST_ID;
	return error->code;
}

enum query_code receipts_keep(struct query_conn *c, const struct query_request *request, const void *answer, size_t len,
			      struct query_error *error)
{
	struct deferred_receipt *deferred = c->receipts.deferred;

	if (len > RECEIPTS_ANSWER_MAX)
		return receipts_refuse_size(len, error);
	if (deferred == NULL)
		return finish(c, append(c, request, answer, len, true), error);
	query_request_fingerprint(request, deferred->fingerprint);
	deferred->answer.len = 0;
	buf_put(&deferred->answer, answer, len);
	return deferred->answer.failed ? query_error_set_memory(error) : QUERY_OK;
}

enum query_code receipts_keep_deferred(struct query_conn *c, const char *id, const struct deferred_receipt *receipt,
				       struct query_error *error)
{
	const struct query_request request = {.request_id = id, .fingerprint = receipt->fingerprint};

	return receipt->answer.len > 0 ? receipts_keep(c, &request, receipt->answer.data, receipt->answer.len, error)
				       : QUERY_OK;
}

/* ---- moves between partitions */

int receipts_put_horizon(sqlite3 *db, int64_t seq, struct buf *out)
{
	struct sql_cursor q = sql_open(db, "%s", sql_of_keys[RECEIPTS_OLDEST]);
	char id[KEY_ID_SIZE];

	if (sql_next(&q) && sql_int(&q, 2) > 0 && (seq == 0 || sql_int(&q, 0) > seq + 1)) {
		key_id_of_time(id, (uint64_t)sql_int(&q, 2));
		buf_put_blob(out, id, sizeof(id));
		buf_put_blob(out, horizon_fingerprint, sizeof(horizon_fingerprint));
		buf_put_blob(out, no_answer, sizeof(no_answer));
	}
	return sql_close(&q);
}

/* A row cannot be removed from the middle, so it gets an id that no request can have. That id must be random,
 * because moves also bring the retired rows of other partitions. */
static int retire_tombstone(struct query_conn *c, const char *id)
{
	uint8_t random[16];
	struct sql_cursor q =
	    sql_open(c->db, "UPDATE %s SET request_id = char(1) || hex(?) WHERE request_id = ?", table_of(c, id)->name);

	sqlite3_randomness(sizeof(random), random);
	sql_bind_blob(&q, random, sizeof(random));
	sql_bind_text(&q, id);
	return sql_run(&q);
}

enum query_code receipts_adopt(struct query_conn *c, const struct query_request *request, const void *answer,
			       size_t len, struct query_error *error)
{
	const char *id = request->request_id;
	struct sql_cursor q;
	const enum id_state state = seek_own_state(c, id, &q);
	const bool replaces = state == ID_REVOKED && !receipts_is_revocation(request);
	int rc = sql_close(&q);

	if (rc == SQLITE_OK && replaces)
		rc = retire_tombstone(c, id);
	if (rc == SQLITE_OK && (replaces || state == ID_UNUSED))
		rc = append(c, request, answer, len, false);
	if (rc == SQLITE_OK && is_key_id(id) && is_fingerprint(request->fingerprint, horizon_fingerprint))
		rc = raise_horizon(c, horizon_after(0, id, wall_ms()));
	return finish(c, rc, error);
}

/* ---- before a cut */

enum db_err receipts_after(sqlite3 *db, uint64_t lsn, void (*each)(void *arg, const char *id, size_t len, uint64_t lsn),
			   void *arg, struct errmsg *em)
{
	struct sql_cursor q = {0};

	if (has_table(db, RECEIPTS_TABLE, &q.rc))
		q = sql_open(db, "SELECT lsn, request_id FROM " RECEIPTS_TABLE " WHERE " RECEIPTS_NO_TOMBSTONE
				 " ORDER BY seq DESC");
	while (sql_next(&q) && (uint64_t)sql_int(&q, 0) > lsn) /* LSNs ascend with seq */
		each(arg, sql_text(&q, 1), strlen(sql_text(&q, 1)), (uint64_t)sql_int(&q, 0));
	if (sql_close(&q) == SQLITE_OK)
		return DB_OK;
	return errmsg_set(em, DB_IO, "cannot read the receipts of the records to be cut: SQLite error %d", q.rc);
}
