/*
 * journal.h - what the proxy remembers of a stream that the master keeps, so that it can rebuild it on another. Pure.
 *
 * Clients get the master's own batons. So a journal is only a cache, and a transaction goes on without it.
 *
 * Invariants: (1) No entry can commit, so a replay alone commits nothing. (2) `baton` names a stream that has run all
 * entries, or one that is gone; never one that has run only some of them.
 */
#ifndef GRIZZLY_PROXY_RULES_JOURNAL_H
#define GRIZZLY_PROXY_RULES_JOURNAL_H

#include <sys/queue.h>

#include "engine/transaction/baton.h"
#include "proxy/rules/failure.h"
#include "proxy/rules/relay_rules.h"
#include "proxy/rules/request_body.h"

#define JOURNAL_BYTES_MAX  ((size_t)16 << 20)
#define JOURNALS_BYTES_MAX ((size_t)256 << 20)
#define JOURNAL_BUCKETS    4096

/* One request that has been executed. */
struct journal_entry {
	STAILQ_ENTRY(journal_entry) next;
	enum pipeline_form form;
	bool has_hash; /* False: the proxy has written it, to store SQL. */
	uint64_t hash; /* of its results */
	struct step_hint *hints;
	size_t step_count, len;
	char body[];
};

struct journal {
	char baton[BATON_SIZE];       /* for the next request; a replay changes it */
	char first_baton[BATON_SIZE]; /* for the first entry; it needs nothing on the master */
	char stale_baton[BATON_SIZE]; /* of a stream that an interrupted replay has left; "": none */
	STAILQ_HEAD(, journal_entry) entries;
	struct stored_sql stored;
	enum url_path prefix; /* of the request that began the transaction */
	struct buf headers;   /* for requests on behalf of the client */

	bool can_replay; /* The entries are complete. */
	bool knows_stored_sql, may_have_temporaries;
	bool is_in_transaction, began_with_begin, has_locks, has_group_locks;
	unsigned bucket;     /* that the stream's last response has suggested for the key of its COMMIT; 0: none */
	uint64_t generation; /* of the hosts, in which the stream was last seen alive */
	uint64_t checked_generation; /* in which the proxy has last tried to recover it unasked */
	uint64_t used_ms, transaction_began_ms;
	uint64_t unanswered_ms;        /* when one of its requests last got no response; 0: never */
	unsigned replay_count;         /* of those that have succeeded */
	struct failure replay_failure; /* of the last one, or why none is possible */

	struct job *job;       /* the client's running request; NULL: it is idle */
	struct replay *replay; /* the running one */

	/* Private. */
	LIST_ENTRY(journal) chained;
	TAILQ_ENTRY(journal) listed;
	char clients_baton[BATON_SIZE]; /* "": it is not in the table */
	size_t entry_bytes, bytes;
	char token[];
};

struct journals {
	LIST_HEAD(, journal) buckets[JOURNAL_BUCKETS];
	TAILQ_HEAD(journal_list, journal) list; /* least recently used first */
	size_t count, bytes;
	uint64_t overflows;  /* streams that have lost their protection to a limit */
	bool has_one_client; /* Its journal may then take all the memory, and is never too old. */
};

/* Like baton_parse(), for the proxy's copies, in which "" stands for a null baton. */
struct baton baton_parse_kept(const char *text);
/* Whether the master keeps a stream for this baton, and has reported no loss. */
bool baton_names_stream(const char *text);

void journals_init(struct journals *t);
struct journal *journals_find(struct journals *t, const char *token, const char *baton);
/* Finds it by any baton of the same transaction. */
struct journal *journals_find_by_key(struct journals *t, const char *token, uint64_t key);
/* Returns an idle journal that should be freed, because of its age or the limit on memory, or NULL. */
struct journal *journals_find_obsolete(struct journals *t, uint64_t now_ms);

/* For a request whose baton is not in the table. baton may be NULL, and is shorter than BATON_SIZE. NULL: no memory. */
struct journal *journal_create(const char *token, const char *baton);
void journal_free(struct journals *t, struct journal *j); /* It has no running replay. */

/* Gives up the entries, until the stream's next transaction. */
void journal_stop(struct journals *t, struct journal *j);

/* The same because of a limit on memory, which the client is told if it loses the transaction. */
void journal_overflow(struct journals *t, struct journal *j);

/* A request that has been executed. */
struct journal_update {
	const char *body;
	size_t len, step_count;
	enum pipeline_form form;
	uint64_t hash;
	struct step_hint **hints; /* are taken if needed */
	bool is_replayable;       /* It cannot have committed, and no conflict has aborted its transaction. */
	bool is_omitted;          /* A replay does not need it. */
	bool changes_stored_sql;
	const char *baton, *clients_baton; /* after it; they differ if its response was resumed on another stream */
};

/* Records the request, and puts the journal into the table under the client's baton, which must be live. */
void journal_keep(struct journals *t, struct journal *j, const struct journal_update *u, uint64_t now_ms);

/* Whether a request that has succeeded with this baton has lost stored SQL which the journal can store again. */
bool journal_can_restore_sql(const struct journal *j, const struct pipeline *p, const char *baton);

/* Merges the values of a replayed entry into it. */
void journal_renew_hints(struct journal_entry *e, struct step_hint *hints);

bool journal_needs_heartbeat(const struct journal *j, uint64_t now_ms);

/* Whether only the journal has the baton of its stream, as after a replay that the client has not asked for. */
bool journal_hides_stream(const struct journal *j);

/* Whether the late copy of an unanswered request may have ended the stream. No default timeout is that short. */
bool journal_fears_late_copy(const struct journal *j, uint64_t now_ms);

/* Whether the stream should be rebuilt on a new master before its client asks for it. */
bool journal_is_urgent(const struct journal *j, uint64_t generation, uint64_t now_ms);

/* Whether a proxy that was told to stop at signal_ms should wait for the stream's next request. */
bool journal_delays_exit(const struct journal *j, uint64_t signal_ms, uint64_t now_ms);

#endif
