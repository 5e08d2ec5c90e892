/* address_health.c - see address_health.h. */
#include "common/client/address_health.h"

#include <assert.h>
#include <sys/param.h>

#define DOUBLINGS_MAX 3u

bool address_health_begin_probe(struct address_health *h, uint64_t now_ms)
{
	if (h->is_probing || now_ms < h->ended_ms + HEALTH_INTERVAL_MS)
		return false;
	if (now_ms > h->ended_ms + HEALTH_MEMORY_MS)
		*h = (struct address_health){0};
	h->is_probing = true;
	h->sent_ms = now_ms;
	if (h->unready_ms == 0)
		h->unready_ms = now_ms;
	if (h->silent_ms == 0)
		h->silent_ms = now_ms;
	return true;
}

void address_health_end_probe(struct address_health *h, int status, uint64_t now_ms)
{
	const bool is_ready = status != 0 && status < 500; /* A proxy in front of the node may refuse the path. */

	assert(h->is_probing);
	h->is_probing = false;
	h->ended_ms = now_ms;
	h->ready_ms = is_ready ? h->sent_ms : 0;
	if (is_ready)
		h->unready_ms = 0;
	if (status != 0)
		h->silent_ms = 0;
}

bool address_health_is_suspect(const struct address_health *h, unsigned tries, uint64_t now_ms)
{
	assert(tries > 0);
	return h->unready_ms != 0 && now_ms >= h->unready_ms + (HEALTH_GRACE_MS << MIN(tries - 1, DOUBLINGS_MAX));
}

bool address_health_is_worse(const struct address_health *h, const struct address_health *other, unsigned tries)
{
	return address_health_is_suspect(h, tries, other->ready_ms);
}

bool address_health_is_lost(const struct address_health *h, bool has_head, uint64_t heard_ms, uint64_t now_ms)
{
	const uint64_t since_ms = has_head ? h->unready_ms : h->silent_ms;

	return since_ms != 0 && now_ms >= MAX(since_ms, heard_ms) + HEALTH_SILENT_MS;
}
