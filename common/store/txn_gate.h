/*
 * txn_gate.h - lets the writer commit a record at a moment when no transaction has an older snapshot.
 *
 * A transaction or a group's read enters the gate if it keeps a snapshot between requests. The writer closes the gate
 * only while it is empty, and the gate opens when the record is visible. Meanwhile txn_gate_enter() blocks, for at most
 * TXN_GATE_WAIT_MS from the closing. Any thread.
 */
#ifndef GRIZZLY_COMMON_STORE_TXN_GATE_H
#define GRIZZLY_COMMON_STORE_TXN_GATE_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#define TXN_GATE_WAIT_MS 250

struct store;

/* All zero at first. */
struct txn_gate {
	atomic_uint inside;
	_Atomic uint64_t opens_lsn, opens_ms;
};

void txn_gate_enter(struct store *s); /* before the snapshot is taken */
void txn_gate_leave(struct store *s);

bool txn_gate_close(struct store *s);                 /* false: somebody is inside, and the gate stays open */
void txn_gate_open_at(struct store *s, uint64_t lsn); /* when that LSN is visible */

#endif
