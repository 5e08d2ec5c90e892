/*
 * roles.h - what this node is at the moment: replica or master, of which term, and the switch between the two.
 *
 * Owns the durable promise (the term below which nothing is accepted), the role objects of master/ and replica/, and
 * the store's handing over between them: the store stays open, nothing is replayed. A node starts as a replica; it
 * becomes master when the supervisor says so for the term it promised, and steps down in place when it learns of a
 * newer one.
 *
 * Locks: a reader-writer lock; every use of a role object holds it shared, a switch holds it exclusively. A switch
 * waits for the role's threads, so whatever they call back must not take it: callbacks only set the view and wake the
 * node's main thread.
 */
#ifndef GRIZZLY_NODE_ROLES_H
#define GRIZZLY_NODE_ROLES_H

#include <stdbool.h>
#include <stdint.h>

#include "common/store/snapshot_copy.h"
#include "common/wire/wire.h"
#include "gateway/role.h"
#include "master/master.h"

#define MTU_HINT ": check whether large packets are lost (MTU)"

struct node_env;

/* Starts as a replica. DB_STALE_TERM: its files hold less than --floor. */
enum db_err roles_create(struct roles **out, struct node_env *env, struct errmsg *em);
/* Ends the role for good: waiting writes are answered, the view says replica without a master. NULL is fine. */
void roles_stop(struct roles *r);
void roles_free(struct roles *r); /* stops first; NULL is fine */

/* What the gateway asks of the roles: see gateway/role.h. */
struct roles_view roles_get_view(struct roles *r);
enum db_err roles_submit(struct roles *r, struct write_job *job, struct errmsg *em);
void roles_abandon_lock(struct roles *r, uint64_t holder);
enum writer_knowledge roles_find_write(struct roles *r, const char *request_id);
void roles_note_reader(struct roles *r);
struct members roles_get_members(struct roles *r);
enum db_err roles_read_committed_members(struct roles *r, struct members *out);
uint64_t roles_master_term(struct roles *r); /* 0: this node is no master that serves */
/* Of a replica: the master that it heard of last; "": none. */
void roles_get_master_id(struct roles *r, char out[WIRE_NAME_MAX]);
void roles_renew_lease(struct roles *r);
bool roles_is_cut_off(struct roles *r);

/* Messages of the replication socket and of the ack socket, decoded. False: the connection should be closed, see
 * walreceiver_on_message(). */
bool roles_on_replication_message(struct roles *r, const struct wire_msg *msg);
void roles_on_replication_drained(struct roles *r); /* no further message has arrived */
/* For wire_node_status.received_bytes. partial_bytes: of the message that is arriving. */
uint64_t roles_received_bytes(struct roles *r, uint64_t partial_bytes);
void roles_on_ack_message(struct roles *r, const struct wire_msg *msg);

/* The supervisor's commands; each is idempotent. DB_STALE_TERM: a newer term is promised. DB_INVALID: not possible in
 * the present role, em says why. DB_BUSY: not yet. */
enum db_err roles_set_term(struct roles *r, uint64_t term, const struct wire_ask *ask, struct errmsg *em);
/* members NULL: those that the log knows, or else the configuration's. */
enum db_err roles_promote(struct roles *r, uint64_t term, const struct members *members, struct errmsg *em);
enum db_err roles_set_members(struct roles *r, uint64_t term, const struct members *members, struct errmsg *em);
enum db_err roles_drain(struct roles *r, bool draining, struct errmsg *em);

/* On the main thread, which is woken (env.h: wake_fd) when the view has changed or there is work for these. Steps down
 * when a newer term was seen. DB_IO: the log cannot be written any more, the process must end. */
enum db_err roles_settle(struct roles *r, struct errmsg *em);

/* Several hosts. A node learns of them from --floor, a supervisor, the members or a clock, and wakes the main thread. */
void roles_note_hosts(struct roles *r);
/* Our supervisor's word that this version is committed; 0 is ignored. Masters with older members are not heard. */
void roles_note_members_version(struct roles *r, uint64_t version);
bool roles_knows_newer_members(struct roles *r, uint64_t version); /* promise_is_outdated_master() */
bool roles_has_hosts(struct roles *r);
void roles_set_round_trip(struct roles *r, uint64_t ms); /* as lease_links_set_round_trip() */
/* Whether this node accepts at its host's endpoint: the master does, and replicas where no master is on their host. */
bool roles_serves_endpoint(struct roles *r, const struct roles_view *view);
/* In each turn of the main thread: tells federation the members' addresses, renews links to replicas that are back. */
void roles_look_after_hosts(struct roles *r);
void roles_end_overdue_drain(struct roles *r); /* likewise in each turn */

/* What the owner has to do for the roles. */
struct roles_news {
	bool diverged; /* the store is not what the master has: remember it */
	bool rebuilt; /* was rebuilding, and holds all that its master had: write that down, then roles_set_rebuilt() */
	struct snapshot_target *snapshot; /* to be put in the store's place once that is closed; the caller's to free */
};

/* On the main thread, likewise. A node that is rebuilding streams and acknowledges like any other, but promises no term
 * to the supervisor and is not promoted: an election must not count on a log that may lack acknowledged records. */
struct roles_news roles_take_news(struct roles *r);
void roles_set_rebuilt(struct roles *r);

/* As replication_cut_slow(); nothing on a replica. Any thread. */
void roles_cut_slow(struct roles *r, uint64_t keep_lsn, const char *why);

/* A supervisor has seen that this record of the master does not get through. Any thread. */
void roles_note_blocked(struct roles *r, struct wal_pos record, bool by_space);
/* Why this master cannot commit, or is giving way to a fit node; false: neither. Any thread. */
bool roles_is_stuck(struct roles *r, char why[WIRE_REASON_MAX]);

/* Everything but addresses and pid; any thread. */
void roles_get_status(struct roles *r, struct wire_node_status *out);
/* As replication_get_peers() and writer_get_counters(); 0 and zeroes on a replica. */
size_t roles_get_peers(struct roles *r, struct replication_peer *out, size_t max);
struct writer_counters roles_get_write_counters(struct roles *r);

#endif
