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

#include "common/archive/last_stop.h"
#include "common/base/clock.h"
#include "common/base/container.h"
#include "common/base/log.h"
#include "common/config/config_show.h"
#include "common/file/textfile.h"
#include "common/wire/drain_mark.h"
#include "engine/query/crash_list.h"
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
#include "supervisor/daemon/placement_io.h"
#include "supervisor/net/outdated.h"
#include "supervisor/datadir/recovery_mark.h"
#include "supervisor/datadir/timeline.h"
#include "supervisor/etcd/etcd.h"
#include "supervisor/net/peers.h"
#include "supervisor/process/loop_event.h"
#include "supervisor/setup/inspector.h"

#define QUEUE_MAX (4 * CLUSTER_NODES_MAX)

struct supervisor {
	struct supervisor_env env;
	struct coordinator coordinator;
	struct coordinator_state stored;
	struct placement_record placement; /* as last stored */
	struct recovery_mark recovery;
	char outdated[CLUSTER_TEXT_MAX]; /* outdated_read() at the start */
	struct cluster *cluster;
	struct loop_event tick_event;
	struct answers answers;
	struct operators *operators;
	struct housekeeping *housekeeping;
	struct metrics *metrics;
	struct etcd *etcd;         /* NULL: the settings name none */
	bool stepping;
	size_t queue_count;
	struct cluster_event queue[QUEUE_MAX];
	struct cluster_actions actions; /* of the step under way */
};

static void feed(struct supervisor_env *env, const struct cluster_event *ev);

/* ---- what the core decided is carried out */

static void start_node(struct supervisor *s, const struct cluster_action *a, bool stored)
{
	struct cluster_event failed = {.type = CLUSTER_NODE_EXITED, .node = a->node};

	cluster_set_committed(s->cluster, a->node, ledger_committed(a->number));
	failed.u.exited.code = -1;
	failed.u.exited.why =
	    stored || !a->u.spawn.as_master ? nodes_start(s->env.nodes, a) : "its term could not be stored";
	if (failed.u.exited.why != NULL)
		feed(&s->env, &failed);
}

static void kill_node(struct supervisor *s, const struct cluster_action *a)
{
	struct errmsg em = {0};

	if (process_signal(&s->env.processes[a->node], a->u.signal, &em) != DB_OK)
		log_error("%s", em.text); /* the core waits for its exit; status says so */
}

static void ask_node(struct supervisor *s, const struct cluster_action *a)
{
	struct cluster_event failed = {.type = CLUSTER_NO_REPLY, .node = a->node};

	failed.u.reply.seq = a->u.send.seq;
	if ((a->u.send.type == WIRE_PROMOTE && !recovery_mark_end(&s->recovery)) || !nodes_ask(s->env.nodes, a))
		feed(&s->env, &failed);
}

static void probe_node(struct supervisor *s, const struct cluster_action *a)
{
	struct cluster_event ev = {.type = CLUSTER_PROGRESS, .node = a->node};

	ev.u.advancing = nodes_probe(s->env.nodes, a->node, a->u.probe.starting);
	if (a->u.probe.compare)
		feed(&s->env, &ev);
}

/* With several hosts each event says where it was noted. */
static void name_host(struct supervisor *s)
{
	if (members_name_hosts(&s->stored.members))
		s->env.timeline.host = s->env.host;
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
						.nodes = config_node_count(&s->env.config),
						.members = *a->u.persist.members};
	const struct cluster_event failed = {.type = CLUSTER_PERSIST_FAILED};
	struct errmsg em = {0};

	if (coordinator_store(&s->coordinator, &state, &em) == DB_OK) {
		bool changed = state.members.version != s->stored.members.version;

		s->stored = state;
		if (changed) {
			peers_ask_now(s->env.peers);
			retire_former_nodes(s);
		}
		name_host(s);
		return true;
	}
	log_error("term %" PRIu64 " (members version %" PRIu64 ") cannot be stored: %s", a->u.persist.term,
		  a->u.persist.members->version, em.text);
	feed(&s->env, &failed);
	return false;
}

static void report_lost_log(const char *text)
{
	struct errmsg em = {0};

	log_error("%s", text);
	if (textfile_printf(DATADIR_LOG_LOST, NULL, &em, "%s", text) != DB_OK)
		log_error("%s", em.text);
}

static void begin_last_stop(const struct supervisor *s)
{
	const uint64_t committed_lsn = restore_watch_unarchived_lsn(inspector_restore_watch(s->env.inspector));
	struct errmsg em = {0};

	if (last_stop_begin(cluster_view(s->cluster).stops_last, committed_lsn, &em) != DB_OK)
		log_error("the nodes may leave their last writes unarchived: %s", em.text);
}

static void note(struct supervisor *s, const struct cluster_action *a)
{
	if (a->u.note.kind == TIMELINE_STOPPING)
		begin_last_stop(s);
	timeline_append(&s->env.timeline, &a->u.note, a->number, a->text);
	metrics_note(s->metrics, &a->u.note);
	if (a->u.note.kind == TIMELINE_LOG_LOST)
		report_lost_log(a->text);
	if (a->u.note.kind == TIMELINE_MASTER_READY) {
		recovery_mark_end(&s->recovery);
		restore_watch_follow(inspector_restore_watch(s->env.inspector), s->cluster, clock_mono_ms());
	}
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
			log_at(a->u.level, "%s", a->text);
			break;
		case CLUSTER_NOTE:
			note(s, a);
			break;
		case CLUSTER_SWITCHOVER_DONE:
		case CLUSTER_CHANGE_DONE:
			answers_on_done(&s->answers, a);
			nodes_record_soon(s->env.nodes);
			break;
		case CLUSTER_RETIRE:
			if (stored)
				retire_node(a);
			break;
		case CLUSTER_STOPPED:
			log_info("every node has ended");
			event_base_loopbreak(s->env.base);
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
		loop_event_cancel(&s->tick_event);
	else if (event_add(&s->tick_event.event, &tv) != 0)
		log_error("cannot arm the timer of the cluster core");
}

static void feed(struct supervisor_env *env, const struct cluster_event *ev)
{
	struct supervisor *s = CONTAINER_OF(env, struct supervisor, env);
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
		if (next.type == CLUSTER_NODE_EXITED && s->housekeeping != NULL)
			housekeeping_note_positions(s->housekeeping, clock_mono_ms());
		cluster_step(s->cluster, &next, clock_mono_ms(), &s->actions);
		carry_out(s);
	}
	s->stepping = false;
	placement_publish(env, &s->placement);
	etcd_follow(s->etcd);
	arm_tick(s);
}

static void on_tick(void *arg)
{
	feed(arg, &(struct cluster_event){.type = CLUSTER_TICK});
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
	struct cluster_options o = {.node_count = config_node_count(&s->env.config),
				    .all = s->env.config.durability == DURABILITY_ALL,
				    .members = &s->stored.members,
				    .ack_nodes = config_ack_nodes(&s->env.config),
				    .async = s->env.config.durability == DURABILITY_ASYNC,
				    .interval_ms = s->env.config.heartbeat.interval_ms,
				    .misses = s->env.config.heartbeat.misses,
				    .endpoint_port = (uint16_t)s->env.config.http_port,
				    .lease_ms = config_patience_ms(&s->env.config),
				    .has_peers = s->env.peer_list != NULL,
				    .claims = s->env.config.coordinator.etcd.count > 0,
				    .archive_ms = config_has_archive(&s->env.config) ? LAST_STOP_MS : 0,
				    .stall_ms = s->env.config.heartbeat.stall_ms};
	enum db_err err;

	err = coordinator_open(&s->coordinator, DATADIR_TERM, &s->stored, em);
	if (err != DB_OK)
		return err;
	err = addresses_own_host(s->env.host, &s->env.config, em);
	if (err == DB_OK)
		err = founding_check(&s->stored, &s->env.config, s->env.host, em);
	if (err == DB_OK)
		err = membership_check(&s->env.config, &s->coordinator, &s->stored, em);
	if (err != DB_OK)
		return err;
	name_host(s);
	if (members_name_hosts(&s->stored.members))
		read_floors(o.floors);
	memcpy(o.host, s->env.host, sizeof(o.host));
	o.term = s->stored.term;
	o.failovers = s->stored.failovers;
	o.placement = s->placement = placement_load(&s->env.config);
	return cluster_create(&s->cluster, &o, em);
}

static enum db_err create_loop(struct supervisor *s, struct errmsg *em)
{
	struct event_config *options = event_config_new();

	if (options != NULL) {
		event_config_set_flag(options, EVENT_BASE_FLAG_PRECISE_TIMER); /* else 5 ms polls would take 6 */
		s->env.base = event_base_new_with_config(options);
		event_config_free(options);
	}
	if (s->env.base == NULL || event_base_priority_init(s->env.base, OPERATORS_PRIORITIES) != 0)
		return errmsg_set(em, DB_NOMEM, "cannot set up the event loop");
	loop_event_init(&s->tick_event, s->env.base, -1, 0, on_tick, &s->env);
	return DB_OK;
}

static bool is_first_start(const struct supervisor *s)
{
	return s->stored.term == 0 && !members_name_hosts(&s->stored.members) && !datadir_has_nodes();
}

/* Checks that the cluster can run here beside the running nodes, and gets the endpoint from them or binds it. Then it
 * adopts them, and adds them to *begin. */
static enum db_err adopt_nodes(struct supervisor *s, struct cluster_event *begin, struct errmsg *em)
{
	const struct members *members = &s->stored.members;
	struct process *processes = s->env.processes;
	struct roster roster = {0};
	enum db_err err;

	adopt_running(processes, &roster);
	err = adopt_check_releases(processes, &roster, em);
	if (err == DB_OK)
		err = adopt_end_former(processes, &roster, members, em);
	if (err == DB_OK)
		err = adopt_check_copy(em);
	if (err == DB_OK)
		err = adopt_check_surplus(processes, &s->env.config, members, em);
	if (err == DB_OK)
		err = endpoint_open(&s->env.endpoint_fd, &s->env.config, members, processes, em);
	for (unsigned n = 0; n < CONFIG_NODES_MAX; n++) {
		begin->u.begin.restarts[n] = roster.nodes[n].restarts;
		if (processes[n].pidfd < 0)
			continue;
		begin->u.begin.adopted |= 1u << n;
		begin->u.begin.answered |= roster.nodes[n].answered ? 1u << n : 0;
	}
	if (err == DB_OK)
		err = addresses_check_members(members, begin->u.begin.adopted | ~members_on_host(members, s->env.host),
					      is_first_start(s), &s->env.config, em);
	return err == DB_OK ? nodes_create(&s->env.nodes, &s->env, &roster, em) : err;
}

/* Everything but the first decisions. Fills *begin, their event. */
static enum db_err prepare(struct supervisor *s, struct cluster_event *begin, struct errmsg *em)
{
	enum db_err err = create_cluster(s, em);

	s->env.cluster = s->cluster;
	if (err == DB_OK)
		err = last_stop_forget(em);
	if (err == DB_OK)
		err = create_loop(s, em);
	if (err == DB_OK)
		err = operators_create(&s->operators, &s->env, em);
	if (err == DB_OK)
		err = adopt_nodes(s, begin, em);
	if (err == DB_OK)
		err = recovery_mark_begin(&s->recovery, &s->stored.members, begin->u.begin.adopted != 0,
					  &begin->u.begin.recover, &begin->u.begin.master, em);
	if (err == DB_OK)
		err = operators_listen(s->operators, &s->answers, em);
	if (err == DB_OK)
		err = housekeeping_create(&s->housekeeping, &s->env, em);
	if (err == DB_OK)
		err = metrics_create(&s->metrics, &s->env, em);
	if (err == DB_OK && s->env.config.coordinator.etcd.count > 0)
		err = etcd_create(&s->etcd, &s->env, em);
	begin->u.begin.first_start = !begin->u.begin.recover && begin->u.begin.adopted == 0 && is_first_start(s);
	if (err == DB_OK && begin->u.begin.first_start && addresses_is_reachable(s->env.host))
		err = outdated_note_founding(em);
	if (err == DB_OK)
		err = outdated_read(s->outdated, em);
	begin->u.begin.outdated = s->outdated[0] != '\0' ? s->outdated : NULL;
	return err;
}

static void note_supervisor(struct supervisor *s, enum timeline_kind kind, const char *text)
{
	timeline_append_process(&s->env.timeline, kind, TIMELINE_NOBODY, s->stored.term, (uint64_t)getpid(), text);
}

static void log_retired(const char *sentence)
{
	log_warn("%s", sentence);
}

enum db_err supervisor_create(struct supervisor **out, const struct cluster_config *config, const char *data_dir,
			      const char *peers, const char *token_file, const char *restore_from, struct errmsg *em)
{
	struct cluster_event begin = {.type = CLUSTER_BEGIN, .node = CLUSTER_NOBODY};
	struct supervisor *s = calloc(1, sizeof(*s));
	enum db_err err;

	*out = NULL;
	if (s == NULL)
		return errmsg_set(em, DB_NOMEM, "no memory for the supervisor");
	s->env.config = *config;
	s->env.peer_list = peers;
	s->env.token_file = token_file;
	s->env.restore_from = restore_from;
	s->env.tell = feed;
	s->env.endpoint_fd = s->env.timeline.fd = s->coordinator.file.fd = -1;
	for (unsigned n = 0; n < CONFIG_NODES_MAX; n++)
		s->env.processes[n] = PROCESS_NONE;
	s->env.started_ms = clock_mono_ms();
	snprintf(s->env.data_dir, sizeof(s->env.data_dir), "%s", data_dir);
	config_tell_retired(config, log_retired);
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
	feed(&s->env, &begin);
	placement_tell_survey(&s->env);
	nodes_record(s->env.nodes);
	operators_ready(s->operators);
	*out = s;
	return DB_OK;
}

/* DB_GAP: a restore would not give the data with which this host has stopped. */
static enum db_err finish_archive(struct supervisor *s, struct errmsg *em)
{
	struct restore_watch *watch = inspector_restore_watch(s->env.inspector);
	struct errmsg why = {0};

	/* A node that is still starting gives no result, nor does one of 0.8.0, but the archive may be complete. */
	if (last_stop_is_unattended() &&
	    (restore_watch_find_last_commit(watch, &why) != DB_OK || last_stop_end_turn(true, true, &why) != DB_OK))
		log_error("archive: %s", why.text);
	if (last_stop_result(NULL, em) != DB_OK)
		return DB_GAP;
	if (restore_watch_finish(watch, cluster_view(s->cluster).stops_last, &why) == DB_OK)
		return DB_OK;
	if (last_stop_fail(0, why.text, em) != DB_OK)
		log_error("%s", em->text);
	return errmsg_set(em, DB_GAP, "%s", why.text);
}

enum db_err supervisor_run(struct supervisor *s, struct errmsg *em)
{
	enum db_err err;

	if (event_base_dispatch(s->env.base) < 0)
		return errmsg_set(em, DB_IO, "the event loop failed");
	nodes_record(s->env.nodes);
	if (cluster_view(s->cluster).rejoins && !drain_mark_exists()) { /* a drain is the operator's stop */
		note_supervisor(s, TIMELINE_SUPERVISOR_STOP, "every node has ended");
		return errmsg_set(em, DB_NOTFOUND, "this host was removed");
	}
	err = finish_archive(s, em);
	note_supervisor(s, TIMELINE_SUPERVISOR_STOP, err == DB_OK ? "every node has ended" : em->text);
	if (err != DB_OK && !operators_have_signalled(s->operators)) { /* `stop` reports it */
		log_error("%s", em->text);
		err = DB_OK;
	}
	return drain_mark_exists() && drain_mark_remove(em) != DB_OK ? em->err : err;
}

void supervisor_free(struct supervisor *s)
{
	operators_free(s->operators);
	etcd_free(s->etcd);
	metrics_free(s->metrics);
	housekeeping_free(s->housekeeping);
	nodes_free(s->env.nodes);
	for (unsigned n = 0; n < CONFIG_NODES_MAX; n++)
		process_close(&s->env.processes[n]);
	loop_event_cancel(&s->tick_event);
	if (s->env.base != NULL)
		event_base_free(s->env.base);
	cluster_free(s->cluster);
	if (s->env.timeline.fd >= 0)
		close(s->env.timeline.fd);
	coordinator_close(&s->coordinator);
	if (s->env.endpoint_fd >= 0)
		close(s->env.endpoint_fd);
	free(s);
}
