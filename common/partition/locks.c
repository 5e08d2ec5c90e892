/* locks.c - see locks.h. */
#include "common/partition/locks.h"

#include <assert.h>
#include <limits.h>

#include "common/sql/cursor.h"

/* A key whose hash equals one of these is only locked more widely than it needs. */
#define KEY_ALL      ((uint64_t)INT64_MIN)
#define KEY_ORDINARY (KEY_ALL + 1)

#define HOLDER "SELECT t.time_us, t.id, router, decider, began_us, prepared FROM main._grizzly_transactions t"

enum which {
	ALL_HOLDERS,
	HOLDER_OF,
	FACTS,
	BODY,
	RESULTS,
	KEYS,
	LOCK,
	UNLOCK,
	HOLD,
	DROP,
	END,
	STAMP,
	CLOCK,
	MARK,
	PRUNE,
	COUNT
};

static const char *const statement_sql[COUNT] = {
    [ALL_HOLDERS] = HOLDER,
    [HOLDER_OF] = HOLDER ", main._grizzly_locks l WHERE l.key = ?1 AND t.id = l.id",
    [FACTS] = "SELECT (SELECT prepared FROM main._grizzly_transactions WHERE id = ?2), "
	      "(SELECT stamp FROM main._grizzly_outcomes WHERE time_us = ?1 AND id = ?2), "
	      "clock, (SELECT time_us FROM main._grizzly_horizon) FROM main._grizzly_group",
    [BODY] = "SELECT body FROM main._grizzly_transactions WHERE id = ?2",
    [RESULTS] = "SELECT results FROM main._grizzly_outcomes WHERE time_us = ?1 AND id = ?2",
    [KEYS] = "SELECT keys FROM main._grizzly_transactions WHERE id = ?2",
    [LOCK] = "INSERT OR IGNORE INTO main._grizzly_locks VALUES (?1, ?2)",
    [UNLOCK] = "DELETE FROM main._grizzly_locks WHERE key = ?1",
    [HOLD] = "INSERT INTO main._grizzly_transactions VALUES (?2, ?1, ?3, ?4, ?5, ?6, ?7, ?8) "
	     "ON CONFLICT DO UPDATE SET decider = ?4, prepared = ?6, keys = ?7, body = ?8",
    [DROP] = "DELETE FROM main._grizzly_transactions WHERE id = ?2",
    [END] = "INSERT INTO main._grizzly_outcomes VALUES (?1, ?2, ?3, ?4, ?5)",
    [STAMP] = "UPDATE main._grizzly_outcomes SET stamp = ?3 WHERE time_us = ?1 AND id = ?2",
    [CLOCK] = "UPDATE main._grizzly_group SET clock = ?1 WHERE clock < ?1",
    [MARK] = "INSERT INTO main._grizzly_marks VALUES (?1, ?2, ?3) ON CONFLICT DO UPDATE SET lsn = ?3 WHERE lsn < ?3",
    [PRUNE] = "DELETE FROM main._grizzly_marks WHERE number = ?1 AND generation < ?2",
};

static_assert(COUNT <= sizeof(((struct locks *)NULL)->statements) / sizeof(sqlite3_stmt *), "too many statements");

/* ---- statements */

void locks_fini(struct locks *l)
{
	for (enum which which = 0; which < COUNT; which++) {
		sqlite3_finalize(l->statements[which]); /* repeats an old step's error */
		l->statements[which] = NULL;
	}
}

/* The first parameters of a statement. */
#define NUMBERS(...) (const uint64_t[]){__VA_ARGS__}, sizeof((const uint64_t[]){__VA_ARGS__}) / sizeof(uint64_t)

static struct sql_cursor open_with(struct locks *l, enum which which, const uint64_t *numbers, size_t count)
{
	struct sql_cursor q = sql_open_cached(l->db, &l->statements[which], statement_sql[which]);

	for (size_t i = 0; i < count; i++)
		sql_bind_int(&q, (int64_t)numbers[i]);
	return q;
}

static int run(struct locks *l, enum which which, const uint64_t *numbers, size_t count)
{
	struct sql_cursor q = open_with(l, which, numbers, count);

	return sql_run(&q);
}

static int read_blob(struct locks *l, enum which which, struct txn_id id, struct buf *out, bool *has_any)
{
	struct sql_cursor q = open_with(l, which, NUMBERS(id.time_us, id.random));

	*has_any = sql_next(&q) && sqlite3_column_type(q.stmt, 0) != SQLITE_NULL;
	if (*has_any) {
		const void *blob = sqlite3_column_blob(q.stmt, 0);

		buf_put(out, blob, blob != NULL ? (size_t)sqlite3_column_bytes(q.stmt, 0) : 0);
	}
	return sql_close(&q) == SQLITE_OK && out->failed ? SQLITE_NOMEM : q.rc;
}

/* ---- reading */

struct visitor {
	bool (*visit)(void *arg, const struct lock_holder *holder);
	void *arg;
	bool has_stopped;
};

static int visit_rows(struct sql_cursor q, struct visitor *v)
{
	while (!v->has_stopped && sql_next(&q)) {
		const struct lock_holder holder = {{sql_int(&q, 0), sql_int(&q, 1)},
						   (unsigned)sql_int(&q, 2),
						   (unsigned)sql_int(&q, 3),
						   sql_int(&q, 4),
						   sql_int(&q, 5)};

		v->has_stopped = !v->visit(v->arg, &holder);
	}
	return sql_close(&q);
}

int locks_each_conflict(struct locks *l, const struct partition_claim *claim,
			bool (*visit)(void *arg, const struct lock_holder *holder), void *arg)
{
	struct visitor v = {visit, arg, false};
	struct sql_cursor all = open_with(l, ALL_HOLDERS, NULL, 0);

	if (claim->all)
		return visit_rows(all, &v);
	if (!sql_next(&all))
		return sql_close(&all);
	all.rc = visit_rows(open_with(l, HOLDER_OF, NUMBERS(KEY_ALL)), &v); /* `all` keeps the snapshot */
	if (all.rc == SQLITE_OK && claim->ordinary)
		all.rc = visit_rows(open_with(l, HOLDER_OF, NUMBERS(KEY_ORDINARY)), &v);
	for (size_t i = 0; i < claim->count && all.rc == SQLITE_OK && !v.has_stopped; i++)
		all.rc = visit_rows(open_with(l, HOLDER_OF, NUMBERS(claim->keys[i])), &v);
	return sql_close(&all);
}

struct search {
	const struct txn_id *own;
	struct lock_holder *holder;
	bool found;
};

static bool take_other(void *arg, const struct lock_holder *holder)
{
	struct search *s = arg;

	*s->holder = *holder;
	s->found = s->own == NULL || s->own->random != holder->id.random;
	return !s->found;
}

int locks_find_conflict(struct locks *l, const struct partition_claim *claim, const struct txn_id *own,
			struct lock_holder *holder, bool *found)
{
	struct search s = {own, holder, false};
	int rc = locks_each_conflict(l, claim, take_other, &s);

	*found = s.found;
	return rc;
}

enum query_code locks_refuse(struct query_error *error)
{
	query_error_set(error, QUERY_CONFLICT, "a transaction over several partitions has locked one of the keys");
	error->reason = QUERY_REASON_LOCKED;
	return error->code;
}

int locks_read_facts(struct locks *l, struct txn_id id, struct txn_facts *facts)
{
	struct sql_cursor q = open_with(l, FACTS, NUMBERS(id.time_us, id.random));

	if (!sql_next(&q))
		return sql_close(&q) == SQLITE_OK ? SQLITE_CORRUPT : q.rc;
	*facts = (struct txn_facts){.clock = sql_int(&q, 2), .horizon_us = sql_int(&q, 3)};
	if (sqlite3_column_type(q.stmt, 0) != SQLITE_NULL) {
		facts->stored = sql_int(&q, 0) != 0 ? STORED_PREPARED : STORED_OPEN;
	} else if (sqlite3_column_type(q.stmt, 1) != SQLITE_NULL) {
		facts->stamp = sql_int(&q, 1);
		facts->stored = facts->stamp != 0 ? STORED_COMMITTED : STORED_ABORTED;
	}
	return sql_close(&q);
}

int locks_read_body(struct locks *l, struct txn_id id, struct buf *out)
{
	int limit =
	    sqlite3_limit(l->db, SQLITE_LIMIT_LENGTH, INT_MAX); /* A step may be larger than a client's value. */
	int rc = read_blob(l, BODY, id, out, &(bool){false});

	sqlite3_limit(l->db, SQLITE_LIMIT_LENGTH, limit);
	return rc;
}

int locks_read_results(struct locks *l, struct txn_id id, struct buf *out, bool *has_any)
{
	return read_blob(l, RESULTS, id, out, has_any);
}

/* ---- writing */

/* Appends the key to `keys` unless the transaction has it already. */
static int take_key(struct locks *l, uint64_t key, struct txn_id id, struct buf *keys)
{
	int rc = run(l, LOCK, NUMBERS(key, id.random));

	if (rc == SQLITE_OK && sqlite3_changes(l->db) > 0)
		buf_put_u64le(keys, key);
	return keys->failed ? SQLITE_NOMEM : rc;
}

static int hold(struct locks *l, const struct lock_holder *h, const struct buf *keys, const void *body, size_t len)
{
	int limit = sqlite3_limit(l->db, SQLITE_LIMIT_LENGTH, INT_MAX); /* as in locks_read_body() */
	struct sql_cursor q =
	    open_with(l, HOLD, NUMBERS(h->id.time_us, h->id.random, h->router, h->decider, h->began_us, h->prepared));

	sql_bind_blob(&q, keys->len > 0 ? keys->data : (const void *)"", keys->len);
	sql_bind_blob(&q, h->prepared != 0 ? body : NULL, len);
	sql_run(&q);
	sqlite3_limit(l->db, SQLITE_LIMIT_LENGTH, limit);
	return q.rc;
}

int locks_take(struct locks *l, const struct lock_holder *holder, const struct partition_claim *claim, const void *body,
	       size_t len)
{
	struct buf keys = {0};
	bool is_known;
	int rc = read_blob(l, KEYS, holder->id, &keys, &is_known);
	size_t had = keys.len;

	if (rc == SQLITE_OK && (claim->all || claim->ordinary))
		rc = take_key(l, claim->all ? KEY_ALL : KEY_ORDINARY, holder->id, &keys);
	for (size_t i = 0; i < claim->count && rc == SQLITE_OK; i++)
		rc = take_key(l, claim->keys[i], holder->id, &keys);
	if (rc == SQLITE_OK && (!is_known || keys.len > had || holder->prepared != 0))
		rc = hold(l, holder, &keys, body, len);
	buf_fini(&keys);
	return rc;
}

int locks_release(struct locks *l, struct txn_id id)
{
	struct buf keys = {0};
	int rc = read_blob(l, KEYS, id, &keys, &(bool){false});

	for (size_t at = 0; at + sizeof(uint64_t) <= keys.len && rc == SQLITE_OK; at += sizeof(uint64_t))
		rc = run(l, UNLOCK, NUMBERS(load_u64le(keys.data + at)));
	buf_fini(&keys);
	return rc == SQLITE_OK ? run(l, DROP, NUMBERS(id.time_us, id.random)) : rc;
}

int locks_store_outcome(struct locks *l, struct txn_id id, uint64_t stamp, struct partition_set participants,
			const struct buf *results)
{
	const void *bytes = results == NULL ? NULL : results->len > 0 ? results->data : (const void *)"";
	struct sql_cursor q =
	    open_with(l, END, NUMBERS(id.time_us, id.random, stamp, participants.bits[0] | participants.bits[1]));

	sql_bind_blob(&q, bytes, results != NULL ? results->len : 0);
	return sql_run(&q);
}

int locks_correct_stamp(struct locks *l, struct txn_id id, uint64_t stamp)
{
	return run(l, STAMP, NUMBERS(id.time_us, id.random, stamp));
}

int locks_raise_clock(struct locks *l, uint64_t to)
{
	return run(l, CLOCK, NUMBERS(to));
}

int locks_raise_mark(struct locks *l, unsigned partition, struct mark to, bool is_verified)
{
	int rc = run(l, MARK, NUMBERS(partition, to.generation, to.lsn));

	return rc == SQLITE_OK && is_verified ? run(l, PRUNE, NUMBERS(partition, to.generation)) : rc;
}
