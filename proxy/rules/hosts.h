/*
 * hosts.h - which host gets the requests, when to probe each host, and when to abandon a request. Pure.
 *
 * The proxy stays with a master for as long as that is ready. It compares terms only to choose between several masters,
 * because a restore can lower the term, and the URLs may name different partitions of a group.
 */
#ifndef GRIZZLY_PROXY_RULES_HOSTS_H
#define GRIZZLY_PROXY_RULES_HOSTS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define HOSTS_MAX 64
#define HOST_NONE (-1)

/* The result of a probe, which is a request for /ready. */
enum host_state {
	HOST_UNKNOWN,
	HOST_UNREACHABLE,
	HOST_MISMATCHED, /* a certificate was refused, or the server is not Grizzly */
	HOST_UNREADY,
	HOST_REPLICA,
	HOST_MASTER,
};

struct host {
	enum host_state state;
	uint64_t term;
	uint64_t master_term;     /* the last one in which it was seen as the master */
	uint64_t promoted_ms;     /* when that term was first seen; 0: by the first probe */
	uint64_t probed_ms;       /* when the last probe was sent */
	uint64_t silent_since_ms; /* when the first probe without a response was sent; 0: it has responded */
	unsigned mismatches;      /* in a row */
	bool is_probing;
	bool is_suspect;     /* a request has failed there, and no later probe has ended */
	bool probe_is_stale; /* the running probe was sent before that failure */
};

struct hosts {
	struct host list[HOSTS_MAX];
	int count;
	int chosen;          /* HOST_NONE: no host is ready */
	uint64_t generation; /* grows whenever another host or term is chosen, so transactions may be lost */
	int last_chosen;     /* of that generation */
	uint64_t term, chosen_ms;
	uint64_t lost_ms; /* since when no host is chosen */
	bool has_responded;
};

/* The proxy's traffic decides how often it probes the hosts. */
enum traffic { TRAFFIC_NONE, TRAFFIC_FLOWS, TRAFFIC_WAITS };

void hosts_init(struct hosts *h, int count, uint64_t now_ms);

bool hosts_probe_is_due(const struct hosts *h, int host, enum traffic traffic, uint64_t now_ms);
void hosts_probe_sent(struct hosts *h, int host, uint64_t now_ms);
void hosts_probe_ended(struct hosts *h, int host, enum host_state state, uint64_t term, uint64_t now_ms);
/* A request has failed there. The host gets no others until a new probe has ended. */
void hosts_suspect(struct hosts *h, int host);

/* Updates h->chosen. Returns whether a new generation has begun. */
bool hosts_choose(struct hosts *h, uint64_t now_ms);
/* The host for a request, or HOST_NONE if it must wait. */
int hosts_target(const struct hosts *h);
/* The same for a request that a node may serve without a master, such as GET /status. */
int hosts_last_resort(const struct hosts *h, uint64_t now_ms);

/* Whether no host is chosen, although each has had its first probe. */
bool hosts_are_down(const struct hosts *h);
/* Whether waiting is useless, because every URL or certificate is wrong. */
bool hosts_are_mismatched(const struct hosts *h);

/* Whether to give up a running request. Silence alone proves nothing, because a statement may be slow. */
bool hosts_abandon(const struct hosts *h, int host, bool is_repeatable, uint64_t retry_ms, uint64_t now_ms);

#endif
