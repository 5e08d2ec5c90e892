/*
 * keyed_commits.c - see keyed_commits.h: the product's key_decider.c, keys.c, step_rules.c and shares.c, with the
 * proxy's outcome.c as the client, in a model.
 *
 * group.c shows that a commit is atomic, so here `decide` is all of it. A request and its `decide` may be late by any
 * time, even beyond a failover of their router. Rows and records move between partitions, which join and leave.
 *
 * Invariants: (1) No transaction commits twice. (2) What a client is told is true, and stays true. (3) A client learns
 * the outcome unless a record has expired or no master responds in time. (4) Without faults, a transaction whose key
 * has a bucket writes a record only in the partition that has its rows.
 */
#include "tests/sim/keyed_commits.h"

#include <assert.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/base/planted.h"
#include "common/partition/catalog.h"
#include "common/partition/shares.h"
#include "engine/query/idempotency/keys.h"
#include "engine/transaction/key_decider.h"
#include "partition/participant/step_rules.h"
#include "proxy/rules/outcome.h"
#include "tests/sim/rng.h"

#define PARTS       7 /* that a group may ever have; they are numbered from 1 */
#define CLIENTS     10
#define KEYS        CLIENTS
#define MESSAGES    1024
#define TRIES_MAX   12 /* of a client */
#define FAULT_TICKS 1200
#define END_TICKS   40000

enum record { NO_RECORD, RECORD, TOMBSTONE };

struct part {
	enum record records[KEYS];
	unsigned horizon; /* the keys below it may have been discarded; a key's number is also its time */
	uint64_t version; /* of its catalog, which lags until `finish` has come */
	bool is_locked;   /* by a transaction that changes the catalog */
};

struct client {
	bool names_no_bucket, is_waiting, is_done;
	unsigned rows;           /* the bucket that its transaction writes */
	unsigned stream, router; /* the number of its last stream, and where that is */
	bool is_stream_open;
	unsigned suggested;
	struct outcome outcome;
	enum next_step next;
	struct failure failure;
	bool has_key;
	unsigned key, request, tries;
	struct partition_set asked, unanswered; /* by its revocation */
	bool has_found_record, has_met_horizon;
	unsigned commits;
	enum { TOLD_NOTHING, TOLD_COMMITTED, TOLD_UNDONE } told;
};

struct message {
	enum { REQUEST, DECIDE, TOMBSTONE_STEP, RESPONSE } kind;
	uint64_t due;
	unsigned client, request, stream, key, partition;
	char text[KEY_TEXT_SIZE]; /* of the key */
	unsigned bucket;          /* as the router has read it */
	uint64_t version;
	struct failure failure;
};

struct group {
	struct rng rng;
	bool tracing, has_faults, is_calm, has_expiry, has_failed;
	char *why;
	size_t why_size;
	uint64_t now;
	struct catalog catalog, former, next; /* the newest, the one before it, and that of the open change */
	enum { MOVER_IDLE, MOVER_LOCKING, MOVER_COPIED, MOVER_FINISHING } mover;
	unsigned source; /* of the open change; 0: no bucket moves */
	struct part parts[PARTS + 1];
	struct client clients[CLIENTS];
	unsigned client_count, key_count;
	struct message network[MESSAGES];
	size_t message_count;
};

static void PRINTF_LIKE(2, 3) fail(struct group *g, const char *format, ...)
{
	va_list args;

	va_start(args, format);
	if (!g->has_failed)
		vsnprintf(g->why, g->why_size, format, args);
	va_end(args);
	g->has_failed = true;
}

static void PRINTF_LIKE(2, 3) trace(const struct group *g, const char *format, ...)
{
	va_list args;

	if (!g->tracing)
		return;
	printf("%6" PRIu64 " ", g->now);
	va_start(args, format);
	vprintf(format, args);
	va_end(args);
	putchar('\n');
}

static bool fault(struct group *g, unsigned one_in)
{
	return g->has_faults && rng_once_in(&g->rng, one_in);
}

static const struct catalog *catalog_of(const struct group *g, unsigned p)
{
	return g->parts[p].version == g->catalog.version ? &g->catalog : &g->former;
}

static unsigned any_member(struct group *g)
{
	unsigned p = 1;

	for (uint64_t n = rng_below(&g->rng, partition_set_count(g->catalog.members)); n > 0; n--)
		p = partition_set_next(g->catalog.members, p);
	return p;
}

/* ---- the network */

static void post(struct group *g, struct message m)
{
	assert(g->message_count < MESSAGES);
	m.due = g->now + (fault(g, 4) ? rng_between(&g->rng, 20, 500) : 0);
	g->network[g->message_count++] = m;
}

static void respond_with(struct group *g, struct message m, struct failure failure)
{
	m.kind = RESPONSE;
	m.failure = fault(g, 4) ? (struct failure){.kind = FAILURE_BROKEN, .error.code = QUERY_NO_MASTER} : failure;
	post(g, m);
}

static void respond(struct group *g, const struct message *m, enum query_code code, bool is_unknown)
{
	respond_with(g, *m,
		     (struct failure){.kind = code == QUERY_OK ? NO_FAILURE : FAILURE_REPORTED,
				      .error = {.code = code, .outcome_unknown = is_unknown}});
}

/* The client gets no response, although its request may go on. */
static void break_connection(struct group *g, const struct message *m)
{
	respond_with(g, *m, (struct failure){.kind = FAILURE_BROKEN, .error.code = QUERY_NO_MASTER});
}

/* ---- a partition's records: engine/query/idempotency/receipts.c */

static bool is_discarded(const struct part *part, unsigned key)
{
	return key < part->horizon && part->records[key] == NO_RECORD;
}

static bool has_doubtful_tombstone(const struct part *part, unsigned key)
{
	return key < part->horizon && part->records[key] == TOMBSTONE;
}

static bool counts_as_expired(const struct part *part, unsigned key)
{
	return is_discarded(part, key) || (has_doubtful_tombstone(part, key) && !PLANTED(BUG_KEY_TRUSTS_OLD_TOMBSTONE));
}

static void expire_record(struct group *g, struct part *part)
{
	const unsigned key = (unsigned)rng_below(&g->rng, KEYS);

	if (part->records[key] == NO_RECORD)
		return;
	trace(g, "partition %td discards key %u", part - g->parts, key);
	part->records[key] = NO_RECORD;
	part->horizon = MAX(part->horizon, key + 1);
}

static void adopt_records(struct part *target, const struct part *source)
{
	for (unsigned key = 0; key < KEYS && !PLANTED(BUG_KEY_MOVE_OMITS_RECORDS); key++)
		if (source->records[key] == RECORD || target->records[key] == NO_RECORD)
			target->records[key] = source->records[key];
	if (!PLANTED(BUG_KEY_MOVE_OMITS_HORIZON))
		target->horizon = MAX(target->horizon, source->horizon);
}

/* ---- routers: gateway/hrana/hrana.c and partition/transaction/stream_key.c */

static void send_decide(struct group *g, struct message m, unsigned decider)
{
	m.kind = DECIDE;
	m.partition = decider;
	m.version = catalog_of(g, g->clients[m.client].router)->version;
	post(g, m);
}

static void commit_in_router(struct group *g, const struct message *m)
{
	send_decide(g, *m, key_decider(catalog_of(g, g->clients[m->client].router), m->bucket));
}

/* A missing record proves nothing, because a `decide` may be on its way. */
static void look_up(struct group *g, const struct message *m)
{
	const struct part *decider = &g->parts[key_decider(catalog_of(g, any_member(g)), m->bucket)];

	if (decider->records[m->key] == RECORD)
		respond(g, m, QUERY_OK, false);
	else
		respond(g, m, is_discarded(decider, m->key) ? QUERY_GONE : QUERY_STREAM_EXPIRED, true);
}

static void on_request(struct group *g, struct message *m)
{
	struct client *c = &g->clients[m->client];
	char uuid[KEY_UUID_LEN + 1], id[KEY_ID_SIZE];
	const bool is_valid = key_id_format(id, key_text_parse(m->text, uuid, &m->bucket), "token");

	assert(is_valid && key_id_time_ms(id) == m->key + 1);
	if (m->stream != c->stream || !c->is_stream_open) {
		look_up(g, m);
		return;
	}
	c->is_stream_open = false; /* A baton is valid once. */
	commit_in_router(g, m);
	if (fault(g, 4)) /* The router fails, but its `decide` goes on. */
		break_connection(g, m);
}

/* A router follows a new catalog only if the transaction's rows have stayed; else the client replays it. */
static void on_stale(struct group *g, const struct message *m)
{
	if (!partition_set_has(g->catalog.members, g->clients[m->client].router) || rng_once_in(&g->rng, 2))
		respond(g, m, QUERY_STREAM_EXPIRED, true);
	else if (PLANTED(BUG_KEY_KEEPS_DECIDER))
		send_decide(g, *m, m->partition);
	else
		commit_in_router(g, m);
}

/* ---- a decider: partition/participant/steps.c */

static void on_decide(struct group *g, const struct message *m)
{
	struct part *part = &g->parts[m->partition];
	struct client *c = &g->clients[m->client];
	const struct step step = {STEP_KIND_DECIDE, .id = {1, 1}, .may_wait = true};
	const struct step_facts facts = {.has_receipt = part->records[m->key] == RECORD,
					 .is_stale = part->version != m->version,
					 .is_locked = part->is_locked};
	const struct step_verdict v = step_judge(&step, &facts);

	if (counts_as_expired(part, m->key)) {
		respond(g, m, QUERY_GONE, true);
	} else if (part->records[m->key] == TOMBSTONE && !facts.is_stale) {
		respond(g, m, QUERY_BAD_REQUEST, false);
	} else if (v.waits) {
		post(g, *m);
	} else if (v.status == STEP_STATUS_STALE) {
		on_stale(g, m);
	} else {
		assert(v.status == (v.keeps ? STEP_STATUS_COMMITTED : STEP_STATUS_REPEATED));
		trace(g, "partition %u %s key %u of client %u", m->partition, v.keeps ? "commits" : "finds", m->key,
		      m->client);
		part->records[m->key] = RECORD;
		c->commits += v.keeps;
		if (g->is_calm && m->partition != (c->names_no_bucket ? 1 : g->catalog.owners[c->rows]))
			fail(g, "partition %u has decided for client %u", m->partition, m->client); /* (4) */
		respond(g, m, QUERY_OK, false);
	}
}

/* ---- clients: proxy/hrana_job.c */

/* A replay may generate other ids, and so write in another partition. */
static void run_statements(struct group *g, struct client *c)
{
	const struct catalog *catalog;

	c->router = any_member(g);
	c->stream++;
	c->is_stream_open = true;
	if (c->stream == 1 || rng_once_in(&g->rng, 2))
		c->rows = (unsigned)rng_below(&g->rng, PARTITION_BUCKETS);
	catalog = catalog_of(g, c->router);
	c->suggested = c->names_no_bucket ? 0 : key_bucket_for(catalog, catalog->owners[c->rows]);
}

static void add_client(struct group *g)
{
	struct client *c = &g->clients[g->client_count++];

	c->names_no_bucket = rng_once_in(&g->rng, 5);
	c->outcome.plan = (struct plan){
	    .key = KEY_OF_PROXY, .may_commit = true, .is_in_transaction = true, .is_known = true, .is_bound = true};
	run_statements(g, c);
}

static struct message next_request(struct group *g, struct client *c)
{
	c->is_waiting = true;
	return (struct message){
	    .client = (unsigned)(c - g->clients), .request = ++c->request, .stream = c->stream, .key = c->key};
}

static void send_commit(struct group *g, struct client *c)
{
	char uuid[KEY_UUID_LEN + 1];
	struct message m;

	if (!c->has_key)
		c->key = g->key_count++;
	assert(c->key < KEYS);
	c->has_key = true;
	outcome_choose_bucket(&c->outcome, c->suggested);
	m = next_request(g, c);
	snprintf(uuid, sizeof(uuid), "00000000-%04x-7000-8000-000000000000", (uint16_t)(c->key + 1));
	key_text_format(m.text, uuid, c->outcome.bucket);
	trace(g, "client %u commits stream %u with key %u: %s", m.client, m.stream, m.key, m.text);
	post(g, m);
	if (fault(g, 6)) /* A forwarding node sends it again. */
		post(g, m);
	if (fault(g, 6))
		break_connection(g, &m);
}

/* partition/transaction/revoke.c */
static void send_revocation(struct group *g, struct client *c)
{
	struct message m = next_request(g, c);

	m.kind = TOMBSTONE_STEP;
	c->router = any_member(g);
	c->asked = c->unanswered = catalog_of(g, c->router)->members;
	c->has_found_record = c->has_met_horizon = false;
	while ((m.partition = partition_set_next(c->asked, m.partition)) != 0)
		post(g, m);
}

static void on_tombstone_step(struct group *g, const struct message *m)
{
	struct part *part = &g->parts[m->partition];
	struct client *c = &g->clients[m->client];
	enum revocation state = REVOCATION_REVOKED;

	c->has_found_record |= part->records[m->key] == RECORD;
	if (counts_as_expired(part, m->key))
		c->has_met_horizon = true;
	else if (part->records[m->key] == NO_RECORD)
		part->records[m->key] = TOMBSTONE;
	partition_set_remove(&c->unanswered, m->partition);
	if (partition_set_count(c->unanswered) > 0)
		return;
	c->is_waiting = false;
	if (c->has_found_record)
		state = REVOCATION_COMMITTED;
	else if (c->has_met_horizon)
		state = REVOCATION_UNKNOWN;
	else if (!partition_set_has(g->catalog.members, c->router) ||
		 partition_set_count(partition_set_union(c->asked, catalog_of(g, c->router)->members)) >
		     partition_set_count(c->asked))
		return; /* It begins again. */
	trace(g, "the revocation of key %u ends in state %d", m->key, state);
	c->next = outcome_after_revocation(&c->outcome, state, true);
}

static void on_response(struct group *g, const struct message *m)
{
	struct client *c = &g->clients[m->client];
	const struct attempt attempt = {.failure = &c->failure, .can_replay = true, .key_age_ms = UINT64_MAX};

	if (!c->is_waiting || m->request != c->request)
		return;
	trace(g, "client %u gets failure %d with code %d", m->client, m->failure.kind, m->failure.error.code);
	c->is_waiting = false;
	c->failure = m->failure;
	c->next = outcome_after_attempt(&c->outcome, &attempt);
	if (c->next < NEXT_REVOKE && (++c->tries >= TRIES_MAX || c->failure.error.code == QUERY_GONE))
		c->next = outcome_give_up(&c->outcome, &c->failure);
}

static void tell(struct group *g, struct client *c)
{
	c->is_done = true;
	if (!c->outcome.is_in_doubt)
		c->told = c->failure.kind == NO_FAILURE ? TOLD_COMMITTED : TOLD_UNDONE;
	else if (!g->has_expiry && c->tries < TRIES_MAX && !failure_is_failover(&c->failure))
		fail(g, "client %td does not learn its outcome", c - g->clients); /* (3) */
	trace(g, "client %td is told %d", c - g->clients, c->told);
}

/* A replay fails if a result differs, above all if the transaction has committed. */
static void replay(struct group *g, struct client *c)
{
	if (rng_once_in(&g->rng, 4)) {
		c->next = outcome_give_up(&c->outcome, &c->failure);
		return;
	}
	run_statements(g, c);
	send_commit(g, c);
}

static void go_on(struct group *g, struct client *c)
{
	c->has_key &= c->next != NEXT_SEND_NEW_KEY;
	switch (c->next) {
	case NEXT_SEND:
	case NEXT_SEND_NEW_KEY:
		send_commit(g, c);
		break;
	case NEXT_REPLAY:
	case NEXT_REPLAY_IF_MOVED:
		replay(g, c);
		break;
	case NEXT_REVOKE:
		send_revocation(g, c);
		break;
	case NEXT_RESPOND:
		tell(g, c);
		break;
	}
}

/* ---- changes of the catalog: partition/rebalance/membership.c and move.c */

static void hand_over(struct group *g, struct catalog *next)
{
	g->source = 0;
	for (unsigned bucket = 0; bucket < PARTITION_BUCKETS; bucket++) {
		if (g->source == 0 && next->owners[bucket] != next->targets[bucket])
			g->source = next->owners[bucket];
		if (next->owners[bucket] == g->source)
			next->owners[bucket] = next->targets[bucket];
	}
}

/* A new partition may get the number of a removed one. The product never does that, but the rule must not need it. */
static void add_partition(struct group *g, struct catalog *next)
{
	unsigned p = (unsigned)rng_between(&g->rng, 2, PARTS);

	for (size_t i = 0; i < g->message_count; i++) /* A message for the old cluster has that one's id. */
		if (g->network[i].partition == p)
			return;
	for (const struct client *c = g->clients; c < g->clients + g->client_count; c++)
		if (c->next == NEXT_REVOKE && partition_set_has(c->asked, p)) /* It compares only numbers. */
			return;
	if (!partition_set_has(next->members, p))
		g->parts[p] = (struct part){.version = g->catalog.version};
	partition_set_add(&next->members, p);
}

static void remove_partition(struct catalog *next, unsigned p)
{
	struct partition_set staying = next->members;

	partition_set_remove(&staying, p);
	if (shares_count(next->owners, p) == 0)
		next->members = staying;
	else
		shares_equalize(next->targets, staying);
}

static void begin_change(struct group *g)
{
	struct catalog *next = &g->next;
	const unsigned p = any_member(g), dice = (unsigned)rng_below(&g->rng, 4);

	*next = g->catalog;
	next->version++;
	if (fault(g, 8)) /* STOP REBALANCE */
		memcpy(next->targets, next->owners, sizeof(next->targets));
	hand_over(g, next);
	if (g->source == 0 && dice == 0)
		add_partition(g, next);
	else if (g->source == 0 && dice == 1)
		shares_equalize(next->targets, next->members);
	else if (g->source == 0 && p != 1)
		remove_partition(next, p);
	g->mover = MOVER_LOCKING;
}

static void send_last_slice(struct group *g)
{
	struct partition_set targets = {0};

	for (unsigned bucket = 0; bucket < PARTITION_BUCKETS; bucket++)
		if (g->next.owners[bucket] != g->catalog.owners[bucket])
			partition_set_add(&targets, g->next.owners[bucket]);
	for (unsigned p = 0; (p = partition_set_next(targets, p)) != 0;)
		adopt_records(&g->parts[p], &g->parts[g->source]);
}

static void finish_change(const struct group *g, struct part *part)
{
	part->is_locked = false;
	part->version = g->catalog.version;
}

/* The mover locks and unlocks the partitions one by one. */
static void move_on(struct group *g)
{
	unsigned p = 1;

	while (p <= PARTS && g->parts[p].is_locked == (g->mover == MOVER_LOCKING))
		p++;
	if (g->mover == MOVER_IDLE && g->has_faults) {
		begin_change(g);
	} else if (g->mover == MOVER_LOCKING && p <= PARTS) {
		g->parts[p].is_locked = true;
	} else if (g->mover == MOVER_LOCKING) {
		send_last_slice(g);
		g->mover = MOVER_COPIED;
	} else if (g->mover == MOVER_COPIED) {
		g->former = g->catalog;
		g->catalog = g->next;
		g->mover = MOVER_FINISHING;
		trace(g, "version %" PRIu64 " has the members %#" PRIx64 ", and buckets of partition %u have moved",
		      g->catalog.version, g->catalog.members.bits[0], g->source);
	} else if (g->mover == MOVER_FINISHING) {
		g->mover = MOVER_IDLE;
		for (p = 1; p <= PARTS; p++) {
			if (g->parts[p].is_locked && rng_once_in(&g->rng, 2))
				g->mover = MOVER_FINISHING;
			else
				finish_change(g, &g->parts[p]);
		}
	}
}

/* ---- a schedule */

static void fail_over(struct group *g, unsigned p)
{
	trace(g, "partition %u fails over", p);
	for (struct client *c = g->clients; c < g->clients + g->client_count; c++)
		c->is_stream_open &= c->router != p;
}

static void deliver(struct group *g)
{
	const size_t at = rng_below(&g->rng, g->message_count);
	struct message m = g->network[at];

	if (m.due > g->now)
		return;
	g->network[at] = g->network[--g->message_count];
	if (m.kind == REQUEST)
		on_request(g, &m);
	else if (m.kind == DECIDE)
		on_decide(g, &m);
	else if (m.kind == TOMBSTONE_STEP)
		on_tombstone_step(g, &m);
	else
		on_response(g, &m);
}

static void tick(struct group *g)
{
	const unsigned dice = (unsigned)rng_below(&g->rng, 1000);
	struct client *c = &g->clients[rng_below(&g->rng, CLIENTS)];

	if (dice < 20 && g->client_count < CLIENTS)
		add_client(g);
	else if (dice >= 20 && dice < 250)
		move_on(g);
	else if (dice >= 250 && dice < 265 && g->has_faults)
		fail_over(g, any_member(g));
	else if (dice >= 265 && dice < 330 && g->has_faults && g->has_expiry)
		expire_record(g, &g->parts[any_member(g)]);
	else if (dice >= 330 && dice < 600 && c < g->clients + g->client_count && !c->is_waiting && !c->is_done)
		go_on(g, c);
	else if (g->message_count > 0)
		deliver(g);
}

static bool is_quiet(const struct group *g)
{
	bool quiet = g->message_count == 0;

	for (const struct client *c = g->clients; c < g->clients + CLIENTS; c++)
		quiet &= c->is_done;
	return quiet;
}

static void check_clients(struct group *g)
{
	for (const struct client *c = g->clients; c < g->clients + g->client_count; c++) {
		if (c->commits > 1)
			fail(g, "the transaction of client %td has committed twice", c - g->clients); /* (1) */
		else if (c->told != TOLD_NOTHING && c->commits != (c->told == TOLD_COMMITTED))
			fail(g, "client %td was told the wrong outcome", c - g->clients); /* (2) */
	}
}

static void found_group(struct group *g)
{
	g->catalog.version = 1;
	for (uint64_t p = rng_between(&g->rng, 2, 4); p > 0; p--)
		partition_set_add(&g->catalog.members, (unsigned)p);
	memset(g->catalog.owners, 1, sizeof(g->catalog.owners));
	shares_equalize(g->catalog.owners, g->catalog.members);
	memcpy(g->catalog.targets, g->catalog.owners, sizeof(g->catalog.targets));
	for (unsigned p = 1; p <= PARTS; p++)
		g->parts[p] = (struct part){.version = 1};
}

bool keyed_commits_run(uint64_t seed, bool tracing, char *why, size_t why_size)
{
	struct group *g = calloc(1, sizeof(*g));
	bool kept;

	assert(g != NULL);
	g->rng.state = seed;
	g->tracing = tracing;
	g->why = why;
	g->why_size = why_size;
	g->is_calm = rng_once_in(&g->rng, 10);
	g->has_faults = !g->is_calm;
	g->has_expiry = fault(g, 3);
	found_group(g);
	for (; !g->has_failed && !is_quiet(g); g->now++) {
		g->has_faults &= g->now < FAULT_TICKS;
		tick(g);
		if (g->now == END_TICKS)
			fail(g, "a client waits for ever");
	}
	check_clients(g);
	kept = !g->has_failed;
	free(g);
	return kept;
}
