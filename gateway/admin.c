/* admin.c - see admin.h. */
#include "gateway/admin.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/thread.h"
#include "common/config/address_book.h"
#include "common/config/bind.h"
#include "common/base/clock.h"
#include "common/json/json.h"
#include "common/wire/link.h"

#define CALL_TIMEOUT_MS 3000u
#define POLL_MS         20u
#define AGAIN_MS        300u /* each attempt is a line of the audit log */

struct admin {
	const struct cluster_config *config;
	char url[LINK_URL_MAX];
	char ending[48]; /* the code that says that only our own end is left */
	struct thread thread;
	pthread_mutex_t mutex;       /* guards jobs */
	LIST_HEAD(, admin_job) jobs; /* waiting or being asked after */
};

static char *first_request(const struct admin *a, const struct admin_job *job)
{
	const struct admin_statement *s = job->statement;
	struct json *json = json_new_object();
	char resolved[NI_MAXHOST];

	if (s->kind == ADMIN_SHOW_REPLICAS) {
		json_add_string(json, "command", "replicas");
	} else {
		json_add_string(json, "command", s->kind == ADMIN_ADD_REPLICA ? "add-replica" : "remove-replica");
		address_book_resolve_alias(resolved, sizeof(resolved), s->address, a->config);
		json_add_string(json, "address", resolved);
		json_add_string(json, "given", s->address);
		json_add_bool(json, "readonly", s->readonly);
		json_add_string(json, "by", job->by);
		json_add_string(json, "request_id", job->request_id);
	}
	return json_to_text(json);
}

/* ---- a job; true: it is decided */

static bool fail(struct admin_job *job, enum query_code code, const char *message)
{
	query_error_set(&job->error, code, "%s", message);
	return true;
}

/* The supervisor may have received the change, and has not reported its end. */
static bool fail_unknown(struct admin_job *job, enum query_code code, const char *message)
{
	fail(job, code, message);
	job->error.outcome_unknown = job->statement->kind != ADMIN_SHOW_REPLICAS;
	return true;
}

/* code: one of supervisor/daemon/answers.h. */
static bool relay_refusal(struct admin_job *job, const char *code, const char *message)
{
	if (strcmp(code, "BAD_REQUEST") == 0)
		return fail(job, QUERY_BAD_REQUEST, message);
	fail(job, strcmp(code, "UNKNOWN_NODE") == 0 ? QUERY_NOT_FOUND : QUERY_CONFLICT, message);
	job->error.outcome_unknown = strcmp(code, "OUTCOME_UNKNOWN") == 0;
	job->error.reason = strcmp(code, "BUSY") == 0 ? QUERY_REASON_CHANGE_IN_PROGRESS : QUERY_REASON_NONE;
	return true;
}

static bool take_answer(struct admin *a, struct admin_job *job, const struct json *json)
{
	const char *status = json_get_string(json, "status"), *code = json_get_string(json, "code");
	const char *message = json_get_string(json, "message");
	int pid = (int)json_get_int(json, "pid");

	if (status == NULL || code == NULL || message == NULL || pid <= 0)
		return fail_unknown(job, QUERY_REMOTE_ERROR, "the supervisor's answer is not understood");
	if (job->asked && pid != job->pid)
		return fail_unknown(
		    job, QUERY_REMOTE_ERROR,
		    "the supervisor was restarted meanwhile: the change is completed or undone, see SHOW REPLICAS");
	if (strcmp(status, "ok") == 0 || strcmp(code, a->ending) == 0) {
		snprintf(job->message, sizeof(job->message), "%s", message);
		return true;
	}
	if (strcmp(code, "AGAIN") == 0) {
		job->next_ms += AGAIN_MS;
		return false;
	}
	if (strcmp(status, "running") != 0)
		return relay_refusal(job, code, message);
	job->asked = true;
	job->id = (uint64_t)json_get_int(json, "id");
	job->pid = pid;
	return false;
}

static bool ask(struct admin *a, struct admin_job *job)
{
	bool show = job->statement->kind == ADMIN_SHOW_REPLICAS;
	char result[96];
	char *first = job->asked ? NULL : first_request(a, job);
	struct errmsg em = {0};
	struct buf reply = {0};
	struct wire_text answer = {0};
	struct json *json = NULL;
	enum db_err err;
	bool decided = true;

	if (!job->asked && first == NULL)
		return fail(job, QUERY_INTERNAL, "out of memory");
	snprintf(result, sizeof(result), "{\"command\":\"change-result\",\"id\":%llu}", (unsigned long long)job->id);
	err = link_cli_call(a->url, "node", job->asked ? result : first, CALL_TIMEOUT_MS, &reply, &answer, &em);
	free(first);
	if (err == DB_OK && (json = json_parse(answer.text, answer.len, NULL)) == NULL)
		err = errmsg_set(&em, DB_INVALID, "its answer is not understood");
	if (err == DB_OK && show) {
		buf_put(&job->text, answer.text, answer.len);
	} else if (err == DB_OK) {
		decided = take_answer(a, job, json);
	} else if (job->asked) {
		decided = false; /* it may be restarted: its successor tells */
	} else if (err == DB_TIMEOUT) {
		fail_unknown(job, QUERY_REMOTE_ERROR,
			     show ? "the supervisor does not answer"
				  : "the supervisor does not answer; the change may still be made, see SHOW REPLICAS");
	} else {
		query_error_set(&job->error, QUERY_REMOTE_ERROR,
				"the supervisor, which keeps the members, cannot be reached: %.200s", em.text);
		job->error.outcome_unknown = !show && err != DB_UNAVAILABLE;
	}
	json_free(json);
	buf_fini(&reply);
	return decided;
}

static bool advance(struct admin *a, struct admin_job *job)
{
	uint64_t now_ms = clock_mono_ms();

	if (now_ms >= job->deadline_ms && job->asked)
		return fail_unknown(job, QUERY_TIMEOUT, "the change takes longer; it goes on, see SHOW REPLICAS");
	if (now_ms >= job->deadline_ms)
		return fail(job, QUERY_TIMEOUT, "the request waited too long and was not executed");
	job->next_ms = now_ms + POLL_MS;
	return ask(a, job);
}

/* ---- the thread */

/* The job that is due first, taken out of the list; NULL: none is due, *wait_ms says for how long. */
static struct admin_job *take_due(struct admin *a, uint64_t *wait_ms)
{
	uint64_t now_ms = clock_mono_ms();
	struct admin_job *job, *first = NULL;

	LIST_FOREACH(job, &a->jobs, listed)
		if (first == NULL || job->next_ms < first->next_ms)
			first = job;
	*wait_ms = first != NULL ? first->next_ms - now_ms : THREAD_FOREVER;
	if (first == NULL || first->next_ms > now_ms)
		return NULL;
	LIST_REMOVE(first, listed);
	return first;
}

static void enqueue(struct admin *a, struct admin_job *job)
{
	pthread_mutex_lock(&a->mutex);
	LIST_INSERT_HEAD(&a->jobs, job, listed);
	pthread_mutex_unlock(&a->mutex);
}

static void run(void *arg)
{
	struct admin *a = arg;
	struct admin_job *job;
	uint64_t wait_ms;

	while (!a->thread.stopping) {
		pthread_mutex_lock(&a->mutex);
		job = take_due(a, &wait_ms);
		pthread_mutex_unlock(&a->mutex);
		if (job == NULL)
			thread_wait(&a->thread, wait_ms);
		else if (advance(a, job))
			job->done(job);
		else
			enqueue(a, job);
	}
}

void admin_submit(struct admin *a, struct admin_job *job)
{
	job->error.code = QUERY_OK;
	job->asked = false;
	job->next_ms = 0;
	enqueue(a, job);
	thread_wake(&a->thread);
}

enum db_err admin_create(struct admin **out, const char *path, const char *node_id, const struct cluster_config *config,
			 struct errmsg *em)
{
	struct admin *a = calloc(1, sizeof(*a));
	enum db_err err;

	*out = a;
	if (a == NULL)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	snprintf(a->ending, sizeof(a->ending), "ENDING %.32s", node_id);
	a->config = config;
	pthread_mutex_init(&a->mutex, NULL);
	err = link_ipc_url(a->url, path, em);
	return err == DB_OK ? thread_start(&a->thread, "admin", 0, run, a, em) : err;
}

void admin_free(struct admin *a)
{
	struct admin_job *job;

	if (a == NULL)
		return;
	thread_stop(&a->thread);
	while ((job = LIST_FIRST(&a->jobs)) != NULL) {
		LIST_REMOVE(job, listed);
		fail(job, QUERY_NO_MASTER,
		     job->asked ? "the node is stopping; the change goes on, see SHOW REPLICAS"
				: "the node is stopping; the request was not executed");
		job->error.outcome_unknown = job->asked;
		job->done(job);
	}
	pthread_mutex_destroy(&a->mutex);
	free(a);
}
