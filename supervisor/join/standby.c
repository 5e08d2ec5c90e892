/* standby.c - see standby.h. */
#include "supervisor/join/standby.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/api/problems.h"
#include "common/base/clock.h"
#include "common/base/thread.h"
#include "common/base/wake.h"
#include "common/config/config_overrides.h"
#include "common/config/config_show.h"
#include "supervisor/daemon/answers.h"
#include "supervisor/datadir/config_watch.h"
#include "supervisor/datadir/datadir.h"
#include "supervisor/join/roll_call.h"
#include "supervisor/net/addresses.h"
#include "supervisor/net/admission.h"
#include "supervisor/net/control.h"
#include "supervisor/net/host_link.h"
#include "supervisor/net/state_message.h"
#include "supervisor/process/loop_event.h"
#include "supervisor/process/procfs.h"
#include "supervisor/process/service_manager.h"

#define TEXT_MAX 4096

struct standby {
	struct cluster_config *config;
	struct config_watch watch;
	char host[MEMBERS_HOST_MAX];
	char address[CONFIG_ADDRESS_MAX]; /* of our endpoint */
	char token[HOST_KEY_MAX];
	pthread_mutex_t text_mutex; /* a job writes text on its own thread */
	char text[TEXT_MAX];
	struct event_base *base;
	struct loop_event term_event, int_event;
	struct control *control;
	struct host_links links;
	struct service_manager service_manager;
	struct join_request *join_request;
	struct roll_call *roll_call;
	bool founds;
	struct errmsg outcome;
};

static void finish(void *arg, const struct errmsg *outcome)
{
	struct standby *s = arg;

	s->outcome = *outcome;
	event_base_loopbreak(s->base);
}

static void found(void *arg)
{
	struct standby *s = arg;

	s->founds = true;
	finish(s, &(struct errmsg){0});
}

void standby_say(struct standby *s, const char *text)
{
	pthread_mutex_lock(&s->text_mutex);
	if (strncmp(s->text, text, sizeof(s->text) - 1) != 0)
		log_info("%s", text);
	snprintf(s->text, sizeof(s->text), "%s", text);
	pthread_mutex_unlock(&s->text_mutex);
}

static void say(void *arg, const char *text)
{
	standby_say(arg, text);
}

static void describe(void *arg, char *out, size_t size)
{
	struct standby *s = arg;

	pthread_mutex_lock(&s->text_mutex);
	snprintf(out, size, "%s", s->text);
	pthread_mutex_unlock(&s->text_mutex);
}

static struct json *answer_cluster(void *arg, const struct json *request)
{
	struct standby *s = arg;
	struct errmsg em = {0};

	if (s->roll_call != NULL && state_asker(request) != NULL)
		return roll_call_answer(s->roll_call);
	if (host_message_is(request, "invite")) {
		struct json *answer = admission_answer_invite(request, s->config, s->host);

		if (s->roll_call != NULL)
			roll_call_add_ticket(s->roll_call, answer);
		return answer;
	}
	if (host_message_is(request, "welcome") && (s->roll_call == NULL || roll_call_accepts(s->roll_call, request))) {
		em.err = admission_take_welcome(request, s->config, s->host, &em);
		finish(s, &em);
	}
	return json_new_object();
}

/* ---- operators */

static void stop(void *arg)
{
	finish(arg, &(struct errmsg){.err = DB_CLOSED, .text = "stopped before this host has joined"});
}

/* The start that follows the join loads everything again, so a setting that was removed keeps its value until then. */
static void on_files_changed(void *arg, bool)
{
	struct standby *s = arg;
	struct cluster_config fresh = *s->config;
	struct errmsg em = {0};

	if (config_load_overridden(&fresh, NULL, s->config->settings_path, &em) == DB_OK &&
	    config_save_overrides(&fresh, &em) == DB_OK)
		config_apply(s->config, &fresh);
	else
		log_error("the settings are not reloaded: %s", em.text);
	if (far_net_reload(&s->links.net, &em) != DB_OK)
		log_error("the old certificate stays in use: %s", em.text);
}

static void put_status(struct buf *reply, const struct standby *s, const char *reason)
{
	struct json *status = json_new_object();

	json_add_bool(status, "standby", true);
	json_add_null(status, "master");
	json_add_string(status, "endpoint", s->address);
	json_add_int(status, "supervisor_pid", getpid());
	json_add_string(status, "reason", reason);
	json_add(status, "nodes", json_new_array());
	json_add_string(status, "host", s->host);
	json_add(status, "hosts", json_new_array());
	problems_add(status, NULL, false, clock_wall_us());
	answers_put(reply, status);
}

static void answer_operator(void *arg, const char *text, size_t len, struct buf *reply)
{
	struct json *request = json_parse(text, len, NULL);
	struct standby *s = arg;
	char reason[TEXT_MAX];

	describe(s, reason, sizeof(reason));
	if (host_message_is(request, "status")) {
		put_status(reply, s, reason);
	} else if (host_message_is(request, "stop")) {
		answers_put(reply, answers_result("", "stopping"));
		stop(s);
	} else {
		answers_put(reply, answers_result("FAILED", reason));
	}
	json_free(request);
}

static enum db_err listen_to_operators(struct standby *s, struct errmsg *em)
{
	const struct service_manager_options manager = {.base = s->base, .describe = describe, .arg = s};
	enum db_err err =
	    control_create(&s->control, DATADIR_CONTROL_URL, s->config->cluster_id, answer_operator, s, em);

	if (err != DB_OK)
		return err;
	loop_event_init(&s->term_event, s->base, SIGTERM, EV_SIGNAL | EV_PERSIST, stop, s);
	loop_event_init(&s->int_event, s->base, SIGINT, EV_SIGNAL | EV_PERSIST, stop, s);
	if (loop_event_add(&s->term_event, 0, em) != DB_OK || loop_event_add(&s->int_event, 0, em) != DB_OK ||
	    control_watch(s->control, s->base, false, em) != DB_OK)
		return em->err;
	return service_manager_start(&s->service_manager, &manager, em);
}

/* ---- life */

/* The endpoint stays closed until there is a node behind it, but the supervisor will need its port. */
static enum db_err check_place(struct standby *s, bool is_listed, struct errmsg *em)
{
	enum db_err err = addresses_own_host(s->host, s->config, em);

	if (err != DB_OK)
		return err;
	if (!is_listed && !addresses_names_one_host(s->host))
		return errmsg_set(em, DB_INVALID,
				  "a host joins with the address at which the other hosts reach it: give that with "
				  "--bind, instead of %s, or give it a --name",
				  s->config->bind);
	config_host_address(s->host, s->config->http_port, s->address);
	if (addresses_try_port(s->config->bind, s->config->http_port, em) != DB_OK)
		return resident_blame(em, s->config->http_port);
	return DB_OK;
}

static enum db_err begin_to_ask(struct standby *s, const struct standby_options *o, struct errmsg *em)
{
	const struct roll_call_options options = {.request = {.base = s->base,
							      .config = s->config,
							      .endpoints = o->join,
							      .own_address = s->address,
							      .token = s->token,
							      .failed = finish,
							      .arg = s},
						  .links = &s->links,
						  .list = o->peers,
						  .was_removed = o->was_removed,
						  .say = say,
						  .found = found,
						  .arg = s};
	char text[CONFIG_ADDRESS_MAX + 80];

	if (o->join == NULL)
		service_manager_ready(&s->service_manager);
	if (o->peers != NULL)
		return roll_call_create(&s->roll_call, &options, em);
	if (o->join != NULL)
		snprintf(text, sizeof(text), "this host asks %.150s to add it to the cluster", o->join);
	else
		snprintf(text, sizeof(text), "this host is on standby: send ADD REPLICA %s to the cluster", s->address);
	standby_say(s, text);
	return o->join != NULL ? join_request_create(&s->join_request, &options.request, em) : DB_OK;
}

/* NULL: memory is short. */
static struct standby *allocate(struct cluster_config *config)
{
	struct standby *s = calloc(1, sizeof(*s));

	if (s == NULL || (s->base = event_base_new()) == NULL) {
		free(s);
		return NULL;
	}
	s->config = config;
	pthread_mutex_init(&s->text_mutex, NULL);
	return s;
}

enum db_err standby_create(struct standby **out, const struct standby_options *o, struct errmsg *em)
{
	struct standby *s = *out = allocate(o->config);
	enum db_err err;

	log_set(o->config->logging.level, o->config->logging.format);
	if (s == NULL)
		return errmsg_set(em, DB_NOMEM, "cannot set up the event loop");
	err = check_place(s, o->peers != NULL, em);
	if (err == DB_OK)
		err = token_load(s->token, DATADIR_TOKEN, em);
	if (err == DB_OK)
		err = config_save_overrides(s->config, em);
	if (err == DB_OK)
		err = config_watch_start(&s->watch, s->base, s->config, on_files_changed, s, em);
	host_links_init(&s->links, s->base, s->config, NULL, s);
	if (err == DB_OK)
		err = host_links_listen(&s->links, s->host, s->token, answer_cluster, em);
	if (err == DB_OK)
		err = listen_to_operators(s, em);
	return err == DB_OK ? begin_to_ask(s, o, em) : err;
}

const char *standby_text(const struct standby *s)
{
	return s->text;
}

enum db_err standby_wait(struct standby *s, bool *founds, struct errmsg *em)
{
	if (event_base_dispatch(s->base) < 0)
		return errmsg_set(em, DB_IO, "the event loop failed");
	*founds = s->founds;
	*em = s->outcome;
	return em->err;
}

void standby_free(struct standby *s)
{
	if (s == NULL)
		return;
	roll_call_free(s->roll_call);
	join_request_free(s->join_request);
	service_manager_fini(&s->service_manager);
	loop_event_cancel(&s->term_event);
	loop_event_cancel(&s->int_event);
	control_free(s->control);
	config_watch_fini(&s->watch);
	host_links_fini(&s->links);
	event_base_free(s->base);
	pthread_mutex_destroy(&s->text_mutex);
	free(s);
}

/* ---- a job */

struct job {
	struct standby *standby;
	standby_job_fn run;
	void *arg;
	struct thread thread;
	int done_fd;
	struct errmsg result;
};

static void run_job(void *arg)
{
	struct job *j = arg;

	j->result.err = j->run(j->arg, j->standby, &j->thread.stopping, &j->result);
	wake_up(j->done_fd);
}

static void on_job_done(evutil_socket_t, short, void *arg)
{
	event_base_loopbreak(arg);
}

static enum db_err start_job(struct job *j, struct errmsg *em)
{
	struct standby *s = j->standby;
	enum db_err err;

	if (s == NULL || j->done_fd < 0 ||
	    event_base_once(s->base, j->done_fd, EV_READ, on_job_done, s->base, NULL) != 0)
		return errmsg_set(em, DB_NOMEM, "cannot set up the event loop");
	config_endpoint_address(s->config, s->address);
	err = listen_to_operators(s, em);
	if (err != DB_OK)
		return err;
	service_manager_ready(&s->service_manager); /* systemd would end a start that takes minutes */
	return thread_start(&j->thread, "start-job", 0, run_job, j, em);
}

enum db_err standby_run_job(struct cluster_config *config, standby_job_fn job, void *arg, struct errmsg *em)
{
	struct job j = {.standby = allocate(config), .run = job, .arg = arg, .done_fd = wake_create()};
	enum db_err err = start_job(&j, em);
	bool founds;

	if (err == DB_OK)
		err = standby_wait(j.standby, &founds, em);
	thread_stop(&j.thread);
	standby_free(j.standby);
	if (j.done_fd >= 0)
		close(j.done_fd);
	if (err == DB_OK)
		*em = j.result;
	return em->err;
}
