/* schema_watch.c - see schema_watch.h. */
#include "node/health/schema_watch.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "common/base/log.h"
#include "common/base/thread.h"
#include "engine/query/conn.h"
#include "engine/query/partition_rules/group.h"
#include "engine/query/stale_indexes/stale_indexes.h"

#define LOOK_MS      250
#define PAUSE_FACTOR 200 /* Parsing a large schema after each of many migrations takes only so small a share of a core. */
#define PAUSE_MAX_MS 2000

struct schema_watch {
	struct store *store;
	struct query_conn *conn; /* the thread's */
	uint64_t seen_lsn;       /* the thread's: visible at the last look */
	bool lacks_mark;         /* the thread's: mark_if_partition() has failed, and has logged that */
	struct thread thread;
	pthread_mutex_t mutex;         /* guards what follows */
	char failure[ERRMSG_TEXT_MAX]; /* empty: none */
	struct query_error stale;      /* about a stale index; its message is empty if there is none */
};

static void mark_if_partition(struct schema_watch *w)
{
	const struct catalog *catalog;
	struct query_error error;
	struct errmsg em = {0};

	if (group_catalog(w->conn, &catalog, &error) != QUERY_OK)
		errmsg_set(&em, DB_IO, "%s", error.message);
	else if (catalog != NULL)
		em.err = store_mark_partition(w->store, &em);
	if (em.err != DB_OK && !w->lacks_mark)
		log_warn("cannot note in store.meta whether this node belongs to a partition: %s", em.text);
	w->lacks_mark = em.err != DB_OK;
}

static void look(struct schema_watch *w)
{
	uint64_t lsn = store_visible_lsn(w->store);
	struct query_error stale = {0};
	char failure[ERRMSG_TEXT_MAX] = "";
	bool changed;

	if (lsn == w->seen_lsn && !w->lacks_mark)
		return;
	w->seen_lsn = lsn;
	if (statement_cache_forget_old_schema(w->conn->cache) != SQLITE_OK) {
		w->seen_lsn = UINT64_MAX; /* it may have been for want of memory: look again */
		snprintf(failure, sizeof(failure), "SQLite %s of this node cannot read the schema: %.400s",
			 sqlite3_libversion(), sqlite3_errmsg(w->conn->db));
	} else {
		mark_if_partition(w);
		stale_indexes_find(w->conn, &stale);
	}
	pthread_mutex_lock(&w->mutex);
	w->stale = stale;
	changed = strcmp(failure, w->failure) != 0;
	memcpy(w->failure, failure, sizeof(failure));
	pthread_mutex_unlock(&w->mutex);
	if (changed && failure[0] != '\0')
		log_error("%s", failure);
	else if (changed)
		log_info("the schema can be read again");
}

static void run(void *arg)
{
	struct schema_watch *w = arg;
	uint64_t pause_ms;

	do {
		const uint64_t began_us = thread_cpu_us();

		look(w);
		pause_ms = MIN((thread_cpu_us() - began_us) * PAUSE_FACTOR / 1000, PAUSE_MAX_MS);
	} while (pause_ms > LOOK_MS ? thread_wait(&w->thread, pause_ms) : thread_tick(&w->thread, LOOK_MS));
	look(w); /* Commands read the mark while no node runs. */
}

enum db_err schema_watch_create(struct schema_watch **out, struct store *store, const struct extensions *extensions,
				struct errmsg *em)
{
	const struct query_conn_options options = {.node_id = "", .extensions = extensions, .statement_cache_max = 1};
	struct schema_watch *w = calloc(1, sizeof(*w));
	sqlite3 *db = NULL;
	enum db_err err;

	*out = w;
	if (w == NULL)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	pthread_mutex_init(&w->mutex, NULL);
	w->store = store;
	w->seen_lsn = UINT64_MAX;
	err = store_open_reader(store, &db, em);
	if (err == DB_OK)
		err = query_conn_create(&w->conn, db, &options, em);
	return err == DB_OK ? thread_start(&w->thread, "schema-watch", 0, run, w, em) : err;
}

void schema_watch_free(struct schema_watch *w)
{
	if (w == NULL)
		return;
	thread_stop(&w->thread);
	query_conn_free(w->conn);
	pthread_mutex_destroy(&w->mutex);
	free(w);
}

void schema_watch_say_stale(struct schema_watch *w, char *text, size_t size)
{
	text[0] = '\0';
	if (w == NULL)
		return;
	pthread_mutex_lock(&w->mutex);
	snprintf(text, size, "%s", w->stale.message);
	pthread_mutex_unlock(&w->mutex);
}

bool schema_watch_is_readable(struct schema_watch *w, char *text, size_t size)
{
	bool readable;

	if (w == NULL)
		return true;
	pthread_mutex_lock(&w->mutex);
	readable = w->failure[0] == '\0';
	snprintf(text, size, "%s", w->failure);
	pthread_mutex_unlock(&w->mutex);
	return readable;
}
