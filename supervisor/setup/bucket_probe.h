/*
 * bucket_probe.h - tests whether the store accepts this host, before the host needs it as master or after a restart.
 *
 * Requests cost money. A probe lists one name, after the credentials have changed, and with several hosts also at the
 * start and every day. It is repeated while it fails.
 */
#ifndef GRIZZLY_SUPERVISOR_SETUP_BUCKET_PROBE_H
#define GRIZZLY_SUPERVISOR_SETUP_BUCKET_PROBE_H

#include <stdatomic.h>

#include "supervisor/setup/files.h"

/* The owner sets stopping, and zeroes the rest. */
struct bucket_probe {
	const atomic_bool *stopping;
	struct errmsg result;
	bool has_stamp;
	int64_t stamp; /* of the credentials and the CA */
	unsigned failures;
	uint64_t due_ms, deadline_ms;
};

/* Probes if that is due, which blocks for a few seconds at most. Returns whether it did. */
bool bucket_probe_tick(struct bucket_probe *p, const struct setup_running *running);

#endif
