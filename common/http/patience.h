/*
 * patience.h - learns after how long clients close their connection instead of waiting for the response.
 *
 * Most clients have a timeout that they do not tell the server. It shows when several of them leave, one after another.
 * Once requests are refused in time nobody leaves any more, so the learned time holds for PATIENCE_HOLD_MS and then
 * grows. If the clients still have their timeout, they leave again while the queue is only a little too long.
 *
 * A pure core: no clock and no lock. `client` is a hash of token and address.
 */
#ifndef GRIZZLY_COMMON_HTTP_PATIENCE_H
#define GRIZZLY_COMMON_HTTP_PATIENCE_H

#include <stdint.h>

#define PATIENCE_MIN_MS    100 /* shorter waits say nothing, and need not be noted */
#define PATIENCE_HOLD_MS   30000
#define PATIENCE_FORGET_MS 60000
#define PATIENCE_SETS      256
#define PATIENCE_WAYS      8

struct patience_entry {
	uint64_t client;
	uint64_t waited_ms; /* a moving average */
	uint64_t left_ms;   /* the last departure that was counted; 0: the entry is free */
	unsigned evidence;  /* departures, less the responses for which a client waited longer */
};

/* All zero at first. A full set drops its oldest entry. */
struct patience {
	struct patience_entry sets[PATIENCE_SETS][PATIENCE_WAYS];
};

void patience_note_departure(struct patience *p, uint64_t client, uint64_t waited_ms, uint64_t now_ms);
void patience_note_response(struct patience *p, uint64_t client, uint64_t waited_ms, uint64_t now_ms);
/* How long the client will probably wait; 0: until it has its response. */
uint64_t patience_ms(struct patience *p, uint64_t client, uint64_t now_ms);

#endif
