/*
 * frontend.c - see frontend.h: the HTTP workers' part in the gateway, and what wakes them to look after requests that
 * wait.
 */
#include "gateway/frontend.h"

#include <stdlib.h>

#include "common/base/clock.h"
#include "common/base/container.h"
#include "common/base/log.h"
#include "federation/federation.h"
#include "federation/remote/releases.h"
#include "gateway/admin.h"
#include "gateway/destinations.h"
#include "gateway/forward/front_fetch.h"
#include "gateway/hrana/cancel_keys.h"
#include "gateway/hrana/streams.h"
#include "gateway/kept_snapshots.h"

#define TICK_MS 10

/* ---- looking after what waits */

static bool has_work(const struct front_worker *w)
{
	const struct frontend *f = w->frontend;

	return !TAILQ_EMPTY(&w->parked) || !TAILQ_EMPTY(&w->waiting) || !TAILQ_EMPTY(&w->locked) ||
	       !LIST_EMPTY(&w->forwards) || !LIST_EMPTY(&w->ships) || slow_pool_has_jobs(f->slow_pool) ||
	       slow_pool_has_jobs(f->federated_pool) || !LIST_EMPTY(&w->cancels) || !TAILQ_EMPTY(&w->claiming);
}

void front_worker_arm_tick(struct front_worker *w)
{
	const struct timeval after = {0, TICK_MS * 1000};

	if (w->ticking || !has_work(w))
		return;
	if (event_add(w->tick, &after) == 0)
		w->ticking = true;
	else
		log_error("cannot add a timer: requests that wait may wait too long");
}

static void on_tick(evutil_socket_t, short, void *arg)
{
	struct front_worker *w = arg;
	struct frontend *f = w->frontend;

	w->ticking = false;
	wait_for_lsn_dispatch_due(w); /* for deadlines and clients that have gone */
	wait_for_locks_look_after(w, true);
	wait_for_claims_look_after(w);
	front_dispatch_list(&w->parked);
	forward_look_after(w);
	federate_look_after(w);
	slow_pool_expire(f->slow_pool);
	slow_pool_expire(f->federated_pool);
	queries_look_after(w);
	front_worker_arm_tick(w);
	log_set_request_id(NULL);
}

static void look_after_live(struct front_worker *w)
{
	if (w->live != NULL)
		w->look_after_live(w);
}

static void on_visible_task(struct http_task *task)
{
	struct front_worker *w = CONTAINER_OF(task, struct front_worker, visible_task);

	atomic_store(&w->visible_task_posted, false);
	wait_for_lsn_dispatch_due(w);
	wait_for_locks_look_after(w, false);
	look_after_live(w);
}

void frontend_on_visible(struct frontend *f)
{
	struct front_worker *w;

	pthread_mutex_lock(&f->mutex);
	LIST_FOREACH(w, &f->workers, listed)
		wait_for_lsn_on_visible(w);
	pthread_mutex_unlock(&f->mutex);
	collector_on_visible(f->collector);
}

static void on_role_task(struct http_task *task)
{
	struct front_worker *w = CONTAINER_OF(task, struct front_worker, role_task);

	atomic_store(&w->role_task_posted, false);
	forward_look_after(w);
	wait_for_claims_look_after(w);
	front_dispatch_list(&w->waiting);
	front_dispatch_list(&w->parked);
	look_after_live(w);
	recovery_on_role_change(w);
}

void frontend_on_role_change(struct frontend *f)
{
	struct front_worker *w;

	pthread_mutex_lock(&f->mutex);
	LIST_FOREACH(w, &f->workers, listed)
		if (!atomic_exchange(&w->role_task_posted, true))
			http_worker_post(w->worker, &w->role_task);
	pthread_mutex_unlock(&f->mutex);
	mover_wake(f->mover);
	collector_wake(f->collector);
}

static void on_renewal(evutil_socket_t, short, void *arg)
{
	struct front_worker *w = arg;
	const struct role_functions *role = &w->frontend->options.role;

	atomic_store(&w->waits_for_lease, true);
	role->renew_lease(role->roles);
}

/* A timer of zero runs after the sockets that are ready, so their requests share the round. */
void front_worker_await_lease(struct front_worker *w)
{
	static const struct timeval at_once = {0, 0};

	if (!evtimer_pending(w->renewal, NULL) && evtimer_add(w->renewal, &at_once) != 0)
		on_renewal(-1, 0, w);
}

static void on_lease_task(struct http_task *task)
{
	struct front_worker *w = CONTAINER_OF(task, struct front_worker, lease_task);

	atomic_store(&w->lease_task_posted, false);
	step_calls_on_lease(w);
	park_on_lease(w);
	log_set_request_id(NULL);
}

void frontend_on_lease(struct frontend *f)
{
	struct front_worker *w;

	pthread_mutex_lock(&f->mutex);
	LIST_FOREACH(w, &f->workers, listed)
		if (atomic_exchange(&w->waits_for_lease, false) && !atomic_exchange(&w->lease_task_posted, true))
			http_worker_post(w->worker, &w->lease_task);
	pthread_mutex_unlock(&f->mutex);
}

/* A master commits a record before it serves, so the log ends in the last term that may have granted a lock. */
void frontend_begin_term(struct frontend *f, uint64_t term, uint64_t early_ms)
{
	struct wal *wal = store_wal(f->options.store);
	const struct wal_pos last = wal_last(wal);
	struct wal_record record;
	const bool is_kept = wal_peek(wal, last.lsn, &record, &(struct errmsg){0}) == DB_OK;

	pthread_mutex_lock(&f->mutex);
	f->head_start.earliest_ms = early_ms > 0 ? clock_mono_ms() + early_ms + HEAD_START_LOST_HOST_MS : 0;
	pthread_mutex_unlock(&f->mutex);
	claims_begin_term(f->claims, term,
			  (struct previous_master){last.term, is_kept ? record.time_us : clock_wall_us()});
}

void frontend_sweep_streams(struct frontend *f, uint64_t keep_lsn)
{
	streams_sweep(f->streams, keep_lsn);
	conn_pool_sweep(f->conns, keep_lsn, clock_mono_ms());
	kept_cuts_sweep(f->cuts, keep_lsn);
	kept_snapshots_sweep(f->snapshots, keep_lsn, clock_mono_ms());
	remote_releases_send_overdue(f->federation.releases);
}

void frontend_disconnect_slow_clients(struct frontend *f, uint64_t keep_lsn)
{
	slow_pool_disconnect_before(f->slow_pool, keep_lsn);
	slow_pool_disconnect_before(f->federated_pool, keep_lsn);
}

/* ---- figures */

void frontend_collect_timings(struct frontend *f, struct timings *sum)
{
	struct front_worker *w;

	pthread_mutex_lock(&f->mutex);
	LIST_FOREACH(w, &f->workers, listed)
		timings_collect(sum, &w->timings);
	pthread_mutex_unlock(&f->mutex);
}

void frontend_get_counters(struct frontend *f, struct frontend_counters *out)
{
	const struct conn_pool_counters conns = conn_pool_get_counters(f->conns);
	const struct kept_snapshot_counters snapshots = kept_snapshots_get_counters(f->snapshots);
	struct mover_status mover;
	struct front_worker *w;

	mover_get_status(f->mover, &mover);
	*out = (struct frontend_counters){.streams = streams_count(f->streams),
					  .kept_conns = conns.kept,
					  .kept_snapshots = snapshots.kept,
					  .refused_snapshots = snapshots.refused,
					  .replays = conns.replays,
					  .evictions = conns.evictions,
					  .claims = claims_get_counters(f->claims),
					  .rows_sent = mover.rows_sent,
					  .rows_deleted = mover.rows_deleted,
					  .followers = atomic_load(&f->live_counts[FRONT_FOLLOWERS]),
					  .watches = atomic_load(&f->live_counts[FRONT_WATCHES])};
	pthread_mutex_lock(&f->mutex);
	LIST_FOREACH(w, &f->workers, listed) {
		out->reads_inline += atomic_load(&w->counts.reads_here);
		out->reads_slow += atomic_load(&w->counts.reads_slow);
		out->writes += atomic_load(&w->counts.writes);
		out->forwarded += atomic_load(&w->counts.forwarded);
		out->parked += atomic_load(&w->counts.parked);
		out->conflicts += atomic_load(&w->counts.conflicts);
		out->group_commits += atomic_load(&w->counts.group_commits);
		out->group_retries += atomic_load(&w->counts.group_retries);
		out->group_unknown += atomic_load(&w->counts.group_unknown);
		out->group_statements += atomic_load(&w->counts.group_statements);
		out->rights_undecided += atomic_load(&w->rights.undecided);
	}
	pthread_mutex_unlock(&f->mutex);
}

/* ---- life */

static struct query_conn_options conn_options_of(const struct frontend_options *options)
{
	return (struct query_conn_options){.node_id = options->node_id,
					   .extensions = options->extensions,
					   .rowids = options->rowids,
					   .snapshot_lsn = store_snapshot_lsn,
					   .checks_indexes = true,
					   .watch_reads = store_watch_reads};
}

static enum db_err open_conn(struct front_worker *w, struct errmsg *em)
{
	const struct query_conn_options conn_options = conn_options_of(&w->frontend->options);
	sqlite3 *db = NULL;
	enum db_err err = store_open_reader(w->frontend->options.store, &db, em);

	if (err != DB_OK)
		return err;
	return query_conn_create(&w->conn, db, &conn_options, em);
}

/* It is on no list. */
static void worker_free(struct front_worker *w)
{
	if (w->tick != NULL)
		event_free(w->tick);
	if (w->renewal != NULL)
		event_free(w->renewal);
	recovery_free(w->recovery);
	rights_cache_fini(&w->rights);
	query_conn_free(w->conn);
	buf_fini(&w->answer);
	free(w);
}

enum db_err front_worker_create(struct front_worker **out, struct frontend *f, struct http_worker *worker,
				struct errmsg *em)
{
	struct front_worker *w = calloc(1, sizeof(*w));
	enum db_err err;

	*out = NULL;
	if (w == NULL)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	w->frontend = f;
	w->worker = worker;
	w->activities = activities_next_shard(f->activities);
	w->role_task.run = on_role_task;
	w->lease_task.run = on_lease_task;
	w->visible_task.run = on_visible_task;
	TAILQ_INIT(&w->parked);
	TAILQ_INIT(&w->waiting);
	TAILQ_INIT(&w->claiming);
	TAILQ_INIT(&w->locked);
	err = open_conn(w, em);
	if (err == DB_OK && ((w->tick = evtimer_new(http_worker_base(worker), on_tick, w)) == NULL ||
			     (w->renewal = evtimer_new(http_worker_base(worker), on_renewal, w)) == NULL))
		err = errmsg_set(em, DB_NOMEM, "out of memory");
	if (err == DB_OK && !atomic_exchange(&f->has_recovery, true) && !recovery_start(w))
		err = errmsg_set(em, DB_NOMEM, "out of memory");
	if (err != DB_OK) {
		worker_free(w);
		return err;
	}
	pthread_mutex_lock(&f->mutex);
	LIST_INSERT_HEAD(&f->workers, w, listed);
	pthread_mutex_unlock(&f->mutex);
	*out = w;
	return DB_OK;
}

static void fail_all(struct request_list *list)
{
	struct front_request *req;

	while ((req = TAILQ_FIRST(list)) != NULL) {
		TAILQ_REMOVE(list, req, listed);
		front_request_fail(req, QUERY_NO_MASTER, FRONT_STOPPING);
	}
}

void front_worker_free(struct front_worker *w)
{
	if (w == NULL)
		return;
	pthread_mutex_lock(&w->frontend->mutex);
	LIST_REMOVE(w, listed);
	pthread_mutex_unlock(&w->frontend->mutex);
	w->stopping = true;
	queries_look_after(w);
	front_fetch_stop(w); /* their requests end with them */
	step_calls_stop(w);
	federate_stop(w);
	look_after_live(w);
	wait_for_claims_look_after(w);
	fail_all(&w->parked);
	fail_all(&w->waiting);
	fail_all(&w->locked);
	worker_free(w);
}

enum db_err frontend_watch_pool(struct frontend *f, struct slow_pool **out, struct errmsg *em)
{
	const struct cluster_config *config = f->options.config;
	struct slow_pool *created = NULL, *none = NULL;
	enum db_err err = DB_OK;

	if (atomic_load(&f->watch_pool) == NULL)
		err = slow_pool_create(&created, f, (config->query.slow_threads + 1) / 2, config->http.connections_max,
				       em);
	if (created != NULL && !atomic_compare_exchange_strong(&f->watch_pool, &none, created))
		slow_pool_free(created); /* Another worker was faster. */
	*out = atomic_load(&f->watch_pool);
	return err;
}

static enum db_err start_threads(struct frontend *f, struct errmsg *em)
{
	const struct frontend_options *o = &f->options;
	const struct cluster_config *config = o->config;
	enum db_err err = federation_init(&f->federation, o->pool, o->access, o->node_id, em);

	if (err == DB_OK)
		err = slow_pool_create(&f->slow_pool, f, config->query.slow_threads, config->query.slow_queue_max, em);
	if (err == DB_OK)
		err = slow_pool_create(&f->federated_pool, f, config->query.slow_threads, config->query.slow_queue_max,
				       em);
	if (err == DB_OK)
		f->federation.waiter = (struct remote_waiter){slow_pool_set_waiting, f->federated_pool};
	if (err == DB_OK)
		err = mover_create(&f->mover, f, em);
	if (err == DB_OK)
		err = collector_create(&f->collector, f, em);
	return err == DB_OK ? admin_create(&f->admin, "run/supervisor.ctl", o->node_id, o->config, em) : err;
}

enum db_err frontend_create(struct frontend **out, const struct frontend_options *options, struct errmsg *em)
{
	const struct query_conn_options conn_options = conn_options_of(options);
	struct frontend *f = calloc(1, sizeof(*f));
	enum db_err err;

	*out = NULL;
	if (f == NULL)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	f->options = *options;
	pthread_mutex_init(&f->mutex, NULL);
	pthread_mutex_init(&f->cancel_keys.mutex, NULL);
	sqlite3_randomness(sizeof(f->fence.process), &f->fence.process);
	f->fence.began_ms = clock_mono_ms();
	f->conns = conn_pool_create(options->store, &conn_options, options->config->query.transaction_connections);
	f->claims = claims_create(options->config->query.turn_ms);
	f->streams = f->conns != NULL && f->claims != NULL ? streams_create(&f->options, f->conns, f->claims) : NULL;
	f->claimants = group_claimants_create(f->claims, &f->options.role);
	f->cuts = kept_cuts_create(options->store);
	f->snapshots = kept_snapshots_create(options->store, shared_cut_free);
	f->activities = activities_create(options->config->http.workers);
	err = f->streams != NULL && f->cuts != NULL && f->activities != NULL && f->claimants != NULL &&
		      f->snapshots != NULL
		  ? start_threads(f, em)
		  : errmsg_set(em, DB_NOMEM, "out of memory");
	if (err != DB_OK) {
		frontend_free(f);
		return err;
	}
	*out = f;
	return DB_OK;
}

void frontend_stop(struct frontend *f)
{
	if (f == NULL)
		return;
	kept_snapshots_sweep(f->snapshots, 0, UINT64_MAX); /* while the other partitions can still be told */
	atomic_store(&f->stopping, true);
	frontend_on_role_change(f);
}

void frontend_finish(struct frontend *f)
{
	if (f == NULL)
		return;
	slow_pool_stop_fills(f->federated_pool);
	slow_pool_stop_fills(f->slow_pool);
	slow_pool_stop_fills(f->watch_pool);
	mover_stop(f->mover);
	collector_stop(f->collector);
	admin_free(f->admin);
	f->admin = NULL;
}

void frontend_free(struct frontend *f)
{
	if (f == NULL)
		return;
	frontend_finish(f);
	slow_pool_free(f->federated_pool);
	slow_pool_free(f->slow_pool);
	slow_pool_free(f->watch_pool);
	federation_fini(&f->federation);
	streams_free(f->streams);
	pthread_mutex_destroy(&f->cancel_keys.mutex);
	group_claimants_free(f->claimants);
	claims_free(f->claims);
	conn_pool_free(f->conns);
	kept_snapshots_free(f->snapshots);
	kept_cuts_free(f->cuts);
	mover_free(f->mover);
	collector_free(f->collector);
	activities_free(f->activities);
	pthread_mutex_destroy(&f->mutex);
	free(f);
}
