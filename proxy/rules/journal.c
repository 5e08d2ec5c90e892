/* journal.c - see journal.h. */
#include "proxy/rules/journal.h"

#include <assert.h>
#include <stdlib.h>

#include "common/auth/auth.h"
#include "common/json/framer.h"
#include "engine/transaction/replay_value.h"

#define BRIEF_MS     100 /* A shorter pause causes no heartbeat. */
#define LATE_COPY_MS 3000
#define ACTIVE_MS    5000   /* A transaction that was used so recently is probably still wanted. */
#define IDLE_MS      60000  /* the default of query.stream_idle_ms */
#define FORGOTTEN_MS 600000 /* Most clients of such a stream have died. */

struct baton baton_parse_kept(const char *text)
{
	return baton_parse(text[0] != '\0' ? text : NULL);
}

bool baton_names_stream(const char *text)
{
	const struct baton baton = baton_parse(text);

	return baton.key != 0 && baton_is_live(&baton);
}

void journals_init(struct journals *t)
{
	*t = (struct journals){0};
	TAILQ_INIT(&t->list);
}

static size_t bucket_of(const char *baton)
{
	return baton_parse(baton).key % JOURNAL_BUCKETS; /* The master has drawn it at random. */
}

struct journal *journals_find(struct journals *t, const char *token, const char *baton)
{
	struct journal *j;

	LIST_FOREACH(j, &t->buckets[bucket_of(baton)], chained)
		if (strcmp(j->clients_baton, baton) == 0 && auth_same_token(j->token, token))
			return j;
	return NULL;
}

struct journal *journals_find_by_key(struct journals *t, const char *token, uint64_t key)
{
	struct journal *j;

	LIST_FOREACH(j, &t->buckets[key % JOURNAL_BUCKETS], chained)
		if (baton_parse(j->clients_baton).key == key && auth_same_token(j->token, token))
			return j;
	return NULL;
}

struct journal *journals_find_obsolete(struct journals *t, uint64_t now_ms)
{
	const uint64_t age_ms_max = t->bytes > JOURNALS_BYTES_MAX / 2 ? IDLE_MS : FORGOTTEN_MS;
	struct journal *j;

	TAILQ_FOREACH(j, &t->list, listed) {
		if ((t->has_one_client || now_ms < j->used_ms + age_ms_max) && t->bytes <= JOURNALS_BYTES_MAX)
			break;
		if (j->job == NULL && j->replay == NULL)
			return j;
	}
	return NULL;
}

struct journal *journal_create(const char *token, const char *baton)
{
	const struct baton parsed = baton_parse(baton);
	const size_t token_size = strlen(token) + 1;
	struct journal *j = malloc(sizeof(*j) + token_size);

	if (j == NULL)
		return NULL;
	*j = (struct journal){.knows_stored_sql = parsed.id == NULL, .may_have_temporaries = parsed.id != NULL};
	j->can_replay = parsed.id == NULL && !health_has_loss(parsed.state.health);
	STAILQ_INIT(&j->entries);
	memcpy(j->token, token, token_size);
	if (baton != NULL) {
		assert(strlen(baton) < BATON_SIZE);
		strcpy(j->baton, baton);
		strcpy(j->first_baton, baton);
	}
	return j;
}

static void clear_entries(struct journal *j)
{
	struct journal_entry *e;

	while ((e = STAILQ_FIRST(&j->entries)) != NULL) {
		STAILQ_REMOVE_HEAD(&j->entries, next);
		step_hints_free(e->hints, e->step_count);
		free(e);
	}
	j->entry_bytes = 0;
	j->has_locks = j->has_group_locks = false;
}

static bool is_listed(const struct journal *j)
{
	return j->clients_baton[0] != '\0';
}

static size_t size_of(const struct journal *j)
{
	return sizeof(*j) + j->headers.cap + j->stored.bytes + j->entry_bytes;
}

static void unlist(struct journals *t, struct journal *j)
{
	if (!is_listed(j))
		return;
	LIST_REMOVE(j, chained);
	TAILQ_REMOVE(&t->list, j, listed);
	t->count--;
	t->bytes -= j->bytes;
	j->clients_baton[0] = '\0';
}

void journal_free(struct journals *t, struct journal *j)
{
	assert(j->replay == NULL);
	unlist(t, j);
	clear_entries(j);
	stored_sql_fini(&j->stored);
	buf_fini(&j->headers);
	free(j);
}

void journal_stop(struct journals *t, struct journal *j)
{
	clear_entries(j);
	j->can_replay = false;
	if (is_listed(j)) {
		t->bytes -= j->bytes;
		t->bytes += j->bytes = size_of(j);
	}
}

void journal_overflow(struct journals *t, struct journal *j)
{
	t->overflows++;
	j->replay_failure.kind = FAILURE_REPORTED;
	query_error_set(&j->replay_failure.error, QUERY_STREAM_EXPIRED,
			"the transaction has expired or has met a failover, and was undone; it exceeds the memory that "
			"the proxy has for replays. Send ROLLBACK to go on");
	journal_stop(t, j);
}

static size_t bytes_of_hints(const struct step_hint *hints, size_t count)
{
	size_t bytes = hints != NULL ? count * sizeof(*hints) : 0;

	for (size_t i = 0; hints != NULL && i < count; i++)
		bytes += hints[i].value != NULL ? strlen(hints[i].value) + 1 : 0;
	return bytes;
}

/* Returns NULL, and stops the journal, if the entry does not fit. */
static struct journal_entry *add_entry(struct journals *t, struct journal *j, struct span body, size_t hint_bytes)
{
	const size_t bytes = sizeof(struct journal_entry) + span_len(body) + hint_bytes;
	struct journal_entry *e = NULL;

	if ((t->has_one_client || j->entry_bytes + bytes <= JOURNAL_BYTES_MAX) &&
	    t->bytes + size_of(j) + bytes <= JOURNALS_BYTES_MAX)
		e = malloc(sizeof(*e) + span_len(body));
	if (e == NULL) {
		journal_overflow(t, j);
		return NULL;
	}
	*e = (struct journal_entry){.form = FORM_V3_PIPELINE, .len = span_len(body)};
	memcpy(e->body, body.p, e->len);
	STAILQ_INSERT_TAIL(&j->entries, e, next);
	j->entry_bytes += bytes;
	return e;
}

static void add_request(struct journals *t, struct journal *j, const struct journal_update *u)
{
	struct journal_entry *e =
	    add_entry(t, j, (struct span){u->body, u->body + u->len}, bytes_of_hints(*u->hints, u->step_count));

	if (e == NULL)
		return;
	e->form = u->form;
	e->has_hash = true;
	e->hash = u->hash;
	e->step_count = u->step_count;
	e->hints = *u->hints;
	*u->hints = NULL;
	for (size_t i = 0; e->hints != NULL && i < e->step_count; i++) {
		const char *value = e->hints[i].value != NULL ? e->hints[i].value : "";

		j->has_locks |= replay_value_has_locks(value);
		j->has_group_locks |= replay_value_has_group_locks(value);
	}
}

/* Outside a transaction, the stream has only its counters, PRAGMAs and stored SQL, so one entry can rebuild it. */
static void restart(struct journals *t, struct journal *j, bool has_same_entry)
{
	struct buf body = {0};

	strcpy(j->first_baton, j->baton);
	baton_drop_stream(j->first_baton);
	j->replay_failure.kind = NO_FAILURE;
	if (has_same_entry)
		return;
	clear_entries(j);
	stored_sql_put_pipeline(&body, &j->stored);
	j->can_replay = !body.failed;
	if (j->can_replay)
		add_entry(t, j, span_of(&body), 0);
	buf_fini(&body);
}

void journal_keep(struct journals *t, struct journal *j, const struct journal_update *u, uint64_t now_ms)
{
	const struct baton baton = baton_parse(u->baton);
	const bool was_restarted = is_listed(j) && j->can_replay && !j->is_in_transaction;

	assert(j->replay == NULL && baton_is_live(&baton));
	unlist(t, j);
	stored_sql_free_closed(&j->stored);
	strcpy(j->baton, u->baton);
	if (!j->is_in_transaction)
		j->transaction_began_ms = now_ms;
	j->is_in_transaction = baton_has_transaction(&baton);
	if (!j->is_in_transaction && j->knows_stored_sql && !j->may_have_temporaries)
		restart(t, j, was_restarted && !u->changes_stored_sql);
	else if (!j->is_in_transaction || !j->can_replay || !u->is_replayable) /* (1) */
		journal_stop(t, j);
	else if (!u->is_omitted)
		add_request(t, j, u);
	strcpy(j->clients_baton, u->clients_baton);
	j->used_ms = now_ms;
	LIST_INSERT_HEAD(&t->buckets[bucket_of(j->clients_baton)], j, chained);
	TAILQ_INSERT_TAIL(&t->list, j, listed);
	t->count++;
	t->bytes += j->bytes = size_of(j);
}

bool journal_can_restore_sql(const struct journal *j, const struct pipeline *p, const char *baton)
{
	struct baton after;

	if (j->stored.count == 0 || !j->knows_stored_sql || j->may_have_temporaries)
		return false;
	for (size_t i = 0; i < p->step_count; i++)
		if (p->steps[i].kind == STEP_CLOSE)
			return false;
	after = baton_parse_kept(baton);
	return after.id == NULL && !baton_has_transaction(&after);
}

void journal_renew_hints(struct journal_entry *e, struct step_hint *hints)
{
	for (size_t i = 0; e->hints != NULL && i < e->step_count; i++) {
		char *old = e->hints[i].value, *new = hints != NULL ? hints[i].value : NULL;

		if (new != NULL) { /* It says that this master has reserved the keys and granted the locks. */
			e->hints[i].value = new;
			hints[i].value = old;
		}
	}
}

bool journal_needs_heartbeat(const struct journal *j, uint64_t now_ms)
{
	return j->has_group_locks && now_ms >= j->used_ms + BRIEF_MS && now_ms < j->used_ms + IDLE_MS;
}

bool journal_hides_stream(const struct journal *j)
{
	return baton_parse(j->baton).key != baton_parse(j->clients_baton).key;
}

bool journal_fears_late_copy(const struct journal *j, uint64_t now_ms)
{
	return j->unanswered_ms != 0 && now_ms < j->unanswered_ms + LATE_COPY_MS;
}

bool journal_is_urgent(const struct journal *j, uint64_t generation, uint64_t now_ms)
{
	if (!j->can_replay || j->generation == generation || j->checked_generation == generation || j->replay != NULL)
		return false;
	return j->job != NULL || now_ms < j->used_ms + (j->has_locks ? IDLE_MS : ACTIVE_MS);
}

bool journal_delays_exit(const struct journal *j, uint64_t signal_ms, uint64_t now_ms)
{
	const bool is_active = j->job != NULL || now_ms < j->used_ms + ACTIVE_MS;

	if (j->replay != NULL || journal_hides_stream(j)) /* It would end with this process. */
		return is_active || (j->is_in_transaction && now_ms < j->used_ms + IDLE_MS);
	return is_active && j->is_in_transaction && j->transaction_began_ms <= signal_ms;
}
