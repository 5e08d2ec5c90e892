/* recovery.c - see recovery.h. */
#include "proxy/recovery.h"

#include "proxy/job.h"
#include "proxy/replay.h"

/* Replays can wait for each other's claims, and so for requests that are held back. */
#define STALL_MS_MAX    250
#define RECOVERY_MS_MAX 1000
#define REPLAYS_MAX     256 /* at a time; each needs a connection */

void recovery_begin(struct recovery *r, uint64_t now_ms)
{
	r->is_running = r->has_backlog = true;
	r->began_ms = r->progress_ms = now_ms;
}

void recovery_note_progress(struct recovery *r, uint64_t now_ms)
{
	r->progress_ms = now_ms;
}

bool recovery_admits(const struct recovery *r, const struct job *job)
{
	return !r->is_running || job == r->first;
}

void recovery_forget(struct proxy *p, const struct job *job)
{
	if (p->recovery.first == job)
		p->recovery.first = NULL;
	proxy_wake(p);
}

static struct job *find_first_commit(struct proxy *p)
{
	struct job *job;

	TAILQ_FOREACH(job, &p->jobs, listed)
		if (job->is_pending_commit)
			return job;
	return NULL;
}

/* Returns whether some transactions are left. One whose request is still running may need a replay afterwards. */
static bool start_replays(struct proxy *p, int host, uint64_t now_ms)
{
	bool has_more = false;
	struct journal *j;

	TAILQ_FOREACH(j, &p->journals.list, listed) {
		if (!journal_is_urgent(j, p->hosts.generation, now_ms) || (j->job != NULL && j->job->is_pending_commit))
			continue;
		if (p->recovery.replay_count >= REPLAYS_MAX || (j->job != NULL && !j->job->is_waiting)) {
			has_more = true;
			continue;
		}
		j->checked_generation = p->hosts.generation;
		replay_start(p, j, host, true);
	}
	return has_more;
}

void recovery_advance(struct proxy *p, uint64_t now_ms)
{
	struct recovery *r = &p->recovery;
	const int host = hosts_target(&p->hosts);

	if (now_ms >= r->began_ms + RECOVERY_MS_MAX || now_ms >= r->progress_ms + STALL_MS_MAX)
		r->is_running = false;
	r->first = r->is_running ? find_first_commit(p) : NULL;
	if (r->first != NULL || host == HOST_NONE)
		return;
	if (r->has_backlog)
		r->has_backlog = start_replays(p, host, now_ms);
	if (!r->has_backlog && r->replay_count == 0)
		r->is_running = false;
}
