/*
 * address_health.h - decides from probes of /ready whether a late request should leave its address. Pure.
 *
 * A late response alone says nothing, because the query may be slow. An address is left only for another one that was
 * probed later and has still been ready first. So requests stay while the whole cluster is far away or has no master.
 */
#ifndef GRIZZLY_COMMON_CLIENT_ADDRESS_HEALTH_H
#define GRIZZLY_COMMON_CLIENT_ADDRESS_HEALTH_H

#include <stdbool.h>
#include <stdint.h>

#define HEALTH_LATE_MS     200  /* the address of a request that has received nothing for so long is probed */
#define HEALTH_INTERVAL_MS 100  /* between the end of a probe and the next */
#define HEALTH_GRACE_MS    250  /* the head start of that address; it doubles with each try of the request */
#define HEALTH_SILENT_MS   1500 /* a request that cannot be repeated fails after so long without any response */
#define HEALTH_MEMORY_MS   1000 /* the results of older probes are forgotten */

/* Zeroed: nothing is known. */
struct address_health {
	bool is_probing;
	uint64_t sent_ms, ended_ms; /* of the last probe */
	/* When these probes were sent; 0: there is no such probe. */
	uint64_t ready_ms;   /* the last one that has ended, if it found the node ready */
	uint64_t unready_ms; /* the first one since the node was ready */
	uint64_t silent_ms;  /* the first one since the node responded */
};

/* Returns true if a probe is due. Its end must then be reported, with status 0 if there was no response. */
bool address_health_begin_probe(struct address_health *h, uint64_t now_ms);
void address_health_end_probe(struct address_health *h, int status, uint64_t now_ms);

/* Whether the other addresses should be probed for a request in that try, which counts from 1. */
bool address_health_is_suspect(const struct address_health *h, unsigned tries, uint64_t now_ms);
bool address_health_is_worse(const struct address_health *h, const struct address_health *other, unsigned tries);
/* Whether to give up a request that cannot simply be repeated. heard_ms: when it began, or last received a byte.
 * A node that is cut off still reports an error by itself, unless it was in the middle of passing on a response. */
bool address_health_is_lost(const struct address_health *h, bool has_head, uint64_t heard_ms, uint64_t now_ms);

#endif
