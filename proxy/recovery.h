/*
 * recovery.h - the order of requests after a failover.
 *
 * Claims and locks do not survive a master. If new transactions took the rows first, most replays would get other
 * results. So the pending COMMITs go first, one by one in their old order. The open transactions follow, even those
 * whose clients are busy with something else, and only then all other requests.
 */
#ifndef GRIZZLY_PROXY_RECOVERY_H
#define GRIZZLY_PROXY_RECOVERY_H

#include <stdbool.h>
#include <stdint.h>

struct job;
struct proxy;

struct recovery {
	bool is_running;  /* New requests wait. */
	bool has_backlog; /* Open transactions remain to be replayed, perhaps beside new requests. */
	uint64_t began_ms, progress_ms;
	struct job *first;     /* the COMMIT that may run */
	unsigned replay_count; /* that are running, also at other times */
};

void recovery_begin(struct recovery *r, uint64_t now_ms);
void recovery_advance(struct proxy *p, uint64_t now_ms);
void recovery_note_progress(struct recovery *r, uint64_t now_ms);
bool recovery_admits(const struct recovery *r, const struct job *job);
void recovery_forget(struct proxy *p, const struct job *job); /* It has ended. */

#endif
