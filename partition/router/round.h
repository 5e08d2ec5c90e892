/*
 * round.h - sends one step to several partitions at the same time, from an HTTP worker, and collects the replies.
 */
#ifndef GRIZZLY_PARTITION_ROUTER_ROUND_H
#define GRIZZLY_PARTITION_ROUTER_ROUND_H

#include "partition/router/send.h"

/* The caller zeroes it, fills the first part, and keeps it until done(). */
struct round {
	const struct catalog *catalog;
	struct partition_set to;
	struct step step;
	uint64_t deadline_ms;          /* clock_mono_ms() */
	void (*done)(struct round *r); /* may be called before round_start() returns */
	void *arg;
	const struct buf *payloads; /* by partition, for the step's payload; may be NULL */

	struct round_part {
		struct query_error error;
		struct buf answer;
	} parts[PARTITIONS_MAX + 1];
	unsigned pending;
};

void round_start(struct round *r, struct front_worker *worker);
/* Starts a round of `run` steps with the node's own SQL, without checks of the version or of locks. */
void round_start_sql(struct round *r, struct front_worker *worker, const char *sql, const struct query_param *params,
		     size_t param_count);
/* The rows that this SQL has returned in a partition, for step_read_row(); none if it has failed. */
struct rd round_rows(const struct round *r, unsigned partition);
/* Reads the first of them, which has that many columns. False: there is none. */
bool round_read_row(const struct round *r, unsigned partition, struct query_value *row, size_t columns);
/* The lowest partition that has failed, or 0. */
unsigned round_failed(const struct round *r);
/* A partition's answer to the step `describe`, for json_free(); NULL if it has given none. */
struct json *round_description(const struct round *r, unsigned partition);
void round_clear(struct round *r); /* frees the answers, and zeroes it */

#endif
