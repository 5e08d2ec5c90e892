/*
 * read_costs.h - predicts whether a long read will be answered in time. Pure; the caller has the pool's mutex.
 *
 * A read's cost is its share of the pool's time: while n reads run, each pays 1/n of the time that passes. The costs of
 * all reads in a pool thus add up to the time that it needs for them, whether they wait for CPUs, disks or other nodes.
 * Costs are remembered by the form of the SQL (common/sql/form.h).
 */
#ifndef GRIZZLY_GATEWAY_READ_COSTS_H
#define GRIZZLY_GATEWAY_READ_COSTS_H

#include <stdbool.h>
#include <stdint.h>

#define READ_COSTS_FORMS   256
#define READ_COSTS_KEPT_US 10000000

struct read_cost {
	uint64_t form;
	uint64_t cost_us;    /* a moving average */
	uint64_t until_us;   /* when it becomes outdated */
	uint64_t stopped_us; /* when such a read was last stopped; 0: never */
	bool has_finished;
};

/* All zero at first. */
struct read_costs {
	struct read_cost forms[READ_COSTS_FORMS]; /* a new form replaces an old one */
	struct read_cost any;                     /* stands in for unknown forms */
};

/* The reads that run, or that are ahead in the queue. */
struct read_load {
	uint64_t count, cost_us;
};

void read_costs_note_finished(struct read_costs *c, uint64_t form, uint64_t cost_us, uint64_t now_us);
/* The read was stopped, so cost_us is a lower bound. */
void read_costs_note_stopped(struct read_costs *c, uint64_t form, uint64_t cost_us, uint64_t now_us);
/* Whether reads of this form can finish, and yet one has been stopped lately. */
bool read_costs_are_crowded_out(const struct read_costs *c, uint64_t form, uint64_t now_us);
bool read_costs_know(const struct read_costs *c, uint64_t form, uint64_t now_us);
/* Returns 0 if nothing is known. */
uint64_t read_costs_expect(const struct read_costs *c, uint64_t form, uint64_t now_us);

/* Whether a read with this cost should be tried, if it has left_us to end. */
bool read_load_admits(struct read_load ahead, uint64_t cost_us, uint64_t left_us);

#endif
