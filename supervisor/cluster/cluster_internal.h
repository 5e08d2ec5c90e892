/*
 * cluster_internal.h - what the files of the cluster core share; no other file includes it.
 *
 * cluster.c: a step. member.c: starts and ends of processes. request.c: what they are asked, and their answers.
 * quorum.c: counting votes. health.c: which are alive. election.c: terms, promises, promotion. switchover.c: the
 * planned handover. change.c: adding and removing members. stop.c: the end. cluster_view.c: what others may see.
 * handover.c: replacing an unfit master. stall.c: records that reach no quorum. distance.c: round trips to other hosts.
 * With several hosts: hosts.c learns the members from the log; watch.c follows masters and decides when to elect;
 * removed.c notices that this host was removed; placement.c moves the master to a preferred host.
 */
#ifndef GRIZZLY_SUPERVISOR_CLUSTER_CLUSTER_INTERNAL_H
#define GRIZZLY_SUPERVISOR_CLUSTER_CLUSTER_INTERNAL_H

#include "supervisor/cluster/cluster.h"

#define DISTANCE_SAMPLES 5u
/* Round trips from a promotion to the first commit: TCP, TLS and the link's greeting each way, HELLO, a record. */
#define DISTANCE_FIRST_COMMIT 8u

enum member_phase {
	MEMBER_DOWN,     /* no process; restart_ms says when there will be */
	MEMBER_STARTING, /* a process that has not answered yet */
	MEMBER_ALIVE,    /* it has answered */
	MEMBER_ENDING,   /* it was sent SIGKILL, or is no member any more and was told to end; its exit is awaited */
	MEMBER_ABSENT,   /* no member, and no process */
};

struct member {
	unsigned number; /* of the node that the other fields describe */
	enum member_phase phase;
	bool local;     /* on our host. The others are ALIVE for as long as they are members */
	bool forgot;    /* its files hold less than its floor: it is not started again */
	bool vetted;    /* a process of it has answered, so its files have passed their floor */
	bool may_serve; /* it may be a master: started or promoted as one, or adopted; until gone or stepped down */
	bool wait;      /* an election that could decide still waits a little for it */
	bool promised;  /* promised c->term, in this election */
	bool refused;   /* refused to, without naming a higher term */
	bool fresh;     /* never started in this cluster's run: its next start is no restart */
	/* while it does not answer, see health.c */
	bool probed;         /* the shell has a sample of its process, taken at probed_ms */
	bool stuck;          /* its process has made no progress */
	bool seen_working;   /* its process has, which was logged */
	bool distrusted;     /* named an impossible term: a restart would not help */
	uint64_t named_term; /* the highest term in its last answer, believed or not */
	uint64_t probed_ms;
	struct floor start_floor; /* hosts_floor_of() when its process was started */
	struct floor asked_floor; /* the same when the last request was sent */
	uint64_t asked_version;   /* of c->agreed then */
	/* see cluster_set_committed() */
	struct known_commits committed;
	/* what was last noted in the timeline about it */
	bool told;
	enum wire_role told_role;
	bool told_unfit; /* diverged or failed */
	char told_reason[WIRE_REASON_MAX];
	struct wal_pos promised_pos;  /* its position after the promise: no older master can change it any more */
	uint64_t disk_works_since_ms; /* since then each answer has said that its disk works; 0: the last one did not */
	uint64_t started_ms;
	uint64_t silent_since_ms; /* last answer, or a later time from which its silence counts */
	uint64_t answered_ms;     /* last answer; started_ms before the first */
	uint64_t restart_ms;      /* DOWN */
	uint64_t backoff_ms;      /* delay of the next restart */
	uint64_t restarts;
	uint32_t seq;          /* the request under way; 0: none */
	enum wire_type asked;  /* what it is */
	uint64_t asked_ms;     /* when it was sent */
	uint64_t status_ms;    /* when the request was sent that status answers */
	uint64_t master_term;  /* with hosts: it was the master of this term in its last answer; 0: it was none */
	uint64_t next_send_ms; /* when none is under way */
	bool is_postponed;     /* that time, by idle.c */
	uint64_t last_trip_ms; /* of another host: how long its last answer took, */
	uint64_t trips_ms[DISTANCE_SAMPLES]; /* and the last few */
	uint64_t trip_count;
	struct {
		uint64_t since_ms; /* since then placement.c could have moved the master to it */
		uint64_t seen_ms;  /* when it last kept up */
		uint64_t pid;
	} fit;
	struct wire_node_status status; /* last answer of this process; all zero before */
	char reason[CLUSTER_TEXT_MAX];  /* of phase */
	char ended[CLUSTER_TEXT_MAX];   /* how its last process ended */
};

enum cluster_phase {
	PHASE_IDLE,      /* before CLUSTER_BEGIN */
	PHASE_GATHERING, /* is one of the running nodes master? With hosts: whenever we know none and do not elect */
	PHASE_ELECTING,  /* c->term was made durable; promises are collected */
	PHASE_PROMOTING, /* c->master was told; it is not ready yet */
	PHASE_SERVING,   /* c->master is ready */
	PHASE_STOPPING,
	PHASE_ENDED,
};

enum election_cause { ELECTION_COLD, ELECTION_FAILURE, ELECTION_SWITCHOVER };

enum switchover_stage { SWITCHOVER_NONE, SWITCHOVER_CHOOSE, SWITCHOVER_DRAIN, SWITCHOVER_CATCH_UP, SWITCHOVER_ELECT };

enum switchover_cause {
	SWITCHOVER_FOR_OPERATOR, /* answered by CLUSTER_SWITCHOVER_DONE */
	SWITCHOVER_FOR_REMOVAL,  /* of the master */
	SWITCHOVER_FOR_STOP,     /* of the master's host: the target must be on another one */
	SWITCHOVER_FOR_UNFIT,    /* the master is unfit: the target must be fit */
	SWITCHOVER_FOR_PLACEMENT, /* the target is on a preferred host, and must be fit */
};

enum watch_stage {
	WATCH_CONTENT, /* no election is needed, or none could succeed */
	WATCH_WAITS,   /* a majority has no master; the supervisors before us have their turn */
	WATCH_ASKS,    /* our turn: the nodes are asked once more */
};

struct handover {
	uint64_t term;        /* of the master that the rest is about */
	uint64_t next_lsn;    /* the first record that it has not committed */
	uint64_t progress_ms; /* when that record was last not held up */
	bool blocked;         /* that was too long ago */
	uint64_t content_ms;  /* when there was last no reason or no way to replace the master */
};

#define STALL_POSITION_PARTS 4

/* How far a node has come with a record. The first part that differs decides. */
struct stall_position {
	uint64_t parts[STALL_POSITION_PARTS];
};

struct stall {
	struct wal_pos record; /* the master's first uncommitted one; LSN 0: none */
	uint64_t since_ms;     /* when it was first seen */
	struct stall_position farthest[CLUSTER_NODES_MAX];
	uint64_t progress_ms[CLUSTER_NODES_MAX]; /* when each node got there */
	bool is_stalled;
};

struct placement {
	struct placement_record record;
	struct placement_survey survey; /* the last one */
	bool has_survey;
	bool follows_command;     /* the suspension follows the master until the operator's switchover is over */
	uint64_t term;            /* in the last step */
	uint64_t steady_since_ms; /* since then a master of this host has served that term */
};

struct cluster {
	struct cluster_options opt;
	unsigned need;             /* promises that an election needs; of the new set of voters, while there are two */
	struct members membership; /* the present members */
	struct members durable_membership; /* what membership was before the PERSIST under way */
	uint64_t last_version;             /* the highest version of the members that was ever tried */
	bool membership_unsure;            /* that PERSIST may still fail */
	bool membership_learnt;            /* it comes from a node's log: newer ones may have been in force */
	unsigned count;                    /* seats from here on have no member and no process */
	enum cluster_phase phase;
	uint64_t term;
	uint64_t failovers;
	uint64_t durable_term; /* what c->term was before the PERSIST under way */
	bool term_unsure;      /* whether that one succeeds is not known yet */
	uint64_t seen_term;    /* the highest that any node named */
	unsigned master;       /* PROMOTING, SERVING: the node; else CLUSTER_NOBODY */
	unsigned last_failed;  /* the last master that was lost: not preferred as successor at an equal position */
	unsigned preferred;    /* the target of a switchover, in its election */
	bool promote_asked;    /* PROMOTING: PROMOTE was sent (or the node was started as a master) */
	bool held;             /* ELECTING: a new election begins at retry_ms; none is under way */
	uint64_t retry_ms;     /* GATHERING: no master is adopted before, as a term could not be stored */
	uint64_t phase_ms;     /* when phase began */
	uint64_t window_ms;    /* ELECTING */
	uint64_t lost_ms;      /* when the last master was lost, for the log */
	struct {
		bool open;    /* a master was lost or drained, and no new one is ready yet */
		bool counted; /* in failovers */
		bool planned; /* began as a switchover */
		uint64_t detected_ms;
		uint64_t heard_ms; /* the lost master's last good heartbeat */
		char why[CLUSTER_TEXT_MAX];
	} outage;
	uint64_t burst_ms; /* when the count in burst began; too many elections within a second are slowed down */
	unsigned burst;
	uint32_t last_seq;
	uint64_t stop_ms;   /* STOPPING: when it began */
	bool stop_replicas; /* STOPPING: the replicas were told to end, too */
	bool stop_killed;   /* STOPPING: SIGKILL was sent */
	struct {
		enum switchover_stage stage;
		enum switchover_cause cause;
		unsigned target; /* CHOOSE: CLUSTER_NOBODY for the best one */
		bool drain_accepted;
		uint64_t drained_term; /* we have sent DRAIN to the master of this term, and no RESUME since */
		uint64_t begun_ms;
		struct wal_pos goal; /* the master's last record, once drained */
		uint64_t deadline_ms;
	} switchover;
	struct handover handover;
	struct stall stall;
	struct placement placement;
	struct {
		bool asked;                /* an operator waits for CLUSTER_CHANGE_DONE */
		unsigned node;             /* the node that it is about, when asked */
		struct members_entry goal; /* its entry if the change succeeds */
		bool removing;             /* the node is the master and must hand over before its removal begins */
		bool ok;                   /* the answer to come */
		uint64_t since_ms;         /* of the present stage */
		uint64_t retry_ms;         /* not before, after a failed PERSIST or switchover */
		uint64_t goal_lsn;    /* the end of the master's log when the learner began to stream; 0: it has not */
		unsigned failures;    /* of the learner's process */
		bool failed_for_good; /* the learner's: another start would not help */
		char text[CLUSTER_TEXT_MAX];
	} change;
	/* several hosts */
	bool hosts;            /* the members name hosts */
	struct members agreed; /* see hosts.c; without hosts the same as membership */
	struct wal_pos agreed_pos; /* a log with this record has agreed; term 0: not known */
	bool outdated;             /* see hosts_on_outdated() */
	bool proposed;         /* membership is our proposal, which the master has not taken yet */
	uint64_t store_ms;     /* when agreed is to be persisted; UINT64_MAX: it is */
	uint32_t unstored; /* bit n: our new node n starts when agreed is stored; a later supervisor must know of it */
	struct floor floors[CLUSTER_NODES_MAX];
	bool awaits_witnesses; /* only vetted nodes are started yet */
	uint32_t witnesses;    /* bit n: the supervisor of n has told its floors */
	uint64_t first_witness_ms; /* when a host with a voter or readonly node first told them; UINT64_MAX: never */
	uint64_t begun_ms;
	unsigned elector;       /* the number of our node whose seat gave the term of our last election */
	uint64_t released_term; /* see watch.c */
	bool claiming;          /* ELECTING: the coordinator has not granted the term yet */
	bool was_present;       /* since our start, a serving master has had our node as a member */
	bool was_settled;       /* as a full member, so was_present no longer changes */
	bool rejoins;           /* see struct cluster_view */
	bool drains;            /* our host is draining */
	uint64_t invited_until_ms; /* a new node under our host's name is ours until then */
	bool hands_over;        /* we stop as soon as the switchover is over */
	bool stops_last;        /* see struct cluster_view */
	struct {
		enum watch_stage stage;
		uint64_t turn_ms;       /* WAITS, ASKS: when it is our turn */
		uint64_t promised_term; /* the highest that a node has promised */
		uint64_t master_term;   /* the highest whose master has answered */
		uint64_t election_term; /* of the last election that we know of, ours or another supervisor's */
		uint64_t election_ms;   /* it has time until then */
		unsigned doublings;     /* of that time */
		uint64_t stranded_ms;   /* when the master is elected anew; UINT64_MAX: no need */
		uint32_t
		    unheard; /* bit n: n is on the host of a master that lost its lease, in the election after that */
	} watch;
	struct {
		uint64_t changed_ms;       /* when the cluster last had something to do */
		uint64_t unsteady_peer_ms; /* the last CLUSTER_UNSTEADY */
	} idle;
	uint64_t wake_ms;
	char reason[CLUSTER_TEXT_MAX]; /* why there is no master */
	struct cluster_actions *out;   /* during a step */
	struct member members[CLUSTER_NODES_MAX];
};

#define NODE_NAME_FMT "node%u"
#define NODE_NAME(n)  cluster_number(c, n)

/* cluster.c */
struct cluster_action *cluster_emit(struct cluster *c, enum cluster_action_type type, unsigned node);
void cluster_log(struct cluster *c, enum log_level level, const char *fmt, ...) PRINTF_LIKE(3, 4);
/* For the timeline: a note about node, or CLUSTER_NOBODY, with the present term. The caller may fill in more. */
struct timeline_note *cluster_note(struct cluster *c, enum timeline_kind kind, unsigned node, const char *fmt, ...)
    PRINTF_LIKE(4, 5);
void cluster_set_reason(struct cluster *c, const char *fmt, ...) PRINTF_LIKE(2, 3);
void cluster_set_phase(struct cluster *c, enum cluster_phase phase, uint64_t now_ms);
/* Call it before the first new value of a step. The PERSISTs of earlier steps have succeeded by now, whatever becomes
 * of this one. */
void cluster_before_persist(struct cluster *c);
void cluster_persist(struct cluster *c); /* c->term, c->failovers and c->membership */
void cluster_recount(struct cluster *c); /* call it after a change of the members, or of a phase to or from ABSENT */
bool cluster_serves(const struct cluster *c); /* the master is ready and, with hosts, has its lease */

/* quorum.c */
unsigned quorum_acks(const struct cluster *c, unsigned voters);     /* how many of so many voters must acknowledge */
unsigned quorum_promises(const struct cluster *c, uint32_t voters); /* how many of these an election needs */
/* By every set of voters that counts: are these nodes enough to elect a master, and to acknowledge a record? */
bool quorum_elects(const struct cluster *c, uint32_t nodes);
bool quorum_acknowledges(const struct cluster *c, uint32_t nodes);
/* The same by other members than c->membership. */
bool quorum_elects_by(const struct cluster *c, const struct members *members, uint32_t nodes);
bool quorum_is_majority(const struct members *members, uint32_t nodes);

/* member.c */
uint32_t member_seats_in(const struct cluster *c, const struct members *members); /* with the same numbers as here */
bool member_present(const struct cluster *c, unsigned n);
bool member_votes(const struct cluster *c, unsigned n);
bool member_runs(const struct member *m);        /* STARTING or ALIVE */
bool member_has_process(const struct member *m); /* on this host, and not gone yet */
bool member_usable(const struct member *m);      /* ALIVE, and its log may be relied on */
/* Of a usable member: it has every record, or follows the log a moment behind, as a replica under load does most of the
 * time. */
bool member_keeps_up(const struct member *m);
void member_set_phase(struct cluster *c, unsigned n, enum member_phase phase, const char *why);
void member_ask_now(struct member *m, uint64_t now_ms); /* its next request is sent at once */
void member_start(struct cluster *c, unsigned n, bool as_master, uint64_t now_ms);
void member_adopt(struct cluster *c, unsigned n, bool answered, uint64_t now_ms); /* its process runs already */
void member_kill(struct cluster *c, unsigned n, const char *why);
void member_on_exit(struct cluster *c, const struct cluster_event *ev, uint64_t now_ms);
uint64_t member_restart_ms(const struct cluster *c, unsigned n); /* of a member that is DOWN; UINT64_MAX: never */
void member_restart_due(struct cluster *c, uint64_t now_ms);
void member_vacate_seats(struct cluster *c, uint64_t now_ms); /* those that the members have given to other nodes */

/* request.c */
void request_on_reply(struct cluster *c, const struct cluster_event *ev, uint64_t now_ms);
void request_on_no_reply(struct cluster *c, const struct cluster_event *ev, uint64_t now_ms);
void request_on_persist_failed(struct cluster *c);
void request_heartbeats_now(struct cluster *c, uint64_t now_ms); /* to all members that carry out no command */
void request_send_due(struct cluster *c, uint64_t now_ms);

/* health.c */
void member_heard(struct member *m, uint64_t now_ms);                                 /* its silence is over */
uint64_t member_hung_after_ms(const struct cluster *c, const struct member *m);       /* then an answer is missing */
bool member_silent(const struct cluster *c, const struct member *m, uint64_t now_ms); /* it counts as hung */
/* Its last answer says that its disk, or the thread that writes its log, stands still; why gets the text. */
bool member_stalled(const struct cluster *c, const struct member *m, char why[CLUSTER_TEXT_MAX]);
void health_on_status(const struct cluster *c, struct member *m, uint64_t now_ms); /* it has answered */
/* Its disk has completed writes for a while, and its log's thread is not stuck. */
bool member_disk_works(const struct cluster *c, const struct member *m, uint64_t now_ms);
void health_notice_pause(struct cluster *c, uint64_t now_ms);
void health_on_progress(struct cluster *c, const struct cluster_event *ev, uint64_t now_ms);
void health_progress(struct cluster *c, uint64_t now_ms); /* samples silent processes, kills hung ones */
uint64_t health_wake_ms(const struct cluster *c, unsigned n, uint64_t now_ms);

/* distance.c */
void distance_on_reply(struct member *m, uint64_t now_ms);
uint64_t distance_to(const struct member *m); /* its round trip in ms; UINT64_MAX: on this host, or not known yet */
uint64_t distance_of(const struct cluster *c, unsigned round_trips); /* ms for so many to the farthest member */
/* These two return a round trip in ms, or UINT64_MAX if it is not known. */
uint64_t distance_between(const struct cluster *c, unsigned a, unsigned b);
uint64_t distance_to_majority(const struct cluster *c, unsigned from, uint64_t now_ms); /* of the voters that respond */
/* Both are known, and the first is shorter by a third and by the margin. */
bool distance_is_much_shorter(uint64_t ms, uint64_t other_ms, uint64_t margin_ms);

/* placement.c */
bool placement_is_listed(const struct cluster *c, unsigned n);
unsigned placement_broken_links(const struct cluster *c, unsigned n);
void placement_merge(struct cluster *c, const struct placement_record *record);
void placement_on_survey(struct cluster *c, const struct placement_survey *survey, uint64_t now_ms);
void placement_on_command(struct cluster *c);   /* an operator has asked for a switchover */
void placement_on_hand_over(struct cluster *c); /* a switchover has drained the master, and its election follows */
void placement_progress(struct cluster *c, uint64_t now_ms);

/* handover.c */
bool member_fit(const struct cluster *c, const struct member *m); /* usable, and nothing speaks against it as master */
void handover_progress(struct cluster *c, uint64_t now_ms);
bool handover_has_master(const struct cluster *c, uint64_t now_ms); /* one that answers, even without a lease */
void handover_fill_ask(const struct cluster *c, unsigned n, struct wire_ask *ask); /* tells n of a blocked record */

/* stall.c */
void stall_progress(struct cluster *c, uint64_t now_ms);

/* election.c */
void election_start(struct cluster *c, enum election_cause cause, uint64_t now_ms, const char *why);
void election_progress(struct cluster *c, uint64_t now_ms);
/* The election has lasted for_ms, and could decide if only these voters counted. */
bool election_needs_only(const struct cluster *c, uint32_t voters, uint64_t for_ms, uint64_t now_ms);
void election_on_promise(struct cluster *c, unsigned n, uint64_t now_ms);
void election_on_promoted(struct cluster *c, unsigned n, uint64_t now_ms);
void election_on_no_promotion(struct cluster *c, uint64_t now_ms);
void election_persist_failed(struct cluster *c, uint64_t now_ms);
/* Could the other nodes elect a master without n? Only then does it help to end n. */
bool election_can_replace(const struct cluster *c, unsigned n, uint64_t now_ms);
void election_observe(struct cluster *c, unsigned n, uint64_t now_ms);
void election_note_outage(struct cluster *c, bool planned, uint64_t now_ms, const char *why);
void election_master_lost(struct cluster *c, uint64_t now_ms, const char *why);
void election_on_claimed(struct cluster *c, const struct cluster_event *ev, uint64_t now_ms);
void election_adopt(struct cluster *c, unsigned n, uint64_t now_ms); /* n is the master of c->term already */
void gathering_progress(struct cluster *c, uint64_t now_ms);
uint64_t election_wake_ms(const struct cluster *c, uint64_t now_ms);

/* change.c */
void change_begin_add(struct cluster *c, const struct cluster_event *ev, uint64_t now_ms);
void change_begin_remove(struct cluster *c, unsigned n, uint64_t now_ms);
void change_progress(struct cluster *c, uint64_t now_ms);
void change_on_exit(struct cluster *c, unsigned n, const struct cluster_event *ev); /* a member's process ended */
void change_on_switchover(struct cluster *c, bool ok, const char *why);             /* which change.c began */
void change_learn(struct cluster *c, unsigned n, uint64_t now_ms); /* a node's log may know newer members */
void change_on_members(struct cluster *c, uint64_t now_ms);        /* hosts.c has replaced c->membership */
bool change_is_unsent(const struct cluster *c);                    /* the master is to be sent c->membership */
void change_persist_failed(struct cluster *c, uint64_t now_ms);
void change_stopping(struct cluster *c);
bool change_polls(const struct cluster *c, unsigned n, uint64_t now_ms);
uint64_t change_wake_ms(const struct cluster *c, uint64_t now_ms);
bool change_is_ending(const struct cluster *c);                        /* an operator waits only for a process to end */
void change_describe(const struct cluster *c, char *out, size_t size); /* "": none is under way */

/* stop.c */
void stop_hand_over(struct cluster *c, uint64_t now_ms);
void stop_on_request(struct cluster *c, bool all_hosts, uint64_t now_ms);
void stop_begin(struct cluster *c, uint64_t now_ms);
void stop_progress(struct cluster *c, uint64_t now_ms);
uint64_t stop_wake_ms(const struct cluster *c);

/* switchover.c */
void switchover_begin(struct cluster *c, unsigned target, enum switchover_cause cause, uint64_t now_ms);
void switchover_on_master_change(struct cluster *c, uint64_t now_ms); /* with hosts: c->master is given up */
void switchover_progress(struct cluster *c, uint64_t now_ms);
void switchover_on_drain(struct cluster *c, uint64_t now_ms);
void switchover_cancel(struct cluster *c, uint64_t now_ms, const char *why);
bool switchover_polls(const struct cluster *c, unsigned n); /* it gets heartbeats at short intervals */

/* hosts.c */
bool hosts_votes_elsewhere(const struct cluster *c, const struct members *members); /* a voter is on another host */
void hosts_set_members(struct cluster *c, const struct members *members, uint64_t now_ms); /* those of a log */
void hosts_drop_proposal(struct cluster *c, uint64_t now_ms); /* it was meant for the master that is gone */
void hosts_learn_members(struct cluster *c, unsigned n, uint64_t now_ms);
bool hosts_master_agrees(const struct cluster *c);                           /* it counts by c->membership */
const struct members *hosts_members_of(const struct cluster *c, unsigned n); /* an election of n counts by these */
/* This supervisor may promote n in a term of its node with the number elector. */
bool hosts_may_elect(const struct cluster *c, unsigned n, unsigned elector);
unsigned hosts_occupant(const struct cluster *c, unsigned n);  /* the number of cluster_entry() */
bool hosts_was_succeeded(const struct cluster *c, unsigned n); /* a supervisor has seen a later node in its seat */
void hosts_persist_failed(struct cluster *c, uint64_t now_ms);
void hosts_note_floor(struct cluster *c, unsigned n);
void hosts_notice_old_master(struct cluster *c, unsigned n);
bool hosts_is_below_floor(const struct cluster *c, unsigned n);           /* by its last answer */
void hosts_end_forgetful(struct cluster *c, unsigned n, uint64_t now_ms); /* a local node that is below its floor */
void hosts_on_outdated(struct cluster *c, const char *why, uint64_t now_ms);
void hosts_on_agreed(struct cluster *c, const struct members *committed, uint64_t now_ms);
void hosts_on_witness(struct cluster *c, const struct cluster_event *ev, uint64_t now_ms);
struct floor hosts_floor_of(const struct cluster *c, unsigned n); /* for its start */
void hosts_progress(struct cluster *c, uint64_t now_ms);
uint64_t hosts_wake_ms(const struct cluster *c);

/* idle.c */
void idle_progress(struct cluster *c, uint64_t now_ms); /* before the heartbeats are sent */

/* lost_log.c */
/* The committed LSN that a log which ends at `last` must reach to win an election; 0: it lacks nothing. */
uint64_t lost_log_needed_lsn(const struct cluster *c, struct wal_pos last);
uint64_t lost_log_awaited_lsn(const struct cluster *c); /* the same for the best voter, once enough have answered */
void lost_log_note_promotion(struct cluster *c, unsigned winner);

/* removed.c */
void removed_note_presence(struct cluster *c);
/* m: the members of a log, or committed ones. True: this supervisor has given up, and must not adopt them. */
bool removed_check(struct cluster *c, const struct members *m, bool committed, uint64_t now_ms);

/* watch.c */
unsigned watch_own_node(const struct cluster *c); /* our lowest voter, else our lowest member, else CLUSTER_NOBODY */
uint64_t watch_own_term(const struct cluster *c, uint64_t lowest);         /* our first term from lowest on */
void watch_on_election(struct cluster *c, uint64_t term, uint64_t now_ms); /* it is given time to succeed */
void watch_release(struct cluster *c, uint64_t term, uint64_t now_ms);     /* the master of term has certainly ended */
bool watch_is_free(const struct cluster *c, const struct member *m);       /* by its last answer no lease binds it */
void watch_look_for_master(struct cluster *c, uint64_t now_ms);            /* enters PHASE_GATHERING */
void watch_on_status(struct cluster *c, unsigned n, uint64_t now_ms);
uint64_t watch_poll_ms(const struct cluster *c, const struct member *m, uint64_t now_ms);
unsigned watch_rank(const struct cluster *c, uint64_t now_ms);         /* how many supervisors may elect before us */
void watch_elect(struct cluster *c, const char *why, uint64_t now_ms); /* why: c->master is given up, if there is one */
void watch_progress(struct cluster *c, uint64_t now_ms);
uint64_t watch_wake_ms(const struct cluster *c, uint64_t now_ms);

#endif
