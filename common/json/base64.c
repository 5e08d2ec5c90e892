/* base64.c - see base64.h. */
#include "common/json/base64.h"

/* 0 to 63, or -1. */
static int digit_value(char c)
{
	if (c >= 'A' && c <= 'Z')
		return c - 'A';
	if (c >= 'a' && c <= 'z')
		return c - 'a' + 26;
	if (c >= '0' && c <= '9')
		return c - '0' + 52;
	if (c == '+')
		return 62;
	return c == '/' ? 63 : -1;
}

/* One group of 4 - padding digits; the bits that padding leaves over must be zero. */
static bool decode_group(uint8_t *out, const char *text, size_t padding)
{
	uint32_t bits = 0;
	size_t i;

	for (i = 0; i < 4; i++) {
		int value = i < 4 - padding ? digit_value(text[i]) : 0;

		if (value < 0)
			return false;
		bits = bits << 6 | (uint32_t)value;
	}
	for (i = 0; i < 3 - padding; i++)
		out[i] = (uint8_t)(bits >> (16 - 8 * i));
	return padding == 0 || (bits & ((1u << 8 * padding) - 1)) == 0;
}

bool base64_decode(uint8_t *out, size_t *out_len, const char *text, size_t len)
{
	size_t padding = 0;
	size_t i;

	*out_len = 0;
	if (len % 4 != 0)
		return false;
	if (len > 0 && text[len - 1] == '=')
		padding = text[len - 2] == '=' ? 2 : 1;
	for (i = 0; i < len; i += 4) {
		size_t group_padding = i + 4 == len ? padding : 0;

		if (!decode_group(out + *out_len, text + i, group_padding))
			return false;
		*out_len += 3 - group_padding;
	}
	return true;
}

bool base64_decode_any_padding(uint8_t *out, size_t *out_len, const char *text, size_t len)
{
	size_t rest = len % 4;

	if (!base64_decode(out, out_len, text, len - rest))
		return false;
	if (rest == 0)
		return true;
	if (rest == 1 || *out_len % 3 != 0 || !decode_group(out + *out_len, text + len - rest, 4 - rest))
		return false;
	*out_len += rest - 1;
	return true;
}

bool base64_is_valid(const char *text, size_t len)
{
	uint8_t bytes[3];
	size_t count = sizeof(bytes);

	for (; len >= 4 && count == sizeof(bytes) && base64_decode(bytes, &count, text, 4); len -= 4)
		text += 4;
	return len == 0;
}
