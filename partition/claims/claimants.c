/* claimants.c - see claimants.h. Its mutex is taken before that of the claims. */
#include "partition/claims/claimants.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/base/clock.h"
#include "gateway/hrana/lost_locks.h"
#include "gateway/destinations.h"

#define BUCKETS 256

/* The pause between two questions about one transaction. Thousands of abandoned ones must not keep a worker busy. */
#define ASK_MS_MIN          250
#define ASK_MS_MAX          1000
#define ASK_MS_PER_CLAIMANT 2

/* The holder of a row lock may be working although its router is cut off, so it gets the time of a driver's lease. */
#define SILENCE_MS        1000
#define LOCKER_SILENCE_MS 8000

LIST_HEAD(claimant_list, group_claimant);

struct group_claimants {
	struct claims *claims;
	const struct role_functions *role;
	struct wakeups wakeups;
	pthread_mutex_t mutex; /* guards what follows, and the private fields of each claimant */
	struct claimant_list by_id[BUCKETS], by_attempt[BUCKETS];
	size_t count;
	_Atomic uint64_t finishes;
};

/* ---- with the mutex held */

static struct group_claimant *find(struct group_claimants *all, uint64_t id)
{
	struct group_claimant *g = id != 0 ? LIST_FIRST(&all->by_id[id % BUCKETS]) : NULL;

	while (g != NULL && g->claimant.group_id != id)
		g = LIST_NEXT(g, by_id);
	return g;
}

static void untie(struct group_claimant *g)
{
	if (g->tie != TIED_TO_NOTHING)
		LIST_REMOVE(g, by_attempt);
	g->tie = TIED_TO_NOTHING;
}

static void tie(struct group_claimant *g, struct txn_id attempt, bool is_own)
{
	assert(g->is_taken && g->tie == TIED_TO_NOTHING);
	g->tie = is_own ? TIED_BY_PREPARE : TIED_BY_WAIT;
	g->attempt = attempt;
	LIST_INSERT_HEAD(&g->all->by_attempt[attempt.random % BUCKETS], g, by_attempt);
}

static void destroy(struct group_claimant *g)
{
	assert(!g->is_taken);
	untie(g);
	LIST_REMOVE(g, by_id);
	g->all->count--;
	if (g->was_blocked)
		claimant_cancel_wait(&g->claimant);
	g->claimant.is_aborted = !g->is_final;
	claimant_release(&g->claimant);
	if (!g->is_final)
		rowid_holds_abandon(&g->rowids);
	rowid_holds_release(&g->rowids);
	free(g);
}

static void release(struct group_claimant *g)
{
	g->is_over = true;
	if (!g->is_taken && g->tie != TIED_BY_PREPARE)
		destroy(g);
}

static struct group_claimant *create(struct group_claimants *all, const struct step *step, enum claimant_need need,
				     uint64_t label)
{
	struct group_claimant *g = calloc(1, sizeof(*g));

	if (g == NULL)
		return NULL;
	g->claimant.all = all->claims;
	if (need == CLAIMANT_ALWAYS || claimant_begin_write(&g->claimant, label))
		g->claimant.group_id = step->claimant;
	g->all = all;
	g->router = step->router;
	g->is_over = g->claimant.group_id == 0;
	g->created_ms = clock_coarse_ms();
	LIST_INSERT_HEAD(&all->by_id[g->claimant.group_id % BUCKETS], g, by_id);
	all->count++;
	return g;
}

static enum claimant_taking take(struct group_claimants *all, const struct step *step, enum claimant_need need,
				 uint64_t label, struct group_claimant **out)
{
	struct group_claimant *g = find(all, step->claimant);
	uint64_t term;

	if (g == NULL && need == CLAIMANT_IF_KNOWN)
		return TAKING_DONE;
	term = claims_get_term(all->claims);
	if (g != NULL && (g->is_taken || g->term != term))
		return TAKING_BUSY;
	if (g != NULL && g->tie == TIED_BY_PREPARE)
		return g->attempt.random == step->id.random ? TAKING_PREPARED : TAKING_BUSY;
	if (g == NULL && (g = create(all, step, need, label)) == NULL)
		return TAKING_NO_MEMORY;
	untie(g);
	g->is_taken = true;
	g->term = term;
	*out = g;
	return TAKING_DONE;
}

static void put_back(struct group_claimant *g, bool is_over)
{
	assert(g->is_taken);
	g->is_taken = false;
	g->heard_ms = clock_coarse_ms();
	g->due_ms = g->heard_ms + ASK_MS_MIN;
	if (is_over || g->is_over)
		release(g);
}

/* ---- for a step */

enum claimant_taking group_claimant_take(struct group_claimants *all, const struct step *step, enum claimant_need need,
					 uint64_t label, struct group_claimant **out)
{
	enum claimant_taking taking;

	*out = NULL;
	pthread_mutex_lock(&all->mutex);
	taking = take(all, step, need, label, out);
	pthread_mutex_unlock(&all->mutex);
	return taking;
}

void group_claimant_return(struct group_claimant *g, bool is_over)
{
	struct group_claimants *all = g->all;

	pthread_mutex_lock(&all->mutex);
	g->is_final |= is_over;
	put_back(g, is_over);
	pthread_mutex_unlock(&all->mutex);
}

void group_claimant_return_prepared(struct group_claimant *g, struct txn_id attempt)
{
	struct group_claimants *all = g->all;

	pthread_mutex_lock(&all->mutex);
	tie(g, attempt, true);
	put_back(g, false);
	pthread_mutex_unlock(&all->mutex);
}

void group_claimant_wake(void *arg)
{
	const struct group_claimant *g = arg;

	wakeups_add(&g->all->wakeups, (struct wakeup){.claimant = g->claimant.group_id, .partition = g->router});
}

bool group_claimant_await_finish(struct group_claimant *g, struct txn_id holder)
{
	bool waits;

	pthread_mutex_lock(&g->all->mutex);
	if ((waits = g->snapshot_finishes == g->all->finishes))
		tie(g, holder, false);
	pthread_mutex_unlock(&g->all->mutex);
	return waits;
}

uint64_t group_claimants_count_finishes(struct group_claimants *all)
{
	return all->finishes;
}

/* ---- ends */

void group_claimants_note_finish(struct group_claimants *all, struct txn_id attempt, bool commits)
{
	struct group_claimant *next;

	pthread_mutex_lock(&all->mutex);
	all->finishes++;
	for (struct group_claimant *g = LIST_FIRST(&all->by_attempt[attempt.random % BUCKETS]); g != NULL; g = next) {
		const bool is_own = g->tie == TIED_BY_PREPARE;

		next = LIST_NEXT(g, by_attempt);
		if (g->attempt.random != attempt.random)
			continue;
		untie(g);
		g->is_final |= is_own && commits;
		if (!is_own)
			group_claimant_wake(g);
		else if (commits || g->is_over)
			release(g);
		else
			claimant_undo_commit(&g->claimant);
	}
	pthread_mutex_unlock(&all->mutex);
}

void group_claimants_release(struct group_claimants *all, uint64_t id, bool is_final)
{
	struct group_claimant *g;

	pthread_mutex_lock(&all->mutex);
	if ((g = find(all, id)) != NULL) {
		g->is_final |= is_final;
		release(g);
	}
	pthread_mutex_unlock(&all->mutex);
	lost_locks_record(all->claims, all->role);
}

bool group_claimants_have(struct group_claimants *all, uint64_t id)
{
	bool is_found;

	pthread_mutex_lock(&all->mutex);
	is_found = find(all, id) != NULL;
	pthread_mutex_unlock(&all->mutex);
	return is_found;
}

static struct old_claimant schedule_question(struct group_claimant *g, uint64_t now_ms)
{
	const uint64_t pause_ms = MIN(ASK_MS_MIN + (now_ms - g->created_ms) / 4, ASK_MS_MAX);

	g->due_ms = now_ms + MAX(pause_ms, g->all->count * ASK_MS_PER_CLAIMANT);
	return (struct old_claimant){g->claimant.group_id, g->router,
				     g->tie == TIED_BY_PREPARE ? g->attempt : (struct txn_id){0}};
}

size_t group_claimants_sweep(struct group_claimants *all, uint64_t term, struct old_claimant *out, size_t room,
			     size_t *total)
{
	struct group_claimant *next;
	size_t count = 0;
	uint64_t now_ms;

	pthread_mutex_lock(&all->mutex);
	now_ms = clock_coarse_ms();
	for (size_t i = 0; i < BUCKETS && all->count > 0; i++) {
		for (struct group_claimant *g = LIST_FIRST(&all->by_id[i]); g != NULL; g = next) {
			next = LIST_NEXT(g, by_id);
			if (g->is_taken)
				continue;
			if (g->is_delayed)
				group_claimant_wake(g);
			g->is_delayed = false;
			if (g->term != term)
				destroy(g);
			else if (now_ms >= g->due_ms && count < room)
				out[count++] = schedule_question(g, now_ms);
		}
	}
	*total = all->count;
	pthread_mutex_unlock(&all->mutex);
	lost_locks_record(all->claims, all->role);
	return count;
}

void group_claimants_note_router(struct group_claimants *all, uint64_t id, bool has_answered)
{
	const uint64_t now_ms = clock_coarse_ms();
	struct group_claimant *g;

	pthread_mutex_lock(&all->mutex);
	if ((g = find(all, id)) != NULL && !g->is_taken) {
		if (has_answered)
			g->heard_ms = now_ms;
		else if (now_ms >= g->heard_ms + (claimant_holds_locks(&g->claimant) ? LOCKER_SILENCE_MS : SILENCE_MS))
			release(g);
	}
	pthread_mutex_unlock(&all->mutex);
}

/* ---- the whole */

struct wakeups *group_claimants_wakeups(struct group_claimants *all)
{
	return &all->wakeups;
}

struct group_claimants *group_claimants_create(struct claims *claims, const struct role_functions *role)
{
	struct group_claimants *all = calloc(1, sizeof(*all));

	if (all == NULL)
		return NULL;
	all->claims = claims;
	all->role = role;
	wakeups_init(&all->wakeups);
	pthread_mutex_init(&all->mutex, NULL);
	return all;
}

void group_claimants_free(struct group_claimants *all)
{
	if (all == NULL)
		return;
	for (size_t i = 0; i < BUCKETS; i++)
		while (!LIST_EMPTY(&all->by_id[i]))
			destroy(LIST_FIRST(&all->by_id[i]));
	wakeups_fini(&all->wakeups);
	pthread_mutex_destroy(&all->mutex);
	free(all);
}
