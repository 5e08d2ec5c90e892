/*
 * integer.h - parses unsigned decimal integers and checks their range. Pure.
 *
 * Unlike strtoul(), these functions accept only digits: a sign, a space or an overflow is an error.
 */
#ifndef GRIZZLY_COMMON_BASE_INTEGER_H
#define GRIZZLY_COMMON_BASE_INTEGER_H

#include <stdbool.h>
#include <stdint.h>

/* Parses the digits at the start of text. Returns the rest, or NULL if there is no number from min to max. */
const char *integer_take(const char *text, uint64_t min, uint64_t max, uint64_t *out);
/* The number must be the whole text. text and out may be NULL. */
bool integer_parse(const char *text, uint64_t min, uint64_t max, uint64_t *out);
/* Returns 0 where integer_parse() fails. */
uint64_t integer_or_zero(const char *text, uint64_t max);

#endif
