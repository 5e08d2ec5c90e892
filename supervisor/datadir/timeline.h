/*
 * timeline.h - the history of the cluster, for the person who has to find out at 3 a.m. what happened.
 *
 * The events are appended to log/events.jsonl in the data directory, which is a JSON log (common/file/json_log.h).
 *
 * The cluster core decides what is noted (CLUSTER_NOTE actions hold a struct timeline_note and its text); the daemon
 * adds what the core does not know (pids, refused configurations) and writes. Writer: the supervisor's loop thread, or
 * a command that holds the supervisor's lock. Anybody may read at any time (supervisor/commands/events.c).
 */
#ifndef GRIZZLY_SUPERVISOR_DATADIR_TIMELINE_H
#define GRIZZLY_SUPERVISOR_DATADIR_TIMELINE_H

#include <stdbool.h>
#include <stdint.h>

#include "supervisor/cluster/timeline_note.h"

#define TIMELINE_PATH     "log/events.jsonl"
#define TIMELINE_PATH_OLD "log/events.jsonl.1"

/* The supervisor's writer of the timeline. */
struct timeline {
	const char *host; /* borrowed; the events name this host, unless it is NULL */
	int fd;           /* the kept_fd of json_log_append(): -1 at first, and closed by the owner */
	bool failing;     /* the last append failed, which was logged */
};

/* If the file cannot be written, that is logged once until it works again. t is NULL for a command's single event. */
void timeline_append(struct timeline *t, const struct timeline_note *note, uint32_t number, const char *text);
/* Appends a note with a process and a term. */
void timeline_append_process(struct timeline *t, enum timeline_kind kind, uint32_t number, uint64_t term, uint64_t pid,
			     const char *text);

#endif
