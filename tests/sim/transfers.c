/* transfers.c - see transfers.h. A value is a serial number above one byte for each balance, modulo 256. */
#include "tests/sim/transfers.h"

#include "common/base/buf.h"
#include "tests/sim/bugs.h"
#include "tests/sim/world.h"

#define ACCOUNTS      4
#define LOCK_LIMIT_US MS(200)
#define RETRY_US      MS(2)

static void read_tip(const struct node *n, uint8_t balances[ACCOUNTS])
{
	uint64_t newest = 0;
	unsigned i;

	for (i = 0; i < SIM_REGISTERS - 1; i++)
		if (n->disk.applied.registers[i] > newest)
			newest = n->disk.applied.registers[i];
	store_u32le(balances, (uint32_t)newest);
}

uint64_t transfers_next_value(struct node *n)
{
	const struct transfer *t = n->master.bank.committing;
	struct world *w = n->world;
	uint8_t balances[ACCOUNTS];

	if (!w->has_transfers)
		return ++w->last_value;
	read_tip(n, balances);
	if (t != NULL) {
		balances[t->accounts[0]] = (uint8_t)(t->balances[0] - 7);
		balances[t->accounts[1]] = (uint8_t)(t->balances[1] + 7);
	}
	if (n->master.queue_count > (t != NULL ? 1u : 0u)) {
		balances[ACCOUNTS - 2]--;
		balances[ACCOUNTS - 1]++;
	}
	if ((uint8_t)(balances[0] + balances[1] + balances[2] + balances[3]) != 0)
		violated(w, "node%u seals a transfer that changes the sum of the accounts", n->number);
	return ++w->last_value << 32 | load_u32le(balances);
}

/* ---- the turn */

static bool writes_must_wait(const struct bank *bank)
{
	return bank->lock.holder != 0 && !bug_planted(BUG_UNGUARDED_TURN);
}

static struct lock_facts facts_of(const struct node *n)
{
	const struct master_role *m = &n->master;
	const struct world *w = n->world;
	struct lock_facts facts = {.writes_wait = m->queue_count > 0 && writes_must_wait(&m->bank),
				   .cluster_waits = m->draining || m->members_queued,
				   .lacks_quorum = master_is_stalled(n)};
	unsigned c;

	for (c = 0; c < w->client_count; c++)
		if (w->clients[c].operation != 0 && w->clients[c].node == n->index && w->clients[c].transfer.waits)
			facts.transactions_wait = true;
	return facts;
}

bool transfers_judge(struct node *n)
{
	struct bank *bank = &n->master.bank;
	struct lock_facts facts;
	enum lock_end end;

	if (bank->lock.holder == 0)
		return false;
	facts = facts_of(n);
	end = write_lock_check(&bank->lock, &facts, n->world->now_us);
	if (end != LOCK_KEPT) {
		trace(n->world, "node%u ends the write lock: %s", n->number, lock_end_name(end));
		write_lock_release(&bank->lock, end, n->world->now_us);
	}
	return writes_must_wait(bank);
}

static bool take_lock(struct node *n, struct transfer *t, const struct job *job)
{
	struct bank *bank = &n->master.bank;
	struct lock_facts facts;

	t->waits = true;
	facts = facts_of(n);
	if (!write_lock_may_grant(&bank->lock, &facts, n->world->now_us))
		return false;
	t->waits = false;
	t->term = n->master.term;
	bank->lock.wanted_max_us = 2 * LOCK_LIMIT_US;
	write_lock_grant(&bank->lock, job->operation, false, n->world->now_us);
	return true;
}

/* ---- a client's requests */

void transfers_draw(struct world *w, struct client *client)
{
	struct transfer *t = &client->transfer;

	*t = (struct transfer){.is_wanted = w->has_transfers && client->is_write && rng_once_in(&w->rng, 2)};
	if (!t->is_wanted)
		return;
	t->accounts[0] = (unsigned)rng_below(&w->rng, ACCOUNTS);
	t->accounts[1] = (t->accounts[0] + 1) % ACCOUNTS;
}

/* Some clients fall silent afterwards. */
static void read_balance(struct node *n, struct transfer *t, const struct job *job)
{
	struct bank *bank = &n->master.bank;
	struct world *w = n->world;
	uint64_t silence_us = rng_once_in(&w->rng, 30) ? rng_below(&w->rng, 3 * LOCK_LIMIT_US) : 0;
	uint8_t balances[ACCOUNTS];

	read_tip(n, balances);
	t->balances[t->reads] = balances[t->accounts[t->reads]];
	t->reads++;
	write_lock_on_response(&bank->lock, LOCK_LIMIT_US, w->now_us);
	w->clients[job->client].arrived_us = 0;
	node_later(n, EV_REQUEST, silence_us + 2 * network_delay(w), job->client, job->operation);
}

static void commit(struct node *n, const struct transfer *t, const struct job *job)
{
	struct bank *bank = &n->master.bank;

	bank->committing = t;
	if (master_seal_now(n, *job))
		write_lock_release(&bank->lock, LOCK_FINISHED, n->world->now_us);
	else
		node_later(n, EV_REQUEST, RETRY_US, job->client, job->operation);
	bank->committing = NULL;
}

void transfers_on_request(struct node *n, const struct job *job)
{
	struct transfer *t = &n->world->clients[job->client].transfer;
	bool begins = t->term == 0 || (t->term != n->master.term && bug_planted(BUG_STREAM_OUTLIVES_TERM));

	if (begins && !take_lock(n, t, job))
		node_later(n, EV_REQUEST, RETRY_US, job->client, job->operation);
	else if (t->term != n->master.term || n->master.bank.lock.holder != job->operation)
		client_answer(n->world, *job, OUTCOME_NOT_EXECUTED, 0, 0);
	else if (t->reads < 2)
		read_balance(n, t, job);
	else
		commit(n, t, job);
}
