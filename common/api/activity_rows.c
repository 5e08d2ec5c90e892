/* activity_rows.c - see activity_rows.h. */
#include "common/api/activity_rows.h"

#include <inttypes.h>
#include <stdio.h>

#include "common/api/answer.h"
#include "common/api/statement_stats.h"

/* ---- queries */

/* A request has a part on each node that it has passed. The last one that is no step executes it. */
const char activity_rows_select_queries[] =
    "WITH parts AS MATERIALIZED (SELECT value AS v, value->>'id' AS id FROM json_each(?1)), "
    "last AS (SELECT id, v, max(v->>'depth') FROM parts WHERE v->>'sql' NOT NULL GROUP BY id), "
    "whole AS MATERIALIZED (SELECT id, coalesce(max(v->>'txn'), id) AS shown, max(v->>'ms') AS ms, "
    "  max(v->>'attempt') AS attempt, max(v->>'holder') AS holder, max(v->>'writer') AS writer, "
    "  max(v->>'client_addr') AS client_addr FROM parts GROUP BY id), "
    "names(name, shown) AS MATERIALIZED (SELECT id, shown FROM whole UNION SELECT shown, shown FROM whole "
    "  UNION SELECT attempt, shown FROM whole) "
    "SELECT q.shown AS id, v->>'node' AS node, v->>'token' AS token, "
    "  iif(v->>'state' = 'running' AND coalesce(holder, writer) NOT NULL, 'waiting', v->>'state') AS state, "
    "  ms AS elapsed_ms, nullif(coalesce(h.shown, w.shown), q.shown) AS blocked_by, v->>'sql' AS sql, "
    "  nullif(v->>'partition', 0) AS partition, v->>'request_id' AS request_id, v->>'waiting_for' AS waiting_for, "
    "  client_addr "
    "FROM last JOIN whole q USING (id) LEFT JOIN names h ON h.name = holder LEFT JOIN names w ON w.name = writer "
    "UNION ALL SELECT NULL, nullif(v->>'node', ''), NULL, 'not responding', NULL, NULL, NULL, "
    "  nullif(v->>'partition', 0), NULL, NULL, NULL FROM parts WHERE id IS NULL ORDER BY elapsed_ms DESC";

static void begin_row(struct buf *out, struct node_place place)
{
	buf_puts(out, "{\"node\":");
	json_put_string(out, place.node, strlen(place.node));
	buf_printf(out, ",\"partition\":%u", place.partition);
}

static void put_id(struct buf *out, const char *key, uint64_t id)
{
	if (id != 0)
		buf_printf(out, ",\"%s\":\"%016" PRIx64 "\"", key, id);
}

void activity_rows_put_query(struct buf *out, const struct query_row *row)
{
	begin_row(out, row->place);
	json_put_member(out, "state", row->state);
	buf_printf(out, ",\"depth\":%u,\"ms\":%" PRIu64, row->depth, row->elapsed_ms);
	put_id(out, "id", row->id);
	put_id(out, "txn", row->transaction);
	put_id(out, "attempt", row->attempt);
	put_id(out, "holder", row->holder);
	put_id(out, "writer", row->writer);
	json_put_member(out, "waiting_for", row->awaits_client ? "client" : NULL);
	json_put_member(out, "token", row->token);
	json_put_member(out, "request_id", row->request_id);
	json_put_member(out, "client_addr", row->client_addr);
	json_put_member(out, "sql", row->sql);
	buf_puts(out, "},");
}

void activity_rows_put_silent_node(struct buf *out, struct node_place place)
{
	begin_row(out, place);
	buf_puts(out, "},");
}

/* ---- forms of statements */

const char activity_rows_select_statements[] =
    "SELECT max(value->>1) AS sql, sum(value->>2) AS calls, sum(value->>3) / 1e3 AS total_ms, "
    "max(value->>4) / 1e3 AS max_ms, sum(value->>5) AS rows, sum(value->>6) AS errors, sum(value->>7) AS conflicts, "
    "sum(value->>8) AS full_scan_rows, coalesce(sum(value->>9), 0) AS vm_steps "
    "FROM json_each(?1) GROUP BY value->>0 HAVING sql <> '' ORDER BY 3 DESC";

const char activity_rows_select_not_reset[] = "SELECT value->>0 AS not_reset FROM json_each(?1)";

void activity_rows_put_form(struct buf *out, const struct form_totals *f)
{
	const uint64_t totals[] = {f->calls,  f->total_us,  f->max_us,  f->rows,
				   f->errors, f->conflicts, f->scanned, f->vm_steps};

	buf_printf(out, "[%" PRId64 ",", (int64_t)f->hash);
	json_put_string(out, f->sql, f->sql_len);
	for (size_t i = 0; i < sizeof(totals) / sizeof(totals[0]); i++)
		buf_printf(out, ",%" PRIu64, totals[i]);
	buf_puts(out, "],");
}

void activity_rows_put_silent_form(struct buf *out, const char *name)
{
	char sql[128];

	snprintf(sql, sizeof(sql), "-- no response from %s", name);
	buf_puts(out, "[");
	json_put_string(out, name, strlen(name));
	buf_puts(out, ",");
	json_put_string(out, sql, strlen(sql));
	buf_puts(out, ",0,0,0,0,0,0,0],");
}
