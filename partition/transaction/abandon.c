/*
 * abandon.c - ABANDON PARTITION n [CONFIRM]: the transactions that are in doubt because their decider is lost for good.
 *
 * The master asks all partitions for the transactions that they have prepared for that decider, and then for outcomes
 * of these. A transaction that some partition has already committed is committed in the others. Any other is aborted.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/api/admin_sql.h"
#include "common/base/array.h"
#include "common/base/time_text.h"
#include "common/file/audit.h"
#include "engine/query/partition_rules/group.h"
#include "gateway/destinations.h"
#include "partition/router/round.h"

#define PREPARED_SQL                                                                                                   \
	"SELECT time_us, id, iif(length(body) < 65536, body, NULL) FROM _grizzly_transactions "                        \
	"WHERE prepared AND decider = ?1"
#define OUTCOMES_SQL                                                                                                   \
	"SELECT o.id, stamp FROM json_each(?1) CROSS JOIN _grizzly_outcomes o "                                        \
	"WHERE time_us = value->>0 AND o.id = value->>1"
#define ROWS_SQL                                                                                                       \
	"SELECT value->>0 AS \"transaction\", value->>1 AS began, value->>2 AS partitions, value->>3 AS sql, "         \
	"value->>4 AS action, value->>5 AS warning FROM json_each(?1) ORDER BY 2"

struct doubt {
	struct txn_id id;
	struct partition_set prepared;
	bool has_outcome; /* in some partition */
	uint64_t stamp;   /* 0: it is aborted */
	char sql[200];    /* of its first statement in one of them */
};

struct abandon {
	struct front_request *req;
	struct admin_statement statement;
	struct catalog *catalog;
	struct partition_set answered;
	struct doubt *doubts;
	size_t count, capacity;
	struct round round;
	size_t finished; /* doubts */
	struct query_error error;
};

/* ---- the response */

static void put_row(struct buf *json, const struct abandon *a, const struct doubt *d)
{
	static const char *const actions[2][2] = {{"abort", "commit"}, {"aborted", "committed"}};
	bool all_answered = partition_set_count(a->answered) + 1 == partition_set_count(a->catalog->members);
	const char *comma = "";
	char time[TIME_TEXT_MAX];

	time_text_put(d->id.time_us, time);
	buf_printf(json, "[\"%016" PRIx64 "\",\"%s\",\"", d->id.random, time);
	for (unsigned p = 0; (p = partition_set_next(d->prepared, p)) != 0; comma = ",")
		buf_printf(json, "%s%u", comma, p);
	buf_puts(json, "\",");
	json_put_string(json, d->sql, strlen(d->sql));
	buf_printf(json, ",\"%s\",", actions[a->statement.is_confirmed][d->stamp != 0]);
	if (d->has_outcome)
		buf_puts(json, "null]");
	else
		buf_printf(json,
			   "\"partition %u may have committed it, and its client may have been told so; its changes in "
			   "the partitions listed here are then lost%s\"]",
			   a->statement.partition, all_answered ? "" : ". Another partition is also unreachable");
}

static void respond(struct abandon *a)
{
	struct front_request *req = a->req;
	char by[AUDIT_BY_MAX], detail[64];
	struct buf json = {0};

	if (a->statement.is_confirmed) {
		http_request_put_client(req->http, by, sizeof(by));
		snprintf(detail, sizeof(detail), "%u, with %zu transactions in doubt", a->statement.partition,
			 a->count);
		audit_write(frontend_get_options(req->worker->frontend)->node_id, "abandon partition", detail, by,
			    a->error.code == QUERY_OK ? "ok" : a->error.message);
	}
	buf_put_u8(&json, '[');
	for (size_t i = 0; i < a->count; i++) {
		buf_puts(&json, i > 0 ? "," : "");
		put_row(&json, a, &a->doubts[i]);
	}
	buf_put_u8(&json, ']');
	if (a->error.code != QUERY_OK)
		front_request_fail_with(req, &a->error);
	else
		show_rows(req, ROWS_SQL, &json, "");
	buf_fini(&json);
	round_clear(&a->round);
	catalog_unref(a->catalog);
	free(a->doubts);
	free(a);
}

/* ---- the rounds, from the last to the first */

static struct round *next_round(struct abandon *a, struct partition_set to, void (*done)(struct round *r))
{
	round_clear(&a->round);
	a->round = (struct round){a->catalog, to, .deadline_ms = a->req->deadline_ms, .done = done, .arg = a};
	return &a->round;
}

/* Ends one transaction in each round. */
static void finish_next(struct round *r)
{
	struct abandon *a = r->arg;
	const struct doubt *d;

	if (round_failed(r) != 0)
		a->error = r->parts[round_failed(r)].error;
	if (a->error.code != QUERY_OK || !a->statement.is_confirmed || a->finished == a->count) {
		respond(a);
		return;
	}
	d = &a->doubts[a->finished++];
	next_round(a, d->prepared, finish_next)->step =
	    (struct step){STEP_KIND_FINISH, .id = d->id, .commits = d->stamp != 0, .stamp = d->stamp};
	round_start(r, a->req->worker);
}

static struct doubt *find_doubt(struct abandon *a, int64_t random)
{
	for (size_t i = 0; i < a->count; i++)
		if (a->doubts[i].id.random == (uint64_t)random)
			return &a->doubts[i];
	return NULL;
}

/* Takes the rows of OUTCOMES_SQL. */
static void on_outcomes(struct round *r)
{
	struct query_value row[2];
	struct doubt *d;

	for (unsigned p = 0; (p = partition_set_next(r->to, p)) != 0;) {
		struct rd rows = round_rows(r, p);

		while (step_read_row(&rows, row, 2) && (d = find_doubt(r->arg, row[0].integer)) != NULL) {
			d->has_outcome = true;
			d->stamp = (uint64_t)row[1].integer;
		}
	}
	finish_next(r);
}

/* Takes a row of PREPARED_SQL. False: memory is short. */
static bool add_doubt(struct abandon *a, unsigned partition, const struct query_value *row)
{
	struct doubt *d = find_doubt(a, row[1].integer);
	struct query_error ignored; /* the SQL is then not shown */
	struct step *body = NULL;

	if (d == NULL && !ARRAY_RESERVE(a->doubts, a->capacity, a->count + 1))
		return false;
	if (d == NULL)
		*(d = &a->doubts[a->count++]) =
		    (struct doubt){.id = {(uint64_t)row[0].integer, (uint64_t)row[1].integer}};
	partition_set_add(&d->prepared, partition);
	if (row[2].type == QUERY_BLOB && step_decode(&body, row[2].data.bytes, row[2].data.len, &ignored) == QUERY_OK &&
	    body->statement_count > 0)
		snprintf(d->sql, sizeof(d->sql), "%s", body->statements[0].statement.sql);
	free(body);
	return true;
}

static void on_prepared(struct round *r)
{
	struct abandon *a = r->arg;
	struct query_value row[3];
	struct buf ids = {0};

	for (unsigned p = 0; (p = partition_set_next(r->to, p)) != 0;) {
		if (r->parts[p].error.code == QUERY_OK)
			partition_set_add(&a->answered, p);
		for (struct rd rows = round_rows(r, p); step_read_row(&rows, row, 3);)
			ids.failed |= !add_doubt(a, p, row);
	}
	buf_puts(&ids, "[[0,0]");
	for (size_t i = 0; i < a->count; i++)
		buf_printf(&ids, ",[%" PRIu64 ",%" PRId64 "]", a->doubts[i].id.time_us,
			   (int64_t)a->doubts[i].id.random);
	buf_put_u8(&ids, ']');
	if (partition_set_has(a->answered, a->statement.partition))
		query_error_set(&a->error, QUERY_CONFLICT,
				"partition %u answers, so it cannot be abandoned; its transactions end automatically",
				a->statement.partition);
	else if (ids.failed)
		query_error_set(&a->error, QUERY_INTERNAL, "out of memory");
	if (a->error.code != QUERY_OK)
		respond(a);
	else
		round_start_sql(next_round(a, a->answered, on_outcomes), a->req->worker, OUTCOMES_SQL,
				&(struct query_param){.value = {QUERY_TEXT, .data = {(const char *)ids.data, ids.len}}},
				1);
	buf_fini(&ids);
}

static enum query_code check_partition(struct abandon *a)
{
	const struct catalog *catalog;
	unsigned partition;

	if (admin_sql_parse(a->req->query, &a->statement, &a->error) != QUERY_OK ||
	    group_catalog(a->req->worker->conn, &catalog, &a->error) != QUERY_OK)
		return a->error.code;
	partition = a->statement.partition;
	if (catalog == NULL || partition > PARTITIONS_MAX || !partition_set_has(catalog->members, partition))
		return query_error_set(&a->error, QUERY_NOT_FOUND, "the group has no partition %u", partition);
	a->catalog = catalog_ref(catalog);
	return QUERY_OK;
}

void abandon_partition(struct front_request *req)
{
	struct abandon *a = calloc(1, sizeof(*a));

	if (a == NULL) {
		front_request_fail(req, QUERY_INTERNAL, "out of memory");
		return;
	}
	a->req = req;
	if (check_partition(a) != QUERY_OK) {
		respond(a);
		return;
	}
	round_start_sql(next_round(a, a->catalog->members, on_prepared), req->worker, PREPARED_SQL,
			&(struct query_param){.value = {QUERY_INTEGER, .integer = a->statement.partition}}, 1);
}
