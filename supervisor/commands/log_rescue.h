/*
 * log_rescue.h - replaces the damaged log of a node by a new one with the records that can be saved.
 *
 * Those are the intact records that continue the checkpoint without a gap, from the node's segments or the archive.
 * Only their chain of checksums counts, so damage to a segment's header, a frame or an older record loses nothing.
 * An intact log can be continued from the archive in the same way. No node may run.
 */
#ifndef GRIZZLY_SUPERVISOR_COMMANDS_LOG_RESCUE_H
#define GRIZZLY_SUPERVISOR_COMMANDS_LOG_RESCUE_H

#include "common/config/config.h"
#include "common/wal/record.h"

struct log_rescue {
	bool is_needed;
	struct wal_pos last;   /* the last record that can be saved */
	uint64_t time_us;      /* in that record; 0: there is none */
	uint64_t highest_lsn;  /* the log is known to have reached this LSN */
	uint64_t from_archive; /* the number of records that the archive supplies */
	uint64_t highest_term; /* in which the lost records can have been written; the caller sets it, or leaves 0 */
};

/* Examines the node in dir, whose log has reached known_lsn. A damaged log is not changed. With one, it fails if the
 * archive cannot be read, or if the records that can be saved give no consistent database. */
enum db_err log_rescue_plan(struct log_rescue *out, const char *dir, const struct cluster_config *config,
			    uint64_t known_lsn, struct errmsg *em);
/* Carries out the plan. The damaged log becomes the directory `aside`. The new log may let the node start even if the
 * recovery gets no further, so the sinks' positions are given up before it takes effect. */
enum db_err log_rescue_run(const struct log_rescue *plan, const char *dir, const struct cluster_config *config,
			   const char *aside, struct errmsg *em);

struct log_catch_up {
	struct wal_pos own;     /* the end of the node's intact log */
	uint64_t committed_lsn; /* up to here, the archive replaces none of the node's records */

	/* The plan sets these. */
	bool is_needed;
	bool replaces_end;   /* the archive has other records in place of the node's last ones */
	struct wal_pos last; /* with the archive's records */
	uint64_t unused_lsn; /* the archive has newer records up to here that cannot be applied; 0: it has none */
	struct errmsg error; /* why the archive could not be read to its end */
};

/* Finds out how far the archive continues the log in dir, and changes nothing. */
void log_catch_up_plan(struct log_catch_up *plan, const char *dir, const struct cluster_config *config);
/* Carries out the plan. The former log becomes the directory `aside`. */
enum db_err log_catch_up_run(const struct log_catch_up *plan, const char *dir, const struct cluster_config *config,
			     const char *aside, struct errmsg *em);

#endif
