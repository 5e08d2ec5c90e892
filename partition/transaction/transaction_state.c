/* transaction_state.c - creates, moves and frees a group_txn, and lists its attempt for partitions that ask. */
#include <assert.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/api/known_messages.h"
#include "common/base/clock.h"
#include "partition/transaction/transaction_priv.h"
#include "partition/write/rewrite_write.h"

void txn_move(struct group_txn *t, enum router_state to)
{
	assert(router_may_move(t->state, to, t->commit.outcome));
	assert(txn_commit_is_idle(&t->commit) && t->op.lookups == 0); /* transaction.c (1) */
	assert(t->op.deadlock_timer == NULL);
	t->state = to;
}

void txn_verify_from(struct group_txn *t, size_t first)
{
	assert(first <= t->verified);
	t->verified = first;
	for (size_t i = first; i < t->count; i++)
		t->entries[i].relies_on_locks = false;
}

void txn_begin_attempt(struct group_txn *t)
{
	assert(t->commit.outcome != ATTEMPT_COMMITTED && t->commit.outcome != ATTEMPT_UNKNOWN); /* transaction.c (2) */
	txn_commit_begin(&t->commit, clock_wall_us(), txn_random(t) << 8 | (uint8_t)t->claims.id);
	t->commit.is_lockless = t->mode == GROUP_LOCKLESS;
	txn_outdate_connections(t);
	t->locked = t->replayed = t->behind = (struct partition_set){0};
	txn_verify_from(t, 0);
	id_stock_free(&t->ids); /* their reservation may have been lost with the locks */
	pthread_mutex_lock(&t->frontend->mutex);
	if (t->listed_id.time_us != 0)
		LIST_REMOVE(t, listed);
	LIST_INSERT_HEAD(&t->frontend->transactions[(uint8_t)t->commit.id.random], t, listed);
	t->listed_id = t->commit.id;
	pthread_mutex_unlock(&t->frontend->mutex);
}

uint64_t txn_new_claimant(struct group_txn *t)
{
	uint64_t id = 0;

	while (id == 0)
		id = txn_random(t) >> (64 - CLAIMANT_BITS);
	return id;
}

struct group_txn *group_txn_create(struct frontend *f, enum auth_role role, const struct catalog *catalog)
{
	struct group_txn *t = calloc(1, sizeof(*t));

	if (t == NULL)
		return NULL;
	t->frontend = f;
	t->role = role;
	t->has_cipher = !f->has_partition_without_cipher;
	t->began_ms = clock_coarse_ms();
	t->turn_ms = f->options.config->query.turn_ms;
	t->batch_max = TXN_BATCH_MAX;
	t->has_own_catalog = catalog != NULL;
	t->catalog = catalog != NULL ? catalog_ref(catalog) : NULL;
	t->asker = (struct remote_asker){.pool = f->options.pool, .access = f->options.access};
	remote_asker_init(&t->asker);
	sqlite3_randomness(sizeof(t->random), &t->random);
	t->claims.id = txn_new_claimant(t);
	txn_begin_attempt(t);
	return t;
}

void group_txn_set_interactive(struct group_txn *t, bool is_parallel)
{
	assert(t->state == ROUTER_IDLE && t->count == 0);
	t->mode = is_parallel ? GROUP_LOCKLESS : GROUP_PRIVATE;
	t->commit.is_lockless = t->claims.is_parallel = is_parallel;
	t->claims.of_statements = t->commit.keeps_locks = true;
}

void group_txn_note_use(struct group_txn *t, uint64_t turn_ms, bool has_lease)
{
	if (t == NULL)
		return;
	t->turn_ms = turn_ms;
	t->has_lease = has_lease;
	t->active_until_ms = has_lease && group_txn_has_row_locks(t) ? UINT64_MAX : clock_coarse_ms() + turn_ms;
}

void group_txn_limit_locks(struct group_txn *t, uint64_t until_ms)
{
	t->locks_until_ms = until_ms;
}

size_t group_txn_batch_max(const struct group_txn *t)
{
	return t->batch_max;
}

static bool is_deferred_violation(const struct query_error *error)
{
	return message_is(error->message, MESSAGE_FOREIGN_KEY_FAILED) &&
	       !message_is(error->message, MESSAGE_REBUILD_REFUSED);
}

/* The error shows that a parent is missing. In an `open` step, releasing the outermost savepoint repeats the check. */
static bool keep_failed_commit(struct group_txn *t)
{
	const bool had_savepoints = t->has_savepoints;

	if ((!had_savepoints && !group_txn_savepoint(t, "SAVEPOINT", 0)) || !group_txn_savepoint(t, "RELEASE", 0))
		return false;
	t->has_savepoints = had_savepoints;
	t->mode = MIN(t->mode, GROUP_PRIVATE);
	txn_keep_failure(t, t->commit.culprit);
	t->next_index++;
	return true;
}

bool group_txn_reopen(struct group_txn *t)
{
	assert(t->state == ROUTER_FAILED && t->op.kind == TXN_OP_COMMIT);
	txn_truncate(t, t->op.start);
	if (is_deferred_violation(&t->op.error) && !keep_failed_commit(t))
		return false;
	txn_begin_attempt(t);
	txn_move(t, ROUTER_IDLE);
	return true;
}

void txn_forget_catalog(struct group_txn *t)
{
	txn_release_connections(t, NULL, t->parts);
	for (unsigned p = 0; t->in != NULL && (p = partition_set_next(t->parts, p)) != 0;) {
		claim_fini(&t->in[p].claim);
		claim_fini(&t->in[p].recent);
	}
	free(t->in);
	t->in = NULL;
	t->parts = (struct partition_set){0};
	t->home = 0;
	id_stock_free(&t->ids);
	catalog_unref(t->catalog);
	t->catalog = NULL;
	schema_graph_unref(t->tables.schema);
	t->tables.schema = NULL;
}

void group_txn_free(struct group_txn *t)
{
	if (t == NULL)
		return;
	assert(t->op.call == NULL);
	pthread_mutex_lock(&t->frontend->mutex);
	LIST_REMOVE(t, listed);
	pthread_mutex_unlock(&t->frontend->mutex);
	txn_release_all(t, NULL);
	txn_truncate(t, 0);
	assert(t->log_bytes == 0);
	planner_free(t->fork);
	planner_free_guest(t->guest);
	txn_forget_catalog(t);
	txn_tables_fini(&t->tables);
	remote_asker_fini(&t->asker);
	free(t->entries);
	free(t);
}

const struct catalog *group_txn_catalog(const struct group_txn *t)
{
	return t->catalog;
}

void group_txn_put_remote(const struct group_txn *t, struct buf *out)
{
	remote_asker_put(&t->asker, out);
}

struct group_txn *txn_find(struct frontend *f, uint64_t id)
{
	struct group_txn *t = LIST_FIRST(&f->transactions[(uint8_t)id]);

	while (t != NULL && t->listed_id.random != id && t->claims.id != id)
		t = LIST_NEXT(t, listed);
	return t;
}

bool group_txn_is_running(struct frontend *f, struct txn_id id)
{
	const struct group_txn *t;
	uint64_t until_ms;
	bool is_running;

	pthread_mutex_lock(&f->mutex);
	t = txn_find(f, id.random);
	is_running = t != NULL && ((until_ms = t->locks_until_ms) == 0 || clock_coarse_ms() < until_ms);
	pthread_mutex_unlock(&f->mutex);
	return is_running;
}

bool group_txn_is_active(struct frontend *f, struct txn_id id)
{
	const uint64_t now_ms = clock_coarse_ms();
	const struct group_txn *t;
	bool is_active;

	pthread_mutex_lock(&f->mutex);
	t = txn_find(f, id.random);
	is_active =
	    t != NULL && now_ms < MIN(t->active_until_ms, t->began_ms + f->options.config->query.timeout_max_ms);
	pthread_mutex_unlock(&f->mutex);
	return is_active;
}
