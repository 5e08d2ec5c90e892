/* retention.c - see retention.h. */
#include "common/wal/retention.h"

#include <sys/param.h>

/* The segment being filled, and the spare that is made for the one after it. */
#define ROOM_SEGMENTS 2u

/* The headroom takes what all nodes on the disk write between two looks at it. With small segments, the mark tells. */
#define HEADROOM_SEGMENTS     8u
#define HEADROOM_MIN          ((uint64_t)16 << 20)
#define HEADROOM_FOR_MARK_MAX ((uint64_t)128 << 20)

#define RECENT_SEGMENTS 2u /* a healthy replica may need these from the next master */
#define GROWTH_SHARE    4u /* a disk is filling if the node's files cannot grow by this part */

uint64_t retention_limit(const struct retention_policy *p)
{
	return p->max_bytes - p->max_bytes / 8 - ROOM_SEGMENTS * p->segment_size_bytes;
}

uint64_t retention_after_cut(const struct retention_policy *p)
{
	uint64_t most = retention_limit(p) / 2;

	return p->keep_bytes < most ? p->keep_bytes : most;
}

void retention_decide(const struct retention_policy *p, const struct retention_facts *f, struct retention_plan *out)
{
	out->over = f->log_bytes > retention_limit(p);
	out->keep_lsn = out->over ? MIN(f->cut_lsn, f->needed_lsn) : f->keep_lsn;
	if (!out->over && f->archiving && f->archived_lsn + 1 < out->keep_lsn)
		out->keep_lsn = f->archived_lsn + 1;
}

static uint64_t minus(uint64_t a, uint64_t b)
{
	return a > b ? a - b : 0;
}

static uint64_t headroom(const struct retention_policy *p)
{
	const uint64_t for_mark = MIN(2 * p->low_space_bytes, HEADROOM_FOR_MARK_MAX);
	const uint64_t for_segments = MAX(HEADROOM_SEGMENTS * p->segment_size_bytes, HEADROOM_MIN);

	return MAX(for_mark, for_segments);
}

static uint64_t usable_bytes(const struct retention_policy *p, const struct retention_disk *d)
{
	return minus(d->free_bytes, p->low_space_bytes + (d->is_low ? p->low_space_bytes / 8 : 0) + d->growth_bytes);
}

struct retention_budget retention_budget(const struct retention_policy *p, const struct retention_disk *d)
{
	const uint64_t wanted = headroom(p), usable = usable_bytes(p, d);
	const uint64_t recent = RECENT_SEGMENTS * p->segment_size_bytes;
	const uint64_t rest = MAX(minus(d->segment_bytes, minus(wanted, usable)), recent);

	if (usable >= wanted)
		return (struct retention_budget){.pressure = RETENTION_ROOM, .keep_bytes = p->keep_bytes};
	if (usable >= wanted / 2)
		return (struct retention_budget){.pressure = RETENTION_SHORT, .keep_bytes = MIN(p->keep_bytes, rest)};
	/* A replica that is cut off gets a snapshot, which must not cost more space than its log. */
	return (struct retention_budget){.pressure = usable >= wanted / 4 ? RETENTION_TIGHT : RETENTION_CRITICAL,
					 .keep_bytes = MIN(p->keep_bytes, minus(d->segment_bytes, wanted - usable)),
					 .hold_bytes = d->db_bytes + recent};
}

bool retention_disk_is_filling(const struct retention_policy *p, const struct retention_disk *d, uint64_t needed_bytes)
{
	const uint64_t usable = usable_bytes(p, d), dispensable = minus(d->segment_bytes, needed_bytes);

	return usable < headroom(p) / 2 || usable < minus((d->db_bytes + needed_bytes) / GROWTH_SHARE, dispensable);
}
