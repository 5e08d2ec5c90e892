/* pages.c - see pages.h. disk.base_state stands for the checksums; the file's bytes differ from it by disk.flips. */
#include "tests/sim/pages.h"

#include "tests/sim/bugs.h"
#include "tests/sim/world.h"

#define UNFIT_US   MS(1000)
#define RESTORE_US MS(3000) /* after the last fault */

void pages_damage(struct world *w)
{
	uint32_t one = (uint32_t)rng_below(&w->rng, w->node_count), page = (uint32_t)rng_below(&w->rng, SIM_REGISTERS);
	bool all = rng_once_in(&w->rng, 3), same_page = rng_once_in(&w->rng, 4);

	for (uint32_t i = 0; i < w->node_count; i++) {
		if (!all && i != one)
			continue;
		trace(w, "node%u: page %u of its base file is damaged", i + 1, page + 1);
		w->nodes[i].disk.flips[page] |= (uint64_t)1 << rng_below(&w->rng, 63);
		if (!same_page)
			page = (page + 1) % SIM_REGISTERS;
	}
}

/* A newer version of the page comes from the log. */
static bool is_damaged(const struct disk *d, const struct disk_state *state, unsigned page)
{
	return d->flips[page] != 0 && state->registers[page] == d->base_state.registers[page];
}

static bool answers(const struct node *peer, const struct node *n)
{
	const struct world *w = n->world;

	return peer != n && peer->up && peer->paused_us <= w->now_us && !network_blocked(w, n->index, peer->index) &&
	       !network_blocked(w, peer->index, n->index);
}

static bool has_copy(const struct disk *d, unsigned page, uint64_t value)
{
	if (d->base_state.registers[page] == value)
		return d->flips[page] == 0;
	for (uint64_t lsn = d->base.lsn + 1; lsn <= d->applied.lsn; lsn++)
		if (d->log[lsn].r.type == WAL_PAGES && d->log[lsn].r.time_us == value)
			return true;
	return false;
}

static bool repair(struct node *n, unsigned page)
{
	struct world *w = n->world;

	for (uint32_t i = 0; i < w->node_count; i++) {
		const struct node *peer = &w->nodes[i];

		if (!answers(peer, n))
			continue;
		if (bug_planted(BUG_ANY_COPY))
			n->disk.base_state.registers[page] = peer->disk.applied.registers[page];
		else if (!has_copy(&peer->disk, page, n->disk.base_state.registers[page]))
			continue;
		trace(w, "node%u repairs page %u from node%u", n->number, page + 1, i + 1);
		n->disk.flips[page] = 0;
		n->work_us += 2 * network_delay(w);
		w->totals.repairs++;
		return true;
	}
	w->totals.unrepaired++;
	if (n->damaged_us == 0)
		n->damaged_us = w->now_us;
	return false;
}

bool pages_read(struct node *n, struct disk_state *state, uint32_t pages)
{
	bool intact = true;

	for (unsigned page = 0; page < SIM_REGISTERS; page++) {
		if ((pages >> page & 1) == 0 || !is_damaged(&n->disk, state, page))
			continue;
		if (!bug_planted(BUG_UNCHECKED_PAGE) && !repair(n, page))
			intact = false;
		state->registers[page] = n->disk.base_state.registers[page] ^ n->disk.flips[page];
	}
	return intact;
}

/* A page without any copy needs a backup, which the operator restores when the faults are over. */
void pages_scrub(struct node *n)
{
	const struct world *w = n->world;
	struct disk_state state = n->disk.base_state;

	if (!pages_read(n, &state, PAGES_ALL)) {
		if (w->healed_us == 0 || w->now_us < w->healed_us + RESTORE_US)
			return;
		trace(w, "node%u: the operator restores the damaged pages", n->number);
		for (unsigned page = 0; page < SIM_REGISTERS; page++)
			n->disk.flips[page] = 0;
	}
	n->damaged_us = 0;
}

bool pages_make_unfit(const struct node *n)
{
	return n->damaged_us != 0 && n->world->now_us >= n->damaged_us + UNFIT_US;
}
