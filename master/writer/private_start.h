/*
 * private_start.h - whether a write whose time is known should run privately, or on the writer thread. Pure.
 *
 * A write of unknown time is not decided here. It begins on the writer thread, and a private run takes the place of
 * its dry run. Any other private run takes the place of the writer thread, and is a bet: it is a little slower, and if
 * its pages are refused, the write runs twice. So it starts only if somebody gains from it, and if it can be lost.
 */
#ifndef GRIZZLY_MASTER_WRITER_PRIVATE_START_H
#define GRIZZLY_MASTER_WRITER_PRIVATE_START_H

#include <stdbool.h>
#include <stdint.h>

#define PRIVATE_START_MIN_US 40000 /* a write that needs less stays on the writer thread */

struct private_start_facts {
	uint64_t needed_us;    /* its CPU time on the writer thread */
	uint64_t elapsed_us;   /* of its last run, by the clock */
	uint64_t remaining_us; /* until its deadline */
	uint64_t schema_bytes; /* each new connection parses the schema */
	bool has_idle_thread;
	bool is_in_place;    /* it is a COMMIT whose connection has its pages already */
	bool has_run;        /* privately, and the claims of the next run prevent what has spoiled that one */
	bool is_shared;      /* see struct slice_text */
	bool is_spoiled;     /* likewise */
	bool others_wait;    /* for the writer thread */
	bool lock_is_in_use; /* it is awaited, and its holders ignore table claims */
};

enum private_start {
	PRIVATE_START_NEVER,
	PRIVATE_START_IF_OTHERS_COME, /* within private_start_window_us() */
	PRIVATE_START_NOW,
};

enum private_start private_start_choose(const struct private_start_facts *f);
/* How much of its work on the writer thread a write may lose in order to run privately. */
uint64_t private_start_window_us(uint64_t needed_us);

#endif
