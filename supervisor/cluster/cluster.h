/*
 * cluster.h - what the supervisor decides: which nodes are alive, which one is master, when to elect a new master, and
 * how a planned switchover goes.
 *
 * A pure core: no I/O, no clock, no thread, no global, no allocation after cluster_create(). cluster_step() takes one
 * event and the monotonic time, and returns the actions that follow. The caller (supervisor/daemon/supervisor.c, or a
 * simulator) carries them out in order. A node is identified by its seat here, counted from 0 (common/config/seats.h);
 * cluster_number() gives the N of its name "nodeN".
 *
 * The caller's duties: (a) PERSIST is durable before any later action of the same list is begun. When it fails, the
 * SENDs after it are dropped and CLUSTER_PERSIST_FAILED follows. (b) A SEND supersedes the node's earlier request. Each
 * SEND gets at most one REPLY or NO_REPLY with its seq; late ones are ignored. (c) NODE_EXITED comes once for every
 * process, and only when it is certainly gone; its requests are given up before the next SPAWN, so that none reaches
 * another process. (d) A tick comes at cluster_wake_ms() or soon after.
 *
 * Invariants: (1) A term has at most one PROMOTE ever, the terms of earlier supervisors included: each election takes a
 * new term, durable before it is announced. (2) PROMOTE goes to a node whose position is the highest among at least
 * `need` promises of this term; promises of nodes that are ahead of it do not count. `need` makes them meet every
 * quorum that may have acknowledged a record. (3) Before PROMOTE, every other node that may still serve as a master is
 * either gone or has promised the new term and stepped down. (4) An election needs promises that meet the quorums of
 * the members by which the master counts. So a version of the members is durable here before the master gets it, and
 * between two sets of voters lies a version that needs the quorums of both; the next version follows only when the
 * master's log has committed it.
 *
 * Once the members name hosts, each host has a supervisor with a core of its own. A core asks every node, but starts
 * and ends only those of its host. Any core may elect, switch over and change the members; the nodes decide between
 * them. (1) holds because each term belongs to one seat (see hosts_may_elect()), (3) by the lease, and (4) because an
 * election counts by its candidate's log. hosts.c and watch.c have these rules.
 */
#ifndef GRIZZLY_SUPERVISOR_CLUSTER_CLUSTER_H
#define GRIZZLY_SUPERVISOR_CLUSTER_CLUSTER_H

#include <limits.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/config/config.h"
#include "common/base/err.h"
#include "common/config/floor.h"
#include "common/base/log.h"
#include "common/config/members.h"
#include "common/wal/commit_mark.h"
#include "common/wire/wire.h"
#include "supervisor/cluster/placement.h"
#include "supervisor/cluster/timeline_note.h"

#define CLUSTER_NODES_MAX   CONFIG_NODES_MAX
#define CLUSTER_NOBODY      UINT_MAX
#define CLUSTER_TEXT_MAX    (256 + MEMBERS_HOST_MAX) /* a sentence with a host name */
#define CLUSTER_REASON_MAX  1024
#define CLUSTER_ACTIONS_MAX 512
/* A higher term that a node names is not believed, unless we gave it out. Nodes promise terms up to WIRE_TERM_MAX, so
 * that enough terms are left for elections even after a node has named the highest. */
#define CLUSTER_TERM_MAX (WIRE_TERM_MAX / 2)

/* Limits that cannot be configured; the shell's tests and the simulator use them. */
#define CLUSTER_POLL_MS            5u     /* between heartbeats while a result is awaited */
#define CLUSTER_ELECTION_WINDOW_MS 50u    /* how long an election that could decide waits for further healthy nodes */
#define CLUSTER_COLD_WINDOW_MS     300u   /* the same when everything has just been started */
#define CLUSTER_STARTING_GRACE_MS  30000u /* to a first answer, while the process does not open its files */
#define CLUSTER_REPLICA_HUNG_MS    3000u  /* a silent replica is killed after this */
#define CLUSTER_PATIENCE           10u    /* times interval * misses: the longest silence of a process that works */
#define CLUSTER_COMMAND_GRACE_MS   1000u  /* silence allowed while a command with an fsync in it is carried out */
#define CLUSTER_CHOOSE_MS          2000u  /* how long a switchover waits for a target that is up */
#define CLUSTER_ARCHIVE_MS         15000u /* for the archive to reach the log of the target */
#define CLUSTER_SWITCHOVER_MS      5000u  /* for drain and catching up */
#define CLUSTER_CHANGE_MS                                                                                              \
	10000u                          /* a version with old and new voters that is not committed, or keeps an        \
					 * election from deciding, is undone then */
#define CLUSTER_STOP_MS          10000u /* SIGTERM to SIGKILL */
#define CLUSTER_BACKOFF_MIN_MS   100u
#define CLUSTER_BACKOFF_MAX_MS   5000u
#define CLUSTER_BACKOFF_RESET_MS 10000u /* a process that ran this long is restarted without a delay */

struct cluster; /* body in cluster_internal.h */

struct cluster_options {
	unsigned node_count;  /* 1..CLUSTER_NODES_MAX */
	unsigned ack_nodes;   /* config_ack_nodes() */
	bool async;           /* acknowledged records may be on one node only */
	uint64_t interval_ms; /* between heartbeats, > 0 */
	unsigned misses;      /* intervals without an answer until a node counts as hung, > 0; 1 counts as 2 */
	uint64_t stall_ms;    /* a disk or a writer that has stood still for so long: hung; 0: never */
	uint64_t archive_ms;  /* the nodes have this much longer to end when the host stops */
	uint64_t term;        /* as last persisted; 0: never */
	uint64_t failovers;   /* as last persisted */
	bool all;             /* every voter must acknowledge: what ack_nodes follows when their number changes */
	const struct members *members; /* as last persisted, copied; NULL: node_count voters, never changed */
	/* The rest matters once the members name hosts. */
	char host[MEMBERS_HOST_MAX];            /* ours */
	uint16_t endpoint_port;                 /* ours */
	uint64_t lease_ms;                      /* config_patience_ms() */
	bool has_peers;                         /* it was started with --peers, and so can join anew */
	bool claims;                            /* each term must be claimed from a coordinator: CLUSTER_CLAIM */
	struct floor floors[CLUSTER_NODES_MAX]; /* cluster_floors() of an earlier run */
	struct placement_record placement;      /* cluster_placement_record() of an earlier run */
};

enum cluster_event_type {
	CLUSTER_BEGIN,          /* first and once */
	CLUSTER_NODE_EXITED,    /* the node's process is gone, or could not be started */
	CLUSTER_REPLY,          /* a node's answer */
	CLUSTER_NO_REPLY,       /* the deadline of a request passed, or the connection broke */
	CLUSTER_PROGRESS,       /* whether a silent node's process has worked since the last PROBE */
	CLUSTER_PERSIST_FAILED, /* see (a) */
	CLUSTER_TICK,
	CLUSTER_SWITCHOVER,
	CLUSTER_ADD,       /* adds node; undoes its removal, if one is under way */
	CLUSTER_REMOVE,    /* removes node; undoes its addition, if one is under way */
	CLUSTER_HAND_OVER, /* this host will stop: a master on it hands over to another host */
	CLUSTER_STOP,      /* ends the nodes of this host */
	CLUSTER_WITNESS, /* the supervisor of node's host has told its cluster_floors(); CLUSTER_NOBODY: a caller has */
	CLUSTER_CLAIMED, /* the coordinator's answer to CLUSTER_CLAIM */
	CLUSTER_OUTDATED, /* the members name no hosts, but a cluster over several hosts has this host as a member */
	CLUSTER_INVITED,  /* this host has agreed to run a new node */
	CLUSTER_AGREED,   /* another supervisor has told its cluster_agreed_members() */
	CLUSTER_PLACEMENT, /* another supervisor has sent its cluster_placement_record() */
	CLUSTER_SURVEY,    /* a few times a second while the members name hosts */
	CLUSTER_UNSTEADY,  /* a command needs new answers, or another supervisor does not say cluster_is_steady() */
};

struct cluster_event {
	enum cluster_event_type type;
	/* NODE_EXITED, REPLY, NO_REPLY, PROGRESS, ADD, REMOVE; SWITCHOVER: the target, CLUSTER_NOBODY for the best */
	unsigned node;
	union {
		struct {
			bool first_start; /* nothing was ever started here: node 0 begins as the master of term 1 */
			/* An operator accepted a loss: node `master` begins as the master of a new term without an
			 * election. Not with first_start or adopted. */
			bool recover;
			unsigned master;
			uint32_t adopted;  /* bit n: node n runs already, started by an earlier supervisor */
			uint32_t answered; /* bit n: that process is known to have answered before */
			uint64_t restarts[CLUSTER_NODES_MAX]; /* so far; looked at when any was adopted */
			const char *outdated;                 /* NULL, or as of an earlier CLUSTER_OUTDATED */
		} begin;
		struct {
			int code;         /* exit code; -1: unknown, or ended by a signal */
			int signal;       /* 0: none */
			const char *why;  /* NULL, or why it could not be started; borrowed during the call */
			const char *said; /* NULL, or the reason that the process left; borrowed during the call */
		} exited;
		struct {
			uint32_t seq;
			const struct wire_node_status *status; /* of a REPLY; borrowed during the call */
		} reply;
		bool advancing;           /* PROGRESS */
		struct members_entry add; /* ADD: generation, ports, host ("": ours); state VOTER or READONLY */
		bool all_hosts; /* STOP: the other hosts stop too, so a master here does not hand over first */
		const char *outdated;       /* OUTDATED: the reason, for the operator; borrowed during the call */
		const struct floor *floors; /* WITNESS: CLUSTER_NODES_MAX of them; borrowed during the call */
		const struct members *agreed; /* AGREED; borrowed during the call */
		const struct placement_record *placement; /* PLACEMENT; borrowed during the call */
		const struct placement_survey *survey;    /* SURVEY; borrowed during the call */
		bool for_restart; /* SWITCHOVER: it is a part of `restart`, and does not suspend `preferred_hosts` */
		struct {
			uint64_t term;
			uint64_t taken_term; /* 0: term is ours; else the coordinator's term, which is not lower */
		} claimed;
	} u;
};

enum cluster_action_type {
	CLUSTER_SPAWN,
	CLUSTER_KILL,
	CLUSTER_SEND,
	/* Take a sample of the process; compare: tell by PROGRESS what it did since the one before; starting: whether
	 * it still opens its files. */
	CLUSTER_PROBE,
	CLUSTER_PERSIST,
	CLUSTER_CLAIM, /* ask the coordinator for a term; it may never answer */
	CLUSTER_LOG,
	CLUSTER_NOTE,            /* for the timeline */
	CLUSTER_SWITCHOVER_DONE, /* ok and text: the result of the last CLUSTER_SWITCHOVER event */
	CLUSTER_CHANGE_DONE,     /* ok and text: the result of a CLUSTER_ADD or CLUSTER_REMOVE event; each has one */
	CLUSTER_RETIRE,          /* node has no process: its directory is moved aside, and kept */
	CLUSTER_STOPPED,         /* every process is gone; nothing follows */
};

struct cluster_action {
	enum cluster_action_type type;
	unsigned node; /* SPAWN, KILL, SEND, PROBE, RETIRE; NOTE: the node that it is about, or CLUSTER_NOBODY */
	unsigned number; /* of that node, or CLUSTER_NOBODY; its seat may have another one by the end of the step */
	union {
		struct {
			bool as_master;     /* of the term that was persisted just before */
			struct floor floor; /* with less, the node must end with EXIT_CODE_FORGOT */
		} spawn;
		uint64_t claim_term;
		int signal; /* KILL */
		struct {
			bool compare, starting;
		} probe;
		struct {
			enum wire_type type;
			uint64_t term;
			uint32_t seq;
			uint64_t timeout_ms;
			const struct members *members; /* of PROMOTE and MEMBERS; the core's, until the next step */
			struct wire_ask ask;           /* of HEARTBEAT and SET_TERM */
		} send;
		struct {
			uint64_t term;
			uint64_t failovers;
			const struct members *members; /* the core's, until the next step */
		} persist;
		enum log_level level; /* LOG */
		struct timeline_note note;
		bool ok; /* SWITCHOVER_DONE, CHANGE_DONE */
	} u;
	char text[CLUSTER_TEXT_MAX]; /* LOG, NOTE, SWITCHOVER_DONE, CHANGE_DONE; else empty */
};

struct cluster_actions {
	size_t count;
	struct cluster_action items[CLUSTER_ACTIONS_MAX];
};

/* DB_INVALID: numbers out of range. DB_NOMEM. */
enum db_err cluster_create(struct cluster **out, const struct cluster_options *options, struct errmsg *em);
void cluster_free(struct cluster *c); /* NULL is fine */

/* Replaces *out. now_ms never goes back. */
void cluster_step(struct cluster *c, const struct cluster_event *event, uint64_t now_ms, struct cluster_actions *out);

/* When the next tick is due if nothing happens before; UINT64_MAX: never. */
uint64_t cluster_wake_ms(const struct cluster *c);

/* How many promises an election of such a cluster needs, as long as its members are those of the options. */
unsigned cluster_promises_needed(const struct cluster_options *options);

/* The present members; the core's, until the next step. */
const struct members *cluster_members(const struct cluster *c);

/* The members as they are persisted. If they name hosts, no election can take this version back. */
const struct members *cluster_agreed_members(const struct cluster *c);
/* The number of the node that the core has in this seat. A removed local node keeps the seat until its process ends. */
unsigned cluster_number(const struct cluster *c, unsigned node);
/* Host and ports of a node that an action names. */
const struct members_entry *cluster_entry(const struct cluster *c, unsigned node);
/* What each of the CLUSTER_NODES_MAX nodes was seen to hold. The caller keeps it, and tells the other supervisors. */
const struct floor *cluster_floors(const struct cluster *c);
/* With several hosts: for some seconds, every member has been up and has had the same log. */
bool cluster_is_steady(const struct cluster *c, uint64_t now_ms);
/* The other supervisors say the same. The nodes of other hosts then get fewer heartbeats. */
bool cluster_is_idle(const struct cluster *c, uint64_t now_ms);
/* The caller stores it after a step that has changed it, and sends it to the other supervisors. */
const struct placement_record *cluster_placement_record(const struct cluster *c);
struct placement_view cluster_placement_view(const struct cluster *c, uint64_t now_ms);
/* Call it at CLUSTER_SPAWN, with the newest commit that the node has seen. No later master may lack that record. */
void cluster_set_committed(struct cluster *c, unsigned node, struct known_commits committed);

struct cluster_node_view {
	bool local;   /* on this host; else its answers are all that is known of its process */
	bool present; /* a member, or one that is being removed; else nothing below means anything */
	bool voting;
	bool forgot; /* a local node whose files are an older copy: it is not started again */
	enum members_state membership;
	struct members_entry entry;
	bool running;      /* there is a process, or one that was killed and is not gone yet */
	bool answered;     /* this process has answered; else status is all zero */
	bool keeps_up;     /* it is up, or catching up and no more than a moment behind */
	bool is_presumed;  /* to run as before: an idle cluster has postponed its heartbeat */
	const char *state; /* "starting", "up", "catching-up", "hung", "down", "diverged", "away"; static */
	const char *role;  /* "master", "replica"; static */
	uint64_t heard_ms; /* time of the last answer, when answered */
	uint64_t round_trip_ms; /* from this host; UINT64_MAX: it is local, or has not answered often enough */
	uint64_t restarts;
	struct wire_node_status status; /* its last answer */
	char reason[CLUSTER_TEXT_MAX];  /* why state is what it is; may be empty */
	char ended[CLUSTER_TEXT_MAX];   /* how its last process ended; empty: none did */
};

struct cluster_view {
	uint64_t term;
	uint64_t failovers;
	unsigned node_count;           /* the seats in use are below; not each is present */
	unsigned master;               /* the node that serves, or CLUSTER_NOBODY */
	bool switching;                /* a switchover is under way */
	bool changing;                 /* a change of the members is under way */
	bool ending;                   /* the change is committed, only the process of a removed node still ends */
	char change[CLUSTER_TEXT_MAX]; /* which change, and what it waits for; empty when there is none */
	bool stopping;
	bool stops_last; /* when its nodes were told to end, no master was to go on elsewhere */
	bool rejoins;   /* it stops by itself; the caller then sets this host's nodes aside and joins anew (gather.h) */
	bool outdated;                  /* see CLUSTER_OUTDATED: no node runs or will run */
	char reason[CLUSTER_TEXT_MAX];  /* why there is no master; empty when there is one */
	char outcome[CLUSTER_TEXT_MAX]; /* when ending successfully: the answer that will follow; else empty */
	unsigned ending_node;           /* when ending: the node whose process ends */
};

struct cluster_view cluster_view(const struct cluster *c);
/* Why there is no master, and what each node lacks for it at now_ms; empty when there is one. At most size - 1
 * bytes. */
void cluster_reason(const struct cluster *c, uint64_t now_ms, char *out, size_t size);
/* Whether a logged record has made no progress towards its quorum for 10 s. If so, out describes it. */
bool cluster_stall(const struct cluster *c, uint64_t now_ms, char *out, size_t size);
bool cluster_node_is_present(const struct cluster *c, unsigned node); /* `present` of its view, which costs more */
struct cluster_node_view cluster_node_view(const struct cluster *c, unsigned node, uint64_t now_ms);

#endif
