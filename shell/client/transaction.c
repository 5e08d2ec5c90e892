/* transaction.c - see transaction.h. */
#include "shell/client/transaction.h"

#include <errno.h>

#include "shell/client/reply.h"
#include "shell/client/resume.h"

#define CLOSE_TIMEOUT_MS 500
#define BREAKS_MAX       3 /* an answer also breaks off when its statement fails after many rows */

/* As it stands in the journal, followed by its SQL. */
struct step {
	enum step_kind kind;
	enum reply_end end; /* REPLY_OK or REPLY_REFUSED */
	struct resume_mark result;
	size_t len;
};

/* One request of a step. */
struct attempt {
	struct resume resume;
	bool ended; /* the transaction is over */
};

static void put_baton(struct buf *body, const struct transaction *t)
{
	buf_puts(body, "{\"baton\":");
	if (t->baton[0] != '\0')
		json_put_string(body, t->baton, strlen(t->baton));
	else
		buf_puts(body, "null");
}

static struct exchange pipeline(const struct transaction *t, const struct buf *body)
{
	return (struct exchange){
	    .url = t->client->target.urls[t->client->url_index], .path = "/v3/pipeline", .body = body};
}

/* Ends the transaction for a reason of the shell's own. */
static enum reply_end give_up(struct attempt *a, struct query_error *error, const char *why)
{
	a->ended = true;
	query_error_set(error, QUERY_CONFLICT, "%s", why);
	return REPLY_REFUSED;
}

/* REPLY_NOT_SENT also stands for an expired stream: the step was not executed. */
static enum reply_end send_step(struct transaction *t, const struct step *step, const char *sql, struct attempt *a,
				struct query_error *error)
{
	struct buf body = {0};
	struct exchange x = pipeline(t, &body);
	struct reply reply = {.sink = resume_begin(&a->resume)};
	enum reply_end end;
	char timeout[64];

	put_baton(&body, t);
	buf_printf(&body, ",\"requests\":[{\"type\":%s\"sql\":",
		   step->kind == STEP_SCRIPT ? "\"sequence\"," : "\"execute\",\"stmt\":{");
	json_put_string(&body, sql, step->len);
	buf_printf(&body, "%s},{\"type\":\"get_autocommit\"}]}", step->kind == STEP_SCRIPT ? "" : "}");
	snprintf(timeout, sizeof(timeout), "Grizzly-Timeout-Ms: %lu", t->client->timeout_ms);
	x.header = timeout;
	x.once = step->kind == STEP_COMMIT;
	x.probe_path = "/ready";
	end = body.failed ? give_up(a, error, "out of memory") : reply_fetch(&reply, &t->client->connection, &x, error);
	buf_fini(&body);
	snprintf(t->baton, sizeof(t->baton), "%s", reply.json.framer.is_complete ? reply.json.baton : "");
	if (reply.json.last_rowid != 0)
		t->client->last_rowid = reply.json.last_rowid;
	t->client->reached |= end == REPLY_OK;
	if (end == REPLY_REFUSED && (error->outcome_unknown || (step->kind == STEP_COMMIT && reply.may_be_from_proxy)))
		return REPLY_LOST;
	if (end == REPLY_REFUSED && (error->code == QUERY_STREAM_EXPIRED || reply_error_is_temporary(error)))
		return REPLY_NOT_SENT;
	a->ended = (end == REPLY_OK || end == REPLY_REFUSED) && (reply.json.autocommit || t->baton[0] == '\0');
	return end;
}

static bool is_answer(enum reply_end end)
{
	return end == REPLY_OK || end == REPLY_REFUSED;
}

static enum reply_end replay_step(struct transaction *t, const struct step *step, const char *sql,
				  struct attempt *outer, struct query_error *error)
{
	struct attempt a = {0};
	enum reply_end end = send_step(t, step, sql, &a, error);

	if (!is_answer(end))
		return end == REPLY_INTERRUPTED ? end : REPLY_NOT_SENT;
	if (end != step->end || a.ended || a.resume.current.checksum != step->result.checksum)
		return give_up(outer, error,
			       "the server ended the transaction (a failover, or it kept other writers waiting), and "
			       "its statements give other results now");
	return REPLY_OK;
}

/* Opens a stream and brings it to where the lost one was. */
static enum reply_end replay(struct transaction *t, struct attempt *a, struct query_error *error)
{
	enum reply_end end = REPLY_OK;
	struct buf sql = {0};
	struct step step;

	rewind(t->journal);
	while (end == REPLY_OK && fread(&step, sizeof(step), 1, t->journal) == 1) {
		if (buf_reserve(&sql, step.len) && fread(sql.data, 1, step.len, t->journal) == step.len)
			end = replay_step(t, &step, (const char *)sql.data, a, error);
		else
			end = give_up(a, error, "cannot read the transaction's journal");
	}
	buf_fini(&sql);
	return ferror(t->journal) ? give_up(a, error, "cannot read the transaction's journal") : end;
}

/* If this request fails, the server rolls back by its time limit. */
static void close_stream(struct transaction *t)
{
	struct buf body = {0};
	struct exchange x = pipeline(t, &body);

	put_baton(&body, t);
	buf_puts(&body, ",\"requests\":[{\"type\":\"close\"}]}");
	x.timeout_ms = CLOSE_TIMEOUT_MS;
	if (t->baton[0] != '\0' && !body.failed)
		exchange_run(&t->client->connection, &x);
	t->baton[0] = '\0';
	buf_fini(&body);
}

/* A new master cannot know the outcome of a COMMIT on a lost stream. A read finds the loss while a replay is safe. */
static enum reply_end check_stream(struct transaction *t, struct attempt *outer, struct query_error *error)
{
	static const char sql[] = "SELECT 1";
	const struct step step = {.kind = STEP_SCRIPT, .len = sizeof(sql) - 1};
	struct attempt a = {0};
	enum reply_end end = send_step(t, &step, sql, &a, error);

	outer->ended = end == REPLY_REFUSED;
	return end == REPLY_LOST ? REPLY_NOT_SENT : end;
}

static enum reply_end send_until_answered(struct transaction *t, const struct step *step, const char *sql,
					  struct attempt *a, struct query_error *error)
{
	struct retries retries = {0};
	unsigned breaks = 0;
	enum reply_end end;

	do {
		if (t->baton[0] == '\0')
			end = replay(t, a, error);
		else
			end = step->kind == STEP_COMMIT ? check_stream(t, a, error) : REPLY_OK;
		if (end == REPLY_OK) {
			end = send_step(t, step, sql, a, error);
			t->client->outcome_unknown =
			    step->kind == STEP_COMMIT && !is_answer(end) && end != REPLY_NOT_SENT;
		}
		if (a->resume.differs)
			return give_up(a, error,
				       "the connection broke, and the rows received before have changed since");
		if (end == REPLY_LOST && a->resume.current.calls > 0 && ++breaks == BREAKS_MAX)
			return give_up(
			    a, error,
			    "the answer broke off again and again; run the statement outside a transaction to see why");
		if (is_answer(end))
			return end;
		close_stream(t);
	} while (!interrupt_pending() && !t->client->outcome_unknown && client_prepare_retry(t->client, &retries));
	a->ended = t->client->outcome_unknown;
	return end;
}

static bool append_to_journal(FILE *journal, const struct step *step, const char *sql)
{
	return fseek(journal, 0, SEEK_END) == 0 && fwrite(step, sizeof(*step), 1, journal) == 1 &&
	       fwrite(sql, 1, step->len, journal) == step->len && fflush(journal) == 0;
}

enum shell_status transaction_run(struct transaction *t, enum step_kind kind, const char *sql, size_t len,
				  const struct result_sink *sink, struct query_error *error)
{
	struct attempt a = {.resume = {.receiver = *sink, .read_to_end = true}};
	struct step step = {.kind = kind, .len = len};
	bool is_first = t->journal == NULL, must_replay;

	t->client->outcome_unknown = false;
	t->client->request_id[0] = '\0';
	if (t->client->as_of != NULL) {
		query_error_set(error, QUERY_BAD_REQUEST, "an interactive transaction cannot read the past (--as-of)");
		return SHELL_FAILED;
	}
	if (is_first && (t->journal = tmpfile()) == NULL) {
		query_error_set(error, QUERY_INTERNAL, "cannot create a temporary file: %s", strerror(errno));
		return SHELL_FAILED;
	}
	step.end = send_until_answered(t, &step, sql, &a, error);
	step.result = a.resume.current;
	/* A refused COMMIT has changed nothing, and in a replay it could succeed. */
	must_replay = step.end == REPLY_OK || (step.end == REPLY_REFUSED && kind != STEP_COMMIT);
	if (must_replay && !a.ended && !append_to_journal(t->journal, &step, sql))
		step.end = give_up(&a, error, "cannot write the transaction's journal in /tmp");
	if (a.ended || (is_first && step.end != REPLY_OK))
		transaction_close(t);
	if (kind == STEP_COMMIT)
		t->client->lsn_outdated = true;
	if (is_answer(step.end))
		return step.end == REPLY_OK ? SHELL_OK : SHELL_FAILED;
	return interrupt_pending() ? SHELL_INTERRUPTED : SHELL_UNREACHABLE;
}

void transaction_close(struct transaction *t)
{
	if (t->journal == NULL)
		return;
	close_stream(t);
	fclose(t->journal);
	t->journal = NULL;
}
