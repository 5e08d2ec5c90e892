/* etcd.c - see etcd.h. The mutex is never held during a request. */
#include "supervisor/etcd/etcd.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/base/thread.h"
#include "common/base/wake.h"
#include "supervisor/etcd/etcd_keys.h"
#include "supervisor/etcd/etcd_kv.h"
#include "supervisor/process/loop_event.h"

#define CLAIM_RETRY_MS 50u
#define STOP_MS        500u

struct worker {
	struct thread thread;
	struct etcd_client *client;
	enum db_err outcome; /* of its last try */
};

struct etcd {
	struct supervisor_env *env;
	struct cluster_config config; /* with our host as bind, which might be a name */
	struct worker claimer, publisher;
	int wake_fd; /* claimed is new */
	struct loop_event wake_event;

	pthread_mutex_t mutex; /* guards what follows */
	uint64_t wanted_term;  /* 0: no claim is open */
	struct cluster_event claimed;
	struct etcd_report report;
};

/* ---- the threads */

/* Logs the beginning and the end of a failure. */
static void note_outcome(struct worker *w, const char *what, enum db_err err, const struct errmsg *em)
{
	if (err == w->outcome || err == DB_BUSY)
		return;
	if (err == DB_OK)
		log_info("%s works again", what);
	else
		log_warn("%s fails: %s", what, em->text);
	w->outcome = err;
}

/* Tries once to claim the wanted term. Returns the time until the next try. */
static uint64_t try_claim(struct etcd *e)
{
	struct cluster_event claimed = {.type = CLUSTER_CLAIMED, .node = CLUSTER_NOBODY};
	struct errmsg em = {0};
	enum db_err err;
	uint64_t term;

	pthread_mutex_lock(&e->mutex);
	term = claimed.u.claimed.term = e->wanted_term;
	pthread_mutex_unlock(&e->mutex);
	if (term == 0)
		return THREAD_FOREVER;
	err = etcd_claim_term(e->claimer.client, &e->config, term, &claimed.u.claimed.taken_term, &em);
	note_outcome(&e->claimer, "claiming a term in etcd", err, &em);
	if (err != DB_OK)
		return err == DB_INVALID ? ETCD_RENEW_MS : CLAIM_RETRY_MS;
	pthread_mutex_lock(&e->mutex);
	if (e->wanted_term == term) { /* otherwise etcd_claim() has woken this thread again */
		e->wanted_term = 0;
		e->claimed = claimed;
		wake_up(e->wake_fd);
	}
	pthread_mutex_unlock(&e->mutex);
	return THREAD_FOREVER;
}

static void run_claimer(void *arg)
{
	struct etcd *e = arg;
	uint64_t wait_ms = THREAD_FOREVER;

	while (thread_wait(&e->claimer.thread, wait_ms))
		wait_ms = try_claim(e);
}

/* Publishes the report when it has changed, and when its lease must be renewed. */
static void run_publisher(void *arg)
{
	struct etcd_publication published = {0};
	struct errmsg em = {0};
	struct etcd *e = arg;

	while (thread_wait(&e->publisher.thread, ETCD_RENEW_MS)) {
		struct etcd_report report;
		enum db_err err;

		pthread_mutex_lock(&e->mutex);
		report = e->report;
		pthread_mutex_unlock(&e->mutex);
		err = etcd_publish(e->publisher.client, &e->config, &published, &report, &em);
		note_outcome(&e->publisher, "publishing in etcd", err, &em);
	}
	if (etcd_lease_revoke(e->publisher.client, published.lease, &em) != DB_OK)
		log_info("this host's keys stay until their lease ends: %s", em.text);
}

/* ---- the loop */

void etcd_claim(struct etcd *e, uint64_t term)
{
	pthread_mutex_lock(&e->mutex);
	e->wanted_term = term;
	pthread_mutex_unlock(&e->mutex);
	thread_wake(&e->claimer.thread);
}

static void on_claimed(void *arg)
{
	struct cluster_event claimed;
	struct etcd *e = arg;

	if (!wake_clear(e->wake_fd))
		return;
	pthread_mutex_lock(&e->mutex);
	claimed = e->claimed;
	pthread_mutex_unlock(&e->mutex);
	e->env->tell(e->env, &claimed);
}

void etcd_follow(struct etcd *e)
{
	struct etcd_report report;
	struct cluster_view view;
	bool is_here;

	if (e == NULL)
		return;
	view = cluster_view(e->env->cluster);
	report.members = *cluster_agreed_members(e->env->cluster);
	is_here = view.master != CLUSTER_NOBODY && (members_on_host(&report.members, e->env->host) >> view.master & 1);
	report.master = is_here ? view.master : MEMBERS_NOBODY;
	report.term = is_here ? view.term : 0;
	pthread_mutex_lock(&e->mutex);
	if (!etcd_report_equal(&report, &e->report)) {
		e->report = report;
		thread_wake(&e->publisher.thread);
	}
	pthread_mutex_unlock(&e->mutex);
}

static enum db_err start_worker(struct etcd *e, struct worker *w, const char *name, void (*run)(void *),
				struct errmsg *em)
{
	enum db_err err = etcd_client_create(&w->client, &e->config, em);

	return err == DB_OK ? thread_start(&w->thread, name, 0, run, e, em) : err;
}

enum db_err etcd_create(struct etcd **out, struct supervisor_env *env, struct errmsg *em)
{
	struct etcd *e = *out = calloc(1, sizeof(*e));
	enum db_err err;

	if (e == NULL)
		return errmsg_set(em, DB_NOMEM, "no memory for etcd");
	e->env = env;
	e->config = env->config;
	if (!members_host_is_name(env->host))
		snprintf(e->config.bind, sizeof(e->config.bind), "%.*s", (int)sizeof(e->config.bind) - 1, env->host);
	e->report.master = MEMBERS_NOBODY;
	pthread_mutex_init(&e->mutex, NULL);
	e->wake_fd = wake_create();
	loop_event_init(&e->wake_event, env->base, e->wake_fd, EV_READ | EV_PERSIST, on_claimed, e);
	if (e->wake_fd < 0 || loop_event_add(&e->wake_event, 0, NULL) != DB_OK)
		return errmsg_set(em, DB_IO, "cannot wait for answers of etcd");
	err = start_worker(e, &e->claimer, "etcd-claim", run_claimer, em);
	return err == DB_OK ? start_worker(e, &e->publisher, "etcd-publish", run_publisher, em) : err;
}

static void end_worker(struct worker *w, uint64_t grace_ms)
{
	if (w->thread.started)
		etcd_client_end_at(w->client, clock_mono_ms() + grace_ms);
	thread_join(&w->thread);
	etcd_client_free(w->client);
}

void etcd_free(struct etcd *e)
{
	if (e == NULL)
		return;
	thread_request_stop(&e->claimer.thread);
	thread_request_stop(&e->publisher.thread);
	end_worker(&e->claimer, 0);
	end_worker(&e->publisher, STOP_MS);
	loop_event_cancel(&e->wake_event);
	if (e->wake_fd >= 0)
		close(e->wake_fd);
	pthread_mutex_destroy(&e->mutex);
	free(e);
}
