/*
 * round_state.h - the result of the last `archive backup` on this host, in a JSON file in the data directory.
 *
 * The supervisor schedules the next backup by it, and the nodes report it in /status and /metrics. The bucket has the
 * same facts, so the file may be lost. Any thread may read it; the holder of the command's lock writes it, and the
 * supervisor adds the error of a command that could not.
 */
#ifndef GRIZZLY_COMMON_ARCHIVE_ROUND_STATE_H
#define GRIZZLY_COMMON_ARCHIVE_ROUND_STATE_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/err.h"

#define ROUND_STATE_PATH "run/backups.json"

struct round_state {
	uint64_t lsn, size_bytes; /* of the newest backup */
	uint64_t backup_us;       /* when it was made; 0: no backup is known */
	uint64_t proved_us;       /* when the newest proved backup was made; 0: none is known */
	bool done;                /* nothing is left to retry, even if there is an error */
	bool owes_cut;            /* the group's last cut has failed */
	char error[ERRMSG_TEXT_MAX];
};

/* Returns false, and a state of zeros, if the file is missing or unreadable. */
bool round_state_read(struct round_state *s);
enum db_err round_state_write(const struct round_state *s, struct errmsg *em) MUST_CHECK;
/* The whole seconds since backup_us or proved_us. */
uint64_t round_state_age_s(uint64_t since_us);

#endif
