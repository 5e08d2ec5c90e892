/*
 * timeline_note.h - the events that the cluster core notes for the timeline: their kinds and numbers.
 *
 * The core hands them out in CLUSTER_NOTE actions. supervisor/datadir/timeline.h writes them to the file, and notes
 * events of its own. Pure values.
 */
#ifndef GRIZZLY_SUPERVISOR_CLUSTER_TIMELINE_NOTE_H
#define GRIZZLY_SUPERVISOR_CLUSTER_TIMELINE_NOTE_H

#include <stdint.h>

#include "common/wal/record.h"

#define TIMELINE_NONE    UINT64_MAX /* this number is not known, or does not apply */
#define TIMELINE_NO_CODE (-1)

/* X(kind, name in the file). Names are a contract: add, do not rename. */
#define TIMELINE_KINDS(X)                                                                                              \
	X(SUPERVISOR_START, "supervisor-start")                                                                        \
	X(SUPERVISOR_STOP, "supervisor-stop")                                                                          \
	X(SUPERVISOR_PAUSED, "supervisor-paused") /* missed heartbeats do not count */                                 \
	X(CONFIG_REFUSED, "config-refused")       /* a start that failed */                                            \
	X(NODE_ADOPTED, "node-adopted")                                                                                \
	X(NODE_START, "node-start")                                                                                    \
	X(NODE_ANSWERS, "node-answers") /* a new process's first answer */                                             \
	X(NODE_STATE, "node-state")     /* another role, health or reason */                                           \
	X(NODE_EXIT, "node-exit")                                                                                      \
	X(HEARTBEAT_MISSED, "heartbeat-missed")                                                                        \
	X(NODE_KILLED, "node-killed")                                                                                  \
	X(FENCED, "fenced") /* a possible master of an older term cannot serve any more */                             \
	X(MASTER_LOST, "master-lost")                                                                                  \
	X(NO_MASTER, "no-master") /* with the reason, whenever that changes */                                         \
	X(ELECTION, "election")                                                                                        \
	X(CANDIDATE, "candidate") /* each voter's position when an election was decided */                             \
	X(PROMOTION, "promotion")                                                                                      \
	X(NOT_PROMOTED, "not-promoted")                                                                                \
	X(MASTER_READY, "master-ready") /* with the measured outage */                                                 \
	X(SWITCHOVER_BEGIN, "switchover-begin")                                                                        \
	X(SWITCHOVER_END, "switchover-end")                                                                            \
	X(SWITCHOVER_FAILED, "switchover-failed")                                                                      \
	X(SALVAGE, "salvage") /* a node has set rows aside that the cluster does not have */                           \
	X(RECOVER, "recover") /* an operator accepted a loss */                                                        \
	X(LOG_LOST, "log-lost") /* with "async", a master was promoted without the commits of a lost log */            \
	X(HOST_UP, "host-up") /* the supervisor of another host answers */                                             \
	X(HOST_AWAY, "host-away")                                                                                      \
	X(SETTINGS_DIFFER, "settings-differ")                                                                          \
	X(STOPPING, "stopping")

enum timeline_kind {
#define X(kind, name) TIMELINE_##kind,
	TIMELINE_KINDS(X)
#undef X
	    TIMELINE_KIND_COUNT
};

struct timeline_note {
	enum timeline_kind kind;
	uint64_t term;            /* 0: none */
	struct wal_pos last;      /* the node's last durable record, as far as known; {0, 0}: none */
	uint64_t pid;             /* 0: none */
	int code;                 /* exit code, or TIMELINE_NO_CODE */
	int signal;               /* 0: none */
	uint64_t restart_ms;      /* until the process is started again; this and the following may be TIMELINE_NONE */
	uint64_t silent_ms;       /* since its last answer */
	uint64_t outage_ms;       /* from when the loss was noticed until the new master serves */
	uint64_t outage_heard_ms; /* the same from the lost master's last good heartbeat */
};

#define TIMELINE_NOBODY UINT32_MAX /* the node of an event that is about no node */

/* A note of this kind with nothing else set. */
struct timeline_note timeline_note_of(enum timeline_kind kind);

#endif
