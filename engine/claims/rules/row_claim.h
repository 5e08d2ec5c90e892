/*
 * row_claim.h - a claim: some columns of those rows of a table whose values lie in given ranges.
 *
 * A read conflicts with a write or an intent if they share a column, unless some column has disjoint ranges in them.
 * Two writes conflict if they update or delete one row, and so does a lock with the locks and writes of its rows.
 * Every approximation here may add a conflict, but never hides one. Pure.
 */
#ifndef GRIZZLY_ENGINE_CLAIMS_RULES_ROW_CLAIM_H
#define GRIZZLY_ENGINE_CLAIMS_RULES_ROW_CLAIM_H

#include "common/base/buf.h"
#include "engine/claims/rules/value_range.h"

/* A set of columns has a bit for each. These three follow those of a table's first columns. */
enum {
	COLUMN_OTHERS = 61, /* all later columns; they have no range */
	COLUMN_ROWID,       /* unless the rowid is a column */
	COLUMN_EXISTENCE,   /* every read has it, and INSERT and DELETE write it */
};

#define COLUMN_BIT(column) ((uint64_t)1 << (column))
#define ALL_COLUMNS        UINT64_MAX

/* Every transaction reads this table, so a write to it claims everything. */
#define SCHEMA_TABLE 0
/* A write to this table stands for unknown rows, so it waits for all locks. */
#define ANY_TABLE 1
/* Transactions that may change the schema after they have read it claim this table, to wait for each other. */
#define MIGRATION_TABLE 2

#define CLAIM_SET_EXACT_MAX 512
#define CLAIM_SET_LARGE_MAX 2048

enum row_claim_kind {
	CLAIM_READ,
	CLAIM_WRITE,
	CLAIM_INTENT,        /* a write that has followed such a read before */
	CLAIM_GUESS,         /* a write that may follow a read of which too little is known */
	CLAIM_LOCK,          /* FOR UPDATE */
	CLAIM_ADVISORY_LOCK, /* conflicts only with locks */
};

/* At READ COMMITTED, the read by which a constraint looks up one key. It excludes the writes of that key like a lock. */
enum key_check {
	KEY_CHECK_NONE,
	KEY_CHECK_ROWS,      /* for a duplicate, or for the children of a deleted parent */
	KEY_CHECK_EXISTING,  /* for a parent, or for a child that violates its key, so new rows do not matter */
	KEY_CHECK_DEFERRED,  /* for children by a deferred foreign key, so only commits of new ones matter */
	KEY_CHECK_DUPLICATE, /* for a duplicate that exists, so new rows do not matter; even a range excludes writes */
};

/* The part of a claim that does not depend on values. */
struct claim_shape {
	uint64_t table; /* the hash of its name */
	uint64_t columns;
	uint64_t ranged; /* the columns that have a range */
	uint64_t pinned; /* those whose range is one value; a whole row lists only its keys, which saves indexing */
	enum row_claim_kind kind;
	/* An intent for rows that do not match yet. Their other values are unknown, so it would conflict with all reads
	 * by another key. It is limited to the reads that have ranges for the same columns. */
	bool is_phantom;
	bool ignores_locks : 1; /* a write of new rows, or of rows that have key claims too */
	bool has_old_rows : 1;  /* it may be the latter */
	bool takes_row : 1;     /* an UPDATE or DELETE, for which other such writes of the row wait */
	uint8_t key_check;      /* an enum key_check */
	bool is_transient;      /* its statement waits for it, but does not keep it */
};

struct row_claim {
	struct claim_shape shape;
	uint64_t form;               /* the key of intents.h; 0: nothing is learned about its statement */
	uint64_t key;                /* of a write, a duplicate or one row's lock: the columns that identify the row */
	uint64_t unsettled;          /* of a write: the columns to which a replay may give other values */
	bool no_wait;                /* of a lock: its request is refused instead of waiting */
	bool removes_key;            /* of a lock: its row is deleted, or may lose a unique key */
	bool is_unchanged;           /* of a write: it may have left a row as it was */
	struct value_range ranges[]; /* in the order of their columns */
};

/* Room for any claim. */
union claim_buffer {
	struct row_claim claim;
	char room[sizeof(struct row_claim) + COLUMN_EXISTENCE * sizeof(struct value_range)];
};

/* Removes the lowest column from a set that is not empty, and returns it. */
static inline int columns_take(uint64_t *columns)
{
	const int column = __builtin_ctzll(*columns);

	*columns &= *columns - 1;
	return column;
}

static inline bool claim_is_lock(const struct claim_shape *shape)
{
	return shape->kind >= CLAIM_LOCK;
}

static inline bool claims_are_writes(const struct claim_shape *a, const struct claim_shape *b)
{
	return a->kind == CLAIM_WRITE && b->kind == CLAIM_WRITE;
}

/* The columns whose ranges can tell c from a claim of that shape. Two writes may see different versions of a row. */
static inline uint64_t claim_compared_columns(const struct row_claim *c, const struct claim_shape *other)
{
	return claims_are_writes(&c->shape, other) ? c->key : ALL_COLUMNS;
}

struct row_claim *row_claim_init(union claim_buffer *b, enum row_claim_kind kind, uint64_t table, uint64_t columns);
/* Copies a claim, with the ranges of the given columns only. */
struct row_claim *row_claim_copy(union claim_buffer *b, const struct row_claim *from, uint64_t ranged);
/* The key claim of a write has no columns, so it conflicts with no read. It stays exact when the write is widened,
 * because nobody can pass a lock after a false conflict. */
struct row_claim *row_claim_key_of(union claim_buffer *b, const struct row_claim *write);
/* c is in a buffer. False: no row can match any more. */
bool row_claim_narrow(struct row_claim *c, int column, const struct value_range *range);

uint64_t row_claim_hash(const struct row_claim *c);
size_t row_claim_size(const struct row_claim *c);
const struct value_range *row_claim_range(const struct row_claim *c, int column); /* it must have one */

bool claim_shapes_equal(const struct claim_shape *a, const struct claim_shape *b);
bool claim_shapes_conflict(const struct claim_shape *a, const struct claim_shape *b); /* for some values */
/* Whether a conflict between them cannot be passed. That of a key check can, if either claim is an approximation. */
bool claim_shapes_exclude(const struct claim_shape *a, const struct claim_shape *b);
bool row_claims_overlap(const struct row_claim *a, const struct row_claim *b, uint64_t columns); /* in those ranges */
bool row_claims_conflict(const struct row_claim *a, const struct row_claim *b);

/* The first key that an INSERT has reserved. */
struct generated_key {
	uint64_t table; /* 0: there is none */
	int column;
	int64_t rowid;
	bool has_higher_row; /* already, because a client's replay has brought the key */
};

/* The claims of a statement or a commit. All zero: empty. The owner frees `bytes`. */
struct claim_set {
	struct buf bytes;
	size_t count;
	size_t merged_from;    /* the offset behind the exact claims */
	bool is_large;         /* CLAIM_SET_LARGE_MAX applies, also after claim_set_clear() */
	uint64_t polled_table; /* SKIP LOCKED has found no row in it, which any newer write outdates; 0: none */
	struct generated_key key;
};

static inline bool claim_set_is_full(const struct claim_set *set)
{
	return set->count >= (set->is_large ? CLAIM_SET_LARGE_MAX : CLAIM_SET_EXACT_MAX);
}

/* Once the set is full, similar claims merge into one with wider ranges. If memory is short, c is dropped. */
void claim_set_add(struct claim_set *set, const struct row_claim *c);
/* These two never merge claims. */
void claim_set_add_exact(struct claim_set *set, const struct row_claim *c);
void claim_set_add_all(struct claim_set *set, const struct claim_set *other);
void claim_set_clear(struct claim_set *set);
/* Returns the claim after `previous`, or the first after NULL. NULL: there is none. */
struct row_claim *claim_set_next(const struct claim_set *set, const struct row_claim *previous);
struct row_claim *claim_set_at(const struct claim_set *set, size_t offset); /* an earlier length of its bytes */

#endif
