/*
 * collector.c - see group_feed.h: the thread `collector` of a master whose group has a change feed.
 *
 * In partition 1 it fetches the partitions' new events, merges them, and stores the result together with the merge's
 * state. So a new master continues exactly there. In the other partitions it only notifies partition 1.
 */
#include "partition/feed/group_feed.h"

#include <assert.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/base/clock.h"
#include "common/base/known_texts.h"
#include "common/base/log.h"
#include "common/sql/cursor.h"

#define CHECK_MS     1000 /* between two messages to a partition that has no new events */
#define PAUSE_MS     2    /* after a pass, so that several commits share the next one */
#define GATHER_MS    12   /* the same under load */
#define FEW_EVENTS   4    /* a pass with more is a sign of load */
#define RETRY_MS     100
#define LOCK_MS      2000
#define RECORD_BYTES (2u << 20)

struct collector {
	struct thread thread;
	atomic_bool awaits_commit;
	atomic_bool is_notified[PARTITIONS_MAX + 1];

	pthread_mutex_t mutex; /* guards the rest */
	struct group_io *io;
	struct catalog *catalog;
	struct merge merge;
	struct buf state;                    /* of merge, as it is stored */
	struct errmsg delay;                 /* the error that is stored with it */
	uint64_t newest[PARTITIONS_MAX + 1]; /* the last known event of each local feed */
	struct partition_set away;
	struct query_error away_error;
	bool has_advanced;   /* in the last pass */
	bool has_backlog;    /* it has left events in a partition */
	uint64_t events;     /* that were new in it */
	uint64_t stalled_at; /* the last result of find_stall() that was not 0 */
	uint64_t checked_ms;
};

static bool are_equal(const struct buf *a, const struct buf *b)
{
	return a->len == b->len && (a->len == 0 || memcmp(a->data, b->data, a->len) == 0);
}

/* Keeps the unmerged input, unless the stored state is not the one that it belongs to. */
static enum query_code load(struct collector *c)
{
	struct buf own = {0};
	enum query_code code = feed_state_read_merge(c->io->conn, &c->state, &c->delay, &c->io->error);

	merge_save(&c->merge, &own);
	if (!are_equal(&own, &c->state))
		merge_load(&c->merge, (struct rd){.p = c->state.data, .left = c->state.len});
	buf_fini(&own);
	return code == QUERY_OK ? group_feed_refresh(c->io, &c->catalog) : code;
}

static enum query_code write_own(struct group_io *io, const char *sql, const struct feed_append *a)
{
	static const struct partition_claim no_keys = {.version = 1};
	static const struct query_request request = {.claim = &no_keys};

	return group_io_write_job(io, (struct write_job){&request, .trusted_sql = sql, .append = a,
							 .uses_reserve = a == NULL || a->rows.len == 0});
}

/* Merges the input, and stores whatever has changed. If that fails, as on a full disk, it stores the error. */
static enum query_code store(struct collector *c, uint64_t floor)
{
	const bool is_failing = c->delay.text[0] != '\0';
	const size_t len_max = MIN(c->io->f->options.config->store.transaction_bytes_max / 8, RECORD_BYTES);
	struct feed_append append = {.old_state = &c->state, .floor = floor};
	enum query_code code = QUERY_OK;

	assert(c->io->txn == NULL); /* A restart counts only after the commit of its locks. */
	for (unsigned p = 0; (p = partition_set_next(c->catalog->members, p)) != 0;)
		if (partition_set_has(c->away, p))
			append.error = c->away_error.message;
	if (!merge_run(&c->merge, c->catalog->members, &append.rows, len_max)) {
		merge_fini(&c->merge);
		code = query_error_set(&c->io->error, QUERY_INTERNAL, "an event is malformed, or memory ran out");
	}
	merge_save(&c->merge, &append.state);
	c->has_advanced = floor != 0 || !are_equal(&append.state, &c->state);
	if (code == QUERY_OK && (c->has_advanced || is_failing != (append.error != NULL)))
		code = write_own(c->io, "", &append);
	if ((code == QUERY_NO_MASTER || code == QUERY_INTERNAL || code == QUERY_TOO_LARGE) && !is_failing &&
	    c->state.len > 0) {
		errmsg_set(&c->delay, DB_IO, FEED_UNSTORED "%s", c->io->error.message);
		write_own(c->io, "", &(struct feed_append){&c->state, c->state, .error = c->delay.text});
	}
	buf_fini(&append.rows);
	buf_fini(&append.state);
	return code;
}

/* Begins the feed at the partitions' newest events. The locks keep a barrier from being in only some of the feeds, and
 * the commit proves that they were held. */
static enum query_code restart(struct collector *c)
{
	uint8_t sql[] = "SELECT 1";
	struct partition_set others = c->catalog->members;
	struct group_io *io = c->io;
	uint64_t floor = 1;

	io->spares_others = true;
	partition_set_remove(&others, 1);
	if (feed_step_send(io, c->catalog, others, (struct step){.feed_op = FEED_STEP_START}, NULL) != QUERY_OK ||
	    group_io_lock(io, c->catalog, LOCK_MS) != QUERY_OK)
		return io->error.code;
	if (feed_step_send(io, c->catalog, c->catalog->members, (struct step){.feed_op = FEED_STEP_HEAD}, NULL) !=
	    QUERY_OK) {
		group_io_unlock(io, c->catalog, NULL); /* an abort cannot fail */
		return io->error.code;
	}
	merge_fini(&c->merge);
	for (unsigned p = 0; (p = partition_set_next(c->catalog->members, p)) != 0;) {
		c->merge.sources[p].cursor = feed_step_head(io, p).newest;
		floor = MAX(floor, c->merge.sources[p].cursor.seq + 1);
	}
	c->away = (struct partition_set){0};
	c->stalled_at = 0;
	if (group_io_unlock(io, c->catalog, &(struct buf){.data = sql, .len = sizeof(sql)}) != QUERY_OK)
		return io->error.code;
	if (c->state.len > 0)
		log_warn(
		    "the change feed begins anew, and its earlier positions are GONE: a partition has lost events");
	return store(c, floor);
}

/* Returns the partitions to fetch events from. */
static struct partition_set choose(struct collector *c, bool checks_all)
{
	struct partition_set to = {0};

	for (unsigned p = 0; (p = partition_set_next(c->catalog->members, p)) != 0;) {
		const struct merge_source *s = &c->merge.sources[p];

		if (!s->has_next &&
		    (atomic_exchange(&c->is_notified[p], false) || checks_all || s->cursor.seq < c->newest[p]))
			partition_set_add(&to, p);
	}
	return to;
}

/* Returns a number for the place at which the merge waits although no partition has more to send, or else 0. Once, that
 * may be a race with a commit. Twice, it means that a partition has lost its part of a transaction. */
static uint64_t find_stall(const struct collector *c, struct partition_set asked)
{
	uint64_t place = c->merge.sources[c->merge.open].cursor.seq;

	for (unsigned p = 0; (p = partition_set_next(c->catalog->members, p)) != 0;) {
		const struct merge_source *s = &c->merge.sources[p];

		if (s->has_next)
			place += s->cursor.seq + s->cursor.tag + 1;
		else if (!partition_set_has(asked, p) || partition_set_has(c->away, p) ||
			 s->cursor.seq < c->newest[p] || feed_step_head(c->io, p).first_prepared != 0)
			return 0;
	}
	return c->merge.open != 0 && c->has_advanced ? 0 : place;
}

/* One pass. An unreachable partition delays the others only at a barrier. GONE: the feed must restart. */
static enum query_code collect(struct collector *c, struct step step, bool checks_all)
{
	struct group_io *io = c->io;
	struct partition_set to;
	bool has_gap = false;
	uint64_t stall;

	if (load(c) != QUERY_OK)
		return io->error.code;
	if (c->state.len == 0)
		return query_error_set(&io->error, QUERY_GONE, "the change feed is starting");
	to = choose(c, checks_all);
	step.feed_op = FEED_STEP_EVENTS;
	if (feed_step_send_cursors(io, c->catalog, to, step, &c->merge) != QUERY_OK &&
	    (step.id.time_us != 0 || round_failed(&io->round) == 0 || io->f->stopping))
		return io->error.code;
	for (unsigned p = 0; (p = partition_set_next(to, p)) != 0;) {
		const struct query_error *error = &io->round.parts[p].error;
		const struct feed_head head = feed_step_head(io, p);

		assert(!c->merge.sources[p].has_next); /* The merge would skip that event. */
		c->events += head.newest.seq - MIN(head.newest.seq, c->newest[p]);
		c->newest[p] = head.newest.seq;
		has_gap |= error->code == QUERY_GONE;
		partition_set_remove(&c->away, p);
		if (error->code == QUERY_OK && head.rest.left == 0) {
			c->merge.sources[p].cursor = head.newest; /* A new partition has had none. */
		} else if (error->code == QUERY_OK) {
			merge_supply(&c->merge.sources[p], head.rest);
		} else if (error->code != QUERY_GONE) {
			partition_set_add(&c->away, p);
			c->away_error = *error;
		}
	}
	/* The merge takes a partition that a barrier names, and that the catalog lacks, for a removed one. */
	if (group_feed_refresh(io, &c->catalog) != QUERY_OK || store(c, 0) != QUERY_OK)
		return io->error.code;
	for (unsigned p = 0; (p = partition_set_next(to, p)) != 0;) {
		c->has_backlog |= c->has_advanced && c->merge.sources[p].cursor.seq < c->newest[p];
		if (c->events > FEW_EVENTS && feed_step_head(io, p).rest.left > 0)
			atomic_store(&c->is_notified[p], true); /* Its own pause would add to this one. */
	}
	stall = checks_all && step.id.time_us == 0 ? find_stall(c, to) : 0;
	if (has_gap || (stall != 0 && stall == c->stalled_at))
		return query_error_set(&io->error, QUERY_GONE, "a partition has pruned or lost events");
	c->stalled_at = stall != 0 ? stall : c->stalled_at;
	return QUERY_OK;
}

static enum query_code store_sinks(struct group_io *io, struct rd names)
{
	char *sql = sqlite3_mprintf("UPDATE _grizzly_merge SET sinks = %.*Q", (int)names.left, names.p);
	enum query_code code = group_io_check(io, sql == NULL ? SQLITE_NOMEM : SQLITE_OK);

	if (code == QUERY_OK &&
	    sql_query_int(io->conn->db, NULL, "SELECT sinks IS NOT %.*Q FROM _grizzly_merge", (int)names.left, names.p))
		code = write_own(io, sql, NULL);
	sqlite3_free(sql);
	return code;
}

/* A partition that has missed STOP FEED learns of it here. */
static enum query_code notify(struct collector *c, enum feed_step_op op)
{
	struct group_io *io = c->io;

	if (feed_step_send(io, c->catalog, partition_set_of(1), (struct step){.feed_op = op}, NULL) != QUERY_OK)
		return io->error.code;
	if (!feed_step_head(io, 1).is_group)
		return group_io_write(io, NULL, FEED_SWITCH_GROUP_OFF);
	return op == FEED_STEP_SINKS ? store_sinks(io, feed_step_head(io, 1).rest) : QUERY_OK;
}

/* Sets *wait_ms to the time until the next pass is due, if the group has a feed. */
static enum query_code look_after_feed(struct collector *c, uint64_t *wait_ms)
{
	const bool checks_all = clock_mono_ms() >= c->checked_ms + CHECK_MS;
	struct group_io *io = c->io;
	struct feed_state feed;
	enum query_code code;
	bool is_member;

	if (group_io_connect(io) != QUERY_OK || feed_state_read(io->conn, &feed, &io->error) != QUERY_OK ||
	    (feed.is_group && group_feed_refresh(io, &c->catalog) != QUERY_OK))
		return io->error.code;
	if (!feed.is_group)
		return QUERY_OK;
	*wait_ms = CHECK_MS;
	c->events = feed_row_end(&feed.newest).seq - c->newest[c->catalog->self];
	c->has_backlog = false;
	c->newest[c->catalog->self] = feed_row_end(&feed.newest).seq;
	is_member = partition_set_has(c->catalog->members, c->catalog->self);
	if (c->catalog->self != 1)
		code = (c->events > 0 || checks_all) && is_member
			   ? notify(c, checks_all ? FEED_STEP_SINKS : FEED_STEP_NOTIFY)
			   : QUERY_OK;
	else if ((code = collect(c, (struct step){0}, checks_all)) == QUERY_GONE)
		code = load(c) == QUERY_OK ? restart(c) : io->error.code;
	if (checks_all || code != QUERY_OK) /* A new member asks for the sinks at once, before it gets rows. */
		c->checked_ms = code == QUERY_OK && is_member ? clock_mono_ms() : 0;
	if (c->has_advanced || c->events > 0)
		*wait_ms = 0;
	return code;
}

static void run(void *arg)
{
	struct collector *c = arg;
	struct group_io *io = c->io;
	struct roles_view view;
	uint64_t wait_ms = THREAD_FOREVER;
	bool has_failed = false;

	while (thread_wait(&c->thread, wait_ms)) {
		const bool is_master =
		    group_io_is_master(io, &view) && fence_check(io->f, &(struct query_error){0}) == QUERY_OK;
		const bool had_failed = has_failed;
		int pause_ms;

		wait_ms = view.role == WIRE_ROLE_MASTER && !is_master ? RETRY_MS : THREAD_FOREVER;
		pthread_mutex_lock(&c->mutex);
		atomic_store(&c->awaits_commit, true);
		has_failed = is_master && look_after_feed(c, &wait_ms) != QUERY_OK;
		assert(io->txn == NULL);
		if (has_failed && !had_failed)
			log_warn("the group's change feed is delayed: %s", io->error.message);
		if (has_failed)
			wait_ms = 0;
		if (wait_ms == THREAD_FOREVER) {
			atomic_store(&c->awaits_commit, false);
			group_io_disconnect(io);
			c->checked_ms = 0;
		}
		pause_ms = has_failed ? RETRY_MS : c->has_backlog ? 0 : c->events > FEW_EVENTS ? GATHER_MS : PAUSE_MS;
		pthread_mutex_unlock(&c->mutex);
		if (wait_ms == 0)
			poll(NULL, 0, pause_ms);
	}
}

/* ---- other threads */

/* A transaction that locks the whole group may be in only some of the snapshots. The merge then stops before it. */
static enum query_code try_pin(struct collector *c, struct step pin, struct catalog **catalog, bool *is_reached)
{
	pin.feed_op = FEED_STEP_PIN;
	if (group_feed_refresh(c->io, catalog) != QUERY_OK ||
	    feed_step_send(c->io, *catalog, (*catalog)->members, pin, NULL) != QUERY_OK)
		return c->io->error.code;
	do
		if (collect(c, pin, true) != QUERY_OK)
			return c->io->error.code;
	while (c->has_advanced && c->catalog->version == (*catalog)->version);
	*is_reached = c->catalog->version == (*catalog)->version;
	for (unsigned p = 0; (p = partition_set_next(c->catalog->members, p)) != 0;)
		*is_reached &= c->merge.sources[p].cursor.seq == c->newest[p];
	return QUERY_OK;
}

enum query_code collector_pin(struct collector *c, struct step pin, uint64_t deadline_ms, struct catalog **catalog,
			      struct feed_position *position, struct query_error *error)
{
	struct feed_state feed = {0};
	enum query_code code = QUERY_OK;

	for (bool is_reached = false; code == QUERY_OK && !is_reached; poll(NULL, 0, PAUSE_MS)) {
		pthread_mutex_lock(&c->mutex);
		if (try_pin(c, pin, catalog, &is_reached) != QUERY_OK)
			code = query_error_set(error, QUERY_REMOTE_ERROR, "%s", c->io->error.message);
		else if (is_reached)
			code = feed_state_read_public(c->io->conn, &feed, error);
		else if (clock_mono_ms() >= deadline_ms)
			code =
			    query_error_set(error, QUERY_TIMEOUT, "the partitions did not agree on a snapshot in time");
		c->checked_ms = 0; /* The passes have consumed the notifications of later events. */
		pthread_mutex_unlock(&c->mutex);
	}
	collector_wake(c);
	*position = feed_row_end(&feed.newest);
	return code;
}

void collector_wake(struct collector *c)
{
	thread_wake(&c->thread);
}

void collector_notify(struct collector *c, unsigned partition)
{
	atomic_store(&c->is_notified[partition], true);
	collector_wake(c);
}

void collector_on_visible(struct collector *c)
{
	if (atomic_load(&c->awaits_commit) && atomic_exchange(&c->awaits_commit, false))
		collector_wake(c);
}

enum db_err collector_create(struct collector **out, struct frontend *f, struct errmsg *em)
{
	struct collector *c = calloc(1, sizeof(*c));

	if (c == NULL || (c->io = group_io_create(f, &c->thread)) == NULL) {
		free(c);
		return errmsg_set(em, DB_NOMEM, "out of memory");
	}
	pthread_mutex_init(&c->mutex, NULL);
	*out = c;
	return thread_start(&c->thread, "collector", 0, run, c, em);
}

void collector_stop(struct collector *c)
{
	if (c != NULL)
		thread_stop(&c->thread);
}

void collector_free(struct collector *c)
{
	if (c == NULL)
		return;
	group_io_free(c->io);
	catalog_unref(c->catalog);
	merge_fini(&c->merge);
	buf_fini(&c->state);
	pthread_mutex_destroy(&c->mutex);
	free(c);
}
