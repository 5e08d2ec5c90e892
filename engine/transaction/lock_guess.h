/*
 * lock_guess.h - guesses which transactions of the default kind will write what they are about to read.
 *
 * After a plain BEGIN, the first write fails if a read is outdated, and most ORMs do not retry. So the master remembers
 * the forms of such a transaction's reads, up to the outdated one. Later transactions that begin with the same reads
 * take the write lock before that read, as long as most of them go on to write.
 *
 * A guess only changes who waits. The first write checks the reads in any case, and a transaction that loses a guessed
 * lock goes on with its snapshot. struct lock_guesses is for any thread.
 */
#ifndef GRIZZLY_ENGINE_TRANSACTION_LOCK_GUESS_H
#define GRIZZLY_ENGINE_TRANSACTION_LOCK_GUESS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define LOCK_GUESS_MS         500 /* if the lock has had one holder for so long, nobody has or awaits it by a guess */
#define LOCK_GUESS_STATEMENTS 48  /* a transaction's later reads are not guessed at */
#define LOCK_GUESS_SLOTS      16384

struct lock_guess_slot {
	_Atomic uint32_t key;
	_Atomic int score; /* the recent transactions that have written, minus those that have not */
};

/* All zero at first. */
struct lock_guesses {
	struct lock_guess_slot slots[LOCK_GUESS_SLOTS];
};

/* Of one transaction. All zero at first. */
struct lock_guess {
	/* By the statement's position: a hash of the forms of all reads up to this one; 0: it is no read. */
	uint32_t keys[LOCK_GUESS_STATEMENTS];
};

/* Notes a read before the transaction's first write. Returns whether it should have the lock. May be repeated. */
bool lock_guess_read(struct lock_guesses *all, struct lock_guess *g, size_t position, const char *sql, size_t len);

/* The transaction has tried its first write, or has ended without one. Both clear g. */
void lock_guess_end(struct lock_guesses *all, struct lock_guess *g, bool has_written);
void lock_guess_fail(struct lock_guesses *all, struct lock_guess *g, size_t outdated_position);

#endif
