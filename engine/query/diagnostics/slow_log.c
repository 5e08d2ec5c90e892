/* slow_log.c - see slow_log.h. */
#include "engine/query/diagnostics/slow_log.h"

#include <inttypes.h>
#include <stdio.h>

#include "common/base/buf.h"
#include "common/base/clock.h"
#include "common/file/json_log.h"
#include "common/base/log.h"
#include "common/sql/statement_kind.h"
#include "engine/query/conn.h"
#include "engine/query/diagnostics/explain.h"
#include "engine/query/statistics/missing.h"

#define SQL_BYTES_MAX 1500

void slow_log_set(struct slow_log *l, uint64_t threshold_ms)
{
	atomic_store_explicit(&l->threshold_us, threshold_ms * 1000, memory_order_relaxed);
}

static const char *text_of(struct buf *b)
{
	buf_put(b, "", 1);
	return b->failed ? "(out of memory)" : (const char *)b->data;
}

/* Returns the advice for a request that uses these root pages, for sqlite3_free(). NULL: there is none. */
static char *find_hint(struct query_conn *c, struct buf *root_pages)
{
	struct buf tables = {0};
	char *hint = NULL;
	int rc;

	if (root_pages->len == 0)
		return NULL;
	buf_put(root_pages, "", 1);
	authorizer_enter(&c->authorizer, AUTHORIZER_TRUSTED);
	rc = root_pages->failed ? SQLITE_NOMEM : statistics_put_missing(&tables, c->db, (const char *)root_pages->data);
	authorizer_enter(&c->authorizer, AUTHORIZER_STEP);
	if (rc != SQLITE_OK)
		log_warn("cannot check the statistics of a slow statement's tables: %s", sqlite3_errstr(rc));
	else if (tables.len > 0)
		hint = sqlite3_mprintf("SQLite has no statistics to choose among the indexes of %!.200s. "
				       "`PRAGMA optimize` gathers them; see statistics.md.",
				       text_of(&tables));
	buf_fini(&tables);
	return hint;
}

static void keep(const char *node_id, const char *kind, uint64_t elapsed_us, const char *sql, const char *plan,
		 const struct buf *depths, const char *hint)
{
	struct json *entry = json_log_entry(clock_wall_us(), node_id), *list = json_new_array();
	struct errmsg em = {0};

	json_add_string(entry, "kind", kind);
	json_add_int(entry, "elapsed_us", (int64_t)elapsed_us);
	json_add_string(entry, "sql", sql);
	json_add_string(entry, "plan", plan);
	for (size_t i = 0; i < depths->len; i++)
		json_add_int(list, NULL, depths->data[i]);
	json_add(entry, "plan_depths", list);
	if (hint != NULL)
		json_add_string(entry, "hint", hint);
	if (json_log_append(SLOW_LOG_PATH, NULL, entry, &em) != DB_OK)
		log_warn("%s", em.text);
}

/* ADD REPLICA and its like respond when the cluster has changed, and a host sends them by itself when it joins. */
static bool changes_members(const struct query_request *request)
{
	const struct query_statement *s = request->statements;

	return request->statement_count == 1 && sql_kind_of(s->sql, s->sql + s->sql_len) == SQL_MEMBERSHIP;
}

void slow_log_write(struct slow_log *l, struct query_conn *c, const struct query_request *request, const char *kind,
		    uint64_t elapsed_us)
{
	struct buf sql = {0};
	struct buf plan = {0}, depths = {0};
	struct buf root_pages = {0};
	char ms[32], *hint;

	if (changes_members(request))
		return;
	atomic_fetch_add_explicit(&l->slow_total, 1, memory_order_relaxed);
	snprintf(ms, sizeof(ms), "%" PRIu64 ".%03u", elapsed_us / 1000, (unsigned)(elapsed_us % 1000));
	query_put_shape(&sql, request, SQL_BYTES_MAX);
	query_put_plan(&plan, &depths, &root_pages, c, request);
	hint = find_hint(c, &root_pages);
	log_event(
	    LOG_LEVEL_WARN, "slow query",
	    (const struct log_field[]){
		{"kind", kind}, {"ms", ms}, {"sql", text_of(&sql)}, {"plan", text_of(&plan)}, {"hint", hint}},
	    hint != NULL ? 5 : 4);
	if (l->node_id != NULL)
		keep(l->node_id, kind, elapsed_us, text_of(&sql), text_of(&plan), &depths, hint);
	sqlite3_free(hint);
	buf_fini(&root_pages);
	buf_fini(&sql);
	buf_fini(&plan);
	buf_fini(&depths);
}
