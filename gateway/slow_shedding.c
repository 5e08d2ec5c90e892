/*
 * slow_shedding.c - finds the long reads that would end after their clients have left (common/http/patience.h).
 *
 * They are refused when they arrive. A queue may have grown before the first clients left, so queued reads are checked
 * too. A read that runs or has sent rows is never shed. A read's own time limit counts only once others of its form have
 * been stopped, because the costs are too rough to refuse a client that waits.
 */
#include <sys/param.h>

#include "common/base/clock.h"
#include "common/sql/form.h"
#include "gateway/slow_pool_priv.h"

#define FORM_STATEMENTS_MAX 8
#define FORM_BYTES_MAX      4096
#define ADMITTED_PERCENT    65 /* of the client's time; the rest is for errors of the estimate */

void slow_shedding_describe(struct slow_job *job)
{
	const struct activity *a = slow_job_activity(job);
	struct sql_form form;

	if (a == NULL || job->stream == NULL)
		return;
	job->form = a->form;
	for (size_t i = 0; i < MIN(a->statement_count, FORM_STATEMENTS_MAX); i++) {
		if (a->statements[i].sql == NULL)
			continue;
		sql_form_of(&form, a->statements[i].sql, MIN(a->statements[i].sql_len, FORM_BYTES_MAX));
		job->form = 31 * job->form + form.hash;
	}
	job->form += job->form == 0;
	/* A step's router has admitted the whole read, on which other partitions are already working. */
	if (a->is_step || a->may_have_committed || a->is_continuation || (job->fill != NULL && !job->fill->may_be_shed))
		return;
	job->arrived_ms = a->started_us / 1000;
	/* People abandon long reads at any time, which says less than the time limit that this client has sent. */
	if (a->depth == 0 && job->request != NULL && job->request->timeout_ms != 0)
		return;
	job->leaves_ms = a->leaves_ms;
	job->client = a->depth == 0 ? http_stream_client(job->stream) : 0;
}

void slow_shedding_charge(struct slow_thread *t)
{
	struct slow_pool *p = t->pool;
	const uint64_t now_us = clock_mono_us();

	p->share_us += (now_us - p->shared_until_us) / MAX(p->slots.short_running + p->slots.long_running, 1);
	p->shared_until_us = now_us;
	if (t->state == SLOW_RUNNING)
		t->cost_us += p->share_us - t->charged_share_us;
	t->charged_share_us = p->share_us;
}

static void add(struct read_load *load, const struct slow_pool *p, uint64_t form, uint64_t now_us)
{
	if (form == 0)
		return;
	load->count++;
	load->cost_us += read_costs_expect(&p->costs, form, now_us);
}

static bool fits(const struct slow_pool *p, const struct slow_job *job, struct read_load ahead, unsigned percent,
		 uint64_t now_us)
{
	const uint64_t left_us = MAX(job->leaves_ms * 1000, now_us) - now_us;

	return job->leaves_ms == 0 ||
	       read_load_admits(ahead, read_costs_expect(&p->costs, job->form, now_us), left_us * percent / 100);
}

/* The client's earlier requests have the same patience as its newest. A read that has had a long turn may be almost
 * done, and stays. */
static void check_queue(struct slow_pool *p, struct job_queue *q, const struct slow_job *newest, struct read_load *load,
			uint64_t now_us)
{
	struct slow_job *job;

	STAILQ_FOREACH(job, q, queued) {
		const struct slow_thread *t = job->paused_on;

		if (job->leaves_ms == 0 && job->client != 0 && job->client == newest->client &&
		    newest->leaves_ms > newest->arrived_ms)
			job->leaves_ms = job->arrived_ms + (newest->leaves_ms - newest->arrived_ms);
		if (t == NULL || !(t->has_sent || t->is_long))
			job->is_shed |= !fits(p, job, *load, 100, now_us);
		if (!job->is_shed)
			add(load, p, job->form, now_us);
	}
}

bool slow_shedding_admits(struct slow_pool *p, struct slow_job *job)
{
	const uint64_t now_us = clock_mono_us();
	struct read_load load = {0};

	if (job->leaves_ms == 0 && job->arrived_ms != 0 && read_costs_are_crowded_out(&p->costs, job->form, now_us)) {
		job->leaves_ms = job->deadline_ms;
		job->client = 0; /* The client's other reads have their own time limits. */
	}
	if (job->leaves_ms == 0)
		return true;
	for (const struct slow_thread *t = p->threads; t < p->threads + p->thread_count; t++)
		if (t->state == SLOW_RUNNING)
			add(&load, p, t->form, now_us);
	check_queue(p, &p->preempted, job, &load, now_us);
	check_queue(p, &p->fresh, job, &load, now_us);
	if (p->queued == 0 && !read_costs_know(&p->costs, job->form, now_us))
		return true; /* It may be short, which a refusal would never show. */
	return fits(p, job, load, ADMITTED_PERCENT, now_us);
}
