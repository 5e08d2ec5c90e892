/*
 * number.h - integers and reals as decimal text, fast and exact.
 *
 * Reals are written with the fewest digits that read back as the same double, and always with a point or an exponent,
 * so that 1.0 stays a real. Pure, cannot fail.
 */
#ifndef GRIZZLY_COMMON_JSON_NUMBER_H
#define GRIZZLY_COMMON_JSON_NUMBER_H

#include <stddef.h>
#include <stdint.h>

#define NUMBER_TEXT_MAX 32 /* room that out needs; no NUL is written */

/* Each returns the number of bytes written to out. */
size_t number_put_uint(char *out, uint64_t v);
size_t number_put_int(char *out, int64_t v);
size_t number_put_real(char *out, double v); /* v is finite */

#define NUMBER_POWER_MIN   (-292)
#define NUMBER_POWER_MAX   324
#define NUMBER_POWER_COUNT (NUMBER_POWER_MAX - NUMBER_POWER_MIN + 1)

__extension__ typedef unsigned __int128 uint128;

/* The first 128 bits of each power of ten in that range, rounded up. */
void number_make_powers(uint128 out[NUMBER_POWER_COUNT]);

#endif
