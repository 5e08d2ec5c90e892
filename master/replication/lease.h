/*
 * lease.h - until when a master knows that it has no successor.
 *
 * The master sends its clock to every replica, and a replica echoes it unless it has promised a newer term. Every
 * election needs a node of every majority. So no election has ended before the sending time that a majority has echoed.
 * By default, the master relies on that time alone, which holds even if a clock stands still.
 *
 * A replica also refuses newer terms for the patience that its echo names (replica/promise.h), counted from a moment
 * after the sending. With trust_clocks, the master relies on nine tenths of it, because clocks run at different rates.
 *
 * While the members name no hosts the lease never ends: the one supervisor ends a master before it elects another.
 *
 * A pure core. Times are the master's clock_boot_us(), nodes are seats of the members.
 */
#ifndef GRIZZLY_MASTER_REPLICATION_LEASE_H
#define GRIZZLY_MASTER_REPLICATION_LEASE_H

#include <stdbool.h>
#include <stdint.h>

#include "common/config/members.h"

#define LEASE_FOREVER UINT64_MAX

struct lease {
	unsigned self;
	uint64_t patience_us;
	bool trusts_clocks;                /* the setting */
	uint64_t used_us;                  /* when a request last waited for the lease, or the members changed */
	uint32_t sets[2];                  /* the old and the new voters */
	uint32_t generations[MEMBERS_MAX]; /* of the nodes that the times are about */
	uint64_t echoed_us[MEMBERS_MAX];   /* the newest sending time that each has echoed; 0: none */
	uint64_t kept_us[MEMBERS_MAX];     /* until when each refuses newer terms, less the margin */
	uint64_t answered_us[MEMBERS_MAX]; /* when each last answered, or became a voter */
};

/* A term begins. patience_ms: config_patience_ms(). lease_set_members() is due next. */
void lease_init(struct lease *l, unsigned self, uint64_t patience_ms, bool trusts_clocks);
void lease_set_members(struct lease *l, const struct members *members, uint64_t now_us);

/* How often clocks are sent. */
uint64_t lease_interval_us(uint64_t patience_ms);
/* Until the next one: twice that interval once no request has waited for the lease for some seconds. */
uint64_t lease_pause_us(const struct lease *l, uint64_t now_us);
void lease_on_request(struct lease *l, uint64_t now_us);
/* The clock to send now. It is 0, which binds no replica, while no majority has answered for the patience: a master
 * that hears nothing must not keep the others from electing. */
uint64_t lease_clock(const struct lease *l, uint64_t now_us);
/* A node whose promised term is the master's has echoed clock_us, which may be 0. The caller has checked that the
 * members have this node's number in its seat. patience_ms is the node's own. If that is the shorter one, the master
 * relies on no more. */
void lease_on_echo(struct lease *l, unsigned node, uint64_t clock_us, uint64_t patience_ms, uint64_t now_us);

/* No later master exists before this time. A ready master may answer a request that arrived strictly before it. */
uint64_t lease_until_us(const struct lease *l);
/* The same if clocks keep their rates, also without trust_clocks. The age of a replica's data rests on clocks anyway. */
uint64_t lease_trusted_until_us(const struct lease *l);
/* For how much longer a majority keeps to this master, also without trust_clocks; at most the patience. */
uint64_t lease_left_ms(const struct lease *l, uint64_t now_us);
/* The voters (bit n: seat n) that have echoed the newest clock that a majority has echoed. */
uint32_t lease_confirmers(const struct lease *l);

#endif
