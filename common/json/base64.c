/* base64.c - see base64.h. */
#include "common/json/base64.h"

#include <string.h>

#define EIGHT_FROM(n) (n), (n) + 1, (n) + 2, (n) + 3, (n) + 4, (n) + 5, (n) + 6, (n) + 7

/* Returns 0 to 63, or UINT32_MAX. OpenSSL's decoder is three times as slow, and accepts white space and stray bits. */
static uint32_t digit_value(char c)
{
	/* clang-format off */
	static const uint8_t successors[256] = {
	    ['A'] = EIGHT_FROM(1), EIGHT_FROM(9), EIGHT_FROM(17), 25, 26,
	    ['a'] = EIGHT_FROM(27), EIGHT_FROM(35), EIGHT_FROM(43), 51, 52,
	    ['0'] = EIGHT_FROM(53), 61, 62,
	    ['+'] = 63, ['/'] = 64,
	};
	/* clang-format on */

	return successors[(uint8_t)c] - 1u;
}

static inline bool decode_group(uint8_t out[3], const char text[4])
{
	const uint32_t bits =
	    digit_value(text[0]) << 18 | digit_value(text[1]) << 12 | digit_value(text[2]) << 6 | digit_value(text[3]);

	out[0] = (uint8_t)(bits >> 16);
	out[1] = (uint8_t)(bits >> 8);
	out[2] = (uint8_t)bits;
	return bits >> 24 == 0;
}

/* The text has no padding. The bits that its last group leaves over must be zero. */
static bool decode_digits(uint8_t *out, size_t *out_len, const char *text, size_t len)
{
	const size_t groups = len / 4, rest = len % 4;
	char last[4] = {'A', 'A', 'A', 'A'};
	uint8_t bytes[3];

	for (size_t i = 0; i < groups; i++)
		if (!decode_group(out + 3 * i, text + 4 * i))
			return false;
	if (rest > 0) {
		memcpy(last, text + 4 * groups, rest);
		if (rest == 1 || !decode_group(bytes, last) || bytes[rest - 1] != 0)
			return false;
		memcpy(out + 3 * groups, bytes, rest - 1);
	}
	*out_len = 3 * groups + (rest > 0 ? rest - 1 : 0);
	return true;
}

bool base64_decode_any_padding(uint8_t *out, size_t *out_len, const char *text, size_t len)
{
	*out_len = 0;
	if (len > 0 && len % 4 == 0 && text[len - 1] == '=')
		len -= text[len - 2] == '=' ? 2 : 1;
	return decode_digits(out, out_len, text, len);
}

bool base64_decode(uint8_t *out, size_t *out_len, const char *text, size_t len)
{
	*out_len = 0;
	return len % 4 == 0 && base64_decode_any_padding(out, out_len, text, len);
}

bool base64_is_valid(const char *text, size_t len)
{
	uint8_t bytes[3];
	size_t count = sizeof(bytes);

	for (; len >= 4 && count == sizeof(bytes) && base64_decode(bytes, &count, text, 4); len -= 4)
		text += 4;
	return len == 0;
}
