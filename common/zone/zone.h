/*
 * zone.h - a time zone, read from the bytes of a TZif file (RFC 8536). Pure.
 *
 * It keeps only the offsets from UTC. Leap seconds and abbreviations are skipped.
 */
#ifndef GRIZZLY_COMMON_ZONE_ZONE_H
#define GRIZZLY_COMMON_ZONE_ZONE_H

#include <stddef.h>

#include "common/base/err.h"
#include "common/zone/zone_rule.h"

#define ZONE_OFFSET_S_MAX (26 * 3600) /* in either direction */

/* All zero: UTC. */
struct zone {
	int32_t first_offset_s; /* before the first transition */
	struct zone_transition {
		int64_t at_s;     /* UTC; ascending */
		int32_t offset_s; /* from then on */
	} * transitions;
	size_t count;
	bool has_rule;
	struct zone_rule rule; /* applies after the last transition */
};

/* DB_CORRUPT or DB_NOMEM; the zone then needs no zone_fini(). */
enum db_err zone_parse(struct zone *zone, const void *bytes, size_t len, struct errmsg *em) MUST_CHECK;
void zone_fini(struct zone *zone);

/* Seconds east of Greenwich. time_s counts from 1970, and is within a million years of it. */
int32_t zone_offset(const struct zone *zone, int64_t time_s, enum zone_clock clock);

#endif
