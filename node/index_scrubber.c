/* index_scrubber.c - see index_scrubber.h. */
#include "node/index_scrubber.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/api/node_facts.h"
#include "common/base/clock.h"
#include "common/base/container.h"
#include "common/base/log.h"
#include "common/base/thread.h"
#include "common/file/textfile.h"
#include "common/sql/cursor.h"
#include "engine/query/ddl/built_index.h"
#include "engine/query/schema_conn.h"
#include "engine/query/stale_indexes/computed_indexes.h"
#include "master/writer/write_jobs.h"
#include "node/env.h"
#include "node/health/disk_watch.h"
#include "node/index_list.h"
#include "node/roles.h"

#define SCRUB_NICE      10
#define TICK_MS         500u
#define SETTLE_MS       2000u /* A new master first serves the clients that have waited for it. */
#define LIST_RETRY_MS   10000u
#define WORK_MS         10u /* A check in the background alternates between these two. */
#define PAUSE_MS        40u
#define REBUILD_WAIT_MS 600000u
#define SNAPSHOT_SHARE  16 /* of log.max_bytes, and of the free space, which several nodes may share */
#define FACTS_MAX       16 /* indexes of each kind; the status of all nodes must fit one message */

struct index_scrubber {
	struct node_env *env;
	char path[PATH_MAX];
	struct thread thread;

	/* The thread's own. */
	sqlite3 *db; /* open while there is work */
	uint64_t term, pass_due_ms, pause_due_ms;
	enum check_urgency urgency;    /* of the running check */
	enum check_urgency of_renamed; /* of the indexes that may have a new name, which the list lacks */
	uint64_t asked_seen;

	atomic_bool is_marking; /* the writer has job */
	struct write_job job;

	_Atomic uint64_t asked, done;
	atomic_bool wants_all, has_built;

	pthread_mutex_t mutex; /* guards the rest */
	struct index_list list;
	struct errmsg list_failure;
	uint64_t built_lsn; /* has given the last built index its name */
};

/* As in struct index_check. */
static uint64_t log_bytes_max(void *arg)
{
	struct node_env *env = arg;
	const struct disk_report disk = disk_watch_get_report(env->disk);
	const uint64_t room = disk.free_bytes - MIN(disk.free_bytes, disk.low_space_bytes);

	return MAX(MIN(env->config.log.max_bytes, room) / SNAPSHOT_SHARE, WAL_PAGE_SIZE);
}

/* ---- the file of findings */

static void save_findings(struct index_scrubber *s)
{
	struct json *file = json_new_object();
	struct errmsg em = {0};

	json_add_int(file, "lsn", (int64_t)store_visible_lsn(s->env->own.store));
	pthread_mutex_lock(&s->mutex);
	json_add(file, "indexes", index_list_describe(&s->list, INDEX_WRONG, SIZE_MAX, true));
	pthread_mutex_unlock(&s->mutex);
	if (textfile_write_json(s->path, file, NULL, &em) != DB_OK)
		log_warn("the list of wrong indexes is not saved: %s", em.text);
}

static void load_findings(struct index_scrubber *s)
{
	struct errmsg em = {0};
	struct json *file;

	if (json_load(&file, s->path, &em) == DB_OK) {
		if (!index_list_restore(&s->list, json_get(file, "indexes"), (uint64_t)json_get_int(file, "lsn")))
			errmsg_set(&em, DB_NOMEM, "out of memory");
		json_free(file);
	}
	if (em.err != DB_OK && em.err != DB_NOTFOUND) {
		log_warn("the list of wrong indexes cannot be read, so all indexes are checked: %s", em.text);
		s->wants_all = true;
		s->asked++;
	}
}

/* ---- what is to be checked */

static enum db_err open_connection(struct index_scrubber *s, struct errmsg *em)
{
	return s->db != NULL ? DB_OK
			     : schema_conn_open(&s->db, store_open_trial, s->env->own.store, s->env->extensions, em);
}

static void close_connection(struct index_scrubber *s)
{
	sqlite3_close(s->db);
	s->db = NULL;
}

/* The newest index comes first, because it has had the fewest checks. */
static void want_indexes(struct index_scrubber *s, enum check_urgency urgency, bool only_unlisted)
{
	struct sql_cursor q = {0};
	struct errmsg em = {0};

	if (open_connection(s, &em) == DB_OK)
		q = sql_open(s->db,
			     "SELECT name FROM sqlite_schema WHERE type = 'index' AND name <> %Q ORDER BY rowid DESC",
			     BUILT_INDEX_UNFINISHED);
	while (sql_next(&q)) {
		const char *name = sql_text(&q, 0);

		pthread_mutex_lock(&s->mutex);
		if ((!only_unlisted || index_list_find(&s->list, name) == NULL) &&
		    index_list_want(&s->list, name, urgency) == NULL)
			sql_check(&q, SQLITE_NOMEM);
		pthread_mutex_unlock(&s->mutex);
	}
	if (sql_close(&q) != SQLITE_OK)
		errmsg_set(&em, DB_IO, "cannot read the schema: %s", sqlite3_errstr(q.rc));
	s->pass_due_ms = clock_mono_ms() + (em.err == DB_OK ? s->env->config.store.scrub_interval_ms : LIST_RETRY_MS);
	pthread_mutex_lock(&s->mutex);
	s->list_failure = em;
	pthread_mutex_unlock(&s->mutex);
}

static void take_requests(struct index_scrubber *s)
{
	const uint64_t asked = s->asked;

	if (atomic_exchange(&s->wants_all, false))
		want_indexes(s, URGENCY_AT_ONCE, false);
	pthread_mutex_lock(&s->mutex);
	if (asked != s->asked_seen)
		index_list_want_findings(&s->list);
	index_list_want_retries(&s->list, store_visible_lsn(s->env->own.store), clock_mono_ms());
	pthread_mutex_unlock(&s->mutex);
	s->asked_seen = asked;
}

/* A pass begins only after the last one has ended, or else the oldest indexes might never have their turn. */
static void plan_pass(struct index_scrubber *s)
{
	const uint64_t term = roles_master_term(s->env->roles);
	const struct listed_index *next;
	enum check_urgency pending, of_suspicion;
	bool has_passes;

	pthread_mutex_lock(&s->mutex);
	if (term != s->term) {
		s->pass_due_ms = clock_mono_ms() + SETTLE_MS;
		index_list_want_findings(&s->list); /* only a master can mend them */
	}
	s->term = term;
	next = index_list_next(&s->list);
	pending = next != NULL ? next->urgency : URGENCY_NONE;
	/* Writes keep failing on an index that is known to be wrong. */
	of_suspicion = index_list_count(&s->list, INDEX_WRONG) > 0 ? URGENCY_BACKGROUND : URGENCY_AT_ONCE;
	has_passes = (term != 0 && s->env->config.store.scrub_interval_ms > 0) || s->list_failure.err != DB_OK;
	pthread_mutex_unlock(&s->mutex);
	if (pending < s->of_renamed) {
		want_indexes(s, s->of_renamed, true);
		s->of_renamed = URGENCY_NONE;
		return;
	}
	if (pending < URGENCY_AT_ONCE)
		s->done = s->asked_seen;
	if (pending < of_suspicion && atomic_exchange(&s->env->suspects_index, false))
		want_indexes(s, of_suspicion, false);
	else if (pending == URGENCY_NONE && has_passes && clock_mono_ms() >= s->pass_due_ms)
		want_indexes(s, URGENCY_BACKGROUND, false);
}

/* ---- checks */

static bool may_go_on(void *arg)
{
	struct index_scrubber *s = arg;

	if (s->urgency == URGENCY_BACKGROUND && clock_mono_ms() >= s->pause_due_ms) {
		thread_wait(&s->thread, PAUSE_MS);
		s->pause_due_ms = clock_mono_ms() + WORK_MS;
	}
	return !s->thread.stopping && (s->urgency >= URGENCY_AT_ONCE || (!s->has_built && s->asked == s->asked_seen));
}

static struct index_result check_index(struct index_scrubber *s, const char *name)
{
	struct index_result result = {.verdict = INDEX_UNCHECKED, .lsn = store_visible_lsn(s->env->own.store)};
	const uint64_t began_us = thread_cpu_us();
	struct errmsg why = {0};

	if (open_connection(s, &why) == DB_OK) {
		const struct index_check check = {.store = s->env->own.store,
						  .db = s->db,
						  .name = name,
						  .log_bytes_max = log_bytes_max(s->env),
						  .may_go_on = may_go_on,
						  .arg = s};

		result.verdict = index_check_run(&check, &why);
	}
	if (result.verdict == INDEX_UNCHECKED)
		close_connection(s); /* The error may have left a transaction open. */
	snprintf(result.reason, sizeof(result.reason), "%.*s", (int)sizeof(result.reason) - 1, why.text);
	result.cpu_ms = (thread_cpu_us() - began_us) / 1000;
	result.ended_ms = clock_mono_ms();
	return result;
}

/* ---- mending */

static void on_marked(struct write_job *job)
{
	struct index_scrubber *s = CONTAINER_OF(job, struct index_scrubber, job);

	buf_fini(&job->answer);
	s->is_marking = false;
	thread_wake(&s->thread);
}

/* After an error the index counts as usable, because marking it again does no harm. */
static enum computed_state read_state(struct index_scrubber *s, const char *name)
{
	struct computed_indexes list = {0};
	const int rc = computed_indexes_read(&list, s->db);
	const struct computed_index *x = computed_indexes_find(&list, name);
	const enum computed_state state = x != NULL ? x->state : COMPUTED_USABLE;

	if (rc != SQLITE_OK)
		log_warn("cannot read the list of stale indexes: %s", sqlite3_errstr(rc));
	computed_indexes_fini(&list);
	return state;
}

/* False: the mark is not known to be committed. The index's next check tries again. */
static bool mark_stale(struct index_scrubber *s, const char *name, bool was_rebuilt)
{
	static const struct query_request no_request;
	struct errmsg em = {0};

	s->job = (struct write_job){.request = &no_request,
				    .trusted_sql = "",
				    .wrong_index = name,
				    .index_failure = was_rebuilt ? "it still did not match its table" : NULL,
				    .is_patient = true,
				    .uses_reserve = true,
				    .deadline_ms = clock_mono_ms() + REBUILD_WAIT_MS,
				    .done = on_marked};
	s->is_marking = true;
	if (roles_submit(s->env->roles, &s->job, &em) != DB_OK) {
		log_error("index \"%s\" cannot be made stale: %s", name, em.text);
		return s->is_marking = false;
	}
	while (s->is_marking)
		if (!thread_wait(&s->thread, TICK_MS))
			return false;
	if (s->job.outcome == WRITE_ERROR)
		log_error("index \"%s\" cannot be made stale: %s", name, s->job.error.message);
	return s->job.outcome == WRITE_DONE;
}

/* The writer rebuilds a stale index. This waits for that, so that `scrub` reports the outcome.
 *
 * An index can be right and still count as failed: after a REINDEX, the writer has only SQLite's check of the table,
 * which ends after 100 findings of any kind. A rebuild needs no check, so it ends that state too. */
static void mend(struct index_scrubber *s, const char *name, bool is_wrong, bool was_rebuilt)
{
	const uint64_t deadline_ms = clock_mono_ms() + REBUILD_WAIT_MS;
	enum computed_state state;

	if (roles_master_term(s->env->roles) == 0 || (read_state(s, name) == COMPUTED_FAILED) == is_wrong ||
	    !mark_stale(s, name, was_rebuilt))
		return;
	while ((state = read_state(s, name)) == COMPUTED_FOREIGN && roles_master_term(s->env->roles) != 0 &&
	       clock_mono_ms() < deadline_ms && thread_wait(&s->thread, PAUSE_MS))
		;
	pthread_mutex_lock(&s->mutex);
	index_list_find(&s->list, name)->was_rebuilt = is_wrong && state == COMPUTED_USABLE;
	pthread_mutex_unlock(&s->mutex);
	index_scrubber_ask(s, false, NULL);
}

/* ---- results */

static void publish(struct index_scrubber *s, const char *name, const struct index_result *result)
{
	if (result->verdict == INDEX_WRONG)
		log_error("index \"%s\" does not match its table: %s", name, result->reason);
	else if (result->verdict == INDEX_UNCHECKED)
		log_warn("index \"%s\" could not be checked: %s", name, result->reason);
	else
		log_info("index \"%s\" is %s now", name, result->verdict == INDEX_GONE ? "gone" : "intact");
	save_findings(s);
}

static void record(struct index_scrubber *s, const char *name, const struct index_result *result)
{
	struct listed_index *x;
	bool is_news = false, was_rebuilt;

	pthread_mutex_lock(&s->mutex);
	x = index_list_find(&s->list, name);
	was_rebuilt = x->was_rebuilt;
	if (result->verdict == INDEX_STOPPED)
		x->urgency = MAX(x->urgency, s->urgency);
	else
		is_news = index_list_record(x, result);
	pthread_mutex_unlock(&s->mutex);
	if (is_news)
		publish(s, name, result);
	if (result->verdict == INDEX_WRONG)
		mend(s, name, true, was_rebuilt);
	else if (result->verdict == INDEX_INTACT && computed_indexes_may_have_failed(s->db, name))
		mend(s, name, false, false);
}

/* NULL: nothing is left to do. */
static const char *take_next(struct index_scrubber *s, uint64_t *built_lsn)
{
	struct listed_index *x;
	const char *name = NULL;

	pthread_mutex_lock(&s->mutex);
	s->has_built = false;
	*built_lsn = s->built_lsn;
	if ((x = index_list_next(&s->list)) != NULL) {
		name = x->name;
		s->urgency = x->urgency;
		x->urgency = URGENCY_NONE;
	} else {
		index_list_prune(&s->list);
	}
	pthread_mutex_unlock(&s->mutex);
	return name;
}

/* False: there was nothing to check. */
static bool check_next(struct index_scrubber *s)
{
	struct index_result result;
	uint64_t built_lsn;
	const char *name = take_next(s, &built_lsn);

	if (name == NULL) {
		close_connection(s);
		return false;
	}
	while (s->urgency == URGENCY_BUILT && store_visible_lsn(s->env->own.store) < built_lsn &&
	       roles_master_term(s->env->roles) != 0 && thread_wait(&s->thread, WORK_MS))
		;
	result = check_index(s, name);
	record(s, name, &result);
	/* The index of a constraint is renamed with its table. */
	if (result.verdict == INDEX_GONE && sqlite3_strglob("sqlite_autoindex_*", name) == 0)
		s->of_renamed = MAX(s->of_renamed, s->urgency);
	return true;
}

static void run(void *arg)
{
	struct index_scrubber *s = arg;

	do {
		take_requests(s);
		plan_pass(s);
	} while (check_next(s) ? !s->thread.stopping : thread_tick(&s->thread, TICK_MS));
	close_connection(s);
}

/* ---- on other threads */

void index_scrubber_ask(struct index_scrubber *s, bool for_all, const struct json *suspects)
{
	pthread_mutex_lock(&s->mutex);
	for (const struct json *v = json_first(suspects); v != NULL; v = json_next(v))
		for_all |= index_list_want(&s->list, json_get_string_or(v, "name", ""), URGENCY_AT_ONCE) == NULL;
	pthread_mutex_unlock(&s->mutex);
	if (for_all)
		s->wants_all = true;
	s->asked++;
	thread_wake(&s->thread);
}

bool index_scrubber_is_done(struct index_scrubber *s)
{
	return s->done >= s->asked;
}

static void verify_built(void *env, const char *name)
{
	struct index_scrubber *s = ((struct node_env *)env)->index_scrubber;

	pthread_mutex_lock(&s->mutex);
	if (index_list_want(&s->list, name, URGENCY_BUILT) == NULL)
		errmsg_set(&s->list_failure, DB_NOMEM, "out of memory");
	s->built_lsn = store_tip_lsn(s->env->own.store);
	s->has_built = true;
	pthread_mutex_unlock(&s->mutex);
	thread_wake(&s->thread);
}

struct index_hooks index_scrubber_hooks(struct node_env *env)
{
	return (struct index_hooks){.log_bytes_max = log_bytes_max, .verify_built = verify_built, .arg = env};
}

void index_scrubber_on_sqlite_log(void *env, int rc)
{
	if (rc == SQLITE_CORRUPT_INDEX)
		atomic_store(&((struct node_env *)env)->suspects_index, true);
}

void index_scrubber_add_facts(struct index_scrubber *s, struct json *to, bool with_reasons)
{
	pthread_mutex_lock(&s->mutex);
	if (index_list_count(&s->list, INDEX_WRONG) > 0)
		json_add(to, fact_key(FACT_WRONG_INDEXES),
			 index_list_describe(&s->list, INDEX_WRONG, FACTS_MAX, with_reasons));
	if (index_list_count(&s->list, INDEX_UNCHECKED) > 0)
		json_add(to, fact_key(FACT_UNCHECKED_INDEXES),
			 index_list_describe(&s->list, INDEX_UNCHECKED, FACTS_MAX, with_reasons));
	if (s->list_failure.err != DB_OK)
		json_add_string(to, fact_key(FACT_INDEX_SCRUB_ERROR), s->list_failure.text);
	pthread_mutex_unlock(&s->mutex);
}

enum db_err index_scrubber_create(struct index_scrubber **out, struct node_env *env, struct errmsg *em)
{
	struct index_scrubber *s = calloc(1, sizeof(*s));

	*out = s;
	if (s == NULL)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	s->env = env;
	snprintf(s->path, sizeof(s->path), "%s/wrong-indexes", env->options.id);
	pthread_mutex_init(&s->mutex, NULL);
	load_findings(s);
	return thread_start(&s->thread, "index-scrubber", SCRUB_NICE, run, s, em);
}

void index_scrubber_stop(struct index_scrubber *s)
{
	if (s != NULL)
		thread_stop(&s->thread);
}

void index_scrubber_free(struct index_scrubber *s)
{
	if (s == NULL)
		return;
	thread_stop(&s->thread);
	index_list_fini(&s->list);
	pthread_mutex_destroy(&s->mutex);
	free(s);
}
