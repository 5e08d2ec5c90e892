/* table_size.c - see table_size.h. */
#include "partition/read/table_size.h"

#include <stdlib.h>

#include "common/base/clock.h"
#include "partition/plan/planner.h"
#include "partition/plan/read_cache.h"

#define ROWS_COUNTED  5000   /* of a table in one partition; the size of a larger one is estimated */
#define ROWS_PER_PAGE 100    /* at most, in that estimate */
#define ROWS_GUESSED  200000 /* in the place of the largest rowid */
#define LARGE_KEPT_MS 1000

struct size {
	unsigned partition; /* in which the rows were counted */
	uint64_t lsn;       /* of its snapshot; 0: unknown */
	uint64_t counted_ms;
	int64_t rows;
};

static enum query_code ask_for_count(struct general *g, const char *sql, int64_t *count)
{
	enum remote_event event = REMOTE_FAILED;
	struct remote_ask *ask = NULL;
	struct buf json = {0};

	remote_put_sql(&json, "%s", sql);
	if (remote_ask_partitions(&ask, g->q->asker, g->q->group, general_choose(g, 1), &json, (struct remote_taker){0},
				  g->error) == QUERY_OK)
		while ((event = remote_ask_next(ask, true, g->error, NULL)) <= REMOTE_ROW)
			if (event == REMOTE_ROW)
				*count = rows_reader_values(remote_ask_reader(ask))->integer;
	remote_ask_free(ask);
	buf_fini(&json);
	return event == REMOTE_DONE ? QUERY_OK : g->error->code;
}

static enum query_code count_rows(struct general *g, const struct remote_schema *schema, bool asks, int64_t *rows)
{
	const char *rowid = schema->rowid_name, *source = schema->source;
	char *sql = sqlite3_mprintf(
	    "SELECT iif(n < %d, n, max(n, min((SELECT page_count * %d FROM pragma_page_count), "
	    "iif(%d, (SELECT max(%s) FROM %s), %d)))) FROM (SELECT count(*) AS n FROM (SELECT 1 FROM %s LIMIT %d))",
	    ROWS_COUNTED, ROWS_PER_PAGE, rowid != NULL, rowid != NULL ? rowid : "0", source, ROWS_GUESSED, source,
	    ROWS_COUNTED);
	enum query_code code;

	if (sql == NULL)
		return query_error_set_memory(g->error);
	code = asks ? ask_for_count(g, sql, rows) : conn_ask(g->schema, sql, NULL, rows, g->error);
	sqlite3_free(sql);
	return code;
}

static bool still_holds(const struct size *kept, const struct size *now)
{
	if (kept->partition != now->partition)
		return false;
	return (kept->lsn != 0 && kept->lsn == now->lsn) ||
	       (kept->rows >= ROWS_COUNTED && now->counted_ms < kept->counted_ms + LARGE_KEPT_MS);
}

static void keep(struct read_cache *cache, struct read_cache_key key, const struct size *size)
{
	struct size *copy = malloc(sizeof(*copy));

	if (copy == NULL)
		return;
	*copy = *size;
	read_cache_add(cache, key, (struct read_cache_value){copy, sizeof(*copy), free});
}

enum query_code table_size_estimate(struct general *g, struct remote_table *table)
{
	const unsigned self = g->q->group->catalog->self, lowest = partition_set_next(general_choose(g, 1), 0);
	const bool asks = g->has_join && g->has_limit && g->q->asker != NULL && lowest != self;
	const char *source = table->schema->source;
	const struct read_cache_key key = {CACHED_SIZE, {source, source + strlen(source)}};
	const struct size *kept = read_cache_find(g->planner->reads, key);
	struct size size = {asks ? lowest : self, asks ? g->lowest_lsn : g->own_lsn, clock_mono_ms(), 0};

	if (g->q->is_general) /* Its plan ignores sizes. */
		return QUERY_OK;
	if (kept != NULL && still_holds(kept, &size))
		size = *kept;
	else if (count_rows(g, table->schema, asks, &size.rows) == QUERY_OK)
		keep(g->planner->reads, key, &size);
	else
		return g->error->code;
	if (size.rows > 0)
		atomic_store(&table->schema->rows, (uint64_t)size.rows * partition_set_count(table->partitions));
	return QUERY_OK;
}
