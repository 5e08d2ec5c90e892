/* hrana_arrival.c - see hrana.h: applies a request's heartbeats, and a new master's head start for replays. */
#include "gateway/hrana/hrana.h"

#include "common/base/clock.h"
#include "engine/claims/lock_losses.h"

#define RELEASE_WAIT_US 100000

/* False: this master lacks one of the transactions. */
static bool renew_leases(const struct hrana *h, uint64_t term)
{
	struct streams *streams = h->req->worker->frontend->streams;
	struct buf holders = {0};
	bool has_all = true;

	for (size_t i = 0; i < h->pipeline.heartbeat_count; i++) {
		const struct baton b = baton_parse(h->pipeline.heartbeats[i]);

		if (streams_renew(streams, b.key, http_request_bearer(h->req->http), term))
			streams_list_group_locks(streams, b.key, &holders);
		else
			has_all = false;
	}
	group_forward_heartbeats(h->req, &holders);
	buf_fini(&holders);
	return has_all;
}

static bool asks_for_locks(const struct pipeline *p)
{
	for (size_t i = 0; i < p->step_count; i++)
		if (p->steps[i].text.locks || p->steps[i].wants_advisory_lock)
			return true;
	return false;
}

/* The kind that the request's first BEGIN chooses, or else a plain one. A baton does not tell its transaction's. */
static const struct txn_traits *likely_kind(const struct hrana *h)
{
	const struct pipeline *p = &h->pipeline;

	for (const struct pipeline_step *s = p->steps; s < p->steps + p->step_count; s++)
		if (step_executes(s) && s->text.kind == SQL_BEGIN)
			return &txn_traits_of[txn_kind_choose(h->url, &s->text, true)];
	return &txn_traits_of[txn_kind_of_path(h->url)];
}

static bool writes_with_locks(const struct hrana *h)
{
	const struct pipeline *p = &h->pipeline;
	bool is_in_transaction = baton_has_transaction(&h->baton);

	if (!likely_kind(h)->renews_snapshot)
		return false;
	for (const struct pipeline_step *s = p->steps; s < p->steps + p->step_count; s++) {
		if (is_in_transaction && step_executes(s) && (s->statement.sql == NULL || sql_may_write(s->text.kind)))
			return true;
		is_in_transaction |= step_executes(s) && sql_is_control(s->text.kind);
	}
	return false;
}

/* A parked request would keep them from the replays. The partitions delay its row locks instead. */
static bool may_have_key_locks(const struct hrana *h)
{
	return !h->baton.has_claims && !likely_kind(h)->takes_claims && frontend_get_catalog(h->req->http) != NULL;
}

/* It has no key locks yet, and neither has an earlier copy that may be committing. */
static bool begins_replayable_transaction(const struct hrana *h)
{
	return h->pipeline.wants_replay_values && !baton_has_transaction(&h->baton) &&
	       !pipeline_may_commit(&h->pipeline, &h->baton);
}

static enum arrival arrival_of(const struct hrana *h, uint64_t term, bool has_lost_holder)
{
	const struct pipeline *p = &h->pipeline;

	if (h->req->query->role < AUTH_WRITE)
		return ARRIVAL_OTHER;
	if (has_lost_holder)
		return ARRIVAL_LOST_HOLDER;
	if (p->is_replay)
		return ARRIVAL_REPLAY;
	if (!baton_has_transaction(&h->baton)) {
		if (!asks_for_locks(p) && !pipeline_needs_one_master(p) && !pipeline_may_commit(p, &h->baton))
			return ARRIVAL_OTHER;
	} else if (!streams_renew(h->req->worker->frontend->streams, h->baton.key, http_request_bearer(h->req->http),
				  term)) {
		return ARRIVAL_REPLAY;
	} else if (h->baton.has_lock || pipeline_only_ends(p)) { /* Replays may be waiting for it. */
		return ARRIVAL_OTHER;
	}
	if (may_have_key_locks(h))
		return begins_replayable_transaction(h) ? ARRIVAL_CLAIMS : ARRIVAL_OTHER;
	return asks_for_locks(p) || writes_with_locks(h) ? ARRIVAL_LOCKS : ARRIVAL_CLAIMS;
}

/* A request keeps half of its time limit. */
static bool has_time_to_wait(const struct front_request *req, uint64_t now_ms)
{
	return now_ms < (req->started_us / 1000 + req->deadline_ms) / 2;
}

/* NOWAIT and SKIP LOCKED should not meet the locks of a transaction whose end has just been reported. */
static bool awaits_release(const struct hrana *h)
{
	const struct frontend *f = h->req->worker->frontend;

	if (!lock_losses_exist(f->claims))
		return false;
	return !h->pipeline.is_replay && !h->baton.has_lock && asks_for_locks(&h->pipeline) &&
	       clock_mono_us() < h->req->started_us + RELEASE_WAIT_US && has_time_to_wait(h->req, clock_mono_ms());
}

/* The client will ask for the same locks again, so their end must be recorded like any other loss. */
static bool rolls_back_for_replay(const struct hrana *h)
{
	return h->pipeline.is_replay && h->pipeline.lease_ms != 0 && h->baton.id != NULL &&
	       pipeline_only_ends(&h->pipeline);
}

bool hrana_note_arrival(struct frontend *f, uint64_t term, enum arrival arrival)
{
	uint64_t now_ms;
	bool is_admitted;

	if (term <= f->term_after_head_start)
		return true;
	pthread_mutex_lock(&f->mutex);
	now_ms = clock_mono_ms();
	is_admitted = head_start_admit(&f->head_start, term, arrival, now_ms);
	if (head_start_is_over(&f->head_start, now_ms))
		f->term_after_head_start = f->head_start.term;
	pthread_mutex_unlock(&f->mutex);
	return is_admitted;
}

bool hrana_admit(struct hrana *h, uint64_t term)
{
	struct frontend *f = h->req->worker->frontend;
	const bool has_lost_holder = !renew_leases(h, term);

	if (h->req->query->role >= AUTH_WRITE && (has_lost_holder || h->pipeline.is_replay))
		claims_expect_replays(f->claims);
	if (rolls_back_for_replay(h))
		streams_roll_back(f->streams, h->baton.key, h->baton.id);
	if (awaits_release(h))
		return false;
	if (term <= f->term_after_head_start)
		return true;
	return hrana_note_arrival(f, term, arrival_of(h, term, has_lost_holder)) ||
	       !has_time_to_wait(h->req, clock_mono_ms());
}
