/*
 * send.c - see send.h.
 *
 * A call is in the writer, or has a fetch, or waits for its timer or a bundle. During a fetch, the timer checks that
 * the address is alive.
 */
#include "partition/router/send.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/base/clock.h"
#include "common/base/container.h"
#include "common/base/log.h"
#include "common/client/retry.h"
#include "gateway/destinations.h"
#include "gateway/forward/front_fetch.h"
#include "partition/claims/job_claims.h"

#define ROUND_US_MAX 1000000 /* for so long, even an overdue step waits for a majority to confirm this master */
#define PAUSE_MS     5
#define CHECK_MS     100
#define GRACE_MS     250 /* a partition is awaited so much longer than the deadline, because its own error says more */
#define DAY_MS       86400000

#define BUNDLE_MS         500 /* a bundle's time, which bounds what a long step in it costs the others */
#define BUNDLED_BYTES_MAX 4096

struct step_call {
	LIST_ENTRY(step_call) listed; /* in the worker's list */
	struct step_sending sending;  /* without its pointers to the catalog, the step and the trace_id */
	bool is_own;                  /* it is for this cluster */
	bool is_to_master;            /* it is a replica's heartbeat, to which remote.nodes does not apply */
	enum step_kind kind;
	unsigned level; /* as in struct remote_request */
	struct buf message;
	struct query_request request; /* has the trace_id, and stands for the client's in the writer */
	struct event *timer;          /* NULL until it is needed */
	struct lock_wait wait;
	struct query_error error; /* of the last try */
	bool has_failed;          /* for good: the timer reports it */
	bool may_have_run;

	/* In this node's writer. */
	uint64_t lease_asked_us; /* as in struct front_request */
	bool awaits_lease;
	struct step *step;
	struct write_job job;
	struct http_task task;

	/* Over HTTP. */
	uint8_t cluster_id[CATALOG_CLUSTER_ID_SIZE];
	enum { ALONE, QUEUED, BUNDLED } company;
	bool may_wait;
	struct partition_tries tries;
	struct front_fetch *fetch;
	bool is_silent; /* the last fetch was withdrawn, because its address did not answer */
	int status;
	struct buf body;
};

static void try_step(struct step_call *call);

static const struct frontend_options *options_of(const struct step_call *call)
{
	return frontend_get_options(call->sending.worker->frontend);
}

/* ---- ends and pauses */

static void call_free(struct step_call *call)
{
	assert(call->fetch == NULL);
	if (call->timer != NULL)
		event_free(call->timer);
	buf_fini(&call->message);
	buf_fini(&call->job.answer);
	buf_fini(&call->body);
	free(call->step);
	free((char *)(uintptr_t)call->tries.addresses);
	free(call);
}

static void deliver(struct step_call *call, struct step_reply *reply)
{
	const struct step_sending sending = call->sending;

	assert(call->company == ALONE || sending.worker->stopping); /* A bundle points to its calls. */
	reply->error.outcome_unknown = call->may_have_run;
	if (step_is_write(call->kind))
		mark_raise(&sending.worker->heard[sending.partition], (struct mark){reply->generation, reply->lsn});
	log_set_request_id(call->request.trace_id[0] != '\0' ? call->request.trace_id : NULL);
	LIST_REMOVE(call, listed);
	call_free(call);
	if (sending.done != NULL)
		sending.done(sending.arg, sending.partition, reply);
	else
		step_reply_fini(reply);
}

/* The client's fault keeps its code and words. Anything else is a fault of the partition. */
static void deliver_error(struct step_call *call)
{
	const struct query_error *why = &call->error;
	struct step_reply reply = {.status = STEP_STATUS_FAILED, .error = *why};
	bool keeps_code = why->code == QUERY_TIMEOUT || why->code == QUERY_OVERLOADED || call->step != NULL;

	if (!front_status_settles(query_code_http_status(why->code)) || why->code == QUERY_NOT_FOUND) {
		query_error_set(&reply.error, keeps_code ? why->code : QUERY_REMOTE_ERROR, "partition %u: %s",
				call->sending.partition, why->message);
		if (!query_reason_is_sent(why->reason)) /* ADD PARTITION explains why a cluster has refused it. */
			reply.error.reason = why->reason;
	}
	deliver(call, &reply);
}

static void deliver_bytes(struct step_call *call, const struct buf *bytes)
{
	struct step_reply reply;

	if (!bytes->failed && step_reply_decode(&reply, call->kind, bytes->data, bytes->len)) {
		deliver(call, &reply);
		return;
	}
	call->may_have_run = true;
	query_error_set(&call->error, QUERY_REMOTE_ERROR, "its reply cannot be read");
	deliver_error(call);
}

static void on_timer(evutil_socket_t fd, short what, void *arg);

static void start_timer(struct step_call *call, unsigned ms)
{
	const struct timeval after = {ms / 1000, ms % 1000 * 1000};

	if (call->timer == NULL)
		call->timer = evtimer_new(http_worker_base(call->sending.worker->worker), on_timer, call);
	if (call->timer == NULL || evtimer_add(call->timer, &after) != 0)
		log_error("cannot add a timer: a step for partition %u may wait too long", call->sending.partition);
}

/* call->error says why the last try has failed. */
static void try_later(struct step_call *call, bool is_worthwhile)
{
	assert(call->fetch == NULL && !call->has_failed);
	is_worthwhile &= call->kind != STEP_KIND_FEED || !call->sending.worker->frontend->stopping;
	call->has_failed = !is_worthwhile || clock_mono_ms() + PAUSE_MS >= call->sending.deadline_ms;
	start_timer(call, call->has_failed ? 0 : PAUSE_MS);
}

/* ---- this node's writer */

/* Steps that add no client's rows may use the disk's reserve: reads need the clock and the end of prepared
 * transactions, and an admin may stop the move that fills the disk. */
static bool may_use_reserve(const struct step *step)
{
	bool is_own = step->kind != STEP_KIND_INTAKE || step->intake_op == INTAKE_SWEEP;

	for (size_t i = 0; is_own && i < step->statement_count; i++)
		is_own = step->statements[i].is_trusted;
	return is_own;
}

enum query_code step_submit(struct front_worker *w, struct write_job *job, struct query_error *error)
{
	const struct role_functions *role = &frontend_get_options(w->frontend)->role;
	struct errmsg em = {0};
	enum db_err err;

	assert(step_is_job(job->step->kind));
	if (job->step->kind == STEP_KIND_EXECUTE)
		return execute_step(w, job, error);
	if (job->step->kind == STEP_KIND_FINISH)
		job->deadline_ms += DAY_MS; /* it must succeed, even if its sender stops waiting */
	job->uses_reserve = may_use_reserve(job->step);
	if (!job_claims_begin_write(w->frontend, job)) {
		job->done(job);
		return QUERY_OK;
	}
	err = role->submit(role->roles, job, &em);
	if (err == DB_OK)
		return QUERY_OK;
	job->outcome = WRITE_ERROR;
	job_claims_end_write(w->frontend, job);
	if (err == DB_BUSY)
		return query_error_set(error, QUERY_OVERLOADED, "too many writes are waiting; try again later");
	return query_error_set(error, err == DB_FULL ? QUERY_INTERNAL : QUERY_NO_MASTER, "%s", em.text);
}

static void on_written(struct http_task *task)
{
	struct step_call *call = CONTAINER_OF(task, struct step_call, task);
	struct write_job *job = &call->job;

	if (job->outcome == WRITE_DONE) {
		fence_note_write(call->sending.worker->frontend, job);
		step_reply_set_lsn(&job->answer, job->lsn);
		deliver_bytes(call, &job->answer);
		return;
	}
	call->may_have_run |= job->error.outcome_unknown;
	call->error = job->error;
	if (job->outcome == WRITE_MOVED)
		try_step(call);
	else
		deliver_error(call);
}

static void on_job_done(struct write_job *job)
{
	struct step_call *call = CONTAINER_OF(job, struct step_call, job);

	job_claims_end_write(call->sending.worker->frontend, job);
	http_worker_post(call->sending.worker->worker, &call->task);
}

static void write_locally(struct step_call *call, const struct roles_view *view)
{
	if (call->step == NULL && step_decode(&call->step, call->message.data, call->message.len, &call->error)) {
		try_later(call, false);
		return;
	}
	if (call->lease_asked_us == 0)
		call->lease_asked_us = clock_boot_us();
	if (!view->ready || call->lease_asked_us >= view->lease_until_us) {
		query_error_set(&call->error, QUERY_NO_QUORUM, "its master does not reach a majority of the voters");
		front_worker_await_lease(call->sending.worker);
		call->awaits_lease = true;
		if (view->ready && clock_boot_us() < MIN(view->trusted_until_us, call->lease_asked_us + ROUND_US_MAX))
			start_timer(call, PAUSE_MS);
		else
			try_later(call, true);
		return;
	}
	buf_fini(&call->job.answer);
	call->request.request_id = call->step->request_id;
	call->request.cancelled = call->sending.cancelled;
	call->request.activity = call->sending.activity;
	call->task.run = on_written;
	call->job = (struct write_job){.request = &call->request,
				       .trace_id = call->request.trace_id[0] != '\0' ? call->request.trace_id : NULL,
				       .step = call->step,
				       .deadline_ms = call->sending.deadline_ms,
				       .done = on_job_done};
	if (step_submit(call->sending.worker, &call->job, &call->error) != QUERY_OK)
		try_later(call, call->error.code == QUERY_NO_MASTER);
}

/* ---- HTTP */

/* A try that the deadline has interrupted says less than the failure before it. */
static void note_failure(struct step_call *call, enum db_err err, const struct errmsg *em)
{
	if (err != DB_TIMEOUT || call->tries.failures == 0 || call->error.code == QUERY_CONFLICT)
		query_error_set(&call->error, QUERY_REMOTE_ERROR, "%s", em->text);
}

/* A single address is tried again for a failover. But a router that fails has lost its transactions anyway. */
static void try_elsewhere(struct step_call *call)
{
	struct failed_try try = {RETRY_PARTITION, .is_repeatable = true, .addresses = call->tries.addresses};
	struct frontend *f = call->sending.worker->frontend;

	try.is_gone = call->is_silent || call->kind == STEP_KIND_STATUS || call->sending.addresses != NULL;
	try.may_recover =
	    partition_contacts_failed(remote_access_contacts(options_of(call)->access), &call->tries, clock_mono_ms());
	/* The partition may answer other steps at a new address, while the whole feed waits for this one. */
	try.may_recover &= call->kind != STEP_KIND_FEED || call->tries.failures * PAUSE_MS < REMOTE_PATIENCE_MS;
	pthread_mutex_lock(&f->mutex);
	try.is_final = call->status == query_code_http_status(QUERY_REMOTE_ERROR) &&
		       partition_set_has(f->partitions_outdated, call->sending.partition);
	pthread_mutex_unlock(&f->mutex);
	try_later(call, retry_is_due(&try));
}

static void on_refusal(struct step_call *call)
{
	struct query_error *error = &call->error;

	query_error_read(error, call->body.data, call->body.len);
	if (error->code == QUERY_OK) {
		query_error_set(error, QUERY_REMOTE_ERROR, "%s answers with status %d", call->tries.address,
				call->status);
		error->outcome_unknown = true;
	}
	call->may_have_run |= error->outcome_unknown;
	if (error->code == QUERY_NO_MASTER || error->code == QUERY_NO_QUORUM || error->code == QUERY_REMOTE_ERROR ||
	    error->code == QUERY_NOT_FOUND) {
		try_elsewhere(call);
		return;
	}
	partition_contacts_answered(remote_access_contacts(options_of(call)->access), &call->tries);
	if (call->status == 401
		? partition_contacts_refused(remote_access_contacts(options_of(call)->access), &call->tries)
		: lock_wait_note(&call->wait, error, clock_mono_ms()))
		try_step(call);
	else
		deliver_error(call);
}

static bool is_cancelled(const struct step_call *call)
{
	return call->sending.cancelled != NULL && atomic_load(call->sending.cancelled);
}

static void on_end(void *arg, enum db_err err, const struct errmsg *em)
{
	struct step_call *call = arg;

	call->is_silent = front_fetch_was_silent(call->fetch);
	call->fetch = NULL;
	if (call->timer != NULL)
		evtimer_del(call->timer);
	if (err != DB_OK) {
		call->may_have_run |= retry_may_have_run(err);
		note_failure(call, err, em);
		if (is_cancelled(call))
			try_later(call, false);
		else
			try_elsewhere(call);
	} else if (call->status != 200) {
		on_refusal(call);
	} else {
		partition_contacts_answered(remote_access_contacts(options_of(call)->access), &call->tries);
		deliver_bytes(call, &call->body);
	}
}

static void post(struct step_call *call, uint64_t now_ms)
{
	uint64_t deadline_ms = MAX(call->sending.deadline_ms, now_ms + 1);
	char token[REMOTE_TOKEN_MAX], wait[LOCK_WAIT_HEADER_SIZE], activity[ACTIVITY_HEADER_SIZE];
	const char *const headers[] = {wait, NULL};
	struct errmsg em = {0};
	enum db_err err = remote_access_partition(options_of(call)->access, &call->tries, token, &em);
	const struct remote_request request = {.address = call->tries.address,
					       .path = STEP_PATH,
					       .token = token,
					       .content_type = STEP_TYPE,
					       .trace_id = call->request.trace_id,
					       .activity = activity_put_header(call->sending.activity, true, activity),
					       .timeout_ms = deadline_ms - now_ms,
					       .patience_ms = activity_patience_ms(call->sending.activity, now_ms),
					       .cancels_on_close = call->sending.cancelled != NULL,
					       .headers = headers,
					       .body = call->message.data,
					       .body_len = call->message.len,
					       .deadline_ms = deadline_ms + (step_is_job(call->kind) ? GRACE_MS : 0),
					       .member = call->is_to_master,
					       .may_skip_pool = call->tries.may_skip_pool,
					       .at_once = true,
					       .level = call->level};
	const struct http_call_handler handler = {
	    .on_end = on_end, .arg = call, .status = &call->status, .body = &call->body, .body_max = SIZE_MAX};

	lock_wait_put_header(&call->wait, now_ms, wait);
	buf_clear(&call->body);
	if (err == DB_OK)
		err = front_fetch_start(&call->fetch, call->sending.worker, &request, &handler, &em);
	explicit_bzero(token, sizeof(token));
	if (err != DB_OK) {
		note_failure(call, err, &em);
		try_later(call, false);
	} else {
		start_timer(call, CHECK_MS);
	}
}

/* ---- a call */

static void try_step(struct step_call *call)
{
	struct roles_view view = {.role = WIRE_ROLE_REPLICA};

	assert(call->company == ALONE);
	assert(call->fetch == NULL && !call->has_failed);
	assert(call->timer == NULL || !evtimer_pending(call->timer, NULL)); /* It would start a second try. */
	call->awaits_lease = false;
	if (call->is_own && step_is_job(call->kind))
		view = role_view(&options_of(call)->role);
	if (view.role == WIRE_ROLE_MASTER) {
		write_locally(call, &view);
	} else if (call->tries.addresses[0] != '\0') {
		post(call, clock_mono_ms());
	} else {
		query_error_set(&call->error, QUERY_NO_MASTER, "this node is no longer its master");
		try_later(call, false);
	}
}

static void on_timer(evutil_socket_t, short, void *arg)
{
	struct step_call *call = arg;

	if (call->fetch != NULL && is_cancelled(call)) {
		front_fetch_cancel(call->fetch);
	} else if (call->fetch != NULL) {
		front_fetch_check_alive(call->fetch, &call->tries);
		start_timer(call, CHECK_MS);
	} else if (call->has_failed) {
		deliver_error(call);
	} else {
		try_step(call);
	}
}

/* The replies on which a step depends have come to the same worker. But a mover reads its rows without a step. */
static void put_marks(struct buf *out, const struct step_sending *sending)
{
	struct partition_set needed = marks_needed(sending->step, sending->catalog->members);
	struct front_worker *w = sending->worker;

	if (sending->step->kind == STEP_KIND_INTAKE) {
		uint64_t lsn = front_visible_lsn(w);
		struct roles_view view;
		const struct catalog *c = fence_refresh(w, &view);

		if (c != NULL && view.role == WIRE_ROLE_MASTER)
			mark_raise(&w->heard[c->self], (struct mark){c->generation, lsn});
	}
	for (unsigned p = 0; (p = partition_set_next(needed, p)) != 0;)
		if (p != sending->partition)
			mark_put(out, p, w->heard[p]);
}

/* NULL: memory is short. */
static struct step_call *call_create(const struct step_sending *sending, const char *addresses,
				     const uint8_t *cluster_id)
{
	struct step_call *call = calloc(1, sizeof(*call));
	struct step step = *sending->step;
	unsigned lowest = partition_set_next(step.participants, 0);
	struct buf marks = {0};

	if (call == NULL)
		return NULL;
	call->sending = *sending;
	call->kind = step.kind;
	/* A transaction that may hold locks in a lower partition must not queue behind those that hold none. */
	call->level = MAX(step_level(step.kind), lowest != 0 && lowest < sending->partition ? 2u : 1u);
	if ((step.kind == STEP_KIND_OPEN || step.kind == STEP_KIND_PREPARE) && step.flags & STEP_FLAG_KEEPS_LOCKS)
		call->level = 2;
	call->may_wait = step.may_wait;
	if (step_frees_waiters(&step) || (step.kind == STEP_KIND_DESCRIBE && step.describe_op == DESCRIBE_QUERIES))
		call->level = REMOTE_LEVEL_MAX;
	call->tries = (struct partition_tries){.partition = sending->partition, .addresses = strdup(addresses)};
	if (sending->trace_id != NULL)
		snprintf(call->request.trace_id, sizeof(call->request.trace_id), "%s", sending->trace_id);
	memcpy(call->cluster_id, cluster_id, sizeof(call->cluster_id));
	memcpy(step.cluster_id, cluster_id, sizeof(step.cluster_id));
	call->tries.is_repair = step_is_repair(&step);
	call->tries.suits_any_release = /* Its transactions must still end. */
	    step.kind == STEP_KIND_DESCRIBE || step.kind == STEP_KIND_FINISH || step.kind == STEP_KIND_RESOLVE;
	if (step.marks.left == 0 && sending->catalog != NULL) {
		put_marks(&marks, sending);
		rd_init(&step.marks, marks.data, marks.len);
	}
	step_encode(&call->message, &step);
	call->message.failed |= marks.failed;
	buf_fini(&marks);
	if (call->message.failed || call->tries.addresses == NULL) {
		call_free(call);
		return NULL;
	}
	LIST_INSERT_HEAD(&sending->worker->steps, call, listed);
	return call;
}

/* ---- bundles. A worker has at most one under way to each partition; meanwhile the next steps are queued. Without
 * bundles, transfers between two partitions took 1.3 times the CPU time at 32 connections. */

struct bundle {
	struct front_worker *worker;
	struct step_call *calls[STEP_BUNDLE_MAX];
	unsigned count;
};

static void send_bundle(struct front_worker *w, unsigned partition);

static void unbundle(struct step_call *call, struct rd *answer)
{
	bool may_have_run = rd_u8(answer);
	struct step_reply reply;
	size_t len = 0;
	const uint8_t *bytes = rd_blob(answer, SIZE_MAX, &len);

	call->company = ALONE;
	call->may_have_run |= may_have_run;
	if (bytes == NULL || !step_reply_decode(&reply, call->kind, bytes, len)) {
		call->may_have_run |= len > 0;
		try_step(call);
	} else if (reply.status == STEP_STATUS_LOCKED && call->may_wait) {
		step_reply_fini(&reply);
		try_step(call);
	} else {
		deliver(call, &reply);
	}
}

static void on_bundle(void *arg, unsigned partition, struct step_reply *reply)
{
	struct bundle *b = arg;
	struct rd answer;

	rd_init(&answer, reply->answer, reply->answer_len);
	for (unsigned i = 0; i < b->count && !b->worker->stopping; i++) {
		assert(b->calls[i]->company == BUNDLED && b->calls[i]->sending.partition == partition);
		b->calls[i]->may_have_run |= reply->error.outcome_unknown;
		unbundle(b->calls[i], &answer);
	}
	if (!b->worker->stopping)
		send_bundle(b->worker, partition);
	step_reply_fini(reply);
	free(b);
}

/* Sends the oldest of the queued steps, unless a bundle is under way. */
static void send_bundle(struct front_worker *w, unsigned partition)
{
	struct step_sending sending = {w, .partition = partition, .done = on_bundle};
	struct step_call *call, *carrier = NULL, *oldest[STEP_BUNDLE_MAX];
	struct bundle found = {.worker = w};
	struct buf steps = {0};
	unsigned queued = 0;

	LIST_FOREACH(call, &w->steps, listed) {
		if (call->sending.partition == partition && call->company == BUNDLED)
			return;
		if (call->sending.partition == partition && call->company == QUEUED)
			oldest[queued++ % STEP_BUNDLE_MAX] = call;
	}
	if ((found.count = MIN(queued, STEP_BUNDLE_MAX)) == 0)
		return;
	for (unsigned i = 0; i < found.count; i++) { /* a `finish` must precede the next step for its keys */
		found.calls[i] = oldest[(queued - 1 - i) % STEP_BUNDLE_MAX];
		assert(!found.calls[i]->is_own && !found.calls[i]->may_have_run);
		found.calls[i]->company = BUNDLED;
		buf_put_blob(&steps, found.calls[i]->message.data, found.calls[i]->message.len);
	}
	sending.step = &(struct step){STEP_KIND_RUN, .run_op = RUN_BUNDLE, .bundled_steps = {steps.data, steps.len}};
	sending.deadline_ms = clock_mono_ms() + BUNDLE_MS;
	if (!steps.failed && (sending.arg = malloc(sizeof(found))) != NULL)
		carrier = call_create(&sending, found.calls[0]->tries.addresses, found.calls[0]->cluster_id);
	buf_fini(&steps);
	if (carrier != NULL) {
		*(struct bundle *)sending.arg = found;
		carrier->level = step_level(STEP_KIND_FINISH);
		try_step(carrier);
		return;
	}
	free(sending.arg);
	LIST_FOREACH(call, &w->steps, listed)
		if (call->sending.partition == partition && call->company != ALONE)
			unbundle(call, &(struct rd){0});
}

/* A `decide` that meets a lock and may not wait aborts its transaction, so one that may wait goes alone. */
static bool should_bundle(const struct step_call *call, const struct step *step)
{
	const struct step_call *other;

	if (call->is_own || step->kind == STEP_KIND_OPEN || step->kind > STEP_KIND_FINISH || step->claim.all ||
	    (step->kind == STEP_KIND_DECIDE && step->may_wait) || call->message.len > BUNDLED_BYTES_MAX ||
	    call->sending.deadline_ms < clock_coarse_ms() + 4 * BUNDLE_MS)
		return false;
	if (activity_due(call->sending.activity, 0).leaves_ms != 0) /* A bundle has no header for that. */
		return false;
	LIST_FOREACH(other, &call->sending.worker->steps, listed)
		if (other != call && other->sending.partition == call->sending.partition)
			return true;
	return false;
}

/* ---- sending */

enum query_code step_send(const struct step_sending *sending, struct query_error *error)
{
	const struct catalog_partition *partition = &sending->catalog->partitions[sending->partition];
	const char *addresses = sending->addresses != NULL ? sending->addresses : partition->addresses;
	struct frontend *f = sending->worker->frontend;
	struct step_call *call;

	if (sending->worker->stopping)
		return query_error_set(error, QUERY_NO_MASTER, "the node is stopping");
	if (!step_passes_fence(sending->step) && fence_check(f, error) != QUERY_OK)
		return error->code;
	if (sending->catalog->revision < f->fence.located_from && !step_is_repair(sending->step))
		return query_error_set(error, QUERY_REMOTE_ERROR, "the partitions have new addresses; try again");
	if (addresses == NULL)
		return query_error_set(error, QUERY_REMOTE_ERROR, "partition %u is not in the group",
				       sending->partition);
	if ((call = call_create(sending, addresses, partition->cluster_id)) == NULL)
		return query_error_set(error, QUERY_INTERNAL, "out of memory");
	call->is_own = sending->partition == sending->catalog->self;
	call->is_to_master = call->is_own && call->kind == STEP_KIND_DESCRIBE && sending->addresses != NULL;
	call->company = should_bundle(call, sending->step) ? QUEUED : ALONE;
	if (call->company == QUEUED)
		send_bundle(sending->worker, sending->partition);
	else
		try_step(call);
	return QUERY_OK;
}

bool step_pause(const struct step_sending *sending, unsigned ms)
{
	struct step_call *call = sending->worker->stopping ? NULL : malloc(sizeof(*call));

	if (call == NULL)
		return false;
	*call = (struct step_call){.sending = *sending, .has_failed = true};
	LIST_INSERT_HEAD(&sending->worker->steps, call, listed);
	start_timer(call, ms);
	return true;
}

void step_end_pause(struct front_worker *w, const void *arg)
{
	struct step_call *call;

	LIST_FOREACH(call, &w->steps, listed)
		if (call->sending.arg == arg && call->has_failed)
			start_timer(call, 0);
}

void step_calls_on_lease(struct front_worker *w)
{
	struct step_call *call;

	LIST_FOREACH(call, &w->steps, listed)
		if (call->awaits_lease)
			start_timer(call, 0);
}

void step_calls_stop(struct front_worker *w)
{
	assert(w->stopping); /* Otherwise the callbacks could send further steps. */
	while (!LIST_EMPTY(&w->steps)) {
		struct step_call *call = LIST_FIRST(&w->steps);

		call->may_have_run |= call->company == BUNDLED;
		query_error_set(&call->error, QUERY_NO_MASTER, "the node is stopping");
		deliver_error(call);
	}
}
