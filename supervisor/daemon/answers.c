/* answers.c - see answers.h. */
#include "supervisor/daemon/answers.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/file/audit.h"
#include "common/base/clock.h"
#include "common/json/json.h"
#include "common/base/log.h"
#include "supervisor/net/addresses.h"
#include "supervisor/daemon/status_json.h"

void answers_put_result(struct buf *reply, const char *status, const char *code, const char *message, uint64_t id)
{
	struct json *json = json_new_object();

	json_add_string(json, "status", status);
	json_add_string(json, "code", code);
	json_add_string(json, "message", message);
	json_add_int(json, "id", (int64_t)id);
	json_add_int(json, "pid", getpid());
	json_write(reply, json);
	json_free(json);
}

/* A node that asked for its own removal cannot wait for its end: it gets the outcome as soon as only that is left. */
static bool put_ending(const struct answers *a, uint64_t id, struct buf *reply)
{
	struct cluster_view v;
	char code[32];

	cluster_view(a->cluster, &v);
	snprintf(code, sizeof(code), "ENDING node%u", cluster_number(a->cluster, v.ending_node));
	if (id != a->change.id || a->change.done || v.outcome[0] == '\0')
		return false;
	answers_put_result(reply, "running", code, v.outcome, id);
	return true;
}

static void put_pending(const struct pending_answer *p, const char *what, uint64_t id, struct buf *reply)
{
	char text[64];

	snprintf(text, sizeof(text), "another %s was requested meanwhile", what);
	if (id != p->id)
		answers_put_result(reply, "error", "OUTCOME_UNKNOWN", text, id);
	else if (!p->done)
		answers_put_result(reply, "running", "", "", id);
	else
		answers_put_result(reply, p->code[0] == '\0' ? "ok" : "error", p->code, p->text, id);
}

static void set_done(struct pending_answer *p, const char *code, const char *text)
{
	p->done = true;
	p->code = code;
	snprintf(p->text, sizeof(p->text), "%s", text);
}

static enum db_err find_node(const struct answers *a, unsigned *out, const char *text, struct errmsg *em)
{
	return addresses_find(out, text, &(struct addresses){cluster_members(a->cluster), a->config, a->host, NULL},
			      em);
}

static void answer_switchover(struct answers *a, const char *to, struct buf *reply)
{
	struct cluster_event ev = {.type = CLUSTER_SWITCHOVER, .node = CLUSTER_NOBODY};
	struct errmsg em = {0};

	if (to != NULL && (strncmp(to, "node", 4) != 0 || find_node(a, &ev.node, to, &em) != DB_OK)) {
		errmsg_set(&em, DB_NOTFOUND, "there is no node \"%.60s\" in this cluster", to);
		answers_put_result(reply, "error", "UNKNOWN_NODE", em.text, 0);
		return;
	}
	if (a->switchover.id != 0 && !a->switchover.done) {
		answers_put_result(reply, "error", "FAILED", "another switchover is under way", 0);
		return;
	}
	a->switchover.id++;
	a->switchover.done = false;
	a->feed(a->arg, &ev);
	put_pending(&a->switchover, "switchover", a->switchover.id, reply);
}

/* ---- members */

/* During the step the core answers what it refuses, and what only undoes another request: true, and the answer is in
 * a->immediate. Anything else it has accepted. */
static bool is_answered_at_once(struct answers *a, const struct cluster_event *ev)
{
	a->asking_change = true;
	a->immediate = (struct pending_answer){0};
	a->feed(a->arg, ev);
	a->asking_change = false;
	return a->immediate.done;
}

static void begin_change(struct answers *a, struct buf *reply)
{
	a->change_before = a->change;
	a->change.id++;
	a->change.done = false;
	put_pending(&a->change, "change", a->change.id, reply);
}

static void ask_for_change(struct answers *a, const struct cluster_event *ev, struct buf *reply)
{
	if (is_answered_at_once(a, ev))
		put_pending(&a->immediate, "change", 0, reply);
	else
		begin_change(a, reply);
}

static void put_busy(struct buf *reply)
{
	answers_put_result(reply, "error", "BUSY", "another change of the members is under way", 0);
}

/* The client of a removed master has its answer before that process has ended, and may send its next change at once. */
static bool put_again(const struct answers *a, struct buf *reply)
{
	struct cluster_view v;

	cluster_view(a->cluster, &v);
	if (v.ending)
		answers_put_result(reply, "error", "AGAIN", "another change of the members is under way", 0);
	return v.ending;
}

static void on_invited(void *arg, const char *refusal)
{
	struct answers *a = arg;

	a->inviting = false;
	if (refusal != NULL)
		set_done(&a->change, "FAILED", refusal);
	else if (is_answered_at_once(a, &a->invited))
		set_done(&a->change, a->immediate.code, a->immediate.text);
}

/* The core hears of a node on another host only when that host has said that it can run it. */
static void invite(struct answers *a, const struct cluster_event *ev, struct buf *reply)
{
	struct errmsg em = {0};

	if (a->change.id != 0 && !a->change.done) {
		put_busy(reply);
		return;
	}
	a->invited = *ev;
	if (peers_invite(a->peers, &a->invited.u.add, on_invited, a, &em) != DB_OK) {
		answers_put_result(reply, "error", "FAILED", em.text, 0);
	} else {
		a->inviting = true;
		begin_change(a, reply);
	}
}

/* "given" is the operator's text, and "address" is the same after address_book_resolve_alias(). */
static const char *given_address(struct addresses *out, const struct answers *a, const struct json *request)
{
	const char *given = json_get_string(request, "given");

	*out = (struct addresses){cluster_members(a->cluster), a->config, a->host, json_get_string(request, "address")};
	return given != NULL ? given : out->resolved;
}

static void answer_add(struct answers *a, const struct json *request, struct buf *reply)
{
	const struct members *members = cluster_members(a->cluster);
	struct cluster_event ev = {.type = CLUSTER_ADD};
	struct addresses addresses;
	const char *address = given_address(&addresses, a, request);
	struct errmsg em = {0};
	enum db_err err = addresses_new(&ev.node, &ev.u.add, address, &addresses, &em);
	bool is_new = err == DB_OK && !members_present(members->entries[ev.node].state);

	if (is_new && members_is_on(&ev.u.add, a->host))
		err = addresses_check_free(&ev.u.add, a->config, &em);
	if (is_new && err == DB_OK && members_is_on(&ev.u.add, a->host))
		err = peers_check_versions(a->peers, &ev.u.add, WIRE_MINOR, &em);
	ev.u.add.state = json_get_bool(request, "readonly") ? MEMBERS_READONLY : MEMBERS_VOTER;
	if (err != DB_OK)
		answers_put_result(reply, "error", err == DB_BUSY || err == DB_FULL ? "FAILED" : "BAD_REQUEST", em.text,
				   0);
	else if (a->inviting)
		put_busy(reply);
	else if (is_new && !members_is_on(&ev.u.add, a->host))
		invite(a, &ev, reply);
	else
		ask_for_change(a, &ev, reply);
}

static void answer_remove(struct answers *a, const struct json *request, struct buf *reply)
{
	struct cluster_event ev = {.type = CLUSTER_REMOVE};
	struct addresses addresses;
	const char *address = given_address(&addresses, a, request);
	struct errmsg em = {0};
	enum db_err err = addresses_find(&ev.node, address, &addresses, &em);

	if (err == DB_OK && a->inviting)
		put_busy(reply);
	else if (err == DB_OK)
		ask_for_change(a, &ev, reply);
	else
		answers_put_result(reply, "error", err == DB_NOTFOUND ? "UNKNOWN_NODE" : "BAD_REQUEST", em.text, 0);
}

static struct status_source source_of(const struct answers *a)
{
	struct status_source s = {.cluster = a->cluster,
				  .config = a->config,
				  .host = a->host,
				  .peers = a->peers,
				  .started_ms = a->started_ms,
				  .now_ms = clock_mono_ms()};

	a->get_pids(a->arg, s.pids);
	return s;
}

static void answer_replicas(struct answers *a, struct buf *reply)
{
	const struct status_source s = source_of(a);

	replicas_json_put(reply, &s);
}

struct json *answers_status(const struct answers *a)
{
	const struct status_source s = source_of(a);

	return status_json_create(&s);
}

static void answer_status(struct answers *a, struct buf *reply)
{
	struct json *status = answers_status(a);

	json_write_indented(reply, status);
	json_free(status);
}

struct json *answers_own_nodes(const struct answers *a)
{
	const struct status_source s = source_of(a);

	return status_json_own_nodes(&s);
}

/* Why the node's process may not be restarted now; NULL: it may. */
static const char *objection(const struct answers *a, unsigned node)
{
	struct cluster_node_view v;
	struct cluster_view c;
	unsigned n, voters = 0, others_up = 0;

	cluster_view(a->cluster, &c);
	for (n = 0; n < c.node_count; n++) {
		cluster_node_view(a->cluster, n, clock_mono_ms(), &v);
		if (!v.present || !v.voting)
			continue;
		voters++;
		others_up += n != node && v.keeps_up;
	}
	cluster_node_view(a->cluster, node, clock_mono_ms(), &v);
	if (c.stopping || c.switching || c.changing)
		return "the cluster is stopping, or a switchover or a change of the members is under way";
	if (!v.local)
		return "it is on another host";
	if (!v.running)
		return "it does not run, and is being started";
	if (voters > 1 && c.master == node)
		return "it is the master: hand over first (switchover)";
	if (v.voting && others_up + 1 < voters)
		return "not every other voter is up: without this node writes might have no quorum";
	return NULL;
}

static void answer_restart(struct answers *a, const char *address, struct buf *reply)
{
	struct errmsg em = {0};
	char text[CLUSTER_TEXT_MAX];
	const char *why;
	unsigned node;

	if (find_node(a, &node, address, &em) != DB_OK) {
		answers_put_result(reply, "error", "UNKNOWN_NODE", em.text, 0);
		return;
	}
	why = objection(a, node);
	snprintf(text, sizeof(text), "node%u is not restarted: %s", cluster_number(a->cluster, node),
		 why != NULL ? why : "");
	if (why != NULL)
		answers_put_result(reply, "error", "NOT_NOW", text, 0);
	else if (a->restart(a->arg, node, &em) != DB_OK)
		answers_put_result(reply, "error", "FAILED", em.text, 0);
	else
		answers_put_result(reply, "ok", "", "it is being restarted", 0);
}

static void answer_replace(struct answers *a, const char *program, struct buf *reply)
{
	struct errmsg em = {0};

	if (a->replace(a->arg, program, &em) != DB_OK)
		answers_put_result(reply, "error", "FAILED", em.text, 0);
	else
		answers_put_result(reply, "ok", "", "the supervisor is being replaced", 0);
}

static void answer_reload(struct answers *a, struct buf *reply)
{
	struct buf said = {0};
	bool ok = a->reload(a->arg, &said);

	buf_put(&said, "", 1);
	if (said.failed)
		reply->failed = true;
	else
		answers_put_result(reply, ok ? "ok" : "error", ok ? "" : "FAILED", (const char *)said.data, 0);
	buf_fini(&said);
}

/* Commands that change something are logged with their outcome; questions are not. */
static void audit(const char *command, const struct json *json, const struct buf *reply)
{
	static const char *const audited[] = {"switchover", "add-replica", "remove-replica", "reload", "restart",
					      "replace",    "stop"};
	const char *by = json_get_string(json, "by");
	const char *detail = json_get_string(json, "address");
	struct json *answer = json_parse(reply->data, reply->len, NULL);
	const char *status = json_get_string(answer, "status");
	const char *message = json_get_string(answer, "message");
	char outcome[CLUSTER_TEXT_MAX + 32];
	size_t i;

	if (detail == NULL)
		detail = json_get_string(json, "to");
	if (detail == NULL)
		detail = json_get_string(json, "program");
	if (json_get_string(answer, "code") != NULL && strcmp(json_get_string(answer, "code"), "NOT_NOW") == 0)
		goto done; /* the command line repeats it many times */
	snprintf(outcome, sizeof(outcome), "%s%s%s", status == NULL ? "no answer" : status,
		 message != NULL && message[0] != '\0' ? ": " : "", message == NULL ? "" : message);
	log_set_request_id(json_get_string(json, "request_id"));
	for (i = 0; i < sizeof(audited) / sizeof(audited[0]); i++)
		if (strcmp(command, audited[i]) == 0)
			audit_write("supervisor", command, detail == NULL ? "" : detail, by == NULL ? "unknown" : by,
				    outcome);
	log_set_request_id(NULL);
done:
	json_free(answer);
}

void answers_command(void *arg, const char *text, size_t len, struct buf *reply)
{
	struct answers *a = arg;
	struct json *json = json_parse(text, len, NULL);
	const char *command = json_get_string(json, "command");
	const char *address = json_get_string(json, "address");
	uint64_t id = (uint64_t)json_get_int(json, "id");

	if (command == NULL) {
		answers_put_result(reply, "error", "BAD_REQUEST", "the request is not understood", 0);
	} else if (strcmp(command, "status") == 0) {
		answer_status(a, reply);
	} else if (strcmp(command, "switchover") == 0) {
		answer_switchover(a, json_get_string(json, "to"), reply);
	} else if (strcmp(command, "switchover-result") == 0) {
		put_pending(&a->switchover, "switchover", id, reply);
	} else if (strcmp(command, "replicas") == 0) {
		answer_replicas(a, reply);
	} else if (strcmp(command, "add-replica") == 0 && address != NULL) {
		if (!put_again(a, reply))
			answer_add(a, json, reply);
	} else if (strcmp(command, "remove-replica") == 0 && address != NULL) {
		if (!put_again(a, reply))
			answer_remove(a, json, reply);
	} else if (strcmp(command, "change-result") == 0) {
		if (!put_ending(a, id, reply))
			put_pending(id == a->change_before.id ? &a->change_before : &a->change, "change of the members",
				    id, reply);
	} else if (strcmp(command, "reload") == 0) {
		answer_reload(a, reply);
	} else if (strcmp(command, "restart") == 0 && address != NULL) {
		answer_restart(a, address, reply);
	} else if (strcmp(command, "replace") == 0 && json_get_string(json, "program") != NULL) {
		answer_replace(a, json_get_string(json, "program"), reply);
	} else if (strcmp(command, "stop") == 0) {
		answers_put_result(reply, "ok", "", "stopping", 0);
		a->stop(a->arg, json_get_bool(json, "all"));
	} else {
		answers_put_result(reply, "error", "BAD_REQUEST", "there is no such command", 0);
	}
	if (command != NULL)
		audit(command, json, reply);
	json_free(json);
}

void answers_switchover_done(struct answers *a, bool ok, const char *text)
{
	set_done(&a->switchover, ok ? "" : "FAILED", text);
}

void answers_change_done(struct answers *a, bool ok, const char *text)
{
	struct cluster_view v;

	cluster_view(a->cluster, &v);
	if (a->asking_change && !a->immediate.done)
		set_done(&a->immediate, ok ? "" : v.changing ? "BUSY" : "FAILED", text);
	else
		set_done(&a->change, ok ? "" : v.stopping ? "OUTCOME_UNKNOWN" : "FAILED", text);
}
