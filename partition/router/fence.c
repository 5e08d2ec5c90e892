/*
 * fence.c - whether this node of a partition may serve, from what heartbeat.c has found out (struct fence).
 *
 * A process is verified once, so a failover does not wait.
 */
#include <poll.h>
#include <stdio.h>

#include "common/base/clock.h"
#include "common/base/log.h"
#include "engine/query/partition_rules/group.h"
#include "gateway/destinations.h"

#define STILL_VERIFYING "this partition is still verifying that its data is current"

void fence_set_at_address(struct frontend *f)
{
	partition_contacts_allow(remote_access_contacts(f->options.access));
	f->fence.is_at_address = true;
}

const struct catalog *fence_refresh(struct front_worker *w, struct roles_view *view)
{
	struct frontend *f = w->frontend;
	struct fence *fence = &f->fence;
	const struct catalog *c;
	struct query_error error;

	*view = role_view(&f->options.role);
	if (group_catalog(w->conn, &c, &error) != QUERY_OK)
		return NULL; /* the requests that read this database report its errors */
	pthread_mutex_lock(&f->mutex);
	if (c != NULL && c->revision >= fence->revision) {
		fence->revision = c->revision;
		fence->self = c->self;
		if (c->witness != 0 || fence->lost_generation < c->first_generation)
			fence->witness = c->witness;
	}
	pthread_mutex_unlock(&f->mutex);
	if (c == NULL && view->ready &&
	    (view->role == WIRE_ROLE_MASTER || (view->lag_known && !store_is_partition(f->options.store)))) {
		fence_set_at_address(f);
		fence->phase = FENCE_VERIFIED;
	}
	return c;
}

enum query_code fence_check(struct frontend *f, struct query_error *error)
{
	const struct fence *fence = &f->fence;
	unsigned witness = fence->witness, self = fence->self;
	struct roles_view view;

	if (witness != 0)
		return query_error_set(
		    error, QUERY_REMOTE_ERROR,
		    "partition %u has outdated data and serves nothing: it is an old copy, and lacks writes that "
		    "partition %u has seen. Start it from its current disk, restore the group, or accept the loss "
		    "with ALTER PARTITION %u ADDRESS host:port CONFIRM at another partition",
		    self, witness, self);
	if ((fence->phase == FENCE_VERIFIED && clock_mono_ms() >= fence->tokens_until_ms &&
	     (fence->is_at_address || fence->displaced_below > fence->revision)) ||
	    (self == 0 && !store_is_partition(f->options.store)))
		return QUERY_OK;
	view = role_view(&f->options.role);
	if (view.role != WIRE_ROLE_MASTER && !view.ready && clock_mono_ms() > fence->began_ms + REMOTE_PATIENCE_MS)
		return QUERY_OK; /* stale reads need no master */
	return query_error_set(error, QUERY_NO_MASTER, STILL_VERIFYING);
}

void fence_note_wait(struct frontend *f, const char *reason)
{
	struct fence *fence = &f->fence;

	pthread_mutex_lock(&f->mutex);
	if (reason == NULL) {
		fence->waits_since_ms = 0;
	} else {
		snprintf(fence->wait_reason, sizeof(fence->wait_reason), "%s", reason);
		if (fence->waits_since_ms == 0)
			fence->waits_since_ms = clock_mono_ms();
	}
	pthread_mutex_unlock(&f->mutex);
}

bool fence_has_waited(struct frontend *f, uint64_t min_ms, char *message, size_t size)
{
	const uint64_t since_ms = f->fence.waits_since_ms;

	if (since_ms == 0 || clock_mono_ms() < since_ms + min_ms ||
	    fence_check(f, &(struct query_error){0}) != QUERY_NO_MASTER)
		return false;
	pthread_mutex_lock(&f->mutex);
	snprintf(message, size, STILL_VERIFYING ": %s", f->fence.wait_reason);
	pthread_mutex_unlock(&f->mutex);
	return true;
}

const char *fence_state(const struct frontend *f)
{
	if (f->fence.witness != 0)
		return "outdated";
	return !f->fence.is_at_address && f->fence.displaced_below != 0 ? "displaced" : NULL;
}

bool fence_takes(struct front_request *req)
{
	struct frontend *f = req->worker->frontend;
	const struct catalog *cached = group_last_catalog(req->worker->conn);
	struct query_error error;
	struct roles_view view;

	if (f->fence.phase == FENCE_VERIFIED && f->fence.is_at_address && f->fence.witness == 0 &&
	    f->fence.tokens_until_ms == 0 && (cached == NULL || cached->revision >= f->fence.revision))
		return false;
	fence_refresh(req->worker, &view);
	if (req->kind == REQUEST_SHOW_REPLICAS || req->kind == REQUEST_CHANGE_REPLICAS ||
	    fence_check(f, &error) == QUERY_OK)
		return false;
	if (req->step != NULL && step_passes_fence(req->step) &&
	    (error.code != QUERY_NO_MASTER || step_is_heartbeat(req->step)))
		return false;
	if ((req->was_fenced = error.code == QUERY_NO_MASTER))
		park_request(req);
	else if (req->kind == REQUEST_SHOW_PARTITIONS || req->kind == REQUEST_CHANGE_GROUP)
		return false;
	else
		front_request_fail(req, error.code, error.message);
	return true;
}

void fence_leave(struct frontend *f, uint64_t wait_ms)
{
	const uint64_t until_ms = clock_mono_ms() + wait_ms;

	if (f == NULL || !store_is_partition(f->options.store))
		return;
	f->fence.is_leaving = true;
	frontend_on_role_change(f);
	while (f->fence.is_leaving && clock_mono_ms() < until_ms)
		poll(NULL, 0, 1);
	if (f->fence.is_leaving)
		log_warn("partition: the last exchange of marks has not ended in time");
}

/* job->lsn would not do: a repeated write has that of its idempotency record, which may come from another log. */
void fence_note_write(struct frontend *f, const struct write_job *job)
{
	uint64_t lsn = f->fence.written_lsn;

	while ((job->step == NULL || job->step->kind == STEP_KIND_DECIDE) && lsn < job->record_lsn &&
	       !atomic_compare_exchange_weak(&f->fence.written_lsn, &lsn, job->record_lsn))
		continue;
}
