/*
 * mover.h - the mover's internal functions. They all run on the mover's thread, and block it.
 *
 * mover.c has the thread. copy.c sends rows, and changes the catalog when they have arrived. move.c moves this
 * partition's buckets, and membership.c executes the statements. A function that fails sets m->io->error.
 */
#ifndef GRIZZLY_PARTITION_REBALANCE_MOVER_H
#define GRIZZLY_PARTITION_REBALANCE_MOVER_H

#include "partition/participant/intake.h"
#include "partition/transaction/group_io.h"

struct mover {
	struct group_io *io; /* it has no connection while the mover is idle */
	struct thread thread;
	pthread_mutex_t mutex;       /* guards jobs and status */
	LIST_HEAD(, admin_job) jobs; /* those that wait; the newest is first */
	struct mover_status status;

	uint64_t term, seq;              /* the id of the last step `intake` */
	uint64_t paced_lsn;              /* the visible LSN at the last pause */
	bool has_statement;              /* a statement is being executed */
	struct admin_job *job;           /* its job, until that is answered */
	char *named[PARTITIONS_MAX + 1]; /* relocate.c: the addresses so far, for sqlite3_free() */
};

/* ---- mover.c */

/* As group_io_check(), and explains the SQLITE_MISMATCH of a table whose rows cannot move. */
enum query_code mover_check(struct mover *m, int rc);
/* Sets *out to a copy of the catalog that the caller may change; NULL for a plain cluster. */
enum query_code mover_read_catalog(struct mover *m, struct catalog **out);
/* As group_io_ask() for the step `describe`, which succeeds if they all answer. */
enum query_code mover_greet(struct mover *m, const struct catalog *catalog, struct partition_set to);
/* The same for the step `intake`. payloads is indexed by partition; NULL: they are empty. */
enum query_code mover_send(struct mover *m, const struct catalog *catalog, struct partition_set to, enum intake_op op,
			   const struct buf *payloads);
/* Sleeps, but still serves and expires jobs. It fails if this node is no longer the master. */
enum query_code mover_pause(struct mover *m, uint64_t ms);
/* The same after a slice of work: if clients write, it sleeps for a multiple of the time that the slice took. */
enum query_code mover_pace(struct mover *m, uint64_t began_ms);
void mover_report(struct mover *m, uint64_t rows_sent, uint64_t rows_deleted, const char *format, ...)
    PRINTF_LIKE(4, 5);

/* ---- copy.c */

/* Brings other partitions' copies of rows up to date. The caller zeroes it, and sets the first three members. */
struct copy {
	const struct catalog *catalog;
	enum table_kind kind; /* all copied rows, or the rows and receipts of the buckets that move */
	struct partition_set targets;

	/* The progress: the next event of the feed, the last receipt, and the scan of the tables. */
	uint64_t event;
	int64_t receipt;
	int64_t key_receipt, copied_receipt; /* These are not stored, so a new master sends their tables again. */
	struct buf position;
	uint64_t scanned;

	/* Private. */
	uint64_t total, stored_ms;
	uint64_t backlog; /* the unsent events at stored_ms; 0 if a slice has had all of them since */
	bool is_outrun;   /* clients write faster than the slices are sent */
	size_t rows_max;
	struct buf slices[PARTITIONS_MAX + 1];
};

/* Identifies the stored progress. That of releases up to 0.7.0 has the epoch itself, and is not continued, because the
 * targets may have kept the rows of an earlier attempt. */
static inline int64_t copy_progress_key(const struct copy *copy)
{
	return ~intake_epoch(copy->catalog, copy->catalog->self);
}

/* Starts the change feed, which the copy needs. */
enum query_code copy_begin(struct mover *m, struct copy *copy);
void copy_fini(struct copy *copy);
/* Replaces the copied tables of a partition that has yet to rejoin. */
enum query_code copy_send_again(struct mover *m, const struct catalog *catalog, unsigned partition);

/* Appends the statements that store the version and the layout of a catalog, and a NUL. */
void change_put_sql(struct buf *out, const struct catalog *catalog);
/* Replaces the layout by that of `next` in all members of the catalog, and raises the version. It first completes
 * copy, unless that is NULL. CONFLICT: the catalog is no longer current. GONE: the copy must begin again. */
enum query_code change_commit(struct mover *m, const struct catalog *catalog, struct catalog *next, struct copy *copy);

/* Appends the text in each row of the SELECT as a statement. */
enum query_code copy_put_script(struct mover *m, struct buf *script, const char *select);

/* ---- move.c */

/* Does the next part of a move, if it is this partition's turn. */
enum query_code move_advance(struct mover *m, const struct catalog *catalog, bool *has_advanced);

/* ---- membership.c */

/* addresses is the statement's list. message tells the client what was done. */
enum query_code membership_execute(struct mover *m, const struct admin_statement *s, const char *addresses,
				   char message[ERRMSG_TEXT_MAX]);
/* Enters in the catalog the id of the cluster that answers at a partition's address. */
enum query_code membership_ask_id(struct mover *m, struct catalog *catalog, unsigned number);
/* Stores the catalog's addresses and cluster id of one partition in others. */
enum query_code membership_store_address(struct mover *m, const struct catalog *catalog, unsigned number,
					 struct partition_set in);

/* ---- found.c */

/* Gives a plain cluster its catalog, after its parallel transactions and row locks have ended. */
enum query_code found_group(struct mover *m, const struct catalog *catalog);

/* ---- rejoin.c */

/* Checks the cluster at a partition's new address. A restored or outdated one is repaired, and entered in the catalog. */
enum query_code rejoin_if_needed(struct mover *m, struct catalog *catalog, unsigned number, bool is_confirmed);

/* ---- verify.c */

/* Compares the copies of the reference tables with those of partition 1, and counts the rows in wrong partitions. It
 * repairs both, or else fails with CONSTRAINT if it finds any. */
enum query_code verify_group(struct mover *m, const struct catalog *catalog, bool repairs,
			     char message[ERRMSG_TEXT_MAX]);
/* Fails likewise if one of these partitions has misplaced rows from a release up to 0.7.0, which a move would delete. */
enum query_code verify_before_move(struct mover *m, const struct catalog *catalog, struct partition_set moving);

/* ---- relocate.c */

/* Executes ALTER PARTITION for a member, while this partition is not at its recorded address. */
enum query_code relocate(struct mover *m, const struct catalog *catalog, unsigned number, const char *addresses,
			 char message[ERRMSG_TEXT_MAX]);

#endif
