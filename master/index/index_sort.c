/* index_sort.c - see index_sort.h. */
#include "master/index/index_sort.h"

#include "common/sql/cursor.h"
#include "common/store/integrity.h"

#define CACHE "PRAGMA cache_size = -65536" /* KiB: how much is sorted at a time in memory */
#define NICE  10

static int must_stop(void *arg)
{
	const struct index_sort *s = arg;

	return atomic_load(&s->thread.stopping);
}

static void sort(void *arg)
{
	struct index_sort *s = arg;

	s->rc = sqlite3_exec(s->reader, CACHE, NULL, NULL, NULL);
	if (s->rc == SQLITE_OK)
		s->rc = sql_open_cached(s->reader, &s->rows, s->sql).rc;
	if (s->rc == SQLITE_OK)
		s->rc = sqlite3_step(s->rows);
	atomic_store(&s->done, true);
	s->wake(s->arg);
}

enum db_err index_sort_start(struct index_sort *s, struct store *store, struct errmsg *em)
{
	enum db_err err = store_open_reader(store, &s->reader, em);

	if (err != DB_OK)
		return err;
	store_check_always(s->reader);
	sqlite3_progress_handler(s->reader, 1000, must_stop, s);
	return thread_start(&s->thread, "index-sort", NICE, sort, s, em);
}

void index_sort_end(struct index_sort *s)
{
	thread_stop(&s->thread);
	sqlite3_finalize(s->rows); /* returns its last step's error */
	sqlite3_close(s->reader);
	s->rows = NULL;
	s->reader = NULL;
}
