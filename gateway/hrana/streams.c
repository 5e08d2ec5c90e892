/* streams.c - see streams.h. The mutex is never held while the role is asked for anything. */
#include "gateway/hrana/streams.h"

#include <assert.h>
#include <malloc.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/clock.h"
#include "common/base/memory.h"
#include "engine/transaction/guessed_lock.h"
#include "gateway/hrana/lost_locks.h"
#include "partition/entry_points.h"

#define BUCKETS    4096
#define TRIM_AFTER 256 /* streams swept */

LIST_HEAD(stream_chain, client_stream);
TAILQ_HEAD(stream_list, client_stream);

struct streams {
	const struct frontend_options *options;
	struct store_holds *holds;
	struct conn_pool *conns;
	struct claims *claims;
	struct lock_guesses guesses;
	atomic_uint_fast64_t last_number;
	atomic_size_t swept; /* since memory was given back */

	pthread_mutex_t mutex; /* guards what follows */
	struct stream_chain buckets[BUCKETS];
	struct stream_list idle;
	size_t count, idle_bytes;
	struct outcomes outcomes;
};

/* ---- the table; mutex held */

static struct client_stream *find(struct streams *t, uint64_t key, bool is_remnant)
{
	struct client_stream *s = LIST_FIRST(&t->buckets[key % BUCKETS]);

	while (s != NULL && (s->key != key || s->is_remnant != is_remnant))
		s = LIST_NEXT(s, chained);
	return s;
}

static void take_out(struct streams *t, struct client_stream *s)
{
	if (s->is_idle) {
		TAILQ_REMOVE(&t->idle, s, idle);
		t->options->gate->open -= stream_has_transaction(&s->stream.state);
		t->idle_bytes -= stream_bytes(&s->stream);
	}
	t->count--;
	s->is_idle = false;
	s->id[0] = '\0';
}

static void put_idle(struct streams *t, struct client_stream *s)
{
	s->is_idle = true;
	s->renewed_ms = s->idle_since_ms = clock_mono_ms();
	TAILQ_INSERT_TAIL(&t->idle, s, idle);
	t->options->gate->open += stream_has_transaction(&s->stream.state);
	t->idle_bytes += stream_bytes(&s->stream);
}

static bool has_room(const struct streams *t, size_t bytes)
{
	return t->count < t->options->config->query.streams_max &&
	       t->idle_bytes + bytes <= memory_get_limits()->held_bytes;
}

static void give_key(struct streams *t, struct client_stream *s, uint64_t key, uint64_t nonce)
{
	if (s->key != 0)
		LIST_REMOVE(s, chained);
	s->key = s->remnant_key = key;
	stream_id_format(s->id, key, nonce);
	LIST_INSERT_HEAD(&t->buckets[key % BUCKETS], s, chained);
	t->count++;
}

/* NULL: out of memory. The mutex may be held or not. */
static struct client_stream *create_stream(struct streams *t, const char *token, uint64_t term)
{
	size_t token_size = strlen(token) + 1;
	struct client_stream *s = malloc(sizeof(*s) + token_size);

	if (s == NULL)
		return NULL;
	*s = (struct client_stream){
	    .stream = {.holds = t->holds, .conns = t->conns, .guesses = &t->guesses, .number = ++t->last_number},
	    .term = term};
	s->stream.claimant.all = t->claims;
	memcpy(s->token, token, token_size);
	return s;
}

static void move_temporaries(struct client_stream *to, struct client_stream *from)
{
	to->stream.temporaries = from->stream.temporaries;
	from->stream.temporaries = (struct buf){0};
}

/* Without room for it, the client is told that its temporary objects are gone. */
static void leave_remnant(struct streams *t, struct client_stream *s)
{
	struct client_stream *remnant;

	if (s->stream.temporaries.len == 0 || s->stream.state.is_closed || s->remnant_key == 0 ||
	    !has_room(t, s->stream.temporaries.cap) || (remnant = create_stream(t, s->token, s->term)) == NULL)
		return;
	move_temporaries(remnant, s);
	remnant->is_remnant = true;
	remnant->is_complete =
	    s->stream.stored.count == 0 && !s->may_have_committed && !health_has_loss(s->stream.state.health);
	give_key(t, remnant, s->remnant_key, STREAM_NONCE_LOST);
	put_idle(t, remnant);
}

static void retire(struct streams *t, struct client_stream *s, bool is_cancelled)
{
	if (s->id[0] != '\0')
		take_out(t, s);
	if (s->key != 0 && !s->may_have_committed && !s->is_remnant)
		outcomes_add_rollback(&t->outcomes, s->key, is_cancelled);
	if (s->key != 0)
		LIST_REMOVE(s, chained);
	leave_remnant(t, s);
	s->key = s->remnant_key = 0;
}

/* ---- a stream */

static void inherit_temporaries(struct streams *t, struct client_stream *s)
{
	struct stream_state *state = &s->stream.state;
	struct client_stream *remnant;

	pthread_mutex_lock(&t->mutex);
	remnant = find(t, state->temporaries_key, true);
	if (remnant != NULL && remnant->term == s->term && auth_same_token(remnant->token, s->token)) {
		s->remnant_key = remnant->key;
		remnant->remnant_key = 0;
		retire(t, remnant, false);
		move_temporaries(s, remnant);
		state->lacks_temporaries = false;
		if (remnant->is_complete)
			state->health = health_next(state->health, ON_OBJECTS_FOUND).next;
	}
	pthread_mutex_unlock(&t->mutex);
	if (!state->lacks_temporaries)
		streams_close(t, remnant);
}

struct client_stream *streams_open(struct streams *t, const char *token, uint64_t term,
				   const struct stream_state *state)
{
	struct client_stream *s = create_stream(t, token, term);

	if (s == NULL)
		return NULL;
	s->stream.state = *state;
	if (state->lacks_temporaries && term != 0)
		inherit_temporaries(t, s);
	return s;
}

/* Mutex held. s: the stream with the baton's key, or NULL. */
static enum baton_status status_of(const struct client_stream *s, const struct baton *b, const char *token,
				   uint64_t term)
{
	if (s == NULL || !auth_same_token(s->token, token))
		return BATON_UNKNOWN;
	if (!s->is_idle)
		return BATON_IN_USE;
	return s->term == term && auth_same_token(s->id, b->id) ? BATON_CURRENT : BATON_OUTDATED;
}

enum baton_status streams_take(struct streams *t, const struct baton *b, const char *token, uint64_t term,
			       struct client_stream **out)
{
	enum baton_status status;
	struct client_stream *s;

	pthread_mutex_lock(&t->mutex);
	s = find(t, b->key, false);
	status = status_of(s, b, token, term);
	if (status == BATON_CURRENT) {
		take_out(t, s);
		s->may_have_committed = true;
		*out = s;
	}
	pthread_mutex_unlock(&t->mutex);
	return status;
}

bool streams_roll_back(struct streams *t, uint64_t key, const char *id)
{
	struct client_stream *s;
	bool is_found;

	pthread_mutex_lock(&t->mutex);
	s = find(t, key, false);
	is_found = s != NULL && s->is_idle && (id == NULL || auth_same_token(s->id, id));
	if (is_found)
		retire(t, s, false);
	pthread_mutex_unlock(&t->mutex);
	if (is_found)
		streams_close(t, s);
	return is_found;
}

/* Draws a number other than 0. */
static uint64_t draw(void)
{
	uint64_t number = 0;

	while (number == 0)
		arc4random_buf(&number, sizeof(number));
	return number;
}

bool streams_give_id(struct streams *t, struct client_stream *s, bool keeps_key)
{
	const uint64_t key = keeps_key ? s->key : draw(), nonce = draw();
	bool fits;

	assert(!keeps_key || key != 0);
	pthread_mutex_lock(&t->mutex);
	fits = has_room(t, stream_bytes(&s->stream));
	if (fits)
		give_key(t, s, key, nonce);
	pthread_mutex_unlock(&t->mutex);
	return fits;
}

bool streams_renew(struct streams *t, uint64_t key, const char *token, uint64_t term)
{
	struct client_stream *s;
	bool is_found;

	pthread_mutex_lock(&t->mutex);
	s = find(t, key, false);
	is_found = s != NULL && s->term == term && auth_same_token(s->token, token);
	if (is_found && (s->lease_ms != 0 || (s->is_idle && s->stream.state.txn == TXN_NONE)))
		s->renewed_ms = clock_mono_ms();
	pthread_mutex_unlock(&t->mutex);
	return is_found;
}

void streams_list_group_locks(struct streams *t, uint64_t key, struct buf *holders)
{
	const struct client_stream *s;

	pthread_mutex_lock(&t->mutex);
	if ((s = find(t, key, false)) != NULL && s->is_idle)
		stream_txn_list_locks(s->in_group, holders);
	pthread_mutex_unlock(&t->mutex);
}

void streams_keep(struct streams *t, struct client_stream *s, uint64_t lease_ms)
{
	stored_sql_free_closed(&s->stream.stored);
	pthread_mutex_lock(&t->mutex);
	s->may_have_committed = false; /* A request that has committed has changed the key. */
	s->lease_ms = s->stream.state.txn != TXN_NONE ? lease_ms : 0;
	put_idle(t, s);
	pthread_mutex_unlock(&t->mutex);
}

static void free_stream(struct client_stream *s)
{
	stream_fini(&s->stream);
	free(s->listing.sql);
	explicit_bzero(s->token, strlen(s->token));
	free(s);
}

void streams_close(struct streams *t, struct client_stream *s)
{
	const struct role_functions *role = &t->options->role;
	uint64_t holder = 0;

	if (s == NULL)
		return;
	if (s->key != 0 || s->remnant_key != 0) {
		pthread_mutex_lock(&t->mutex);
		retire(t, s, false);
		pthread_mutex_unlock(&t->mutex);
	}
	if (s->stream.state.txn == TXN_LOCK || s->stream.guess_state == GUESS_GRANTED)
		holder = s->stream.number;
	stream_txn_free(s->in_group, NULL);
	if (s->stream.claimant.may_be_replayed && s->term == role_view(role).term)
		claims_expect_replays(t->claims);
	s->stream.claimant.is_aborted = true;
	free_stream(s);
	lost_locks_record(t->claims, role);
	if (holder != 0) /* Only now, so that the next holder waits for the record of the loss. */
		role->abandon_lock(role->roles, holder);
}

void streams_add_response(struct streams *t, uint64_t key, uint64_t request_hash, const struct buf *response)
{
	pthread_mutex_lock(&t->mutex);
	outcomes_add_response(&t->outcomes, key, request_hash, response);
	pthread_mutex_unlock(&t->mutex);
}

enum outcome streams_find_outcome(struct streams *t, uint64_t key, uint64_t request_hash, struct buf *response)
{
	enum outcome outcome;

	pthread_mutex_lock(&t->mutex);
	outcome = outcomes_find(&t->outcomes, key, request_hash, response);
	pthread_mutex_unlock(&t->mutex);
	return outcome;
}

/* ---- SHOW QUERIES and CANCEL QUERY */

void streams_describe(struct client_stream *s, const struct activity *a, bool has_begun)
{
	if (has_begun) {
		s->listing.id = a->id;
		s->listing.began_us = a->started_us;
	}
	s->listing.attempt = a->attempt;
	s->listing.is_in_doubt =
	    health_is_aborted(s->stream.state.health) && (a->may_have_committed || s->listing.is_in_doubt);
	strcpy(s->listing.token, a->token);
	strcpy(s->listing.client_addr, a->client_addr);
	if (a->statement_count > 0 && a->statements[a->statement_count - 1].sql != NULL) {
		free(s->listing.sql);
		s->listing.sql = strndup(a->statements[a->statement_count - 1].sql, ACTIVITY_SQL_MAX);
	}
}

void streams_put_queries(struct streams *t, struct node_place place, struct buf *out)
{
	const struct client_stream *s;

	pthread_mutex_lock(&t->mutex);
	TAILQ_FOREACH(s, &t->idle, idle) {
		const char *sql = s->listing.sql != NULL ? s->listing.sql : "";
		struct activity a = {.id = s->listing.id,
				     .started_us = s->listing.began_us,
				     .statements = &(struct query_statement){.sql = sql, .sql_len = strlen(sql)},
				     .statement_count = 1,
				     .state = ACTIVITY_IDLE,
				     .attempt = s->listing.attempt};

		strcpy(a.token, s->listing.token);
		strcpy(a.client_addr, s->listing.client_addr);
		if (stream_has_transaction(&s->stream.state))
			activity_put_query(&a, place, out);
	}
	pthread_mutex_unlock(&t->mutex);
}

uint64_t streams_find_by_cancel_key(struct streams *t, uint64_t cancel_key)
{
	const struct client_stream *s;
	uint64_t query_id = 0;

	pthread_mutex_lock(&t->mutex);
	for (s = TAILQ_FIRST(&t->idle); s != NULL && query_id == 0; s = TAILQ_NEXT(s, idle))
		if (s->cancel_key == cancel_key && stream_has_transaction(&s->stream.state))
			query_id = s->listing.id;
	pthread_mutex_unlock(&t->mutex);
	return query_id;
}

enum cancel_result streams_cancel(struct streams *t, uint64_t query_id, struct front_worker *w)
{
	enum cancel_result result;
	struct client_stream *s;

	pthread_mutex_lock(&t->mutex);
	TAILQ_FOREACH(s, &t->idle, idle) {
		if (stream_has_transaction(&s->stream.state) && s->listing.id == query_id) {
			retire(t, s, true);
			break;
		}
	}
	pthread_mutex_unlock(&t->mutex);
	if (s == NULL)
		return CANCEL_NOT_FOUND;
	result = s->listing.is_in_doubt ? CANCEL_IN_DOUBT : CANCEL_UNDONE;
	stream_txn_free(s->in_group, w);
	s->in_group = NULL;
	streams_close(t, s);
	return result;
}

/* ---- all streams */

/* What a stream needs to stay. */
struct sweep {
	uint64_t term, keep_lsn, idle_max_ms;
};

/* Most streams have the same token, so the memo saves a cryptographic hash for each. */
static bool is_token_valid(struct auth *auth, struct auth_memo *memo, const char *token)
{
	char name[TOKEN_NAME_MAX + 1];

	return auth_remembered(auth, memo, token, strlen(token)) != AUTH_NONE ||
	       auth_check(auth, memo, token, strlen(token), true, name) == AUTH_OK;
}

/* Then not even a remnant stays. */
static bool has_expired(const struct client_stream *s, const struct sweep *sweep, uint64_t now_ms)
{
	return s->term < sweep->term || now_ms >= s->renewed_ms + sweep->idle_max_ms;
}

static bool is_over(struct streams *t, struct client_stream *s, const struct sweep *sweep, struct auth_memo *memo,
		    uint64_t now_ms)
{
	const struct store_hold *hold = &s->stream.snapshot;

	if (has_expired(s, sweep, now_ms) || (s->lease_ms != 0 && now_ms >= s->renewed_ms + s->lease_ms) ||
	    (hold->is_held && hold->snapshot.lsn < sweep->keep_lsn))
		return true;
	if (s->stream.state.txn == TXN_LOCK &&
	    claimant_has_expired(&s->stream.claimant, s->lease_ms != 0 ? now_ms : s->idle_since_ms,
				 s->stream.state.turn_ms, t->options->config->query.timeout_max_ms))
		return true;
	return (s->stream.state.txn == TXN_LOCK || s->stream.state.txn == TXN_GROUP ||
		claimant_has_locked(&s->stream.claimant)) &&
	       !is_token_valid(t->options->auth, memo, s->token);
}

static void sweep_list(struct streams *t, const struct sweep *sweep)
{
	struct stream_list over = TAILQ_HEAD_INITIALIZER(over);
	struct auth_memo memo = {0};
	struct client_stream *s, *next;
	uint64_t now_ms;

	pthread_mutex_lock(&t->mutex);
	now_ms = clock_mono_ms();
	for (s = TAILQ_FIRST(&t->idle); s != NULL; s = next) {
		next = TAILQ_NEXT(s, idle);
		guessed_lock_update(&s->stream);
		if (is_over(t, s, sweep, &memo, now_ms)) {
			if (has_expired(s, sweep, now_ms))
				s->remnant_key = 0;
			retire(t, s, false);
			TAILQ_INSERT_TAIL(&over, s, idle);
		}
	}
	pthread_mutex_unlock(&t->mutex);
	for (s = TAILQ_FIRST(&over); s != NULL; s = next) {
		next = TAILQ_NEXT(s, idle);
		streams_close(t, s);
		t->swept++;
	}
}

void streams_sweep(struct streams *t, uint64_t keep_lsn)
{
	struct sweep sweep = {.keep_lsn = keep_lsn, .idle_max_ms = t->options->config->query.stream_idle_ms};
	struct roles_view view;

	lost_locks_record(t->claims, &t->options->role);
	if (streams_count(t) == 0)
		return;
	view = role_view(&t->options->role);
	sweep.term = view.term;
	sweep_list(t, &sweep);
	if (t->swept >= TRIM_AFTER && t->swept >= streams_count(t)) {
		t->swept = 0;
		malloc_trim(0); /* small blocks do not go back to the system by themselves */
	}
}

size_t streams_count(struct streams *t)
{
	size_t count;

	pthread_mutex_lock(&t->mutex);
	count = t->count;
	pthread_mutex_unlock(&t->mutex);
	return count;
}

struct streams *streams_create(const struct frontend_options *options, struct conn_pool *conns, struct claims *claims)
{
	struct streams *t = calloc(1, sizeof(*t));

	if (t == NULL || (t->holds = store_holds_create(options->store)) == NULL) {
		free(t);
		return NULL;
	}
	t->options = options;
	t->conns = conns;
	t->claims = claims;
	pthread_mutex_init(&t->mutex, NULL);
	TAILQ_INIT(&t->idle);
	return t;
}

void streams_free(struct streams *t)
{
	const struct sweep all = {.term = UINT64_MAX};

	if (t == NULL)
		return;
	sweep_list(t, &all);
	store_holds_free(t->holds);
	pthread_mutex_destroy(&t->mutex);
	free(t);
}
