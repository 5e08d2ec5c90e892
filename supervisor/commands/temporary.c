/*
 * temporary.c - `grizzly-supervisor temporary`: a cluster, empty or a copy, that lives as long as one command.
 *
 * The run's directory (temporary_dir.h) holds the data directory, two files of settings (temporary_settings.h) and the
 * supervisor's output. The process stays in its own current directory, where the user's paths begin.
 *
 * Invariants: (1) The cluster has a new id and a new token, and no setting that leads to another system. (2) The
 * supervisor and its nodes end with this process, even after SIGKILL. (3) The standard output belongs to the command, or
 * has only the line of JSON.
 */
#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/auth/token.h"
#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/file/dirs.h"
#include "common/file/textfile.h"
#include "supervisor/commands/commands.h"
#include "supervisor/commands/fetch.h"
#include "supervisor/commands/scratch_cluster.h"
#include "supervisor/commands/temporary_child.h"
#include "supervisor/commands/temporary_dir.h"
#include "supervisor/commands/temporary_settings.h"

#define READY_TIMEOUT_MS 60000u
#define READY_POLL_MS    10
#define STOP_TIMEOUT_MS  2000u /* The data is thrown away, so a slow stop is not awaited. */
#define KILL_TIMEOUT_MS  10000u
#define QUERY_TIMEOUT_MS 5000u
#define LOG_BYTES_MAX    4096
#define SCHEME           "http://"

/* The URLs of the temporary clusters inside which a process runs, with commas. grizzlydb refuses all others. */
#define URLS_VARIABLE "GRIZZLY_TEMPORARY_URLS"

struct temporary {
	const struct arguments *source;
	struct temporary_signals signals;
	struct temporary_dir dir;
	struct dirs_path data_dir, log_path, cluster_settings, source_settings;
	struct scratch_cluster cluster;
	char url[64];
	char token[TOKEN_RANDOM_LEN + 1];
	int code; /* to exit with, unless this program fails */
};

/* ---- the start. DB_CLOSED means that the run is over, and that t->code is set. */

static enum db_err set_variable(const char *name, const char *value, struct errmsg *em)
{
	return setenv(name, value, 1) == 0 ? DB_OK : errmsg_errno(em, errno, "cannot set %s", name);
}

/* The command inherits these variables. They are set early, because setenv() is unsafe once there are threads. */
static enum db_err set_variables(const struct temporary *t, struct errmsg *em)
{
	const char *outer = getenv(URLS_VARIABLE);
	const struct dirs_path urls =
	    outer != NULL && outer[0] != '\0' ? dirs_path("%s,%s", t->url, outer) : dirs_path("%s", t->url);
	enum db_err err = set_variable(URLS_VARIABLE, urls.text, em);

	if (err == DB_OK)
		err = set_variable("GRIZZLY_URL", t->url, em);
	if (err == DB_OK)
		err = set_variable("GRIZZLY_TOKEN", t->token, em);
	return err == DB_OK ? set_variable("GRIZZLY_DATA_DIR", t->data_dir.text, em) : err;
}

static enum db_err prepare(struct temporary *t, struct errmsg *em)
{
	enum db_err err = temporary_dir_create(&t->dir, em);

	if (err != DB_OK)
		return err;
	t->data_dir = dirs_path("%s/" TEMPORARY_DIR_DATA, t->dir.path);
	t->log_path = dirs_path("%s/supervisor.log", t->dir.path);
	t->cluster_settings = dirs_path("%s/settings.json", t->dir.path);
	t->source_settings = dirs_path("%s/source.json", t->dir.path);
	t->cluster.data_dir = t->data_dir.text;
	t->cluster.log_path = t->log_path.text;
	t->cluster.config_path = t->cluster_settings.text;
	t->cluster.ends_with_caller = true; /* (2) */
	err = temporary_settings_split(&t->source->config, t->cluster_settings.text, t->source_settings.text, em);
	if (err == DB_OK) /* before the restore, which writes the address into a catalog of partitioned tables */
		err = scratch_cluster_reserve_ports(&t->cluster, em);
	token_random(t->token);
	snprintf(t->url, sizeof(t->url), SCHEME SCRATCH_HOST ":%u", t->cluster.port);
	return err == DB_OK ? set_variables(t, em) : err;
}

static enum db_err restore(struct temporary *t, struct errmsg *em)
{
	struct arguments o = *t->source;
	enum db_err err;

	o.data_dir = t->data_dir.text;
	o.refuses_groups = true;
	o.config = (struct datadir_options){.config_path = t->cluster_settings.text,
					    .config_dir = -1,
					    .has_replicas = true,
					    .replicas = t->cluster.replicas,
					    .has_http_port = true,
					    .http_port = t->cluster.port};
	snprintf(o.config.settings, sizeof(o.config.settings), "%.*s", PATH_MAX - 1, t->source_settings.text);
	err = temporary_child_restore(&t->signals, &o, &t->code, em);
	if (err != DB_OK || t->code == EXIT_OK)
		return err;
	if (!temporary_signals_passes_on(t->code - EXIT_BY_SIGNAL))
		return errmsg_set(em, DB_IO, "the copy could not be made (exit code %d of the restore)", t->code);
	return DB_CLOSED;
}

static enum db_err await_ready(struct temporary *t, struct errmsg *em)
{
	const uint64_t deadline_ms = clock_mono_ms() + READY_TIMEOUT_MS;
	struct scratch_view view;
	bool is_ready = false;

	while (!is_ready) {
		int sig;

		if (process_gone(&t->cluster.supervisor))
			return errmsg_set(em, DB_IO, "the cluster's supervisor has ended at its start");
		if (clock_mono_ms() >= deadline_ms)
			return errmsg_set(em, DB_TIMEOUT, "the cluster is not ready after %u s",
					  READY_TIMEOUT_MS / 1000);
		is_ready = scratch_cluster_is_whole(&t->cluster, &view);
		sig = temporary_signals_take(&t->signals, is_ready ? 0 : READY_POLL_MS);
		if (sig != 0) {
			t->code = EXIT_BY_SIGNAL + sig;
			return DB_CLOSED;
		}
	}
	return DB_OK;
}

/* The log is about to be removed, and its first lines have the reason for a failed start. */
static void print_log(const struct temporary *t)
{
	char text[LOG_BYTES_MAX];
	const size_t len = textfile_read_start(text, sizeof(text), t->log_path.text);

	if (len > 0)
		fprintf(stderr, "%s%s", text, text[len - 1] == '\n' ? "" : "\n");
}

static enum db_err start(struct temporary *t, struct errmsg *em)
{
	enum db_err err = t->source->from != NULL ? restore(t, em) : dirs_create(t->data_dir.text, em);

	if (err == DB_OK)
		err = token_create(dirs_path("%s/" DATADIR_TOKEN, t->data_dir.text).text, t->token, em);
	if (err == DB_OK)
		err = scratch_cluster_start(&t->cluster, em);
	if (err == DB_OK)
		err = await_ready(t, em);
	if (err != DB_OK && err != DB_CLOSED)
		print_log(t);
	return err;
}

/* ---- with a command */

/* The statistics of statements count only what clients have sent, whereas the metrics include the nodes' requests to
 * each other. Without a response there is no warning, because a long list of statements is one reason for that. */
static void warn_if_unused(const struct temporary *t, const char *program)
{
	const struct fetch f = {.address = t->url + strlen(SCHEME),
				.path = "/query",
				.body = "{\"sql\":\"SHOW STATEMENTS\"}",
				.token = t->token,
				.tls = &(struct client_tls){0},
				.timeout_ms = QUERY_TIMEOUT_MS};
	struct json *response = fetch_json(&f, NULL);
	const struct json *rows = json_get(response, "rows");

	if (json_type_of(rows) == JSON_ARRAY && json_first(rows) == NULL)
		fprintf(stderr,
			"grizzly-supervisor: warning: the temporary cluster received no request with SQL; if \"%s\" "
			"ignores GRIZZLY_URL, it may have used its usual database\n",
			program);
	json_free(response);
}

static enum db_err run_command(struct temporary *t, char **words, struct errmsg *em)
{
	const enum db_err err = temporary_child_execute(&t->signals, words, &t->code, em);

	if (err != DB_OK)
		return err;
	if (process_gone(&t->cluster.supervisor))
		fputs("grizzly-supervisor: warning: the temporary cluster ended before the command did\n", stderr);
	else if (t->code != EXIT_CANNOT_EXECUTE && t->code != EXIT_NOT_FOUND)
		warn_if_unused(t, words[0]);
	return DB_OK;
}

/* ---- without a command */

static enum db_err print_access(const struct temporary *t, struct errmsg *em)
{
	struct json *access = json_new_object();
	enum db_err err = DB_OK;
	char *line;

	json_add_string(access, "url", t->url);
	json_add_string(access, "token", t->token);
	json_add_string(access, "data_dir", t->data_dir.text);
	line = json_to_text(access);
	if (line == NULL)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	if (puts(line) < 0 || fflush(stdout) != 0)
		err = errmsg_errno(em, errno, "cannot write to the standard output");
	free(line);
	return err;
}

/* Returns when the standard input ends, or a signal arrives. */
static enum db_err await_end_of_input(const struct temporary *t, struct errmsg *em)
{
	struct pollfd events[] = {{.fd = STDIN_FILENO, .events = POLLIN},
				  {.fd = t->signals.fd, .events = POLLIN},
				  {.fd = t->cluster.supervisor.pidfd, .events = POLLIN}};
	char discarded[4096];
	ssize_t len = 1;

	while (len != 0 && temporary_signals_take(&t->signals, 0) == 0) {
		if (process_gone(&t->cluster.supervisor))
			return errmsg_set(em, DB_IO, "the temporary cluster's supervisor has ended");
		if (poll(events, 3, -1) < 0 && errno != EINTR)
			return errmsg_errno(em, errno, "cannot wait for the standard input");
		if (events[0].revents != 0 && (len = read(STDIN_FILENO, discarded, sizeof(discarded))) < 0 &&
		    errno != EAGAIN && errno != EINTR)
			return errmsg_errno(em, errno, "cannot read the standard input");
	}
	return DB_OK;
}

/* ---- the run */

static enum db_err run(struct temporary *t, char **words, struct errmsg *em)
{
	enum db_err err = temporary_signals_init(&t->signals, em);

	if (err == DB_OK)
		err = prepare(t, em);
	if (err == DB_OK)
		err = start(t, em);
	if (err != DB_OK)
		return err == DB_CLOSED ? DB_OK : err;
	if (words != NULL)
		return run_command(t, words, em);
	err = print_access(t, em);
	return err == DB_OK ? await_end_of_input(t, em) : err;
}

static enum db_err clean_up(struct temporary *t, struct errmsg *em)
{
	enum db_err err = scratch_cluster_end(&t->cluster, SIGTERM, STOP_TIMEOUT_MS, em);

	if (err != DB_OK)
		err = scratch_cluster_end(&t->cluster, SIGKILL, KILL_TIMEOUT_MS, em);
	if (err == DB_OK && t->dir.lock_fd >= 0)
		err = temporary_dir_remove(&t->dir, em);
	scratch_cluster_fini(&t->cluster);
	temporary_signals_fini(&t->signals);
	return err;
}

int command_temporary(const struct arguments *source, char **words)
{
	struct temporary t = {.source = source, .signals.fd = -1, .dir.lock_fd = -1};
	struct errmsg em = {0};

	log_init("temporary", LOG_LEVEL_ERROR);
	scratch_cluster_init(&t.cluster, source->config.replicas);
	if (run(&t, words, &em) != DB_OK) {
		command_error(EXIT_FAILED, "%s", em.text);
		t.code = EXIT_TEMPORARY_FAILED;
	}
	if (clean_up(&t, &em) != DB_OK) {
		command_error(EXIT_FAILED, "the temporary cluster was not removed: %s", em.text);
		t.code = t.code == EXIT_OK ? EXIT_TEMPORARY_FAILED : t.code;
	}
	return t.code;
}
