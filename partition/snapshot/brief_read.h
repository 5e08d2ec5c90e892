/*
 * brief_read.h - runs a short read at a cut on the calling thread.
 *
 * A message, or a switch to a slow-query thread, costs several times as much as a read of a few rows. So each caller
 * first tries the read here, within the budget of an HTTP worker.
 */
#ifndef GRIZZLY_PARTITION_SNAPSHOT_BRIEF_READ_H
#define GRIZZLY_PARTITION_SNAPSHOT_BRIEF_READ_H

#include "partition/router/kept_cuts.h"

struct frontend;

/* Appends the response of a request whose claim has the cut's version. c is a reader outside a transaction, and sees
 * its earlier snapshot again afterwards. False: the read is long, fails or needs a replay, and out is unchanged. The
 * caller then takes its usual path, which also reports any error. */
bool brief_read(const struct frontend *f, struct query_conn *c, const struct cut_view *view,
		const struct query_request *request, const struct query_read_limits *limits, struct buf *out);

#endif
