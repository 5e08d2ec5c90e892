/*
 * transaction_sources.c - the statements of a group_txn that its router reads or rewrites, and later verifies. They run
 * on a federated slow-query thread.
 */

#include "common/api/known_messages.h"
#include "common/base/clock.h"
#include "engine/query/conn.h"
#include "engine/query/typed_rows.h"
#include "engine/rows/results.h"
#include "gateway/destinations.h"
#include "partition/transaction/transaction_priv.h"
#include "partition/transaction/transaction_replay.h"
#include "partition/write/rewrite_write.h"

struct source {
	struct group_txn *t;
	size_t at;       /* its entry, which sees the entries before it */
	size_t alters;   /* the ALTERs that it has added behind its entry, which it sees too */
	bool is_replay;  /* only the hash is wanted */
	bool is_private; /* it reads on the transaction's private connections */
	uint64_t hash;
};

static void encode_step(const struct source *source, unsigned partition, bool needs_log, struct buf *out)
{
	struct group_txn *t = source->t;
	uint64_t now_ms = clock_mono_ms();
	struct step step = {.kind = STEP_KIND_OPEN,
			    .id = t->commit.id,
			    .stamp = t->entries[source->at].s.time_us,
			    .timeout_ms = t->op.call->deadline_ms > now_ms ? t->op.call->deadline_ms - now_ms : 1};

	memcpy(step.cluster_id, t->catalog->partitions[partition].cluster_id, sizeof(step.cluster_id));
	partition_set_add(&t->parts, partition);
	if (t->commit.is_lockless)
		step.flags = STEP_FLAG_LOCKLESS;
	else
		txn_commit_add_holder(&t->commit, partition);
	if (source->is_private && t->in[partition].is_current) {
		step.kind = STEP_KIND_EXECUTE;
		step.flags |= STEP_FLAG_LONG | STEP_FLAG_SAME_KEYS;
		txn_put_claimant(t, partition, &step);
		step.connection = t->in[partition].connection;
		step.position = t->in[partition].position;
	}
	needs_log &= step.kind == STEP_KIND_OPEN;
	if (txn_fill_step(t, partition, needs_log ? source->at + 1 + source->alters : 0, &step))
		step_encode(out, &step);
	else
		out->failed = true;
}

static void put_step(void *source, unsigned partition, struct buf *out)
{
	encode_step(source, partition, true, out);
}

/* Only DDL, a dump and an import affect these ids. The first two need locks, and an import claims all keys. */
static void put_id_step(void *arg, unsigned partition, struct buf *out)
{
	const struct source *source = arg;
	const struct group_txn *t = source->t;

	encode_step(source, partition, !t->commit.is_lockless || t->in[partition].claim.all, out);
}

static bool emit(void *arg, unsigned partition, const struct step_statement *s, const struct partition_claim *claim,
		 bool keys_are_fixed, const struct buf *row_pieces)
{
	struct source *source = arg;
	struct group_txn *t = source->t;
	const char *sql = s->statement.sql;
	const bool is_first = partition == partition_set_next(t->catalog->members, 0);
	const struct log_entry *origin;
	struct log_entry *e;

	if (!txn_claim(t, partition_set_of(partition), claim) || (e = txn_append(t, &s->statement, false)) == NULL)
		return false;
	if (keys_are_fixed)
		txn_note_home(t, claim);
	origin = &t->entries[source->at];
	e->s = (struct step_statement){.statement = e->s.statement,
				       .index = origin->s.index,
				       .piece = s->piece,
				       .is_everywhere = s->is_everywhere,
				       .is_trusted = s->is_trusted,
				       .wants_result = s->wants_result,
				       .may_reserve = origin->s.may_reserve && !s->is_everywhere,
				       .time_us = origin->s.time_us,
				       .seed = s->is_everywhere ? origin->s.seed + s->piece : e->s.seed,
				       .last_rowid = origin->s.last_rowid,
				       .changes = origin->s.changes,
				       .total_changes = origin->s.total_changes};
	/* A replay value has only one rowid, which is for the first INSERT that the source makes. */
	if (e == origin + 1 && e->s.may_reserve)
		e->s.first_rowid = origin->s.first_rowid;
	/* One partition's result stands for all, also in the counters. */
	if (s->is_everywhere && !is_first)
		e->s.wants_result = false;
	if (s->is_everywhere && !origin->needs_fork &&
	    sql_may_change_schema(sql_kind_of(sql, sql + s->statement.sql_len))) { /* in a rebuild */
		e->needs_fork = is_first;
		t->has_ddl = true;
		t->schema_end = t->count;
		source->alters++;
	}
	e->has_own_seeds = origin->has_own_seeds;
	e->key = txn_only_key(claim);
	txn_assign(e, partition);
	if (row_pieces != NULL)
		buf_put(&e->row_pieces, row_pieces->data, row_pieces->len);
	t->op.numbers_rows |= row_pieces != NULL;
	return !e->row_pieces.failed;
}

struct query_read_limits txn_read_limits(const struct group_txn *t)
{
	return (struct query_read_limits){.bytes_max = TXN_RESULTS_BYTES_MAX,
					  .deadline_ms = t->op.call->deadline_ms,
					  .cancelled = t->op.call->cancelled};
}

enum query_code txn_check_read(struct group_txn *t, enum query_outcome outcome)
{
	if (outcome == QUERY_OVER_BUDGET)
		return query_error_set(&t->op.error, QUERY_TOO_LARGE, TXN_TOO_LARGE);
	if (outcome == QUERY_ABANDONED)
		return query_error_set(&t->op.error, QUERY_TIMEOUT, TXN_CLIENT_LEFT);
	return outcome == QUERY_ANSWERED ? QUERY_OK : t->op.error.code;
}

static enum query_code read_rows(struct source *source, const struct group_reader *reader,
				 const struct statement_plan *plan, const struct query_read_limits *limits)
{
	struct group_txn *t = source->t;
	struct query_statement statement = plan->statement;
	const struct query_request request = {.role = t->role,
					      .statements = &statement,
					      .statement_count = 1,
					      .typed = true,
					      .qualifies_columns =
						  t->op.request != NULL && t->op.request->qualifies_columns};
	struct step_result result = {.index = t->op.index - t->next_index};
	enum query_outcome outcome;

	buf_clear(&t->op.rows);
	outcome = group_read(reader, &request, limits, NULL, 0, &t->op.rows, &t->op.error);
	if (txn_check_read(t, outcome) != QUERY_OK)
		return t->op.error.code;
	result.rows = t->op.rows.data + TYPED_ROWS_MAGIC_LEN;
	result.rows_len = t->op.rows.len - TYPED_ROWS_MAGIC_LEN;
	if (!txn_commits(t) || source->is_replay)
		source->hash = results_hash(&result, results_are_ordered(&statement));
	if (!source->is_replay && t->op.locks.plan == NULL)
		result_list_add(&t->op.results, &result);
	return QUERY_OK;
}

static unsigned choose_id_partition(struct group_txn *t, const struct statement_plan *plan)
{
	const struct catalog_table *table = plan->target != NULL ? catalog_find_table(t->catalog, plan->target) : NULL;

	if (partition_set_count(t->parts) > 0 || table == NULL || table->id_cid != table->key_cid)
		return txn_any_partition(t);
	if (t->op.id_partition == 0)
		t->op.id_partition = pick_id_partition(t->frontend, t->catalog, txn_random(t));
	return t->op.id_partition;
}

/* Runs the statement of a source entry with that entry's time, random numbers and counters. */
static enum query_code run_source(struct source *source, struct planner *planner, const struct statement_plan *plan)
{
	struct group_txn *t = source->t;
	const struct step_statement *s = &t->entries[source->at].s;
	const struct query_read_limits limits = txn_read_limits(t);
	struct group_reader reader = {.federation = &t->frontend->federation,
				      .planner = planner,
				      .asker = &t->asker,
				      .partitions = plan->partitions,
				      .put_step = put_step,
				      .put_id_step = put_id_step,
				      .arg = source,
				      .ids = &t->ids,
				      .takes_ids = &t->takes_ids};
	/* The statements that it emits may have the entry's own seed, and must not draw the same numbers. */
	struct random_tape random = {.is_seeded = true, .seed = {~s->seed, s->time_us}};
	struct query_conn *c = planner_conn(planner);
	enum query_code code;

	if (plan->action == PLAN_REWRITE && t->frontend->options.config->query.spread_keys)
		reader.id_partition = choose_id_partition(t, plan);
	if (t->op.kind == TXN_OP_EXECUTE)
		reader.later_count = t->op.call->batch.statement_count - t->op.walk.index;
	if (partition_set_count(reader.partitions) == 0)
		partition_set_add(&reader.partitions, txn_any_partition(t));
	if (!source->is_replay)
		txn_replay_begin_source(t, &reader);
	c->random = &random;
	counters_set(&c->counters, &(struct counter_values){s->last_rowid, s->changes, s->total_changes});
	store_stop_clock(s->time_us);
	if (plan->action == PLAN_READ)
		code = read_rows(source, &reader, plan, &limits);
	else
		code = rewrite_write(&reader, plan, t->role, &limits, source->is_replay ? NULL : emit, source,
				     &source->hash, &t->op.error);
	txn_replay_end_source(t, random.read > 0 || store_stopped_clock_was_read());
	store_stop_clock(0);
	counters_set(&c->counters, &(struct counter_values){0});
	c->random = NULL;
	return code;
}

/* After the locks were lost, partitions verify what they have returned, but only the router can verify what it has
 * computed from their rows, and the errors of statements that no commit runs. */
enum txn_need txn_verify_sources(struct group_txn *t, struct planner *own)
{
	for (; t->verified < t->op.start; t->verified++) {
		struct log_entry *e = &t->entries[t->verified];
		const struct query_request request = {
		    .role = t->role, .statements = &e->s.statement, .statement_count = 1};
		struct source source = {.t = t, .at = t->verified, .is_replay = true};
		struct statement_plan *plan = NULL;
		struct planner *planner = NULL;
		enum query_code code;

		if (e->s.must_fail || (e->read_hash == 0 && e->failure_hash == 0))
			continue;
		if (partition_set_count(t->locked) < partition_set_count(t->parts))
			return TXN_NEEDS_OPEN;
		if (e->failed_in != 0)
			return TXN_NEEDS_FAILURE;
		if (t->state != ROUTER_PLANNING_SLOWLY)
			return TXN_NEEDS_THREAD;
		code = txn_planner_at(t, own, source.at, &planner);
		if (code == QUERY_OK)
			code = plan_next(planner, &(struct plan_walk){.request = &request}, &plan, &t->op.error);
		if (code == QUERY_OK)
			code = run_source(&source, planner, plan);
		statement_plan_free(plan);
		if (code != QUERY_OK && group_txn_hash_error(&t->op.error) == e->failure_hash)
			continue;
		if (code != QUERY_OK) {
			t->op.error.statement = (int)e->s.index;
			return TXN_NEEDS_TO_FAIL;
		}
		if (e->read_hash == 0 || source.hash != e->read_hash)
			return TXN_NEEDS_CONFLICT;
	}
	return TXN_NEEDS_NOTHING;
}

/* The `execute` steps of a new attempt wait for the query's claims, and restore a connection that is gone. */
static bool needs_new_attempt(const struct group_txn *t)
{
	return t->op.error.code == QUERY_CONFLICT && (message_is(t->op.error.message, MESSAGE_AWAITS_CLAIMS) ||
						      (txn_relies_on_claims(t) && t->op.tries == 0));
}

/* A private connection may be gone, and generates no ids. So after most errors the writers run the statement. */
static enum query_code add_source(struct source *source, struct planner *planner, const struct statement_plan *plan)
{
	struct group_txn *t = source->t;

	source->is_private = t->mode != GROUP_ON_WRITERS && txn_surely_reads(plan);
	if (source->is_private) {
		if (run_source(source, planner, plan) == QUERY_OK)
			return QUERY_OK;
		if (needs_new_attempt(t))
			return t->op.error.code;
		txn_truncate(t, source->at + 1);
		t->locked = (struct partition_set){0}; /* so that the next round restores the connections */
		source->is_private = false;
		source->alters = 0;
	}
	return run_source(source, planner, plan);
}

/* A replay only reads. So it must fail with the same error, or return the rows that have led to the error. */
static enum query_code note_source_failure(const struct source *source, const struct statement_plan *plan)
{
	struct group_txn *t = source->t;
	struct log_entry *e = &t->entries[source->at];

	if (plan->action == PLAN_READ || source->hash != 0) {
		e->failure_hash = group_txn_hash_error(&t->op.error);
		e->read_hash = source->hash != REWRITE_HASH_OF_NO_ROWS ? source->hash : 0;
		e->needs_fork = false;
	}
	if (txn_surely_reads(plan)) /* Otherwise it may have failed without its locks. */
		t->verified = t->count;
	return t->op.error.code;
}

enum query_code txn_add_source(struct group_txn *t, struct planner *planner, const struct statement_plan *plan)
{
	struct source source = {.t = t, .at = t->count - 1};

	if (add_source(&source, planner, plan) != QUERY_OK)
		return note_source_failure(&source, plan);
	t->entries[source.at].read_hash = source.hash;
	t->has_shown_rows |= source.hash != 0;
	return QUERY_OK;
}
