/* name_hash.h - hashes of SQL's names. They ignore case, and quotes wherever these stand. */
#ifndef GRIZZLY_COMMON_SQL_NAME_HASH_H
#define GRIZZLY_COMMON_SQL_NAME_HASH_H

#include <ctype.h>
#include <stdint.h>

#include "common/sql/lexer.h"

static inline uint64_t sql_token_hash(const struct sql_token *name)
{
	uint64_t hash = 0xCBF29CE484222325; /* FNV-1a */

	for (const char *p = name->start; p < name->end; p++)
		if (!sql_is_quote(*p) && *p != ']')
			hash = (hash ^ (uint64_t)tolower((unsigned char)*p)) * 0x100000001B3;
	return hash;
}

static inline uint64_t sql_name_hash(const char *name)
{
	return sql_token_hash(&(struct sql_token){.start = name, .end = name + strlen(name)});
}

#endif
