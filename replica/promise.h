/*
 * promise.h - when a node of a cluster over several hosts may promise a term, and become its master.
 *
 * The replica's half of the lease (master/replication/lease.h). A node is bound, and refuses newer terms, for the
 * patience after each clock of its master. It is also bound after its start, because it has forgotten the clocks that
 * it echoed.
 *
 * If the master distrusts clocks, only a part of the patience is firm. The rest spares a busy master an election, and
 * ends when the master's host turns out to be lost.
 *
 * A pure core. Times are this node's clock_boot_us().
 */
#ifndef GRIZZLY_REPLICA_PROMISE_H
#define GRIZZLY_REPLICA_PROMISE_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/err.h"
#include "common/config/floor.h"
#include "common/wire/wire.h"

struct promise {
	uint64_t term;
	uint64_t patience_us;
	uint64_t round_trip_us; /* to the farthest host; the owner sets it */
	uint64_t firm_us;       /* the part of the patience that the echo of the last clock promises */
	uint64_t bound_until_us, firm_until_us;
};

/* The process starts, with term in its promise file. */
void promise_init(struct promise *p, uint64_t term, uint64_t patience_ms, uint64_t now_us);
/* The master of term has sent clock_us. Returns the clock to echo; 0: the node is not bound by it. */
uint64_t promise_on_clock(struct promise *p, uint64_t term, uint64_t clock_us, bool distrusts_clocks, uint64_t now_us);
/* For how long the host of a late master gets to accept a connection. 0: its loss would not free the node sooner. */
uint64_t promise_probe_us(const struct promise *p, uint64_t now_us);
void promise_on_host_lost(struct promise *p);                        /* only the firm part still binds the node */
uint64_t promise_bound_ms(const struct promise *p, uint64_t now_us); /* for how much longer; 0: it is not bound */

/* Whether SET_TERM may be carried out. DB_BUSY: the node is bound. */
enum db_err promise_check_term(const struct promise *p, uint64_t term, const struct wire_ask *ask, uint64_t now_us,
			       struct errmsg *em);
/* The node promises term, for SET_TERM or a HELLO. Another term than before unbinds it, except its first: a new node
 * can become a voter before the first clock arrives, and must not help to depose its master meanwhile. */
void promise_set_term(struct promise *p, uint64_t term);
/* The node becomes master. A master is not bound: it ends its own lease when it promises. */
void promise_on_promoted(struct promise *p);

/* Whether PROMOTE may be carried out. answered_term: of the last SET_TERM that this process accepted, 0 after a
 * promotion. log_term: of the last record. A late PROMOTE must not revive a master whose end has released the replicas.
 * DB_INVALID. */
enum db_err promise_check_promotion(uint64_t term, uint64_t answered_term, uint64_t log_term, struct errmsg *em);

/* A master whose members are older than committed ones was deposed, or has elected itself from an old disk. Its HELLO
 * and its clocks are dropped, whatever their term; so is its supervisor's SET_TERM. master_version 0: not known. */
bool promise_is_outdated_master(uint64_t master_version, uint64_t committed_version);

/* Whether a node may start with what its files hold. A store that is being rebuilt may be short, if the promise has
 * survived. DB_STALE_TERM: the node has forgotten something. */
enum db_err promise_check_floor(const struct floor *floor, const struct floor *held, bool rebuilding,
				struct errmsg *em);

#endif
