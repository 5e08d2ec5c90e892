/* reports.c - see reports.h. */
#include "node/monitoring/reports.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/queue.h>

#include "common/api/problems.h"
#include "common/base/clock.h"
#include "common/base/container.h"
#include "common/file/json_log.h"
#include "common/base/log.h"
#include "common/base/thread.h"
#include "common/wire/link.h"
#include "node/monitoring/facts.h"
#include "node/monitoring/load_sample.h"

#define EVENTS_PATH    "log/events.jsonl"
#define LOAD_PATH      "log/load.jsonl"
#define SUPERVISOR_URL "ipc://run/supervisor.ctl"

#define SAMPLE_US             UINT64_C(5000000)
#define FACTS_US              (SAMPLE_US / 10)
#define HISTORY_US            UINT64_C(3600000000)
#define ENTRIES_DEFAULT       500
#define ENTRIES_MAX           10000
#define WAITING_MAX           64
#define SUPERVISOR_TIMEOUT_MS 1000
#define CLUSTER_FRESH_MS      100 /* however many clients ask, the supervisor is not asked more often */

struct job {
	STAILQ_ENTRY(job) queued;
	struct http_task task;
	struct http_worker *worker;
	struct http_request *req;
	enum db_err (*put)(struct reports *r, struct job *job);
	size_t last; /* how many entries */
	struct buf body;
	enum db_err err;
	struct errmsg em;
};

struct reports {
	struct reports_options options;
	struct thread thread, sampler;
	/* The sampler's own. */
	struct timings sampled;
	bool sampling_fails;
	/* The thread's own. */
	struct buf cluster; /* the supervisor's last answer; empty: there was none */
	uint64_t cluster_ms;

	pthread_mutex_t mutex; /* guards what follows */
	STAILQ_HEAD(job_queue, job) jobs;
	size_t job_count;
};

/* ---- the answers */

/* Refused statements hold other clients' values, so only their number is passed on. */
static void put_without_statements(struct buf *out, const struct wire_text *status)
{
	struct json *document = json_parse(status->text, status->len, NULL);

	problems_add(document, NULL, clock_wall_us());
	if (json_get(document, "nodes") != NULL) {
		buf_puts(out, "{\"status\":\"ok\"");
		for (const struct json *v = json_first(document); v != NULL; v = json_next(v)) {
			buf_printf(out, ",\"%s\":", json_key(v));
			if (strcmp(json_key(v), "refused_statements") == 0)
				buf_printf(out, "%zu", json_count(v));
			else
				json_write(out, v);
		}
		buf_puts(out, "}\n");
	}
	json_free(document);
}

static enum db_err put_cluster(struct reports *r, struct job *job)
{
	struct wire_text answer = {0};
	struct buf reply = {0};

	if (clock_mono_ms() - r->cluster_ms >= CLUSTER_FRESH_MS) {
		buf_clear(&r->cluster);
		if (link_cli_call(SUPERVISOR_URL, "node", "{\"command\":\"status\"}", SUPERVISOR_TIMEOUT_MS, &reply,
				  &answer, &job->em) == DB_OK)
			put_without_statements(&r->cluster, &answer);
		buf_fini(&reply);
		r->cluster_ms = clock_mono_ms();
	}
	buf_put(&job->body, r->cluster.data, r->cluster.len);
	return r->cluster.len > 0 ? DB_OK
				  : errmsg_set(&job->em, DB_UNAVAILABLE, "the supervisor of this host does not answer");
}

/* Ends the answer's object with the array of entries. */
static enum db_err put_entries(struct job *job, const char *path, size_t count_max, uint64_t since_us)
{
	enum db_err err = json_log_put_newest(&job->body, path, count_max, since_us, &job->em);

	buf_puts(&job->body, "}\n");
	return err;
}

static enum db_err put_events(struct reports *r, struct job *job)
{
	(void)r;
	buf_puts(&job->body, "{\"status\":\"ok\",\"events\":");
	return put_entries(job, EVENTS_PATH, job->last, 0);
}

static enum db_err put_history(struct reports *r, struct job *job)
{
	uint64_t now_us = clock_wall_us();

	(void)r;
	buf_printf(&job->body,
		   "{\"status\":\"ok\",\"now_ms\":%" PRIu64 ",\"interval_ms\":%" PRIu64 ",\"samples\":", now_us / 1000,
		   SAMPLE_US / 1000);
	return put_entries(job, LOAD_PATH, SIZE_MAX, now_us - HISTORY_US);
}

static enum db_err put_slow(struct reports *r, struct job *job)
{
	buf_printf(&job->body, "{\"status\":\"ok\",\"slow_query_ms\":%" PRIu64 ",\"statements\":",
		   (uint64_t)r->options.slow_log->threshold_us / 1000);
	return put_entries(job, SLOW_LOG_PATH, job->last, 0);
}

/* ---- the threads */

/* An idle node writes nothing. */
static void record_load(struct reports *r, uint64_t begun_wall_us)
{
	struct timings now = {0};
	struct errmsg em = {0};
	struct load_sample sample;
	struct json *entry;

	r->options.collect_timings(r->options.arg, &now);
	sample = load_sample_between(&r->sampled, &now);
	r->sampled = now;
	if (sample.reads + sample.writes + sample.forwarded == 0)
		return;
	entry = json_log_entry(begun_wall_us, r->options.node_id);
	json_add_int(entry, "reads", sample.reads);
	json_add_int(entry, "writes", sample.writes);
	json_add_int(entry, "forwarded", sample.forwarded);
	json_add_int(entry, "p50_us", sample.p50_us);
	json_add_int(entry, "p99_us", sample.p99_us);
	json_add_int(entry, "quorum_p50_us", sample.quorum_p50_us);
	json_add_int(entry, "quorum_p99_us", sample.quorum_p99_us);
	if (json_log_append(LOAD_PATH, NULL, entry, &em) != DB_OK && !r->sampling_fails)
		log_warn("the load history has a gap: %s", em.text);
	r->sampling_fails = em.err != DB_OK;
}

/* Returns NULL if no job waits. */
static struct job *take_job(struct reports *r)
{
	struct job *job;

	pthread_mutex_lock(&r->mutex);
	job = STAILQ_FIRST(&r->jobs);
	if (job != NULL) {
		STAILQ_REMOVE_HEAD(&r->jobs, queued);
		r->job_count--;
	}
	pthread_mutex_unlock(&r->mutex);
	return job;
}

static void run(void *arg)
{
	struct reports *r = arg;

	for (;;) {
		bool stopping = r->thread.stopping; /* read first: after it is set, enqueue() adds no job */
		struct job *job = take_job(r);

		if (job != NULL) {
			job->err = job->put(r, job);
			http_worker_post(job->worker, &job->task);
		} else if (stopping) {
			break;
		} else {
			thread_wait(&r->thread, THREAD_FOREVER);
		}
	}
}

/* Intervals go by the wall clock, so that those of all nodes begin together. */
static void run_sampler(void *arg)
{
	struct reports *r = arg;
	uint64_t interval = clock_wall_us() / SAMPLE_US;
	struct facts facts;

	facts_init(&facts, r->options.env);
	do {
		if (clock_wall_us() / SAMPLE_US != interval) {
			record_load(r, interval * SAMPLE_US);
			interval = clock_wall_us() / SAMPLE_US;
		}
		facts_publish(&facts);
	} while (thread_wait(&r->sampler, (FACTS_US - clock_wall_us() % FACTS_US) / 1000 + 1));
	record_load(r, interval * SAMPLE_US);
	facts_fini(&facts);
}

/* ---- on the HTTP workers */

static void on_done(struct http_task *task)
{
	struct job *job = CONTAINER_OF(task, struct job, task);

	http_reply_add_header(job->req, "Cache-Control", "no-store");
	if (job->err == DB_OK)
		http_reply(job->req, 200, "application/json", &job->body);
	else
		http_reply_errorf(job->req, job->err == DB_UNAVAILABLE ? QUERY_REMOTE_ERROR : QUERY_INTERNAL, "%s",
				  job->em.text);
	buf_fini(&job->body);
	free(job);
}

static bool parse_request(struct job *job, struct http_request *req)
{
	const char *path = http_request_path(req), *options = http_request_options(req);
	const size_t key_len = strlen("last=");
	int64_t last = ENTRIES_DEFAULT;

	if (options != NULL && (strncmp(options, "last=", key_len) != 0 ||
				!json_parse_int(options + key_len, strlen(options) - key_len, &last)))
		return false;
	*job = (struct job){.task.run = on_done,
			    .worker = http_request_worker(req),
			    .req = req,
			    .last = (size_t)last,
			    .put = put_cluster};
	if (strcmp(path, "/events") == 0)
		job->put = put_events;
	else if (strcmp(path, "/history") == 0)
		job->put = put_history;
	else if (strcmp(path, "/slow") == 0)
		job->put = put_slow;
	return last >= 1 && last <= ENTRIES_MAX;
}

static bool enqueue(struct reports *r, struct job *job)
{
	bool taken;

	pthread_mutex_lock(&r->mutex);
	taken = !r->thread.stopping && r->job_count < WAITING_MAX;
	if (taken) {
		STAILQ_INSERT_TAIL(&r->jobs, job, queued);
		r->job_count++;
		thread_wake(&r->thread);
	}
	pthread_mutex_unlock(&r->mutex);
	return taken;
}

void reports_on_request(struct reports *r, struct http_request *req)
{
	struct job *job = malloc(sizeof(*job));

	if (job == NULL)
		http_reply_errorf(req, QUERY_INTERNAL, "out of memory");
	else if (!parse_request(job, req))
		http_reply_errorf(req, QUERY_BAD_REQUEST, "the only option is last=N, with N from 1 to 10000");
	else if (!enqueue(r, job))
		http_reply_errorf(req, QUERY_OVERLOADED, "too many requests for reports wait, or the node is stopping");
	else
		return;
	free(job);
}

enum db_err reports_create(struct reports **out, const struct reports_options *options, struct errmsg *em)
{
	struct reports *r = calloc(1, sizeof(*r));

	*out = NULL;
	if (r == NULL)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	r->options = *options;
	STAILQ_INIT(&r->jobs);
	pthread_mutex_init(&r->mutex, NULL);
	if (thread_start(&r->thread, "reports", 0, run, r, em) != DB_OK ||
	    thread_start(&r->sampler, "sampler", 0, run_sampler, r, em) != DB_OK) {
		reports_stop(r);
		reports_free(r);
		return DB_NOMEM;
	}
	*out = r;
	return DB_OK;
}

void reports_stop(struct reports *r)
{
	if (r == NULL)
		return;
	thread_stop(&r->thread);
	thread_stop(&r->sampler);
}

void reports_free(struct reports *r)
{
	if (r == NULL)
		return;
	pthread_mutex_destroy(&r->mutex);
	buf_fini(&r->cluster);
	free(r);
}
