/* read_costs.c - see read_costs.h. */
#include "gateway/read_costs.h"

#include <sys/param.h>

#define CROWDED_OUT_US  30000000
#define ALWAYS_ADMITTED 2 /* These correct a cost that is too high, and show whether reads run in parallel. */

static void note(struct read_cost *entry, uint64_t form, uint64_t cost_us, uint64_t now_us)
{
	if (entry->form == form && now_us < entry->until_us)
		entry->cost_us = (3 * entry->cost_us + cost_us) / 4;
	else
		*entry = (struct read_cost){.form = form, .cost_us = cost_us};
	entry->until_us = now_us + READ_COSTS_KEPT_US;
}

void read_costs_note_finished(struct read_costs *c, uint64_t form, uint64_t cost_us, uint64_t now_us)
{
	note(&c->forms[form % READ_COSTS_FORMS], form, cost_us, now_us);
	c->forms[form % READ_COSTS_FORMS].has_finished = true;
	note(&c->any, 0, cost_us, now_us);
}

/* A pool may be so overloaded that no read finishes. Only the stopped ones then tell that fewer must be admitted. */
void read_costs_note_stopped(struct read_costs *c, uint64_t form, uint64_t cost_us, uint64_t now_us)
{
	const uint64_t expected_us = read_costs_expect(c, form, now_us);

	note(&c->forms[form % READ_COSTS_FORMS], form, MAX(cost_us, expected_us), now_us);
	c->forms[form % READ_COSTS_FORMS].stopped_us = now_us;
}

bool read_costs_are_crowded_out(const struct read_costs *c, uint64_t form, uint64_t now_us)
{
	const struct read_cost *entry = &c->forms[form % READ_COSTS_FORMS];

	return entry->form == form && entry->has_finished && entry->stopped_us != 0 &&
	       now_us < MIN(entry->until_us, entry->stopped_us + CROWDED_OUT_US);
}

bool read_costs_know(const struct read_costs *c, uint64_t form, uint64_t now_us)
{
	const struct read_cost *entry = &c->forms[form % READ_COSTS_FORMS];

	return entry->form == form && now_us < entry->until_us;
}

uint64_t read_costs_expect(const struct read_costs *c, uint64_t form, uint64_t now_us)
{
	const struct read_cost *entry = &c->forms[form % READ_COSTS_FORMS];

	if (!read_costs_know(c, form, now_us))
		entry = &c->any;
	return now_us < entry->until_us ? entry->cost_us : 0;
}

/* Reads take turns, so a longer one delays this one by about this one's own cost. */
bool read_load_admits(struct read_load ahead, uint64_t cost_us, uint64_t left_us)
{
	return ahead.count < ALWAYS_ADMITTED || MIN(ahead.cost_us, ahead.count * cost_us) + cost_us < left_us;
}
