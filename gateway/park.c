/*
 * park.c - requests that wait until there is a master that serves, on no thread of their own.
 *
 * They are dispatched again when this node's role changes and every few milliseconds, until their deadline: to a
 * client, a failover is a slow answer and not an error.
 */
#include <stdio.h>

#include "common/base/clock.h"
#include "common/wire/no_master.h"
#include "gateway/destinations.h"

static void count(struct front_request *req)
{
	if (req->parked_ms == 0) {
		front_count(&req->worker->counts.parked);
		req->parked_ms = clock_mono_ms();
	}
}

static void enlist(struct front_request *req)
{
	struct front_worker *w = req->worker;

	activity_enter(front_request_activity(req), ACTIVITY_WAITING);
	TAILQ_INSERT_TAIL(&w->parked, req, listed);
	front_worker_arm_tick(w);
}

/* With several hosts, a replica that finds no master for longer than a failover takes is probably in a minority. Its
 * client should ask another host, unless the request itself says how long to wait. */
static bool should_ask_another_host(const struct front_request *req)
{
	const struct frontend_options *options = frontend_get_options(req->worker->frontend);
	uint64_t limit_ms = options->config->commit_timeout_ms + 2 * config_patience_ms(options->config);
	struct roles_view view;

	if (req->parked_ms == 0 || clock_mono_ms() - req->parked_ms < limit_ms ||
	    (req->query != NULL && req->query->timeout_ms != 0))
		return false;
	view = role_view(&options->role);
	return view.has_hosts && view.role == WIRE_ROLE_REPLICA;
}

static void give_up(struct front_request *req)
{
	char reason[ERRMSG_TEXT_MAX], wait[ERRMSG_TEXT_MAX];

	if (req->was_fenced && fence_has_waited(req->worker->frontend, 0, wait, sizeof(wait)))
		snprintf(reason, sizeof(reason), "the request was not executed: %.400s", wait);
	else
		no_master_message(reason, sizeof(reason));
	front_request_fail(req, QUERY_NO_MASTER, reason);
}

void park_request(struct front_request *req)
{
	if (front_request_is_over(req))
		return;
	if (clock_mono_ms() >= req->deadline_ms || should_ask_another_host(req)) {
		give_up(req);
		return;
	}
	count(req);
	enlist(req);
}

void park_for_lease(struct front_request *req, const struct roles_view *view)
{
	const struct frontend_options *options = frontend_get_options(req->worker->frontend);
	const uint64_t now_us = clock_boot_us(), waited_ms = (now_us - req->lease_asked_us) / 1000;

	if (front_request_is_over(req))
		return;
	if (clock_mono_ms() >= req->deadline_ms || waited_ms >= options->config->commit_timeout_ms) {
		front_request_fail(req, QUERY_NO_QUORUM,
				   "this master has no lease: it does not reach a majority of the voters, and may have "
				   "been replaced; the request was not executed");
		return;
	}
	if (now_us >= view->trusted_until_us) /* Otherwise it only waits for the usual round. */
		count(req);
	enlist(req);
	front_worker_await_lease(req->worker);
}

/* With several hosts, the short reads run here instead of at their arrival. So this is where an overload shows. */
void park_on_lease(struct front_worker *w)
{
	struct request_list taken = TAILQ_HEAD_INITIALIZER(taken);
	struct front_request *req;

	TAILQ_CONCAT(&taken, &w->parked, listed);
	if (!TAILQ_EMPTY(&taken))
		http_worker_begin_turn(w->worker);
	while ((req = TAILQ_FIRST(&taken)) != NULL) {
		TAILQ_REMOVE(&taken, req, listed);
		http_request_join_turn(req->http, clock_mono_us());
		front_request_dispatch(req);
	}
}
