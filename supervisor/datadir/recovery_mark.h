/*
 * recovery_mark.h - an operator's order to start a node as the master without an election.
 *
 * D/supervisor.recover, JSON {"node": "node<i>"}: written by the recover command when the quorum is lost for good. The
 * next supervisor that finds no node running obeys it. Ignoring the logs of the other nodes is right only until one of
 * them may have become master, so the file is removed, durably, before any node is promoted, and when the recovered
 * master serves.
 */
#ifndef GRIZZLY_SUPERVISOR_DATADIR_RECOVERY_MARK_H
#define GRIZZLY_SUPERVISOR_DATADIR_RECOVERY_MARK_H

#include <stdbool.h>

#include "common/base/err.h"
#include "common/config/members.h"

#define RECOVERY_MARK_PATH "supervisor.recover"

/* Durable when DB_OK. It also lets the next master override archived records, up to the term in the term file, and
 * makes it give up the sinks' positions. */
enum db_err recovery_mark_write(unsigned number, struct errmsg *em);
/* DB_NOTFOUND: there is no such order. DB_CORRUPT: one that is not understood. DB_IO. */
enum db_err recovery_mark_read(unsigned *seat, const struct members *members, struct errmsg *em);
/* DB_OK also when there is none. */
enum db_err recovery_mark_remove(struct errmsg *em);

/* What the supervisor knows of the order. */
struct recovery_mark {
	bool stands; /* the file was found, and is not removed yet */
};

/* At a start: *obey says whether *master is to begin as the master. If nodes run (adopted), the order has been carried
 * out, and is removed. Errors as above. */
enum db_err recovery_mark_begin(struct recovery_mark *m, const struct members *members, bool adopted, bool *obey,
				unsigned *master, struct errmsg *em);
/* Removes the order: it was carried out, or a node is about to be promoted. False: that failed, and was logged. */
bool recovery_mark_end(struct recovery_mark *m);

#endif
