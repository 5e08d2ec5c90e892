/*
 * txn_entry.h - one statement of a transaction's log (txn_log.h), with all that its replay needs.
 *
 * An import logs millions of statements, so an entry packs its values, and may share its SQL with an earlier one.
 */
#ifndef GRIZZLY_ENGINE_TRANSACTION_TXN_ENTRY_H
#define GRIZZLY_ENGINE_TRANSACTION_TXN_ENTRY_H

#include "engine/transaction/read_proof.h"

enum savepoint_use {
	SAVEPOINT_NONE,
	SAVEPOINT_OPENS,
	SAVEPOINT_ROLLS_BACK,
	SAVEPOINT_RELEASES,
};

struct txn_entry {
	struct txn_entry *next, *next_effect, *previous_effect;
	struct query_statement statement; /* without its parameters */
	struct read_set *proof;           /* owned; may be NULL */
	struct remote_reads *remote;      /* held; may be NULL */
	uint64_t shown;
	uint32_t packed_len;
	uint32_t depth;    /* of savepoints after it, with that of BEGIN */
	uint8_t savepoint; /* an enum savepoint_use */
	bool wants_rows, hashes_rows, is_restricted;
	bool follows_clock;          /* a replay on newer data gives it the current time */
	bool is_empty;               /* see read_committed.h; it has only its struct counter_values packed */
	bool uses_shared_savepoint;  /* see shared_savepoint.h */
	bool opens_shared_savepoint; /* counts only if it uses one */
	uint8_t packed[];
};

/* Copies a statement that has run, and call_bytes of its calls. `earlier` must outlive the entry, and may be NULL.
 * NULL: out of memory. */
struct txn_entry *txn_entry_create(const struct execution *x, size_t call_bytes, const struct txn_entry *earlier);
void txn_entry_free(struct txn_entry *e); /* NULL is fine */
size_t txn_entry_bytes(const struct txn_entry *e);

/* EXECUTION_FAILED: its result differs.
 * is_now: it gets the current time instead of its own. */
enum execution_end txn_entry_replay(const struct txn_entry *e, const struct executor *on, bool is_now,
				    struct query_error *error);

#endif
