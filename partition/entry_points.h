/*
 * entry_points.h - where the gateway and the node enter the parts of partitioning that are built on the gateway.
 *
 * router/, snapshot/, transaction/ and rebalance/ use the gateway's workers and requests, and the gateway dispatches to
 * them. All its calls in that direction are declared here; tests/layout/check.sh lists them as an exception.
 * A function that gets a front_request takes it, as those of gateway/destinations.h do, unless the request is const.
 */
#ifndef GRIZZLY_PARTITION_ENTRY_POINTS_H
#define GRIZZLY_PARTITION_ENTRY_POINTS_H

#include "common/feed/snapshot.h"
#include "common/partition/catalog.h"
#include "gateway/admin.h"
#include "gateway/front_request.h"

struct cut;
struct hrana;
struct slow_read;
struct stream_run;
struct stream_txn;

/* ---- claims/claimants.c */

struct group_claimants *group_claimants_create(struct claims *claims,
					       const struct role_functions *role); /* NULL: memory is short */
void group_claimants_free(struct group_claimants *all);                            /* NULL is fine */

/* ---- router/ */

/* describe.c: answer SHOW PARTITIONS, and the step `describe`. */
void show_partitions(struct front_request *req);
void describe_step(struct front_request *req);
/* Answers a step with the error, or with the bytes. Takes req. */
void describe_reply(struct front_request *req, const struct query_error *error, const struct buf *answer);
/* Sends a statement to queries_answer() in another partition, with step_send(). False: it was not sent. */
bool describe_ask_queries(struct front_worker *w, const struct catalog *catalog, unsigned partition,
			  const struct query_statement *s, uint64_t deadline_ms,
			  void (*done)(void *arg, unsigned partition, struct step_reply *reply), void *arg);
/* explain.c: answers EXPLAIN PARTITIONS. */
void explain_partitions(struct front_request *req);
bool explain_partitions_is_asked(const struct query_request *request);
/* fence.c. REMOTE_ERROR: this partition is outdated. NO_MASTER: that is not known yet. Any thread, as are the next. */
enum query_code fence_check(struct frontend *f, struct query_error *error);
const char *fence_state(const struct frontend *f); /* "outdated", "displaced" or NULL */
/* Notes why the fence holds requests that the node could otherwise serve. NULL: it holds none. */
void fence_note_wait(struct frontend *f, const char *reason);
#define FENCE_OVERDUE_MS 5000 /* longer than a start waits for partitions that are down */
/* Returns whether the fence has held such requests for at least min_ms. Only then it fills the message. */
bool fence_has_waited(struct frontend *f, uint64_t min_ms, char *message, size_t size);
void fence_set_at_address(struct frontend *f);
void fence_note_write(struct frontend *f, const struct write_job *job); /* it is committed */
void fence_leave(struct frontend *f, uint64_t wait_ms); /* before a stop: blocks for a last exchange of marks */
/* True: it has taken the request, to refuse it or to let it wait. */
bool fence_takes(struct front_request *req);
/* Updates the fence from the catalog, and returns that as frontend_get_catalog() does. */
const struct catalog *fence_refresh(struct front_worker *w, struct roles_view *view);
/* kept_cuts.c. The sweep releases the cuts that have expired, and those before keep_lsn; any thread. */
struct kept_cuts *kept_cuts_create(struct store *store); /* NULL: memory is short */
void kept_cuts_sweep(struct kept_cuts *k, uint64_t keep_lsn);
void kept_cuts_free(struct kept_cuts *k); /* NULL is fine */
/* ship.c: sends the request whole to the partition of its plan. */
void ship_to_partition(struct front_request *req);
/* send.c: fails the steps that a stopping worker still has, once their fetches have ended. */
void step_calls_stop(struct front_worker *w);
void step_calls_on_lease(struct front_worker *w); /* the master's lease has grown */

/* round.c: runs a SELECT of the node's own in the masters of all partitions, to find one with such a row. */
struct partition_search {
	void (*done)(struct partition_search *s); /* on the worker's thread, possibly at once */
	unsigned found;                           /* a partition that has returned a row; 0: none */
	int64_t value;                            /* the first column of that row */
	struct query_error error;                 /* set if a partition could not be searched */
};

/* text is the parameter ?1. A partition that lacks the table has no row. Only s must outlive the call. */
void partition_search(struct partition_search *s, const struct front_request *req, const struct catalog *catalog,
		      const char *select, const char *text);

/* ---- snapshot/ */

/* cut_read.c: a federated slow-query thread reads several partitions at one cut, and streams the answer. */
void read_at_cut(struct front_request *req);
/* cut_read.c: GET /backup/cut, behind a barrier (gateway/barrier.h); see cut_take_for_backup(). */
void frontend_on_backup_cut(void *arg, struct http_request *http);
/* cut_step.c: this master answers a step `clock`, `cut` or `read`. */
void cut_step(struct front_request *req);
/* shared_cut.c: reads at *shared, which it takes first if it is NULL. Several federated threads may do so at once. */
enum query_outcome shared_cut_read(struct frontend *f, struct cut *_Atomic *shared, const struct slow_read *job);
void shared_cut_free(struct cut *cut); /* any thread, after the last read */

/* ---- transaction/ */

/* group_write.c: this master runs the request as a transaction over the partitions that it needs. */
void group_write(struct front_request *req);
/* revoke.c: revokes the request_id in all partitions. */
void group_revoke(struct front_request *req, const struct catalog *catalog);
/* receive_step.c: the handler of POST /partition, and the execution of its step on this master. */
void frontend_on_step(void *arg, struct http_request *http);
void step_here(struct front_request *req);
/* abandon.c: executes ABANDON PARTITION, and answers with its rows. */
void abandon_partition(struct front_request *req);
/* stream.c: runs one statement in PLACE_GROUP. Returns false if it has taken the request. */
bool hrana_run_in_group(struct hrana *h);
/* stream_key.c: looks for the record of the request's idempotency key, and then calls hrana_go_on(). */
void hrana_look_up_in_group(struct hrana *h, const struct catalog *catalog);
/* stream_key.c: the bucket that the key of its COMMIT should name (engine/transaction/key_decider.h); 0: none. */
unsigned stream_txn_suggest_bucket(const struct stream_txn *t);
/* stream.c: aborts the transaction. Without a worker, the partitions learn that later. NULL is fine. */
void stream_txn_free(struct stream_txn *t, struct front_worker *worker);
/* Adds an idle transaction, which may be NULL, to a list for group_forward_heartbeats(). */
void stream_txn_list_locks(const struct stream_txn *t, struct buf *holders);
void group_forward_heartbeats(const struct front_request *req, const struct buf *holders);
/* id_advice.c: for the run_options of a struct hrana, on its worker. */
bool bulk_insert_omits_rowid(struct stream_run *run, const struct query_statement *statement);
void partition_by_warn_stream(struct stream_run *run, const struct query_statement *statement);
/* id_advice.c: appends ,"warning":"…" if the request, which is committed, has partitioned a table by another column
 * than its id. */
void partition_by_put_warning(const struct front_request *req, struct buf *out);
/* noted_index.c: now and then, on one worker of a partition's master. */
void noted_index_look_after(struct front_worker *w);
/* recovery.c: one worker ends the transactions that have lost their routers. False: memory is short. */
bool recovery_start(struct front_worker *w);
void recovery_on_role_change(struct front_worker *w);
void recovery_free(struct recovery *r); /* after step_calls_stop(); NULL is fine */

struct lock_counters {
	uint64_t locks, prepared, in_doubt;
};
/* recovery.c: reads a partition's counters on the worker of the request. False: they cannot be read. */
bool frontend_get_lock_counters(struct http_request *http, struct lock_counters *out);

/* ---- feed/: the group's change feed */

struct group_io;

#define GROUP_FEED_IS_LATE "the change feed did not catch up with all partitions in time"

/* collector.c: these are like the mover's functions below. */
enum db_err collector_create(struct collector **out, struct frontend *f, struct errmsg *em);
void collector_stop(struct collector *c);
void collector_free(struct collector *c);
void collector_wake(struct collector *c);
void collector_on_visible(struct collector *c);
/* feed_requests.c: answers the step `feed`. */
void feed_step_here(struct front_request *req);
/* Takes a statement about the feed or the sinks, if it needs other partitions. */
bool group_feed_takes(struct front_request *req);
/* Blocks until the feed has all writes that any partition has acknowledged. c is a reader in partition 1. */
enum query_code group_feed_catch_up(struct frontend *f, struct query_conn *c, uint64_t deadline_ms,
				    struct query_error *error);
enum query_code group_feed_drain(struct group_io *io); /* the same, before a partition leaves */
/* Makes the feed cover a partition that is being added, if it has covered the database so far. */
enum query_code group_feed_extend(struct group_io *io, const struct catalog *catalog, struct partition_set added);
/* Stops the feed that an earlier attempt has started there. The cluster may have been a group of one since, and the
 * merge could never pass a barrier from that time. */
enum query_code group_feed_retract(struct group_io *io, const struct catalog *catalog, struct partition_set joining);
const char *group_feed_advice(struct group_io *io); /* for the message of ADD PARTITION; may be "" */
/* feed_snapshot.c: blocks, on partition 1's master. The next transaction of db sees this partition's snapshot. The
 * caller frees *out before it closes db, also after an error. */
enum query_code group_feed_snapshot(struct frontend *f, sqlite3 *db, struct feed_group_rows **out,
				    struct query_error *error);

/* ---- rebalance/mover.c: the thread of a master that executes the statements which change its group, and
 * that sends the rows of its buckets when they move. The catalog says what is to be moved, so a new master goes on by
 * itself. */

/* f is borrowed. Call mover_free() also after an error. */
enum db_err mover_create(struct mover **out, struct frontend *f, struct errmsg *em);
/* Ends the thread and answers the remaining jobs, while the HTTP workers still run. NULL is fine in both. */
void mover_stop(struct mover *m);
void mover_free(struct mover *m);
/* The rest is for any thread. */
void mover_submit(struct mover *m, struct admin_job *job);
void mover_wake(struct mover *m); /* the role or the catalog may have changed */

struct mover_status {
	char progress[320]; /* for people; "": it has nothing to do */
	uint64_t rows_sent, rows_deleted;
};
void mover_get_status(struct mover *m, struct mover_status *out);

#endif
