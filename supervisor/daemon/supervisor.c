/*
 * supervisor.c - see supervisor.h.
 *
 * Everything that happens reaches feed() as an event: from the nodes (supervisor/daemon/nodes.h), from operators
 * (supervisor/daemon/operators.h), and when the core's timer is due. cluster_step() decides, carry_out() does what was
 * decided, in order. An action that fails is itself an event; it waits until the actions of its step are done, so steps
 * never nest.
 */
#include "supervisor/daemon/supervisor.h"

#include <assert.h>
#include <event2/event.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/query/crash_list.h"
#include "common/wire/drain_mark.h"
#include "supervisor/cluster/cluster.h"
#include "supervisor/net/addresses.h"
#include "supervisor/datadir/adopt.h"
#include "supervisor/datadir/term_file.h"
#include "supervisor/datadir/datadir.h"
#include "supervisor/daemon/endpoint.h"
#include "supervisor/net/founding.h"
#include "supervisor/daemon/housekeeping.h"
#include "supervisor/datadir/positions_file.h"
#include "supervisor/datadir/membership.h"
#include "supervisor/daemon/metrics.h"
#include "supervisor/daemon/nodes.h"
#include "supervisor/daemon/operators.h"
#include "supervisor/net/outdated.h"
#include "supervisor/datadir/recovery_mark.h"
#include "supervisor/datadir/timeline.h"
#include "supervisor/etcd/etcd.h"

#define QUEUE_MAX (4 * CLUSTER_NODES_MAX)

struct supervisor {
	struct cluster_config config;
	char host[MEMBERS_HOST_MAX];
	char data_dir[PATH_MAX];
	const char *peer_list;
	uint64_t started_ms;
	struct coordinator coordinator;
	bool coordinator_is_open;
	struct coordinator_state stored;
	struct recovery_mark recovery;
	char outdated[CLUSTER_TEXT_MAX]; /* outdated_read() at the start */
	int endpoint_fd;
	struct cluster *cluster;
	struct event_base *base;
	struct event *tick_event;
	struct nodes *nodes;
	struct operators *operators;
	struct housekeeping *housekeeping;
	struct metrics *metrics;
	struct timeline timeline;
	struct etcd *etcd;         /* NULL: the settings name none */
	bool stepping;
	size_t queue_count;
	struct cluster_event queue[QUEUE_MAX];
	struct cluster_actions actions; /* of the step under way */
};

static void feed(void *arg, const struct cluster_event *ev);

/* ---- what the core decided is carried out */

static void start_node(struct supervisor *s, const struct cluster_action *a, bool stored)
{
	struct cluster_event failed = {.type = CLUSTER_NODE_EXITED, .node = a->node};

	failed.u.exited.code = -1;
	failed.u.exited.why =
	    stored || !a->u.spawn.as_master ? nodes_start(s->nodes, a) : "its term could not be stored";
	if (failed.u.exited.why != NULL)
		feed(s, &failed);
}

static void kill_node(struct supervisor *s, const struct cluster_action *a)
{
	struct errmsg em = {0};

	if (nodes_signal(s->nodes, a->node, a->u.signal, &em) != DB_OK)
		log_error("%s", em.text); /* the core waits for its exit; status says so */
}

static void ask_node(struct supervisor *s, const struct cluster_action *a)
{
	struct cluster_event failed = {.type = CLUSTER_NO_REPLY, .node = a->node};

	failed.u.reply.seq = a->u.send.seq;
	if ((a->u.send.type == WIRE_PROMOTE && !recovery_mark_end(&s->recovery)) || !nodes_ask(s->nodes, a))
		feed(s, &failed);
}

static void probe_node(struct supervisor *s, const struct cluster_action *a)
{
	struct cluster_event ev = {.type = CLUSTER_PROGRESS, .node = a->node};

	ev.u.advancing = nodes_probe(s->nodes, a->node, a->u.probe.starting);
	if (a->u.probe.compare)
		feed(s, &ev);
}

/* With several hosts each event says where it was noted. */
static void name_host(struct supervisor *s)
{
	if (members_name_hosts(&s->stored.members))
		s->timeline.host = s->host;
}

/* Only after the members are stored, and the former nodes' processes were killed. */
static void retire_former_nodes(const struct supervisor *s)
{
	struct errmsg em = {0};

	if (datadir_retire_former(&s->stored.members, &em) != DB_OK)
		log_error("%s", em.text);
}

static bool persist(struct supervisor *s, const struct cluster_action *a)
{
	const struct coordinator_state state = {.term = a->u.persist.term,
						.failovers = a->u.persist.failovers,
						.nodes = config_node_count(&s->config),
						.members = *a->u.persist.members};
	const struct cluster_event failed = {.type = CLUSTER_PERSIST_FAILED};
	struct errmsg em = {0};

	if (coordinator_store(&s->coordinator, &state, &em) == DB_OK) {
		bool changed = state.members.version != s->stored.members.version;

		s->stored = state;
		if (changed) {
			operators_members_changed(s->operators);
			retire_former_nodes(s);
		}
		name_host(s);
		return true;
	}
	log_error("term %" PRIu64 " (members version %" PRIu64 ") cannot be stored: %s", a->u.persist.term,
		  a->u.persist.members->version, em.text);
	feed(s, &failed);
	return false;
}

static void log_line(const struct cluster_action *a)
{
	static void (*const write_line[])(const char *fmt, ...) = {
	    [LOG_LEVEL_DEBUG] = log_debug,
	    [LOG_LEVEL_INFO] = log_info,
	    [LOG_LEVEL_WARN] = log_warn,
	    [LOG_LEVEL_ERROR] = log_error,
	};

	write_line[a->u.level]("%s", a->text);
}

static void note(struct supervisor *s, const struct cluster_action *a)
{
	timeline_append(&s->timeline, &a->u.note, a->number, a->text);
	metrics_note(s->metrics, &a->u.note);
	if (a->u.note.kind == TIMELINE_MASTER_READY)
		recovery_mark_end(&s->recovery);
}

static void retire_node(const struct cluster_action *a)
{
	struct errmsg em = {0};

	if (datadir_retire(a->number, &em) != DB_OK)
		log_error("%s", em.text); /* a later node of that number would find the directory and use it */
}

static void carry_out(struct supervisor *s)
{
	bool stored = true; /* see (a) in cluster.h */
	size_t i;

	for (i = 0; i < s->actions.count; i++) {
		const struct cluster_action *a = &s->actions.items[i];

		switch (a->type) {
		case CLUSTER_SPAWN:
			start_node(s, a, stored);
			break;
		case CLUSTER_KILL:
			kill_node(s, a);
			break;
		case CLUSTER_SEND:
			if (stored)
				ask_node(s, a);
			break;
		case CLUSTER_PROBE:
			probe_node(s, a);
			break;
		case CLUSTER_PERSIST:
			stored = persist(s, a);
			break;
		case CLUSTER_CLAIM:
			etcd_claim(s->etcd, a->u.claim_term);
			break;
		case CLUSTER_LOG:
			log_line(a);
			break;
		case CLUSTER_NOTE:
			note(s, a);
			break;
		case CLUSTER_SWITCHOVER_DONE:
			operators_switchover_done(s->operators, a->u.ok, a->text);
			break;
		case CLUSTER_CHANGE_DONE:
			operators_change_done(s->operators, a->u.ok, a->text);
			break;
		case CLUSTER_RETIRE:
			if (stored)
				retire_node(a);
			break;
		case CLUSTER_STOPPED:
			log_info("every node has ended");
			event_base_loopbreak(s->base);
			break;
		}
	}
}

/* ---- what happened reaches the core */

static void arm_tick(struct supervisor *s)
{
	uint64_t wake_ms = cluster_wake_ms(s->cluster);
	uint64_t now_us = clock_mono_us();
	uint64_t wait_us = wake_ms * 1000 > now_us ? wake_ms * 1000 - now_us : 0;
	struct timeval tv = {(time_t)(wait_us / 1000000), (suseconds_t)(wait_us % 1000000)};

	if (wake_ms == UINT64_MAX)
		event_del(s->tick_event);
	else if (event_add(s->tick_event, &tv) != 0)
		log_error("cannot arm the timer of the cluster core");
}

static void feed(void *arg, const struct cluster_event *ev)
{
	struct supervisor *s = arg;
	struct cluster_event next;

	assert(s->queue_count < QUEUE_MAX); /* a step has at most three failing actions per node, and a few PERSISTs */
	s->queue[s->queue_count++] = *ev;
	if (s->stepping)
		return;
	s->stepping = true;
	/* It ends, as the core retries what failed only after a delay. */
	while (s->queue_count > 0) {
		next = s->queue[0];
		s->queue_count--;
		memmove(&s->queue[0], &s->queue[1], s->queue_count * sizeof(s->queue[0]));
		cluster_step(s->cluster, &next, clock_mono_ms(), &s->actions);
		carry_out(s);
	}
	s->stepping = false;
	etcd_follow(s->etcd);
	arm_tick(s);
}

static void on_tick(evutil_socket_t fd, short what, void *arg)
{
	const struct cluster_event ev = {.type = CLUSTER_TICK};

	(void)fd;
	(void)what;
	feed(arg, &ev);
}

/* ---- the start: what is stored, what runs already */

static void read_floors(struct floor floors[CLUSTER_NODES_MAX])
{
	struct ledger_book book;
	struct errmsg em = {0};

	if (ledger_read(&book, &em) == DB_OK)
		memcpy(floors, book.floors, sizeof(book.floors));
	else
		log_error("only the other hosts know what the nodes must hold: %s", em.text);
}

static enum db_err create_cluster(struct supervisor *s, struct errmsg *em)
{
	struct cluster_options o = {.node_count = config_node_count(&s->config),
				    .all = s->config.durability == DURABILITY_ALL,
				    .members = &s->stored.members,
				    .ack_nodes = config_ack_nodes(&s->config),
				    .async = s->config.durability == DURABILITY_ASYNC,
				    .interval_ms = s->config.heartbeat.interval_ms,
				    .misses = s->config.heartbeat.misses,
				    .endpoint_port = (uint16_t)s->config.http_port,
				    .lease_ms = config_patience_ms(&s->config),
				    .has_peers = s->peer_list != NULL,
				    .claims = s->config.coordinator.etcd.count > 0,
				    .stall_ms = s->config.heartbeat.stall_ms};
	enum db_err err;

	err = coordinator_open(&s->coordinator, DATADIR_TERM, &s->stored, em);
	if (err != DB_OK)
		return err;
	s->coordinator_is_open = true;
	err = addresses_own_host(s->host, &s->config, em);
	if (err == DB_OK)
		err = founding_check(&s->stored, &s->config, s->host, em);
	if (err == DB_OK)
		err = membership_check(&s->config, &s->coordinator, &s->stored, em);
	if (err != DB_OK)
		return err;
	name_host(s);
	if (members_name_hosts(&s->stored.members))
		read_floors(o.floors);
	memcpy(o.host, s->host, sizeof(o.host));
	o.term = s->stored.term;
	o.failovers = s->stored.failovers;
	return cluster_create(&s->cluster, &o, em);
}

static enum db_err create_loop(struct supervisor *s, struct errmsg *em)
{
	struct event_config *options = event_config_new();

	if (options != NULL) {
		event_config_set_flag(options, EVENT_BASE_FLAG_PRECISE_TIMER); /* else 5 ms polls would take 6 */
		s->base = event_base_new_with_config(options);
		event_config_free(options);
	}
	if (s->base != NULL && event_base_priority_init(s->base, OPERATORS_PRIORITIES) == 0)
		s->tick_event = event_new(s->base, -1, 0, on_tick, s);
	return s->tick_event != NULL ? DB_OK : errmsg_set(em, DB_NOMEM, "cannot set up the event loop");
}

static enum db_err create_operators(struct supervisor *s, struct errmsg *em)
{
	const struct operators_options o = {.base = s->base,
					    .cluster = s->cluster,
					    .config = &s->config,
					    .data_dir = s->data_dir,
					    .host = s->host,
					    .peer_list = s->peer_list,
					    .timeline = &s->timeline,
					    .started_ms = s->started_ms,
					    .tell = feed,
					    .arg = s};

	return operators_create(&s->operators, &o, em);
}

static enum db_err create_nodes(struct supervisor *s, struct errmsg *em)
{
	const struct nodes_options o = {.base = s->base,
					.cluster = s->cluster,
					.config = &s->config,
					.host = s->host,
					.timeline = &s->timeline,
					.data_dir = s->data_dir,
					.endpoint_fd = s->endpoint_fd,
					.tell = feed,
					.arg = s};

	return nodes_create(&s->nodes, &o, em);
}

static uint32_t running_of(const struct process *processes)
{
	uint32_t running = 0;
	unsigned n;

	for (n = 0; n < CONFIG_NODES_MAX; n++)
		running |= processes[n].pidfd >= 0 ? 1u << n : 0;
	return running;
}

static bool is_first_start(const struct supervisor *s)
{
	return s->stored.term == 0 && !members_name_hosts(&s->stored.members) && !datadir_has_nodes();
}

/* Checks that the cluster can run here beside these processes, and gets the endpoint from them or binds it. */
static enum db_err check_place(struct supervisor *s, struct process *processes, struct errmsg *em)
{
	uint32_t elsewhere = ~members_on_host(&s->stored.members, s->host);
	enum db_err err = adopt_check_copy(em);

	if (err == DB_OK)
		err = adopt_check_surplus(processes, &s->config, &s->stored.members, em);
	if (err == DB_OK)
		err = endpoint_open(&s->endpoint_fd, &s->config, &s->stored.members, processes, em);
	if (err == DB_OK)
		err = addresses_check_members(&s->stored.members, running_of(processes) | elsewhere, is_first_start(s),
					      &s->config, em);
	return err;
}

/* Adopts the running nodes, and adds them to *begin. */
static enum db_err adopt_nodes(struct supervisor *s, struct cluster_event *begin, struct errmsg *em)
{
	struct process processes[CONFIG_NODES_MAX];
	struct roster *roster = calloc(1, sizeof(*roster));
	enum db_err err;
	unsigned n;

	if (roster == NULL)
		return errmsg_set(em, DB_NOMEM, "no memory for the roster");
	for (n = 0; n < CONFIG_NODES_MAX; n++)
		processes[n] = PROCESS_NONE;
	adopt_running(processes, roster);
	err = adopt_end_former(processes, roster, &s->stored.members, em);
	if (err == DB_OK)
		err = check_place(s, processes, em);
	if (err == DB_OK)
		err = create_nodes(s, em);
	for (n = 0; n < CONFIG_NODES_MAX; n++) {
		begin->u.begin.restarts[n] = roster->nodes[n].restarts;
		if (err != DB_OK || processes[n].pidfd < 0) {
			process_close(&processes[n]);
			continue;
		}
		begin->u.begin.adopted |= 1u << n;
		begin->u.begin.answered |= roster->nodes[n].answered ? 1u << n : 0;
		err = nodes_adopt(s->nodes, n, &processes[n], &roster->nodes[n], em);
	}
	free(roster);
	return err;
}

static enum db_err create_housekeeping(struct supervisor *s, struct errmsg *em)
{
	const struct housekeeping_options o = {.base = s->base,
					       .cluster = s->cluster,
					       .timeline = &s->timeline,
					       .node_count = CLUSTER_NODES_MAX,
					       .endpoint_fd = s->endpoint_fd,
					       .config = &s->config};

	const struct metrics_options metrics = {.base = s->base, .cluster = s->cluster, .operators = s->operators};
	enum db_err err = housekeeping_create(&s->housekeeping, &o, em);

	return err == DB_OK ? metrics_create(&s->metrics, &metrics, em) : err;
}

static enum db_err create_etcd(struct supervisor *s, struct errmsg *em)
{
	const struct etcd_options o = {
	    .base = s->base, .cluster = s->cluster, .config = &s->config, .host = s->host, .tell = feed, .arg = s};

	return etcd_create(&s->etcd, &o, em);
}

/* Everything but the first decisions. Fills *begin, their event. */
static enum db_err prepare(struct supervisor *s, struct cluster_event *begin, struct errmsg *em)
{
	enum db_err err = create_cluster(s, em);

	if (err == DB_OK)
		err = create_loop(s, em);
	if (err == DB_OK)
		err = create_operators(s, em);
	if (err == DB_OK)
		err = adopt_nodes(s, begin, em);
	if (err == DB_OK)
		err = recovery_mark_begin(&s->recovery, &s->stored.members, begin->u.begin.adopted != 0,
					  &begin->u.begin.recover, &begin->u.begin.master, em);
	if (err == DB_OK)
		err = operators_listen(s->operators, s->nodes, em);
	if (err == DB_OK)
		err = create_housekeeping(s, em);
	if (err == DB_OK)
		err = create_etcd(s, em);
	begin->u.begin.first_start = !begin->u.begin.recover && begin->u.begin.adopted == 0 && is_first_start(s);
	if (err == DB_OK && begin->u.begin.first_start && addresses_is_reachable(s->host))
		err = outdated_note_founding(em);
	if (err == DB_OK)
		err = outdated_read(s->outdated, em);
	begin->u.begin.outdated = s->outdated[0] != '\0' ? s->outdated : NULL;
	return err;
}

static void note_supervisor(struct supervisor *s, enum timeline_kind kind, const char *text)
{
	timeline_append_process(&s->timeline, kind, TIMELINE_NOBODY, s->stored.term, (uint64_t)getpid(), text);
}

enum db_err supervisor_create(struct supervisor **out, const struct cluster_config *config, const char *data_dir,
			      const char *peers, struct errmsg *em)
{
	struct cluster_event begin = {.type = CLUSTER_BEGIN, .node = CLUSTER_NOBODY};
	struct supervisor *s = calloc(1, sizeof(*s));
	enum db_err err;

	*out = NULL;
	if (s == NULL)
		return errmsg_set(em, DB_NOMEM, "no memory for the supervisor");
	s->config = *config;
	s->peer_list = peers;
	s->endpoint_fd = s->timeline.fd = -1;
	s->started_ms = clock_mono_ms();
	snprintf(s->data_dir, sizeof(s->data_dir), "%s", data_dir);
	if (crash_list_open(CRASH_LIST_PATH, "supervisor", em) != DB_OK)
		log_warn("statements that crashed a node are not shown in status: %s", em->text);
	err = prepare(s, &begin, em);
	if (err != DB_OK) {
		note_supervisor(s, TIMELINE_CONFIG_REFUSED, em->text);
		supervisor_free(s);
		return err;
	}
	note_supervisor(s, TIMELINE_SUPERVISOR_START,
			begin.u.begin.adopted != 0 ? "took over running nodes" : "started");
	retire_former_nodes(s);
	feed(s, &begin);
	nodes_record(s->nodes);
	operators_ready(s->operators);
	*out = s;
	return DB_OK;
}

enum db_err supervisor_run(struct supervisor *s, struct errmsg *em)
{
	struct cluster_view view;

	if (event_base_dispatch(s->base) < 0)
		return errmsg_set(em, DB_IO, "the event loop failed");
	note_supervisor(s, TIMELINE_SUPERVISOR_STOP, "every node has ended");
	nodes_record(s->nodes);
	cluster_view(s->cluster, &view);
	if (drain_mark_exists()) /* then the operator has asked for this stop */
		return drain_mark_remove(em);
	return view.rejoins ? errmsg_set(em, DB_NOTFOUND, "this host was removed") : DB_OK;
}

void supervisor_free(struct supervisor *s)
{
	if (s == NULL)
		return;
	operators_free(s->operators);
	etcd_free(s->etcd);
	metrics_free(s->metrics);
	housekeeping_free(s->housekeeping);
	nodes_free(s->nodes);
	if (s->tick_event != NULL)
		event_free(s->tick_event);
	if (s->base != NULL)
		event_base_free(s->base);
	cluster_free(s->cluster);
	if (s->timeline.fd >= 0)
		close(s->timeline.fd);
	if (s->coordinator_is_open)
		coordinator_close(&s->coordinator);
	if (s->endpoint_fd >= 0)
		close(s->endpoint_fd);
	free(s);
}
