/* hosts.c - see hosts.h. */
#include "proxy/rules/hosts.h"

#include <assert.h>
#include <sys/param.h>

/* How long a probe may go without a response. */
#define LATE_MS     50   /* then all hosts are probed more often */
#define DOUBTED_MS  100  /* then a newly promoted master takes over */
#define SILENT_MS   1000 /* then the host is not ready */
#define HOPELESS_MS 3000 /* then even a request that cannot be repeated is abandoned for a replica */

/* A replica may not know yet that its master is dead, so it is chosen only after this time without a master. */
#define MASTER_WAIT_MS 1000
#define FAILOVER_MS    3000 /* Probes are more frequent for so long after the loss of a master. */

void hosts_init(struct hosts *h, int count, uint64_t now_ms)
{
	assert(count > 0 && count <= HOSTS_MAX);
	*h = (struct hosts){.count = count, .chosen = HOST_NONE, .last_chosen = HOST_NONE, .lost_ms = now_ms};
}

static uint64_t silence_ms(const struct host *host, uint64_t now_ms)
{
	return host->silent_since_ms != 0 ? now_ms - host->silent_since_ms : 0;
}

static bool is_ready(const struct host *host, uint64_t now_ms)
{
	return host->state >= HOST_REPLICA && silence_ms(host, now_ms) < SILENT_MS;
}

/* ---- probes */

static uint64_t probe_interval_ms(const struct hosts *h, enum traffic traffic, uint64_t now_ms)
{
	const struct host *chosen;

	if (h->chosen == HOST_NONE)
		return now_ms - h->lost_ms < FAILOVER_MS ? 10 : 200;
	chosen = &h->list[h->chosen];
	if (traffic == TRAFFIC_WAITS || silence_ms(chosen, now_ms) >= LATE_MS ||
	    (chosen->state != HOST_MASTER && now_ms - h->chosen_ms < FAILOVER_MS))
		return 50;
	return traffic == TRAFFIC_FLOWS ? 200 : 1000;
}

bool hosts_probe_is_due(const struct hosts *h, int host, enum traffic traffic, uint64_t now_ms)
{
	const struct host *it = &h->list[host];

	return !it->is_probing && (it->state == HOST_UNKNOWN || it->is_suspect ||
				   now_ms - it->probed_ms >= probe_interval_ms(h, traffic, now_ms));
}

void hosts_probe_sent(struct hosts *h, int host, uint64_t now_ms)
{
	struct host *it = &h->list[host];

	assert(!it->is_probing && now_ms > 0);
	it->is_probing = true;
	it->probe_is_stale = false;
	it->probed_ms = now_ms;
	if (it->silent_since_ms == 0)
		it->silent_since_ms = now_ms;
}

void hosts_probe_ended(struct hosts *h, int host, enum host_state state, uint64_t term, uint64_t now_ms)
{
	struct host *it = &h->list[host];

	assert(it->is_probing && state != HOST_UNKNOWN);
	it->is_probing = false;
	if (state >= HOST_UNREADY) {
		it->silent_since_ms = 0;
		h->has_responded = true;
	}
	if (it->probe_is_stale && state >= HOST_REPLICA) /* It may have responded just before it died. */
		return;
	if (state == HOST_MASTER && term != it->master_term) {
		it->master_term = term;
		it->promoted_ms = it->state != HOST_UNKNOWN ? now_ms : 0;
	}
	it->mismatches = state == HOST_MISMATCHED ? it->mismatches + 1 : 0;
	it->is_suspect = false;
	it->state = state;
	it->term = term;
}

void hosts_suspect(struct hosts *h, int host)
{
	h->list[host].is_suspect = h->list[host].probe_is_stale = true;
}

/* ---- the choice */

/* Returns the ready host with that role and the highest term. It must have been promoted at since_ms or later. */
static int find_best(const struct hosts *h, enum host_state role, uint64_t since_ms, uint64_t now_ms)
{
	int best = HOST_NONE;

	for (int i = 0; i < h->count; i++) {
		const struct host *it = &h->list[i];

		if (it->state == role && is_ready(it, now_ms) && !it->is_suspect && it->promoted_ms >= since_ms &&
		    (best == HOST_NONE || it->term > h->list[best].term))
			best = i;
	}
	return best;
}

static bool are_all_ready(const struct hosts *h, uint64_t now_ms)
{
	for (int i = 0; i < h->count; i++)
		if (!is_ready(&h->list[i], now_ms))
			return false;
	return true;
}

static int find_next(const struct hosts *h, uint64_t now_ms)
{
	const struct host *chosen = h->chosen != HOST_NONE ? &h->list[h->chosen] : NULL;
	const bool stays_ready = chosen != NULL && is_ready(chosen, now_ms);
	int master;

	if (stays_ready && chosen->state == HOST_MASTER) {
		if (!chosen->is_suspect && silence_ms(chosen, now_ms) < DOUBTED_MS)
			return h->chosen;
		master = find_best(h, HOST_MASTER, h->chosen_ms + 1, now_ms);
	} else {
		master = find_best(h, HOST_MASTER, 0, now_ms);
	}
	if (master != HOST_NONE)
		return master;
	if (stays_ready)
		return h->chosen;
	if (chosen == NULL && (now_ms - h->lost_ms >= MASTER_WAIT_MS || are_all_ready(h, now_ms)))
		return find_best(h, HOST_REPLICA, 0, now_ms);
	return HOST_NONE;
}

bool hosts_choose(struct hosts *h, uint64_t now_ms)
{
	const int next = find_next(h, now_ms);

	if (next == HOST_NONE && h->chosen != HOST_NONE)
		h->lost_ms = now_ms - silence_ms(&h->list[h->chosen], now_ms);
	h->chosen = next;
	if (next == HOST_NONE || (next == h->last_chosen && h->list[next].term == h->term))
		return false;
	h->generation++;
	h->last_chosen = next;
	h->term = h->list[next].term;
	h->chosen_ms = now_ms;
	return true;
}

/* A probe may have ended since the choice, and have shown a failure or another term. */
int hosts_target(const struct hosts *h)
{
	const struct host *chosen;

	if (h->chosen == HOST_NONE)
		return HOST_NONE;
	chosen = &h->list[h->chosen];
	return !chosen->is_suspect && chosen->state >= HOST_REPLICA && chosen->term == h->term ? h->chosen : HOST_NONE;
}

int hosts_last_resort(const struct hosts *h, uint64_t now_ms)
{
	if (h->chosen != HOST_NONE || now_ms - h->lost_ms < MASTER_WAIT_MS)
		return HOST_NONE;
	for (int i = 0; i < h->count; i++)
		if (h->list[i].state == HOST_UNREADY && silence_ms(&h->list[i], now_ms) < SILENT_MS)
			return i;
	return HOST_NONE;
}

bool hosts_are_down(const struct hosts *h)
{
	for (int i = 0; i < h->count; i++)
		if (h->list[i].state == HOST_UNKNOWN)
			return false;
	return h->chosen == HOST_NONE;
}

bool hosts_are_mismatched(const struct hosts *h)
{
	for (int i = 0; i < h->count; i++)
		if (h->list[i].mismatches < 3)
			return false;
	return !h->has_responded;
}

bool hosts_abandon(const struct hosts *h, int host, bool is_repeatable, uint64_t retry_ms, uint64_t now_ms)
{
	const struct host *it = &h->list[host];
	const uint64_t silent_ms = silence_ms(it, now_ms);
	bool has_master;

	if (h->chosen == host)
		return false;
	if (h->chosen == HOST_NONE)
		return silent_ms >= MAX(retry_ms, SILENT_MS);
	has_master = h->list[h->chosen].state == HOST_MASTER;
	if (!is_repeatable)
		return silent_ms >= (has_master ? SILENT_MS : HOPELESS_MS);
	return !is_ready(it, now_ms) || (has_master && silent_ms >= DOUBTED_MS);
}
