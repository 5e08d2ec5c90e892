/*
 * last_stop.h - the files in D/run with which a stopping host makes its nodes finish the archive, and learns the result.
 *
 * A node that is only restarted leaves the rest of the log to the next master. When its host stops, there may be none.
 * So the master then archives all its commits, and so does any node if no master serves on another host. The nodes
 * take turns. Each file tells its news by existing, so a full disk or a kill hides no failure.
 */
#ifndef GRIZZLY_COMMON_ARCHIVE_LAST_STOP_H
#define GRIZZLY_COMMON_ARCHIVE_LAST_STOP_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/err.h"

/* The nodes have this long for the archive. With a handover and the rest of the stop, that fits into the 60 s of the
 * systemd unit and the 55 s of the Helm chart. */
#define LAST_STOP_MS 30000u

/* ---- the supervisor, or `stop` in its place */

/* Call it before the nodes get their signal. is_last: no master serves on another host. committed_lsn: the last
 * commit that this host knows of, unless it is archived; otherwise 0. The node that archives may lack it, and if no node
 * takes its turn, the last host's stop fails. */
enum db_err last_stop_begin(bool is_last, uint64_t committed_lsn, struct errmsg *em) MUST_CHECK;
/* Removes the files. Call it at a start. */
enum db_err last_stop_forget(struct errmsg *em) MUST_CHECK;
/* DB_GAP: the stop has left writes that a restore lacks, and the message says which. Unless lsn is NULL, *lsn becomes
 * the last of them, or 0 if that is not known. */
enum db_err last_stop_result(uint64_t *lsn, struct errmsg *em) MUST_CHECK;
/* Whether that result is still the one of last_stop_begin(), because no node has taken its turn. */
bool last_stop_is_unattended(void);

/* ---- a node */

bool last_stop_has_begun(void);
uint64_t last_stop_committed_lsn(void); /* as last_stop_begin() was given it */
/* Waits for the other nodes of this host. Returns true if this one must archive, and it then has the turn until it
 * closes *fd. Otherwise the host goes on, or another node archives, has done so, or has failed. */
bool last_stop_await_turn(bool is_master, int *fd);
/* Says why a restore lacks the writes up to lsn. The supervisor may call it too. */
enum db_err last_stop_fail(uint64_t lsn, const char *why, struct errmsg *em) MUST_CHECK;
/* A success takes that back. After a master or a failure, no replica has anything to add. */
enum db_err last_stop_end_turn(bool is_master, bool has_succeeded, struct errmsg *em) MUST_CHECK;

#endif
