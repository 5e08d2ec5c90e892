/*
 * transfers.h - transactions that span requests: master/writer/writer_txn.c and gateway/hrana/streams.c re-created,
 * around the real master/writer/write_lock.c.
 *
 * In schedules from SIM_TRANSFER_SEEDS to SIM_DAMAGE_SEEDS, each record holds the balances of a small bank. A transfer
 * takes the write lock, reads two balances at the tip in a request each, and commits what it has computed from them.
 * Single writes move money between the last two accounts. A lost update changes the sum.
 */
#ifndef GRIZZLY_TESTS_SIM_TRANSFERS_H
#define GRIZZLY_TESTS_SIM_TRANSFERS_H

#include "master/writer/write_lock.h"

#define SIM_TRANSFER_SEEDS 1000000000000000000u

struct client;
struct job;
struct node;
struct world;

/* A client's. */
struct transfer {
	bool is_wanted; /* its write is a transfer */
	unsigned reads; /* done */
	unsigned accounts[2];
	uint8_t balances[2];
	uint64_t term; /* of its baton; 0: it has not begun */
	bool waits;    /* for the turn */
};

/* A master's; all zero at first. */
struct bank {
	struct write_lock lock;
	const struct transfer *committing; /* with the next record; NULL: none is */
};

void transfers_draw(struct world *w, struct client *client); /* with each new operation */
void transfers_on_request(struct node *n, const struct job *job);

/* Ends the turn if that is due. True: single writes must wait for it. */
bool transfers_judge(struct node *n);

/* The value of the next record of clients' writes. */
uint64_t transfers_next_value(struct node *n);

#endif
