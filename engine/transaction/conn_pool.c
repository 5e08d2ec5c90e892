/* conn_pool.c - see conn_pool.h. SQLite is never called under the mutex. */
#include "engine/transaction/conn_pool.h"

#include <assert.h>
#include <pthread.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/base/clock.h"
#include "common/base/memory.h"
#include "common/store/adoption/adoption.h"
#include "common/store/overlay.h"
#include "common/store/txn_gate.h"
#include "engine/rows/grizzly_rows.h"
#include "engine/transaction/txn_log.h"

#define KEPT_BYTES_MAX ((size_t)48 << 20)
#define CONN_BYTES     ((size_t)128 << 10) /* what SQLite's counters leave out */
#define ACTIVE_MS      500                 /* a transaction that is idle for longer makes room for any other */
#define SPARE_MS       60000               /* a new connection has to read the schema and prepare its statements */
#define MEASURE_MS     1000                /* measuring a schema walks all of it */
#define SHORT_LENGTH   2                   /* statements */
#define SHORT_KEPT_MAX 32
#define CACHED_MAX     80 /* statements for each connection; texts with literals would fill a larger cache */

TAILQ_HEAD(conn_list, pooled_conn);

struct conn_pool {
	struct store *store;
	struct query_conn_options options;
	size_t kept_max, bytes_max;
	atomic_size_t large_bytes;

	pthread_mutex_t mutex;        /* guards what follows */
	struct conn_list kept, spare; /* least recently used first */
	size_t kept_bytes;
	struct conn_pool_counters counters;
};

/* ---- a connection */

static void release_snapshot(struct pooled_conn *p)
{
	store_release(p->holds, &p->hold);
	if (p->entered != NULL)
		txn_gate_leave(p->entered);
	p->entered = NULL;
}

void conn_pool_close(struct pooled_conn *p)
{
	conn_rollback(p->conn);
	conn_state_reset(p->conn);
	query_conn_free(p->conn);
	release_snapshot(p);
	free(p);
}

/* Beyond 750 pages, changes spill to the overlay, which has a scratch file and enforces the limit of a transaction. */
static struct pooled_conn *open_conn(struct conn_pool *pool, struct query_error *error)
{
	struct pooled_conn *p = calloc(1, sizeof(*p));
	struct errmsg em = {.text = "out of memory"};
	sqlite3 *db = NULL;

	if (p == NULL || store_open_trial(pool->store, &db, &em) != DB_OK ||
	    sqlite3_exec(db, "PRAGMA cache_size=-1000; PRAGMA cache_spill=750", NULL, NULL, NULL) != SQLITE_OK) {
		sqlite3_close(db);
	} else if (query_conn_create(&p->conn, db, &pool->options, &em) == DB_OK) {
		adoption_track_reads(db);
		if (grizzly_rows_register(db) == SQLITE_OK)
			return p;
		query_conn_free(p->conn);
	}
	query_error_set(error, QUERY_INTERNAL, "%s", em.text);
	free(p);
	return NULL;
}

/* Pages count twice, because of the journals. */
static size_t measure(struct pooled_conn *p)
{
	if (p->used_ms - p->measured_ms >= MEASURE_MS) {
		p->schema_bytes = sql_status(p->conn->db, SQLITE_DBSTATUS_SCHEMA_USED);
		p->measured_ms = p->used_ms;
	}
	return CONN_BYTES + p->schema_bytes + statement_cache_bytes(p->conn->cache) +
	       2 * sql_status(p->conn->db, SQLITE_DBSTATUS_CACHE_USED) +
	       MIN(sql_status(p->conn->db, SQLITE_DBSTATUS_CACHE_SPILL) * WAL_PAGE_SIZE, OVERLAY_MEMORY_MAX);
}

/* ---- the lists; mutex held */

static struct pooled_conn *remove_kept(struct conn_pool *pool, struct pooled_conn *p)
{
	assert(pool->counters.kept > 0 && pool->kept_bytes >= p->bytes);
	TAILQ_REMOVE(&pool->kept, p, listed);
	pool->kept_bytes -= p->bytes;
	pool->counters.kept--;
	assert(TAILQ_EMPTY(&pool->kept) == (pool->counters.kept == 0));
	return p;
}

/* With more active transactions than connections, LRU would evict each just before its next request. So an active one
 * yields only to one that costs twice as much to replay. */
static struct pooled_conn *victim_for(struct conn_pool *pool, struct pooled_conn *newcomer)
{
	struct pooled_conn *p;

	TAILQ_FOREACH(p, &pool->kept, listed)
		if (newcomer->bytes <= pool->bytes_max &&
		    (p->used_ms + ACTIVE_MS <= newcomer->used_ms || 2 * p->position < newcomer->position))
			return p;
	return newcomer;
}

/* Transactions that have only begun are cheap to replay, so a flood of them does not fill the pool of each partition. */
static struct pooled_conn *surplus_short(struct conn_pool *pool, const struct pooled_conn *newcomer)
{
	struct pooled_conn *p;
	size_t count = 0;

	if (!(newcomer->owner & CONN_OWNER_GROUP))
		return NULL;
	TAILQ_FOREACH_REVERSE(p, &pool->kept, conn_list, listed)
		if (p->owner & CONN_OWNER_GROUP && p->position <= SHORT_LENGTH && ++count > SHORT_KEPT_MAX)
			break;
	return p;
}

/* ---- the pool */

static struct pooled_conn *take_kept(struct conn_pool *pool, uint64_t owner)
{
	struct pooled_conn *p;

	pthread_mutex_lock(&pool->mutex);
	p = TAILQ_LAST(&pool->kept, conn_list);
	while (p != NULL && p->owner != owner)
		p = TAILQ_PREV(p, conn_list, listed);
	if (p != NULL)
		remove_kept(pool, p);
	pthread_mutex_unlock(&pool->mutex);
	return p;
}

struct pooled_conn *conn_pool_resume(struct conn_pool *pool, uint64_t owner, uint64_t position)
{
	struct pooled_conn *p = take_kept(pool, owner);

	assert(p == NULL || p->is_resumed);
	if (p == NULL || p->position == position)
		return p;
	conn_pool_release(pool, p);
	return NULL;
}

struct pooled_conn *conn_pool_take(struct conn_pool *pool, uint64_t owner, uint64_t position, struct query_error *error)
{
	struct pooled_conn *p = conn_pool_resume(pool, owner, position);
	int rc;

	if (p != NULL)
		return p;
	pthread_mutex_lock(&pool->mutex);
	pool->counters.replays += position > 0;
	if ((p = TAILQ_LAST(&pool->spare, conn_list)) != NULL)
		TAILQ_REMOVE(&pool->spare, p, listed);
	pthread_mutex_unlock(&pool->mutex);
	if (p == NULL && (p = open_conn(pool, error)) == NULL)
		return NULL;
	assert(!p->hold.is_held); /* The new owner must not read the previous one's snapshot. */
	p->is_resumed = false;
	p->owner = owner;
	p->entered = pool->store;
	txn_gate_enter(pool->store);
	p->begun_lsn = store_visible_lsn(pool->store);
	rc = conn_control(p->conn, CONN_BEGIN); /* so that no RELEASE of the client's commits */
	if (rc == SQLITE_OK)
		return p;
	conn_error(p->conn, rc, error);
	conn_pool_close(p);
	return NULL;
}

struct pooled_conn *conn_pool_take_reader(struct conn_pool *pool, uint64_t owner, struct query_error *error)
{
	struct pooled_conn *p = conn_pool_take(pool, owner, 0, error);

	if (p != NULL) {
		conn_rollback(p->conn);
		release_snapshot(p);
	}
	return p;
}

void conn_pool_keep(struct conn_pool *pool, struct pooled_conn *p, uint64_t position)
{
	struct conn_list evicted = TAILQ_HEAD_INITIALIZER(evicted);
	struct pooled_conn *victim;

	assert(!p->conn->guard.armed);
	p->is_resumed = true;
	p->position = position;
	p->begun_lsn = p->hold.is_held ? p->hold.snapshot.lsn : p->begun_lsn;
	p->used_ms = clock_mono_ms();
	p->bytes = measure(p);
	/* A partition has no write lock that could take over a large transaction, so one may exceed the limit. */
	if (p->owner & CONN_OWNER_GROUP && p->bytes / 2 <= memory_get_limits()->held_bytes)
		p->bytes = MIN(p->bytes, pool->bytes_max * 2 / 3);
	pthread_mutex_lock(&pool->mutex);
	/* The loop below evicts p at most once, because the pool is within its limits without it. */
	assert(pool->counters.kept <= pool->kept_max && pool->kept_bytes <= pool->bytes_max);
	TAILQ_INSERT_TAIL(&pool->kept, p, listed);
	pool->kept_bytes += p->bytes;
	pool->counters.kept++;
	while ((victim = surplus_short(pool, p)) != NULL || pool->counters.kept > pool->kept_max ||
	       pool->kept_bytes > pool->bytes_max) {
		victim = remove_kept(pool, victim != NULL ? victim : victim_for(pool, p));
		TAILQ_INSERT_TAIL(&evicted, victim, listed);
		pool->counters.evictions++;
	}
	pthread_mutex_unlock(&pool->mutex);
	while ((p = TAILQ_FIRST(&evicted)) != NULL) {
		TAILQ_REMOVE(&evicted, p, listed);
		conn_pool_release(pool, p);
	}
}

void conn_pool_release(struct conn_pool *pool, struct pooled_conn *p)
{
	assert(!p->conn->guard.armed);
	if (p->has_temporaries || query_conn_is_spent(p->conn) ||
	    sql_status(p->conn->db, SQLITE_DBSTATUS_CACHE_SPILL) > 0) { /* frees the overlay */
		conn_pool_close(p);
		return;
	}
	conn_rollback(p->conn);
	conn_state_reset(p->conn);
	private_rowids_clear(&p->conn->rowids.unpublished);
	store_read_at(p->conn->db, NULL);
	release_snapshot(p);
	p->used_ms = clock_mono_ms();
	pthread_mutex_lock(&pool->mutex);
	TAILQ_INSERT_TAIL(&pool->spare, p, listed);
	pthread_mutex_unlock(&pool->mutex);
}

size_t conn_pool_detach(struct pooled_conn *p)
{
	assert(!p->conn->guard.armed);
	p->is_resumed = true;
	p->used_ms = clock_mono_ms();
	return measure(p);
}

void conn_pool_count_large(struct conn_pool *pool, size_t old_bytes, size_t new_bytes)
{
	assert(pool->large_bytes >= old_bytes);
	pool->large_bytes += new_bytes - old_bytes;
}

size_t conn_pool_large_bytes(const struct conn_pool *pool)
{
	return pool->large_bytes;
}

void conn_pool_drop(struct conn_pool *pool, uint64_t owner)
{
	struct pooled_conn *p = take_kept(pool, owner);

	if (p != NULL)
		conn_pool_release(pool, p);
}

static struct pooled_conn *take_expired(struct conn_pool *pool, uint64_t keep_lsn, uint64_t now_ms)
{
	struct pooled_conn *p, *spare;

	pthread_mutex_lock(&pool->mutex);
	p = TAILQ_FIRST(&pool->kept);
	while (p != NULL && p->used_ms + CONN_POOL_IDLE_MS > now_ms && p->begun_lsn >= keep_lsn)
		p = TAILQ_NEXT(p, listed);
	if (p != NULL) {
		remove_kept(pool, p);
		pool->counters.evictions++;
	} else if ((spare = TAILQ_FIRST(&pool->spare)) != NULL && spare->used_ms + SPARE_MS <= now_ms) {
		TAILQ_REMOVE(&pool->spare, spare, listed);
		p = spare;
	}
	pthread_mutex_unlock(&pool->mutex);
	return p;
}

void conn_pool_sweep(struct conn_pool *pool, uint64_t keep_lsn, uint64_t now_ms)
{
	struct pooled_conn *p;

	while ((p = take_expired(pool, keep_lsn, now_ms)) != NULL)
		conn_pool_close(p);
}

struct conn_pool_counters conn_pool_get_counters(struct conn_pool *pool)
{
	struct conn_pool_counters counters;

	pthread_mutex_lock(&pool->mutex);
	counters = pool->counters;
	pthread_mutex_unlock(&pool->mutex);
	return counters;
}

struct conn_pool *conn_pool_create(struct store *store, const struct query_conn_options *options, size_t kept_max)
{
	struct conn_pool *pool = malloc(sizeof(*pool));

	if (pool == NULL)
		return NULL;
	*pool = (struct conn_pool){.store = store, .options = *options, .kept_max = kept_max};
	pool->options.statement_cache_max = CACHED_MAX;
	pool->options.may_be_adopted = true;
	pool->bytes_max = MIN(KEPT_BYTES_MAX, memory_get_limits()->held_bytes);
	pthread_mutex_init(&pool->mutex, NULL);
	TAILQ_INIT(&pool->kept);
	TAILQ_INIT(&pool->spare);
	return pool;
}

void conn_pool_free(struct conn_pool *pool)
{
	if (pool == NULL)
		return;
	conn_pool_sweep(pool, 0, UINT64_MAX);
	assert(TAILQ_EMPTY(&pool->kept) && TAILQ_EMPTY(&pool->spare) && pool->kept_bytes == 0);
	pthread_mutex_destroy(&pool->mutex);
	free(pool);
}
