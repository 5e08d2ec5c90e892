/* stream.c - see stream.h. */
#include "shell/client/stream.h"

#include <stdlib.h>

#include "common/client/between_nodes.h"
#include "common/sql/splitter.h"
#include "engine/transaction/baton.h"
#include "shell/client/reply.h"
#include "shell/client/resume.h"

#define END_TIMEOUT_MS 1000 /* of a request that ends a transaction or the stream; the server's limits do that too */

static struct baton parse(const char *text)
{
	return baton_parse(text[0] != '\0' ? text : NULL);
}

bool shell_stream_has_transaction(const struct shell_stream *s)
{
	const struct baton baton = parse(s->baton);

	return baton_has_transaction(&baton);
}

static void take_baton(struct shell_stream *s, const char *text)
{
	const struct baton baton = parse(strcpy(s->baton, text));

	if (!baton_has_transaction(&baton))
		strcpy(s->idle_baton, s->baton);
	s->client->counters = baton.state.conn.counters;
	s->client->foreign_keys_off = baton.state.conn.switched[SWITCH_FOREIGN_KEYS];
}

/* ---- requests */

static void put_baton(struct buf *body, const struct shell_stream *s)
{
	buf_puts(body, "{\"baton\":");
	if (s->baton[0] != '\0')
		json_put_string(body, s->baton, strlen(s->baton));
	else
		buf_puts(body, "null");
}

/* Each statement is a step, which runs only if the one before has succeeded. */
static void put_batch(struct buf *body, const char *sql, const char *end)
{
	buf_puts(body, ",\"batch\":{\"steps\":[");
	for (size_t step = 0; (sql = sql_skip_blank(sql, end)) < end; step++) {
		const char *behind = sql_statement_end(sql, end);

		buf_puts(body, step == 0 ? "{" : ",{");
		if (step > 0)
			buf_printf(body, "\"condition\":{\"type\":\"ok\",\"step\":%zu},", step - 1);
		buf_puts(body, "\"stmt\":{\"sql\":");
		json_put_string(body, sql, (size_t)(behind - sql));
		buf_puts(body, "}}");
		sql = behind;
	}
	buf_puts(body, "]}}");
}

/* Makes the error's position in its step one in the whole text. */
static void locate(struct query_error *error, const char *sql, const char *end)
{
	const char *at = sql_skip_blank(sql, end);

	for (int step = 0; step < error->statement; step++)
		at = sql_skip_blank(sql_statement_end(at, end), end);
	if (error->position > 0)
		error->position += (unsigned)(at - sql);
}

/* An interrupted request leaves the old baton, so the proxy replays the transaction without it. That fails if the proxy
 * has sent the whole response, so the shell briefly reads on. */
static enum reply_end send_batch(struct shell_stream *s, const char *sql, size_t len, struct exchange x,
				 struct resume *results, struct query_error *error)
{
	struct reply reply = {.sink = resume_begin(results), .json.has_lines = true};
	enum reply_end end = REPLY_REFUSED;
	struct buf body = {0};
	char timeout[64];

	put_baton(&body, s);
	put_batch(&body, sql, sql + len);
	snprintf(timeout, sizeof(timeout), FORWARDED_TIMEOUT_HEADER ": %lu", s->client->timeout_ms);
	x.url = s->proxy.url;
	x.path = "/v3/cursor";
	x.body = &body;
	x.header = timeout;
	x.secret_header = s->proxy.secret_header;
	x.never_resends = true;
	if (body.failed)
		query_error_set_memory(error);
	else
		end = reply_fetch(&reply, &s->client->connection, &x, error);
	buf_fini(&body);
	if (reply.json.baton[0] != '\0' && (end != REPLY_INTERRUPTED || !shell_stream_has_transaction(s)))
		take_baton(s, reply.json.baton);
	if (reply.json.notice[0] != '\0')
		strcpy(s->client->notice, reply.json.notice);
	return end;
}

static bool send_own(struct shell_stream *s, const char *sql, struct exchange x)
{
	return send_batch(s, sql, strlen(sql), x, &(struct resume){0}, &(struct query_error){0}) == REPLY_OK;
}

/* ---- the end of a transaction */

void shell_stream_roll_back(struct shell_stream *s)
{
	if (shell_stream_has_transaction(s) &&
	    !send_own(s, "ROLLBACK", (struct exchange){.timeout_ms = END_TIMEOUT_MS, .ignores_interrupt = true}))
		take_baton(s, s->idle_baton);
}

/* The baton of an aborted transaction looks like that of an open one, and a long response begins with a baton that
 * cannot know its end. A further statement tells. */
static void settle(struct shell_stream *s, enum shell_status status)
{
	const struct baton baton = parse(s->baton);

	if (!baton_has_transaction(&baton) || (status == SHELL_OK && health_is_surely_lost(baton.state.health)))
		return;
	if (status == SHELL_UNREACHABLE || s->client->outcome_unknown ||
	    (!interrupt_pending() && !send_own(s, "SELECT 1", (struct exchange){0})))
		shell_stream_roll_back(s);
}

void shell_stream_fini(struct shell_stream *s)
{
	struct buf body = {0};

	put_baton(&body, s);
	buf_puts(&body, ",\"requests\":[{\"type\":\"close\"}]}");
	if (parse(s->baton).id != NULL && !body.failed)
		exchange_run(&s->client->connection, &(struct exchange){.url = s->proxy.url,
									.path = "/v3/pipeline",
									.body = &body,
									.secret_header = s->proxy.secret_header,
									.timeout_ms = END_TIMEOUT_MS,
									.ignores_interrupt = true});
	buf_fini(&body);
	own_proxy_stop(&s->proxy);
}

/* ---- statements */

/* The proxy would wait for a cluster that has never responded, but a wrong address should fail at once. */
static enum shell_status start_proxy(struct shell_stream *s, struct query_error *error)
{
	enum shell_status status = SHELL_OK;
	struct json *health = NULL;
	struct errmsg em = {0};

	if (!s->client->reached)
		status = client_get_json(s->client, "/health", &health, error);
	json_free(health);
	s->client->outcome_unknown = false;
	if (status != SHELL_OK || own_proxy_start(&s->proxy, &s->client->target, s->client->retry_ms, &em) == DB_OK)
		return status;
	query_error_set(error, QUERY_INTERNAL, "%s", em.text);
	return SHELL_FAILED;
}

static enum shell_status run_on_stream(struct shell_stream *s, const char *sql, size_t len, bool may_commit,
				       const struct result_sink *sink, struct query_error *error)
{
	/* The master ends a stream whose response is cut off, with its temporary tables. */
	const bool is_kept = shell_stream_has_transaction(s) || parse(s->baton).id != NULL;
	struct resume results = {.receiver = *sink,
				 .read_to_end =
				     may_commit || shell_stream_has_transaction(s) || (is_kept && s->outlasts_reader),
				 .is_unwanted = may_commit ? NULL : interrupt_pending};
	struct client *c = s->client;
	struct retries retries = {0};
	char cancel_key[32];
	const struct exchange x = {.cancel_key = may_commit ? cancel_key : NULL, .awaits_end = is_kept};
	enum reply_end end;

	c->notice[0] = '\0';
	snprintf(cancel_key, sizeof(cancel_key), "%08x%08x%08x", arc4random(), arc4random(), arc4random());
	do
		end = send_batch(s, sql, len, x, &results, error);
	while (end == REPLY_REFUSED && error->code == QUERY_OVERLOADED && !error->outcome_unknown &&
	       !shell_stream_has_transaction(s) && client_prepare_retry(c, &retries));
	c->lsn_outdated |= may_commit;
	c->outcome_unknown = end == REPLY_REFUSED ? error->outcome_unknown : may_commit && end != REPLY_OK;
	if (end == REPLY_OK)
		return SHELL_OK;
	if (interrupt_pending())
		return SHELL_INTERRUPTED;
	if (results.abandoned && end == REPLY_FOREIGN)
		query_error_set(error, QUERY_OK, "the result could not be written");
	if (error->code == QUERY_UNAUTHORIZED && c->target.token == NULL)
		query_error_set(error, QUERY_UNAUTHORIZED, CLIENT_NEEDS_TOKEN);
	locate(error, sql, sql + len);
	return reply_error_is_temporary(error) ? SHELL_UNREACHABLE : SHELL_FAILED;
}

/* /query knows neither the stream's temporary tables, nor the PRAGMAs that a read of pragma_foreign_keys shows. */
static bool fits_query(const struct client *c, const struct baton *baton, enum sql_kind kind)
{
	if (baton_has_transaction(baton))
		return false;
	if (c->as_of != NULL || sql_runs_alone(kind))
		return true;
	return kind == SQL_READ && baton->id == NULL && memchr(baton->state.conn.switched, 1, SWITCH_COUNT) == NULL;
}

enum shell_status shell_stream_run(struct shell_stream *s, const char *sql, size_t len, bool may_commit,
				   const struct result_sink *sink, struct query_error *error)
{
	const enum sql_kind kind = sql_main_kind_of(sql, sql + len);
	struct baton baton = parse(s->baton);
	enum shell_status status;

	s->has_lost_temporaries = false;
	if (s->client->as_of != NULL && (kind == SQL_BEGIN || kind == SQL_SAVEPOINT) && !may_commit) {
		query_error_set(error, QUERY_BAD_REQUEST, "an interactive transaction cannot read the past (--as-of)");
		return SHELL_FAILED;
	}
	if (fits_query(s->client, &baton, kind))
		return client_sql(s->client, sql, len, sink, error);
	if (s->proxy.url[0] == '\0' && (status = start_proxy(s, error)) != SHELL_OK)
		return status;
	status = run_on_stream(s, sql, len, may_commit, sink, error);
	settle(s, status);
	baton = parse(s->baton);
	s->has_lost_temporaries = status != SHELL_OK && baton.state.lacks_temporaries && !baton_has_transaction(&baton);
	if (s->has_lost_temporaries)
		baton_drop_stream(s->baton);
	return status;
}
