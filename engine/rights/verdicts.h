/* verdicts.h - remembers the texts that SQLite's check has not refused. It forgets all of them when it is full. Pure. */
#ifndef GRIZZLY_ENGINE_RIGHTS_VERDICTS_H
#define GRIZZLY_ENGINE_RIGHTS_VERDICTS_H

#include <stddef.h>
#include <stdint.h>

#define VERDICTS_BYTES_MAX ((size_t)2 << 20)

struct verdict_key {
	uint64_t rights; /* a hash of the role's */
	const char *sql;
	size_t len;
};

struct verdict {
	uint64_t schema_version; /* as in struct schema_names; 0: the verdict holds for any schema */
	unsigned undecided;      /* the number of such statements in the text */
};

/* Zero-initialise it. */
struct verdicts {
	struct verdict_entry **buckets;
	size_t bytes;
};

struct verdict *verdicts_find(const struct verdicts *all, struct verdict_key key); /* NULL: there is none */
/* Adds or replaces one, unless the text is very long or memory is short. */
void verdicts_put(struct verdicts *all, struct verdict_key key, struct verdict verdict);
void verdicts_clear(struct verdicts *all); /* frees all its memory */

#endif
