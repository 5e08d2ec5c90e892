/*
 * group_io.h - blocking calls with which a thread other than an HTTP worker uses its group of partitions: it reads this
 * node's database, writes through its writer, sends steps, and locks all partitions.
 *
 * The mover and the group's change feed use it. One thread at a time. A function that fails sets io->error.
 */
#ifndef GRIZZLY_PARTITION_TRANSACTION_GROUP_IO_H
#define GRIZZLY_PARTITION_TRANSACTION_GROUP_IO_H

#include "common/base/thread.h"
#include "engine/query/conn.h"
#include "gateway/destinations.h"
#include "partition/router/round.h"
#include "partition/transaction/transaction.h"

struct group_io {
	struct frontend *f;
	struct query_conn *conn; /* reads this node's database; NULL until group_io_connect() */
	struct query_error error;
	struct round round;    /* has the answers to the last step */
	struct group_txn *txn; /* NULL except from group_io_lock() to group_io_unlock() */

	/* The caller may set these for the next steps. */
	bool repairs;         /* they may reach a partition that has yet to rejoin */
	bool spares_others;   /* see group_txn_spare_others() */
	uint64_t deadline_ms; /* 0: each step has its usual time */

	/* Private. */
	const struct thread *thread;
	sem_t done;
	struct http_task task;
	struct front_worker *worker;
	struct group_call call;
	struct write_job write;
};

/* Both are borrowed. thread is the one whose stop ends the work, and may be NULL. NULL: memory is short. */
struct group_io *group_io_create(struct frontend *f, const struct thread *thread);
void group_io_free(struct group_io *io); /* NULL is fine */
/* Whether this node is a master that is ready, and neither it nor the thread is stopping. */
bool group_io_is_master(struct group_io *io, struct roles_view *view);

enum query_code group_io_connect(struct group_io *io); /* opens io->conn if necessary */
void group_io_disconnect(struct group_io *io);
/* Maps a result code of SQLite on io->conn. */
enum query_code group_io_check(struct group_io *io, int rc);

/* Runs the node's own SQL on this master's writer; or, if sql is NULL, switches the change feed. */
enum query_code group_io_write(struct group_io *io, const char *sql, enum feed_switch feed);
enum query_code group_io_write_job(struct group_io *io, struct write_job job);

/* Sends a step to those partitions. The answers stay in io->round until the next step. */
enum query_code group_io_ask(struct group_io *io, const struct catalog *catalog, struct partition_set to,
			     const struct step *step);
/* The same with payloads, which are indexed by partition; NULL: they are empty. */
enum query_code group_io_send_step(struct group_io *io, const struct catalog *catalog, struct partition_set to,
				   const struct step *step, const struct buf *payloads);

/* Begins io->txn, which locks all members of the catalog. io->conn then sees all earlier writes of this partition. */
enum query_code group_io_lock(struct group_io *io, const struct catalog *catalog, uint64_t wait_ms);
/* Ends it. It commits the SQL, which ends with a NUL; with NULL it aborts. */
enum query_code group_io_unlock(struct group_io *io, const struct catalog *catalog, const struct buf *sql);

#endif
