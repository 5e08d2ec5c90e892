/* operators.c - see operators.h. */
#include "supervisor/daemon/operators.h"

#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/auth/tls_members.h"
#include "common/file/audit.h"
#include "common/base/clock.h"
#include "common/config/config_overrides.h"
#include "common/config/config_show.h"
#include "common/base/log.h"
#include "common/base/wake.h"
#include "common/wire/drain_mark.h"
#include "supervisor/daemon/answers.h"
#include "supervisor/net/control.h"
#include "supervisor/datadir/config_watch.h"
#include "supervisor/datadir/datadir.h"
#include "supervisor/process/reexec.h"
#include "supervisor/process/service_manager.h"

/* See OPERATORS_PRIORITIES. All other events have the priority in between. */
enum { PRIORITY_SIGNAL = 0, PRIORITY_ANSWER = OPERATORS_PRIORITIES - 1 };

#define OVERDUE_MS       2000 /* if the core's timer is later than that, the loop is stuck */
#define REPLACE_DELAY_MS 100  /* the answer has been sent by then */

struct operators {
	struct operators_options options;
	struct nodes *nodes;
	struct control *control;
	struct answers answers;
	struct service_manager *service_manager; /* NULL: there is none */
	struct config_watch *watch;
	struct event *term_event;
	struct event *int_event;
	struct event *hup_event;
	struct event *control_event;
	struct event *answer_event; /* made active by control_event */
	struct event *replace_event;
	struct event *drain_event; /* pending during the drain */
	bool stops;                /* a stop was requested */
	char successor[PATH_MAX]; /* the program that this process is about to become */
};

static void tell(void *arg, const struct cluster_event *ev)
{
	const struct operators *o = arg;

	o->options.tell(o->options.arg, ev);
}

/* ---- stopping and reloading */

static void signal_nodes(struct operators *o, int sig, const char *purpose)
{
	struct errmsg em = {0};

	for (unsigned n = 0; n < CLUSTER_NODES_MAX; n++)
		if (nodes_signal(o->nodes, n, sig, &em) != DB_OK)
			log_error("node%u is not told to %s: %s", cluster_number(o->options.cluster, n), purpose,
				  em.text);
}

static bool is_draining(const struct operators *o)
{
	return evtimer_pending(o->drain_event, NULL) != 0;
}

static void stop_now(struct operators *o, bool all_hosts)
{
	event_del(o->drain_event);
	tell(o, &(struct cluster_event){.type = CLUSTER_STOP, .u.all_hosts = all_hosts});
}

static void on_drain_end(evutil_socket_t fd, short what, void *arg)
{
	(void)fd;
	(void)what;
	stop_now(arg, false);
}

static void stop(void *arg, bool all_hosts)
{
	struct operators *o = arg;
	uint64_t ms = all_hosts || o->stops ? 0 : o->options.config->drain_ms;
	const struct timeval span = {(time_t)(ms / 1000), (suseconds_t)(ms % 1000 * 1000)};
	struct errmsg em = {0};

	if (is_draining(o) && !all_hosts)
		return;
	o->stops = true;
	service_manager_stopping(o->service_manager, ms);
	if (ms == 0 || event_add(o->drain_event, &span) != 0) {
		stop_now(o, all_hosts);
		return;
	}
	log_info("draining: this host stops in %" PRIu64 " ms, or at the next SIGTERM", ms);
	if (drain_mark_set(ms, &em) != DB_OK)
		log_error("the nodes are not told to drain: %s", em.text);
	signal_nodes(o, DRAIN_MARK_SIGNAL, "drain");
	tell(o, &(struct cluster_event){.type = CLUSTER_HAND_OVER});
}

static void on_stop_signal(evutil_socket_t sig, short what, void *arg)
{
	struct operators *o = arg;

	(void)what;
	log_info("signal %d: stopping", (int)sig);
	audit_write("supervisor", "stop", "", sig == SIGTERM ? "SIGTERM" : "SIGINT", "ok: stopping");
	event_del(o->drain_event); /* a signal during the drain ends it */
	stop(o, false);
}

/* Reads the settings as a new start would. */
static enum db_err load_anew(struct cluster_config *fresh, const struct cluster_config *running, struct errmsg *em)
{
	config_init(fresh);
	return config_load_overridden(fresh, DATADIR_CONFIG, running->settings_path, em);
}

/* A node that restarts would not come up with a new tls.member_name for which its own certificate is not valid. */
static enum db_err check_member_name(const struct cluster_config *fresh, const struct cluster_config *running,
				     struct errmsg *em)
{
	return config_has_tls(fresh) && strcmp(fresh->tls.member_name, running->tls.member_name) != 0
		   ? tls_check(fresh, em)
		   : DB_OK;
}

/* Says what was reloaded. False: nothing was, and why. */
static bool reload_config(struct cluster_config *config, struct buf *said, struct errmsg *em)
{
	struct buf waiting = {0};
	struct cluster_config fresh;
	enum db_err err = load_anew(&fresh, config, em);

	if (err == DB_OK)
		err = check_member_name(&fresh, config, em);
	if (err == DB_OK)
		err = config_save_overrides(&fresh, em);
	if (err == DB_OK) {
		config_apply(config, &fresh);
		config_put_differences(&waiting, config, &fresh);
	}
	if (err == DB_OK && waiting.failed)
		err = errmsg_set(em, DB_NOMEM, "out of memory");
	if (err != DB_OK)
		buf_printf(said, "nothing is reloaded: %s", em->text);
	else
		buf_printf(said, "reloaded \"logging\" (level %s), \"cors_origins\" and \"feed\"",
			   log_level_name(config->logging.level));
	if (err == DB_OK && waiting.len > 0)
		buf_printf(said, "; takes effect when the cluster is stopped and started: %.*s", (int)waiting.len,
			   (const char *)waiting.data);
	buf_fini(&waiting);
	return err == DB_OK;
}

/* Checks certificate and key, which the nodes read themselves. */
static bool try_tls(const struct cluster_config *config, struct buf *said)
{
	struct errmsg em = {0};

	if (!config_has_tls(config))
		return true;
	if (tls_check(config, &em) != DB_OK) {
		buf_printf(said, "; the old certificate stays in use: %s", em.text);
		return false;
	}
	buf_puts(said, "; certificate and key are read again");
	return true;
}

static void reload_links_and_nodes(struct operators *o, bool tls_ok)
{
	struct errmsg em = {0};

	if (tls_ok && (nodes_reload(o->nodes, &em) != DB_OK || peers_reload(o->answers.peers, &em) != DB_OK))
		log_error("the links to other hosts keep the old certificate: %s", em.text);
	signal_nodes(o, SIGHUP, "reload");
}

/* Applies the settings that can change while running, here and in the nodes; said: what was done. */
static bool reload(void *arg, struct buf *said)
{
	struct operators *o = arg;
	struct errmsg em = {0};
	bool ok, tls_ok;

	service_manager_reloading(o->service_manager);
	ok = reload_config(o->options.config, said, &em);
	tls_ok = !ok || try_tls(o->options.config, said);
	if (ok)
		reload_links_and_nodes(o, tls_ok);
	if (ok)
		log_info("%.*s", (int)said->len, (const char *)said->data);
	else
		log_error("%.*s", (int)said->len, (const char *)said->data);
	service_manager_ready(o->service_manager);
	return ok && tls_ok;
}

static void on_reload_signal(evutil_socket_t sig, short what, void *arg)
{
	struct buf said = {0};

	(void)sig;
	(void)what;
	audit_write("supervisor", "reload", "", "SIGHUP", reload(arg, &said) ? "ok" : "error");
	buf_fini(&said);
}

static void on_files_changed(void *arg, bool new_tls)
{
	struct buf said = {0};
	bool ok = reload(arg, &said);

	if (!ok && new_tls) /* an error in the settings must not let the certificate expire */
		reload_links_and_nodes(arg, true);
	audit_write("supervisor", "reload", "", "a changed file", ok ? "ok" : "error");
	buf_fini(&said);
}

/* ---- the service manager */

static bool gets_on(void *arg)
{
	const struct operators *o = arg;
	uint64_t wake_ms = cluster_wake_ms(o->options.cluster);

	return wake_ms == UINT64_MAX || clock_mono_ms() < wake_ms + OVERDUE_MS;
}

static void describe(void *arg, char *out, size_t size)
{
	const struct operators *o = arg;
	struct cluster_view view;
	unsigned n, running = 0;

	cluster_view(o->options.cluster, &view);
	for (n = 0; n < CLUSTER_NODES_MAX; n++)
		running += nodes_pid(o->nodes, n) != 0;
	if (o->stops || view.stopping)
		snprintf(out, size, "stopping");
	else if (view.master == CLUSTER_NOBODY)
		snprintf(out, size, "no master: %s", view.reason);
	else
		snprintf(out, size, "node%u is master of term %" PRIu64 ", %u nodes run",
			 cluster_number(o->options.cluster, view.master), view.term, running);
}

void operators_ready(struct operators *o)
{
	service_manager_ready(o->service_manager);
}

/* ---- commands */

static void get_pids(void *arg, pid_t *pids)
{
	const struct operators *o = arg;
	unsigned n;

	for (n = 0; n < CLUSTER_NODES_MAX; n++)
		pids[n] = nodes_pid(o->nodes, n);
}

static enum db_err restart_node(void *arg, unsigned node, struct errmsg *em)
{
	struct operators *o = arg;

	log_info("node%u is restarted on demand", cluster_number(o->options.cluster, node));
	return nodes_signal(o->nodes, node, SIGTERM, em);
}

static void on_replace_due(evutil_socket_t fd, short what, void *arg)
{
	struct operators *o = arg;
	struct errmsg em = {0};

	(void)fd;
	(void)what;
	nodes_record(o->nodes);
	log_info("is replaced by \"%s\"", o->successor);
	if (datadir_follow(o->options.data_dir, &em) == DB_OK)
		replace_run(o->successor, o->options.data_dir, o->options.config, o->options.peer_list, &em);
	log_error("the supervisor is not replaced: %s", em.text);
}

static enum db_err replace(void *arg, const char *program, struct errmsg *em)
{
	const struct timeval delay = {0, REPLACE_DELAY_MS * 1000};
	struct operators *o = arg;
	struct cluster_config fresh;
	enum db_err err = o->stops ? errmsg_set(em, DB_BUSY, "this host is stopping") : replace_check(program, em);

	if (err == DB_OK)
		err = load_anew(&fresh, o->options.config, em);
	if (err != DB_OK)
		return err;
	snprintf(o->successor, sizeof(o->successor), "%s", program);
	return event_add(o->replace_event, &delay) == 0 ? DB_OK : errmsg_set(em, DB_NOMEM, "cannot arm a timer");
}

static void on_answer_due(evutil_socket_t fd, short what, void *arg)
{
	struct operators *o = arg;

	(void)fd;
	(void)what;
	control_serve(o->control);
}

static void on_control(evutil_socket_t fd, short what, void *arg)
{
	struct operators *o = arg;

	(void)fd;
	(void)what;
	wake_clear(control_fd(o->control));
	event_active(o->answer_event, EV_TIMEOUT, 0);
}

void operators_switchover_done(struct operators *o, bool ok, const char *text)
{
	answers_switchover_done(&o->answers, ok, text);
	nodes_record_soon(o->nodes);
}

void operators_change_done(struct operators *o, bool ok, const char *text)
{
	answers_change_done(&o->answers, ok, text);
	nodes_record_soon(o->nodes);
}

/* ---- other hosts */

static struct json *own_nodes(void *arg)
{
	const struct operators *o = arg;

	return answers_own_nodes(&o->answers);
}

static struct json *command_from_peer(void *arg, const struct json *request)
{
	struct operators *o = arg;
	struct buf text = {0}, reply = {0};
	struct json *answer;

	json_write(&text, request);
	answers_command(&o->answers, (const char *)text.data, text.len, &reply);
	answer = json_parse(reply.data, reply.len, NULL);
	buf_fini(&text);
	buf_fini(&reply);
	return answer;
}

static enum db_err create_peers(struct operators *o, struct errmsg *em)
{
	const struct peers_options peers = {.base = o->options.base,
					    .cluster = o->options.cluster,
					    .config = o->options.config,
					    .host = o->options.host,
					    .timeline = o->options.timeline,
					    .tell = tell,
					    .own_nodes = own_nodes,
					    .command = command_from_peer,
					    .arg = o};

	return peers_create(&o->answers.peers, &peers, em);
}

size_t operators_count_problems(const struct operators *o)
{
	struct json *status = answers_status(&o->answers);
	size_t count = json_count(json_get(status, "problems"));

	json_free(status);
	return count;
}

void operators_members_changed(struct operators *o)
{
	peers_members_changed(o->answers.peers);
}

/* ---- life */

static struct event *take_signal(struct operators *o, int sig, event_callback_fn fn)
{
	struct event *ev = evsignal_new(o->options.base, sig, fn, o);

	if (ev != NULL && event_priority_set(ev, PRIORITY_SIGNAL) == 0 && event_add(ev, NULL) == 0)
		return ev;
	if (ev != NULL)
		event_free(ev);
	return NULL;
}

enum db_err operators_create(struct operators **out, const struct operators_options *options, struct errmsg *em)
{
	struct operators *o = calloc(1, sizeof(*o));

	*out = NULL;
	if (o == NULL)
		return errmsg_set(em, DB_NOMEM, "no memory for the supervisor's commands");
	o->options = *options;
	o->term_event = take_signal(o, SIGTERM, on_stop_signal);
	o->int_event = take_signal(o, SIGINT, on_stop_signal);
	o->hup_event = take_signal(o, SIGHUP, on_reload_signal);
	o->replace_event = event_new(options->base, -1, 0, on_replace_due, o);
	o->drain_event = event_new(options->base, -1, 0, on_drain_end, o);
	o->answer_event = event_new(options->base, -1, 0, on_answer_due, o);
	if (o->term_event == NULL || o->int_event == NULL || o->hup_event == NULL || o->replace_event == NULL ||
	    o->drain_event == NULL || o->answer_event == NULL ||
	    event_priority_set(o->answer_event, PRIORITY_ANSWER) != 0 ||
	    config_watch_create(&o->watch, options->base, options->config, on_files_changed, o, em) != DB_OK) {
		operators_free(o);
		return errmsg_set(em, DB_NOMEM, "cannot set up the event loop");
	}
	*out = o;
	return DB_OK;
}

enum db_err operators_listen(struct operators *o, struct nodes *nodes, struct errmsg *em)
{
	const struct service_manager_options manager = {
	    .base = o->options.base, .alive = gets_on, .describe = describe, .arg = o};
	enum db_err err;

	o->nodes = nodes;
	o->answers = (struct answers){.cluster = o->options.cluster,
				      .config = o->options.config,
				      .host = o->options.host,
				      .feed = tell,
				      .get_pids = get_pids,
				      .stop = stop,
				      .reload = reload,
				      .restart = restart_node,
				      .replace = replace,
				      .started_ms = o->options.started_ms,
				      .arg = o};
	err = drain_mark_remove(em); /* of the previous supervisor */
	if (err == DB_OK)
		err = create_peers(o, em);
	if (err == DB_OK)
		err = control_create(&o->control, DATADIR_CONTROL_URL, o->options.config->cluster_id, answers_command,
				     &o->answers, em);
	if (err != DB_OK)
		return err;
	o->control_event = event_new(o->options.base, control_fd(o->control), EV_READ | EV_PERSIST, on_control, o);
	if (o->control_event == NULL || event_add(o->control_event, NULL) != 0)
		return errmsg_set(em, DB_NOMEM, "cannot set up the event loop");
	return service_manager_create(&o->service_manager, &manager, em);
}

static void free_event(struct event *ev)
{
	if (ev != NULL)
		event_free(ev);
}

void operators_free(struct operators *o)
{
	if (o == NULL)
		return;
	free_event(o->control_event); /* before its descriptor is closed */
	control_free(o->control);
	config_watch_free(o->watch);
	peers_free(o->answers.peers);
	service_manager_free(o->service_manager);
	free_event(o->answer_event);
	free_event(o->replace_event);
	free_event(o->drain_event);
	free_event(o->term_event);
	free_event(o->int_event);
	free_event(o->hup_event);
	free(o);
}
