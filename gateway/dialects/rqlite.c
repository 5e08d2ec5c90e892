/*
 * rqlite.c - see rqlite.h: which entries go into which request to /query, and what an error means for the others.
 *
 * Without the option `transaction` each entry succeeds or fails by itself. A commit for each would be slow, so they are
 * tried together, as a group. A group that is rejected has changed nothing, and is cut before the entry at fault, until
 * that entry fails alone. Groups then grow from one entry by doubling: the work stays linear however many fail.
 * An entry fails without running if it may need the session state of an earlier group (session_state.h).
 *
 * A group that outlasts db_timeout is undone, too, whereas rqlite keeps the statements that were in time. So these run
 * once more, in overtime.
 *
 * rqlite's clients send a request again after an error status. So only a request that has certainly changed nothing
 * gets one; every other failure stands in the results, with status 200.
 */
#include "gateway/dialects/rqlite.h"

#include <inttypes.h>
#include <stdlib.h>

#include "common/api/known_messages.h"
#include "gateway/dialects/rqlite_answer.h"

struct rqlite {
	struct translation t;
	struct rqlite_request request;
	struct rqlite_answer answer;
	size_t first, end;    /* the group under way: entries from first up to before end */
	size_t next;          /* the first entry without a result */
	size_t limit;         /* the entries from here on have outlasted db_timeout */
	uint64_t overtime_ms; /* added to the time-out, which counts from the client's request */
	uint64_t lsn;         /* of the last group that succeeded */
	bool asks_lsn;        /* no group has succeeded: the group under way is empty, and only fetches the LSN */
	size_t suspect;       /* the entry at fault in the last group that was rejected, from 1; 0: none is known */
	struct query_error rejection; /* its error */
};

static bool is_all_or_nothing(const struct rqlite *r)
{
	return r->request.endpoint != RQLITE_QUERY && (r->request.transaction || r->request.entries.share_state);
}

static bool is_query(const struct rqlite *r, size_t entry)
{
	if (r->request.endpoint == RQLITE_REQUEST)
		return entries_kind(&r->request.entries, entry) != ENTRY_MAY_WRITE;
	return r->request.endpoint == RQLITE_QUERY;
}

/* A time-out after which a change may take effect keeps its message, which says so. */
static bool is_db_timeout(const struct rqlite *r, const struct query_error *error)
{
	return r->request.is_db_timeout && error->code == QUERY_TIMEOUT && !error->outcome_unknown;
}

/* Gives the error to the entries up to before `end`. */
static void fail_until(struct rqlite *r, size_t end, const struct query_error *error)
{
	struct query_error shown = *error;

	if (r->request.endpoint == RQLITE_QUERY && error->reason == QUERY_REASON_ROLE &&
	    !message_is(error->message, MESSAGE_RIGHT_MISSING))
		query_error_set(&shown, error->code, "attempt to change database via query operation");
	for (; r->next < end; r->next++) {
		if (is_db_timeout(r, error))
			query_error_set(&shown, error->code, "%s timeout", is_query(r, r->next) ? "query" : "execute");
		rqlite_answer_put_error(&r->answer, &shown);
	}
}

/* An entry that has already failed while it had its state keeps that error. */
static void fail_stateless(struct rqlite *r)
{
	static const struct query_error lacks_state = {
	    .code = QUERY_CONFLICT,
	    .message =
		"not executed, because it may need a temporary object, a PRAGMA or total_changes() of statements "
		"that have run separately; put them into one text, or use the option transaction"};

	while (r->next < r->limit && entries_find_stateless(&r->request.entries, r->next, r->next + 1) == r->next)
		fail_until(r, r->next + 1, r->suspect == r->next + 1 ? &r->rejection : &lacks_state);
}

/* Makes the next `size` entries the group, or ends the answer if none is left. */
static void go_on(struct rqlite *r, size_t size)
{
	size_t left;

	fail_stateless(r);
	left = r->next < r->limit ? r->limit - r->next : 0;
	if (left == 0 && r->next < r->request.entries.count)
		fail_until(r, r->request.entries.count, &(struct query_error){.code = QUERY_TIMEOUT});
	r->asks_lsn = left == 0 && r->lsn == 0 && !r->asks_lsn && (r->request.queue || r->request.raft_index);
	if (r->asks_lsn)
		r->overtime_ms = r->t.elapsed_us / 1000;
	/* When another cluster fails, /query does not tell which statement needed it. */
	if ((r->request.entries.name_other_clusters || r->request.entries.has_quoted_ref) && !r->request.transaction &&
	    !is_all_or_nothing(r))
		size = 1;
	r->first = r->next;
	r->end = entries_find_stateless(&r->request.entries, r->first, r->first + (size < left ? size : left));
	/* A group with the copy and the DROP of a rebuild, but without its RENAME, would run foreign key actions. */
	if (r->first < r->end && r->end < r->request.entries.count)
		r->end = entries_find_drop(&r->request.entries, r->first + 1, r->end);
	r->t.is_done = left == 0 && !r->asks_lsn;
	if (r->t.is_done)
		rqlite_answer_end(&r->answer, r->lsn, r->t.elapsed_us);
}

static void put_query(void *arg, struct buf *body)
{
	struct rqlite *r = arg;

	if (r->asks_lsn) {
		buf_puts(body, "{\"sql\":\"SELECT 1\"");
	} else {
		entries_put_query(&r->request.entries, body, r->first, r->end);
		span_put(body, span_of(&r->request.query_options));
	}
	r->t.is_tentative = r->end - r->first > 1 && !is_all_or_nothing(r);
	if (r->request.timeout_ms > 0)
		buf_printf(body, ",\"timeout_ms\":%" PRIu64, r->request.timeout_ms + r->overtime_ms);
	if (r->first == 0 || r->request.endpoint == RQLITE_QUERY)
		span_put(body, span_of(&r->request.consistency));
	else /* it must see what the groups before it wrote */
		buf_puts(body, ",\"consistency\":\"linearizable\"");
	buf_put_u8(body, '}');
}

/* ---- results */

static const struct answer_result no_result;

static bool ends_entry(const struct rqlite *r, const struct answer_result *result)
{
	return r->next < r->end && result->index == entries_last_statement(&r->request.entries, r->first, r->next);
}

static void on_row(void *arg, const struct answer_result *result, struct span row)
{
	struct rqlite *r = arg;

	if (ends_entry(r, result))
		rqlite_answer_put_row(&r->answer, result, row);
}

static void on_result(void *arg, const struct answer_result *result)
{
	struct rqlite *r = arg;

	if (!ends_entry(r, result))
		return;
	if (entries_kind(&r->request.entries, r->next) == ENTRY_BLANK)
		result = &no_result;
	rqlite_answer_put_result(&r->answer, result, r->t.elapsed_us / r->end);
	r->next++;
}

/* ---- errors */

/* The cluster did not take the request, and may take it later. */
static bool is_turned_away(const struct query_error *error)
{
	return !error->outcome_unknown &&
	       (error->code == QUERY_NO_MASTER || error->code == QUERY_OVERLOADED || error->code == QUERY_UNAUTHORIZED);
}

/* The statements are at fault, and have changed nothing. */
static bool is_rejected(const struct query_error *error)
{
	return query_code_http_status(error->code) < 500 && error->code != QUERY_CANCELLED && !is_turned_away(error) &&
	       !error->outcome_unknown;
}

/* The entry with the statement that the error names; `otherwise` if it names none. */
static size_t entry_at_fault(const struct rqlite *r, const struct query_error *error, size_t otherwise)
{
	size_t entry;

	for (entry = r->next; error->statement >= 0 && entry < r->end; entry++)
		if (entries_last_statement(&r->request.entries, r->first, entry) >= (size_t)error->statement)
			return entry;
	return otherwise;
}

/* The results end with the error. The entries before it were undone, and have empty results. */
static void fail_transaction(struct rqlite *r, const struct query_error *error)
{
	size_t at_fault = r->answer.in_rows ? r->next : entry_at_fault(r, error, r->next);

	for (; r->next < at_fault; r->next++)
		rqlite_answer_put_result(&r->answer, &no_result, 0);
	fail_until(r, r->next + 1, error);
	r->next = r->request.entries.count;
	go_on(r, 0);
}

static void on_rejected(struct rqlite *r, const struct query_error *error)
{
	size_t size = r->end - r->first, at_fault = entry_at_fault(r, error, r->next + size / 2);

	r->suspect = error->statement >= 0 ? at_fault + 1 : 0;
	r->rejection = *error;
	if (size == 1 || r->answer.in_rows)
		fail_until(r, r->next + 1, error);
	go_on(r, at_fault > r->next ? at_fault - r->next : 1);
}

static void on_db_timeout(struct rqlite *r, const struct query_error *error)
{
	bool is_overtime = r->limit < r->request.entries.count;

	r->limit = is_overtime || r->answer.in_rows ? r->next : entry_at_fault(r, error, r->next);
	r->overtime_ms = r->t.elapsed_us / 1000;
	go_on(r, r->limit - r->next);
}

/* The group's outcome may be unknown, so it is never sent again. */
static void on_cluster_failure(struct rqlite *r, const struct query_error *error)
{
	struct query_error skipped;

	fail_until(r, r->end, error);
	if (error->code != QUERY_REMOTE_ERROR) {
		query_error_set(&skipped, error->code, "not executed after the error %s", query_code_name(error->code));
		fail_until(r, r->request.entries.count, &skipped);
	}
	go_on(r, 1);
}

static void on_end(void *arg, const struct query_error *error, uint64_t lsn)
{
	struct rqlite *r = arg;

	if (r->request.entries.count == 0 && error->code != QUERY_OK) {
		translation_refuse(&r->t, error);
	} else if (r->next == r->end) {
		if (error->code == QUERY_OK)
			r->lsn = lsn;
		else if (r->first < r->end) /* A streamed read can fail after its last row. */
			rqlite_answer_put_late_error(&r->answer, error);
		go_on(r, 2 * (r->end - r->first));
	} else if (error->code == QUERY_OK) {
		on_cluster_failure(r, &translation_lacks_result);
	} else if (is_turned_away(error) && r->first == 0 && !r->t.has_sent) {
		translation_refuse(&r->t, error);
	} else if (is_all_or_nothing(r)) {
		fail_transaction(r, error);
	} else if (is_db_timeout(r, error)) {
		on_db_timeout(r, error);
	} else if (is_rejected(error)) {
		on_rejected(r, error);
	} else {
		on_cluster_failure(r, error);
	}
}

/* ---- life */

static void destroy(void *arg)
{
	struct rqlite *r = arg;

	rqlite_request_fini(&r->request);
	buf_fini(&r->t.out);
	free(r);
}

struct translation *rqlite_translate(const struct rqlite_input *input)
{
	static const struct dialect dialect = {put_query, {on_row, on_result}, on_end, destroy};
	struct rqlite *r = calloc(1, sizeof(*r));
	struct query_error error;

	if (r == NULL)
		return NULL;
	r->t = (struct translation){
	    .dialect = &dialect, .role_max = input->endpoint == RQLITE_QUERY ? AUTH_READ : AUTH_ADMIN, .status = 200};
	if (rqlite_request_parse(&r->request, input, &error) != QUERY_OK) {
		translation_refuse(&r->t, &error);
		return &r->t;
	}
	r->t.only_reads = !r->request.entries.may_write;
	r->t.indenter.width = r->request.pretty ? RQLITE_INDENT : 0;
	r->t.wants_redirect = r->request.redirect;
	r->limit = r->request.entries.count;
	rqlite_answer_begin(&r->answer, &r->request, &r->t.out);
	go_on(r, r->request.entries.count);
	return &r->t;
}
