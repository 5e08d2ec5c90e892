/* master_clock.c - see master_clock.h. */
#include "proxy/rules/master_clock.h"

#include <stdlib.h>
#include <sys/param.h>

#include "common/base/hex.h"
#include "common/base/integer.h"
#include "common/json/json.h"

/* A key may be 5 minutes ahead. With this limit it stays within that, even if this machine's clock runs fast. */
#define READING_AGE_MS_MAX 240000
#define LAG_MS_MAX         1000
#define UUID_TIME_MAX      (((uint64_t)1 << 47) - 1)

bool master_clock_read(struct master_clock *c, struct span response, uint64_t round_trip_ms, struct local_time now)
{
	struct json *document = json_parse(response.p, span_len(response), NULL);
	const struct json *result = json_get(json_get(json_first(json_get(document, "results")), "response"), "result");
	const char *text = json_get_string(json_first(json_first(json_get(result, "rows"))), "value");
	uint64_t time_ms;
	const bool is_valid = integer_parse(text, 0, UUID_TIME_MAX, &time_ms);

	json_free(document);
	if (is_valid)
		*c = (struct master_clock){.time_ms = time_ms, .read_at = now, .is_exact = round_trip_ms <= LAG_MS_MAX};
	return is_valid;
}

bool master_clock_is_current(const struct master_clock *c, struct local_time now)
{
	const uint64_t age_ms = now.mono_ms - c->read_at.mono_ms;
	const int64_t jump_ms = (int64_t)(now.wall_ms - c->read_at.wall_ms - age_ms);

	return c->is_exact && age_ms <= READING_AGE_MS_MAX && llabs(jump_ms) <= LAG_MS_MAX;
}

void master_clock_make_key(const struct master_clock *c, struct local_time now, const uint8_t random[UUID_RANDOM_BYTES],
			   char out[UUID_SIZE])
{
	static const uint8_t group_bytes[] = {4, 2, 2, 2, 6};
	const uint64_t time_ms = c->time_ms + MIN(now.mono_ms - c->read_at.mono_ms, READING_AGE_MS_MAX);
	uint8_t bytes[16];

	for (int i = 0; i < 6; i++)
		bytes[i] = (uint8_t)(time_ms >> 8 * (5 - i));
	memcpy(bytes + 6, random, UUID_RANDOM_BYTES);
	bytes[6] = 0x70 | (bytes[6] & 0x0f); /* the version */
	bytes[8] = 0x80 | (bytes[8] & 0x3f); /* the variant */
	for (size_t i = 0, at = 0; i < sizeof(group_bytes); at += group_bytes[i++]) {
		if (i > 0)
			*out++ = '-';
		out = hex_format(out, bytes + at, group_bytes[i]);
	}
}
