/*
 * cut_message.h - sends the step `clock` or `cut` from an HTTP worker, on that worker's own connection.
 *
 * That saves the four thread switches of a message from a slow-query thread. There is only one try, and only to a
 * partition that has answered its last message. Both steps may be repeated, so cut.c sends them again if it needs to.
 */
#ifndef GRIZZLY_PARTITION_SNAPSHOT_CUT_MESSAGE_H
#define GRIZZLY_PARTITION_SNAPSHOT_CUT_MESSAGE_H

#include "engine/rows/rows_reader.h"
#include "gateway/front_request.h"
#include "partition/router/kept_cuts.h"

#define CUT_NO_STATEMENT "{\"sql\":\"SELECT 1\"}" /* the query of `clock` and `cut`, which is not run */

/* Everything is copied. */
struct cut_message {
	struct front_worker *worker;
	const struct catalog *catalog;
	unsigned partition;
	const struct step *step;
	uint64_t deadline_ms; /* clock_mono_ms() */
	const char *trace_id; /* may be NULL */
	/* Is called once, from the worker's loop or when the worker stops; it may be NULL. row has CUT_COLUMNS values, or is
	 * NULL after any failure. */
	void (*done)(void *arg, unsigned partition, const uint64_t *row);
	void *arg;
};

/* False: nothing was sent, and done() is not called. */
bool cut_message_send(const struct cut_message *message);

/* Reads the row that answers such a step. False: it has too few columns. */
bool cut_message_take_row(const struct rows_reader *reader, uint64_t row[CUT_COLUMNS]);

#endif
