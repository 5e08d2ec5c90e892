/*
 * selftest_load.h - the clients of a selftest: they write and read over HTTP, and know what must be there afterwards.
 *
 * Each client is a thread with its own connection. An appender inserts numbered rows, a bank moves money between
 * accounts, a reader checks that the sum stays the same and that acknowledged writes are seen. Every write has a
 * request_id and is repeated until an answer settles it, so an acknowledged write must be there exactly once.
 */
#ifndef GRIZZLY_SUPERVISOR_COMMANDS_SELFTEST_LOAD_H
#define GRIZZLY_SUPERVISOR_COMMANDS_SELFTEST_LOAD_H

#include <stdint.h>

#include "common/base/err.h"

struct load; /* body in selftest_load.c */

struct load_result {
	uint64_t appends, transfers, refused, reads; /* settled; refused: transfers that a constraint forbade */
	uint64_t longest_wait_ms;                    /* between two acknowledgements of one client, at the most */
	uint64_t lost, doubled;                      /* acknowledged and not there; there more than once */
	uint64_t stale_reads, torn_reads;            /* that lacked what was acknowledged; whose sum was another one */
	int64_t balance_off;                         /* of the final sum of all accounts */
	char complaint[256];                         /* the first answer that nothing explains; empty: none */
};

/* Makes the tables at 127.0.0.1:port, and starts the clients. DB_IO: the message has the answer. *out is for
 * load_free(), also after an error. */
enum db_err load_start(struct load **out, unsigned port, const char *token, struct errmsg *em);
/* Waits up to half a minute for the writes under way, and compares what the clients know with what the cluster has. */
enum db_err load_check(struct load *l, struct load_result *out, struct errmsg *em);
void load_free(struct load *l); /* stops first; NULL is fine */

#endif
