/*
 * load_sample.h - what a node did between two readings of its histograms: one entry of GET /history. Pure.
 */
#ifndef GRIZZLY_NODE_ROUTES_LOAD_SAMPLE_H
#define GRIZZLY_NODE_ROUTES_LOAD_SAMPLE_H

#include "common/base/timings.h"

/* Percentiles are interpolated within the histogram's buckets. Above its last bound, they are the mean of the requests
 * there. 0: there was no such request. */
struct load_sample {
	uint64_t reads, writes, forwarded;
	uint64_t p50_us, p99_us; /* of all these requests */
	uint64_t quorum_p50_us, quorum_p99_us;
};

struct load_sample load_sample_between(const struct timings *before, const struct timings *after);

#endif
