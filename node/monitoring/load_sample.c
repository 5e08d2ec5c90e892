/* load_sample.c - see load_sample.h. */
#include "node/monitoring/load_sample.h"

#include <assert.h>

struct distribution {
	uint64_t counts[HISTOGRAM_BOUNDS_MAX + 1];
	uint64_t total;
	uint64_t sum_us;
};

/* Returns how many were added. */
static uint64_t add_difference(struct distribution *d, const struct timings *before, const struct timings *after,
			       enum timing which)
{
	const uint64_t sum_was = before->stages[which].sum, sum_is = after->stages[which].sum;
	uint64_t added = 0;

	for (size_t i = 0; i <= histogram_us.count; i++) {
		uint64_t was = before->stages[which].counts[i], is = after->stages[which].counts[i];
		uint64_t more = is > was ? is - was : 0;

		d->counts[i] += more;
		added += more;
	}
	d->total += added;
	d->sum_us += sum_is > sum_was ? sum_is - sum_was : 0;
	return added;
}

/* The last bucket has no upper bound, so its mean is estimated from the part of the sum that the others leave. */
static uint64_t mean_above_bounds_us(const struct distribution *d)
{
	const uint64_t count = d->counts[histogram_us.count];
	uint64_t low = 0, others_us = 0, mean_us;

	assert(count > 0);
	for (size_t i = 0; i < histogram_us.count; i++) {
		others_us += d->counts[i] * ((low + histogram_us.bounds[i]) / 2);
		low = histogram_us.bounds[i];
	}
	mean_us = d->sum_us > others_us ? (d->sum_us - others_us) / count : 0;
	return mean_us > low ? mean_us : low;
}

static uint64_t percentile_us(const struct distribution *d, double fraction)
{
	double rank = fraction * (double)d->total;
	uint64_t low = 0;

	for (size_t i = 0; i < histogram_us.count && d->total > 0; i++) {
		double count = (double)d->counts[i];

		if (rank <= count)
			return low + (uint64_t)((double)(histogram_us.bounds[i] - low) * rank / count);
		rank -= count;
		low = histogram_us.bounds[i];
	}
	return d->counts[histogram_us.count] > 0 ? mean_above_bounds_us(d) : low;
}

struct load_sample load_sample_between(const struct timings *before, const struct timings *after)
{
	struct distribution requests = {0}, quorum = {0};
	struct load_sample sample;

	sample.reads = add_difference(&requests, before, after, TIMING_READ_WHOLE);
	sample.reads += add_difference(&requests, before, after, TIMING_SLOW_WHOLE);
	sample.writes = add_difference(&requests, before, after, TIMING_WRITE_WHOLE);
	sample.forwarded = add_difference(&requests, before, after, TIMING_FORWARD_WHOLE);
	sample.forwarded += add_difference(&requests, before, after, TIMING_FEDERATED_WHOLE);
	add_difference(&quorum, before, after, TIMING_WRITE_QUORUM);
	sample.p50_us = percentile_us(&requests, 0.5);
	sample.p99_us = percentile_us(&requests, 0.99);
	sample.quorum_p50_us = percentile_us(&quorum, 0.5);
	sample.quorum_p99_us = percentile_us(&quorum, 0.99);
	return sample;
}
