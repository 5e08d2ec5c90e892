/* handover.c - see handover.h. */
#include "proxy/handover.h"

#include <stdlib.h>

#include "common/http/sweep.h"
#include "proxy/job.h"

struct delayed_response {
	SLIST_ENTRY(delayed_response) next;
	struct http_request *http;
	int status;
	struct buf body;
	char content_type[]; /* "": none */
};

bool handover_delay(struct handover *h, struct http_request *http, int status, const char *content_type,
		    struct buf *body)
{
	struct delayed_response *r = malloc(sizeof(*r) + strlen(content_type) + 1);

	if (r == NULL)
		return false;
	*r = (struct delayed_response){.http = http, .status = status, .body = *body};
	strcpy(r->content_type, content_type);
	*body = (struct buf){0};
	SLIST_INSERT_HEAD(&h->delayed, r, next);
	return true;
}

static void send_delayed(struct handover *h)
{
	struct delayed_response *r;

	while ((r = SLIST_FIRST(&h->delayed)) != NULL) {
		SLIST_REMOVE_HEAD(&h->delayed, next);
		http_reply(r->http, r->status, r->content_type[0] != '\0' ? r->content_type : NULL, &r->body);
		free(r);
	}
}

/* A request for one page of the feed gets the time to end by itself. */
bool handover_ends_live_request(const struct handover *h, uint64_t began_ms, uint64_t now_ms)
{
	return h->drain.stage == DRAIN_PAUSE && now_ms >= began_ms + DRAIN_IDLE_MS;
}

static struct drain_facts gather_facts(const struct proxy *p, uint64_t now_ms)
{
	const uint64_t signal_ms = p->handover.drain.began_ms;
	struct drain_facts facts = {0};
	const struct journal *j;
	const struct job *job;

	facts.has_connections = http_server_get_counters(p->handover.server).connections_open > 0;
	TAILQ_FOREACH(job, &p->jobs, listed) {
		if (job->http == NULL || job->is_endless)
			continue;
		facts.has_requests = true;
		facts.has_awaited_work |= job->began_ms <= signal_ms;
	}
	TAILQ_FOREACH(j, &p->journals.list, listed) {
		facts.has_transactions |= j->is_in_transaction;
		facts.has_awaited_work |= journal_delays_exit(j, signal_ms, now_ms);
	}
	return facts;
}

void handover_advance(struct proxy *p, uint64_t now_ms)
{
	struct handover *h = &p->handover;
	struct drain *d = &h->drain;
	struct drain_facts facts;

	if (d->stage == DRAIN_NONE)
		*d = drain_begin(h->grace_ms, now_ms);
	if (d->stage >= DRAIN_PAUSE)
		http_worker_close_idle(h->worker, DRAIN_IDLE_MS);
	facts = gather_facts(p, now_ms);
	drain_advance(d, &facts, now_ms);
	h->closes_connections = d->stage >= DRAIN_DISCONNECT;
	http_server_set_accepting(h->server, h->listener, d->stage != DRAIN_PAUSE && d->stage != DRAIN_DONE);
	if (d->stage != DRAIN_THROTTLE)
		send_delayed(h);
	if (d->stage == DRAIN_DONE)
		p->phase = PROXY_DRAINING;
}
