/* activity.c - see activity.h. A shard's mutex is taken before the node's. */
#include "common/api/activity.h"

#include <assert.h>
#include <sqlite3.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/api/statement_stats.h"
#include "common/base/array.h"
#include "common/base/clock.h"
#include "common/base/text.h"
#include "common/json/number.h"
#include "common/sql/form.h"
#include "common/sql/lexer.h"
#include "common/sql/splitter.h"
#include "common/sql/statement_kind.h"

#define RESULTS_KEPT   256
#define FORM_UNCOUNTED 1 /* stands for is_uncounted in the header; no form has this hash */

struct activity_shard {
	struct activities *all;
	uint64_t last_id;      /* begins at a random number */
	pthread_mutex_t mutex; /* guards what follows, and the statements of the listed activities */
	LIST_HEAD(, activity) listed;
	struct stats_cache stats;
};

struct activities {
	_Atomic uint64_t writer, lock_holder; /* the last ids that had the writer thread, and the write lock */
	struct statement_stats stats;         /* its mutex also guards the results */
	struct {
		uint64_t id, transaction;
		enum cancel_result result;
	} results[RESULTS_KEPT]; /* of the last requests that ended after a cancel */
	size_t result_count;
	unsigned shard_count;
	atomic_uint shards_taken;
	struct activity_shard shards[];
};

struct activities *activities_create(unsigned shard_count)
{
	struct activities *all = calloc(1, sizeof(*all) + shard_count * sizeof(all->shards[0]));

	if (all == NULL)
		return NULL;
	pthread_mutex_init(&all->stats.mutex, NULL);
	all->shard_count = shard_count;
	for (struct activity_shard *s = all->shards; s < all->shards + shard_count; s++) {
		s->all = all;
		s->stats.table = &all->stats;
		s->stats.form_count = MIN(STATS_CACHE_FORMS, STATS_FORMS / 2 / shard_count);
		sqlite3_randomness(sizeof(s->last_id), &s->last_id);
		pthread_mutex_init(&s->mutex, NULL);
	}
	return all;
}

void activities_free(struct activities *all)
{
	if (all == NULL)
		return;
	for (struct activity_shard *s = all->shards; s < all->shards + all->shard_count; s++) {
		stats_flush(&s->stats);
		pthread_mutex_destroy(&s->mutex);
	}
	stats_fini(&all->stats);
	free(all);
}

struct activity_shard *activities_next_shard(struct activities *all)
{
	assert(all->shards_taken < all->shard_count);
	return &all->shards[all->shards_taken++];
}

/* ---- a request under way */

static bool is_active(const struct activity *a)
{
	return a != NULL && a->shard != NULL;
}

/* With these fields a client could hide its request behind another one, or from the statistics. Only the doubt about
 * an earlier try is accepted from anybody, because it can only turn a refusal into an unknown outcome. */
static void read_header(struct activity *a, const char *header, bool is_trusted)
{
	char *rest;
	const uint64_t id = strtoull(header, &rest, 10);
	const uint64_t transaction = strtoull(rest, &rest, 10);
	const uint8_t depth = (uint8_t)strtoul(rest, &rest, 10);

	a->may_have_committed = strtoul(rest, &rest, 10) != 0;
	if (!is_trusted)
		return;
	a->id = id;
	a->transaction = transaction;
	a->depth = depth;
	a->is_tentative |= strtoul(rest, &rest, 10) != 0;
	a->form = strtoull(rest, &rest, 10);
	a->is_uncounted |= a->form == FORM_UNCOUNTED;
	*stpncpy(a->token, rest + (*rest == ' '), TOKEN_NAME_MAX) = '\0';
}

void activity_begin(struct activity *a, struct activity_shard *shard, const char *header, bool is_trusted)
{
	a->shard = shard;
	if (header != NULL)
		read_header(a, header, is_trusted);
	if (a->id == 0)
		a->id = ++shard->last_id;
}

const char *activity_put_header(struct activity *a, bool for_step, char out[ACTIVITY_HEADER_SIZE])
{
	char *end = out;

	if (!is_active(a))
		return NULL;
	if (for_step && a->form == 0 && a->statement_count == 1) /* Steps do not name one of several statements. */
		a->form = sql_form_hash(a->statements->sql, a->statements->sql_len, a->quoted_strings);
	const uint64_t form = for_step ? a->form : 0;
	const uint64_t fields[] = {a->id,           a->transaction,
				   a->depth + 1,    a->may_have_committed,
				   a->is_tentative, a->is_uncounted ? FORM_UNCOUNTED : form};

	for (size_t i = 0; i < sizeof(fields) / sizeof(fields[0]); i++) {
		end += number_put_uint(end, fields[i]);
		*end++ = ' ';
	}
	strcpy(end, a->token);
	return out;
}

void activity_enter(struct activity *a, enum activity_state state)
{
	if (!is_active(a))
		return;
	if (state == ACTIVITY_WRITING || state == ACTIVITY_LOCKING) {
		const uint64_t id = a->transaction != 0 ? a->transaction : a->id;

		atomic_store_explicit(&a->shard->all->writer, id, memory_order_relaxed);
		if (state == ACTIVITY_LOCKING)
			a->shard->all->lock_holder = id;
	}
	atomic_store_explicit(&a->state, state, memory_order_release);
	if (a->is_listed)
		return;
	a->is_listed = true;
	pthread_mutex_lock(&a->shard->mutex);
	LIST_INSERT_HEAD(&a->shard->listed, a, listed);
	pthread_mutex_unlock(&a->shard->mutex);
}

void activity_set_awaits_client(struct activity *a, bool awaits)
{
	if (is_active(a))
		a->awaits_client = awaits;
}

void activity_set_sql(struct activity *a, const struct query_statement *statements, size_t count)
{
	if (!is_active(a))
		return;
	pthread_mutex_lock(&a->shard->mutex);
	a->statements = statements;
	a->statement_count = count;
	a->cost_count = 0;
	pthread_mutex_unlock(&a->shard->mutex);
}

/* ---- costs */

static struct statement_cost *cost_at(struct activity *a, size_t i)
{
	return i == 0 ? &a->first : &a->more[i - 1];
}

void activity_start_timer(struct activity *a)
{
	if (is_active(a))
		a->timer_us = clock_mono_us();
}

void activity_note(struct activity *a, struct statement_cost cost)
{
	if (!is_active(a))
		return;
	if (a->timer_us != 0) {
		cost.us = clock_mono_us() - a->timer_us;
		a->timer_us += cost.us;
	}
	while (a->cost_count > 0 && cost_at(a, a->cost_count - 1)->position >= cost.position)
		a->cost_count--;
	/* A request does not fail for lack of memory for its statistics. */
	if (a->cost_count == 0 || ARRAY_RESERVE(a->more, a->more_capacity, a->cost_count))
		*cost_at(a, a->cost_count++) = cost;
}

/* Gives each cost the text of the statement at its position. */
static void find_texts(struct activity *a)
{
	size_t found = 0, position = 0;

	for (size_t i = 0; i < a->statement_count; i++) {
		const char *sql = a->statements[i].sql, *end = sql + a->statements[i].sql_len, *next;

		for (; sql < end && found < a->cost_count; sql = next) {
			bool is_last = memchr(sql, ';', (size_t)(end - sql) - 1) == NULL;

			next = is_last ? end : sql_skip_blank(sql_statement_end(sql_skip_blank(sql, end), end), end);
			if (cost_at(a, found)->position == position++) {
				cost_at(a, found)->sql = sql;
				cost_at(a, found++)->sql_len = (size_t)(next - sql);
			}
		}
	}
}

/* All transactions share the form of COMMIT, so it counts only the conflicts whose cause is unknown. */
static void count_call(const struct activity *a, const struct statement_cost *c)
{
	struct stats_cache *stats = &a->shard->stats;
	struct form_totals call = {.quoted_strings = MAX(c->work.quoted_strings, a->quoted_strings),
				   .calls = 1,
				   .total_us = c->us,
				   .max_us = c->us,
				   .rows = c->rows,
				   .errors = c->code != QUERY_OK,
				   .conflicts = c->code == QUERY_CONFLICT,
				   .scanned = c->work.scanned,
				   .vm_steps = c->work.vm_steps};

	if (c->code == QUERY_CONFLICT && c->changed_form != 0) {
		stats_add(stats, NULL, 0, &(struct form_totals){.hash = c->changed_form, .conflicts = 1});
		call.conflicts = !sql_is_control(sql_kind_of(c->sql, c->sql + c->sql_len));
	}
	stats_add(stats, c->sql, c->sql_len, &call);
}

/* The slowest statement also gets the time for which the request has waited, and the work of its steps here. */
static void count_statements(struct activity *a)
{
	uint64_t rest_us = (a->ended_us != 0 ? a->ended_us : clock_mono_us()) - a->started_us;
	struct statement_cost *slowest = &a->first;

	for (size_t i = 0; i < a->cost_count; i++) {
		rest_us -= MIN(rest_us, cost_at(a, i)->us);
		slowest = cost_at(a, i)->us > slowest->us ? cost_at(a, i) : slowest;
	}
	slowest->us += rest_us;
	slowest->work.scanned += a->step_work.scanned;
	slowest->work.vm_steps += a->step_work.vm_steps;
	for (size_t i = 0; i < a->cost_count; i++)
		if (cost_at(a, i)->sql != NULL)
			count_call(a, cost_at(a, i));
}

static void count_step(struct activity *a)
{
	struct form_totals work = {.hash = a->form, .scanned = a->step_work.scanned, .vm_steps = a->step_work.vm_steps};

	for (size_t i = 0; i < a->cost_count; i++) {
		work.scanned += cost_at(a, i)->work.scanned;
		work.vm_steps += cost_at(a, i)->work.vm_steps;
	}
	if (work.hash != 0 && work.vm_steps != 0)
		stats_add(&a->shard->stats, NULL, 0, &work);
}

/* ---- the end */

const struct query_error *activity_error(const struct activity *a, const struct query_error *error)
{
	static const struct query_error cancelled = {QUERY_CANCELLED, -1, .message = ACTIVITY_CANCELLED};

	return activity_is_cancelled(a) && !a->is_step && !error->outcome_unknown ? &cancelled : error;
}

static void keep_result(const struct activity *a, const struct query_error *error)
{
	struct activities *all = a->shard->all;
	enum cancel_result result = a->state == ACTIVITY_FORWARDED ? CANCEL_ENDED : CANCEL_FINISHED;
	size_t i;

	if (error != NULL)
		result = error->outcome_unknown || a->may_have_committed ? CANCEL_IN_DOUBT : CANCEL_UNDONE;
	pthread_mutex_lock(&all->stats.mutex);
	i = all->result_count++ % RESULTS_KEPT;
	all->results[i].id = a->id;
	all->results[i].transaction = a->transaction;
	all->results[i].result = result;
	pthread_mutex_unlock(&all->stats.mutex);
}

static bool is_sent_again(const struct activity *a, const struct query_error *error)
{
	return error->reason == QUERY_REASON_STALE_CATALOG || error->reason == QUERY_REASON_LOCKED ||
	       error->reason == QUERY_REASON_STALE_INDEX || error->code == QUERY_NO_MASTER ||
	       (a->is_tentative && query_code_http_status(error->code) <= query_code_http_status(QUERY_TOO_LARGE));
}

/* No header keeps a statement out of the audit log. A stream may have committed some before the rest is sent again. */
static void audit_statements(struct activity *a, const struct query_error *error, bool is_retried)
{
	struct audit_subject subject = {a->audit, a->client, a->request_id, a->quoted_strings};

	for (size_t i = 0; i < a->cost_count; i++)
		subject.quoted_strings = MAX(subject.quoted_strings, cost_at(a, i)->work.quoted_strings);
	if (!a->is_stream && (!is_retried || error->outcome_unknown))
		statement_audit_request(&subject, a->statements, a->statement_count, error);
	for (size_t i = 0; a->is_stream && i < a->cost_count; i++)
		if (cost_at(a, i)->sql != NULL)
			statement_audit_sql(&subject, cost_at(a, i)->sql, cost_at(a, i)->sql_len, cost_at(a, i)->code);
}

void activity_end(struct activity *a, const struct query_error *error)
{
	bool is_retried, is_counted;

	if (!is_active(a))
		return;
	is_retried = error != NULL && is_sent_again(a, error);
	is_counted = !is_retried && !a->is_uncounted && a->state != ACTIVITY_FORWARDED;
	if (a->audit != NULL && !a->is_step && a->state != ACTIVITY_FORWARDED)
		audit_statements(a, error, is_retried);
	if (is_counted && !a->is_stream) {
		const int failed = error != NULL ? error->statement : -1;

		if (a->cost_count == 0 || (failed >= 0 && cost_at(a, a->cost_count - 1)->position != (uint64_t)failed))
			activity_note(a, (struct statement_cost){.position = (uint64_t)MAX(failed, 0)});
		if (error != NULL) /* An error of the whole request goes to the last statement that ran. */
			cost_at(a, a->cost_count - 1)->code = error->code;
		find_texts(a);
	}
	pthread_mutex_lock(&a->shard->mutex);
	if (a->is_listed)
		LIST_REMOVE(a, listed);
	if (a->is_step && !a->is_uncounted)
		count_step(a);
	else if (is_counted)
		count_statements(a);
	if (a->cancelled && !a->is_step && !is_retried)
		keep_result(a, error);
	pthread_mutex_unlock(&a->shard->mutex);
	free(a->more);
	a->more = NULL;
	a->cost_count = a->more_capacity = 0;
	a->is_listed = false;
	a->shard = NULL;
}

/* ---- cancelling */

/* A forwarded request goes on waiting for its response, which alone tells its outcome. */
static enum cancel_result visit(struct activities *all, uint64_t id, bool stops, bool stops_steps)
{
	enum cancel_result result = CANCEL_NOT_FOUND;
	struct activity *a;

	for (struct activity_shard *s = all->shards; s < all->shards + all->shard_count; s++) {
		pthread_mutex_lock(&s->mutex);
		LIST_FOREACH(a, &s->listed, listed) {
			const enum activity_state state = a->state;

			if (a->id != id && a->transaction != id)
				continue;
			result = MAX(result, CANCEL_PENDING);
			if (a->is_step ? stops_steps : stops) {
				a->cancelled = true;
				if (state != ACTIVITY_FORWARDED)
					*a->gone = true;
			} else if (!a->is_step && (state == ACTIVITY_COMMITTING || state == ACTIVITY_OTHER_CLUSTER)) {
				result = state == ACTIVITY_COMMITTING ? CANCEL_COMMITTING : CANCEL_OTHER_CLUSTER;
			}
		}
		pthread_mutex_unlock(&s->mutex);
	}
	return result;
}

enum cancel_result activities_cancel(struct activities *all, uint64_t id, bool is_first_call, bool stops_steps)
{
	enum cancel_result result = is_first_call ? visit(all, id, false, false) : CANCEL_PENDING;

	if (result != CANCEL_PENDING || visit(all, id, true, stops_steps) == CANCEL_PENDING)
		return result;
	result = CANCEL_ENDED;
	pthread_mutex_lock(&all->stats.mutex);
	for (size_t n = 0; n < RESULTS_KEPT; n++) { /* from the oldest, because a subrequest ends before its parent */
		const size_t i = (all->result_count + n) % RESULTS_KEPT;

		if (all->results[i].id == id || all->results[i].transaction == id)
			result = all->results[i].result;
	}
	pthread_mutex_unlock(&all->stats.mutex);
	return result;
}

/* ---- rows */

#define JOINED_SQL_SIZE (ACTIVITY_SQL_MAX + sizeof("…"))

static const char *join_sql(const struct activity *a, char sql[JOINED_SQL_SIZE])
{
	size_t len = 0;

	sql[0] = '\0';
	for (size_t i = 0; i < a->statement_count && a->statements[i].sql != NULL && len < ACTIVITY_SQL_MAX; i++)
		len += (size_t)snprintf(sql + len, JOINED_SQL_SIZE - len, "%s%.*s", i > 0 ? "; " : "",
					(int)MIN(a->statements[i].sql_len, JOINED_SQL_SIZE), a->statements[i].sql);
	if (len >= ACTIVITY_SQL_MAX)
		strcpy(sql + text_utf8_valid_len(sql, ACTIVITY_SQL_MAX), "…");
	return sql;
}

void activity_put_query(const struct activity *a, struct node_place place, struct buf *out)
{
	const enum activity_state state = a->state;
	const char *name = state == ACTIVITY_COMMITTING ? "committing"
			   : a->cancelled               ? "cancelling"
			   : state == ACTIVITY_IDLE     ? "idle in transaction"
			   : state >= ACTIVITY_WAITING  ? "waiting"
							: "running";
	char sql[JOINED_SQL_SIZE];
	struct query_row row = {.place = place,
				.state = name,
				.depth = a->depth,
				.elapsed_ms = (clock_mono_us() - a->started_us) / 1000,
				.id = a->id,
				.transaction = a->transaction,
				.attempt = a->attempt,
				.awaits_client = a->awaits_client,
				.token = a->token[0] != '\0' ? a->token : "(first)",
				.request_id = a->request_id,
				.client_addr = a->client_addr[0] != '\0' ? a->client_addr : NULL,
				.sql = a->is_step ? NULL : join_sql(a, sql)};

	if (state == ACTIVITY_AWAITS_KEYS || state == ACTIVITY_AWAITS_LOCK)
		row.holder = state == ACTIVITY_AWAITS_KEYS ? a->awaited : a->shard->all->lock_holder;
	if (state == ACTIVITY_AWAITS_WRITER || state == ACTIVITY_AWAITS_LOCK)
		row.writer = a->shard->all->writer;
	activity_rows_put_query(out, &row);
}

void activities_put_queries(struct activities *all, struct node_place place, struct buf *out)
{
	const struct activity *a;

	for (struct activity_shard *s = all->shards; s < all->shards + all->shard_count; s++) {
		pthread_mutex_lock(&s->mutex);
		LIST_FOREACH(a, &s->listed, listed)
			activity_put_query(a, place, out);
		pthread_mutex_unlock(&s->mutex);
	}
}

static void flush_statements(struct activities *all)
{
	for (struct activity_shard *s = all->shards; s < all->shards + all->shard_count; s++) {
		pthread_mutex_lock(&s->mutex);
		stats_flush(&s->stats);
		pthread_mutex_unlock(&s->mutex);
	}
}

void activities_put_statements(struct activities *all, struct buf *out)
{
	flush_statements(all);
	stats_put_rows(&all->stats, out);
}

void activities_reset_statements(struct activities *all)
{
	flush_statements(all);
	stats_clear(&all->stats);
}
