/*
 * zone.c - see zone.h.
 *
 * A file has a header and a block with 32-bit times. From version 2 on, a second header, a block with 64-bit times and
 * the rule between two newlines follow. All numbers are big-endian.
 */
#include "common/zone/zone.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/buf.h"

#define HEADER_BYTES   44
#define VERSION_AT     4
#define COUNTS_AT      20
#define TYPE_BYTES     6 /* the offset, the daylight flag and the abbreviation's index */
#define RULE_BYTES_MAX 128

/* The header's counts, in their order. */
enum { UT_FLAGS, STANDARD_FLAGS, LEAP_SECONDS, TIMES, TYPES, CHARACTERS, COUNTS };

/* The pointers are into the file. */
struct block {
	bool is_version_1;
	size_t time_bytes;
	uint64_t counts[COUNTS];
	const uint8_t *times, *type_indexes, *types;
};

static int64_t load_signed(const uint8_t *p, size_t bytes)
{
	uint64_t value = p[0] >= 0x80 ? UINT64_MAX : 0;

	for (size_t i = 0; i < bytes; i++)
		value = value << 8 | p[i];
	return (int64_t)value;
}

static bool read_block(struct rd *r, size_t time_bytes, struct block *b)
{
	const uint8_t *header = rd_bytes(r, HEADER_BYTES);

	if (header == NULL || memcmp(header, "TZif", VERSION_AT) != 0)
		return false;
	b->is_version_1 = header[VERSION_AT] == 0;
	b->time_bytes = time_bytes;
	for (size_t i = 0; i < COUNTS; i++) {
		b->counts[i] = (uint32_t)load_signed(header + COUNTS_AT + 4 * i, 4);
		if (b->counts[i] > r->left)
			return false;
	}
	b->times = rd_bytes(r, b->counts[TIMES] * time_bytes);
	b->type_indexes = rd_bytes(r, b->counts[TIMES]);
	b->types = rd_bytes(r, b->counts[TYPES] * TYPE_BYTES);
	rd_bytes(r, b->counts[CHARACTERS] + b->counts[LEAP_SECONDS] * (time_bytes + 4) + b->counts[STANDARD_FLAGS] +
			b->counts[UT_FLAGS]);
	return !r->bad;
}

static bool read_offset(const struct block *b, size_t type, int32_t *offset_s)
{
	if (type >= b->counts[TYPES])
		return false;
	*offset_s = (int32_t)load_signed(b->types + type * TYPE_BYTES, 4);
	return *offset_s >= -ZONE_OFFSET_S_MAX && *offset_s <= ZONE_OFFSET_S_MAX;
}

static bool read_transitions(struct zone *zone, const struct block *b)
{
	for (size_t i = 0; i < zone->count; i++) {
		struct zone_transition *t = &zone->transitions[i];

		t->at_s = load_signed(b->times + i * b->time_bytes, b->time_bytes);
		if (!read_offset(b, b->type_indexes[i], &t->offset_s) || (i > 0 && t->at_s <= t[-1].at_s))
			return false;
	}
	return read_offset(b, 0, &zone->first_offset_s);
}

/* A later version of the format may append more. */
static bool read_rule(struct zone *zone, struct rd *r)
{
	const uint8_t *end = rd_u8(r) == '\n' ? memchr(r->p, '\n', r->left) : NULL;
	char text[RULE_BYTES_MAX] = "";

	if (end == NULL || end - r->p >= RULE_BYTES_MAX)
		return false;
	memcpy(text, r->p, (size_t)(end - r->p));
	zone->has_rule = end > r->p;
	return !zone->has_rule || zone_rule_parse(&zone->rule, text);
}

enum db_err zone_parse(struct zone *zone, const void *bytes, size_t len, struct errmsg *em)
{
	struct block b;
	struct rd r;

	*zone = (struct zone){0};
	rd_init(&r, bytes, len);
	if (!read_block(&r, 4, &b) || (!b.is_version_1 && !read_block(&r, 8, &b)))
		return errmsg_set(em, DB_CORRUPT, "the file is not a complete TZif file");
	if (b.time_bytes == 8 && !read_rule(zone, &r))
		return errmsg_set(em, DB_CORRUPT, "the TZif file has an invalid rule");
	zone->count = b.counts[TIMES];
	if (zone->count > 0 && (zone->transitions = calloc(zone->count, sizeof(*zone->transitions))) == NULL)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	if (read_transitions(zone, &b))
		return DB_OK;
	zone_fini(zone);
	return errmsg_set(em, DB_CORRUPT, "the TZif file has an invalid transition or offset");
}

void zone_fini(struct zone *zone)
{
	free(zone->transitions);
	*zone = (struct zone){0};
}

static int32_t offset_before(const struct zone *zone, size_t transition)
{
	return transition > 0 ? zone->transitions[transition - 1].offset_s : zone->first_offset_s;
}

int32_t zone_offset(const struct zone *zone, int64_t time_s, enum zone_clock clock)
{
	size_t passed = 0, end = zone->count;

	while (passed < end) {
		const size_t middle = passed + (end - passed) / 2;
		const struct zone_transition *t = &zone->transitions[middle];

		if (t->at_s <= time_s - zone_clock_shift(clock, offset_before(zone, middle), t->offset_s))
			passed = middle + 1;
		else
			end = middle;
	}
	if (passed == zone->count && zone->has_rule)
		return zone_rule_offset(&zone->rule, time_s, clock);
	return offset_before(zone, passed);
}
