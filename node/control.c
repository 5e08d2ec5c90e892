/* control.c - see control.h. */
#include "node/control.h"

#include <inttypes.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "config.h"

#include "common/config/address_book.h"
#include "common/json/json.h"
#include "common/base/log.h"
#include "common/api/answer.h"
#include "common/wire/mesh.h"
#include "gateway/front_request.h"
#include "node/backup/archiver.h"
#include "node/env.h"
#include "node/index_scrubber.h"
#include "node/peer_copies.h"
#include "node/roles.h"
#include "node/scrubber.h"
#include "node/tokens.h"

/* A master speaks 20 times a second. Its replica is starved after so long without a byte, and later says so. */
#define STARVED_MS      1000u
#define STARVED_TOLD_MS 3000u

struct control {
	struct node_env *env;
	struct link_rep *link;
	atomic_bool started;
	bool open_to_hosts, open_failed; /* the main thread's */
	pthread_mutex_t mutex;           /* one request at a time; guards the rest */
	bool is_supervised;              /* this host's supervisor has been understood */
	uint64_t failovers;              /* the highest count that a supervisor has told */
	struct wire_msg request, reply;  /* large */
	struct errmsg refused;           /* what was last refused, and logged: an election asks again and again */
};

static void note_ask(struct control *c, const struct wire_ask *ask)
{
	if (ask->hosts)
		roles_note_hosts(c->env->roles);
	if (ask->failovers > c->failovers)
		c->failovers = ask->failovers;
}

static enum db_err carry_out(struct control *c, const struct wire_msg *request, struct errmsg *em)
{
	struct roles *roles = c->env->roles;

	switch (request->head.type) {
	case WIRE_HEARTBEAT:
		roles_note_members_version(roles, request->body.ask.members_version);
		note_ask(c, &request->body.ask);
		if (request->body.ask.blocked_lsn != 0)
			roles_note_blocked(roles, (struct wal_pos){request->head.term, request->body.ask.blocked_lsn},
					   request->body.ask.blocked_by_space);
		return DB_OK;
	case WIRE_SET_TERM:
		note_ask(c, &request->body.ask);
		if (roles_knows_newer_members(roles, request->body.ask.members_version))
			return errmsg_set(em, DB_STALE_TERM, "the elector's members are outdated");
		return roles_set_term(roles, request->head.term, &request->body.ask, em);
	case WIRE_PROMOTE:
		return roles_promote(roles, request->head.term, &request->body.members, em);
	case WIRE_MEMBERS:
		return roles_set_members(roles, request->head.term, &request->body.members, em);
	case WIRE_DRAIN:
		return roles_drain(roles, true, em);
	case WIRE_RESUME:
		return roles_drain(roles, false, em);
	default:
		return errmsg_set(em, DB_INVALID, "%s is not a command for a node", wire_type_name(request->head.type));
	}
}

/* Bytes count, not messages: on a slow link one message may take long. Those of a record that does not fit
 * are dropped, however often it is sent. */
static void put_transfer(struct control *c, struct wire_node_status *status)
{
	uint64_t idle_ms = link_pull_idle_ms(c->env->replication);
	bool follows = status->ready || status->catch_up.by == WIRE_CATCH_UP_SNAPSHOT;

	if (status->role != WIRE_ROLE_REPLICA)
		return;
	status->received_bytes = roles_received_bytes(c->env->roles, link_pull_partial_bytes(c->env->replication));
	status->starved = status->lacks_space || (follows ? idle_ms >= STARVED_MS : idle_ms > 0);
	if (status->ready && idle_ms >= STARVED_TOLD_MS && status->lease_left_ms > 0 && status->reason[0] == '\0')
		snprintf(status->reason, sizeof(status->reason),
			 "the master's records do not arrive, though its clocks do" MTU_HINT);
}

static void put_archive(struct control *c, struct wire_archive *out)
{
	const struct archiver_status archive = archiver_get_status(c->env->archiver);

	c->env->frontend->archive_fails = archive.error[0] != '\0';
	out->archived_lsn = archive.archived_lsn;
	out->hole_lsn = archive.hole_lsn;
	out->bytes = archive.bytes_total;
	snprintf(out->error, sizeof(out->error), "%s", archive.error);
}

static void fill_reply(struct control *c, enum db_err err, const struct errmsg *em)
{
	struct wire_node_status *status = &c->reply.body.status;

	roles_get_status(c->env->roles, status);
	put_transfer(c, status);
	put_archive(c, &status->archive);
	c->reply.head = node_message_head(c->env, WIRE_NODE_STATUS, status->promised_term);
	status->accepted = err == DB_OK;
	status->records_by_libnng = link_pull_kind(c->env->replication) == LINK_LIBNNG;
	status->control_by_libnng = mesh_local_kind(c->env->mesh) == LINK_LIBNNG;
	status->failovers = c->failovers;
	status->pid = (uint32_t)getpid();
	snprintf(status->version, sizeof(status->version), "%s", PACKAGE_VERSION);
	address_book_dial(&c->env->entry, &c->env->config, c->env->entry.http_port, status->http_address);
	address_book_dial(&c->env->entry, &c->env->config, c->env->entry.replication_port, status->replication_address);
	if (err != DB_OK)
		snprintf(status->reason, sizeof(status->reason), "%.*s", (int)sizeof(status->reason) - 1, em->text);
}

static void put_index_scrub(struct control *c, struct buf *out)
{
	struct json *state = json_new_object();
	const struct roles_view view = roles_get_view(c->env->roles);

	json_add_bool(state, "master", view.role == WIRE_ROLE_MASTER);
	json_add_bool(state, "ready", view.ready);
	json_add_bool(state, "running", !index_scrubber_is_done(c->env->index_scrubber)); /* The facts are not older. */
	index_scrubber_add_facts(c->env->index_scrubber, state, true);
	buf_puts(out, ",\"indexes\":");
	json_write(out, state);
	json_free(state);
}

static void put_scrub_answer(struct control *c, const struct json *request, bool begins, struct buf *out)
{
	const struct scrubber_status s = scrubber_get_status(c->env->scrubber);

	if (begins) {
		scrubber_ask(c->env->scrubber);
		index_scrubber_ask(c->env->index_scrubber, json_get_bool(request, "all_indexes"),
				   json_get(request, "suspects"));
	}
	buf_printf(out, "{\"pid\":%d,\"asked\":%" PRIu64 ",\"done\":%" PRIu64 ",\"repaired\":%" PRIu64 ",\"damage\":",
		   (int)getpid(), s.asked + begins, s.done, s.repaired_total);
	json_put_string(out, s.damage, strlen(s.damage));
	put_index_scrub(c, out);
	buf_puts(out, "}");
}

/* The order matters: a signal that is no longer pending was taken after the flag had been set. */
static bool is_reloading(const struct control *c)
{
	sigset_t pending;

	return (sigpending(&pending) == 0 && sigismember(&pending, SIGHUP) == 1) || atomic_load(&c->env->is_reloading);
}

static void put_command_answer(struct control *c, const char *text, size_t len, struct buf *out)
{
	struct json *json = json_parse(text, len, NULL);
	const char *command = json_get_string_or(json, "command", "");
	struct errmsg em = {0};
	uint64_t checksum = 0;

	if (strcmp(command, "scrub") == 0 || strcmp(command, "scrub-status") == 0)
		put_scrub_answer(c, json, strcmp(command, "scrub") == 0, out);
	else if (strcmp(command, "reload-status") == 0)
		buf_printf(out, "{\"status\":\"ok\",\"reloading\":%s}", is_reloading(c) ? "true" : "false");
	else if (strcmp(command, "reload-tokens") != 0)
		errmsg_set(&em, DB_INVALID, "a node has no such command");
	else if (tokens_reload(c->env->tokens, &checksum, &em) == DB_OK)
		buf_printf(out, "{\"status\":\"ok\",\"%s\":true,\"%s\":true,\"checksum\":\"%016" PRIx64 "\"}",
			   TOKEN_SHORT_KEY, TOKEN_ROLES_KEY, checksum);
	json_free(json);
	if (out->len > 0)
		return;
	buf_puts(out, "{\"status\":\"error\",\"message\":");
	json_put_string(out, em.text, strlen(em.text));
	buf_puts(out, "}");
}

static void answer_command_line(struct control *c, struct buf *reply)
{
	struct buf text = {0};

	put_command_answer(c, c->request.body.text.text, c->request.body.text.len, &text);
	c->reply.head = node_message_head(c->env, WIRE_CLI_REPLY, 0);
	c->reply.body.text.text = (const char *)text.data;
	c->reply.body.text.len = text.len;
	if (!text.failed)
		wire_encode(reply, &c->reply);
	buf_fini(&text);
}

static void answer_supervisor(struct control *c, const void *bytes, size_t len, struct buf *reply)
{
	struct errmsg em = {0};
	enum db_err err = wire_decode(&c->request, bytes, len, c->env->config.cluster_id, &em);

	if (err != DB_OK) {
		if (err != DB_TOO_OLD || c->refused.err != DB_TOO_OLD) /* Its heartbeats would fill the log. */
			log_warn("control: dropped a message: %s", em.text);
		if (err == DB_TOO_OLD)
			c->refused = em;
		return;
	}
	err = carry_out(c, &c->request, &em);
	if (err != DB_OK && strcmp(em.text, c->refused.text) != 0)
		log_warn("control: refused %s of term %llu: %s", wire_type_name(c->request.head.type),
			 (unsigned long long)c->request.head.term, em.text);
	if (err != DB_OK || c->request.head.type != WIRE_HEARTBEAT)
		c->refused = em;
	fill_reply(c, err, &em);
	wire_encode(reply, &c->reply);
}

static void on_request(void *arg, const void *bytes, size_t len, struct buf *reply)
{
	struct control *c = arg;
	enum db_err err;

	pthread_mutex_lock(&c->mutex);
	err = wire_decode(&c->request, bytes, len, NULL, NULL);
	if (err == DB_TOO_OLD && !c->is_supervised)
		atomic_store(&c->env->has_old_supervisor, true);
	if (err == DB_OK && c->request.head.type == WIRE_CLI_REQUEST) {
		answer_command_line(c, reply); /* it knows no cluster id, but could enter run/ */
	} else {
		answer_supervisor(c, bytes, len, reply);
		c->is_supervised |= reply->len > 0;
	}
	if (reply->len > 0 && c->request.head.type == WIRE_HEARTBEAT) /* measured from this host */
		roles_set_round_trip(c->env->roles, c->request.body.ask.round_trip_ms);
	pthread_mutex_unlock(&c->mutex);
}

static void on_request_of_host(void *arg, const void *bytes, size_t len, struct buf *reply)
{
	struct control *c = arg;

	if (peer_copies_answer(c->env->copies, bytes, len, reply) || !atomic_load(&c->started))
		return;
	pthread_mutex_lock(&c->mutex);
	answer_supervisor(c, bytes, len, reply);
	pthread_mutex_unlock(&c->mutex);
}

void control_open_to_hosts(struct control *c)
{
	char address[CONFIG_ADDRESS_MAX];
	struct errmsg em = {0};

	if (c->open_to_hosts || !(c->env->roles == NULL ? c->env->options.has_floor : roles_has_hosts(c->env->roles)))
		return;
	config_address(&c->env->config, c->env->entry.http_port + MEMBERS_CONTROL_SPREAD, address);
	c->open_to_hosts = mesh_serve_control(c->env->mesh, address, on_request_of_host, c, &em) == DB_OK;
	if (!c->open_to_hosts && !c->open_failed)
		log_error("other hosts cannot reach the control port %s: %s; trying again", address, em.text);
	c->open_failed = !c->open_to_hosts;
}

enum db_err control_create(struct control **out, struct node_env *env, struct errmsg *em)
{
	struct control *c = calloc(1, sizeof(*c));

	*out = c;
	if (c == NULL)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	c->env = env;
	pthread_mutex_init(&c->mutex, NULL);
	control_open_to_hosts(c);
	return DB_OK;
}

enum db_err control_start(struct control *c, struct errmsg *em)
{
	char path[64], url[LINK_URL_MAX];
	enum db_err err;

	atomic_store(&c->started, true);
	snprintf(path, sizeof(path), "run/%.32s.ctl", c->env->options.id);
	err = link_file_url(url, mesh_local_kind(c->env->mesh), path, em);
	return err == DB_OK ? link_rep_create(&c->link, url, on_request, c, em) : err;
}

void control_free(struct control *c)
{
	if (c == NULL)
		return;
	mesh_stop_control(c->env->mesh);
	link_rep_free(c->link);
	pthread_mutex_destroy(&c->mutex);
	free(c);
}
