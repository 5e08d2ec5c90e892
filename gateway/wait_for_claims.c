/* wait_for_claims.c - requests that wait for the claims of others (engine/claims/claims.h), on no thread of their own. */
#include "common/base/clock.h"
#include "common/base/container.h"
#include "gateway/destinations.h"

#define LEASE_SHARE 3 /* With less of its lease left, a master has missed many heartbeats. */

static bool serves_as_master(const struct front_worker *w)
{
	return role_view(&w->frontend->options.role).role == WIRE_ROLE_MASTER;
}

static enum query_code reason_to_stop(const struct front_request *req, bool is_master, struct query_error *error)
{
	if (!is_master || req->worker->stopping || atomic_load(&req->worker->frontend->stopping))
		return query_error_set(error, QUERY_NO_MASTER, "the master has changed");
	if (atomic_load(http_request_gone(req->http)))
		return query_error_set(error, QUERY_TIMEOUT, "the client has gone");
	if (clock_mono_ms() >= req->deadline_ms)
		return query_error_set(error, QUERY_TIMEOUT,
				       "the time ran out while another transaction was using the same rows");
	return QUERY_OK;
}

static void end_wait(struct front_request *req, const struct query_error *error)
{
	TAILQ_REMOVE(&req->worker->claiming, req, listed);
	front_request_speaks(req);
	activity_enter(req->query->activity, ACTIVITY_RUNNING);
	req->claim_wait.then(req, error);
}

/* Such a master may have been replaced. If the holder has left it, that one's replay will change the waiter's rows. */
static bool misses_majority(const struct front_worker *w)
{
	const struct frontend_options *options = &w->frontend->options;
	const uint64_t trusted_until_us = role_view(&options->role).trusted_until_us;

	return trusted_until_us < clock_boot_us() + config_patience_ms(options->config) * 1000 / LEASE_SHARE;
}

/* A change of master also ends a wait, by closing the stream of the holder. */
static void on_task(struct http_task *task)
{
	struct front_request *req = CONTAINER_OF(task, struct front_request, claim_wait.task);
	struct query_error error;

	if (reason_to_stop(req, serves_as_master(req->worker), &error) != QUERY_OK) {
		end_wait(req, &error);
	} else if (misses_majority(req->worker)) {
		req->claim_wait.held_since_us = clock_boot_us();
		front_worker_arm_tick(req->worker);
	} else {
		end_wait(req, NULL);
	}
}

static void wake(void *arg)
{
	struct front_request *req = arg;

	http_worker_post(req->worker->worker, &req->claim_wait.task);
}

/* A blocker without a label is in the writer, or has the write lock. */
static void show_wait(struct activity *a)
{
	activity_enter(a, a != NULL && a->awaited != 0 ? ACTIVITY_AWAITS_KEYS : ACTIVITY_AWAITS_LOCK);
}

/* The holders' next requests need connections. A waiter that others may be waiting for gets half of that reserve. */
enum query_code wait_for_claims_check_room(const struct frontend *f, uint64_t waiters, bool has_claims,
					   struct query_error *error)
{
	const unsigned max = f->options.config->http.connections_max;
	const unsigned crowded = http_crowded_count(max);

	if (waiters <= (has_claims ? (crowded + max) / 2 : crowded))
		return QUERY_OK;
	return query_error_set(error, QUERY_OVERLOADED, "too many requests are waiting for rows; try again later");
}

static enum query_code check_room(const struct front_request *req, struct claims *all, struct query_error *error)
{
	return wait_for_claims_check_room(req->worker->frontend, claims_get_counters(all).waiters,
					  front_request_urgency(req) != URGENCY_NONE, error);
}

void wait_for_claims(struct front_request *req, struct claimant *claimant, claim_wait_end *then)
{
	struct query_error error;

	if (reason_to_stop(req, true, &error) != QUERY_OK || check_room(req, claimant->all, &error) != QUERY_OK) {
		then(req, &error);
		return;
	}
	req->claim_wait = (struct awaited_claims){.claimant = claimant, .then = then, .task.run = on_task};
	TAILQ_INSERT_TAIL(&req->worker->claiming, req, listed);
	if (!claimant_await(claimant, &(struct claim_wait){wake, req, req->query->activity, req->deadline_ms})) {
		wake(req);
		return;
	}
	show_wait(req->query->activity);
	front_worker_arm_tick(req->worker);
}

void wait_for_claims_look_after(struct front_worker *w)
{
	struct front_request *req = TAILQ_FIRST(&w->claiming), *next;
	const bool is_master = req != NULL && serves_as_master(w);
	struct query_error error;

	if (is_master)
		claims_check_waits(w->frontend->claims);
	for (; req != NULL; req = next) {
		const uint64_t held_since_us = req->claim_wait.held_since_us;

		next = TAILQ_NEXT(req, listed);
		if (reason_to_stop(req, is_master, &error) != QUERY_OK) {
			if (held_since_us != 0 || claimant_cancel_wait(req->claim_wait.claimant))
				end_wait(req, &error);
		} else if (held_since_us == 0) {
			show_wait(req->query->activity);
		} else if (held_since_us < role_view(&w->frontend->options.role).lease_until_us) {
			end_wait(req, NULL);
		}
	}
}
