/* hex.c - see hex.h. */
#include "common/base/hex.h"

char *hex_format(char *out, const uint8_t *bytes, size_t len)
{
	static const char digits[] = "0123456789abcdef";

	for (size_t i = 0; i < len; i++) {
		*out++ = digits[bytes[i] >> 4];
		*out++ = digits[bytes[i] & 15];
	}
	*out = '\0';
	return out;
}

void hex_put(struct buf *out, const uint8_t *bytes, size_t len)
{
	if (!buf_reserve(out, 2 * len + 1))
		return;
	hex_format((char *)out->data + out->len, bytes, len);
	out->len += 2 * len;
}

/* -1 for any other character. Each request of a stream has a baton of random digits, which branches mispredict. */
static int lower_case_digit(char c)
{
	static const uint8_t successors[256] = {['0'] = 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, ['a'] = 11, 12, 13, 14, 15, 16};

	return successors[(uint8_t)c] - 1;
}

bool hex_is_digits(const char *text, size_t len)
{
	size_t i;

	for (i = 0; i < len; i++)
		if (lower_case_digit(text[i]) < 0)
			return false;
	return true;
}

bool hex_parse(uint8_t *out, size_t size, const char *text)
{
	size_t i;

	if (strlen(text) != 2 * size || !hex_is_digits(text, 2 * size))
		return false;
	for (i = 0; i < size; i++)
		out[i] = (uint8_t)(16 * lower_case_digit(text[2 * i]) + lower_case_digit(text[2 * i + 1]));
	return true;
}

int hex_byte(const char *p)
{
	return hex_digit(p[0]) < 0 || hex_digit(p[1]) < 0 ? -1 : hex_digit(p[0]) << 4 | hex_digit(p[1]);
}
