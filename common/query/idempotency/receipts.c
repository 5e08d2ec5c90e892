/*
 * receipts.c - see receipts.h. Every statement here runs trusted: the authorizer knows clients' statements only.
 *
 * The table's layout (a change needs another name, for databases live long):
 *   seq          1, 2, 3, … without gaps: rows are added behind the last and removed before the first
 *   request_id   the client's
 *   lsn          of the log record that has the write and this row
 *   time_ms      wall clock of the master that wrote it; only informs
 *   bytes        what the row counts for: RECEIPTS_ROW_BYTES and the lengths of request_id and answer
 *   bytes_end    the sum of bytes of this row and all before it, removed ones too
 *   fingerprint  query_request_fingerprint()
 *   answer       the JSON up to its trailer; last, so that its overflow pages are read for a repeat only
 */
#include "common/query/idempotency/receipts.h"

#include <inttypes.h>
#include <string.h>

#include "common/base/clock.h"
#include "common/query/conn.h"

#define TABLE          RECEIPTS_PREFIX "receipts"
#define PRUNE_ROWS_MIN 4

static const char create_sql[] =
    "CREATE TABLE " TABLE "(seq INTEGER PRIMARY KEY, request_id TEXT NOT NULL UNIQUE, lsn INTEGER NOT NULL, "
    "time_ms INTEGER NOT NULL, bytes INTEGER NOT NULL, bytes_end INTEGER NOT NULL, fingerprint BLOB NOT NULL, "
    "answer BLOB NOT NULL)";

static const char *const statement_sql[RECEIPTS_STATEMENT_COUNT] = {
    [RECEIPTS_FIND] = "SELECT lsn, fingerprint, answer FROM " TABLE " WHERE request_id = ?1",
    [RECEIPTS_LAST] = "SELECT seq, bytes_end FROM " TABLE " ORDER BY seq DESC LIMIT 1",
    [RECEIPTS_OLDEST] = "SELECT seq, bytes_end - bytes FROM " TABLE " ORDER BY seq LIMIT 1",
    [RECEIPTS_INSERT] = "INSERT INTO " TABLE " VALUES(?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8)",
    [RECEIPTS_DELETE] = "DELETE FROM " TABLE " WHERE seq = ?1",
};

/* The two ends of the table. */
struct ends {
	int64_t last_seq;
	int64_t bytes_end;
};

/* Our own statements' failures: never the client's fault. */
static enum query_code failed(struct query_conn *c, int rc, struct query_error *error)
{
	enum query_code code = conn_error(c, rc, error);

	if (code == QUERY_SQL_ERROR || code == QUERY_CONSTRAINT || code == QUERY_FORBIDDEN)
		code = query_error_set(error, QUERY_INTERNAL, "the table " TABLE " cannot be used: %s",
				       sqlite3_errmsg(c->db));
	return code;
}

/* ---- statements */

void receipts_fini(struct receipts *r)
{
	size_t i;

	for (i = 0; i < RECEIPTS_STATEMENT_COUNT; i++) {
		sqlite3_finalize(r->statements[i]); /* returns an old step's error, already dealt with */
		r->statements[i] = NULL;
	}
}

/* The statement stays trusted until finish(), because SQLite may prepare it anew in a step. */
static struct sql_cursor open_statement(struct query_conn *c, enum receipts_statement which)
{
	authorizer_enter(&c->authorizer, AUTHORIZER_TRUSTED);
	return sql_open_cached(c->db, &c->receipts.statements[which], statement_sql[which]);
}

static enum query_code finish(struct query_conn *c, int rc, struct query_error *error)
{
	c->authorizer.phase = AUTHORIZER_STEP;
	return rc == SQLITE_OK ? QUERY_OK : failed(c, rc, error);
}

/* The first receipt creates the table. Returns false after an error, too. */
static bool has_table(sqlite3 *db, int *rc)
{
	return sql_query_int(db, rc, "SELECT 1 FROM sqlite_schema WHERE type = 'table' AND name = '" TABLE "'");
}

/* ---- finding */

/* Opens a cursor, and returns whether it stands on the receipt. */
static bool seek(struct query_conn *c, const char *id, struct sql_cursor *q)
{
	int rc = SQLITE_OK;

	authorizer_enter(&c->authorizer, AUTHORIZER_TRUSTED);
	if (c->receipts.statements[RECEIPTS_FIND] != NULL || has_table(c->db, &rc)) {
		*q = open_statement(c, RECEIPTS_FIND);
		sql_bind_text(q, id);
		if (sql_next(q))
			return true;
		if (sql_close(q) != SQLITE_ERROR || has_table(c->db, &rc))
			return false;
	}
	/* The table may have gone with the transaction that made it; then the statements go, too. */
	receipts_fini(&c->receipts);
	*q = (struct sql_cursor){.rc = rc};
	return false;
}

static enum query_code take_answer(struct query_conn *c, const struct query_request *request, struct buf *out,
				   uint64_t *lsn, struct query_error *error)
{
	sqlite3_stmt *stmt = c->receipts.statements[RECEIPTS_FIND];
	uint8_t fingerprint[QUERY_FINGERPRINT_SIZE];
	const void *kept = sqlite3_column_blob(stmt, 1), *answer;

	query_request_fingerprint(request, fingerprint);
	*lsn = (uint64_t)sqlite3_column_int64(stmt, 0);
	if (kept == NULL || sqlite3_column_bytes(stmt, 1) != QUERY_FINGERPRINT_SIZE ||
	    memcmp(kept, fingerprint, QUERY_FINGERPRINT_SIZE) != 0)
		return query_error_set(
		    error, QUERY_BAD_REQUEST,
		    "request_id \"%s\" was used for another request, which was executed at lsn %" PRIu64,
		    request->request_id, *lsn);
	answer = sqlite3_column_blob(stmt, 2);
	if (answer == NULL)
		return failed(c, SQLITE_NOMEM, error); /* no answer is empty */
	buf_put(out, answer, (size_t)sqlite3_column_bytes(stmt, 2));
	buf_puts(out, ",\"repeated\":true");
	return out->failed ? failed(c, SQLITE_NOMEM, error) : QUERY_OK;
}

enum query_code receipts_find(struct query_conn *c, const struct query_request *request, struct buf *out, bool *found,
			      uint64_t *lsn, struct query_error *error)
{
	enum query_code code = QUERY_OK;
	struct sql_cursor q;

	if ((*found = seek(c, request->request_id, &q)))
		code = take_answer(c, request, out, lsn, error);
	return finish(c, sql_close(&q), error) == QUERY_OK ? code : error->code;
}

enum query_code query_find_write(struct query_conn *c, const char *request_id, bool *found, uint64_t *lsn,
				 struct query_error *error)
{
	struct sql_cursor q;

	if ((*found = seek(c, request_id, &q)))
		*lsn = (uint64_t)sql_int(&q, 0);
	return finish(c, sql_close(&q), error);
}

/* ---- keeping */

static int insert(struct query_conn *c, const struct query_request *request, const void *answer, size_t len,
		  int64_t bytes, struct ends *e)
{
	struct sql_cursor q = open_statement(c, RECEIPTS_INSERT);
	uint64_t lsn = c->options.next_lsn != NULL ? c->options.next_lsn(c->options.next_lsn_arg) : 0;
	uint8_t fingerprint[QUERY_FINGERPRINT_SIZE];

	query_request_fingerprint(request, fingerprint);
	e->last_seq++;
	e->bytes_end += bytes;
	receipt_ages_note(&c->receipts.ages, e->last_seq, clock_mono_ms());
	sql_bind_int(&q, e->last_seq);
	sql_bind_text(&q, request->request_id);
	sql_bind_int(&q, (int64_t)lsn);
	sql_bind_int(&q, (int64_t)(clock_wall_us() / 1000));
	sql_bind_int(&q, bytes);
	sql_bind_int(&q, e->bytes_end);
	sql_bind_blob(&q, fingerprint, sizeof(fingerprint));
	sql_bind_blob(&q, answer, len);
	return sql_run(&q);
}

/* Whether the oldest receipt, of which seq and the bytes before it are given, has to go. */
static bool is_over(const struct query_conn *c, const struct ends *e, int64_t seq, int64_t bytes_before)
{
	const struct receipts_bounds *bounds = &c->options.receipts;

	if (seq >= e->last_seq)
		return false; /* the newest one stays in any case */
	return (uint64_t)(e->last_seq - seq) >= bounds->count_max ||
	       (uint64_t)(e->bytes_end - bytes_before) > bounds->bytes_max || seq <= c->receipts.ages.expired_seq;
}

static int prune(struct query_conn *c, const struct ends *e, int64_t bytes)
{
	int64_t left = PRUNE_ROWS_MIN + bytes / RECEIPTS_ROW_BYTES; /* no row counts for less than RECEIPTS_ROW_BYTES */
	int rc = SQLITE_OK;

	while (rc == SQLITE_OK && left-- > 0) {
		struct sql_cursor q = open_statement(c, RECEIPTS_OLDEST);
		int64_t seq = sql_next(&q) && is_over(c, e, sql_int(&q, 0), sql_int(&q, 1)) ? sql_int(&q, 0) : 0;

		if (sql_close(&q) != SQLITE_OK || seq == 0)
			return q.rc;
		q = open_statement(c, RECEIPTS_DELETE);
		sql_bind_int(&q, seq);
		rc = sql_run(&q);
	}
	return rc;
}

/* Adds a receipt after the last one. */
static int append(struct query_conn *c, const struct query_request *request, const void *answer, size_t len,
		  bool prunes)
{
	int64_t bytes = (int64_t)(RECEIPTS_ROW_BYTES + strlen(request->request_id) + len);
	struct sql_cursor last;
	struct ends ends = {0};
	int rc = SQLITE_OK;

	if (c->receipts.statements[RECEIPTS_LAST] == NULL && !has_table(c->db, &rc) && rc == SQLITE_OK)
		rc = conn_run(c, create_sql);
	if (rc != SQLITE_OK)
		return rc;
	last = open_statement(c, RECEIPTS_LAST);
	if (sql_next(&last))
		ends = (struct ends){sql_int(&last, 0), sql_int(&last, 1)};
	if ((rc = sql_close(&last)) == SQLITE_OK)
		rc = insert(c, request, answer, len, bytes, &ends);
	return rc == SQLITE_OK && prunes ? prune(c, &ends, bytes) : rc;
}

enum query_code receipts_adopt(struct query_conn *c, const struct query_request *request, const void *answer,
			       size_t len, struct query_error *error)
{
	struct sql_cursor q;
	bool found = seek(c, request->request_id, &q);

	return finish(c, sql_close(&q) != SQLITE_OK || found ? q.rc : append(c, request, answer, len, false), error);
}

enum query_code receipts_keep(struct query_conn *c, const struct query_request *request, const void *answer, size_t len,
			      struct query_error *error)
{
	if (len > RECEIPTS_ANSWER_MAX) {
		query_error_set(error, QUERY_TOO_LARGE,
				"the answer has %zu bytes; with a request_id it may have %zu: return less with "
				"RETURNING, or leave out the request_id",
				len, RECEIPTS_ANSWER_MAX);
		error->reason = QUERY_REASON_REQUEST_ID;
		return error->code;
	}
	return finish(c, append(c, request, answer, len, true), error);
}

/* ---- before a cut */

enum db_err receipts_after(sqlite3 *db, uint64_t lsn, void (*each)(void *arg, const char *id, size_t len, uint64_t lsn),
			   void *arg, struct errmsg *em)
{
	struct sql_cursor q = {0};

	if (has_table(db, &q.rc))
		q = sql_open(db, "SELECT lsn, request_id FROM " TABLE " ORDER BY seq DESC");
	while (sql_next(&q) && (uint64_t)sql_int(&q, 0) > lsn) /* LSNs ascend with seq */
		each(arg, sql_text(&q, 1), strlen(sql_text(&q, 1)), (uint64_t)sql_int(&q, 0));
	if (sql_close(&q) == SQLITE_OK)
		return DB_OK;
	return errmsg_set(em, DB_IO, "cannot read the receipts of the records to be cut: SQLite error %d", q.rc);
}
