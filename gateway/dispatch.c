/*
 * dispatch.c - gathers the facts about a request and this node, asks route.h where the request goes, and hands it over.
 *
 * What a request does shows when SQLite has prepared its statements, on this node's snapshot. That is only done where
 * the answer depends on it. A few statements take long to prepare: INSERTs of many megabytes, or short texts that name
 * the same common table expression twice, again and again. Those are prepared on a slow-query thread, and the request
 * comes back.
 *
 * In a group of partitions every node prepares and plans a request, because its keys may be another partition's.
 */
#include <stdio.h>
#include <string.h>
#include <xxhash.h>

#include "common/base/clock.h"
#include "engine/query/feed/past.h"
#include "engine/query/partition_rules/group.h"
#include "gateway/destinations.h"
#include "gateway/forward/repeatable.h"
#include "gateway/hrana/hrana.h"
#include "gateway/read_kept.h"
#include "gateway/remote_names.h"
#include "master/replication/lease.h"

#define CATALOG_READ_US 1000000 /* how often a replica of a plain cluster looks for a catalog */

/* What preparing the statements has shown. */
struct prepared {
	bool is_known;
	bool was_slow;
	enum query_kind kind;
	struct query_error error; /* code QUERY_OK: kind holds */
};

/* At http_read_port the default is weaker. Not on a replica that has just started: it shows its last checkpoint. */
static enum query_consistency consistency_of(const struct front_request *req, const struct roles_view *view)
{
	unsigned read_port = frontend_get_options(req->worker->frontend)->config->http_read_port;
	const struct query_request *query = req->query;

	if (read_port == 0 || query->names_consistency || http_request_local_port(req->http) != read_port ||
	    (view->role == WIRE_ROLE_REPLICA && !view->lag_known))
		return query->consistency;
	return query->max_lag_ms == UINT64_MAX ? QUERY_SESSION : QUERY_STALE;
}

static void get_facts(struct route_facts *f, const struct front_request *req, const struct roles_view *view)
{
	const struct query_request *query = req->query;

	memset(f, 0, sizeof(*f));
	f->kind = req->kind;
	f->is_forwarded = req->is_forwarded;
	f->is_master = view->role == WIRE_ROLE_MASTER;
	f->is_ready = view->ready;
	f->awaits_hosts = f->is_master && view->awaits_hosts;
	f->knows_master = view->master_http[0] != '\0' && view->contact == MASTER_HEARD;
	f->lag_known = view->lag_known;
	f->lag_ms = view->lag_ms;
	f->visible_lsn = front_visible_lsn(req->worker);
	f->hops = front_request_hops(req);
	if (query == NULL) {
		f->role = f->rank = http_request_role(req->http);
		return;
	}
	f->role = query->role;
	f->rank = front_request_rank(req);
	f->consistency = consistency_of(req, view);
	f->min_lsn = query->min_lsn;
	if (view->is_refused && query->min_lsn != 0) /* Its LSN does not show that it has the client's write. */
		f->lag_ms = UINT64_MAX;
	f->max_lag_ms = query->max_lag_ms;
	f->names_snapshot = req->snapshot_header != NULL;
	f->has_request_id = query->request_id != NULL;
}

/* The catalog that the worker saw last usually does: a request that runs here with another one fails, and comes back.
 * That does not hold for a request that asks other clusters, waits for an LSN, has "as_of", or is only forwarded. */
static const struct catalog *get_catalog(const struct route_facts *f, const struct front_request *req)
{
	struct front_worker *w = req->worker;
	const struct catalog *catalog = group_last_catalog(w->conn);

	if (catalog != NULL ? catalog->version >= req->sender_version
			    : req->sender_version == 0 && req->federated == NULL && f->min_lsn <= f->visible_lsn &&
				  (req->query == NULL || req->query->as_of[0] == '\0') &&
				  (f->is_master || f->consistency != QUERY_LINEARIZABLE ||
				   req->started_us < w->catalog_read_us + CATALOG_READ_US))
		return catalog;
	w->catalog_read_us = req->started_us;
	return frontend_get_catalog(req->http);
}

/* An LSN belongs to one partition, and a client cannot tell to which. So a session's reads are linearizable. */
static void add_group(struct route_facts *f, const struct front_request *req)
{
	const struct catalog *catalog = get_catalog(f, req);

	f->lacks_catalog = (catalog != NULL ? catalog->version : 0) < req->sender_version;
	if (catalog == NULL)
		return;
	f->place = ROWS_UNPLANNED;
	if (f->min_lsn != 0 && http_is_subrequest(req->http)) /* barrier.c waits for an LSN of this partition. */
		return;
	if (f->consistency == QUERY_SESSION || f->min_lsn != 0)
		f->consistency = QUERY_LINEARIZABLE;
	f->min_lsn = 0;
}

static bool is_about_rows(const struct front_request *req)
{
	return req->kind == REQUEST_SQL || req->kind == REQUEST_LONG_READ || req->kind == REQUEST_JOIN ||
	       req->kind == REQUEST_FILL;
}

static bool is_about_feed(const struct front_request *req)
{
	return req->kind == REQUEST_START_FEED || req->kind == REQUEST_STOP_FEED || req->kind == REQUEST_SHOW_FEED ||
	       req->kind == REQUEST_SHOW_SINKS || req->kind == REQUEST_REMOVE_SINK;
}

static void set_plan(struct front_request *req, struct request_plan *plan)
{
	request_plan_free(req->plan);
	req->plan = plan;
	req->query->claim = plan != NULL && plan->partition != 0 ? &plan->claim : NULL;
}

/* A node that lacks events would show the wrong state. So a replica forwards the request, and a new master waits. */
static void add_as_of(struct route_facts *f, const struct front_request *req, uint64_t term)
{
	struct query_conn *c = req->worker->conn;

	if (f->is_master && f->is_ready)
		f->is_ready = !past_may_have_gap(c, term);
	if (f->consistency != QUERY_LINEARIZABLE && f->min_lsn <= f->visible_lsn && f->lag_ms != UINT64_MAX &&
	    (req->query->min_lsn > f->visible_lsn || past_may_have_gap(c, term) ||
	     !past_has_position(c, req->query->as_of)))
		f->consistency = QUERY_LINEARIZABLE;
}

/* Any moment between a request's arrival and its execution will do for the lease, so one host never reads the clock. */
static void add_lease(struct route_facts *f, struct front_request *req, uint64_t until_us)
{
	if (!f->is_master || until_us == LEASE_FOREVER)
		return;
	if (req->lease_asked_us == 0)
		req->lease_asked_us = clock_boot_us();
	f->lacks_lease = req->lease_asked_us >= until_us;
	f->lag_known = until_us > 0;
	f->lag_ms = f->lacks_lease ? (req->lease_asked_us - until_us) / 1000 + 1 : 0;
}

bool frontend_has_lease(const struct frontend *f)
{
	const struct roles_view view = role_view(&frontend_get_options(f)->role);

	return view.role == WIRE_ROLE_MASTER && view.ready && !view.awaits_hosts &&
	       clock_boot_us() < view.lease_until_us;
}

static void add_prepared(struct route_facts *f, const struct prepared *p, const struct front_request *req)
{
	const struct request_plan *plan = req->plan;

	if (plan == NULL)
		f->place = f->place == ROWS_IN_CLUSTER ? ROWS_IN_CLUSTER : ROWS_IN_SEVERAL;
	else if (plan->partition == 0)
		f->place = ROWS_IN_SEVERAL;
	else
		f->place = plan->partition == plan->catalog->self ? ROWS_IN_THIS_PARTITION : ROWS_IN_OTHER_PARTITION;
	if (p->error.code == QUERY_SQL_ERROR && explain_partitions_is_asked(req->query)) {
		f->kind = REQUEST_EXPLAIN;
	} else if (p->error.code != QUERY_OK) {
		f->kind = REQUEST_FAULTY;
		f->error = p->error.code;
		f->text_role = query_text_role(req->query);
	} else if (f->kind == REQUEST_SQL && p->kind == QUERY_KIND_READ) {
		f->kind = p->was_slow ? REQUEST_LONG_READ : REQUEST_READ;
	} else if (f->kind == REQUEST_SQL) {
		f->kind = REQUEST_WRITE;
	}
}

/* DDL may have been acknowledged while this partition has only prepared it. So a request that names an unknown table
 * waits for such a transaction, and is then prepared once more. True: the request is taken. */
static bool awaits_ddl(struct front_request *req)
{
	static const struct partition_claim no_keys = {.version = 1};

	if (req->has_awaited_ddl || frontend_get_catalog(req->http) == NULL)
		return false;
	req->has_awaited_ddl = true;
	if (!wait_for_locks(req, &no_keys))
		front_request_dispatch(req);
	return true;
}

/* A partition whose catalog still has this removed cluster tries again. */
static void refuse_faulty(struct front_request *req, const struct query_error *error)
{
	const struct catalog *catalog = group_last_catalog(req->worker->conn);

	if (req->sender_version != 0 && catalog != NULL && !partition_set_has(catalog->members, catalog->self))
		front_request_fail(req, QUERY_NO_MASTER, error->message);
	else if (!awaits_ddl(req))
		front_request_fail_with(req, error);
}

static void refuse_role(struct front_request *req)
{
	const char *role = auth_role_name(req->query->role);
	char name[CONFIG_ROLE_NAME_MAX];
	struct query_error error;

	if (http_request_grant(req->http).kind != ROLE_RANKED) {
		http_request_put_role(req->http, name);
		role = name;
	}
	query_error_set_named_role(&error, "this statement", route_role_needed(req->kind), role);
	front_request_deny(req, &error);
}

static void refuse_hops(struct front_request *req)
{
	char name[FEDERATED_NAME_MAX] = "partitions", why[FEDERATED_NAME_MAX + 160];

	if (req->federated != NULL)
		federated_ref_name(name, sizeof(name), federated_request_first_ref(req->federated));
	snprintf(
	    why, sizeof(why),
	    "%s: the request has been passed on %u times already, which is the limit: do nodes refer to each other "
	    "in a circle?",
	    name, HOPS_MAX);
	front_request_fail(req, QUERY_REMOTE_ERROR, why);
}

static void hand_over(struct front_request *req, enum route route, struct prepared *p, const struct roles_view *view)
{
	/* Unlike a short read, these cannot start again when they meet a stale index. */
	if ((route == ROUTE_FILL || route == ROUTE_STREAM || route == ROUTE_STEP || route == ROUTE_READ_AT_CUT ||
	     route == ROUTE_GROUP_WRITE) &&
	    wait_for_indexes(req))
		return;
	if ((route == ROUTE_WRITE || route == ROUTE_SHOW) && is_about_feed(req) && group_feed_takes(req))
		return;
	if (route != ROUTE_READ_HERE && route != ROUTE_PARK && route != ROUTE_WAIT_FOR_LEASE)
		activity_enter(front_request_activity(req),
			       route == ROUTE_WAIT_FOR_LSN ? ACTIVITY_WAITING : ACTIVITY_RUNNING);
	if (req->snapshot_header != NULL && p->is_known && p->error.code == QUERY_OK && p->kind == QUERY_KIND_READ &&
	    read_kept_takes(req, route))
		return;
	switch (route) {
	case ROUTE_RESOLVE_NAMES:
		remote_names_resolve(req);
		break;
	case ROUTE_READ_HERE:
		if (!wait_for_locks(req, req->query->claim))
			read_here(req);
		break;
	case ROUTE_READ_SLOWLY:
		if (!wait_for_locks(req, req->query->claim))
			read_slowly(req);
		break;
	case ROUTE_WRITE:
		write_here(req, p->error.code == QUERY_OK && p->kind == QUERY_KIND_WRITE_ALONE);
		break;
	case ROUTE_FILL:
		fill_and_write(req);
		break;
	case ROUTE_WRITE_STATE:
		write_state_answer(req);
		break;
	case ROUTE_REVOKE:
		revoke_here(req);
		break;
	case ROUTE_CANCEL:
		cancel_by_key(req);
		break;
	case ROUTE_SHOW:
		show_here(req);
		break;
	case ROUTE_STREAM:
		hrana_start(req, view->term);
		break;
	case ROUTE_STEP:
		step_here(req);
		break;
	case ROUTE_SUPERVISOR:
		ask_supervisor(req);
		break;
	case ROUTE_MASTER:
		forward_start(req, view->master_http);
		break;
	case ROUTE_OTHER_CLUSTER:
		federate_start(req);
		break;
	case ROUTE_OTHER_PARTITION:
		ship_to_partition(req);
		break;
	case ROUTE_READ_AT_CUT:
		read_at_cut(req);
		break;
	case ROUTE_GROUP_WRITE:
		group_write(req);
		break;
	case ROUTE_EXPLAIN:
		if (!awaits_ddl(req))
			explain_partitions(req);
		break;
	case ROUTE_WAIT_FOR_LEASE:
		park_for_lease(req, view);
		break;
	case ROUTE_WAIT_FOR_LSN:
		wait_for_lsn(req);
		break;
	case ROUTE_REFUSE_ROLE:
		refuse_role(req);
		break;
	case ROUTE_REFUSE_HOPS:
		refuse_hops(req);
		break;
	case ROUTE_REFUSE_NOT_MASTER:
		front_request_fail(req, QUERY_NO_MASTER, "this node is not the master; the request was not executed");
		break;
	case ROUTE_REFUSE_AWAITED:
		front_request_fail(req, QUERY_NO_QUORUM, ROLES_AWAITS_HOSTS "; the request was not executed");
		break;
	case ROUTE_REFUSE_FAULTY:
		refuse_faulty(req, &p->error);
		break;
	case ROUTE_PREPARE: /* was done */
	case ROUTE_PARK:
		park_request(req);
		break;
	}
}

static void on_prepared_slowly(struct front_request *req, struct slow_fill *result);

static bool is_up(struct frontend *f, unsigned partition)
{
	bool is_unfit;

	pthread_mutex_lock(&f->mutex);
	is_unfit = partition_set_has(f->partitions_unwritable, partition);
	pthread_mutex_unlock(&f->mutex);
	return !is_unfit && !partition_contacts_is_failing(remote_access_contacts(f->options.access), partition);
}

/* Taking turns would send all rows of a table to one partition if a client alternates between tables. */
unsigned pick_id_partition(struct frontend *f, const struct catalog *catalog, uint64_t seed)
{
	for (uint64_t draw = 0; draw < PARTITIONS_MAX; draw++) {
		unsigned p = catalog_owner(catalog, XXH3_64bits_withSeed(&seed, sizeof(seed), draw));

		if (p == catalog->self || is_up(f, p))
			return p;
	}
	return catalog->self;
}

/* Only a master knows which partitions are up. A request from another partition has been placed already. */
static void place_new_keys(struct front_request *req, bool is_master)
{
	const struct catalog *catalog = group_last_catalog(req->worker->conn);
	struct frontend *f = req->worker->frontend;

	if (catalog != NULL && f->options.config->query.spread_keys)
		req->query->id_partition = is_master && req->sender_version == 0 && req->ship_tries == 0
					       ? pick_id_partition(f, catalog, req->started_us)
					       : catalog->self;
}

/* False: it takes long, and a slow-query thread does it; the request is taken. */
static bool prepare(struct front_request *req, struct prepared *p, bool in_group, bool is_master)
{
	struct query_conn *c = req->worker->conn;
	struct request_plan *plan = NULL;
	enum query_outcome outcome = QUERY_ANSWERED;

	if (p->is_known)
		return true;
	if (req->kind != REQUEST_SQL)
		request_plan_by_names(c, req->query, &plan, &p->error);
	else
		outcome = query_classify_briefly(c, req->query, &p->kind, &p->error);
	if (in_group && (outcome != QUERY_ANSWERED || p->kind != QUERY_KIND_READ))
		place_new_keys(req, is_master);
	if (in_group && req->kind == REQUEST_SQL && outcome == QUERY_ANSWERED)
		outcome = request_plan_briefly(c, req->query, &plan, &p->error);
	if (in_group)
		set_plan(req, plan);
	p->is_known = outcome != QUERY_OVER_BUDGET;
	if (!p->is_known)
		slow_step(req, NULL, on_prepared_slowly);
	return p->is_known;
}

static bool refuses_token(struct front_request *req)
{
	const char *token = http_request_bearer(req->http);
	char name[TOKEN_NAME_MAX + 1];
	struct auth_memo memo;

	req->was_fenced = false;
	token = token == NULL && req->query != NULL ? req->query->token : token;
	if (token == NULL ||
	    auth_check(req->worker->frontend->options.auth, &memo, token, strlen(token), true, name) == AUTH_OK)
		return false;
	front_request_fail(req, QUERY_UNAUTHORIZED, "the token was revoked or has expired");
	return true;
}

/* Short reads run on the HTTP worker, so they queue up in its sockets. A stream would lose its state by a refusal. */
static bool is_late_read(struct front_request *req, enum route route)
{
	if (route != ROUTE_READ_HERE && (route != ROUTE_STREAM || req->hrana->baton.id != NULL))
		return false;
	if (route == ROUTE_STREAM && pipeline_is_heartbeat(&req->hrana->pipeline))
		return false;
	return http_request_is_late(req->http) && (route == ROUTE_READ_HERE || forward_is_read(req));
}

static bool may_use_spare(const struct front_request *req)
{
	const enum urgency urgency = front_request_urgency(req);

	return urgency == URGENCY_ENDS_WAIT ||
	       (urgency == URGENCY_MAY_END_WAIT && !http_spares_are_scarce(req->worker->worker));
}

static void dispatch(struct front_request *req, struct prepared *p)
{
	struct roles_view view;
	struct route_facts facts;
	enum route route;

	if (activity_is_cancelled(front_request_activity(req))) {
		front_request_fail(req, QUERY_TIMEOUT, ACTIVITY_CANCELLED);
		return;
	}
	if (http_request_is_spare(req->http) && !may_use_spare(req)) {
		http_spare_refusal(req->worker->worker, &p->error);
		front_request_fail_with(req, &p->error);
		return;
	}
	if ((req->kind != REQUEST_QUERIES && fence_takes(req)) || (req->was_fenced && refuses_token(req)))
		return;
	view = role_view(&frontend_get_options(req->worker->frontend)->role);
	get_facts(&facts, req, &view);
	if (is_about_rows(req))
		add_group(&facts, req);
	if (req->query != NULL && req->query->as_of[0] != '\0')
		add_as_of(&facts, req, view.term);
	add_lease(&facts, req, view.lease_until_us);
	while ((route = route_of(&facts)) == ROUTE_PREPARE) {
		if (!prepare(req, p, facts.place != ROWS_IN_CLUSTER, facts.is_master))
			return;
		add_prepared(&facts, p, req);
	}
	if (!facts.is_master && route_reads_locally(route))
		role_note_reader(&frontend_get_options(req->worker->frontend)->role);
	if (is_late_read(req, route))
		front_request_fail(req, QUERY_OVERLOADED, "too many reads are waiting; try again later");
	else
		hand_over(req, route, p, &view);
}

/* When it has to wait now, its statements are prepared again afterwards: the schema may have changed by then. */
static void on_prepared_slowly(struct front_request *req, struct slow_fill *result)
{
	struct prepared p = {.is_known = true, .was_slow = true, .kind = result->kind, .error = result->error};

	set_plan(req, result->plan);
	result->plan = NULL;
	dispatch(req, &p);
}

void front_request_dispatch(struct front_request *req)
{
	struct prepared p = {.error = {.statement = -1}};

	front_request_speaks(req);
	dispatch(req, &p);
}

void front_request_dispatch_write(struct front_request *req)
{
	struct prepared p = {.is_known = true, .kind = QUERY_KIND_WRITE, .error = {.statement = -1}};

	dispatch(req, &p);
}

/* The writer may have a catalog that no reader sees yet. */
void front_request_retry_or_fail(struct front_request *req, const struct query_error *error)
{
	uint64_t version = req->plan != NULL ? req->plan->claim.version : 0;
	const struct catalog *catalog;

	if (is_about_rows(req) && error->reason == QUERY_REASON_STALE_INDEX) {
		if (!wait_for_indexes(req))
			park_request(req);
		return;
	}
	if (!is_about_rows(req) || (error->reason != QUERY_REASON_STALE_CATALOG &&
				    (error->reason != QUERY_REASON_LOCKED || front_request_is_passed_on(req)))) {
		front_request_fail_with(req, error);
		return;
	}
	catalog = frontend_get_catalog(req->http);
	if (clock_mono_ms() >= req->deadline_ms)
		front_request_fail(req, QUERY_TIMEOUT,
				   "the time ran out while the partitions were changing; the request was not executed");
	else if (catalog != NULL && catalog->version != version)
		front_request_dispatch(req);
	else
		park_request(req);
}

void front_dispatch_list(struct request_list *list)
{
	struct request_list taken = TAILQ_HEAD_INITIALIZER(taken);
	struct front_request *req;

	TAILQ_CONCAT(&taken, list, listed);
	while ((req = TAILQ_FIRST(&taken)) != NULL) {
		TAILQ_REMOVE(&taken, req, listed);
		front_request_dispatch(req);
	}
}
