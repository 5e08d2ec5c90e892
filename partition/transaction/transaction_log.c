/* transaction_log.c - the statements and claims of a group_txn, and what its steps take from them. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>
#include <xxhash.h>

#include "common/api/request_copy.h"
#include "common/base/array.h"
#include "common/base/clock.h"
#include "common/base/memory.h"
#include "engine/rows/results.h"
#include "partition/locks/row_search.h"
#include "partition/transaction/transaction_priv.h"
#include "partition/transaction/transaction_replay.h"

/* SplitMix64. */
uint64_t txn_random(struct group_txn *t)
{
	uint64_t z = t->random += 0x9E3779B97F4A7C15;

	z = (z ^ z >> 30) * 0xBF58476D1CE4E5B9;
	z = (z ^ z >> 27) * 0x94D049BB133111EB;
	return z ^ z >> 31;
}

/* A log gets half of each limit, because its steps copy it. */
static bool has_room(struct group_txn *t, size_t bytes)
{
	const struct memory_limits *limits = memory_get_limits();

	if (t->log_bytes + bytes > (size_t)limits->bulk_bytes / 2)
		t->log_refusal = QUERY_TOO_LARGE;
	else if (t->log_bytes + bytes > MEMORY_SMALL_BYTES &&
		 t->frontend->transaction_bytes + bytes > (size_t)limits->total_bytes / 2)
		t->log_refusal = QUERY_OVERLOADED;
	return t->log_refusal == QUERY_OK;
}

struct log_entry *txn_append(struct group_txn *t, const struct query_statement *statement, bool shares)
{
	size_t size = shares ? 0 : statement_copy_size(statement);
	struct log_entry *e;

	assert(txn_commit_is_idle(&t->commit));                              /* transaction.c (4) */
	if (t->entries == NULL && (t->entries = malloc(sizeof(*e))) != NULL) /* Many may be abandoned this early. */
		t->capacity = 1;
	if (!has_room(t, sizeof(*e) + size) || !ARRAY_RESERVE(t->entries, t->capacity, t->count + 1))
		return NULL;
	e = &t->entries[t->count];
	*e = (struct log_entry){.s = {.index = t->op.index, .time_us = clock_wall_us()}};
	/* txn_random() would let any id of the transaction reveal this seed. */
	sqlite3_randomness(sizeof(e->s.seed), &e->s.seed);
	if (t->op.locks.time_us != 0 && t->op.locks.index == t->op.index)
		e->s.time_us = t->op.locks.time_us;
	txn_replay_seed_entry(t, e);
	if (shares) {
		assert(t->count > t->op.start);
		e->s.statement = e[-1].s.statement;
	} else {
		e->memory = malloc(size);
		if (e->memory == NULL)
			return NULL;
		e->s.statement = statement_copy(e->memory, statement);
	}
	e->bytes = sizeof(*e) + size;
	t->log_bytes += e->bytes;
	t->frontend->transaction_bytes += e->bytes;
	t->count++;
	return e;
}

bool txn_replace_text(struct group_txn *t, struct log_entry *e, const char *sql, size_t len)
{
	const struct query_statement statement = {sql, len, e->s.statement.params, e->s.statement.param_count};
	const size_t size = statement_copy_size(&statement), bytes = MAX(e->bytes, sizeof(*e) + size);
	void *memory = has_room(t, bytes - e->bytes) ? malloc(size) : NULL;

	assert(e == &t->entries[t->count - 1]); /* No other entry shares its memory. */
	if (memory == NULL)
		return false;
	e->s.statement = statement_copy(memory, &statement);
	free(e->memory);
	e->memory = memory;
	t->log_bytes += bytes - e->bytes;
	t->frontend->transaction_bytes += bytes - e->bytes;
	e->bytes = bytes;
	return true;
}

void txn_assign(struct log_entry *e, unsigned partition)
{
	e->reporter = partition;
	partition_set_add(&e->partitions, partition);
	partition_set_add(&e->unrun, partition);
}

bool group_txn_add_trusted(struct group_txn *t, struct partition_set partitions,
			   const struct query_statement *statement)
{
	struct log_entry *e = txn_append(t, statement, false);

	if (e == NULL)
		return false;
	e->s.is_trusted = true;
	e->partitions = e->unrun = partitions;
	e->reporter = partition_set_next(partitions, 0);
	t->parts = partition_set_union(t->parts, partitions);
	return true;
}

/* Partitions get it with their next step. A rollback needs one at once, because the router may read there next. */
bool group_txn_savepoint(struct group_txn *t, const char *verb, size_t level)
{
	char sql[48];
	size_t len = (size_t)snprintf(sql, sizeof(sql), "%s s%zu", verb, level);
	struct log_entry *e = txn_append(t, &(struct query_statement){.sql = sql, .sql_len = len}, false);

	if (e == NULL)
		return false;
	e->s.index = t->next_index;
	e->is_control = t->has_savepoints = true;
	if (strcmp(verb, "ROLLBACK TO") == 0) {
		e->unrun = t->parts;
		t->schema_end = t->count;
	}
	return true;
}

/* The private connections and the fork must not keep the effects of the entries from `mark` on. */
static void forget_effects(struct group_txn *t, size_t mark)
{
	for (unsigned p = 0; t->in != NULL && (p = partition_set_next(t->parts, p)) != 0;)
		t->in[p].is_current &= t->in[p].sent <= mark;
	t->settled = MIN(t->settled, mark);
	t->verified = MIN(t->verified, mark);
	t->tables.noted = MIN(t->tables.noted, mark);
	t->schema_end = MIN(t->schema_end, mark);
	if (t->applied > mark) {
		planner_free(t->fork);
		t->fork = NULL;
		t->applied = 0;
	}
}

void txn_truncate(struct group_txn *t, size_t mark)
{
	assert(txn_commit_is_idle(&t->commit));            /* transaction.c (4) */
	assert(t->op.call == NULL || mark >= t->op.start); /* transaction.c (5) */
	while (t->count > mark) {
		struct log_entry *e = &t->entries[--t->count];

		assert(t->log_bytes >= e->bytes);
		t->log_bytes -= e->bytes;
		t->frontend->transaction_bytes -= e->bytes;
		free(e->memory);
		buf_fini(&e->row_pieces);
	}
	forget_effects(t, mark);
}

uint64_t group_txn_hash_error(const struct query_error *error)
{
	return XXH3_64bits_withSeed(error->message, strlen(error->message), error->code) | 1;
}

void txn_keep_failure(struct group_txn *t, unsigned partition)
{
	const uint64_t hash = group_txn_hash_error(&t->op.error);

	for (struct log_entry *e = t->entries + t->op.start; e < t->entries + t->count; e++) {
		if (e->is_control || partition_set_has(e->partitions, partition)) {
			e->failed_in = partition;
			e->failure_hash = hash;
		}
		e->partitions = e->unrun = (struct partition_set){0};
		e->is_control = e->needs_fork = e->has_inserted = e->has_only_read = false;
		e->s.wants_result = false;
		e->s.shown = 0;
	}
	forget_effects(t, t->op.start);
}

size_t txn_failure_end(const struct group_txn *t)
{
	size_t end = t->verified;

	assert(t->entries[end].failed_in != 0);
	while (end < t->op.start && t->entries[end].s.index == t->entries[t->verified].s.index)
		end++;
	return end;
}

/* A statement's first entry has the client's text. A savepoint has the index of the statement that follows it. */
const struct query_statement *group_txn_changed(const struct group_txn *t)
{
	for (size_t i = 0; i < t->count; i++)
		if ((int)t->entries[i].s.index == t->op.changed && !t->entries[i].is_control)
			return &t->entries[i].s.statement;
	return NULL;
}

bool txn_was_postponed(const struct group_txn *t, int statement, unsigned partition)
{
	for (const struct log_entry *e = t->entries; e < t->entries + t->count; e++)
		if ((int)e->s.index == statement && e->is_postponed)
			return partition != e->reporter;
	return false;
}

struct counter_values *group_txn_counters(struct group_txn *t)
{
	return &t->counters;
}

/* ---- partitions */

bool txn_claim(struct group_txn *t, struct partition_set partitions, const struct partition_claim *claim)
{
	for (unsigned p = 0; (p = partition_set_next(partitions, p)) != 0;) {
		struct partition_claim *part = &t->in[p].claim, before = *part;

		partition_set_add(&t->parts, p);
		if (!catalog_add_part(t->catalog, claim, p, part) ||
		    (t->mode != GROUP_ON_WRITERS && !catalog_add_part(t->catalog, claim, p, &t->in[p].recent)))
			return false;
		if (part->count != before.count || part->all != before.all || part->ordinary != before.ordinary) {
			partition_set_remove(&t->locked, p);
			t->in[p].is_checked = false;
		}
	}
	return true;
}

unsigned txn_any_partition(const struct group_txn *t)
{
	unsigned lowest = partition_set_next(t->parts, 0);

	return lowest == 0 || partition_set_has(t->parts, t->catalog->self) ? t->catalog->self : lowest;
}

struct partition_set txn_pending(struct group_txn *t, unsigned any)
{
	struct partition_set pending = {0};

	assert(t->settled <= t->count);
	for (struct log_entry *e = t->entries + t->settled; e < t->entries + t->count; e++) {
		if (e->reporter == 0 && e->s.wants_result)
			txn_assign(e, any);
		pending = partition_set_union(pending, e->unrun);
		t->settled += partition_set_count(pending) == 0;
	}
	t->parts = partition_set_union(t->parts, pending);
	return pending;
}

struct partition_set txn_unopened(struct group_txn *t)
{
	struct partition_set unopened = txn_pending(t, txn_any_partition(t));
	unsigned first = partition_set_next(t->catalog->members, 0);

	if (t->op.reserves && partition_set_has(unopened, first)) /* It chooses the rowids of copied tables. */
		return partition_set_of(first);
	for (unsigned p = 0; (p = partition_set_next(t->parts, p)) != 0;)
		if (!partition_set_has(t->locked, p))
			partition_set_add(&unopened, p);
	return unopened;
}

bool txn_awaits_rowids(struct group_txn *t)
{
	t->op.reserves = t->op.reserves && partition_set_count(txn_pending(t, txn_any_partition(t))) > 0;
	return t->op.reserves;
}

/* ---- steps */

/* Rows with different keys do not affect each other. So if the statements that a partition has yet to run touch only
 * one key, it need not repeat those on other keys, from *from on. Returns that key, or NULL. */
static uint64_t *find_only_key(struct group_txn *t, unsigned partition, size_t *from)
{
	uint64_t *key = NULL;

	for (*from = t->count; *from > 0; --*from) {
		struct log_entry *e = &t->entries[*from - 1];
		bool is_unrun = partition_set_has(e->unrun, partition);

		if (is_unrun && (e->key == 0 || (key != NULL && *key != e->key)))
			return NULL;
		if (is_unrun)
			key = &e->key;
		else if (e->key == 0 && partition_set_has(e->partitions, partition))
			break;
	}
	return key;
}

static bool locks_group(const struct group_txn *t)
{
	unsigned p = 0;

	while ((p = partition_set_next(t->catalog->members, p)) != 0 && t->in[p].claim.all)
		continue;
	return p == 0;
}

static bool runs_in(const struct group_txn *t, const struct log_entry *e, unsigned partition)
{
	if (e->failed_in == partition)
		return t->state == ROUTER_REPEATING_FAILURE && e >= t->entries + t->verified;
	return e->is_control || partition_set_has(e->partitions, partition);
}

bool txn_fill_step(struct group_txn *t, unsigned partition, size_t count, struct step *step)
{
	bool is_verified = step->kind == STEP_KIND_OPEN && partition_set_has(t->replayed, partition);
	bool may_skip = is_verified && t->mode == GROUP_ON_WRITERS && count == t->count && t->op.plan == NULL &&
			t->op.locks.plan == NULL;
	size_t first = step->kind == STEP_KIND_EXECUTE && !step->starts_over ? t->in[partition].sent : 0;
	size_t from = 0;
	uint64_t *key = may_skip ? find_only_key(t, partition, &from) : NULL;

	step->router = t->catalog->self;
	step->role = t->role;
	if ((step->kind == STEP_KIND_PREPARE || step->kind == STEP_KIND_DECIDE) && locks_group(t))
		step->flags |= STEP_FLAG_BARRIER;
	if (t->has_cipher)
		step->flags |= step_cipher_flag(step->kind);
	step->claim = t->in[partition].claim;
	if (key != NULL && from == 0 && !step->claim.all) /* The partition keeps the earlier locks. */
		step->claim = (struct partition_claim){.keys = key, .count = 1};
	step->claim.version = t->catalog->version;
	step->qualifies_columns = t->op.request != NULL && t->op.request->qualifies_columns;
	step->statement_count = 0;
	for (const struct log_entry *e = t->entries + first; e < t->entries + count; e++) {
		struct step_statement *s;

		if (!runs_in(t, e, partition) || (is_verified && e->has_only_read))
			continue;
		if (e->relies_on_locks && !e->is_volatile) /* An extension's function may have effects. */
			continue;
		if (key != NULL && e >= t->entries + from && !e->is_control && e->key != *key)
			continue;
		if (!ARRAY_RESERVE(t->scratch, t->scratch_capacity, step->statement_count + 1))
			return false;
		s = &t->scratch[step->statement_count++];
		*s = e->s;
		if (e->has_own_seeds) /* The lower bits tell entries and pieces apart. */
			s->seed ^= (uint64_t)partition << 56;
		if (e->reporter != partition || e->relies_on_locks) {
			s->wants_result = false;
			s->shown = 0;
		}
	}
	step->statements = t->scratch;
	atomic_fetch_add_explicit(&t->op.call->worker->counts.group_statements, step->statement_count,
				  memory_order_relaxed);
	return true;
}

/* A new table's `rootpage` depends on the free pages, which the partition's own writes change even under all locks. */
static bool reads_schema(const struct query_statement *s)
{
	const char *end = s->sql + s->sql_len;

	return sql_kind_of(s->sql, end) == SQL_PRAGMA || sql_has_word(s->sql, end, "sqlite_master") ||
	       sql_has_word(s->sql, end, "sqlite_schema");
}

static void take_result(struct group_txn *t, struct log_entry *e, struct step_result r)
{
	e->s.wants_result = false;
	if (e->search != NULL) {
		row_search_take(e->search, e->reporter, r.rows, r.rows_len);
		return;
	}
	e->s.shown = r.shown;
	e->s.first_rowid = r.first_rowid;
	t->op.relies_on_keys |= r.first_rowid != 0 && !t->commit.is_lockless; /* A replay would keep that rowid. */
	r.first_rowid = 0; /* It is no part of the results that a decider stores. */
	e->result = (struct counter_values){r.last_rowid, r.changes, r.total_changes};
	e->has_inserted = r.last_rowid != 0 || r.inserts_zero;
	t->has_shown_rows |= r.rows != NULL || e->has_inserted;
	e->has_only_read = !r.writes && !e->is_control && !e->s.is_everywhere;
	e->relies_on_locks = e->has_only_read && !t->commit.is_lockless &&
			     (e->is_volatile || (t->has_ddl && locks_group(t) && reads_schema(&e->s.statement)));
	t->has_written |= r.writes && !e->is_control; /* A function of an extension may write in a SELECT. */
	if (!t->has_written)
		e->rows_hash = results_hash(&r, results_are_ordered(&e->s.statement));
	r.index -= t->next_index;
	results_add_by_row(&t->op.results, &r, (const unsigned *)e->row_pieces.data,
			   e->row_pieces.len / sizeof(unsigned));
}

bool txn_take_reply(struct group_txn *t, unsigned partition, const struct step_reply *reply)
{
	const struct step_result *r = reply->results, *end = r + reply->result_count;
	bool failed = reply->status == STEP_STATUS_FAILED;

	for (struct log_entry *e = t->entries + t->settled; e < t->entries + t->count; e++) {
		if (failed && (int)e->s.index >= reply->error.statement)
			break;
		partition_set_remove(&e->unrun, partition);
		if (failed || e->reporter != partition || !e->s.wants_result)
			continue;
		if (r == end || r->index != e->s.index)
			return false;
		take_result(t, e, *r++);
	}
	if (!failed) {
		partition_set_add(&t->locked, partition);
		partition_set_add(&t->replayed, partition);
		partition_set_remove(&t->behind, partition);
	}
	return true;
}

void txn_count(struct group_txn *t, size_t count)
{
	struct counter_values *c = &t->op.running;
	const struct log_entry *previous = NULL;
	unsigned last_piece = 0;
	bool is_dml = false;

	for (; t->op.counted < count; t->op.counted++) {
		const struct log_entry *e = &t->entries[t->op.counted];

		if (previous == NULL || previous->is_control || previous->s.index != e->s.index) {
			c->changes = e->is_dml ? 0 : c->changes;
			is_dml = e->is_dml;
			last_piece = 0;
		}
		c->changes += e->result.changes;
		c->total_changes += e->result.total_changes;
		if (e->has_inserted && e->s.piece >= last_piece) {
			c->last_rowid = e->result.last_rowid;
			last_piece = e->s.piece;
		}
		if (t->op.kind == TXN_OP_WRITE && !e->s.is_trusted)
			activity_note(t->op.request->activity,
				      (struct statement_cost){e->s.index, .rows = is_dml ? (uint64_t)c->changes : 0});
		previous = e;
	}
}
