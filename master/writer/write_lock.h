/*
 * write_lock.h - which interactive transaction holds the write lock, and when it loses the lock.
 *
 * As on a SQLite file, one transaction holds the lock at a time, and all other writes wait for it. While nobody waits,
 * the holder may keep it without limit. A transaction that has only guessed that it will write (lock_guess.h) keeps
 * it briefly, and loses nothing with it.
 *
 * Settings and metrics call the lock the "write turn". A pure core: no clock, no mutex; used under the writer's mutex.
 * Times are in microseconds and never 0.
 */
#ifndef GRIZZLY_MASTER_WRITER_WRITE_LOCK_H
#define GRIZZLY_MASTER_WRITER_WRITE_LOCK_H

#include <stdbool.h>
#include <stdint.h>

#define WRITE_LOCK_HURRY_US     1000000 /* left to the holder when the cluster itself needs the writer */
#define WRITE_LOCK_PAUSE_MIN_US 3000    /* if single writes waited longer, the next grant is delayed by as much, */
#define WRITE_LOCK_PAUSE_MAX_US 100000  /* but by no more than this */
#define WRITE_LOCK_GROUP_US     6000    /* the longest delay of a sync for the commits of the next holders */

/* Why the lock is released. */
enum lock_end {
	LOCK_KEPT,      /* it is not */
	LOCK_FINISHED,  /* the client sent COMMIT or ROLLBACK, or closed the stream; or a guess has ended */
	LOCK_FAILED,    /* an error rolled back the whole transaction */
	LOCK_EXPIRED,   /* others waited too long */
	LOCK_GAVE_WAY,  /* a switchover or a membership change needs the writer */
	LOCK_NO_QUORUM, /* what the holder has seen may never be committed */
	LOCK_ABANDONED, /* the holder's stream is gone */
	LOCK_END_COUNT
};

/* All zero at first, except for wanted_max_us. */
struct write_lock {
	uint64_t holder; /* a stream's number; 0: the lock is free */
	bool is_guess;
	bool is_abandoned;
	uint64_t began_us;
	uint64_t next_us; /* the lock is not granted before this time */

	/* These limits apply only while others wait. */
	uint64_t wanted_max_us; /* from the first wait on: query.timeout_max_ms */
	uint64_t idle_max_us;   /* between two requests of this holder */

	/* Since when each of these has been true; 0: it is not true. */
	uint64_t certain_since_us; /* there is a holder that does not merely guess */
	uint64_t silent_since_us;  /* the holder has sent no request */
	uint64_t wanted_since_us;  /* a write or a transaction has waited for this holder, even if it has given up */
	uint64_t blocks_since_us;  /* a single write waits */
	uint64_t hurried_since_us; /* the cluster waits */

	unsigned delayed_count; /* finished transactions whose sync is delayed */
	uint64_t sync_due_us;   /* when that delay ends */

	uint64_t last_holder;
	uint64_t busy_holder; /* the last one that has expired because of wanted_max_us */
	enum lock_end last_end;
	uint64_t ends_total[LOCK_END_COUNT];
	uint64_t held_total_us;
};

struct lock_facts {
	bool writes_wait;       /* single writes wait because of the holder */
	bool transactions_wait; /* other transactions wait for the lock */
	bool cluster_waits;     /* a switchover or a membership change waits */
	bool is_hurried;        /* a switchover waits for the open transactions, which may still get the lock */
	bool lacks_quorum;
};

bool write_lock_may_grant(const struct write_lock *l, const struct lock_facts *f, uint64_t now_us);
void write_lock_grant(struct write_lock *l, uint64_t holder, bool is_guess, uint64_t now_us);
/* The stream asks for the lock. False: it must wait, because it does not have it by a guess, or only guesses again. */
bool write_lock_confirm_guess(struct write_lock *l, uint64_t holder, bool is_guess, uint64_t now_us);

/* A request of the holder has arrived; it has got its response, and the transaction continues. */
void write_lock_on_request(struct write_lock *l);
void write_lock_on_response(struct write_lock *l, uint64_t idle_max_us, uint64_t now_us);

/* Why the holder must lose the lock now, or LOCK_KEPT. Notes since when others wait: call it whenever that changes. */
enum lock_end write_lock_check(struct write_lock *l, const struct lock_facts *f, uint64_t now_us);
void write_lock_release(struct write_lock *l, enum lock_end why, uint64_t now_us);

/* Whether a job that has waited since since_us gives up. busy_timeout_us counts only the wait behind one holder. */
bool write_lock_is_busy(const struct write_lock *l, uint64_t since_us, uint64_t busy_timeout_us, uint64_t now_us);
bool write_lock_ends_guesses(const struct write_lock *l, uint64_t now_us); /* both the holder's and the waiters' */

/* Group commit: true if the sync of the transaction that has just ended can wait for the next holders. It can if
 * transactions are short, and if enough of them wait for the lock to keep the writer busy during the sync. */
bool write_lock_delays_sync(struct write_lock *l, unsigned waiting_count, uint64_t now_us);

const char *lock_end_name(enum lock_end end); /* "finished", … */

#endif
