/* port_health.c - see port_health.h. */
#include "supervisor/net/port_health.h"

#include <stdio.h>
#include <string.h>
#include <sys/param.h>

void port_health_set_owner(struct port_health *h, const char *address, int64_t pid, uint64_t heard_ms)
{
	if (strcmp(h->address, address) != 0 || h->pid != pid) {
		*h = (struct port_health){.pid = pid};
		snprintf(h->address, sizeof(h->address), "%s", address);
	}
	if (h->failed_ms != 0 && heard_ms > h->failed_ms) {
		h->failures = MIN(h->failures + 1, PORT_FAILURES);
		h->failed_ms = 0;
	}
}

bool port_health_begin_probe(struct port_health *h, uint64_t now_ms)
{
	if (h->address[0] == '\0' || h->is_probing || h->failed_ms != 0 || now_ms < h->due_ms)
		return false;
	h->is_probing = true;
	return true;
}

bool port_health_needs_handshake(const struct port_health *h)
{
	return h->successes % PORT_TLS_EVERY == 0;
}

void port_health_end_probe(struct port_health *h, const struct port_probe *probe, uint64_t now_ms)
{
	const char *failure = probe->failure;

	if (!h->is_probing)
		return;
	h->is_probing = false;
	/* A host limits the rate of its rejections, and drops the other packets. The message should not flicker. */
	if (!probe->is_ignored || h->failure[0] == '\0')
		snprintf(h->failure, sizeof(h->failure), "%s", failure);
	if (failure[0] == '\0')
		h->failures = 0;
	else
		h->failed_ms = now_ms;
	h->successes = failure[0] == '\0' ? h->successes + 1 : 0;
	h->due_ms = now_ms + (failure[0] == '\0' ? PORT_INTERVAL_MS : PORT_RETRY_MS);
}

bool port_health_is_unreachable(const struct port_health *h)
{
	return h->failures == PORT_FAILURES;
}
