/*
 * master.h - the master role of a node: writer and replication of one term, from promotion to stepping down.
 *
 * Created on a store that holds everything the term may build on; the caller (node/) has made the term durable. It
 * writes the term's first record, and is ready once that is committed. Callbacks come from the writer, sync and links'
 * threads; none of them may call master_free().
 */
#ifndef GRIZZLY_MASTER_MASTER_H
#define GRIZZLY_MASTER_MASTER_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/config/config.h"
#include "common/store/store.h"
#include "common/wire/wire.h"
#include "master/replication/replication.h"
#include "master/writer/writer.h"

struct master;

struct catalog;

struct master_options {
	struct store *store;
	const struct cluster_config *config; /* borrowed, outlives it */
	struct mesh *mesh;                   /* likewise */
	const char *node_id;                 /* borrowed */
	const struct extensions *extensions; /* borrowed */
	struct rowid_counters *rowids;       /* borrowed; may be NULL */
	const struct feed_settings *feed;    /* borrowed */
	/* As in group_hooks. */
	enum query_code (*check_triggers)(struct query_conn *c, const struct catalog *catalog,
					  struct query_error *error);
	unsigned node;                       /* our number, from 1 */
	const struct members
	    *members; /* as the supervisor told with the promotion; copied. NULL: nobody did, see master_create() */
	struct members *log_members; /* out, also when it fails: the newest that the log has, committed or not */
	uint64_t term;
	void (*on_ready)(void *arg);                      /* once: the term's first record is committed */
	void (*on_deposed)(void *arg, uint64_t term);     /* a replica answers to a newer term */
	void (*on_failed)(void *arg, const char *reason); /* the log cannot be written any more */
	/* master_set_members() has put a newer version in force, and is about to write it. */
	void (*on_members)(void *arg, const struct members *members);
	void *arg;
	struct timings *timings; /* as writer_options.timings */
	const atomic_uint_fast64_t *archived_lsn; /* for COMMIT; borrowed */
};

/* Members that nobody told, as for the first master of all and for one that is recovered, are those that the log knows,
 * or else the configuration's. DB_INVALID also when the log has newer members than the supervisor told: then that one
 * would count wrongly; and when we are no voter among them. */
enum db_err master_create(struct master **out, const struct master_options *options, struct errmsg *em);
/* Ends the threads and answers the waiting jobs (see writer_stop()). NULL is fine. */
void master_free(struct master *m);

/* Counts by these members from now on, and writes them into the log unless it has them committed. Returns at once; when
 * that has failed, the same call tries again. DB_STALE_TERM: newer ones are in force. DB_NOMEM, DB_INVALID. */
enum db_err master_set_members(struct master *m, const struct members *members, struct errmsg *em);
/* The newest members that our log has committed; version 0: none. */
void master_get_members(struct master *m, struct members *out);
void master_get_members_in_force(struct master *m, struct members *out);
void master_redial(struct master *m, uint32_t nodes); /* as replication_redial() */

/* As writer_submit(). For START FEED also DB_INVALID: a voter is too old, as job->error says; and DB_UNAVAILABLE: a
 * voter has not reported its version yet. */
enum db_err master_submit(struct master *m, struct write_job *job);
/* Whether this cluster may be a partition: every member can run one, and no failover loses writes. Any thread. */
enum query_code master_check_partitions(struct master *m, struct query_error *error);
enum writer_knowledge master_find(struct master *m, const char *request_id); /* as writer_find() */
void master_abandon_lock(struct master *m, uint64_t holder);                 /* as writer_abandon_lock() */
void master_on_message(struct master *m, const struct wire_msg *msg);
void master_set_hurried(struct master *m, bool is_hurried);
void master_set_draining(struct master *m, bool draining);
bool master_is_drained(struct master *m);
bool master_is_ready(struct master *m);     /* one atomic load */
uint64_t master_stuck_ms(struct master *m); /* as writer_stuck_ms() */
uint64_t master_committed_lsn(struct master *m);
void master_cut_slow(struct master *m, uint64_t keep_lsn); /* as replication_cut_slow() */
size_t master_get_peers(struct master *m, struct replication_peer *out, size_t max);
void master_get_counters(struct master *m, struct writer_counters *out);

#endif
