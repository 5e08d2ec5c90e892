/* db_header.h - the header of an SQLite database, in page 1, and the big-endian integers of that file format. */
#ifndef GRIZZLY_COMMON_STORE_DB_HEADER_H
#define GRIZZLY_COMMON_STORE_DB_HEADER_H

#include <stdint.h>

/* Offsets. A field has four bytes unless its comment says otherwise. */
enum {
	DB_HEADER_PAGE_SIZE = 16,      /* two bytes; 1 means 65536 */
	DB_HEADER_RESERVED_BYTES = 20, /* one byte */
	DB_HEADER_CHANGE_COUNTER = 24,
	DB_HEADER_SIZE_PAGES = 28,
	DB_HEADER_FIRST_TRUNK = 32,
	DB_HEADER_FREE_PAGES = 36,
	DB_HEADER_SCHEMA_COOKIE = 40,
	DB_HEADER_LARGEST_ROOT = 52, /* 0 without auto_vacuum */
	DB_HEADER_VALID_FOR = 92,    /* SQLite trusts the size if this equals the change counter. */
	DB_HEADER_BYTES = 100,
};

static inline uint32_t load_u16be(const uint8_t *p)
{
	return (uint32_t)p[0] << 8 | p[1];
}

static inline uint32_t load_u32be(const uint8_t *p)
{
	return load_u16be(p) << 16 | load_u16be(p + 2);
}

static inline void store_u32be(uint8_t *p, uint32_t v)
{
	p[0] = (uint8_t)(v >> 24);
	p[1] = (uint8_t)(v >> 16);
	p[2] = (uint8_t)(v >> 8);
	p[3] = (uint8_t)v;
}

#endif
