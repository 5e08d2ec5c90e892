/*
 * ask.c - see ask.h.
 *
 * Invariant: a node is asked again only while nothing of its answer was handed out.
 */
#include "federation/remote/ask.h"

#include <assert.h>
#include <inttypes.h>
#include <sqlite3.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/api/activity.h"
#include "common/api/known_messages.h"
#include "common/base/clock.h"
#include "common/client/retry.h"
#include "federation/plan/ship_request.h"
#include "federation/remote/releases.h"

#define RETRY_MS       10 /* before a partition is asked again */
#define CANCEL_LOOK_US 20000
#define IN_ORDER_MS    20000 /* a node gives up on a reader that takes nothing for 30 s */
#define PIECE_BYTES    ((size_t)32 << 10)
#define BRIEF_WAIT_US  3000 /* A statement that waits no longer in all is not worth another thread. */
#define FAILOVER_MS    50   /* between the tries that wait for another cluster's failover */
#define BREAKS_MAX     4    /* The statement itself may be the reason why the responses break off. */

/* The request to one node. */
struct source {
	struct remote_ask *ask;
	struct partition_tries at; /* with partition 0, the node is no partition and only the address counts */
	struct remote_route route; /* with partition 0 */
	uint64_t retry_ms;         /* without a fetch: when the partition is asked again */
	struct remote_tally *tally;
	struct remote_fetch *fetch;
	struct rows_reader *reader;
	bool is_here; /* it has no fetch, and its reader has the whole answer */
	bool has_token;
	bool handed_out; /* an event was */
	bool under_way;
	unsigned tries;
	bool names_snapshot;
	uint32_t snapshot_tag; /* of the response */
	char name[FEDERATED_NAME_MAX];
};

struct remote_ask {
	TAILQ_ENTRY(remote_ask) link; /* of asker->under_way, while a source is under way */
	struct remote_taker taker;
	struct remote_asker *asker;
	struct remote_group group;
	bool reads_snapshot;             /* of the statement */
	const struct row_budget *budget; /* of remote_rows_use, or NULL */
	struct buf statements;
	size_t count, under_way; /* of sources */
	size_t current;          /* the only source whose reader may have bytes left to read */
	uint64_t started_ms;
	struct source sources[];
};

/* ---- the tally */

static struct remote_tally *find_tally(struct remote_asker *a, const char *address, unsigned partition)
{
	struct remote_tally *t;

	STAILQ_FOREACH(t, &a->tallies, link)
		if (t->partition == partition && (partition != 0 || strcmp(t->address, address) == 0))
			return t;
	t = calloc(1, sizeof(*t));
	if (t == NULL)
		return NULL;
	snprintf(t->address, sizeof(t->address), "%s", address);
	t->partition = partition;
	STAILQ_INSERT_TAIL(&a->tallies, t, link);
	return t;
}

bool remote_asker_mention(struct remote_asker *a, const char *address)
{
	return find_tally(a, address, 0) != NULL;
}

void remote_asker_count_step(struct remote_asker *a, const struct catalog *catalog, unsigned partition, uint64_t us)
{
	struct remote_tally *t = find_tally(a, "", partition);
	const char *addresses = catalog->partitions[partition].addresses;

	if (t == NULL)
		return;
	if (t->requests++ == 0)
		snprintf(t->address, sizeof(t->address), "%.*s", (int)strcspn(addresses, ","), addresses);
	t->us += us;
}

void remote_asker_init(struct remote_asker *a)
{
	STAILQ_INIT(&a->tallies);
	TAILQ_INIT(&a->under_way);
	pthread_mutex_init(&a->mutex, NULL);
	pthread_cond_init(&a->changed, NULL);
}

bool remote_asker_restart(struct remote_asker *a)
{
	const bool was_needed = a->must_restart;
	struct remote_tally *t;

	STAILQ_FOREACH(t, &a->tallies, link) {
		if (t->snapshot.needs_release)
			remote_releases_add(a->releases, (struct release_route){t->address, t->is_stale},
					    a->snapshot_id);
		snapshot_use_restart(&t->snapshot);
	}
	a->snapshot_id = 0;
	a->must_restart = false;
	return was_needed;
}

bool remote_asker_expects_no_more(const struct remote_asker *a)
{
	const struct remote_tally *t;

	STAILQ_FOREACH(t, &a->tallies, link)
		if (t->snapshot.mode == SNAPSHOT_SINGLE)
			return true;
	return false;
}

void remote_asker_fini(struct remote_asker *a)
{
	struct remote_tally *t;

	remote_asker_restart(a);
	pthread_cond_destroy(&a->changed);
	pthread_mutex_destroy(&a->mutex);
	while ((t = STAILQ_FIRST(&a->tallies)) != NULL) {
		STAILQ_REMOVE_HEAD(&a->tallies, link);
		free(t);
	}
}

void remote_tally_put(const struct remote_tally *t, const char *address, struct buf *out)
{
	buf_puts(out, "{\"node\":");
	json_put_string(out, address, strlen(address));
	buf_printf(out, ",\"requests\":%" PRIu64 ",\"rows\":%" PRIu64, t->requests, t->rows);
	buf_printf(out, ",\"bytes\":%" PRIu64 ",\"ms\":%.3f}", t->bytes, (double)t->us / 1000);
}

void remote_asker_put(const struct remote_asker *a, struct buf *out)
{
	const struct remote_tally *t;
	size_t count = 0;

	buf_puts(out, ",\"remote\":[");
	STAILQ_FOREACH(t, &a->tallies, link) {
		if (t->is_own)
			continue;
		buf_puts(out, count++ == 0 ? "" : ",");
		remote_tally_put(t, t->address, out);
	}
	buf_puts(out, "]");
}

/* ---- errors */

const char *remote_failure_text(enum db_err err)
{
	if (err == DB_UNAVAILABLE || err == DB_INVALID)
		return "that node cannot be reached";
	return err == DB_TIMEOUT ? "that node did not answer in time" : "the connection to that node broke";
}

const char *remote_token_text(bool has_token)
{
	return has_token ? "that node refused the token"
			 : "that node asks for a token, and cluster.json has none for it in remote.nodes";
}

const char *remote_without_address(const char *why, const char *address)
{
	size_t len = strlen(address);

	return strncmp(why, address, len) == 0 && strncmp(why + len, ": ", 2) == 0 ? why + len + 2 : why;
}

static enum query_code fail(struct source *s, struct query_error *error, enum query_code code, const char *what,
			    const char *why)
{
	why = remote_without_address(why, s->at.address); /* it is in the name */
	return query_error_set(error, code, "%s: %s%s%s", s->name, what, why[0] != '\0' ? ": " : "", why);
}

/* The request could not be sent, or its answer did not come whole. */
static enum query_code fail_transport(struct source *s, struct query_error *error, enum db_err err,
				      const struct errmsg *em)
{
	if (err == DB_NOMEM)
		return fail(s, error, QUERY_INTERNAL, "out of memory for its answer", "");
	return fail(s, error, QUERY_REMOTE_ERROR, remote_failure_text(err), em->text);
}

/* Whether a partition's error is one that a single cluster would give too, or one that makes the router try again. */
static bool is_about_request(const struct query_error *e)
{
	return e->code == QUERY_SQL_ERROR || e->code == QUERY_TOO_LARGE || e->code == QUERY_CONFLICT;
}

static void fail_refused(struct source *s, struct query_error *error, const struct query_error *theirs)
{
	char what[64];

	if (s->at.partition != 0 && is_about_request(theirs)) {
		query_error_set(error, theirs->code, "%s", theirs->message);
		error->reason = theirs->reason;
	} else if (s->at.partition != 0 && (theirs->code == QUERY_TIMEOUT || theirs->reason == QUERY_REASON_CUT_GONE)) {
		fail(s, error, theirs->code, theirs->message, "");
		error->reason = theirs->reason;
	} else if (theirs->code == QUERY_UNAUTHORIZED) {
		fail(s, error, QUERY_REMOTE_ERROR, remote_token_text(s->has_token), "");
	} else if (message_is(theirs->message, MESSAGE_NO_SUCH_MAIN_TABLE)) {
		fail(s, error, QUERY_REMOTE_ERROR, "that node has no such table", "");
	} else {
		snprintf(what, sizeof(what), "that node answered %s", query_code_name(theirs->code));
		fail(s, error, QUERY_REMOTE_ERROR, what, theirs->message);
	}
}

/* ---- the snapshot */

/* Sets the error, and has the statement restart if that may help. */
static enum query_code lose_snapshot(struct remote_asker *a, struct remote_tally *t, const char *name,
				     struct query_error *error)
{
	a->must_restart = a->must_restart || snapshot_use_loss(&t->snapshot);
	return query_error_set(error, QUERY_REMOTE_ERROR,
			       "%s: that node has not kept the statement's snapshot; send the statement again, and "
			       "make sure that all its requests reach one node",
			       name);
}

static void put_snapshot_header(struct source *s, char line[SNAPSHOT_HEADER_SIZE])
{
	const struct remote_asker *a = s->ask->asker;
	struct remote_tally *t = s->tally;
	struct snapshot_header header = {0};

	t->is_stale = a->request->consistency == QUERY_STALE;
	s->names_snapshot = s->ask->reads_snapshot && snapshot_use_is_named(&t->snapshot);
	if (s->names_snapshot) {
		header.id = a->snapshot_id;
		header.creates = t->snapshot.mode == SNAPSHOT_CREATING;
	}
	remote_releases_take(a->releases, (struct release_route){t->address, t->is_stale}, &header);
	snapshot_header_format(line, &header);
}

/* Before the first result of a response is handed out. */
static enum query_code check_snapshot(struct source *s, struct query_error *error)
{
	const struct remote_ask *ask = s->ask;
	const uint32_t tag = s->names_snapshot ? s->snapshot_tag : 0;

	if (!ask->reads_snapshot || snapshot_use_response(&s->tally->snapshot, tag))
		return QUERY_OK;
	return lose_snapshot(ask->asker, s->tally, s->name, error);
}

/* ---- asking */

void remote_put_statement(struct buf *out, const struct query_statement *s)
{
	buf_puts(out, out->len > 0 ? ",{" : "{");
	ship_put_statement(out, s);
	buf_put_u8(out, '}');
}

void remote_put_sql(struct buf *out, const char *format, ...)
{
	va_list ap;
	char *sql;

	va_start(ap, format);
	sql = sqlite3_vmprintf(format, ap);
	va_end(ap);
	out->failed |= sql == NULL;
	if (sql != NULL)
		remote_put_statement(out, &(struct query_statement){.sql = sql, .sql_len = strlen(sql)});
	sqlite3_free(sql);
}

static void put_body(struct buf *body, const struct source *s, uint64_t timeout_ms)
{
	const struct query_request *r = s->ask->asker->request;
	bool stale = s->at.partition == 0 && r->consistency == QUERY_STALE;

	if (s->at.partition != 0)
		s->ask->group.put_step(s->ask->group.arg, s->at.partition, body);
	buf_puts(body, "{\"statements\":[");
	buf_put(body, s->ask->statements.data, s->ask->statements.len);
	buf_printf(body, "],\"consistency\":\"%s\",\"timeout_ms\":%" PRIu64, stale ? "stale" : "linearizable",
		   timeout_ms);
	if (stale && r->max_lag_ms != UINT64_MAX)
		buf_printf(body, ",\"max_lag_ms\":%" PRIu64, r->max_lag_ms);
	buf_puts(body, "}");
}

/* The pool's thread. */
static void on_change(void *arg)
{
	struct remote_asker *a = arg;

	pthread_mutex_lock(&a->mutex);
	a->woken = true;
	pthread_cond_signal(&a->changed);
	pthread_mutex_unlock(&a->mutex);
}

static enum db_err start_fetch(struct source *s, const char *token, struct errmsg *em)
{
	struct remote_asker *a = s->ask->asker;
	struct remote_request request = {.address = s->at.partition != 0 ? s->at.address : s->route.address,
					 .route = s->at.partition != 0 ? NULL : &s->route,
					 .path = s->at.partition != 0 ? "/partition" : "/query",
					 .token = token,
					 .content_type = s->at.partition != 0 ? "application/octet-stream" : NULL,
					 .accept = ROWS_ACCEPT,
					 .role_max = s->at.partition != 0 ? NULL : "read", /* a step has its own */
					 .trace_id = a->request != NULL ? a->request->trace_id : NULL,
					 .hops = a->hops + 1,
					 .deadline_ms = a->deadline_ms,
					 .is_read = true,
					 .at_once = s->at.partition != 0,
					 .level = a->hops,
					 .notify = on_change,
					 .notify_arg = a};
	char activity[ACTIVITY_HEADER_SIZE], snapshot[SNAPSHOT_HEADER_SIZE];
	const char *const headers[] = {snapshot, NULL};
	struct buf body = {0};
	enum db_err err;

	if (s->at.partition != 0 && a->request != NULL)
		request.activity = activity_put_header(a->request->activity, true, activity);
	if (s->at.partition == 0) {
		put_snapshot_header(s, snapshot);
		request.headers = headers;
	}
	put_body(&body, s, remote_request_timeout_ms(a->deadline_ms, clock_mono_ms()));
	request.body = body.data;
	request.body_len = body.len;
	if (body.failed)
		err = errmsg_set(em, DB_NOMEM, "out of memory");
	else
		err = remote_fetch_start(&s->fetch, a->pool, &request, em);
	buf_fini(&body);
	return err;
}

static enum query_code start(struct source *s, struct query_error *error)
{
	char token[REMOTE_TOKEN_MAX];
	struct errmsg em = {0};
	enum db_err err;

	if (s->at.partition != 0) {
		err = remote_access_partition(s->ask->asker->access, &s->at, token, &em);
		memcpy(s->tally->address, s->at.address, sizeof(s->at.address));
	} else {
		err = remote_access_route(s->ask->asker->access, s->at.address, &s->route, token, &em);
	}
	if (err == DB_INVALID)
		return fail(s, error, QUERY_FORBIDDEN, "that node may not be asked", em.text);
	if (err != DB_OK)
		return fail(s, error, QUERY_REMOTE_ERROR,
			    err == DB_UNAVAILABLE ? "it was not asked" : "its token cannot be used", em.text);
	s->has_token = token[0] != '\0';
	s->tries++;
	s->tally->requests++;
	err = start_fetch(s, token, &em);
	explicit_bzero(token, sizeof(token));
	return err == DB_OK ? QUERY_OK : fail_transport(s, error, err, &em);
}

static enum query_code start_here(struct source *s, struct query_error *error)
{
	const struct remote_ask *ask = s->ask;
	struct buf body = {0}, answer = {0};
	struct errmsg em = {0};
	enum db_err err = DB_OK;

	buf_puts(&body, "{\"statements\":[");
	buf_put(&body, ask->statements.data, ask->statements.len);
	buf_puts(&body, "]}");
	s->is_here = !body.failed && ask->group.read_here(ask->group.arg, &body, &answer);
	if (s->is_here)
		err = rows_reader_create(&s->reader, 200, TYPED_ROWS_TYPE, NULL, &em);
	if (s->is_here && err == DB_OK)
		err = rows_reader_feed(s->reader, answer.data, answer.len);
	buf_fini(&body);
	buf_fini(&answer);
	if (!s->is_here)
		return start(s, error);
	if (err != DB_OK)
		return fail_transport(s, error, err, &em);
	rows_reader_finish(s->reader);
	return QUERY_OK;
}

static struct remote_ask *create_ask(struct remote_asker *a, size_t count, const struct buf *statements,
				     struct remote_taker taker)
{
	struct remote_ask *ask = calloc(1, sizeof(*ask) + count * sizeof(ask->sources[0]));

	if (ask == NULL)
		return NULL;
	ask->asker = a;
	ask->taker = taker;
	ask->count = count;
	ask->started_ms = clock_coarse_ms();
	buf_put(&ask->statements, statements->data, statements->len);
	ask->statements.failed |= statements->failed;
	return ask;
}

/* Sends the request to all sources, which have their names. Takes ask; NULL: there was no memory for it. */
static enum query_code start_all(struct remote_ask **out, struct remote_ask *ask, struct query_error *error)
{
	enum query_code code = QUERY_OK;
	struct source *own = NULL;

	*out = NULL;
	if (ask == NULL)
		return query_error_set(error, QUERY_INTERNAL, "out of memory");
	for (struct source *s = ask->sources; s < ask->sources + ask->count && code == QUERY_OK; s++) {
		s->ask = ask;
		s->tally = find_tally(ask->asker, s->at.address, s->at.partition);
		if (s->tally == NULL || ask->statements.failed) {
			code = query_error_set(error, QUERY_INTERNAL, "out of memory");
			break;
		}
		s->tally->is_own = s->at.partition != 0 && s->at.partition == ask->group.catalog->self;
		s->under_way = true;
		if (ask->under_way++ == 0)
			TAILQ_INSERT_TAIL(&ask->asker->under_way, ask, link);
		if (s->tally->under_way++ == 0)
			s->tally->since_us = clock_mono_us();
		if (s->tally->is_own && ask->group.read_here != NULL)
			own = s;
		else
			code = start(s, error);
	}
	if (code == QUERY_OK && own != NULL) /* The other partitions work meanwhile. */
		code = start_here(own, error);
	if (code == QUERY_OK)
		*out = ask;
	else
		remote_ask_free(ask);
	return code;
}

enum query_code remote_ask_start(struct remote_ask **out, struct remote_asker *a, const char *address, const char *name,
				 const struct buf *statements, struct remote_rows_use use, struct query_error *error)
{
	struct remote_ask *ask = create_ask(a, 1, statements, use.taker);

	if (ask != NULL) {
		ask->reads_snapshot = use.budget != NULL;
		ask->budget = use.budget;
		snprintf(ask->sources[0].at.address, sizeof(ask->sources[0].at.address), "%s", address);
		snprintf(ask->sources[0].name, sizeof(ask->sources[0].name), "%s", name);
	}
	return start_all(out, ask, error);
}

enum query_code remote_ask_rows(struct remote_ask **out, struct remote_asker *a, const char *address, const char *name,
				const struct buf *statements, struct remote_rows_use use, struct query_error *error)
{
	struct remote_tally *t = find_tally(a, address, 0);

	*out = NULL;
	if (t == NULL)
		return query_error_set(error, QUERY_INTERNAL, "out of memory");
	while (a->snapshot_id == 0) {
		sqlite3_randomness(sizeof(a->snapshot_id), &a->snapshot_id);
		a->row_memory = use.budget->memory_left;
	}
	if (!snapshot_use_request(&t->snapshot, use.is_single))
		return lose_snapshot(a, t, name, error);
	return remote_ask_start(out, a, address, name, statements, use, error);
}

enum query_code remote_ask_partitions(struct remote_ask **out, struct remote_asker *a, const struct remote_group *group,
				      struct partition_set partitions, const struct buf *statements,
				      struct remote_taker taker, struct query_error *error)
{
	struct remote_ask *ask = create_ask(a, partition_set_count(partitions), statements, taker);

	assert(partition_set_count(partitions) > 0);
	for (unsigned p = 0, i = 0; ask != NULL && (p = partition_set_next(partitions, p)) != 0; i++) {
		ask->group = *group;
		ask->sources[i].at =
		    (struct partition_tries){.partition = p, .addresses = group->catalog->partitions[p].addresses};
		snprintf(ask->sources[i].name, sizeof(ask->sources[i].name), "partition %u", p);
	}
	return start_all(out, ask, error);
}

static void end_source(struct source *s)
{
	if (!s->under_way)
		return;
	s->under_way = false;
	if (--s->ask->under_way == 0)
		TAILQ_REMOVE(&s->ask->asker->under_way, s->ask, link);
	remote_fetch_free(s->fetch);
	s->fetch = NULL;
	if (--s->tally->under_way == 0)
		s->tally->us += clock_mono_us() - s->tally->since_us;
}

void remote_ask_free(struct remote_ask *ask)
{
	if (ask == NULL)
		return;
	for (size_t i = 0; i < ask->count; i++) {
		end_source(&ask->sources[i]);
		rows_reader_free(ask->sources[i].reader);
	}
	buf_fini(&ask->statements);
	free(ask);
}

void remote_ask_count_row(struct remote_ask *ask)
{
	ask->sources[ask->current].tally->rows++;
}

const struct rows_reader *remote_ask_reader(const struct remote_ask *ask)
{
	return ask->sources[ask->current].reader;
}

uint32_t remote_ask_entry_id(const struct remote_ask *ask)
{
	return ask->sources[ask->current].route.entry_id;
}

unsigned remote_ask_partition(const struct remote_ask *ask)
{
	return ask->sources[ask->current].at.partition;
}

/* ---- the answer */

static bool may_try_again(struct source *s, enum db_err err)
{
	uint64_t now_ms = clock_mono_ms();
	struct failed_try try = {s->at.partition != 0 ? RETRY_PARTITION : RETRY_CLUSTER, err, .is_repeatable = true,
				 .tries = s->tries, .spare_addresses = s->route.spare_addresses};

	try.is_final = s->handed_out || now_ms >= s->ask->asker->deadline_ms || err == DB_TIMEOUT || err == DB_NOMEM;
	if (s->at.partition != 0 && (!try.is_final || err == DB_TIMEOUT)) /* The next request goes to another host. */
		try.may_recover =
		    partition_contacts_failed(remote_access_contacts(s->ask->asker->access), &s->at, now_ms);
	return retry_is_due(&try);
}

static void retry_after(struct source *s, uint64_t pause_ms)
{
	assert(!s->handed_out);
	remote_fetch_free(s->fetch);
	s->fetch = NULL;
	rows_reader_free(s->reader);
	s->reader = NULL;
	s->retry_ms = clock_mono_ms() + pause_ms;
}

/* Another cluster may have lost its master. If its response breaks off, the statement restarts, and its requests are
 * then repeated until the deadline. True: this one is. */
static bool follow_failover(struct source *s)
{
	struct remote_asker *a = s->ask->asker;

	if (s->at.partition != 0 || clock_mono_ms() + 2 * FAILOVER_MS >= a->deadline_ms)
		return false;
	if (s->handed_out) {
		a->must_restart |= ++s->tally->breaks <= BREAKS_MAX;
		return false;
	}
	if (s->tally->breaks == 0)
		return false;
	retry_after(s, FAILOVER_MS);
	return true;
}

/* The fetch broke. QUERY_OK: it is asked again. */
static enum query_code broken(struct source *s, enum db_err err, const struct errmsg *em, struct query_error *error)
{
	if (may_try_again(s, err)) {
		retry_after(s, RETRY_MS);
		return s->at.partition != 0 ? QUERY_OK : start(s, error);
	}
	if (err != DB_TIMEOUT && err != DB_NOMEM && follow_failover(s))
		return QUERY_OK;
	return fail_transport(s, error, err, em);
}

/* The node has responded with an error. True: it is asked again. */
static bool retries_refusal(struct source *s, const struct query_error *theirs)
{
	/* A node takes the requests that restarts have cancelled for impatient clients, and refuses reads early. */
	if (s->names_snapshot && theirs->code == QUERY_OVERLOADED && !s->handed_out && s->tries < RETRY_TRIES_MAX) {
		retry_after(s, FAILOVER_MS);
		return true;
	}
	/* A replica or a group reports the loss of a master so. */
	return (theirs->code == QUERY_NO_MASTER || theirs->code == QUERY_REMOTE_ERROR) && follow_failover(s);
}

/* The answer's head. DB_BUSY: it is not there. Any other error is the fetch's. */
static enum db_err take_head(struct source *s, struct errmsg *em, enum query_code *code, struct query_error *error)
{
	const char *content_type;
	char what[80];
	enum db_err err;
	int status;

	if (s->fetch == NULL) {
		if (clock_mono_ms() < s->retry_ms)
			return DB_BUSY;
		*code = start(s, error);
		return DB_OK;
	}
	err = remote_fetch_try_head(s->fetch, &status, &content_type, em);
	if (err != DB_OK)
		return err;
	if (s->at.partition != 0)
		partition_contacts_answered(remote_access_contacts(s->ask->asker->access), &s->at);
	if (s->at.partition != 0 && status == 401 &&
	    partition_contacts_refused(remote_access_contacts(s->ask->asker->access), &s->at)) {
		remote_fetch_free(s->fetch);
		s->fetch = NULL;
		return DB_OK;
	}
	s->snapshot_tag = snapshot_tag_parse(content_type);
	err = rows_reader_create(&s->reader, status, content_type, NULL, em);
	if (err == DB_OK || err == DB_NOMEM)
		return err;
	snprintf(what, sizeof(what), "the server there (HTTP %d) is not a Grizzly node", status);
	*code = fail(s, error, QUERY_REMOTE_ERROR, what, "");
	return DB_OK;
}

/* Feeds the reader. DB_BUSY: nothing has come. */
static enum db_err take_piece(struct source *s, struct errmsg *em)
{
	uint8_t piece[PIECE_BYTES];
	enum db_err err;
	size_t got;

	if (s->is_here)
		return DB_OK;
	err = remote_fetch_try_read(s->fetch, piece, sizeof(piece), &got, em);
	if (err != DB_OK)
		return err;
	s->tally->bytes += got;
	if (got == 0)
		rows_reader_finish(s->reader);
	else if (rows_reader_feed(s->reader, piece, got) != DB_OK)
		return DB_NOMEM;
	return DB_OK;
}

static size_t count_row_bytes(const struct remote_ask *ask)
{
	const size_t before = ask->asker->row_memory;

	return ask->budget != NULL && ask->budget->memory_left < before ? before - ask->budget->memory_left : 0;
}

/* Until something comes for any request, or a moment has passed. */
static void wait_a_moment(struct remote_asker *a, size_t row_bytes)
{
	const bool is_brief = a->waiter.set_waiting != NULL && a->waited_us < BRIEF_WAIT_US;
	const bool gives_way = a->waiter.set_waiting != NULL && !is_brief;
	const uint64_t began_us = clock_mono_us(), until_us = began_us + (is_brief ? BRIEF_WAIT_US : CANCEL_LOOK_US);

	if (gives_way)
		a->waiter.set_waiting(a->waiter.arg, true, row_bytes);
	pthread_mutex_lock(&a->mutex);
	while (!a->woken && clock_wait(&a->changed, &a->mutex, until_us))
		;
	a->woken = false;
	pthread_mutex_unlock(&a->mutex);
	if (gives_way)
		a->waiter.set_waiting(a->waiter.arg, false, row_bytes);
	a->waited_us += clock_mono_us() - began_us;
}

/* Has what came for the other requests taken. Returns what remote_taker.take() does. */
static int take_others(const struct remote_ask *waited_for)
{
	struct remote_ask *ask, *next;
	int taken = 0, now;

	for (ask = TAILQ_FIRST(&waited_for->asker->under_way); ask != NULL; ask = next) {
		next = TAILQ_NEXT(ask, link); /* this one may end */
		if (ask == waited_for || ask->taker.take == NULL)
			continue;
		now = ask->taker.take(ask->taker.arg);
		if (now < 0)
			return -1;
		taken |= now;
	}
	return taken;
}

/* Takes what has come for one source, which becomes the current one. False: nothing has come.
 *
 * The sources are read one after the other, so that rows have a fixed order. All routers use the same order, so they
 * cannot deadlock over the partitions' threads. In a long read, those with a full buffer take turns with the first, so
 * that none gives up. */
static bool take_any(struct remote_ask *ask, enum query_code *code, struct query_error *error)
{
	const bool is_long = clock_coarse_ms() >= ask->started_ms + IN_ORDER_MS;
	struct errmsg em = {0};
	size_t first = 0;

	while (first < ask->count && !ask->sources[first].under_way)
		first++;
	for (size_t i = 1; i <= ask->count; i++) {
		size_t at = (ask->current + i) % ask->count;
		struct source *s = &ask->sources[at];
		enum db_err err = DB_BUSY;

		if (at == first || (is_long && s->fetch != NULL && remote_fetch_is_paused(s->fetch)))
			err = s->reader == NULL ? take_head(s, &em, code, error) : take_piece(s, &em);
		if (err == DB_BUSY)
			continue;
		if (err != DB_OK)
			*code = broken(s, err, &em, error);
		ask->current = at;
		return true;
	}
	return false;
}

/* More of an answer: its head, or bytes. *busy: there is nothing, and wait was false. */
static enum query_code get_more(struct remote_ask *ask, bool wait, bool *busy, struct query_error *error)
{
	struct source *s = &ask->sources[ask->current];
	enum query_code code = QUERY_OK;
	int taken;

	while ((*busy = !take_any(ask, &code, error)) && wait) {
		taken = take_others(ask);
		if (taken < 0)
			return fail(s, error, QUERY_REMOTE_ERROR, "another request failed", "");
		if (ask->asker->cancelled != NULL && atomic_load(ask->asker->cancelled))
			return fail(s, error, QUERY_TIMEOUT, "the client has gone", "");
		if (taken == 0)
			wait_a_moment(ask->asker, count_row_bytes(ask));
	}
	return code;
}

static enum remote_event failed(struct remote_ask *ask)
{
	for (size_t i = 0; i < ask->count; i++)
		end_source(&ask->sources[i]);
	return REMOTE_FAILED;
}

enum remote_event remote_ask_next(struct remote_ask *ask, bool wait, struct query_error *error,
				  enum query_code *refused)
{
	struct query_error theirs = {.statement = -1};
	bool busy;

	for (;;) {
		struct source *s = &ask->sources[ask->current];

		switch (s->reader != NULL ? rows_reader_next(s->reader, &theirs) : ROWS_MORE) {
		case ROWS_DONE:
			end_source(s);
			if (ask->under_way == 0)
				return REMOTE_DONE;
			/* fall through */
		case ROWS_MORE:
			if (get_more(ask, wait, &busy, error) != QUERY_OK)
				return failed(ask);
			if (busy)
				return REMOTE_BUSY;
			break;
		case ROWS_RESULT:
			if (!s->handed_out && check_snapshot(s, error) != QUERY_OK)
				return failed(ask);
			s->handed_out = true;
			return REMOTE_RESULT;
		case ROWS_ROW:
			return REMOTE_ROW;
		case ROWS_REFUSED:
			if (s->names_snapshot && theirs.reason == QUERY_REASON_CUT_GONE && !s->handed_out)
				lose_snapshot(ask->asker, s->tally, s->name, error);
			else if (retries_refusal(s, &theirs))
				break;
			else
				fail_refused(s, error, &theirs);
			if (refused != NULL)
				*refused = theirs.code;
			return failed(ask);
		case ROWS_BROKEN:
			fail(s, error, theirs.code, theirs.message, "");
			return failed(ask);
		}
	}
}
