/* nodes.c - see nodes.h. */
#include "supervisor/daemon/nodes.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/config/address_book.h"
#include "common/config/seats.h"
#include "supervisor/datadir/datadir.h"
#include "supervisor/net/far_link.h"
#include "supervisor/net/mailbox.h"
#include "supervisor/daemon/managed.h"

#define RECORD_DELAY_MS 20

/* A node of another host. */
struct far_node {
	struct far_link link;
	uint32_t seq; /* of the last request */
	bool failed;  /* the link could not be opened, which was logged */
};

struct nodes {
	struct nodes_options options;
	char master_program[PATH_MAX];
	char replica_program[PATH_MAX];
	char boot_id[64];
	struct mailbox *mailbox;
	struct event *mail_event;
	struct event *record_event;
	struct managed items[CLUSTER_NODES_MAX];
	struct far_net net;
	struct far_node far[CLUSTER_NODES_MAX];
};

/* ---- run/supervisor.json */

static void fill_roster(const struct nodes *ns, struct roster *r)
{
	const struct members *members = cluster_members(ns->options.cluster);
	struct cluster_node_view view;
	struct cluster_view cluster;
	unsigned n;

	cluster_view(ns->options.cluster, &cluster);
	memcpy(r->boot_id, ns->boot_id, sizeof(r->boot_id));
	r->supervisor_pid = getpid();
	r->term = cluster.term;
	for (n = 0; n < CLUSTER_NODES_MAX; n++) {
		const struct managed *m = &ns->items[n];

		r->nodes[n].number = m->process.pidfd >= 0 ? m->number : cluster_number(ns->options.cluster, n);
		if (m->process.pidfd < 0 && !members_present(members->entries[n].state))
			continue;
		r->node_count = n + 1;
		cluster_node_view(ns->options.cluster, n, clock_mono_ms(), &view);
		r->nodes[n].restarts = view.restarts;
		if (m->process.pidfd < 0)
			continue;
		r->nodes[n].pid = m->process.pid;
		r->nodes[n].start_ticks = m->process.start_ticks;
		r->nodes[n].started_us = m->started_us;
		r->nodes[n].answered = m->answered;
		r->nodes[n].master = strcmp(view.role, "master") == 0;
	}
}

void nodes_record(struct nodes *ns)
{
	struct roster *r = calloc(1, sizeof(*r));
	struct errmsg em = {0};

	if (r == NULL) {
		log_error("no memory to write \"%s\"", DATADIR_ROSTER);
		return;
	}
	fill_roster(ns, r);
	if (roster_store(r, DATADIR_ROSTER, &em) != DB_OK)
		log_error("%s", em.text); /* a later supervisor still finds the nodes by their sockets */
	free(r);
}

static void on_record_due(evutil_socket_t fd, short what, void *arg)
{
	(void)fd;
	(void)what;
	nodes_record(arg);
}

void nodes_record_soon(struct nodes *ns)
{
	const struct timeval delay = {0, RECORD_DELAY_MS * 1000};

	if (!event_pending(ns->record_event, EV_TIMEOUT, NULL) && event_add(ns->record_event, &delay) != 0)
		log_error("cannot arm the timer of \"%s\"", DATADIR_ROSTER);
}

/* ---- processes */

static void on_exit_seen(evutil_socket_t fd, short what, void *arg)
{
	struct managed *m = arg;
	struct nodes *ns = m->owner;
	struct cluster_event ev = {.type = CLUSTER_NODE_EXITED, .node = m->index};

	(void)fd;
	(void)what;
	if (!process_gone(&m->process))
		return;
	process_collect(&m->process, &ev.u.exited.code, &ev.u.exited.signal);
	ev.u.exited.said = managed_last_words(m);
	managed_release(m);
	ns->options.tell(ns->options.arg, &ev);
	nodes_record_soon(ns);
}

enum db_err nodes_adopt(struct nodes *ns, unsigned n, const struct process *process, const struct roster_node *record,
			struct errmsg *em)
{
	struct managed *m = &ns->items[n];

	m->process = *process;
	m->number = record->number;
	m->answered = record->answered;
	m->started_us = record->started_us;
	log_info("node%u adopted pid=%d", m->number, (int)process->pid);
	return managed_attach(m, em);
}

const char *nodes_start(struct nodes *ns, const struct cluster_action *a)
{
	unsigned n = a->node;
	bool as_master = a->u.spawn.as_master;
	const struct members *members = cluster_members(ns->options.cluster);
	struct managed_start start = {.program = as_master ? ns->master_program : ns->replica_program,
				      .as_master = as_master,
				      .data_dir = ns->options.data_dir,
				      .entry = cluster_entry(ns->options.cluster, n),
				      .floor = members_name_hosts(members) ? &a->u.spawn.floor : NULL,
				      .members = members_count(members),
				      .listen_fd = ns->options.endpoint_fd,
				      .logs_to_stderr = ns->options.config->logging.to_stderr};
	struct managed *m = &ns->items[n];
	struct cluster_view view;
	struct errmsg em = {0};

	assert(m->process.pidfd < 0);
	m->number = a->number;
	cluster_view(ns->options.cluster, &view);
	start.term = view.term;
	if (datadir_follow(ns->options.data_dir, &em) != DB_OK || managed_start(m, &start, &em) != DB_OK) {
		log_error("node%u cannot be started: %s", m->number, em.text);
		memcpy(m->why, em.text, sizeof(m->why));
		return m->why;
	}
	log_info("node%u started pid=%d as=%s", m->number, (int)m->process.pid, as_master ? "master" : "replica");
	timeline_append_process(ns->options.timeline, TIMELINE_NODE_START, m->number, 0, (uint64_t)m->process.pid,
				as_master ? "started as the master" : "started");
	nodes_record_soon(ns);
	return NULL;
}

enum db_err nodes_signal(struct nodes *ns, unsigned n, int signal, struct errmsg *em)
{
	return process_signal(&ns->items[n].process, signal, em);
}

bool nodes_probe(struct nodes *ns, unsigned n, bool starting)
{
	return managed_probe(&ns->items[n], starting);
}

pid_t nodes_pid(const struct nodes *ns, unsigned n)
{
	return ns->items[n].process.pidfd >= 0 ? ns->items[n].process.pid : 0;
}

/* ---- requests */

static bool is_far(const struct nodes *ns, unsigned n)
{
	return !members_is_on(cluster_entry(ns->options.cluster, n), ns->options.host);
}

/* Closes the links to former members. */
static void close_unused(struct nodes *ns)
{
	unsigned n;

	for (n = 0; n < CLUSTER_NODES_MAX; n++)
		if (ns->far[n].link.req != NULL && !members_present(cluster_entry(ns->options.cluster, n)->state))
			far_link_close(&ns->far[n].link);
}

static bool ask_far(struct nodes *ns, const struct cluster_action *a)
{
	const struct members_entry *entry = cluster_entry(ns->options.cluster, a->node);
	struct far_node *far = &ns->far[a->node];
	char address[ADDRESS_BOOK_DIAL_MAX] = "", ip[INET6_ADDRSTRLEN];
	struct errmsg em = {0};

	if (far->link.req == NULL && members_host_is_name(entry->host) && !address_book_get(ip, entry->host))
		return false; /* the core asks again sooner than a request would time out */
	if (far->link.req == NULL)
		address_book_dial(entry, ns->options.config, entry->http_port + MEMBERS_CONTROL_SPREAD, address);
	if (far_link_open(&far->link, &ns->net, address, &em) != DB_OK && !far->failed)
		log_error("node%u cannot be asked: %s", a->number, em.text);
	far->failed = far->link.req == NULL;
	far->seq = a->u.send.seq;
	return !far->failed && mailbox_ask(ns->mailbox, NULL, far->link.req, a) == DB_OK;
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
	return m->process.pidfd >= 0 && m->link != NULL && mailbox_ask(ns->mailbox, m->link, NULL, a) == DB_OK;
}

/* Is this an answer of that node? Another node may have its port by now. */
static bool check_far_mail(struct nodes *ns, const struct mail *mail)
{
	struct far_node *far = &ns->far[mail->node];
	bool is_other_node =
	    mail->err == DB_OK && seats_parse_id(mail->sender, "") != cluster_number(ns->options.cluster, mail->node);

	if (mail->seq == far->seq && is_other_node)
		far_link_close(&far->link); /* the next request looks the address up again */
	else if (mail->seq == far->seq)
		far_link_on_result(&far->link, mail->err);
	return mail->err == DB_OK && !is_other_node;
}

/* Tells the core the outcome of a request. */
static void take_mail(struct nodes *ns, const struct mail *mail)
{
	struct managed *m = &ns->items[mail->node];
	struct cluster_event ev = {.type = CLUSTER_NO_REPLY, .node = mail->node};

	ev.u.reply.seq = mail->seq;
	ev.u.reply.status = &mail->status;
	if (is_far(ns, mail->node)) {
		ev.type = check_far_mail(ns, mail) ? CLUSTER_REPLY : CLUSTER_NO_REPLY;
	} else if (mail->err == DB_INVALID) {
		log_debug("node%u sent an answer that is not understood", m->number);
	} else if (mail->err == DB_OK && mail->status.pid != (uint32_t)m->process.pid) {
		log_warn("node%u is answered for by process %u instead of %d", m->number, mail->status.pid,
			 (int)m->process.pid);
	} else if (mail->err == DB_OK) {
		ev.type = CLUSTER_REPLY;
	}
	ns->options.tell(ns->options.arg, &ev);
	if (ev.type == CLUSTER_REPLY && !m->answered && m->process.pidfd >= 0) {
		m->answered = true;
		nodes_record_soon(ns);
	}
}

static void on_mail(evutil_socket_t fd, short what, void *arg)
{
	struct nodes *ns = arg;
	struct mail_list list;
	struct mail *mail;

	(void)fd;
	(void)what;
	mailbox_take(ns->mailbox, &list);
	while ((mail = STAILQ_FIRST(&list)) != NULL) {
		STAILQ_REMOVE_HEAD(&list, entry);
		take_mail(ns, mail);
		free(mail);
	}
}

/* ---- life */

static enum db_err create_events(struct nodes *ns, struct errmsg *em)
{
	ns->record_event = event_new(ns->options.base, -1, 0, on_record_due, ns);
	ns->mail_event = event_new(ns->options.base, mailbox_fd(ns->mailbox), EV_READ | EV_PERSIST, on_mail, ns);
	if (ns->record_event == NULL || ns->mail_event == NULL || event_add(ns->mail_event, NULL) != 0)
		return errmsg_set(em, DB_NOMEM, "cannot set up the event loop");
	return DB_OK;
}

enum db_err nodes_create(struct nodes **out, const struct nodes_options *options, struct errmsg *em)
{
	struct nodes *ns = calloc(1, sizeof(*ns));
	enum db_err err;
	unsigned n;

	*out = NULL;
	if (ns == NULL)
		return errmsg_set(em, DB_NOMEM, "no memory for the nodes");
	ns->options = *options;
	ns->net.base = options->base;
	ns->net.config = options->config;
	for (n = 0; n < CLUSTER_NODES_MAX; n++)
		ns->items[n] = (struct managed){
		    .owner = ns, .index = n, .base = options->base, .process = PROCESS_NONE, .on_exit = on_exit_seen};
	err = program_find(ns->master_program, "grizzly-master", em);
	if (err == DB_OK)
		err = program_find(ns->replica_program, "grizzly-replica", em);
	if (err == DB_OK)
		err = launcher_boot_id(ns->boot_id, em);
	if (err == DB_OK)
		err = mailbox_create(&ns->mailbox, options->config->cluster_id, em);
	if (err == DB_OK)
		err = create_events(ns, em);
	if (err != DB_OK) {
		nodes_free(ns);
		return err;
	}
	*out = ns;
	return DB_OK;
}

void nodes_free(struct nodes *ns)
{
	unsigned n;

	if (ns == NULL)
		return;
	for (n = 0; n < CLUSTER_NODES_MAX; n++) {
		managed_fini(&ns->items[n]);
		far_link_close(&ns->far[n].link);
	}
	far_net_fini(&ns->net);
	if (ns->record_event != NULL)
		event_free(ns->record_event);
	if (ns->mail_event != NULL)
		event_free(ns->mail_event);
	mailbox_free(ns->mailbox);
	free(ns);
}
