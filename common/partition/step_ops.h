/*
 * step_ops.h - the flags of a transaction's steps, and the operations of the steps `status`, `run`, `describe`,
 * `intake` and `feed`. All these numbers are part of the protocol between partitions: add, never renumber.
 */
#ifndef GRIZZLY_COMMON_PARTITION_STEP_OPS_H
#define GRIZZLY_COMMON_PARTITION_STEP_OPS_H

/* The flags of `open`, `prepare`, `decide` and `execute`. */
enum step_flag {
	STEP_FLAG_LOCKLESS = 1,  /* the transaction takes no locks before it commits */
	STEP_FLAG_LONG = 2,      /* `execute` needs a slow-query thread */
	STEP_FLAG_RELEASE = 4,   /* `execute` only releases the connection */
	STEP_FLAG_SAME_KEYS = 8, /* the connection's earlier steps have claimed all keys of this one */
	STEP_FLAG_BARRIER = 32,  /* of `prepare` and `decide`: the transaction locks everything in all partitions */
	/* Of a step whose transaction has locks. */
	STEP_FLAG_GIVES_WAY = 64,    /* the transaction is a preferred victim in a deadlock */
	STEP_FLAG_KEEPS_LOCKS = 128, /* see txn_commit.keeps_locks */
};

/* The flags that go with a step's claimant. */
enum claim_flag {
	CLAIM_FLAG_ENABLED = 1,    /* always set; only partitions of release 0.8.0 read it */
	CLAIM_FLAG_STATEMENTS = 2, /* `execute` takes ordinary claims; without it only row locks count */
	CLAIM_FLAG_HAS_BEGUN = 4,  /* in some partition, where any DDL waits for it; so it must not wait for that DDL */
	CLAIM_FLAG_HAS_LOCKS = 8,  /* the step is refused unless this partition still has the transaction's row locks */
	CLAIM_FLAG_SCHEMA = 16,    /* the transaction first waits for all open ones */
	CLAIM_FLAG_ALL_ROWS = 32,  /* and for all row locks */
	CLAIM_FLAG_OWN_SCHEMA = 64, /* its connection may have run DDL */
	CLAIM_FLAG_END = 128,       /* with STEP_FLAG_RELEASE: the transaction is over */
};

/* A trusted statement of `prepare` and `decide`: at its time, the transaction has generated a key or used the clock, after
 * it had updated or deleted rows of this partition. */
#define STEP_ORDERED_SQL "/* ordered */"

/* The flags of struct step_replay. */
enum replay_flag {
	REPLAY_FLAG_WANTED = 1,       /* the client keeps replay values */
	REPLAY_FLAG_IS_REPLAY = 2,    /* it is repeating a lost transaction */
	REPLAY_FLAG_HAD_LOCKS = 4,    /* the statement may lock only rows for which the receipt is valid */
	REPLAY_FLAG_UNDER_LOCK = 8,   /* the transaction has row locks in some partition */
	REPLAY_FLAG_FINAL = 16,       /* with CLAIM_FLAG_END: the client has ended it, so no replay follows */
	REPLAY_FLAG_USES_VALUES = 32, /* in a reply: a new statement has used its time, its seed or a reserved rowid */
};

/* The operations of `status`. */
enum status_op {
	STATUS_IS_RUNNING,  /* at a router: OK if it has the attempt or the claimant id.random, and otherwise ABORTED */
	STATUS_WAKE,        /* at a router: the wait of the claimant id.random is over */
	STATUS_CLAIM_WAITS, /* returns the claimants that wait for others (key_waits.h) */
	STATUS_END_DEADLOCK, /* ends the wait in the payload, which has the same form */
	STATUS_HOLDERS_LIVE, /* the claimants in the payload, each a u64, have had row locks here, and are working */
	STATUS_LOCKERS,      /* at a router: returns the transactions that DDL may pass */
};

/* The `stamp` of the reply to STATUS_IS_RUNNING if the transaction is to keep its key locks although others wait. */
#define STATUS_ACTIVE 1

/* The operations of `run`. Even an outdated or displaced partition sends and executes repairs and heartbeats. */
enum run_op {
	RUN_STATEMENTS,
	RUN_BUNDLE,    /* executes bundled_steps with one commit (partition/router/send.h) */
	RUN_REPAIR,    /* runs statements that bring the catalog up to date */
	RUN_HEARTBEAT, /* stores the marks that heartbeats have brought */
	RUN_WAITS,     /* returns the steps that wait for locks (key_waits.h) */
};

/* The operations of `describe` (partition/router/describe.h), with the same rule for repairs and heartbeats. */
enum describe_op {
	DESCRIBE_SELF,        /* returns the partition's description */
	DESCRIBE_ASKS_OTHERS, /* fails unless the receiver reaches all members of its catalog */
	DESCRIBE_REPAIR,      /* as DESCRIBE_SELF, but an outdated partition reports no error */
	DESCRIBE_HEARTBEAT,   /* see partition/router/heartbeat.c */
	DESCRIBE_QUERIES,     /* executes admin_sql, a statement for gateway/queries.c */
};

/* The operations of `intake` (partition/participant/intake.h), and their payloads. */
enum intake_op {
	INTAKE_FOUND, /* nothing. A plain cluster becomes a group of one */
	INTAKE_JOIN,  /* one byte. An empty cluster prepares to be the partition of that number */
	/* Only the latest sender may send the rest. For a cluster that is joining, the term must be that of INTAKE_JOIN. */
	INTAKE_LEAVE,  /* nothing. A cluster that is joining becomes empty again */
	INTAKE_SCRIPT, /* SQL and a NUL, for a cluster that is joining */
	/* A blob of receipts, each three blobs: id with a NUL, fingerprint, response. Then inserts and deletes as in the
	 * change feed. The answer is the time that it took, a u32 of microseconds. */
	INTAKE_ROWS,
	/* A position of moved_rows.h. It deletes some of the rows after it that this partition does not own. The answer is
	 * a u32, the number of deleted rows, then the next position unless all is done. */
	INTAKE_SWEEP,
};

/* The operations of `feed` (partition/feed/group_feed.h). Each answer begins with a feed_head. A step with an id runs
 * at that pinned snapshot, and keeps it for keep_ms. */
enum feed_step_op {
	FEED_STEP_HEAD,     /* with a cursor, it fails with GONE unless the local feed continues there */
	FEED_STEP_EVENTS,   /* the same, and returns rows for merge_supply() */
	FEED_STEP_NOTIFY,   /* tells partition 1 that the sender has new events */
	FEED_STEP_PROGRESS, /* returns the merge's error as a blob, and its state */
	FEED_STEP_PIN,      /* pins the current snapshot */
	FEED_STEP_ROWS,     /* takes a table's index and a position; returns the next position, and blobs of inserts */
	FEED_STEP_CHECK,    /* changes nothing, and shows that the master takes the other steps */
	FEED_STEP_START,    /* the local feed becomes part of the group's */
	FEED_STEP_STOP,
	FEED_STEP_SINKS, /* notifies too, and returns the sinks as common/feed/reader.h stores them */
};

#endif
