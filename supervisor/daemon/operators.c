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
#include "common/wire/drain_mark.h"
#include "supervisor/daemon/nodes.h"
#include "supervisor/daemon/placement_io.h"
#include "supervisor/daemon/restart_check.h"
#include "supervisor/daemon/status_json.h"
#include "supervisor/net/control.h"
#include "supervisor/datadir/config_watch.h"
#include "supervisor/datadir/datadir.h"
#include "supervisor/net/peers.h"
#include "supervisor/process/loop_event.h"
#include "supervisor/process/reexec.h"
#include "supervisor/process/service_manager.h"
#include "supervisor/setup/inspector.h"

#define OVERDUE_MS       2000 /* if the core's timer is later than that, the loop is stuck */
#define REPLACE_DELAY_MS 100  /* the answer has been sent by then */

struct operators {
	struct supervisor_env *env;
	struct control *control;
	struct service_manager service_manager;
	struct config_watch watch;
	struct loop_event term_event;
	struct loop_event int_event;
	struct loop_event hup_event;
	struct loop_event replace_event;
	struct loop_event drain_event; /* pending during the drain */
	bool stops;                /* a stop was requested */
	bool is_signalled;         /* by SIGTERM or SIGINT */
	char successor[PATH_MAX]; /* the program that this process is about to become */
};

/* ---- stopping and reloading */

static void signal_nodes(struct operators *o, int sig, const char *purpose)
{
	struct errmsg em = {0};

	for (unsigned n = 0; n < CLUSTER_NODES_MAX; n++)
		if (process_signal(&o->env->processes[n], sig, &em) != DB_OK)
			log_error("node%u is not told to %s: %s", cluster_number(o->env->cluster, n), purpose, em.text);
}

static void stop_now(struct operators *o, bool all_hosts)
{
	loop_event_cancel(&o->drain_event);
	o->env->tell(o->env, &(struct cluster_event){.type = CLUSTER_STOP, .u.all_hosts = all_hosts});
}

static void on_drain_end(void *arg)
{
	stop_now(arg, false);
}

static void stop(void *arg, bool all_hosts, bool drains)
{
	struct operators *o = arg;
	uint64_t ms = !drains || o->stops ? 0 : o->env->config.drain_ms;
	struct errmsg em = {0};

	if (evtimer_pending(&o->drain_event.event, NULL) && drains)
		return;
	o->stops = true;
	loop_event_cancel(&o->replace_event); /* The successor would not know of the stop. */
	service_manager_stopping(&o->service_manager, ms);
	if (ms == 0 || loop_event_add(&o->drain_event, ms, NULL) != DB_OK) {
		stop_now(o, all_hosts);
		return;
	}
	log_info("draining: this host stops in %" PRIu64 " ms, or at the next SIGTERM", ms);
	if (drain_mark_set(ms, &em) != DB_OK)
		log_error("the nodes are not told to drain: %s", em.text);
	signal_nodes(o, DRAIN_MARK_SIGNAL, "drain");
	o->env->tell(o->env, &(struct cluster_event){.type = CLUSTER_HAND_OVER});
}

static void on_stop_signal(void *arg)
{
	struct operators *o = arg;
	const int sig = event_get_signal(event_base_get_running_event(o->env->base));

	o->is_signalled = true;
	log_info("signal %d: stopping", sig);
	audit_write("supervisor", "stop", "", sig == SIGTERM ? "SIGTERM" : "SIGINT", "ok: stopping");
	loop_event_cancel(&o->drain_event); /* a signal during the drain ends it */
	stop(o, false, true);
}

/* A node that restarts would not come up with a new tls.member_name for which its own certificate is not valid. */
static enum db_err check_member_name(const struct cluster_config *fresh, const struct cluster_config *running,
				     struct errmsg *em)
{
	const bool has_changed = strcmp(fresh->tls.member_name, running->tls.member_name) != 0;

	return config_has_tls(fresh) && has_changed ? tls_check(fresh, em) : DB_OK;
}

static bool has_same_remotes(const struct cluster_config *a, const struct cluster_config *b)
{
	return a->remote.node_count == b->remote.node_count && a->remote.allow_count == b->remote.allow_count &&
	       memcmp(a->remote.nodes, b->remote.nodes, a->remote.node_count * sizeof(a->remote.nodes[0])) == 0 &&
	       memcmp(a->remote.allow, b->remote.allow, a->remote.allow_count * sizeof(a->remote.allow[0])) == 0;
}

/* Says what was reloaded. False: nothing was, and why. */
static bool reload_config(struct cluster_config *config, struct buf *said, struct errmsg *em)
{
	struct buf waiting = {0};
	struct cluster_config fresh;
	enum db_err err = datadir_reread_config(&fresh, config, em);
	const bool changes_roles = err == DB_OK && strcmp(fresh.roles, config->roles) != 0;
	const bool changes_remotes = err == DB_OK && !has_same_remotes(&fresh, config);

	if (err == DB_OK)
		err = check_member_name(&fresh, config, em);
	if (err == DB_OK && strcmp(fresh.feed.sinks, config->feed.sinks) != 0)
		err = config_check_sinks(&fresh, em);
	if (err == DB_OK && config_check_remote_nodes(config, NULL) == DB_OK) /* An old fault stops no other change. */
		err = config_check_remote_nodes(&fresh, em);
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
	if (err == DB_OK && changes_roles)
		buf_puts(said, "; the changed \"roles\" are in force");
	if (err == DB_OK && changes_remotes)
		buf_puts(said, "; the changed remote clusters are in force");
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

	if (tls_ok && (nodes_reload(o->env->nodes, &em) != DB_OK || peers_reload(o->env->peers, &em) != DB_OK))
		log_error("the links to other hosts keep the old certificate: %s", em.text);
	signal_nodes(o, SIGHUP, "reload");
	placement_tell_survey(o->env);
}

/* Applies the settings that can change while running, here and in the nodes; said: what was done. */
static bool reload(void *arg, struct buf *said)
{
	struct operators *o = arg;
	struct errmsg em = {0};
	bool ok, tls_ok;

	service_manager_reloading(&o->service_manager);
	ok = reload_config(&o->env->config, said, &em);
	inspector_set_config(o->env->inspector, &o->env->config);
	tls_ok = !ok || try_tls(&o->env->config, said);
	if (ok)
		reload_links_and_nodes(o, tls_ok);
	log_at(ok ? LOG_LEVEL_INFO : LOG_LEVEL_ERROR, "%.*s", (int)said->len, (const char *)said->data);
	service_manager_ready(&o->service_manager);
	return ok && tls_ok;
}

static void on_reload_signal(void *arg)
{
	struct buf said = {0};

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
	uint64_t wake_ms = cluster_wake_ms(o->env->cluster);

	return wake_ms == UINT64_MAX || clock_mono_ms() < wake_ms + OVERDUE_MS;
}

static void describe(void *arg, char *out, size_t size)
{
	const struct operators *o = arg;
	const struct cluster_view view = cluster_view(o->env->cluster);
	unsigned n, running = 0;

	for (n = 0; n < CLUSTER_NODES_MAX; n++)
		running += o->env->processes[n].pidfd >= 0;
	if (o->stops || view.stopping)
		snprintf(out, size, "stopping");
	else if (view.master == CLUSTER_NOBODY)
		snprintf(out, size, "no master: %s", view.reason);
	else
		snprintf(out, size, "node%u is master of term %" PRIu64 ", %u nodes run",
			 cluster_number(o->env->cluster, view.master), view.term, running);
}

void operators_ready(struct operators *o)
{
	service_manager_ready(&o->service_manager);
}

/* ---- commands */

static void on_replace_due(void *arg)
{
	struct operators *o = arg;
	struct errmsg em = {0};

	nodes_record(o->env->nodes);
	log_info("is replaced by \"%s\"", o->successor);
	if (datadir_follow(o->env->data_dir, &em) == DB_OK)
		replace_run(o->successor, o->env->data_dir, &o->env->config, o->env->peer_list, o->env->token_file,
			    o->env->restore_from, &em);
	log_error("the supervisor is not replaced: %s", em.text);
}

static enum db_err replace(void *arg, const char *program, struct errmsg *em)
{
	struct operators *o = arg;
	enum db_err err = o->stops ? errmsg_set(em, DB_BUSY, "this host is stopping") : replace_check(program, em);

	if (err != DB_OK)
		return err;
	if (restart_check_supervisor(o->env, em) != DB_OK)
		return errmsg_context(em, "the supervisor is not replaced");
	snprintf(o->successor, sizeof(o->successor), "%s", program);
	return loop_event_add(&o->replace_event, REPLACE_DELAY_MS, em);
}

/* ---- life */

enum db_err operators_create(struct operators **out, struct supervisor_env *env, struct errmsg *em)
{
	struct operators *o = *out = calloc(1, sizeof(*o));

	if (o == NULL)
		return errmsg_set(em, DB_NOMEM, "no memory for the supervisor's commands");
	o->env = env;
	loop_event_init(&o->term_event, env->base, SIGTERM, EV_SIGNAL | EV_PERSIST, on_stop_signal, o);
	loop_event_init(&o->int_event, env->base, SIGINT, EV_SIGNAL | EV_PERSIST, on_stop_signal, o);
	loop_event_init(&o->hup_event, env->base, SIGHUP, EV_SIGNAL | EV_PERSIST, on_reload_signal, o);
	loop_event_init(&o->replace_event, env->base, -1, 0, on_replace_due, o);
	loop_event_init(&o->drain_event, env->base, -1, 0, on_drain_end, o);
	if (loop_event_add(&o->term_event, 0, em) != DB_OK || loop_event_add(&o->int_event, 0, em) != DB_OK ||
	    loop_event_add(&o->hup_event, 0, em) != DB_OK)
		return em->err;
	return config_watch_start(&o->watch, env->base, &env->config, on_files_changed, o, em);
}

enum db_err operators_listen(struct operators *o, struct answers *answers, struct errmsg *em)
{
	struct supervisor_env *env = o->env;
	const struct service_manager_options manager = {
	    .base = env->base, .alive = gets_on, .describe = describe, .arg = o};
	const struct peers_options peers = {status_json_own_nodes, answers_execute, answers};
	enum db_err err = drain_mark_remove(em); /* of the previous supervisor */

	*answers = (struct answers){.env = env, .stop = stop, .reload = reload, .replace = replace, .arg = o};
	if (err == DB_OK)
		err = inspector_create(&env->inspector, env, em);
	if (err == DB_OK)
		err = peers_create(&env->peers, env, &peers, em);
	if (err == DB_OK)
		err = inspector_start(env->inspector, em);
	if (err == DB_OK)
		err = control_create(&o->control, DATADIR_CONTROL_URL, env->config.cluster_id, answers_command, answers,
				     em);
	if (err == DB_OK)
		err = control_watch(o->control, env->base, true, em);
	return err == DB_OK ? service_manager_start(&o->service_manager, &manager, em) : err;
}

bool operators_have_signalled(const struct operators *o)
{
	return o->is_signalled;
}

void operators_free(struct operators *o)
{
	if (o == NULL)
		return;
	control_free(o->control);
	config_watch_fini(&o->watch);
	peers_free(o->env->peers);
	inspector_free(o->env->inspector);
	service_manager_fini(&o->service_manager);
	loop_event_cancel(&o->replace_event);
	loop_event_cancel(&o->drain_event);
	loop_event_cancel(&o->term_event);
	loop_event_cancel(&o->int_event);
	loop_event_cancel(&o->hup_event);
	free(o);
}
