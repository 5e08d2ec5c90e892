/* inspector.c - see inspector.h. */
#include "supervisor/setup/inspector.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <xxhash.h>

#include "common/api/node_facts.h"
#include "common/base/clock.h"
#include "common/base/thread.h"
#include "common/config/config_digest.h"
#include "common/config/seats.h"
#include "supervisor/datadir/datadir.h"
#include "supervisor/setup/bucket_probe.h"

#define TICK_MS 1000
/* Unchanged files are loaded again too, because a certificate expires, and a directory or PATH changes. */
#define REPEAT_MS        60000
#define REPEAT_FAULTY_MS 5000

struct inspector {
	struct thread thread;
	struct restore_watch *restore_watch;

	/* Only the thread uses these. */
	struct setup_running running;
	int64_t in_force[CONFIG_KEYS_MAX]; /* config_private_hashes() of running.config */
	struct setup_files files;
	struct bucket_probe probe;
	uint64_t repeat_ms;

	pthread_mutex_t mutex; /* guards what follows */
	struct setup_running next;
	bool has_next;
	struct json *report;
};

static void add_pending(struct json *faults, const struct inspector *in, const struct config_key *k)
{
	const struct config_full_name name = config_full_name(k);
	const bool reloads = (k->use & CONFIG_RELOAD) != 0;

	if (in->running.hosts_key[0] != '\0' &&
	    (strcmp(name.text, "durability") == 0 || strcmp(name.text, "lease_ms") == 0))
		setup_add_fault(faults, "host_misconfigured", name.text,
				"%s was changed, and waits for a stop of all hosts: give each the same value, run "
				"`grizzly-supervisor stop --all`, and start them. Or undo the change",
				name.text);
	else
		setup_add_fault(faults, reloads ? "reload_pending" : "restart_pending", name.text,
				"%s was changed, and waits for a %s", name.text, reloads ? "reload" : "restart");
}

/* A node has older settings than its supervisor if only the supervisor was restarted. */
static void check_node(struct json *faults, const struct inspector *in, unsigned node)
{
	struct json *facts = NULL;
	const struct json *hashes;
	char path[64];

	snprintf(path, sizeof(path), NODE_FACTS_PATH, seats_id(node).text);
	if (json_load(&facts, path, NULL) != DB_OK) /* The node has not started yet. */
		return;
	hashes = json_get(facts, NODE_FACTS_SETTINGS);
	if (hashes != NULL && kill((pid_t)json_get_int(facts, "pid"), 0) == 0)
		for (const struct config_key *k = config_keys; k->name != NULL; k++)
			if (json_get_int(hashes, config_compared_name(k).text) != in->files.stored[k - config_keys])
				add_pending(faults, in, k);
	json_free(facts);
}

static void check_pending(struct json *faults, const struct inspector *in)
{
	for (const struct config_key *k = config_keys; k->name != NULL; k++)
		if (in->in_force[k - config_keys] != in->files.stored[k - config_keys])
			add_pending(faults, in, k);
	for (unsigned node = 0; (node = datadir_next_node(node, "")) != 0;)
		check_node(faults, in, node);
}

/* Takes the report. */
static void set_report(struct inspector *in, struct json *report)
{
	struct buf text = {0};

	json_write(&text, report);
	json_add_int(report, "id", (int64_t)(XXH3_64bits(text.data, text.len) >> 1 | 1));
	buf_fini(&text);
	pthread_mutex_lock(&in->mutex);
	json_free(in->report);
	in->report = report;
	pthread_mutex_unlock(&in->mutex);
}

static void publish(struct inspector *in)
{
	struct json *report = json_copy(in->files.report), *faults = json_get(report, SETUP_FAULTS);

	restore_watch_add_faults(in->restore_watch, faults);
	if (in->files.has_stored)
		check_pending(faults, in);
	if (in->probe.failures > 0)
		setup_add_fault(faults, "bucket_unusable", "archive.url",
				"archive.url cannot be listed with this host's credentials: %s", in->probe.result.text);
	set_report(in, report);
}

static bool take_next(struct inspector *in)
{
	bool has_next;

	pthread_mutex_lock(&in->mutex);
	has_next = in->has_next;
	if (has_next)
		in->running = in->next;
	in->has_next = false;
	pthread_mutex_unlock(&in->mutex);
	if (has_next)
		config_private_hashes(in->in_force, &in->running.config);
	return has_next;
}

static void run(void *arg)
{
	struct inspector *in = arg;

	do {
		if (take_next(in) || setup_files_have_changed(&in->files) || clock_mono_ms() >= in->repeat_ms) {
			setup_files_inspect(&in->files, &in->running);
			const bool is_faulty = json_first(json_get(in->files.report, SETUP_FAULTS)) != NULL;

			in->repeat_ms = clock_mono_ms() + (is_faulty ? REPEAT_FAULTY_MS : REPEAT_MS);
		}
		publish(in);
		if (bucket_probe_tick(&in->probe, &in->running))
			publish(in);
	} while (thread_tick(&in->thread, TICK_MS));
}

void inspector_set_config(struct inspector *in, const struct cluster_config *config)
{
	pthread_mutex_lock(&in->mutex);
	in->next.config = *config;
	in->has_next = true;
	pthread_mutex_unlock(&in->mutex);
	thread_wake(&in->thread);
}

void inspector_set_hosts_key(struct inspector *in, const char *key)
{
	pthread_mutex_lock(&in->mutex);
	snprintf(in->next.hosts_key, sizeof(in->next.hosts_key), "%s", key);
	in->has_next = true;
	pthread_mutex_unlock(&in->mutex);
}

struct restore_watch *inspector_restore_watch(const struct inspector *in)
{
	return in->restore_watch;
}

struct json *inspector_report(struct inspector *in, int64_t known_id)
{
	struct json *copy = NULL;

	pthread_mutex_lock(&in->mutex);
	if (json_get_int(in->report, "id") != known_id)
		copy = json_copy(in->report);
	pthread_mutex_unlock(&in->mutex);
	return copy;
}

enum db_err inspector_create(struct inspector **out, const struct supervisor_env *env, struct errmsg *em)
{
	struct inspector *in = *out = calloc(1, sizeof(*in));

	if (in == NULL)
		return errmsg_set(em, DB_NOMEM, "no memory to inspect the settings");
	pthread_mutex_init(&in->mutex, NULL);
	in->next.config = env->config;
	in->next.host = env->host;
	in->next.token_file = env->token_file;
	in->next.restore_from = env->restore_from;
	in->next.has_peer_list = env->peer_list != NULL;
	in->has_next = true;
	in->probe.stopping = &in->thread.stopping;
	set_report(in, setup_new_report(&env->config));
	return restore_watch_create(&in->restore_watch, env, em);
}

enum db_err inspector_start(struct inspector *in, struct errmsg *em)
{
	if (thread_start(&in->thread, "inspector", 0, run, in, em) != DB_OK)
		return em->err;
	return restore_watch_start(in->restore_watch, &in->thread, em);
}

void inspector_free(struct inspector *in)
{
	if (in == NULL)
		return;
	thread_stop(&in->thread);
	restore_watch_free(in->restore_watch);
	setup_files_fini(&in->files);
	json_free(in->report);
	pthread_mutex_destroy(&in->mutex);
	free(in);
}
