/* retention.c - see retention.h. */
#include "common/feed/retention.h"

#include <sys/param.h>

#include "common/feed/reader.h"

#define GROUP_BYTES     (32 << 10) /* small batches share one pass, which saves statements and changed pages */
#define PAUSE_US        20000
#define INTERVAL_MAX_US 60000000
#define UNMERGED_FACTOR 4

static bool is_beyond(const struct feed_pruning *p, const struct feed_row *row)
{
	if (p->unmerged_seq != 0 && row->seq > p->floor && row->seq + row->count > p->unmerged_seq)
		return p->total - row->total >= UNMERGED_FACTOR * p->retention.keep_bytes;
	return row->seq <= p->floor || p->total - row->total >= p->retention.keep_bytes ||
	       row->time_us + p->retention.keep_s * 1000000 <= p->now_us;
}

bool feed_pruning_take(struct feed_pruning *p, const struct feed_row *row)
{
	if (p->keep_seq != 0 && !is_beyond(p, row))
		return false;
	p->keep_seq = row->seq;
	p->freed_bytes += p->kept_len;
	p->kept_len = row->len;
	p->has_backlog = p->freed_bytes >= p->budget_bytes;
	return !p->has_backlog;
}

uint64_t feed_pruning_budget(uint64_t *added_bytes, uint64_t batch_bytes)
{
	uint64_t sum = *added_bytes + batch_bytes;

	/* A pass does not count its own batch. So the batch after a large one prunes too, however small it is. */
	*added_bytes = sum < GROUP_BYTES ? sum : batch_bytes < GROUP_BYTES ? 0 : GROUP_BYTES;
	return sum < GROUP_BYTES ? 0 : 2 * sum;
}

uint64_t feed_pruning_interval_us(const struct feed_retention *retention, bool has_backlog)
{
	return has_backlog ? PAUSE_US : MIN(retention->keep_s * 1000000 / 2, INTERVAL_MAX_US);
}
