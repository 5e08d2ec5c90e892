/* snapshot_header.c - see snapshot_header.h. */
#include "federation/remote/snapshot_header.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "common/base/hex.h"

#define TAG_NAME   "snapshot="
#define TAG_DIGITS 8

/* Returns 0 unless the text begins with exactly so many digits. */
static uint64_t read_number(const char *text, size_t digits)
{
	uint64_t number = 0;

	for (size_t i = 0; i < digits; i++) {
		const int digit = hex_digit(text[i]);

		if (digit < 0)
			return 0;
		number = number << 4 | (uint64_t)digit;
	}
	return hex_digit(text[digits]) < 0 ? number : 0;
}

bool snapshot_header_parse(struct snapshot_header *h, const char *value)
{
	*h = (struct snapshot_header){0};
	for (value += strspn(value, " "); *value != '\0'; value += strspn(value, " ")) {
		const char sign = *value++;
		const uint64_t id = read_number(value, SNAPSHOT_ID_DIGITS);

		if (id == 0)
			return false;
		if (sign == '-' && h->release_count < SNAPSHOT_RELEASES_MAX) {
			h->releases[h->release_count++] = id;
		} else if ((sign == '+' || sign == '=') && h->id == 0) {
			h->id = id;
			h->creates = sign == '+';
		} else {
			return false;
		}
		value += SNAPSHOT_ID_DIGITS;
	}
	return true;
}

static char *put_item(char *out, char sign, uint64_t id)
{
	return out + snprintf(out, sizeof(" +") + SNAPSHOT_ID_DIGITS, " %c%016" PRIx64, sign, id);
}

const char *snapshot_header_format(char out[SNAPSHOT_HEADER_SIZE], const struct snapshot_header *h)
{
	char *end = stpcpy(out, SNAPSHOT_HEADER ":");

	assert(h->release_count <= SNAPSHOT_RELEASES_MAX);
	if (h->id != 0)
		end = put_item(end, h->creates ? '+' : '=', h->id);
	for (size_t i = 0; i < h->release_count; i++)
		end = put_item(end, '-', h->releases[i]);
	return out;
}

const char *snapshot_tag_format(char out[SNAPSHOT_TYPE_SIZE], const char *content_type, uint32_t tag)
{
	int len;

	if (tag == 0)
		return content_type;
	len = snprintf(out, SNAPSHOT_TYPE_SIZE, "%s;" TAG_NAME "%08" PRIx32, content_type, tag);
	assert(len < SNAPSHOT_TYPE_SIZE);
	return out;
}

uint32_t snapshot_tag_parse(const char *content_type)
{
	const char *name = strstr(content_type, TAG_NAME);

	return name != NULL ? (uint32_t)read_number(name + strlen(TAG_NAME), TAG_DIGITS) : 0;
}
