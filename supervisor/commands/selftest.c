/*
 * selftest.c - `grizzly-supervisor selftest`: checks on this machine and this disk that the cluster keeps its promises.
 *
 * Makes a scratch cluster in a directory below --data-dir. Clients write, move money and read
 * (supervisor/commands/selftest_load.h) while it kills the master, replicas and the supervisor, and stops processes.
 * Then it compares every acknowledged write with what is there, and the nodes with each other. It also measures how
 * long the disk takes to sync. The directory is removed unless something was wrong, or with --keep.
 *
 * One thread, and those of the clients. It works inside the scratch directory.
 */
#include "common/base/array.h"
#include "common/json/json.h"
#include "supervisor/commands/commands.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <linux/magic.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/auth/token.h"
#include "common/file/dirs.h"
#include "supervisor/commands/scratch_cluster.h"
#include "supervisor/commands/selftest_load.h"
#include "supervisor/datadir/timeline.h"

#define DEFAULT_SECONDS 30u
#define SYNC_COUNT      500u
#define SYNC_BYTES      4096u
#define SYNC_FILE_BYTES (256 * SYNC_BYTES)
#define SYNC_MS_MAX     5000u
#define UP_TIMEOUT_MS   60000u
#define POLL_MS         20
#define PAUSE_MS        1000u /* between the cluster's recovery and the next fault */
#define OUTAGES_MAX     4096u

enum blow { BLOW_KILL_MASTER, BLOW_KILL_REPLICA, BLOW_KILL_SUPERVISOR, BLOW_STOP_MASTER, BLOW_COUNT };

static const char *const blow_names[BLOW_COUNT] = {"master killed", "replica killed", "supervisor killed",
						   "master stopped dead"};

enum verdict { VERDICT_GOOD, VERDICT_BAD, VERDICT_NONE };

struct selftest {
	const struct arguments *options;
	unsigned seconds;
	char scratch[PATH_MAX];
	struct scratch_cluster cluster;
	struct load *load;
	unsigned blows[BLOW_COUNT];
	uint64_t sync_us[SYNC_COUNT];
	size_t sync_count;
	uint64_t outage_ms[OUTAGES_MAX];
	size_t outage_count;
	struct load_result result;
	bool agree; /* the nodes, at the end */
	char place[64];
};

static volatile sig_atomic_t interrupted; /* by SIGINT or SIGTERM: it ends early, in order */

static void on_interrupt(int sig)
{
	(void)sig;
	interrupted = 1;
}

/* ---- the disk */

static uint64_t percentile(const uint64_t *sorted, size_t count, unsigned percent)
{
	return count == 0 ? 0 : sorted[(count - 1) * percent / 100];
}

/* Syncs like the log: writes a block into a part of the file that was written before, then fdatasync. */
static enum db_err measure_syncs(struct selftest *t, struct errmsg *em)
{
	static const char name[] = "sync-test";
	uint64_t until_ms = clock_mono_ms() + SYNC_MS_MAX, began_us;
	char *block = calloc(1, SYNC_FILE_BYTES);
	int fd = open(name, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
	enum db_err err = DB_OK;

	if (block == NULL || fd < 0 || pwrite(fd, block, SYNC_FILE_BYTES, 0) != (ssize_t)SYNC_FILE_BYTES ||
	    fsync(fd) != 0)
		err = errmsg_errno(em, block == NULL ? ENOMEM : errno, "cannot write below \"%s\"", t->scratch);
	while (err == DB_OK && t->sync_count < SYNC_COUNT && clock_mono_ms() < until_ms && !interrupted) {
		off_t at = (off_t)(t->sync_count * SYNC_BYTES % SYNC_FILE_BYTES);

		memset(block, (int)t->sync_count, SYNC_BYTES);
		began_us = clock_mono_us();
		if (pwrite(fd, block, SYNC_BYTES, at) != (ssize_t)SYNC_BYTES || fdatasync(fd) != 0)
			err = errmsg_errno(em, errno, "cannot sync below \"%s\"", t->scratch);
		else
			t->sync_us[t->sync_count++] = clock_mono_us() - began_us;
	}
	qsort(t->sync_us, t->sync_count, sizeof(t->sync_us[0]), compare_u64);
	if (fd >= 0)
		close(fd);
	unlink(name);
	free(block);
	return err;
}

/* Killed processes lose nothing on a file system in memory, so the verdict cannot show this. */
static void warn_of_memory(const struct selftest *t)
{
	struct statfs fs;

	if (statfs(t->scratch, &fs) != 0)
		fprintf(stderr, "warning: cannot tell whether \"%s\" is on a disk: %s\n", t->scratch, strerror(errno));
	else if ((uint32_t)fs.f_type == TMPFS_MAGIC || (uint32_t)fs.f_type == RAMFS_MAGIC)
		fprintf(stderr, "warning: \"%s\" is in memory (%s), so a reboot or a power cut loses all data there\n",
			t->options->data_dir, (uint32_t)fs.f_type == TMPFS_MAGIC ? "tmpfs" : "ramfs");
}

/* ---- the cluster */

/* Waits until every node is up and one is master; with agree: until all have the same database, too. */
static enum db_err await_whole(struct selftest *t, bool agree, struct scratch_view *seen, struct errmsg *em)
{
	uint64_t until_ms = clock_mono_ms() + UP_TIMEOUT_MS;

	while (clock_mono_ms() < until_ms) {
		if (process_gone(&t->cluster.supervisor))
			return errmsg_set(em, DB_CLOSED, "the supervisor has ended, see %s/selftest.log", t->scratch);
		if (scratch_cluster_is_whole(&t->cluster, seen) && !(agree && seen->differ))
			return DB_OK;
		if (interrupted && !agree)
			return errmsg_set(em, DB_CLOSED, "interrupted");
		poll(NULL, 0, POLL_MS);
	}
	return errmsg_set(em, DB_TIMEOUT, "the nodes are not all up%s after %u s",
			  agree ? " with the same database" : "", UP_TIMEOUT_MS / 1000);
}

/* ---- faults */

static enum db_err hit_node(const struct scratch_view *seen, unsigned node, int sig, struct errmsg *em)
{
	struct process p;
	enum db_err err = process_adopt(&p, seen->nodes[node].pid, 0, em);

	if (err == DB_NOTFOUND)
		return DB_OK; /* the process has just ended by itself; the supervisor reports it */
	if (err == DB_OK)
		err = process_signal(&p, sig, em);
	process_close(&p);
	return err;
}

static enum db_err strike(struct selftest *t, enum blow blow, const struct scratch_view *seen, struct errmsg *em)
{
	unsigned master = (unsigned)seen->master;
	enum db_err err;

	t->blows[blow]++;
	switch (blow) {
	case BLOW_KILL_MASTER:
		return hit_node(seen, master, SIGKILL, em);
	case BLOW_STOP_MASTER:
		return hit_node(seen, master, SIGSTOP, em);
	case BLOW_KILL_REPLICA:
		return hit_node(seen, (master + 1 + t->blows[blow] % (seen->count - 1)) % seen->count, SIGKILL, em);
	default:
		err = scratch_cluster_end(&t->cluster, SIGKILL, UP_TIMEOUT_MS, em);
		return err == DB_OK ? scratch_cluster_start(&t->cluster, em) : err;
	}
}

static void say(const struct selftest *t, const char *what)
{
	if (!t->options->json && isatty(STDERR_FILENO))
		fprintf(stderr, "\r\033[K%s", what);
}

/* One fault after the other, each when the cluster has recovered from the last. */
static enum db_err torment(struct selftest *t, struct errmsg *em)
{
	uint64_t until_ms = clock_mono_ms() + t->seconds * 1000u;
	unsigned next = 0;
	struct scratch_view seen;
	enum db_err err = await_whole(t, false, &seen, em);

	while (err == DB_OK && !interrupted && clock_mono_ms() + PAUSE_MS < until_ms) {
		poll(NULL, 0, (int)PAUSE_MS);
		/* Without replicas no node takes over: the only one has to come back. */
		if (t->cluster.replicas == 0 && next % BLOW_COUNT == BLOW_KILL_REPLICA)
			next++;
		err = await_whole(t, false, &seen, em);
		if (err != DB_OK)
			break;
		say(t, blow_names[next % BLOW_COUNT]);
		err = strike(t, (enum blow)(next++ % BLOW_COUNT), &seen, em);
		if (err == DB_OK)
			err = await_whole(t, false, &seen, em);
	}
	if (interrupted)
		return DB_OK;
	while (err == DB_OK && clock_mono_ms() < until_ms && !interrupted)
		poll(NULL, 0, POLL_MS);
	return err;
}

/* ---- the verdict */

/* From the last good heartbeat of the lost master until the next master served. */
static void read_outages(struct selftest *t)
{
	FILE *f = fopen(TIMELINE_PATH, "re");
	char line[4096];
	const struct json *outage;
	struct json *event;

	while (f != NULL && fgets(line, sizeof(line), f) != NULL) {
		event = json_parse(line, strlen(line), NULL);
		outage = json_get(event, "outage_heard_ms"); /* as the clients saw it */
		if (outage == NULL)
			outage = json_get(event, "outage_ms");
		if (json_type_of(outage) == JSON_INTEGER && t->outage_count < OUTAGES_MAX)
			t->outage_ms[t->outage_count++] = (uint64_t)json_as_int(outage);
		json_free(event);
	}
	if (f != NULL)
		fclose(f);
	qsort(t->outage_ms, t->outage_count, sizeof(t->outage_ms[0]), compare_u64);
}

/* A test that was interrupted early proves nothing. */
static enum verdict judge(const struct selftest *t)
{
	const struct load_result *r = &t->result;

	if (r->lost > 0 || r->doubled > 0 || r->stale_reads > 0 || r->torn_reads > 0 || r->balance_off != 0 ||
	    r->complaint[0] != '\0' || !t->agree)
		return VERDICT_BAD;
	if (r->appends > 0 && r->transfers > 0 && r->reads > 0)
		return VERDICT_GOOD;
	return interrupted ? VERDICT_NONE : VERDICT_BAD;
}

static void print_text(const struct selftest *t, enum verdict verdict)
{
	static const char *const words[] = {"good", "BAD", "none: interrupted before it had written and read"};
	const struct load_result *r = &t->result;
	size_t n = t->outage_count;
	unsigned i;

	printf("sync of %u bytes     median %.2f ms, 99 of 100 within %.2f ms, longest %.2f ms\n", SYNC_BYTES,
	       (double)percentile(t->sync_us, t->sync_count, 50) / 1000,
	       (double)percentile(t->sync_us, t->sync_count, 99) / 1000,
	       (double)percentile(t->sync_us, t->sync_count, 100) / 1000);
	printf("writes              %" PRIu64 " rows appended, %" PRIu64 " transfers, %" PRIu64 " refused\n",
	       r->appends, r->transfers, r->refused);
	printf("reads               %" PRIu64 ", %" PRIu64 " stale, %" PRIu64 " torn\n", r->reads, r->stale_reads,
	       r->torn_reads);
	printf("blows              ");
	for (i = 0; i < BLOW_COUNT; i++)
		printf("%s %s %u times", i > 0 ? "," : "", blow_names[i], t->blows[i]);
	printf("\nfailovers           %zu, median %" PRIu64 " ms, longest %" PRIu64
	       " ms; the longest write took %" PRIu64 " ms\n",
	       n, percentile(t->outage_ms, n, 50), percentile(t->outage_ms, n, 100), r->longest_wait_ms);
	printf("lost writes         %" PRIu64 "\ndoubled writes      %" PRIu64 "\nmoney made or lost  %" PRId64 "\n",
	       r->lost, r->doubled, r->balance_off);
	printf("nodes agree         %s (applied LSN and checksum %s)\n", t->agree ? "yes" : "no", t->place);
	if (r->complaint[0] != '\0')
		printf("unexplained answer  %s\n", r->complaint);
	printf("verdict             %s\n", words[verdict]);
}

/* The keys "count", "p50", "p99", "max" of sorted times. */
static void add_times(struct json *to, const char *key, const uint64_t *times, size_t count)
{
	struct json *v = json_add(to, key, json_new_object());

	json_add_int(v, "count", (int64_t)count);
	json_add_int(v, "p50", (int64_t)percentile(times, count, 50));
	json_add_int(v, "p99", (int64_t)percentile(times, count, 99));
	json_add_int(v, "max", (int64_t)percentile(times, count, 100));
}

static void add_load(struct json *to, const struct load_result *r)
{
	json_add_int(to, "appends", (int64_t)r->appends);
	json_add_int(to, "transfers", (int64_t)r->transfers);
	json_add_int(to, "refused", (int64_t)r->refused);
	json_add_int(to, "reads", (int64_t)r->reads);
	json_add_int(to, "lost_writes", (int64_t)r->lost);
	json_add_int(to, "doubled_writes", (int64_t)r->doubled);
	json_add_int(to, "stale_reads", (int64_t)r->stale_reads);
	json_add_int(to, "torn_reads", (int64_t)r->torn_reads);
	json_add_int(to, "longest_write_ms", (int64_t)r->longest_wait_ms);
}

static bool print_json(const struct selftest *t, enum verdict verdict)
{
	static const char *const words[] = {"good", "bad", "none"};
	struct json *json = json_new_object(), *blows = json_new_object(), *outages = json_new_array();
	size_t i;
	bool ok;

	json_add_string(json, "verdict", words[verdict]);
	add_times(json, "sync_us", t->sync_us, t->sync_count);
	add_load(json, &t->result);
	json_add_bool(json, "nodes_agree", t->agree);
	json_add_string(json, "unexplained", t->result.complaint);
	for (i = 0; i < BLOW_COUNT; i++)
		json_add_int(blows, blow_names[i], t->blows[i]);
	for (i = 0; i < t->outage_count; i++)
		json_add_int(outages, NULL, (int64_t)t->outage_ms[i]);
	json_add(json, "blows", blows);
	json_add(json, "failovers_ms", outages);
	ok = json_print(json);
	json_free(json);
	return ok;
}

/* ---- the command */

static enum db_err run_load(struct selftest *t, struct errmsg *em)
{
	struct scratch_view seen;
	char token[TOKEN_SIZE];
	enum db_err err = await_whole(t, false, &seen, em);

	if (err == DB_OK)
		err = token_load(token, DATADIR_TOKEN, em);
	if (err == DB_OK)
		err = load_start(&t->load, t->cluster.port, token, em);
	if (err == DB_OK)
		err = torment(t, em);
	if (err == DB_OK)
		err = load_check(t->load, &t->result, em);
	if (err != DB_OK)
		return err;
	t->agree = await_whole(t, true, &seen, em) == DB_OK;
	snprintf(t->place, sizeof(t->place), "%s", seen.nodes[0].place);
	read_outages(t);
	return DB_OK;
}

static enum db_err make_scratch(struct selftest *t, struct errmsg *em)
{
	enum db_err err = datadir_enter(t->options->data_dir, true, em);
	char name[] = "selftest-XXXXXX";

	if (err == DB_OK && mkdtemp(name) == NULL)
		err = errmsg_errno(em, errno, "cannot make a directory below \"%s\"", t->options->data_dir);
	if (err == DB_OK)
		err = datadir_absolute(t->scratch, name, em);
	if (err == DB_OK && chdir(name) != 0)
		err = errmsg_errno(em, errno, "cannot enter \"%s\"", t->scratch);
	return err;
}

static enum db_err run_in_scratch(struct selftest *t, struct errmsg *em)
{
	struct errmsg end_em = {0};
	enum db_err err = measure_syncs(t, em), end_err = DB_OK;

	if (err == DB_OK)
		err = scratch_cluster_reserve_ports(&t->cluster, em);
	if (err == DB_OK)
		err = scratch_cluster_start(&t->cluster, em);
	if (err != DB_OK)
		return err;
	err = run_load(t, em);
	load_free(t->load);
	if (!process_gone(&t->cluster.supervisor))
		end_err = scratch_cluster_end(&t->cluster, SIGTERM, UP_TIMEOUT_MS, &end_em);
	/* Nodes outlive a supervisor that has crashed or hangs. */
	if (scratch_cluster_kill_all(t->scratch, &end_em) != DB_OK)
		end_err = end_em.err;
	if (err == DB_OK && end_err != DB_OK)
		*em = end_em;
	return err == DB_OK ? end_err : err;
}

/* Only when no process runs in it any more. */
static void remove_scratch(const struct selftest *t, enum verdict verdict)
{
	struct errmsg em = {0};

	if (verdict == VERDICT_BAD || t->options->keep) {
		fprintf(stderr, "grizzly-supervisor: kept: %s\n", t->scratch);
		return;
	}
	if (chdir("/") != 0 || dirs_remove(t->scratch, &em) != DB_OK)
		fprintf(stderr, "grizzly-supervisor: cannot remove \"%s\": %s\n", t->scratch, em.text);
}

enum exit_code command_selftest(const struct arguments *options)
{
	struct selftest *t = calloc(1, sizeof(*t));
	struct sigaction action = {.sa_handler = on_interrupt};
	struct errmsg em = {0};
	enum verdict verdict;
	enum db_err err;

	if (t == NULL)
		return command_error(EXIT_FAILED, "out of memory");
	log_init("selftest", LOG_LEVEL_ERROR);
	signal(SIGPIPE, SIG_IGN);
	sigaction(SIGINT, &action, NULL);
	sigaction(SIGTERM, &action, NULL);
	t->options = options;
	t->seconds = options->seconds > 0 ? options->seconds : DEFAULT_SECONDS;
	scratch_cluster_init(&t->cluster, options->config.has_replicas ? options->config.replicas : 2);
	t->cluster.data_dir = t->scratch;
	t->cluster.log_path = "selftest.log";
	err = make_scratch(t, &em);
	if (err == DB_OK) {
		if (!options->json)
			printf("selftest in %s, %u nodes, %u s\n", t->scratch, t->cluster.replicas + 1, t->seconds);
		fflush(stdout);
		err = run_in_scratch(t, &em);
		say(t, "");
	}
	verdict = err == DB_OK ? judge(t) : VERDICT_BAD;
	if (err != DB_OK)
		fprintf(stderr, "grizzly-supervisor: the selftest could not run: %s\n", em.text);
	else if (!options->json)
		print_text(t, verdict);
	else if (!print_json(t, verdict))
		verdict = VERDICT_BAD;
	if (t->scratch[0] != '\0') {
		fflush(stdout);
		warn_of_memory(t);
		remove_scratch(t, verdict);
	}
	scratch_cluster_fini(&t->cluster);
	free(t);
	return verdict == VERDICT_GOOD ? EXIT_OK : EXIT_FAILED;
}
