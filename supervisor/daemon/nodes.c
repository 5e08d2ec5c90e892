/* nodes.c - see nodes.h. */
#include "supervisor/daemon/nodes.h"

#include <assert.h>
#include <errno.h>
#include <glob.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/config/address_book.h"
#include "common/config/config_hosts.h"
#include "common/config/seats.h"
#include "common/file/textfile.h"
#include "supervisor/daemon/endpoint.h"
#include "supervisor/daemon/mailbox.h"
#include "supervisor/datadir/adopt.h"
#include "supervisor/datadir/datadir.h"
#include "supervisor/net/far_link.h"
#include "supervisor/net/peers.h"
#include "supervisor/process/hang_probe.h"
#include "supervisor/process/loop_event.h"

#define RECORD_DELAY_MS 20

/* A node of this host. */
struct managed {
	struct nodes *owner;
	unsigned number;         /* of the node whose process was started or adopted last */
	struct process *process; /* in the env */
	struct link_req *link;   /* each process gets a new link, so that no request reaches the next one */
	struct loop_event exit_event;
	uint64_t started_us;
	bool answered;
	bool restart_was_asked;
	struct progress_sample sample; /* of the last nodes_probe() */
	char said[256];                /* the reason that it left, for the event of its end */
	struct errmsg why;             /* why it could not be started, for the queued event */
};

/* A node of another host. */
struct far_node {
	struct far_link link;
	uint32_t seq; /* of the last request */
	bool failed;  /* the link could not be opened, which was logged */
};

struct nodes {
	struct supervisor_env *env;
	char master_program[PATH_MAX];
	char replica_program[PATH_MAX];
	char boot_id[64];
	struct mailbox mailbox;
	struct loop_event record_event;
	struct managed items[CLUSTER_NODES_MAX];
	struct far_net net;
	struct far_node far[CLUSTER_NODES_MAX];
};

/* ---- run/supervisor.json */

void nodes_record(struct nodes *ns)
{
	const struct members *members = cluster_members(ns->env->cluster);
	struct roster r = {.supervisor_pid = getpid(), .term = cluster_view(ns->env->cluster).term};
	struct cluster_node_view view;
	struct errmsg em = {0};

	memcpy(r.boot_id, ns->boot_id, sizeof(r.boot_id));
	for (unsigned n = 0; n < CLUSTER_NODES_MAX; n++) {
		const struct managed *m = &ns->items[n];

		r.nodes[n].number = m->process->pidfd >= 0 ? m->number : cluster_number(ns->env->cluster, n);
		if (m->process->pidfd < 0 && !members_present(members->entries[n].state))
			continue;
		r.node_count = n + 1;
		view = cluster_node_view(ns->env->cluster, n, clock_mono_ms());
		r.nodes[n].restarts = view.restarts;
		if (m->process->pidfd < 0)
			continue;
		r.nodes[n].pid = m->process->pid;
		r.nodes[n].start_ticks = m->process->start_ticks;
		r.nodes[n].started_us = m->started_us;
		r.nodes[n].answered = m->answered;
		r.nodes[n].master = strcmp(view.role, "master") == 0;
	}
	if (roster_store(&r, DATADIR_ROSTER, &em) != DB_OK)
		log_error("%s", em.text); /* a later supervisor still finds the nodes by their sockets */
}

static void on_record_due(void *arg)
{
	nodes_record(arg);
}

void nodes_record_soon(struct nodes *ns)
{
	if (!evtimer_pending(&ns->record_event.event, NULL) &&
	    loop_event_add(&ns->record_event, RECORD_DELAY_MS, NULL) != DB_OK)
		log_error("cannot arm the timer of \"%s\"", DATADIR_ROSTER);
}

/* ---- processes */

/* The link stays until the next process. */
static void release(struct managed *m)
{
	loop_event_cancel(&m->exit_event);
	process_close(m->process);
	m->answered = false;
}

/* Reads and removes the reason that the ended process left (node/health/exit_reason.h); NULL: none. */
static const char *take_exit_reason(struct managed *m)
{
	char path[64];
	size_t n;

	snprintf(path, sizeof(path), "run/node%u.why", m->number);
	n = textfile_read_start(m->said, sizeof(m->said), path);
	if (unlink(path) != 0 && errno != ENOENT)
		log_warn("\"%s\" cannot be removed: %s", path, strerror(errno));
	for (size_t i = 0; i < n; i++) /* the text is logged */
		if ((unsigned char)m->said[i] < 0x20 || m->said[i] == 0x7f)
			m->said[i] = '?';
	return n > 0 ? m->said : NULL;
}

static void on_exit_seen(void *arg)
{
	struct managed *m = arg;
	struct nodes *ns = m->owner;
	struct cluster_event ev = {.type = CLUSTER_NODE_EXITED, .node = (unsigned)(m - ns->items)};

	if (!process_gone(m->process))
		return;
	process_collect(m->process, &ev.u.exited.code, &ev.u.exited.signal);
	ev.u.exited.said = take_exit_reason(m);
	release(m);
	ns->env->tell(ns->env, &ev);
	nodes_record_soon(ns);
}

/* Begins to watch m->process and to talk to it. */
static enum db_err attach(struct managed *m, struct errmsg *em)
{
	char url[LINK_URL_MAX];

	loop_event_init(&m->exit_event, m->owner->env->base, m->process->pidfd, EV_READ | EV_PERSIST, on_exit_seen, m);
	if (loop_event_add(&m->exit_event, 0, NULL) != DB_OK)
		return errmsg_set(em, DB_NOMEM, "cannot watch the process of node%u", m->number);
	/* The old link is freed only now, as that may take a moment. */
	link_req_free(m->link);
	m->link = NULL;
	snprintf(url, sizeof(url), "ipc://run/node%u.ctl", m->number);
	return link_req_create(&m->link, url, em);
}

/* Kills an unknown process that has the node's socket: a supervisor started it and died before it could record it. */
static enum db_err expel_stranger(struct managed *m, struct errmsg *em)
{
	struct process stranger;
	enum db_err err;

	if (!adopt_stranger(m->number, &stranger))
		return DB_OK;
	err = errmsg_set(em, DB_BUSY, "process %d had its socket, was not started by this supervisor, and was killed",
			 (int)stranger.pid);
	if (process_signal(&stranger, SIGKILL, em) != DB_OK)
		err = em->err;
	process_close(&stranger);
	return err;
}

/* Removes the socket files that a killed node left. The other nodes would take them as a sign that it listens there
 * (common/wire/mesh.h), although its settings may have changed. If one cannot be removed, the node
 * reports it. */
static void remove_link_files(unsigned node)
{
	char pattern[64];
	glob_t found = {0};

	snprintf(pattern, sizeof(pattern), "run/node%u.{replication,own.replication,acks,tls.*}", node);
	if (glob(pattern, GLOB_BRACE, NULL, &found) == 0)
		for (size_t i = 0; i < found.gl_pathc; i++)
			unlink(found.gl_pathv[i]);
	globfree(&found);
}

/* Whether the durability and lease_ms of this host's files are in force on another host. */
static bool files_agree_with_a_host(const struct supervisor_env *env)
{
	const struct members *members = cluster_members(env->cluster);
	char differences[CLUSTER_TEXT_MAX];
	struct cluster_config files;
	bool agree = false;

	if (config_load(&files, DATADIR_CONFIG, NULL) != DB_OK)
		return false; /* the node will say why */
	for (unsigned n = 0; n < MEMBERS_MAX && !agree; n++) {
		const struct json *agreed = peers_view(env->peers, members->entries[n].host).agreed;
		struct json *theirs;

		if (!members_present(members->entries[n].state) || agreed == NULL)
			continue;
		theirs = config_take_quorum_settings(json_copy(agreed));
		config_compare_agreed(&files, theirs, differences, sizeof(differences));
		agree = theirs != NULL && differences[0] == '\0';
		json_free(theirs);
	}
	return agree;
}

/* An edit of durability or lease_ms must not reach single nodes by a crash. With several hosts, a restart only corrects
 * them: this supervisor may have started with wrong ones, and `restart all` replaces it last. */
static enum db_err launch_with_settings(struct managed *m, struct launch launch, struct errmsg *em)
{
	const struct supervisor_env *env = m->owner->env;
	const bool uses_file = m->restart_was_asked &&
			       (!members_name_hosts(cluster_members(env->cluster)) || files_agree_with_a_host(env));
	struct json *agreed = config_take_quorum_settings(config_agreed(&env->config));
	struct buf variable = {0};
	enum db_err err;

	m->restart_was_asked = false;
	buf_puts(&variable, CONFIG_AGREED_VARIABLE "=");
	json_write(&variable, agreed);
	buf_put_u8(&variable, '\0');
	launch.variable = uses_file ? NULL : (char *)variable.data;
	err = variable.failed ? errmsg_set(em, DB_NOMEM, "out of memory") : launcher_spawn(&launch, m->process, em);
	buf_fini(&variable);
	json_free(agreed);
	return err;
}

static enum db_err spawn(struct managed *m, const struct cluster_action *a, struct errmsg *em)
{
	const struct supervisor_env *env = m->owner->env;
	const struct members *members = cluster_members(env->cluster);
	const struct members_entry *entry = cluster_entry(env->cluster, a->node);
	const struct floor *floor = &a->u.spawn.floor;
	const bool as_master = a->u.spawn.as_master;
	const char *option = as_master ? "--term" : members_name_hosts(members) ? "--floor" : NULL;
	char id[16], value[48], log_path[64], ports[32], count[16];
	const struct launch launch = {.program = as_master ? m->owner->master_program : m->owner->replica_program,
				      .args = {as_master ? "grizzly-master" : "grizzly-replica", "--data-dir",
					       env->data_dir, "--id", id, "--ports", ports, "--members", count, option,
					       option != NULL ? value : NULL},
				      .log_path = env->config.logging.to_stderr ? NULL : log_path,
				      .listen_fd = env->endpoint_fd};

	snprintf(id, sizeof(id), "node%u", m->number);
	if (as_master)
		snprintf(value, sizeof(value), "%" PRIu64, cluster_view(env->cluster).term);
	else
		snprintf(value, sizeof(value), "%" PRIu64 ",%" PRIu64, floor->promised_term, floor->lsn);
	snprintf(log_path, sizeof(log_path), "log/%s.log", id);
	snprintf(ports, sizeof(ports), "%u,%u,%u", entry->http_port, entry->replication_port, entry->ack_port);
	snprintf(count, sizeof(count), "%u", members_count(members));
	remove_link_files(m->number);
	return launch_with_settings(m, launch, em);
}

enum db_err nodes_restart(struct nodes *ns, unsigned n, struct errmsg *em)
{
	const enum db_err err = process_signal(ns->items[n].process, SIGTERM, em);

	ns->items[n].restart_was_asked = err == DB_OK;
	return err;
}

const char *nodes_start(struct nodes *ns, const struct cluster_action *a)
{
	const bool as_master = a->u.spawn.as_master;
	struct managed *m = &ns->items[a->node];
	struct errmsg em = {0};

	assert(m->process->pidfd < 0);
	m->number = a->number;
	if (datadir_follow(ns->env->data_dir, &m->why) != DB_OK || expel_stranger(m, &m->why) != DB_OK ||
	    endpoint_check_read_port(ns->env->processes, &m->why) != DB_OK || spawn(m, a, &m->why) != DB_OK ||
	    attach(m, &m->why) != DB_OK) {
		/* A process that is not watched must not live. If the kill fails, expel_stranger() repeats it. */
		if (process_signal(m->process, SIGKILL, &em) != DB_OK)
			log_error("%s", em.text);
		release(m);
		log_error("node%u cannot be started: %s", m->number, m->why.text);
		return m->why.text;
	}
	m->started_us = clock_wall_us();
	log_info("node%u started pid=%d as=%s", m->number, (int)m->process->pid, as_master ? "master" : "replica");
	timeline_append_process(&ns->env->timeline, TIMELINE_NODE_START, m->number, 0, (uint64_t)m->process->pid,
				as_master ? "started as the master" : "started");
	nodes_record_soon(ns);
	return NULL;
}

bool nodes_probe(struct nodes *ns, unsigned n, bool starting)
{
	struct managed *m = &ns->items[n];
	struct progress_sample before = m->sample;

	progress_take(&m->sample, m->process->pid);
	return starting ? progress_opens(&before, &m->sample) : progress_made(&before, &m->sample);
}

/* ---- requests */

static bool is_far(const struct nodes *ns, unsigned n)
{
	return !members_is_on(cluster_entry(ns->env->cluster, n), ns->env->host);
}

/* Closes the links to former members. */
static void close_unused(struct nodes *ns)
{
	unsigned n;

	for (n = 0; n < CLUSTER_NODES_MAX; n++)
		if (ns->far[n].link.req != NULL && !members_present(cluster_entry(ns->env->cluster, n)->state))
			far_link_close(&ns->far[n].link);
}

static bool ask_far(struct nodes *ns, const struct cluster_action *a)
{
	const struct members_entry *entry = cluster_entry(ns->env->cluster, a->node);
	struct far_node *far = &ns->far[a->node];
	char address[ADDRESS_BOOK_DIAL_MAX] = "", ip[INET6_ADDRSTRLEN];
	struct errmsg em = {0};

	if (far->link.req == NULL && members_host_is_name(entry->host) && !address_book_get(ip, entry->host))
		return false; /* the core asks again sooner than a request would time out */
	if (far->link.req == NULL)
		address_book_dial(entry, &ns->env->config, entry->http_port + MEMBERS_CONTROL_SPREAD, address);
	if (far_link_open(&far->link, &ns->net, address, &em) != DB_OK && !far->failed)
		log_error("node%u cannot be asked: %s", a->number, em.text);
	far->failed = far->link.req == NULL;
	far->seq = a->u.send.seq;
	return !far->failed && mailbox_ask(&ns->mailbox, NULL, far->link.req, a) == DB_OK;
}

enum db_err nodes_reload(struct nodes *ns, struct errmsg *em)
{
	return far_net_reload(&ns->net, em);
}

bool nodes_ask(struct nodes *ns, const struct cluster_action *a)
{
	const struct managed *m = &ns->items[a->node];

	close_unused(ns);
	if (is_far(ns, a->node))
		return ask_far(ns, a);
	return m->process->pidfd >= 0 && m->link != NULL && mailbox_ask(&ns->mailbox, m->link, NULL, a) == DB_OK;
}

/* Is this an answer of that node? Another node may have its port by now. */
static bool check_far_mail(struct nodes *ns, const struct mail *mail)
{
	struct far_node *far = &ns->far[mail->node];
	bool is_other_node =
	    mail->err == DB_OK && seats_parse_id(mail->sender, "") != cluster_number(ns->env->cluster, mail->node);

	if (mail->seq == far->seq && is_other_node)
		far_link_close(&far->link); /* the next request looks the address up again */
	else if (mail->seq == far->seq)
		far_link_on_result(&far->link, mail->err);
	return mail->err == DB_OK && !is_other_node;
}

/* Tells the core the outcome of a request. */
static void take_mail(void *arg, const struct mail *mail)
{
	struct nodes *ns = arg;
	struct managed *m = &ns->items[mail->node];
	struct cluster_event ev = {.type = CLUSTER_NO_REPLY, .node = mail->node};

	ev.u.reply.seq = mail->seq;
	ev.u.reply.status = &mail->status;
	if (is_far(ns, mail->node)) {
		ev.type = check_far_mail(ns, mail) ? CLUSTER_REPLY : CLUSTER_NO_REPLY;
	} else if (mail->err == DB_INVALID) {
		log_debug("node%u sent an answer that is not understood", m->number);
	} else if (mail->err == DB_OK && mail->status.pid != (uint32_t)m->process->pid) {
		log_warn("node%u is answered for by process %u instead of %d", m->number, mail->status.pid,
			 (int)m->process->pid);
	} else if (mail->err == DB_OK) {
		ev.type = CLUSTER_REPLY;
	}
	ns->env->tell(ns->env, &ev);
	if (ev.type == CLUSTER_REPLY && !m->answered && m->process->pidfd >= 0) {
		m->answered = true;
		nodes_record_soon(ns);
	}
}

/* ---- life */

enum db_err nodes_create(struct nodes **out, struct supervisor_env *env, const struct roster *roster, struct errmsg *em)
{
	struct nodes *ns = *out = calloc(1, sizeof(*ns));
	enum db_err err;

	if (ns == NULL)
		return errmsg_set(em, DB_NOMEM, "no memory for the nodes");
	ns->env = env;
	ns->net = (struct far_net){.base = env->base, .config = &env->config};
	loop_event_init(&ns->record_event, env->base, -1, 0, on_record_due, ns);
	err = mailbox_init(&ns->mailbox, env, take_mail, ns, em);
	if (err == DB_OK)
		err = program_find(ns->master_program, "grizzly-master", em);
	if (err == DB_OK)
		err = program_find(ns->replica_program, "grizzly-replica", em);
	if (err == DB_OK)
		err = launcher_boot_id(ns->boot_id, em);
	for (unsigned n = 0; n < CLUSTER_NODES_MAX && err == DB_OK; n++) {
		struct managed *m = &ns->items[n];

		*m = (struct managed){.owner = ns, .process = &env->processes[n]};
		if (m->process->pidfd < 0)
			continue;
		m->number = roster->nodes[n].number;
		m->answered = roster->nodes[n].answered;
		m->started_us = roster->nodes[n].started_us;
		log_info("node%u adopted pid=%d", m->number, (int)m->process->pid);
		err = attach(m, em);
	}
	return err;
}

void nodes_free(struct nodes *ns)
{
	unsigned n;

	if (ns == NULL)
		return;
	for (n = 0; n < CLUSTER_NODES_MAX; n++) {
		loop_event_cancel(&ns->items[n].exit_event);
		link_req_free(ns->items[n].link);
		far_link_close(&ns->far[n].link);
	}
	far_net_fini(&ns->net);
	loop_event_cancel(&ns->record_event);
	mailbox_fini(&ns->mailbox);
	free(ns);
}
