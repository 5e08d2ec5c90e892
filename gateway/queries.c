/*
 * queries.c - SHOW QUERIES, SHOW and RESET STATEMENTS, and CANCEL QUERY (common/api/activity.h). They need only HTTP
 * workers.
 *
 * The node sends the statement to the other members with LOCAL_HEADER, and in a step to each other partition's master,
 * which asks its own members. A reply has REPLY_MAGIC, a cancel_result, and two blobs: rows, and the silent nodes.
 * Any other reply counts as none.
 */
#include <endian.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/base/clock.h"
#include "common/base/hex.h"
#include "common/base/memory.h"
#include "gateway/destinations.h"
#include "gateway/forward/front_fetch.h"
#include "gateway/hrana/streams.h"
#include "gateway/script_body.h"

#define REPLY_MAGIC   0x31515a47u
#define SHOW_MS       1000
#define CANCEL_MS     3000 /* for the cancelled request to end */
#define HOP_MS        500  /* is added to these for each node on the way */
#define STEP_DELAY_MS 20   /* see activities_cancel() */

/* The result of RESET STATEMENTS. A node of release 0.8.0 takes any other for silence. */
#define RESET_DONE CANCEL_ENDED

#define TRIM_BYTES (128 << 10) /* Merging takes 7 times the size of the rows, which each worker would keep. */

static const struct {
	enum query_code code;
	const char *message;
} outcomes[] = {
    [CANCEL_NOT_FOUND] = {QUERY_NOT_FOUND, "no running query has this id; SHOW QUERIES lists them"},
    [CANCEL_ENDED] = {QUERY_NOT_FOUND, "the query has ended meanwhile"},
    [CANCEL_PENDING] = {QUERY_TIMEOUT, "the query was told to stop, but has not ended yet; see SHOW QUERIES"},
    [CANCEL_UNDONE] = {QUERY_OK, "the query was cancelled, and its changes were undone"},
    [CANCEL_IN_DOUBT] = {QUERY_CONFLICT, "the query was stopped, but some of its writes may have been committed"},
    [CANCEL_OTHER_CLUSTER] = {QUERY_CONFLICT,
			      "the query was not cancelled: it writes in another cluster; cancel it there"},
    [CANCEL_COMMITTING] = {QUERY_CONFLICT, "the query was not cancelled: its write is already in the log, or in the "
					   "group commit that enters it next"},
    [CANCEL_FINISHED] = {QUERY_CONFLICT, "the query was not cancelled: it has finished, and any write is committed"},
};

struct inquiry {
	LIST_ENTRY(inquiry) listed; /* in the worker's list, while it waits for a cancelled request here */
	struct front_request *req;  /* NULL: it has its response, and the remaining replies are ignored */
	struct admin_statement statement;
	uint64_t id, began_ms;
	unsigned partition; /* this one; 0: there is no group */
	unsigned pending;
	enum cancel_result result, local_result;
	struct buf rows, silent; /* an unclosed JSON array; names, each after ", " */
	struct member_call {
		struct inquiry *inquiry;
		char node[16];
		int status;
		struct buf body;
	} calls[MEMBERS_MAX];
};

/* ---- the response */

static void reply_to_node(struct inquiry *q)
{
	struct buf body = {0};

	buf_put_u32le(&body, REPLY_MAGIC);
	buf_put_u8(&body, (uint8_t)q->result);
	buf_put_blob(&body, q->rows.data + 1, q->rows.len - 1);
	buf_put_blob(&body, q->silent.data, q->silent.len);
	if (q->req->step != NULL) {
		describe_reply(q->req, &(struct query_error){.statement = -1}, &body);
		buf_fini(&body);
		return;
	}
	http_reply(q->req->http, 200, "application/octet-stream", &body);
	front_request_free(q->req);
}

static void reply_to_cancel(struct inquiry *q, const char *warning)
{
	struct query_error outcome;

	if (q->result <= CANCEL_PENDING && warning[0] != '\0')
		query_error_set(&outcome, QUERY_REMOTE_ERROR, "the query may still be running: %s", warning);
	else
		query_error_set(&outcome, outcomes[q->result].code, "%s", outcomes[q->result].message);
	http_request_audit_action(q->req->http, "cancel query", q->statement.query_id,
				  outcome.code == QUERY_OK ? "ok" : outcome.message);
	if (outcome.code == QUERY_OK)
		show_message(q->req, outcome.message);
	else
		front_request_fail_with(q->req, &outcome);
}

static void reply_with_rows(struct inquiry *q, const char *select, const char *warning)
{
	q->rows.len -= q->rows.len > 1; /* the last comma */
	buf_puts(&q->rows, "]");
	show_rows(q->req, select, &q->rows, warning);
}

static void reply_to_reset(struct inquiry *q, const char *warning)
{
	http_request_audit_action(q->req->http, "reset statements", "", warning[0] == '\0' ? "ok" : warning);
	if (warning[0] == '\0')
		show_message(q->req, "the statement statistics were reset");
	else
		reply_with_rows(q, activity_rows_select_not_reset, warning);
}

static void respond(struct inquiry *q)
{
	char warning[ERRMSG_TEXT_MAX] = "";

	if (q->silent.len > 0)
		snprintf(warning, sizeof(warning), "no response from%.*s", (int)q->silent.len - 1, q->silent.data + 1);
	if (q->rows.failed || q->silent.failed) {
		front_request_fail(q->req, QUERY_INTERNAL, "out of memory");
	} else if (q->req->step != NULL || http_request_header(q->req->http, LOCAL_HEADER) != NULL) {
		reply_to_node(q);
	} else if (q->statement.kind == ADMIN_CANCEL_QUERY) {
		reply_to_cancel(q, warning);
	} else if (q->statement.kind == ADMIN_RESET_STATEMENTS) {
		reply_to_reset(q, warning);
	} else {
		reply_with_rows(q,
				q->statement.kind == ADMIN_SHOW_QUERIES ? activity_rows_select_queries
									: activity_rows_select_statements,
				warning);
	}
	q->req = NULL;
}

/* A cancel whose result is known does not wait for the other nodes. */
static void count_down(struct inquiry *q, enum cancel_result result)
{
	const bool is_large = q->rows.len > TRIM_BYTES;

	q->result = MAX(q->result, result);
	if ((--q->pending == 0 || q->result > CANCEL_PENDING) && q->req != NULL)
		respond(q);
	if (q->pending > 0)
		return;
	buf_fini(&q->rows);
	buf_fini(&q->silent);
	free(q);
	if (is_large)
		memory_trim();
}

/* ---- other nodes */

/* It also gets a row, because other protocols have no place for the warning. node: "" for a whole partition. */
static void add_silent(struct inquiry *q, unsigned partition, const char *node)
{
	char name[48];

	if (partition != 0)
		snprintf(name, sizeof(name), "partition %u%s%s", partition, node[0] != '\0' ? " " : "", node);
	else
		snprintf(name, sizeof(name), "%s", node);
	buf_printf(&q->silent, ", %s", name);
	if (q->statement.kind == ADMIN_SHOW_QUERIES)
		activity_rows_put_silent_node(&q->rows, (struct node_place){node, partition});
	else
		activity_rows_put_silent_form(&q->rows, name);
}

static void take_reply(struct inquiry *q, unsigned partition, const char *node, struct rd in)
{
	const uint32_t magic = rd_u32le(&in);
	const uint8_t result = rd_u8(&in);
	size_t rows_len = 0, silent_len = 0;
	const uint8_t *rows = rd_blob(&in, SIZE_MAX, &rows_len), *silent = rd_blob(&in, SIZE_MAX, &silent_len);

	if (in.bad || magic != REPLY_MAGIC || result > CANCEL_FINISHED) {
		add_silent(q, partition, node);
		count_down(q, CANCEL_NOT_FOUND);
		return;
	}
	buf_put(&q->rows, rows, rows_len);
	buf_put(&q->silent, silent, silent_len);
	count_down(q, result);
}

static void on_member(void *arg, enum db_err err, const struct errmsg *)
{
	const struct member_call *call = arg;
	struct buf body = call->body;

	take_reply(call->inquiry, call->inquiry->partition, call->node,
		   (struct rd){body.data, body.len, .bad = err != DB_OK || call->status != 200});
	buf_fini(&body);
}

static void on_partition(void *arg, unsigned partition, struct step_reply *reply)
{
	take_reply(arg, partition, "", (struct rd){.p = reply->answer, .left = reply->answer_len});
	step_reply_fini(reply);
}

static void ask_members(struct inquiry *q, const struct query_statement *s, uint64_t deadline_ms)
{
	const struct frontend_options *options = &q->req->worker->frontend->options;
	const char *const headers[] = {LOCAL_HEADER ": 1", NULL}, *bearer = http_request_bearer(q->req->http);
	const struct remote_request request = {.path = "/query",
					       .body = s->sql,
					       .body_len = s->sql_len,
					       .content_type = SCRIPT_TYPE,
					       .token = bearer != NULL ? bearer : q->req->query->token,
					       .headers = headers,
					       .deadline_ms = deadline_ms,
					       .is_forwarded = true,
					       .level = REMOTE_LEVEL_MAX};
	struct members members;

	if (options->role.read_members(options->role.roles, &members) != DB_OK)
		add_silent(q, q->partition, "any added replicas");
	for (unsigned seat = 0; seat < MEMBERS_MAX; seat++) {
		const struct members_entry *e = &members.entries[seat];
		struct member_call *call = &q->calls[seat];
		const struct http_call_handler handler = {.on_end = on_member,
							  .arg = call,
							  .status = &call->status,
							  .body = &call->body,
							  .body_max = SIZE_MAX};

		if (!members_present(e->state) || members_number(&members, seat) == options->node)
			continue;
		call->inquiry = q;
		snprintf(call->node, sizeof(call->node), "node%u", members_number(&members, seat));
		if (front_fetch_ask_member(q->req->worker, e, request, &handler, NULL) == DB_OK)
			q->pending++;
		else
			add_silent(q, q->partition, call->node);
	}
}

static void ask_others(struct inquiry *q, const struct query_statement *s, const struct catalog *catalog)
{
	const uint64_t deadline_ms =
	    q->began_ms + (q->statement.kind == ADMIN_CANCEL_QUERY ? CANCEL_MS : SHOW_MS) + HOP_MS;

	ask_members(q, s, deadline_ms);
	if (q->partition == 0 || q->req->step != NULL)
		return;
	for (unsigned p = 0; (p = partition_set_next(catalog->members, p)) != 0;) {
		if (p == catalog->self)
			continue;
		if (describe_ask_queries(q->req->worker, catalog, p, s, deadline_ms + HOP_MS, on_partition, q))
			q->pending++;
		else
			add_silent(q, p, "");
	}
}

/* ---- this node */

/* False: look again with the next tick. A transaction is in neither list for a moment when one of its requests begins
 * or ends, so a miss counts only if it repeats. */
static bool cancel_here(struct inquiry *q, struct front_worker *w, bool is_first)
{
	const enum cancel_result before = q->local_result;
	const uint64_t waited_ms = clock_mono_ms() - q->began_ms;
	enum cancel_result idle;

	q->local_result =
	    activities_cancel(w->frontend->activities, q->id, before == CANCEL_NOT_FOUND, waited_ms >= STEP_DELAY_MS);
	idle = streams_cancel(w->frontend->streams, q->id, w);
	if (idle != CANCEL_NOT_FOUND)
		q->local_result = idle;
	if (w->stopping || waited_ms >= CANCEL_MS ||
	    (q->local_result > CANCEL_PENDING && q->local_result != CANCEL_FINISHED))
		return true;
	return q->local_result != CANCEL_PENDING && q->local_result == before && !is_first;
}

void queries_look_after(struct front_worker *w)
{
	for (struct inquiry *q = LIST_FIRST(&w->cancels), *next; q != NULL; q = next) {
		next = LIST_NEXT(q, listed);
		if (cancel_here(q, w, false)) {
			LIST_REMOVE(q, listed);
			count_down(q, q->local_result);
		}
	}
}

static void answer_here(struct inquiry *q, struct front_worker *w)
{
	const struct node_place place = {w->frontend->options.node_id, q->partition};

	if (q->statement.kind == ADMIN_SHOW_QUERIES) {
		activities_put_queries(w->frontend->activities, place, &q->rows);
		streams_put_queries(w->frontend->streams, place, &q->rows);
	} else if (q->statement.kind == ADMIN_SHOW_STATEMENTS) {
		activities_put_statements(w->frontend->activities, &q->rows);
	} else if (q->statement.kind == ADMIN_RESET_STATEMENTS) {
		activities_reset_statements(w->frontend->activities);
		q->local_result = RESET_DONE;
	} else if (q->id != 0 && !cancel_here(q, w, true)) {
		LIST_INSERT_HEAD(&w->cancels, q, listed);
		front_worker_arm_tick(w);
		return;
	}
	count_down(q, q->local_result);
}

void queries_answer(struct front_request *req)
{
	struct query_statement s = req->step == NULL
				       ? req->query->statements[0]
				       : (struct query_statement){.sql = (const char *)req->step->admin_sql.p,
								  .sql_len = req->step->admin_sql.left};
	const struct catalog *catalog = frontend_get_catalog(req->http);
	struct query_error error = {QUERY_INTERNAL, -1, .message = "out of memory"};
	struct inquiry *q = calloc(1, sizeof(*q));

	if (q == NULL || admin_sql_parse(&(struct query_request){.statements = &s, .statement_count = 1}, &q->statement,
					 &error) != QUERY_OK) {
		free(q);
		front_request_fail_with(req, &error);
		return;
	}
	q->req = req;
	q->pending = 1;
	buf_puts(&q->rows, "[");
	q->began_ms = clock_mono_ms();
	q->partition = catalog != NULL && partition_set_has(catalog->members, catalog->self) ? catalog->self : 0;
	q->id = hex_parse((uint8_t *)&q->id, sizeof(q->id), q->statement.query_id) ? be64toh(q->id) : 0;
	if (http_request_header(req->http, LOCAL_HEADER) == NULL)
		ask_others(q, &s, catalog);
	answer_here(q, req->worker);
}
