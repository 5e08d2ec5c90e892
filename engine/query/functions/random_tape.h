/*
 * random_tape.h - random() and randomblob() whose bytes can be recorded, so that a statement that is replayed gets the
 * same ones. Without a tape they are as SQLite's own. On the connection's thread.
 */
#ifndef GRIZZLY_ENGINE_QUERY_FUNCTIONS_RANDOM_TAPE_H
#define GRIZZLY_ENGINE_QUERY_FUNCTIONS_RANDOM_TAPE_H

#include <sqlite3.h>

#include "common/base/buf.h"

#define RANDOM_TAPE_BYTES_MAX ((size_t)1 << 20)

/* All zero: an empty one that records. */
struct random_tape {
	struct buf bytes;
	size_t read;      /* of bytes: given out */
	bool is_replayed; /* nothing is added */
	bool ran_out;     /* bytes were given out that are not on it */
	bool is_seeded;   /* all bytes are computed from the seed instead, and `read` counts the draws */
	uint64_t seed[2];
	bool lacks_cipher;         /* they must be those of release 0.8.0, of which one reveals the others */
	bool reserves;             /* rowids (reserved_rowids.h): the caller keeps first_rowid for any replay */
	int64_t first_rowid;       /* 0: the statement has reserved none */
	bool has_higher_row;       /* than that rowid, which so comes from an earlier run */
	struct rowid_holds *holds; /* those of its transaction; NULL: it reserves nothing */
	/* For the AUTOINCREMENT keys in a client's replay value. A term of 0 is unknown. */
	bool is_for_client;  /* the statement gets such a value */
	bool has_old_rowids; /* first_rowid comes from one */
	bool is_under_lock;  /* so the program may rely on a new key of any kind being its table's largest */
	uint64_t old_term;   /* in which that was reserved */
	uint64_t term;       /* in which it is reserved now */
};

bool random_tape_draw(struct random_tape *tape, void *out, size_t len); /* tape may be NULL. False: out of memory */

/* Each call looks at both tapes, which may be NULL. */
struct randomness {
	struct random_tape **tape;
	struct random_tape *source; /* gives the bytes that *tape does not have yet */
};

int random_tape_install(sqlite3 *db, struct randomness *randomness); /* an SQLite result code */

#endif
