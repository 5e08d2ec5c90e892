/* client.c - see client.h. */
#include "shell/client/client.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/sql/splitter.h"
#include "common/sql/statement_kind.h"
#include "shell/client/reply.h"
#include "shell/client/resume.h"

#define TIMEOUT_MS     3600000
#define RETRY_MS       30000
#define PAUSE_FIRST_MS 10
#define PAUSE_MAX_MS   500

#define RECORD_MARGIN_MS 1000   /* for the delay of check_records() and of the retry that follows it */
#define RECORD_KEPT_MS   600000 /* whatever other records arrive (docs/develop/retries.md) */

const char *const client_consistency_names[] = {
    [QUERY_LINEARIZABLE] = "linearizable", [QUERY_SESSION] = "session", [QUERY_STALE] = "stale"};

/* A request through all its attempts. */
struct call {
	const char *path;
	const struct buf *body;
	FILE *file;
	bool file_written;   /* by the last attempt */
	bool once;           /* it must not be sent again after it may have been executed */
	uint64_t written_ms; /* when a write with a request_id was first sent; 0 for other requests */
	bool is_in_doubt;    /* the last attempt's error may be a proxy's */
	unsigned doubts;     /* the number of such attempts */
	struct resume resume;
	struct retries retries;
};

enum shell_status client_init(struct client *c, const struct target_options *options)
{
	*c = (struct client){.connection.target = &c->target, .timeout_ms = TIMEOUT_MS, .retry_ms = RETRY_MS};
	return target_find(&c->target, options);
}

void client_fini(struct client *c)
{
	http_blocking_fini(&c->connection.requests);
	http_blocking_fini(&c->connection.probes);
}

bool client_set_consistency(struct client *c, const char *name)
{
	for (enum query_consistency level = QUERY_LINEARIZABLE; level <= QUERY_STALE; level++) {
		if (strcmp(name, client_consistency_names[level]) == 0) {
			c->consistency = level;
			return true;
		}
	}
	return false;
}

static enum shell_status fail(struct query_error *error, enum query_code code, const char *message)
{
	query_error_set(error, code, "%s", message);
	return SHELL_FAILED;
}

/* ---- attempts */

static enum reply_end attempt(struct client *c, struct call *call, struct query_error *error)
{
	struct exchange x = {
	    .url = c->target.urls.at[c->url_index].text, .path = call->path, .body = call->body, .once = call->once};
	struct reply reply = {.sink = resume_begin(&call->resume), .file = call->file};
	uint64_t delivered = call->resume.delivered.calls;
	char counters[COUNTER_VALUES_HEADER_SIZE];
	enum reply_end end;

	x.header = counter_values_format_header(counters, &c->counters);
	x.never_resends = call->written_ms != 0;
	if (c->deadline_ms != 0)
		x.timeout_ms = MAX(1, (long)(c->deadline_ms - clock_mono_ms()));
	if (!call->once)
		x.probe_path = c->consistency == QUERY_LINEARIZABLE ? "/ready" : "/health";
	end = reply_fetch(&reply, &c->connection, &x, error);
	call->file_written = call->file != NULL && x.http_status == 200;
	c->reached |= end != REPLY_NOT_SENT && end != REPLY_FOREIGN;
	/* docs/develop/retries.md, "When the outcome is unknown". */
	c->outcome_unknown |= end == REPLY_REFUSED ? error->outcome_unknown : end != REPLY_OK && end != REPLY_NOT_SENT;
	c->outcome_unknown |= reply.may_be_from_proxy;
	call->is_in_doubt = reply.may_be_from_proxy;
	call->doubts += reply.may_be_from_proxy;
	strcpy(c->notice, reply.json.notice);
	c->lsn_outdated &= reply.lsn == 0 || c->consistency == QUERY_STALE;
	c->lsn = MAX(c->lsn, reply.lsn);
	if (call->resume.delivered.calls > delivered)
		call->retries.failures = 0;
	return end;
}

bool client_prepare_retry(struct client *c, struct retries *retries)
{
	size_t rounds;

	if (retries->failures++ == 0)
		retries->give_up_ms = clock_mono_ms() + c->retry_ms;
	c->url_index = (c->url_index + 1) % c->target.urls.count;
	if (c->deadline_ms != 0 && clock_mono_ms() >= c->deadline_ms)
		return false;
	if (retries->failures % c->target.urls.count != 0)
		return true;
	rounds = retries->failures / c->target.urls.count;
	return c->reached && clock_mono_ms() < retries->give_up_ms &&
	       interrupt_sleep(MIN(PAUSE_FIRST_MS * rounds * rounds, PAUSE_MAX_MS));
}

static bool empty_file(FILE *file)
{
	return fseeko(file, 0, SEEK_SET) == 0 && (fileno(file) < 0 || ftruncate(fileno(file), 0) == 0);
}

static bool note_row(void *has_row, const struct query_value *, size_t)
{
	*(bool *)has_row = true;
	return true;
}

/* Sets c->may_lack_record if the query returns a row, and frees the body. False: the cluster could not be asked. A
 * lasting error means that it does not have the table, or that the write will be refused too. */
static bool ask_about_records(struct client *c, struct buf *body)
{
	struct call call = {.path = "/query", .body = body};
	struct query_error error;
	enum reply_end end;

	call.resume.receiver = (struct result_sink){.row = note_row, .arg = &c->may_lack_record};
	end = body->failed ? REPLY_NOT_SENT : attempt(c, &call, &error);
	buf_fini(body);
	return end == REPLY_OK || (end == REPLY_REFUSED && !call.is_in_doubt && !reply_error_is_temporary(&error));
}

/* Asks whether the cluster has discarded all records that are older than the write. A group shows those of only one
 * partition, so there the write must be young enough for all of them. */
static bool check_records(struct client *c, const struct call *write)
{
	const uint64_t age_ms = clock_mono_ms() - write->written_ms + RECORD_MARGIN_MS;
	struct buf oldest = {0}, others = {0};

	buf_printf(&oldest,
		   "{\"sql\":\"SELECT 1 FROM (SELECT seq, time_ms FROM _grizzly_receipts ORDER BY seq LIMIT 1) "
		   "WHERE seq > 1 AND (julianday('now') - 2440587.5) * 86400000 - time_ms <= ?\","
		   "\"params\":[%" PRIu64 "]}",
		   age_ms);
	if (!ask_about_records(c, &oldest))
		return false;
	if (age_ms < RECORD_KEPT_MS)
		return true;
	buf_puts(&others, "{\"sql\":\"SELECT 1 FROM _grizzly_partitions LIMIT 1 OFFSET 1\"}");
	return ask_about_records(c, &others);
}

/* A retry gets the recorded result if the write has committed. There is only one, because the error may be the server's
 * own, and the write would then run into it each time. */
static bool retry_may_settle(const struct call *call)
{
	return call->written_ms != 0 && call->is_in_doubt && call->doubts == 1;
}

static enum shell_status run_call(struct client *c, struct call *call, struct query_error *error)
{
	const struct resume *resume = &call->resume;

	c->outcome_unknown = c->may_lack_record = false;
	do {
		enum reply_end end;

		if (call->file_written && !empty_file(call->file))
			return fail(error, QUERY_INTERNAL, "the connection broke, and the file cannot be written anew");
		if (c->outcome_unknown && call->written_ms != 0 && !check_records(c, call))
			continue;
		if (c->may_lack_record)
			return fail(error, QUERY_GONE,
				    "the response was lost, and the write is older than the idempotency records");
		end = attempt(c, call, error);
		if (end == REPLY_INTERRUPTED)
			return SHELL_INTERRUPTED;
		if (resume->abandoned)
			return fail(error, QUERY_OK, "the result could not be written");
		if (resume->differs || (end == REPLY_OK && resume->current.calls < resume->delivered.calls))
			return fail(error, QUERY_CONFLICT,
				    "the result is incomplete: the connection broke, and the rows received before have "
				    "changed since");
		if (end == REPLY_OK)
			return SHELL_OK;
		if (error->code == QUERY_UNAUTHORIZED && c->target.token == NULL)
			return fail(error, QUERY_UNAUTHORIZED, CLIENT_NEEDS_TOKEN);
		if (end == REPLY_REFUSED && !reply_error_is_temporary(error) && !retry_may_settle(call))
			return SHELL_FAILED;
		if (end == REPLY_REFUSED && call->once && error->outcome_unknown && error->code != QUERY_NO_QUORUM)
			return SHELL_FAILED; /* the master was reached, but a membership change has not ended */
	} while (!(call->once && c->outcome_unknown) && client_prepare_retry(c, &call->retries));
	return interrupt_pending() ? SHELL_INTERRUPTED : SHELL_UNREACHABLE;
}

/* ---- queries */

static void put_as_of(struct buf *body, const char *as_of)
{
	int64_t lsn;

	buf_puts(body, "\"as_of\":");
	if (json_parse_int(as_of, strlen(as_of), &lsn))
		json_put_int(body, lsn);
	else
		json_put_string(body, as_of, strlen(as_of));
	buf_put_u8(body, ',');
}

static enum shell_status client_query(struct client *c, const struct buf *members, enum repeat repeat,
				      const struct result_sink *sink, struct query_error *error)
{
	struct buf body = {0};
	struct call call = {.path = "/query", .body = &body, .once = repeat == REPEAT_NEVER, .resume.receiver = *sink};
	enum shell_status status;

	buf_printf(&body, "{\"timeout_ms\":%lu,\"consistency\":\"%s\",", c->timeout_ms,
		   client_consistency_names[c->lsn_outdated && c->consistency == QUERY_SESSION ? QUERY_LINEARIZABLE
											       : c->consistency]);
	if (c->consistency == QUERY_SESSION)
		buf_printf(&body, "\"min_lsn\":%" PRIu64 ",", c->lsn);
	if (c->as_of != NULL)
		put_as_of(&body, c->as_of);
	c->request_id[0] = '\0';
	call.written_ms = repeat == REPEAT_BY_ID ? clock_mono_ms() : 0;
	if (repeat == REPEAT_BY_ID || repeat == REPEAT_READ) {
		/* ids that ascend share their pages in the server's table */
		snprintf(c->request_id, sizeof(c->request_id), "%014" PRIx64 "-%08x%08x", clock_wall_us(), arc4random(),
			 arc4random());
		buf_printf(&body, "\"request_id\":\"%s\",", c->request_id);
	}
	buf_put(&body, members->data, members->len);
	buf_put_u8(&body, '}');
	status =
	    body.failed || members->failed ? fail(error, QUERY_INTERNAL, "out of memory") : run_call(c, &call, error);
	buf_fini(&body);
	return status;
}

static enum repeat repeat_of(const char *sql, const char *end)
{
	enum sql_kind kind = sql_kind_of(sql, end);

	if (kind == SQL_VACUUM || kind == SQL_FEED || kind == SQL_SHOW)
		return REPEAT_FREELY;
	if (kind == SQL_MEMBERSHIP)
		return REPEAT_NEVER;
	for (; (sql = sql_skip_blank(sql, end)) < end; sql = sql_statement_end(sql, end))
		if (sql_main_kind_of(sql, end) != SQL_READ)
			return REPEAT_BY_ID;
	return REPEAT_READ;
}

/* ---- other paths */

static enum shell_status download(struct client *c, const char *path, const struct buf *body, FILE *file,
				  struct query_error *error)
{
	struct call call = {.path = path, .body = body, .file = file};
	enum shell_status status = run_call(c, &call, error);

	return status == SHELL_OK && fflush(file) != 0 ? fail(error, QUERY_INTERNAL, strerror(errno)) : status;
}

enum shell_status client_download(struct client *c, const char *path, FILE *file, struct query_error *error)
{
	return download(c, path, NULL, file, error);
}

static enum shell_status fetch_json(struct client *c, const char *path, const struct buf *body, struct json **document,
				    struct query_error *error)
{
	char *text = NULL;
	size_t len = 0;
	FILE *file = open_memstream(&text, &len);
	enum shell_status status;

	*document = NULL;
	if (file == NULL)
		return fail(error, QUERY_INTERNAL, "out of memory");
	status = download(c, path, body, file, error);
	fclose(file);
	if (status == SHELL_OK && (*document = json_parse(text, len, NULL)) == NULL)
		status = fail(error, QUERY_REMOTE_ERROR, "the server's answer is not JSON");
	free(text);
	return status;
}

enum shell_status client_get_json(struct client *c, const char *path, struct json **document, struct query_error *error)
{
	return fetch_json(c, path, NULL, document, error);
}

/* ---- SQL text */

/* True: the last query has not committed, and never will. */
static bool revoke_last(struct client *c)
{
	struct json *answer = NULL;
	struct query_error error;
	struct buf body = {0};

	buf_printf(&body, "{\"request_id\":\"%s\"}", c->request_id);
	if (!body.failed)
		fetch_json(c, "/revoke", &body, &answer, &error);
	c->outcome_unknown = !json_string_is(answer, "state", "revoked");
	json_free(answer);
	buf_fini(&body);
	return !c->outcome_unknown;
}

enum shell_status client_query_large(struct client *c, const struct buf *members, enum repeat repeat,
				     const struct result_sink *sink, struct query_error *error)
{
	enum shell_status status = client_query(c, members, repeat, sink, error);

	if (status == SHELL_FAILED && error->reason == QUERY_REASON_REQUEST_ID &&
	    (!c->outcome_unknown || revoke_last(c)))
		status = client_query(c, members, REPEAT_NEVER, sink, error);
	return status;
}

enum shell_status client_sql(struct client *c, const char *sql, size_t len, const struct result_sink *sink,
			     struct query_error *error)
{
	struct buf members = {0};
	enum shell_status status;

	buf_puts(&members, "\"sql\":");
	json_put_string(&members, sql, len);
	status = client_query_large(c, &members, repeat_of(sql, sql + len), sink, error);
	buf_fini(&members);
	return status;
}
