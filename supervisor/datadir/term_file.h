/*
 * term_file.h - the cluster's term and members on disk: a small file that outlives every crash.
 *
 * common/config/term_file.h has its format. A term, or a version of the members, is used only after coordinator_store()
 * returned DB_OK, so no term is used twice, not even by a supervisor that is restarted in the middle of an election.
 * Loop thread.
 */
#ifndef GRIZZLY_SUPERVISOR_DATADIR_TERM_FILE_H
#define GRIZZLY_SUPERVISOR_DATADIR_TERM_FILE_H

#include "common/base/err.h"
#include "common/file/slotfile.h"
#include "common/config/term_file.h"

struct coordinator {
	struct slotfile file;
};

/* Opens or creates; *state is zero when nothing was ever stored. DB_CORRUPT, DB_IO, DB_FULL. */
enum db_err coordinator_open(struct coordinator *k, const char *path, struct coordinator_state *state,
			     struct errmsg *em);
/* Durable when DB_OK; after an error it may be stored or not. */
enum db_err coordinator_store(struct coordinator *k, const struct coordinator_state *state, struct errmsg *em);
void coordinator_close(struct coordinator *k);

#endif
