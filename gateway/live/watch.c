/*
 * watch.c - see watch.h.
 *
 * At each poll (live.h), a live query (struct watch) asks its read set whether the pages of its last run have changed.
 * If so, it runs on the HTTP worker, under the budget of any other read. A run that exceeds the budget starts again in
 * a pool that only live queries use, so that they cannot keep other long reads waiting. A result is sent if its hash is
 * new. A query that reads the clock also runs every second.
 */
#include "gateway/live/watch.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "common/base/clock.h"
#include "common/base/container.h"
#include "common/base/memory.h"
#include "common/store/read_set.h"
#include "engine/query/partition_rules/group.h"
#include "engine/query/response_limits.h"
#include "gateway/live/live.h"
#include "gateway/live/watch_request.h"
#include "gateway/parsed_size.h"
#include "gateway/rights.h"

#define INLINE_BYTES_MAX ((size_t)256 << 10)
#define DELAY_FACTOR     4 /* the delay after a run, as a multiple of its duration */
/* After a comparison that finds no change, a watch pauses for 1 µs * its pages * the node's watches. All
 * comparisons together then take about 2% of a core. The rounds of live.c make shorter pauses unnecessary. */
#define PAUSE_MS_MIN 50
#define PAUSE_MS_MAX 250
#define CLOCK_MS     1000 /* between the runs of a query that reads the clock */
#define RESUME_MS    700  /* in this time, a replica notices that it lags or has lost its master */

struct watch {
	struct live live;
	struct query_request *query;
	bool has_pragma; /* a read set does not notice a PRAGMA statement that is already prepared */
	bool is_running; /* a slow-query thread owns the fields below until the next poll */
	uint64_t lsn;    /* the client has the result as of this LSN */
	uint64_t hash;   /* of that result */

	bool is_classified; /* the statements are known to be read-only */
	bool has_read_clock;
	struct read_set read_set;
	uint64_t began_us, ran_us;
	enum query_outcome outcome;
	struct buf result;
	struct query_error error;
};

static const struct query_error too_slow = {
    .code = QUERY_TIMEOUT, .statement = -1, .message = "a run of the live query did not end within timeout_ms"};

static struct watch *watch_of(struct live *l)
{
	return CONTAINER_OF(l, struct watch, live);
}

/* Classifies as an admin, so that a write is BAD_REQUEST for every token. query_read() checks the real role. */
static enum query_outcome classify(struct watch *w, struct query_conn *c, const struct query_read_limits *limits)
{
	struct query_request as_admin = *w->query;
	enum query_outcome outcome = QUERY_ANSWERED;
	enum query_kind kind;

	as_admin.role = AUTH_ADMIN;
	if (limits->ops_max != 0)
		outcome = query_classify_briefly(c, &as_admin, &kind, &w->error);
	else if (query_classify_within(c, &as_admin, limits, &kind, &w->error) != QUERY_OK)
		outcome = QUERY_FAILED;
	w->is_classified = outcome == QUERY_ANSWERED;
	return w->is_classified && kind != QUERY_KIND_READ ? QUERY_WRITES : outcome;
}

static void run(struct watch *w, struct query_conn *c, bool is_inline)
{
	const struct cluster_config *config = w->live.worker->frontend->options.config;
	const struct query_read_limits limits = {.ops_max = is_inline ? config->query.inline_ops : 0,
						 .bytes_max = is_inline ? INLINE_BYTES_MAX : WATCH_BYTES_MAX,
						 .result_rows_max = config->query.result_rows_max,
						 .result_bytes_max = config->query.result_bytes_max,
						 .cancelled = &w->live.is_ended};
	uint64_t began_us = clock_mono_us();

	w->error = (struct query_error){.statement = -1};
	w->outcome = w->is_classified ? QUERY_ANSWERED : classify(w, c, &limits);
	if (w->outcome == QUERY_ANSWERED) {
		struct query_request unrouted = *w->query;

		unrouted.claim = &group_unchecked;
		read_set_record(&w->read_set, c->db);
		store_stop_clock(clock_wall_us());
		w->outcome = query_read(c, &unrouted, &limits, NULL, w->began_us, &w->result, &w->error);
		w->has_read_clock = store_stopped_clock_was_read();
		store_stop_clock(0);
		read_set_record(NULL, c->db);
	}
	if (w->outcome == QUERY_ANSWERED && group_check_local(c, w->query, "/watch", &w->error) != QUERY_OK)
		w->outcome = QUERY_FAILED;
	if (w->outcome != QUERY_ANSWERED)
		buf_fini(&w->result);
	w->ran_us += clock_mono_us() - began_us;
}

static bool run_slowly(struct live *l, struct query_conn *c)
{
	struct watch *w = watch_of(l);

	run(w, c, false);
	/* Once the pool has preempted a run, yields() stays true. */
	return w->outcome == QUERY_ANSWERED || !c->options.yields(c->options.yields_arg);
}

/* Sends the result unless the client has it. Its trailer has the LSN, and differs from run to run. */
static void send_result(struct watch *w)
{
	static const char key[] = ",\"lsn\":";
	const char *text = (const char *)w->result.data;
	size_t len = w->result.len - strlen(key);
	struct buf event = {0};
	uint64_t hash;

	while (memcmp(text + len, key, strlen(key)) != 0)
		len--;
	w->lsn = strtoull(text + len + strlen(key), NULL, 10);
	hash = XXH3_64bits(text, len);
	if (w->live.has_begun && hash == w->hash)
		return;
	w->hash = hash;
	if (w->live.is_sse) {
		buf_printf(&event, "id: %" PRIu64 "\ndata: ", w->lsn);
		buf_put(&event, text, w->result.len);
		buf_puts(&event, "\n");
	}
	live_send(&w->live, w->live.is_sse ? &event : &w->result);
}

static void end_run(struct watch *w)
{
	uint64_t delay_end_us = clock_mono_us() + DELAY_FACTOR * w->ran_us;
	uint64_t due_us = w->began_us + w->query->interval_ms * 1000;

	w->is_running = false;
	w->live.deadline_ms = 0;
	w->live.again_ms = w->has_read_clock ? w->began_us / 1000 + CLOCK_MS : 0;
	w->live.not_before_ms = ((due_us > delay_end_us ? due_us : delay_end_us) + 999) / 1000;
	if (w->outcome == QUERY_WRITES)
		query_error_set(&w->error, QUERY_BAD_REQUEST, "a live query cannot write");
	if (w->outcome == QUERY_OVER_BUDGET)
		query_error_set(&w->error, QUERY_TOO_LARGE, "the result of a live query is larger than 1 MiB");
	if (w->outcome == QUERY_ANSWERED && !memory_admits_response(w->result.len)) {
		query_error_set(&w->error, QUERY_OVERLOADED, RESPONSE_UNREAD);
		w->outcome = QUERY_FAILED;
	}
	if (w->outcome == QUERY_ANSWERED)
		send_result(w);
	else
		live_end(&w->live, &w->error);
	buf_fini(&w->result);
}

static enum query_code check_rights(struct live *l, struct query_error *error)
{
	return rights_check_request(l->http, l->query, NULL, error);
}

static void start_run(struct watch *w)
{
	struct live *l = &w->live;
	struct errmsg em = {0};

	/* A schema change can give a name another meaning. */
	if (rights_admit_request(l->http, w->query, &w->error) != QUERY_OK) {
		live_end(l, &w->error);
		return;
	}
	w->query->role = l->role;
	w->began_us = clock_mono_us();
	w->ran_us = 0;
	run(w, l->worker->conn, true);
	if (w->outcome != QUERY_OVER_BUDGET) {
		end_run(w);
	} else if (frontend_watch_pool(l->worker->frontend, &l->pool, &em) != DB_OK) {
		query_error_set(&w->error, QUERY_INTERNAL, "cannot start the threads for live queries: %s", em.text);
		live_end(l, &w->error);
	} else {
		w->is_running = true;
		l->deadline_ms = w->began_us / 1000 + l->timeout_ms;
		l->overdue = &too_slow;
		live_run_slowly(l);
	}
}

/* Whether this node may still reach the LSN of a client that reconnects. If it has all that the master has, that LSN
 * was lost, as in a restore. */
static bool may_be_behind(const struct live *l, uint64_t now_ms)
{
	uint64_t waited_ms = now_ms + l->timeout_ms - l->deadline_ms;
	const struct roles_view view = role_view(&l->worker->frontend->options.role);

	if (!view.ready || now_ms >= l->deadline_ms || waited_ms < RESUME_MS)
		return true;
	if (view.role == WIRE_ROLE_MASTER)
		return clock_boot_us() - waited_ms / 2 * 1000 >= view.lease_until_us;
	return !view.lag_known || view.lag_ms > waited_ms / 2;
}

static void poll_watch(struct live *l)
{
	struct watch *w = watch_of(l);
	struct frontend *f = l->worker->frontend;
	uint64_t lsn = store_visible_lsn(f->options.store), pause_ms;

	if (w->is_running) {
		end_run(w);
		live_again(l); /* for the commits during the run */
	} else if (live_is_time_again(l, clock_mono_ms())) {
		start_run(w);
	} else if (l->has_begun && lsn == w->lsn) {
		return;
	} else if (!l->has_begun && lsn < w->lsn && may_be_behind(l, clock_mono_ms())) {
		l->not_before_ms = clock_mono_ms() + PAUSE_MS_MIN;
		live_again(l);
	} else if (!l->has_begun || w->has_pragma || read_set_has_changed(&w->read_set, l->worker->conn->db)) {
		start_run(w);
	} else {
		pause_ms = w->read_set.count * atomic_load(&f->live_counts[FRONT_WATCHES]) / 1000;
		if (pause_ms > PAUSE_MS_MAX)
			pause_ms = PAUSE_MS_MAX;
		l->not_before_ms = pause_ms >= PAUSE_MS_MIN ? clock_mono_ms() + pause_ms : 0;
	}
}

static void watch_free(struct live *l)
{
	struct watch *w = watch_of(l);

	query_request_free(w->query);
	read_set_fini(&w->read_set);
	buf_fini(&w->result);
	free(w);
}

void watch_on_request(void *, struct http_request *http)
{
	static const struct live_kind kind = {.counted_as = FRONT_WATCHES,
					      .poll = poll_watch,
					      .run_slowly = run_slowly,
					      .check_rights = check_rights,
					      .free = watch_free};
	const struct front_worker *worker = http_worker_data(http_request_worker(http));
	const struct cluster_config *config = worker->frontend->options.config;
	const struct query_request_limits limits = {config->query.sql_length_max, config->query.statements_max};
	struct watch *w = calloc(1, sizeof(*w));
	struct live_options options;
	enum query_code code;

	if (w == NULL) {
		http_reply_errorf(http, QUERY_INTERNAL, "out of memory");
		return;
	}
	parsed_size_begin();
	code = watch_request_parse(&w->query, &options, http, &limits, &w->error);
	if (parsed_size_end(http, true, code, &w->error) == QUERY_OK) {
		for (size_t i = 0; i < w->query->statement_count; i++)
			w->has_pragma = w->has_pragma || strcasestr(w->query->statements[i].sql, "pragma") != NULL;
		w->lsn = options.resume_lsn;
		if (options.min_lsn != 0 && frontend_get_catalog(http) != NULL) {
			w->lsn = options.min_lsn; /* It may be another partition's, which this node never reaches. */
			options.min_lsn = 0;
		}
		w->live.query = w->query;
		live_start(&w->live, &kind, http, &options);
	} else {
		http_reply_error(http, &w->error);
		watch_free(&w->live);
	}
	buf_fini(&options.decoded);
}
