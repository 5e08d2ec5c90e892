/*
 * fuzz_cluster.c - the supervisor's core, and its answers on the control port, against nodes and clients that say
 * anything.
 *
 * The first byte chooses. Core: a list of events, the nodes' answers among them as well-formed messages with any
 * content; what the core wants done must keep its promises all the same: terms are stored before they are announced,
 * only ever grow and never run out, no term has two promotions, nobody but a process that runs is spoken to or killed,
 * and the view can always be shown as JSON and as text. Over hosts the nodes also tell any members, and operators,
 * witnesses and the coordinator speak: only this host's nodes are started, only its terms are promoted in, and the
 * members stay valid. Answers: any text as a client's request, whose answer is JSON; any text as the supervisor's
 * answer, which a command line shows or refuses; any text as the value of --peers, and as another host's message.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/api/problems.h"
#include "common/base/container.h"
#include "common/json/json.h"
#include "common/wire/wire.h"
#include "supervisor/daemon/answers.h"
#include "supervisor/cluster/cluster.h"
#include "supervisor/commands/status_text.h"
#include "supervisor/net/admission.h"
#include "supervisor/net/peer_list.h"
#include "supervisor/net/placement_report.h"
#include "supervisor/net/state_message.h"
#include "supervisor/setup/compare.h"
#include "tests/fuzz/fuzz.h"

#define OUR_HOST    "192.0.2.1"
#define KIND_HOSTS  0x99 /* the first byte */
#define SPARE_NODES 2    /* numbers that a cluster over hosts can add */

struct world {
	bool hosts;
	uint64_t claimed_term;
	struct cluster *c;
	struct supervisor_env env;
	unsigned node_count;
	uint64_t now_ms;
	uint64_t persisted_term, promoted_term;
	bool persist_fails, stopped;
	unsigned depth; /* steps within steps */
	struct {
		bool running;
		uint32_t seq;
		uint64_t term; /* of the last request */
	} nodes[CLUSTER_NODES_MAX];
	struct answers answers;
};

static struct wire_msg msg, decoded; /* large */

static void step(struct world *w, const struct cluster_event *ev);

/* Over hosts every third node is ours. */
static bool is_far(const struct world *w, unsigned n)
{
	return w->hosts && n % 3 != 0;
}

static struct members_entry entry_of(unsigned n, enum members_state state)
{
	struct members_entry entry = {state, 0, 1, 2, 3, 4, ""};

	snprintf(entry.host, sizeof(entry.host), "192.0.2.%u", n % 3 + 1);
	return state == MEMBERS_NONE ? (struct members_entry){0} : entry;
}

/* ---- what the core wants done */

static void do_send(struct world *w, const struct cluster_action *a)
{
	FUZZ_CHECK(w->nodes[a->node].running && a->u.send.seq != 0 && a->u.send.timeout_ms > 0);
	FUZZ_CHECK(a->u.send.members == NULL || members_valid(a->u.send.members));
	/* Over hosts SET_TERM also passes on the terms of other supervisors. */
	if ((a->u.send.type == WIRE_SET_TERM && !w->hosts) || a->u.send.type == WIRE_PROMOTE)
		FUZZ_CHECK(a->u.send.term <= w->persisted_term && a->u.send.term <= WIRE_TERM_MAX);
	if (a->u.send.type == WIRE_PROMOTE) {
		FUZZ_CHECK(a->u.send.term > w->promoted_term);
		FUZZ_CHECK(!is_far(w, (unsigned)((a->u.send.term - 1) % (CLUSTER_NODES_MAX + 1))));
		w->promoted_term = a->u.send.term;
	}
	w->nodes[a->node].seq = a->u.send.seq;
	w->nodes[a->node].term = a->u.send.term;
}

/* True: it could not be stored. */
static bool do_persist(struct world *w, const struct cluster_action *a)
{
	if (w->persist_fails)
		return true;
	FUZZ_CHECK(a->u.persist.term >= w->persisted_term && a->u.persist.term <= WIRE_TERM_MAX);
	FUZZ_CHECK(members_valid(a->u.persist.members));
	w->persisted_term = a->u.persist.term;
	return false;
}

static void do_spawn(struct world *w, const struct cluster_action *a)
{
	FUZZ_CHECK(!w->nodes[a->node].running && !w->stopped);
	w->nodes[a->node].running = true;
	w->nodes[a->node].seq = 0;
	if (a->u.spawn.as_master) {
		FUZZ_CHECK(w->promoted_term == 0 && w->persisted_term == 1);
		w->promoted_term = 1;
	}
}

static void carry_out(struct world *w, const struct cluster_actions *actions)
{
	const struct cluster_event failed = {.type = CLUSTER_PERSIST_FAILED};
	bool lost = false;
	size_t i;

	FUZZ_CHECK(actions->count <= CLUSTER_ACTIONS_MAX);
	for (i = 0; i < actions->count; i++) {
		const struct cluster_action *a = &actions->items[i];

		FUZZ_CHECK(strnlen(a->text, sizeof(a->text)) < sizeof(a->text));
		if (a->type <= CLUSTER_PROBE)
			FUZZ_CHECK(a->node < w->node_count);
		if (a->type == CLUSTER_SPAWN)
			do_spawn(w, a);
		else if (a->type == CLUSTER_SEND && !lost)
			do_send(w, a);
		else if (a->type == CLUSTER_KILL || a->type == CLUSTER_PROBE)
			FUZZ_CHECK(w->nodes[a->node].running && !is_far(w, a->node));
		else if (a->type == CLUSTER_CLAIM)
			w->claimed_term = a->u.claim_term;
		else if (a->type == CLUSTER_PERSIST)
			lost = do_persist(w, a);
		else if (a->type == CLUSTER_STOPPED)
			w->stopped = true;
		else if (a->type == CLUSTER_SWITCHOVER_DONE)
			answers_on_done(&w->answers, a);
	}
	if (lost)
		step(w, &failed);
}

static void step(struct world *w, const struct cluster_event *ev)
{
	static struct cluster_actions actions[4]; /* large */

	FUZZ_CHECK(w->depth < sizeof(actions) / sizeof(actions[0]));
	cluster_step(w->c, ev, w->now_ms, &actions[w->depth]);
	w->depth++;
	carry_out(w, &actions[w->depth - 1]);
	w->depth--;
}

/* ---- events */

/* The core's own members, or those with another version and one other entry. */
static void fill_members(const struct world *w, struct fuzz_in *in, struct members *out)
{
	uint8_t how = in_u8(in);
	unsigned n = (how >> 5) % w->node_count;

	*out = how & 1 ? *cluster_agreed_members(w->c) : *cluster_members(w->c);
	if (how & 2) {
		out->version = in_number(in, out->version + 1);
		out->entries[n] = entry_of(n, (enum members_state)(how >> 2 & 7));
		out->entries[n].generation = (uint32_t)(out->version / 4 % 3);
	}
	if (!members_valid(out))
		memset(out, 0, sizeof(*out));
}

static void fill_status(struct world *w, unsigned n, struct fuzz_in *in, struct wire_node_status *s)
{
	uint8_t flags = in_u8(in);

	memset(s, 0, sizeof(*s));
	s->role = flags & 1 ? WIRE_ROLE_MASTER : WIRE_ROLE_REPLICA;
	s->state = (enum wire_node_state)(1 + (flags >> 1 & 7) % 5);
	s->accepted = (flags & 16) == 0;
	s->ready = (flags & 32) == 0;
	s->draining = (flags & 64) != 0;
	s->promised_term = in_number(in, w->nodes[n].term);
	s->last.term = in_number(in, s->promised_term);
	s->last.lsn = in_number(in, 5);
	s->durable_lsn = in_number(in, s->last.lsn);
	s->committed_lsn = in_number(in, s->last.lsn);
	s->applied_lsn = s->committed_lsn;
	s->lag_ms = in_number(in, 0);
	snprintf(s->reason, sizeof(s->reason), "%s", flags & 128 ? "\xff\"\\ told so" : "");
	if (!w->hosts)
		return;
	s->lease_left_ms = in_number(in, flags & 1 ? CONFIG_LEASE_MS : 0);
	fill_members(w, in, &s->members);
	fill_members(w, in, &s->log_members);
}

static void reply(struct world *w, unsigned n, struct fuzz_in *in)
{
	struct cluster_event ev = {.type = CLUSTER_REPLY, .node = n};
	struct errmsg em = {0};
	struct buf b = {0};

	memset(&msg.head, 0, sizeof(msg.head));
	msg.head.type = WIRE_NODE_STATUS;
	fill_status(w, n, in, &msg.body.status);
	wire_encode(&b, &msg);
	FUZZ_CHECK(wire_decode(&decoded, b.data, b.len, NULL, &em) == DB_OK);
	buf_fini(&b);
	ev.u.reply.seq = (uint32_t)in_number(in, w->nodes[n].seq);
	ev.u.reply.status = &decoded.body.status;
	if (w->nodes[n].running)
		step(w, &ev);
}

static void node_event(struct world *w, enum cluster_event_type type, unsigned n, struct fuzz_in *in)
{
	struct cluster_event ev = {.type = type, .node = n};

	if (!w->nodes[n].running || (is_far(w, n) && type != CLUSTER_NO_REPLY))
		return;
	if (type == CLUSTER_NODE_EXITED) {
		ev.u.exited.code = (int8_t)in_u8(in);
		ev.u.exited.signal = ev.u.exited.code < 0 ? 9 : 0;
		ev.u.exited.why = in_u8(in) % 4 == 3 ? "no such file" : NULL;
		w->nodes[n].running = false;
	} else if (type == CLUSTER_NO_REPLY) {
		ev.u.reply.seq = (uint32_t)in_number(in, w->nodes[n].seq);
	} else {
		ev.u.advancing = in_u8(in) % 2 == 0;
	}
	step(w, &ev);
}

static void hosts_event(struct world *w, unsigned n, struct fuzz_in *in)
{
	static const enum cluster_event_type types[] = {CLUSTER_ADD, CLUSTER_REMOVE, CLUSTER_WITNESS, CLUSTER_CLAIMED};
	uint8_t how = in_u8(in);
	struct cluster_event ev = {.type = types[how & 3], .node = n};
	struct floor floors[CLUSTER_NODES_MAX] = {{0}};

	if (ev.type == CLUSTER_ADD) {
		ev.u.add = entry_of(n, how & 4 ? MEMBERS_READONLY : MEMBERS_VOTER);
		ev.u.add.generation = how >> 6;
	} else if (ev.type == CLUSTER_WITNESS) {
		floors[0].promised_term = in_number(in, w->persisted_term);
		floors[0].generation = how >> 6;
		ev.u.floors = floors;
	} else if (ev.type == CLUSTER_CLAIMED) {
		ev.u.claimed.term = in_number(in, w->claimed_term);
		ev.u.claimed.taken_term = in_number(in, 0);
	}
	step(w, &ev);
}

static void pass_time(struct world *w, struct fuzz_in *in)
{
	const struct cluster_event tick = {.type = CLUSTER_TICK};
	uint64_t wake_ms = cluster_wake_ms(w->c);
	uint8_t how = in_u8(in);

	if (how < 128 && wake_ms != UINT64_MAX && wake_ms > w->now_ms)
		w->now_ms = wake_ms;
	else
		w->now_ms += (uint64_t)(how & 127) * 8;
	step(w, &tick);
}

/* ---- what is shown */

static void feed(struct supervisor_env *env, const struct cluster_event *ev)
{
	step(CONTAINER_OF(env, struct world, env), ev);
}

static void stop(void *arg, bool all_hosts, bool)
{
	step(arg, &(struct cluster_event){.type = CLUSTER_STOP, .u.all_hosts = all_hosts});
}

static bool reload(void *arg, struct buf *said)
{
	(void)arg;
	buf_puts(said, "reloaded");
	return true;
}

static enum db_err replace(void *arg, const char *program, struct errmsg *em)
{
	(void)arg;
	return errmsg_set(em, DB_NOTFOUND, "%s", program);
}

static void check_json(const struct buf *b)
{
	struct json *json = json_parse(b->data, b->len, NULL);

	FUZZ_CHECK(!b->failed && json_type_of(json) == JSON_OBJECT);
	json_free(json);
}

static void ask(struct world *w, const char *text, size_t len, struct buf *out)
{
	answers_command(&w->answers, text, len, out);
	check_json(out);
}

/* The status command needs the daemon's sockets for other hosts, so this asks the core itself. */
static void check_nodes(const struct world *w)
{
	char reason[CLUSTER_REASON_MAX];
	struct cluster_node_view view;
	unsigned n;

	cluster_reason(w->c, w->now_ms, reason, sizeof(reason));
	for (n = 0; n < w->node_count; n++) {
		view = cluster_node_view(w->c, n, w->now_ms);
		FUZZ_CHECK(!view.present || view.local == !is_far(w, n));
	}
}

static enum db_err put_status(struct buf *lines, const void *text, size_t len, struct errmsg *em)
{
	struct json *status = json_parse(text, len, NULL);
	enum db_err err;

	problems_add(status, NULL, true, 0);
	err = status_text_put(lines, status, em);
	json_free(status);
	return err;
}

static void check_view(struct world *w)
{
	static const char request[] = "{\"command\":\"status\"}";
	struct buf out = {0}, lines = {0};
	struct cluster_view view;
	struct errmsg em = {0};

	view = cluster_view(w->c);
	FUZZ_CHECK(view.term <= WIRE_TERM_MAX && (w->hosts || view.node_count == w->node_count));
	FUZZ_CHECK(view.master == CLUSTER_NOBODY || (view.master < w->node_count && view.reason[0] == '\0'));
	if (w->hosts) {
		check_nodes(w);
		return;
	}
	ask(w, request, strlen(request), &out);
	FUZZ_CHECK(put_status(&lines, out.data, out.len, &em) == DB_OK && lines.len > 0);
	buf_fini(&out);
	buf_fini(&lines);
}

/* ---- the two kinds of input */

static void name_hosts(struct world *w, struct cluster_options *options, struct members *members)
{
	unsigned n;

	w->hosts = true;
	*members = (struct members){.version = 1};
	for (n = 0; n < w->node_count; n++)
		members->entries[n] = entry_of(n, MEMBERS_VOTER);
	w->node_count += SPARE_NODES;
	for (n = 0; n < w->node_count; n++)
		w->nodes[n].running = is_far(w, n);
	options->members = members;
	options->endpoint_port = members->entries[0].endpoint_port;
	memcpy(options->host, OUR_HOST, sizeof(OUR_HOST));
}

static void begin(struct world *w, struct fuzz_in *in, bool hosts)
{
	struct members members;
	struct cluster_event ev = {.type = CLUSTER_BEGIN};
	struct cluster_options options = {.interval_ms = 100, .misses = 3};
	struct errmsg em = {0};
	uint8_t how = in_u8(in);
	unsigned n;

	memset(w, 0, sizeof(*w));
	w->node_count = options.node_count = 1 + (how & 7) % 5;
	config_init(&w->env.config);
	w->env.config.replicas = w->node_count - 1;
	options.ack_nodes = config_ack_nodes(&w->env.config);
	options.async = (how & 8) != 0;
	options.term = how & 16 ? in_number(in, 7) % (CLUSTER_TERM_MAX + 2) : 0;
	w->persisted_term = w->promoted_term = options.term;
	w->now_ms = 1000;
	options.claims = (how & 128) != 0;
	if (hosts)
		name_hosts(w, &options, &members);
	if (cluster_create(&w->c, &options, &em) != DB_OK) {
		FUZZ_CHECK(w->c == NULL && em.text[0] != '\0');
		return;
	}
	w->env.cluster = w->c;
	w->env.tell = feed;
	strcpy(w->env.host, OUR_HOST);
	for (n = 0; n < CLUSTER_NODES_MAX; n++)
		w->env.processes[n] = PROCESS_NONE;
	w->answers = (struct answers){.env = &w->env, .stop = stop, .reload = reload, .replace = replace, .arg = w};
	ev.u.begin.first_start = options.term == 0 && (how & 32) != 0;
	for (n = 0; n < w->node_count && !ev.u.begin.first_start; n++) {
		if (in_u8(in) % 2 == 0 || is_far(w, n))
			continue;
		w->nodes[n].running = true;
		ev.u.begin.adopted |= 1u << n;
		ev.u.begin.answered |= (how & 64 ? 1u : 0u) << n;
	}
	step(w, &ev);
}

static void fuzz_core(struct fuzz_in *in, bool hosts)
{
	const struct cluster_event stop = {.type = CLUSTER_STOP};
	struct cluster_event ev = {.type = CLUSTER_SWITCHOVER};
	struct world w;
	uint8_t op;
	unsigned n;

	begin(&w, in, hosts);
	while (in->left > 0 && w.c != NULL && !w.stopped) {
		op = in_u8(in);
		n = (op >> 4) % w.node_count;
		switch (op & 15) {
		case 8:
			node_event(&w, CLUSTER_NODE_EXITED, n, in);
			break;
		case 9:
			node_event(&w, CLUSTER_NO_REPLY, n, in);
			break;
		case 10:
			node_event(&w, CLUSTER_PROGRESS, n, in);
			break;
		case 11:
			w.persist_fails = in_u8(in) % 2 == 1;
			break;
		case 12:
			ev.node = op >> 7 ? CLUSTER_NOBODY : n;
			step(&w, &ev);
			break;
		case 13:
			if (in_u8(in) == 0)
				step(&w, &stop);
			break;
		case 14:
		case 15:
			pass_time(&w, in);
			break;
		default:
			if (hosts && (op & 15) == 7)
				hosts_event(&w, n, in);
			else
				reply(&w, n, in);
		}
	}
	if (w.c != NULL)
		check_view(&w);
	cluster_free(w.c);
}

static void fuzz_peers(const struct fuzz_in *in)
{
	static struct peer_list list;
	static struct members members;
	struct json *message = json_parse(in->p, in->left, NULL);
	const struct gather_state states[2] = {{.kind = GATHER_EMPTY}, state_read(message, "a:1,b:1")};
	char *text = strndup((const char *)in->p, in->left);
	struct errmsg em = {0};
	unsigned i;

	FUZZ_CHECK(text != NULL && (peer_list_parse(&list, text, &em) == DB_OK || em.err == DB_INVALID));
	for (i = 1; i < list.count && em.err == DB_OK; i++)
		FUZZ_CHECK(strcmp(list.hosts[i - 1].host, list.hosts[i].host) < 0);
	FUZZ_CHECK((gather_decide(states, 2, 0, 0).action == GATHER_FOUND) == (states[1].kind == GATHER_EMPTY));
	FUZZ_CHECK(!admission_get_members(&members, message) || members_valid(&members));
	json_free(message);
	free(text);
}

/* Reads the input as the hosts' setup reports by name, and as a placement record. */
static void fuzz_reports(struct world *w, const struct fuzz_in *in)
{
	struct json *reports = json_parse(in->p, in->left, NULL), *status = json_new_object();
	const struct placement_record record = placement_record_get(reports);
	struct buf text = {0};

	step(w, &(struct cluster_event){.type = CLUSTER_PLACEMENT, .u.placement = &record});
	FUZZ_CHECK(cluster_placement_view(w->c, w->now_ms).wait_ms >= PLACEMENT_WAIT_MS);
	if (json_type_of(reports) == JSON_OBJECT)
		json_add(status, "setup", setup_compare(reports, OUR_HOST));
	problems_add(status, NULL, true, 0);
	json_write(&text, status);
	check_json(&text);
	buf_fini(&text);
	json_free(status);
	json_free(reports);
}

static void fuzz_texts(struct fuzz_in *in)
{
	static const uint8_t three[] = {0x22, 0xe, 0};
	struct fuzz_in how = {three, sizeof(three)};
	struct errmsg em = {0};
	struct buf lines = {0};
	struct world w;

	fuzz_peers(in);
	begin(&w, &how, false);
	fuzz_reports(&w, in);
	if (put_status(&lines, in->p, in->left, &em) != DB_OK)
		FUZZ_CHECK(em.text[0] != '\0');
	buf_fini(&lines);
	ask(&w, (const char *)in->p, in->left, &lines);
	buf_fini(&lines);
	cluster_free(w.c);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct fuzz_in in = {data, size};
	uint8_t kind = in_u8(&in);

	if (kind % 4u == 0)
		fuzz_texts(&in);
	else
		fuzz_core(&in, kind == KIND_HOSTS);
	return 0;
}
