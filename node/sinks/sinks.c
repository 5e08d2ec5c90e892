/* sinks.c - see sinks.h. */
#include "node/sinks/sinks.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/base/container.h"
#include "common/base/hex.h"
#include "common/base/log.h"
#include "common/base/thread.h"
#include "common/base/wake.h"
#include "common/config/config_show.h"
#include "common/feed/sink_table.h"
#include "common/sql/cursor.h"
#include "common/store/store.h"
#include "master/writer/write_jobs.h"

#define READ_ROWS_MS     100u
#define STORE_ROWS_MS    1000u
#define STORE_TIMEOUT_MS 60000u

struct sinks {
	pthread_mutex_t mutex; /* for changing config, and for reading it on other threads than the main thread */
	struct json *config;   /* "feed.sinks" */
	uint64_t term;
	bool is_async;
	struct thread thread;
	int wake_fd;
	atomic_bool awaits_commit;

	/* Only the thread uses these while it runs. */
	struct sink_node node;
	struct sink *sinks[CONFIG_SINKS_MAX];
	size_t count;
	bool owns_rows;                       /* they are not from before a restore or a recovery */
	uint64_t read_rows_ms, store_rows_ms; /* not before these times */
	struct errmsg failure;                /* as last logged */

	atomic_bool is_writing; /* the writer has job and job_sql */
	struct write_job job;
	struct buf job_sql;
};

/* ---- the table */

static void log_failure(struct sinks *s, const struct errmsg *em)
{
	if (em->err != DB_CLOSED && strcmp(em->text, s->failure.text) != 0)
		log_warn("sinks: %s", em->text);
	s->failure = *em;
}

static void on_written(struct write_job *job)
{
	struct sinks *s = CONTAINER_OF(job, struct sinks, job);

	if (job->outcome == WRITE_ERROR)
		log_warn("sinks: the positions are not stored yet: %s", job->error.message);
	buf_fini(&job->answer);
	atomic_store(&s->is_writing, false);
	wake_up(s->wake_fd);
}

static void store_rows(struct sinks *s, const struct json *rows)
{
	static const struct query_request no_request;
	struct errmsg em = {DB_NOMEM, "out of memory"};
	uint64_t now_ms = clock_mono_ms();

	buf_clear(&s->job_sql);
	for (size_t i = 0; i < s->count; i++)
		sink_put_row(s->sinks[i], &s->job_sql, sink_table_find(rows, sink_name(s->sinks[i])));
	if (s->job_sql.len == 0 && !s->job_sql.failed)
		return;
	buf_put_u8(&s->job_sql, '\0');
	s->store_rows_ms = now_ms + STORE_ROWS_MS;
	s->job = (struct write_job){.request = &no_request,
				    .trusted_sql = (const char *)s->job_sql.data,
				    .is_patient = true,
				    .deadline_ms = now_ms + STORE_TIMEOUT_MS,
				    .done = on_written};
	atomic_store(&s->is_writing, true);
	if (s->job_sql.failed || s->node.submit(s->node.roles, &s->job, &em) != DB_OK) {
		atomic_store(&s->is_writing, false);
		errmsg_context(&em, "the positions are not stored yet");
		log_failure(s, &em);
	} else {
		s->failure.text[0] = '\0';
	}
}

/* After a restore or a recovery, the writer gives up the sinks' positions, and signs the feed. That write may be late,
 * as on a full disk. */
static bool owns_rows(struct sinks *s, struct errmsg *em)
{
	const uint64_t lost_term = feed_lost_term(s->node.feed, s->term);
	int rc = SQLITE_OK;

	if (s->owns_rows)
		return true;
	s->owns_rows =
	    !sql_query_int(s->node.reader.db, &rc, "SELECT 1 FROM _grizzly_feed WHERE cluster <> %Q OR term <= %llu",
			   hex_id(store_get_status(s->node.store).cluster_id).text, (unsigned long long)lost_term) &&
	    (rc == SQLITE_OK || (rc == SQLITE_ERROR && lost_term == 0)); /* SQLITE_ERROR: the feed was never started */
	if (!s->owns_rows)
		errmsg_set(em, DB_BUSY, "no sink runs until the master has started or resumed the change feed");
	return s->owns_rows;
}

/* Reads the rows whenever a change could be stored, and otherwise periodically. NULL: not due, or an error. */
static struct json *read_rows(struct sinks *s)
{
	struct errmsg em = {0};
	uint64_t now_ms = clock_mono_ms();
	struct json *rows = NULL;

	if (atomic_load(&s->is_writing) || (now_ms < s->read_rows_ms && now_ms < s->store_rows_ms))
		return NULL;
	if ((s->node.reader.db != NULL || store_open_reader(s->node.store, &s->node.reader.db, &em) == DB_OK) &&
	    owns_rows(s, &em))
		rows = sink_table_read(s->node.reader.db, NULL, &em);
	if (rows == NULL)
		log_failure(s, &em);
	for (size_t i = 0; rows != NULL && i < s->count; i++)
		sink_on_row(s->sinks[i], sink_table_find(rows, sink_name(s->sinks[i])),
			    store_visible_lsn(s->node.store));
	return rows;
}

bool sinks_are_listed(struct sinks *s)
{
	bool are_listed;

	pthread_mutex_lock(&s->mutex);
	are_listed = json_first(s->config) != NULL;
	pthread_mutex_unlock(&s->mutex);
	return are_listed;
}

struct json *sinks_describe(struct sinks *s, sqlite3 *db, struct errmsg *em)
{
	struct json *listed, *rows;

	pthread_mutex_lock(&s->mutex);
	listed = json_copy(s->config);
	pthread_mutex_unlock(&s->mutex);
	rows = listed != NULL ? sink_table_read(db, listed, em) : NULL;
	if (listed == NULL)
		errmsg_set(em, DB_NOMEM, "out of memory");
	json_free(listed);
	return rows;
}

/* ---- the thread */

/* The sinks' descriptors come first in fds. */
static void wait_for_work(struct sinks *s, struct pollfd *fds)
{
	uint64_t lsn = store_visible_lsn(s->node.store), now_ms = clock_mono_ms(), due_ms = now_ms + READ_ROWS_MS;
	struct pollfd *wake = &fds[s->count * SINK_FD_COUNT];
	bool awaits_commit = false;

	for (size_t i = 0; i < s->count; i++) {
		uint64_t sink_ms = sink_prepare_poll(s->sinks[i], &fds[i * SINK_FD_COUNT], lsn);

		awaits_commit |= sink_ms == SINK_NEVER;
		due_ms = sink_ms < due_ms ? sink_ms : due_ms;
	}
	atomic_store(&s->awaits_commit, awaits_commit);
	if (due_ms < now_ms || (awaits_commit && store_visible_lsn(s->node.store) != lsn))
		due_ms = now_ms;
	*wake = (struct pollfd){s->wake_fd, POLLIN, 0};
	if (poll(fds, (nfds_t)(wake + 1 - fds), (int)(due_ms - now_ms)) < 0 && errno != EINTR)
		log_warn("sinks: poll: %s", strerror(errno));
	if (wake->revents != 0)
		wake_clear(s->wake_fd);
}

static void run(void *arg)
{
	struct pollfd fds[CONFIG_SINKS_MAX * SINK_FD_COUNT + 1] = {0};
	struct sinks *s = arg;

	for (s->read_rows_ms = 0; !atomic_load(&s->thread.stopping); wait_for_work(s, fds)) {
		struct json *rows = read_rows(s);

		s->node.history = s->node.check_history(s->node.arg, s->term);
		for (size_t i = 0; i < s->count; i++)
			sink_run(s->sinks[i], &s->node, &fds[i * SINK_FD_COUNT]);
		if (rows != NULL && clock_mono_ms() >= s->store_rows_ms)
			store_rows(s, rows);
		if (rows != NULL && !atomic_load(&s->is_writing))
			s->read_rows_ms = clock_mono_ms() + READ_ROWS_MS;
		json_free(rows);
	}
	atomic_store(&s->awaits_commit, false);
	feed_reader_fini(&s->node.reader);
	sqlite3_close(s->node.reader.db);
	s->node.reader.db = NULL;
}

void sinks_on_visible(struct sinks *s)
{
	if (atomic_load(&s->awaits_commit) && atomic_exchange(&s->awaits_commit, false))
		wake_up(s->wake_fd);
}

/* ---- the main thread */

static void stop_thread(struct sinks *s)
{
	thread_request_stop(&s->thread);
	wake_up(s->wake_fd);
	thread_join(&s->thread);
}

/* Frees the sinks that config does not list. */
static void keep_only(struct sinks *s, const struct json *config)
{
	for (size_t i = s->count; i-- > 0;) {
		if (sink_table_find(config, sink_name(s->sinks[i])) == NULL) {
			sink_free(s->sinks[i]);
			s->sinks[i] = s->sinks[--s->count];
		}
	}
}

static void configure(struct sinks *s, const struct json *entry)
{
	const char *name = json_get_string(entry, "name");
	size_t i = 0;

	while (i < s->count && strcmp(sink_name(s->sinks[i]), name) != 0)
		i++;
	if (i == s->count)
		s->sinks[s->count++] = sink_create(store_visible_lsn(s->node.store));
	if (s->sinks[i] == NULL || !sink_configure(s->sinks[i], s->config, entry)) {
		log_error("sink %s does not run until the next reload: out of memory", name);
		sink_free(s->sinks[i]);
		s->sinks[i] = s->sinks[--s->count];
	}
}

static void start_thread(struct sinks *s)
{
	struct errmsg em = {0};

	if (s->term == 0 || json_first(s->config) == NULL)
		return;
	for (const struct json *entry = json_first(s->config); entry != NULL; entry = json_next(entry))
		configure(s, entry);
	if (thread_start(&s->thread, "sinks", 0, run, s, &em) != DB_OK)
		log_error("no sink runs until the next reload: %s", em.text);
}

void sinks_set_term(struct sinks *s, uint64_t term)
{
	if (s == NULL || term == s->term)
		return;
	stop_thread(s);
	keep_only(s, NULL);
	s->term = term;
	if (term != 0 && s->is_async && json_first(s->config) != NULL)
		log_warn("sinks: with durability \"async\", a failover may lose delivered events, and reuse their seq "
			 "numbers; receivers must drop repeated events by id");
	start_thread(s);
}

void sinks_reload(struct sinks *s, const struct cluster_config *config)
{
	struct json *fresh = config_sinks(config);

	if (fresh == NULL) {
		log_error("\"feed.sinks\" is unchanged: out of memory");
		return;
	}
	stop_thread(s);
	keep_only(s, fresh);
	pthread_mutex_lock(&s->mutex); /* SHOW SINKS lists a new sink only after its "now" is fixed */
	json_free(s->config);
	s->config = fresh;
	start_thread(s);
	pthread_mutex_unlock(&s->mutex);
}

enum db_err sinks_create(struct sinks **out, const struct sink_node *node, const struct cluster_config *config,
			 struct errmsg *em)
{
	struct sinks *s = calloc(1, sizeof(*s));

	*out = s;
	if (s == NULL)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	s->node = *node;
	s->is_async = config->durability == DURABILITY_ASYNC;
	pthread_mutex_init(&s->mutex, NULL);
	s->config = config_sinks(config);
	s->wake_fd = wake_create();
	return s->config != NULL && s->wake_fd >= 0 ? DB_OK : errmsg_errno(em, errno, "cannot set up the sinks");
}

void sinks_free(struct sinks *s)
{
	if (s == NULL)
		return;
	sinks_set_term(s, 0);
	if (s->wake_fd >= 0)
		close(s->wake_fd);
	json_free(s->config);
	buf_fini(&s->job_sql);
	pthread_mutex_destroy(&s->mutex);
	free(s);
}
