/*
 * member_versions.h - which version of the members a master counts by, which one its log has committed, and when the
 * next one is written.
 *
 * A version is in force from the moment it is taken, long before its record is committed: the supervisor has it stored
 * and asks by its quorums in elections, so must we (Raft dissertation, 4.1). The supervisor goes on to the next one
 * when our answers say that the log has this one committed. A pure core: no I/O, no lock; master/master.c calls it
 * under a mutex of its own, the simulator from its one thread.
 *
 * Invariants: (1) the version in force never goes back, and is not older than what the log knew at the beginning.
 * (2) At most one write is under way. (3) What is called committed was: the write was answered so, or a record of our
 * own term stands behind it.
 */
#ifndef GRIZZLY_MASTER_REPLICATION_MEMBER_VERSIONS_H
#define GRIZZLY_MASTER_REPLICATION_MEMBER_VERSIONS_H

#include <stdbool.h>

#include "common/base/err.h"
#include "common/config/members.h"

struct member_versions {
	struct members force;     /* counts now */
	struct members in_log;    /* when the term began; committed with the term's first record. Version 0: none */
	struct members committed; /* in the log. Version 0: none */
	struct members written;   /* by the write under way, or the last one */
	bool writing;
	bool recovering; /* set by the owner: no election made this master, and it may be told members without hosts */
	bool ready;      /* a record of our term is committed */
};

/* DB_INVALID: the node of this number may not be the master. Without an election, a node that does not vote may be: the
 * command `recover` has made it a voter in newer members, which the supervisor tells it next. */
enum db_err member_versions_check_master(const struct members *members, unsigned number, bool is_elected,
					 struct errmsg *em);

/* A term begins with members, as the supervisor told. */
void member_versions_init(struct member_versions *v, const struct members *members);

/* What the whole log, committed or not, says about the members; version 0: nothing. DB_INVALID: the supervisor told an
 * older version, by which too few would be counted, and the term must not begin. If the log names hosts, the
 * supervisor must have told exactly the log's members. */
enum db_err member_versions_found(struct member_versions *v, const struct members *in_log, struct errmsg *em);

/* The first record of our term is committed. */
void member_versions_on_ready(struct member_versions *v);

/* The supervisor tells members. *newer: they are, and come into force with member_versions_set() once the caller can
 * count by them. DB_STALE_TERM: they are older than those in force.
 *
 * Once the members name hosts, several supervisors may tell versions. Then only the version in force or the next one is
 * taken (else DB_STALE_TERM). The next one needs a ready master, and the version in force committed, unless it undoes a
 * joint version (else DB_BUSY). */
enum db_err member_versions_told(const struct member_versions *v, const struct members *members, bool *newer,
				 struct errmsg *em);
void member_versions_set(struct member_versions *v, const struct members *members);

/* True: the caller has to write v->written into the log now, and to say member_versions_end_write() when it knows what
 * came of it. */
bool member_versions_begin_write(struct member_versions *v);
void member_versions_end_write(struct member_versions *v, bool committed);

/* As members_quorums(). settled: the master is ready, and these members are committed. Until then members that name
 * hosts count by majorities also with `async`, because supervisors take a committed version as final. */
unsigned member_versions_quorums(const struct members *members, enum durability durability, bool settled,
				 struct members_quorum out[2]);

#endif
