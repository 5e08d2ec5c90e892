/*
 * crash_list.h - statements that crashed a node, refused for a while by every node of the host.
 *
 * A node that dies of a statement is replaced within milliseconds; its client, or the node that forwarded the request,
 * asks again, and the statement would end one node after the other. So each thread names the statement that it prepares
 * or runs. The handler of fatal signals (node/health/exit_reason.c) copies it into a file that all nodes map: the entry is
 * there before the dying process's connections close. As long as the list is empty, a statement costs one load more.
 *
 * The first crash refuses the statement with the parameters it had, the second one with any. A crash while the
 * statement was prepared refuses it with any at once, for parameters play no part there.
 *
 * One list per process, kept in file statics, because a signal handler gets no argument of ours.
 */
#ifndef GRIZZLY_ENGINE_QUERY_CRASH_LIST_H
#define GRIZZLY_ENGINE_QUERY_CRASH_LIST_H

#include <stddef.h>
#include <stdint.h>

#include "common/base/err.h"
#include "common/api/answer.h"
#include "common/api/request.h"

#define CRASH_LIST_PATH       "run/crashed-statements"
#define CRASH_LIST_REFUSED_MS 600000u /* docs/recover/troubleshooting.md names it */
#define CRASH_LIST_MAX        64u     /* newest entries kept */
#define CRASH_LIST_SQL_MAX    512u    /* bytes of a statement that are kept for people */

/* Opens the list, creating it when it is not there. name: this process's, for its entries. Main thread, before any
 * other that runs statements. On an error nothing is ever noted or refused. */
enum db_err crash_list_open(const char *path, const char *name, struct errmsg *em);

enum crash_phase { CRASH_PREPARING = 1, CRASH_RUNNING = 2 };

/* The statement that a thread is working on; on its stack between enter and leave, which may nest. */
struct crash_mark {
	enum crash_phase phase;
	const char *sql;                    /* NUL-terminated, borrowed */
	const struct query_statement *from; /* whose parameters it runs with; borrowed; NULL: none */
	const struct crash_mark *outer;
};

/* QUERY_OK: crash_list_leave() is due. QUERY_FORBIDDEN: the statement is refused, error says why. */
enum query_code crash_list_enter(struct crash_mark *mark, enum crash_phase phase, const char *sql,
				 const struct query_statement *from, struct query_error *error);
void crash_list_leave(const struct crash_mark *mark);

/* Notes the calling thread's statement, whose beginning it returns; NULL: the thread was at none, or there is no list.
 * Async-signal-safe. */
const char *crash_list_note(void);

struct crash_list_entry {
	char node[16];
	char sql[CRASH_LIST_SQL_MAX]; /* as it was sent, values included */
	uint64_t left_ms;             /* it is refused for so much longer */
};

/* The statements refused now, newest first; returns how many. Any thread. */
size_t crash_list_read(struct crash_list_entry out[CRASH_LIST_MAX]);
uint64_t crash_list_refused_total(void); /* how often this process refused one */

#endif
