/*
 * step.h - a step, which is the body of POST /partition, and its reply.
 *
 * A transaction over several partitions is a series of steps; partition/transaction/README.md explains it. Both
 * messages are binary, and a prepared step is stored in the same form. Pure; the decoders accept any bytes.
 */
#ifndef GRIZZLY_COMMON_PARTITION_STEP_H
#define GRIZZLY_COMMON_PARTITION_STEP_H

#include "common/base/backlog.h"
#include "common/partition/catalog.h"
#include "common/partition/step_ops.h"

#define STEP_COPIES_DIFFER                                                                                             \
	"this write gives a reference table different rows in different partitions; make it depend only on "           \
	"reference tables"

enum step_kind {
	STEP_KIND_OPEN,     /* takes the locks, runs the statements, and rolls them back */
	STEP_KIND_PREPARE,  /* the same, and stores the step: from now on only the decider's outcome ends it */
	STEP_KIND_DECIDE,   /* at the decider: runs and keeps the statements, and stores the outcome and the receipt */
	STEP_KIND_FINISH,   /* runs and keeps the stored statements if `commits`, and frees the locks */
	STEP_KIND_RESOLVE,  /* at the decider: returns the outcome, and stores "aborted" if there is none */
	STEP_KIND_INTAKE,   /* outside a transaction: moves rows, or prepares a new partition
			       (partition/participant/intake.h) */
	STEP_KIND_RUN,      /* outside a transaction: runs and keeps the statements, and raises the clock to `stamp` */
	STEP_KIND_STATUS,   /* concerns transactions in the master's memory; see enum status_op */
	STEP_KIND_CLOCK,    /* begins the cut `id`, and returns the clock once these keys' prepared transactions end */
	STEP_KIND_CUT,      /* moves that cut to the clock `stamp`, and learns the outcomes that these keys need */
	STEP_KIND_READ,     /* runs `query` at that cut */
	STEP_KIND_DESCRIBE, /* returns facts about the cluster (partition/router/describe.h) */
	STEP_KIND_EXECUTE,  /* runs the statements on a private connection (partition/router/execute_step.c) */
	STEP_KIND_FEED,     /* serves the group's change feed (partition/feed/group_feed.h) */
	STEP_KIND_COUNT
};

/* One statement, for one partition. */
struct step_statement {
	struct query_statement statement; /* a single statement, with its own parameters */
	unsigned index;                   /* of the client's statement that it belongs to */
	unsigned piece;                   /* the results of one statement are merged in this order */
	bool is_everywhere;               /* all partitions run it identically, so one result suffices */
	/* The node's own SQL: client rules do not apply, and rows are not checked. It may have several statements, each of
	 * which takes ?1, ?2, … from the same parameters. Only one of them may return columns. */
	bool is_trusted;
	bool wants_result;
	bool must_fail;         /* it has failed before. If it fails again, the step continues */
	uint64_t time_us, seed; /* for the SQL functions of time, and for random() */
	uint64_t shown;         /* the hash of the result that it had before and must have again; 0: none */
	int64_t last_rowid, changes, total_changes; /* the counters before it */
	bool may_reserve;    /* rowids (reserved_rowids.h): the router reads first_rowid in the result */
	int64_t first_rowid; /* from that result; 0: none */
	/* With wants_result, in `execute`: the text is the client's, and locks rows (engine/locks/locked_rows.h). */
	bool locks, locks_advisory;
	bool only_probes; /* with `locks`: SKIP LOCKED returns the free rows, but neither locks nor claims them */
};

static inline bool step_statement_locks(const struct step_statement *s)
{
	return s->wants_result && (s->locks || s->locks_advisory);
}

/* For replays (docs/internals/lock-replays.md). A step has the old term and receipt, and its reply the new. */
struct step_replay {
	unsigned flags;      /* of enum replay_flag */
	uint64_t rowid_term; /* in which AUTOINCREMENT keys were reserved; 0: unknown */
	struct rd receipt;   /* of the statement that locks rows, from replay_value_put_receipt(); may be empty */
};

#define CLAIMANT_BITS 56

/* A step carries only the fields of its kind. The others are ignored by the encoder, and zero after decoding. */
struct step {
	enum step_kind kind;
	uint8_t cluster_id[CATALOG_CLUSTER_ID_SIZE]; /* of the partition that it is meant for */
	struct txn_id id;
	unsigned router, decider;
	struct partition_set participants; /* of `prepare` and `decide`: all partitions of the transaction */
	/* This partition's part, with the catalog's version. A `run` with version 0 ignores the version and the locks,
	 * needs no catalog, and may have a cluster_id of zeros. */
	struct partition_claim claim;
	enum auth_role role;    /* the client's */
	bool may_wait;          /* for locks: the transaction holds none in this partition or a higher one */
	bool is_nowait;         /* `open` fails at a locked key; `execute` passes claims, and claims no reads */
	bool commits;           /* of `finish` */
	bool qualifies_columns; /* as in struct query_request */
	bool is_rejoin;         /* of a write or `describe`: it comes from partition/rebalance/rejoin.c */
	unsigned flags;         /* of enum step_flag */
	uint64_t stamp;         /* of `open` and `execute`: the time for their query; else busy_timeout_ms, or 0 */
	uint64_t timeout_ms;
	const struct step_statement *statements;
	size_t statement_count;
	struct rd marks; /* a list (marks.h), which the record of the step stores. step_send() fills it in */

	/* Of the steps from `open` to `resolve`, and of `execute`. */
	uint64_t claimant;    /* names the transaction in all its attempts; 0: none */
	unsigned claim_flags; /* of enum claim_flag */

	/* If the request has an id: what the receipt needs. A `resolve` with an id of zeros only looks for the receipt. */
	const char *request_id;
	uint8_t fingerprint[QUERY_FINGERPRINT_SIZE];
	/* Of `decide`: the form of the response and the other partitions' results, for results.h; or the record of a
	 * pipeline (commit_record.h). */
	const void *other_results;
	size_t other_results_len;

	/* Of `decide`: if it has a copied_hash, it fails with STEP_COPIES_DIFFER unless its own hash is the same. */
	bool has_copied_hash;
	uint64_t copied_hash;

	/* Of `execute`. */
	uint64_t connection; /* from the last reply; 0: none */
	uint64_t position;   /* the number of statements that the connection has run */
	bool starts_over;    /* the transaction begins again, on a new snapshot */
	struct step_replay replay;

	/* Of `clock`, `cut` and `read`; keep_ms also of `feed`. */
	uint64_t keep_ms; /* for how long the snapshot is kept; 0 releases it */
	bool is_whole;    /* the cut covers all partitions */
	uint64_t
	    time_us; /* of `read`: for the SQL functions of time; 0, as from release 0.8.0: the partition's clock */

	/* Of `run`. */
	enum run_op run_op;
	struct rd bundled_steps; /* of RUN_BUNDLE: encoded steps, as blobs */

	/* Of `describe`. */
	enum describe_op describe_op;
	struct rd sender_cluster_id; /* of DESCRIBE_HEARTBEAT */
	struct rd admin_sql;         /* of DESCRIBE_QUERIES */

	/* Of `status`, `intake` and `feed`. */
	enum status_op status_op;
	enum intake_op intake_op;
	enum feed_step_op feed_op;
	struct rd payload; /* the operation's arguments, as step_ops.h describes them */

	/* Of `read` and `open`: the body of a POST /query that reads. It is the rest of the message, so a sender may append
	 * it to an encoded step. It runs after the statements, and the response is then that of /query, in typed rows. */
	const char *query;
	size_t query_len;

	/* Set by step_decode(): the whole message. */
	const void *message;
	size_t message_len;
};

#define STEP_TYPE "application/vnd.grizzly.step+v1" /* the Content-Type of steps and replies */
#define STEP_PATH "/partition"

void step_encode(struct buf *out, const struct step *step);
/* *out is one block of memory with a copy of the bytes, which the caller passes to free(). */
enum query_code step_decode(struct step **out, const void *bytes, size_t len, struct query_error *error);

/* Whether the writer executes steps of this kind. */
static inline bool step_is_write(enum step_kind kind)
{
	return kind <= STEP_KIND_RUN;
}

/* Whether step_submit() takes steps of this kind. */
static inline bool step_is_job(enum step_kind kind)
{
	return step_is_write(kind) || kind == STEP_KIND_EXECUTE;
}

/* The flag with which a step's random values come from a cipher (random_tape.h). It is another one in `execute`,
 * because no bit is free in both kinds of steps. Release 0.8.0 ignores it. */
static inline unsigned step_cipher_flag(enum step_kind kind)
{
	return kind == STEP_KIND_EXECUTE ? STEP_FLAG_BARRIER : STEP_FLAG_RELEASE;
}

static inline bool step_is_repair(const struct step *step)
{
	if (step->is_rejoin && (step_is_write(step->kind) || step->kind == STEP_KIND_DESCRIBE))
		return true;
	if (step->kind == STEP_KIND_RUN)
		return step->run_op == RUN_REPAIR || step->run_op == RUN_HEARTBEAT;
	return step->describe_op == DESCRIBE_REPAIR || step->describe_op == DESCRIBE_HEARTBEAT;
}

static inline bool step_is_heartbeat(const struct step *step)
{
	return step->run_op == RUN_HEARTBEAT || step->describe_op == DESCRIBE_HEARTBEAT;
}

static inline bool step_passes_fence(const struct step *step)
{
	return step->kind == STEP_KIND_DESCRIBE || step_is_repair(step);
}

/* Whether the step searches for deadlocks, or commits a transaction that keeps its locks. It never waits for a lock. */
static inline bool step_frees_waiters(const struct step *step)
{
	if (step->kind == STEP_KIND_PREPARE || step->kind == STEP_KIND_DECIDE)
		return (step->flags & STEP_FLAG_KEEPS_LOCKS) && !step->may_wait;
	return step->kind == STEP_KIND_RUN && step->run_op == RUN_WAITS;
}

/* Whether the writer should not wait for a fuller batch. An interactive commit over several partitions would wait for
 * three batches, and it holds key locks during two of them. A `finish` does not say what it belongs to. */
static inline bool step_is_urgent(const struct step *step)
{
	return step->kind == STEP_KIND_FINISH ||
	       ((step->claim_flags & CLAIM_FLAG_HAS_BEGUN) != 0 && partition_set_count(step->participants) > 1);
}

/* The last statement that locks rows; NULL: none. */
const struct step_statement *step_find_locking(const struct step *step);

/* For remote_request.level, so that the steps which free locks never queue behind those that wait for locks. */
unsigned step_level(enum step_kind kind);
/* When the step's reply becomes useless, if the response to the client's request is due as given. */
struct response_due step_due(enum step_kind kind, struct response_due of_request, uint64_t now_ms);

/* What one statement has returned. */
struct step_result {
	unsigned index, piece;
	bool is_everywhere, writes;
	bool inserts_zero; /* last_rowid is 0 because the last inserted row has that rowid */
	uint64_t shown;
	int64_t changes, last_rowid; /* as in a response: 0 unless this statement has changed or inserted rows */
	int64_t total_changes;       /* by this statement, with its triggers */
	int64_t first_rowid;         /* that it has reserved, if may_reserve; else 0 */
	const void *rows;            /* one `result` of typed_rows.h; NULL: the statement has no columns */
	size_t rows_len;
};

void step_result_encode(struct buf *out, const struct step_result *result);

enum step_status {
	STEP_STATUS_OK,
	STEP_STATUS_FAILED,    /* `error` says why; also for a partition that did not answer */
	STEP_STATUS_LOCKED,    /* another transaction has one of the locks */
	STEP_STATUS_STALE,     /* the catalog has another version */
	STEP_STATUS_CHANGED,   /* a statement's result differs from its `shown` */
	STEP_STATUS_COMMITTED, /* the id has this outcome */
	STEP_STATUS_ABORTED,   /* likewise */
	STEP_STATUS_FORGOTTEN, /* the id is older than `horizon_us` */
	STEP_STATUS_REPEATED,  /* the request_id has a receipt, whose response is `answer` */
	STEP_STATUS_EVICTED,   /* of `execute`: the connection is gone */
	STEP_STATUS_TOO_LONG,  /* likewise, because the step needs STEP_FLAG_LONG */
	/* Only a step with a claimant gets these two. Nothing was stored, not even by `decide`. */
	STEP_STATUS_BLOCKED, /* the transaction waits for claims, until STATUS_WAKE */
	STEP_STATUS_REFUSED, /* it must end because of row locks, as `error` says */
	STEP_STATUS_COUNT
};

/* This takes the place of `answer` in the reply to `execute`, and with those two statuses. */
struct claims_reply {
	bool is_present;      /* false: the step has named no claimant */
	bool holds_locks;     /* the transaction has row locks there */
	uint64_t blocker;     /* of BLOCKED: the holder's id for SHOW QUERIES; 0: unknown */
	struct rd restricted; /* the text that SKIP LOCKED has run, without a NUL; else empty */
	struct step_replay replay;
};

struct step_reply {
	enum step_status status;
	struct query_error
	    error; /* with any status, outcome_unknown means that a copy of the step may have run unseen */
	/* Of FAILED: only the statement error.statement has failed, whose result is the last. An `open` keeps its locks. */
	bool can_go_on;
	bool
	    lacks_results; /* of COMMITTED: an earlier copy of `decide` has run, and its results were too large to store */
	uint64_t stamp;    /* the partition's clock; of a committed transaction, its stamp */
	uint64_t horizon_us;
	uint64_t generation; /* with lsn, a mark of the partition; 0: none */
	uint64_t lsn; /* of `open`: no later record has changed its keys. Of a whole `execute`: its snapshot has this */
	uint64_t copied_hash; /* of the rows that the statements changed in reference tables */
	uint64_t connection;  /* of `execute`, which has no copied_hash; 0: none was kept */
	const struct step_result *results;
	size_t result_count;
	const void *answer;
	size_t answer_len;
	struct claims_reply claims;
	void *memory; /* set by step_reply_decode() */
};

/* Appends all but the results, which step_result_encode() appends behind it. */
void step_reply_encode_head(struct buf *out, const struct step_reply *reply);
/* These two fill in what is known only when the record is sealed. The LSN of REPEATED stays that of the receipt. */
void step_reply_set_stamp(struct buf *encoded, uint64_t stamp);
void step_reply_set_lsn(struct buf *encoded, uint64_t lsn);
enum step_status step_reply_get_status(const struct buf *encoded);
/* Decodes the reply to a step of that kind, and copies the bytes. False: they are no reply, or memory is short. */
bool step_reply_decode(struct step_reply *reply, enum step_kind kind, const void *bytes, size_t len);
void step_reply_fini(struct step_reply *reply);

/* Sets *in to the rows of the first result; to none unless the status is OK. */
void step_reply_open_rows(const struct step_reply *reply, struct rd *in);
/* Reads the next row, which has that many columns. False: there is none. */
bool step_read_row(struct rd *in, struct query_value *row, size_t columns);

#endif
