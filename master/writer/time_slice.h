/*
 * time_slice.h - how long one write may occupy the writer thread while others wait.
 *
 * Writes are executed one at a time, and their duration is not known in advance. Each gets a short time slice. A write
 * that exceeds it while others wait is preempted: it is undone and gets a dry run on another thread (dry_run.c). An
 * endless write times out there. A write that finishes returns to the writer, with a slice that fits its measured time.
 * The time of an SQL text is remembered for a while, so that the same write is not preempted every time.
 *
 * A pure core: no clock, no lock; used under the writer's mutex. Times are in microseconds. A slice counts CPU time, so
 * that a busy machine does not make an ordinary write look long.
 */
#ifndef GRIZZLY_MASTER_WRITER_TIME_SLICE_H
#define GRIZZLY_MASTER_WRITER_TIME_SLICE_H

#include <stdbool.h>
#include <stdint.h>

#define SLICE_FIRST_US  20000      /* for a write of unknown duration */
#define SLICE_MIN_US    2000       /* the same, when preempted writes have wasted much time lately */
#define SLICE_UNLIMITED UINT64_MAX /* as a duration: the write timed out */
#define SLICE_NOTED_US  60000000   /* how long a text is remembered */
#define SLICE_TEXTS     256
#define SLICE_IDLE_US   2000 /* a client that writes without pause sends its next write within this time */

/* How long an SQL text took when it ran last. */
struct slice_text {
	uint64_t text; /* hash of the SQL; 0: free */
	uint64_t took_us;
	uint64_t elapsed_us; /* the same by the clock */
	uint64_t noted_us;
	bool is_guess;             /* no run has finished; see time_slice_note_timeout() */
	bool is_shared;            /* others wrote during its last run, or could have if it had run privately */
	uint64_t spoiled_until_us; /* a private run is useless, so the text stays on the writer */
};

/* How long one execution took. */
struct slice_run {
	uint64_t cpu_us, elapsed_us;
};

/* What earlier slices have shown. All zero at first. */
struct slice_history {
	struct slice_text texts[SLICE_TEXTS]; /* indexed by the hash: a new text replaces an old one */
	uint64_t lost_us;                     /* spent on preempted writes; decays with time */
	uint64_t lost_at_us;                  /* when lost_us was computed */
	uint64_t next_long_us;                /* while others wait, no long write starts before this time */
	uint64_t next_index_us;   /* while others write, no step of an index build starts before this time */
	uint64_t committed_us;    /* when a write was last committed */
	uint64_t late_us;         /* when a long write last timed out or was shed; 0: never */
	struct slice_run recent;  /* the sum of the long writes, in which older ones weigh less */
	struct slice_run dry_run; /* the last one that has finished */
};

/* NULL: the text is not remembered. */
const struct slice_text *time_slice_find(const struct slice_history *h, uint64_t text, uint64_t now_us);
/* The slice of a write that has had no dry run; 0: it needs one at once. */
uint64_t time_slice_first_us(struct slice_history *h, uint64_t text, uint64_t now_us);
/* The slice of a write whose last dry run took took_us. It doubles with each dry run. */
uint64_t time_slice_measured_us(uint64_t took_us, unsigned dry_runs);
/* elapsed_us is the wall-clock time since the slice began. */
bool time_slice_is_over(uint64_t allowed_us, uint64_t cpu_us, uint64_t elapsed_us);

/* A write finished after took_us, or timed out (SLICE_UNLIMITED). */
void time_slice_note(struct slice_history *h, uint64_t text, uint64_t took_us, uint64_t now_us);
/* A write timed out. That makes its text endless only if it has had enough CPU time to show it: in overload, writes time
 * out because they start late, and on a busy machine a dry run hardly gets the CPU. */
void time_slice_note_timeout(struct slice_history *h, uint64_t text, struct slice_run run, uint64_t now_us);
/* A write has exceeded its slice. If that was a guess, the text gets no second one. */
void time_slice_refute_guess(struct slice_history *h, uint64_t text);
/* These three set the fields of those names, if the text is remembered. */
void time_slice_note_elapsed(struct slice_history *h, uint64_t text, uint64_t elapsed_us);
void time_slice_note_shared(struct slice_history *h, uint64_t text, bool is_shared);
void time_slice_note_spoiled(struct slice_history *h, uint64_t text, uint64_t now_us);
/* A write was preempted after lost_us. */
void time_slice_note_preempted(struct slice_history *h, uint64_t lost_us, uint64_t now_us);

/* A long write has run on the writer thread. This shows how much of a CPU that thread gets. */
void time_slice_note_speed(struct slice_history *h, struct slice_run run);
/* How long a write will take by the clock; 0: its text is not known to be long. */
uint64_t time_slice_expected_us(const struct slice_history *h, uint64_t text, uint64_t now_us);
/* The same for a dry run and the execution after it, behind `ahead` other long writes. */
uint64_t time_slice_expected_dry_us(const struct slice_history *h, unsigned ahead);

/* After a long write, short ones get the same amount of time before the next long one. */
void time_slice_note_long(struct slice_history *h, uint64_t took_us, uint64_t now_us);

/* After a step of an index build, clients that keep writing get twice its time. */
void time_slice_note_index_step(struct slice_history *h, uint64_t took_us, uint64_t now_us);
/* When the next step may begin. others_write: a write is queued, or waits for its commit. */
uint64_t time_slice_index_due_us(const struct slice_history *h, bool others_write);

/* The slice of a long read or a dry run while others wait for its thread. It doubles with each preemption: short
 * slices let quick work overtake endless work, and longer ones let everything finish that can. */
uint64_t time_slice_background_us(unsigned preemptions);

#endif
