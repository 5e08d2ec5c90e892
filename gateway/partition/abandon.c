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
#include "common/base/clock.h"
#include "common/base/time_text.h"
#include "common/file/audit.h"
#include "common/query/group.h"
#include "gateway/destinations.h"
#include "gateway/partition/send.h"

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
	unsigned pending;
	void (*next)(struct abandon *a); /* after the pending replies */
	struct query_error error;
};

static struct step_sending sending_for(struct abandon *a, void (*done)(void *, unsigned, struct step_reply *))
{
	return (struct step_sending){.worker = a->req->worker,
				     .catalog = a->catalog,
				     .deadline_ms = a->req->deadline_ms,
				     .trace_id = a->req->query->trace_id,
				     .done = done,
				     .arg = a};
}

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
			   a->statement.partition, all_answered ? "" : ". Another partition does not answer either");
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
		show_rows(req, ROWS_SQL, &json);
	buf_fini(&json);
	catalog_unref(a->catalog);
	free(a->doubts);
	free(a);
}

/* ---- the three rounds */

/* A round counts itself as one more reply, so that it does not end before all its steps are sent. */
static void begin_round(struct abandon *a, unsigned steps, void (*next)(struct abandon *a))
{
	a->pending = steps + 1;
	a->next = next;
}

static void count_reply(struct abandon *a)
{
	if (--a->pending == 0)
		(a->error.code == QUERY_OK ? a->next : respond)(a);
}

static struct doubt *find_doubt(struct abandon *a, int64_t random)
{
	for (size_t i = 0; i < a->count; i++)
		if (a->doubts[i].id.random == (uint64_t)random)
			return &a->doubts[i];
	return NULL;
}

/* Takes the reply to `finish`, or to OUTCOMES_SQL. */
static void on_outcomes(void *arg, unsigned partition, struct step_reply *reply)
{
	struct abandon *a = arg;
	struct query_value row[2];
	struct doubt *d;
	struct rd in;

	(void)partition;
	if (reply->status == STEP_STATUS_FAILED)
		a->error = reply->error;
	step_reply_open_rows(reply, &in);
	while (step_read_row(&in, row, 2) && (d = find_doubt(a, row[0].integer)) != NULL) {
		d->has_outcome = true;
		d->stamp = (uint64_t)row[1].integer;
	}
	step_reply_fini(reply);
	count_reply(a);
}

static void finish_all(struct abandon *a)
{
	struct step_sending sending = sending_for(a, on_outcomes);

	begin_round(a, 0, respond);
	for (const struct doubt *d = a->doubts; d != NULL && d < a->doubts + a->count; d++) {
		sending.step =
		    &(struct step){STEP_KIND_FINISH, .id = d->id, .commits = d->stamp != 0, .stamp = d->stamp};
		for (sending.partition = 0;
		     (sending.partition = partition_set_next(d->prepared, sending.partition)) != 0;)
			a->pending += step_send(&sending, &a->error) == QUERY_OK;
	}
	count_reply(a);
}

static void ask_for_outcomes(struct abandon *a)
{
	struct buf ids = {0};

	buf_puts(&ids, "[[0,0]");
	for (size_t i = 0; i < a->count; i++)
		buf_printf(&ids, ",[%" PRIu64 ",%" PRId64 "]", a->doubts[i].id.time_us,
			   (int64_t)a->doubts[i].id.random);
	buf_put_u8(&ids, ']');
	begin_round(a, partition_set_count(a->answered), a->statement.is_confirmed ? finish_all : respond);
	step_send_sql(sending_for(a, on_outcomes), a->answered, OUTCOMES_SQL,
		      &(struct query_param){.value = {QUERY_TEXT, .data = {(const char *)ids.data, ids.len}}}, 1, 0);
	buf_fini(&ids);
	count_reply(a);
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

static void on_prepared(void *arg, unsigned partition, struct step_reply *reply)
{
	struct abandon *a = arg;
	struct query_value row[3];
	struct rd in;

	if (reply->status == STEP_STATUS_OK)
		partition_set_add(&a->answered, partition);
	if (reply->status == STEP_STATUS_OK && partition == a->statement.partition)
		query_error_set(&a->error, QUERY_CONFLICT,
				"partition %u answers, so its transactions end by themselves", partition);
	for (step_reply_open_rows(reply, &in); step_read_row(&in, row, 3);)
		if (!add_doubt(a, partition, row))
			query_error_set(&a->error, QUERY_INTERNAL, "out of memory");
	step_reply_fini(reply);
	count_reply(a);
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
	begin_round(a, partition_set_count(a->catalog->members), ask_for_outcomes);
	step_send_sql(sending_for(a, on_prepared), a->catalog->members, PREPARED_SQL,
		      &(struct query_param){.value = {QUERY_INTEGER, .integer = a->statement.partition}}, 1, 0);
	count_reply(a);
}
