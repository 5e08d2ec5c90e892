/* hex.c - see hex.h. */
#include "common/base/hex.h"

#include <ctype.h>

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

struct hex_id hex_id(const uint8_t id[16])
{
	struct hex_id hex = {0};

	hex_format(hex.text, id, 16);
	return hex;
}

void hex_put(struct buf *out, const uint8_t *bytes, size_t len)
{
	if (!buf_reserve(out, 2 * len + 1))
		return;
	hex_format((char *)out->data + out->len, bytes, len);
	out->len += 2 * len;
}

bool hex_is_digits(const char *text, size_t len)
{
	size_t i;

	for (i = 0; i < len; i++)
		if (hex_digit(text[i]) < 0 || isupper((unsigned char)text[i]))
			return false;
	return true;
}

bool hex_parse(uint8_t *out, size_t size, const char *text)
{
	size_t i;

	if (strspn(text, "0123456789abcdef") != 2 * size || text[2 * size] != '\0')
		return false;
	for (i = 0; i < size; i++)
		out[i] = (uint8_t)hex_byte(text + 2 * i);
	return true;
}

int hex_byte(const char *p)
{
	return hex_digit(p[0]) < 0 || hex_digit(p[1]) < 0 ? -1 : hex_digit(p[0]) << 4 | hex_digit(p[1]);
}
