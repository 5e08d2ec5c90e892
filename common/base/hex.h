/* hex.h - bytes as lower-case hexadecimal digits. Pure. */
#ifndef GRIZZLY_COMMON_BASE_HEX_H
#define GRIZZLY_COMMON_BASE_HEX_H

#include "common/base/buf.h"

/* Writes 2 * len digits and a NUL. Returns the position of the NUL. */
char *hex_format(char *out, const uint8_t *bytes, size_t len);
/* The digits of a cluster's id. */
struct hex_id {
	char text[33];
};
struct hex_id hex_id(const uint8_t id[16]);
void hex_put(struct buf *out, const uint8_t *bytes, size_t len);
bool hex_is_digits(const char *text, size_t len);
/* False: text is not exactly 2 * size digits. */
bool hex_parse(uint8_t *out, size_t size, const char *text);
/* The byte that two digits of either case stand for; -1: they are none. */
int hex_byte(const char *p);

/* The value of one digit of either case; -1: it is none. Safe in a signal handler. */
static inline int hex_digit(int c)
{
	if (c >= '0' && c <= '9')
		return c - '0';
	c |= 0x20;
	return c >= 'a' && c <= 'f' ? c - 'a' + 10 : -1;
}

#endif
