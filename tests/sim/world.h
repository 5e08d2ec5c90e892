/*
 * world.h - everything that a schedule consists of: simulated time, the events to come, hosts with their nodes and
 * supervisors, network, clients, and the chance that drives them.
 *
 * One thread, no clock, no I/O: sim_run() takes the next event, carries it out, and has the invariants checked
 * (check.c), until the schedule is over. Equal seeds are equal schedules, whatever the machine.
 *
 * The deciding code is the product's own, linked: supervisor/cluster, master/replication/commit, lease, walsender and join,
 * replica/promise and walreceiver, the record and message codecs. The shells around it are re-created here as thinly as
 * they can be: a change of decision in master/replication/replication.c, master/master.c, master/writer/writer.c, replica/replica.c,
 * node/roles.c, node/node.c or supervisor/daemon/supervisor.c belongs here too, or better, into a core.
 */
#ifndef GRIZZLY_TESTS_SIM_WORLD_H
#define GRIZZLY_TESTS_SIM_WORLD_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/config/config.h"
#include "common/base/err.h"
#include "common/config/members.h"
#include "common/config/seats.h"
#include "common/wire/wire.h"
#include "master/blockage.h"
#include "master/replication/commit.h"
#include "master/replication/lease.h"
#include "master/replication/member_versions.h"
#include "master/replication/walsender.h"
#include "replica/promise.h"
#include "replica/walreceiver.h"
#include "supervisor/cluster/cluster.h"
#include "supervisor/cluster/gather.h"
#include "tests/sim/disk.h"
#include "tests/sim/pages.h"
#include "tests/sim/preferred.h"
#include "tests/sim/rng.h"
#include "tests/sim/transfers.h"

#define SIM_NODES_MAX    7 /* as many as there are seats */
#define SIM_HOSTS_MAX    6
#define SIM_CLUSTERS_MAX 16 /* that are founded in one schedule */
#define SIM_NUMBERS_MAX  4096
#define SIM_CLIENTS_MAX  4
#define SIM_EVENTS_MAX   8192
#define SIM_QUEUE_MAX    16 /* write requests that wait for a master's writer */
#define SIM_BATCHES_MAX  4
#define SIM_VERSIONS_MAX 4096          /* of the members, in one schedule */
#define SIM_SUPERVISOR   SIM_NODES_MAX /* the place of all supervisors in network.blocked_us */
#define NEVER            UINT64_MAX
#define NOBODY           UINT32_MAX

/* With --hosts, the odd seeds from here to SIM_TRANSFER_SEEDS have --peers (peers.c). */
#define SIM_PEERS_SEEDS    1000000000u
#define SIM_MARATHON_DISKS 200u /* are replaced in the longest of these */
#define SIM_NAME_PREFIX    "db-"
#define SIM_ENDPOINT_PORT  1

#define MS(n) ((uint64_t)(n)*1000u) /* simulated time is counted in microseconds */

enum event_kind {
	/* of a node's process: dropped when it is gone, late when it is paused or at work */
	EV_PACKET,     /* bytes: a message from another node; a: pipe, b: its connection */
	EV_LINK_LOST,  /* a: pipe */
	EV_CONTROL,    /* bytes: a request of host's supervisor; a: seq, b: its process */
	EV_REQUEST,    /* a client's request; a: client, b: operation */
	EV_SYNCED,     /* the master's fdatasync has returned; a: how far, b: its term */
	EV_TICK,       /* the master's ticker; b: its term */
	EV_SWEEP,      /* the master's writer looks at deadlines; b: its term */
	EV_LEASE_TICK, /* the master sends its clock; a: its term */
	EV_CLOCK,      /* of sender; a: term, b: clock */
	EV_ECHO,       /* the same */
	EV_MAIN,       /* the main thread was woken */
	EV_CHECKPOINT, /* the checkpointer */
	EV_NODE_UP,    /* the process has opened its files and begins */
	/* of the kernel, about a node */
	EV_DIAL,        /* a: pipe, b: its connection */
	EV_DIES,        /* the process is killed; a: how (enum death) */
	EV_FAR_CONTROL, /* an EV_CONTROL from another host, until it finds a process that listens */
	/* of the process of host's supervisor */
	EV_SUPERVISOR_TICK,
	EV_EXIT,     /* a node's process is gone; a: code, b: signal */
	EV_ANSWER,   /* bytes: a node's answer; a: seq */
	EV_DEADLINE, /* of a request to node, perhaps; a: its time */
	EV_ROUND,    /* it stores its floors, and asks the other supervisors for theirs */
	EV_CLAIMED,  /* a: term, b: the coordinator's, if that refuses */
	EV_STOP,
	EV_ROSTER,
	EV_SWITCHOVER,
	EV_ROLL_CALL, /* it has no node, and asks the hosts of its list */
	EV_STATE,     /* bytes: an answer to that; a: the host's name */
	EV_WELCOME,   /* bytes: the members; a: the cluster, b: the ticket */
	EV_CHANGE,    /* of the members: node; a: enum change, b: the host of a new node */
	/* of the world */
	EV_HOST_UP, /* host gets its power back, and a supervisor */
	EV_OPERATOR,
	EV_CLIENT,         /* a: client begins its next operation */
	EV_CLIENT_REPLY,   /* a: client, b: operation; node holds the outcome */
	EV_CLIENT_TIMEOUT, /* a: client, b: operation */
	EV_FAULT,          /* a: it is aimed */
	EV_HEAL,           /* the faults end */
	EV_LOOK,           /* is everything well again? */
};

struct event {
	uint64_t at_us;
	enum event_kind kind;
	uint32_t node;
	uint32_t host, sender;
	unsigned number;  /* of sender */
	uint32_t process; /* the node's or supervisor's process that it is for */
	uint64_t a, b;
	uint64_t members_version; /* EV_CLOCK */
	uint8_t *bytes;           /* owned */
	size_t len;
};

/* The heap moves only keys: an event's time, its order among those of one time, and its slot, from the top bit down. */
__extension__ typedef unsigned __int128 event_key;

struct event_queue {
	event_key heap[SIM_EVENTS_MAX];
	struct event slots[SIM_EVENTS_MAX];
	uint16_t free_slots[SIM_EVENTS_MAX]; /* those from count on */
	size_t count;
	uint64_t order;
};

/* ---- network */

enum pipe_use { PIPE_RECORDS, PIPE_ACKS };

/* One PUSH socket and the PULL socket it dials. */
struct pipe {
	bool open;
	bool connected;
	uint32_t connection; /* counts them */
	uint32_t to, peer;   /* the node at the other end, and its process */
	uint64_t last_us;    /* when the last message sent arrives */
	unsigned under_way;
	uint32_t sent, arrived; /* messages of this connection: they arrive in order */
	uint64_t held_us;       /* one of its messages was kept back until then */
	uint32_t lingering;     /* a connection that was lost; its messages still arrive until linger_us */
	uint32_t lingering_arrived;
	uint64_t linger_us;
};

struct network {
	struct pipe pipes[2][SIM_NODES_MAX][SIM_NODES_MAX];        /* use, from, to; records go to a seat */
	uint64_t blocked_us[SIM_NODES_MAX + 1][SIM_NODES_MAX + 1]; /* nothing passes from, to until then */
	uint64_t cut_us[SIM_HOSTS_MAX][SIM_HOSTS_MAX];             /* the same between hosts */
	uint64_t deaf_us[SIM_HOSTS_MAX]; /* its ack ports are closed to other hosts until then */
	uint64_t delay_min_us, delay_max_us, delay_tail_us;
	uint64_t straggle_us; /* some control messages, clocks and echoes between hosts take up to this much longer */
};

/* ---- a node */

enum death { DEATH_KILLED, DEATH_TORN, DEATH_POWER, DEATH_EXIT };

enum outcome { OUTCOME_DONE, OUTCOME_UNKNOWN, OUTCOME_NOT_EXECUTED };

enum change {
	CHANGE_ADD,
	CHANGE_ADD_READONLY,
	CHANGE_REMOVE,
	CHANGE_REMOVE_NUMBER, /* b: the node's number; its upper half is 0 or the only cluster that may obey */
	CHANGE_JOIN,          /* b: the name of a host with --peers */
};

struct job {
	uint32_t client;
	uint64_t operation;
};

/* What the writer sealed into one record. */
struct batch {
	uint64_t lsn, value;
	uint64_t sealed_us;
	unsigned job_count;
	struct job jobs[SIM_QUEUE_MAX];
	bool is_members; /* no clients' writes, a version of the members */
};

struct sender {
	struct node *node;
	uint32_t peer;              /* a seat */
	struct members_entry entry; /* of that seat */
	unsigned number;
	struct walsender *walsender; /* NULL: none */
	uint64_t cursor_lsn;
	bool flush_commit;
	struct disk_state snapshot; /* being sent */
	unsigned snapshot_moves;    /* of it, so far */
	uint8_t page[WAL_PAGE_SIZE];
};

struct master_role {
	bool running;
	uint64_t term, term_start_lsn;
	bool ready, draining;
	uint64_t drained_us; /* the last DRAIN */
	struct lease lease;
	struct bank bank;
	bool sends_clocks;
	bool settled; /* it counts as after the commit of the members in force */
	struct commit commit;
	uint64_t announced_lsn;
	struct member_versions versions;
	bool members_queued;                  /* versions.written waits for the writer */
	struct sender senders[SIM_NODES_MAX]; /* by seat */
	struct job queue[SIM_QUEUE_MAX];
	unsigned queue_count;
	struct batch batches[SIM_BATCHES_MAX]; /* sealed, oldest first */
	unsigned batch_count;
	bool syncing;
	bool tick_soon;
};

struct replica_role {
	bool running;
	struct walreceiver *walreceiver;
	uint32_t master; /* who its acks go to; NOBODY */
	bool position_due, want_due, ack_due, ack_known;
	struct wire_msg *position, *ack; /* what waits to be said */
	struct wire_snapshot_want want;
	bool receiving; /* a snapshot */
	struct wire_snapshot_begin incoming;
	struct disk_state incoming_state; /* what has arrived; stays for the next attempt, in files */
};

struct node {
	struct world *world;
	uint32_t index; /* in world.nodes: its seat, but with --peers its host */
	unsigned seat, number;
	struct checker *checker; /* of its cluster; NULL: there is no node */
	struct host *host;
	struct disk disk;
	bool retired; /* its store was put aside */
	bool forgot;  /* its disk was emptied or replaced by an older copy */
	uint64_t forgot_lsn, forgot_term; /* what it must hold and have promised to have forgotten nothing */
	/* the process */
	bool alive;       /* there is one */
	bool up;          /* it has opened its files and listens */
	uint32_t process; /* counts them */
	uint32_t pid;
	bool as_master;
	bool knows_hosts; /* that the members name hosts */
	struct floor floor;
	unsigned members;            /* of the cluster, when it was started */
	struct members log_members;  /* as seen when it was last to be promoted */
	uint64_t paused_us, busy_us; /* it does nothing before */
	uint64_t work_us;            /* time that the handler under way has spent on the disk */
	unsigned dies_in;            /* operations on the disk until it is killed; 0: it is not */
	bool dying;                  /* it was, in the handler under way */
	enum death death;
	/* node/roles.c and node/node.c */
	struct blockage blockage;
	uint64_t damaged_us; /* since then it knows of a page that it cannot repair; 0: of none */
	struct promise promise;
	uint64_t answered_term; /* of the last SET_TERM that this process accepted */
	uint64_t failovers;
	uint64_t members_version; /* committed, as its supervisor says */
	bool rebuilding;
	bool main_woken;
	uint64_t deposed_by_term;
	bool failure; /* the log cannot be written */
	bool news_diverged, news_rebuilt, news_snapshot;
	bool accepting; /* the endpoint's connections */
	struct master_role master;
	struct replica_role replica;
	/* what check.c has seen of it */
	uint64_t seen_visible_lsn, seen_base_lsn;
};

/* ---- a host and its supervisor */

struct supervisor_files {
	struct checker *checker;      /* stands for the cluster's id and key; NULL: the disk is empty */
	uint32_t book[SIM_HOSTS_MAX]; /* the address of each name; 0: none */
	uint64_t term, failovers;
	bool ever_started;
	bool outdated;          /* it has yielded to a claim */
	struct members members; /* none: the host stands by */
	struct floor floors[CLUSTER_NODES_MAX];
	struct placement_record placement;
	uint64_t roster_process[SIM_NODES_MAX]; /* written down as running; 0: none */
	bool roster_answered[SIM_NODES_MAX];
	uint64_t roster_restarts[SIM_NODES_MAX];
};

struct sim_supervisor {
	struct world *world;
	struct host *host;
	bool alive;
	uint32_t process;
	uint64_t paused_us;
	struct cluster *cluster;
	bool stepping;
	struct cluster_event queue[4 * CLUSTER_NODES_MAX];
	size_t queue_count;
	uint64_t tick_us;                    /* the tick that is due; 0: none */
	uint32_t seq[SIM_NODES_MAX];         /* of the request under way; 0: none */
	uint64_t deadline_us[SIM_NODES_MAX]; /* of that request */
	uint64_t timer_us[SIM_NODES_MAX];    /* of the EV_DEADLINE that counts; 0: none */
	uint32_t watched[SIM_NODES_MAX];     /* the process that is its node's; 0: none */
	bool answered[SIM_NODES_MAX];
	bool roster_due;
	bool was_joining;      /* its node was last seen in the joint membership */
	unsigned exits;         /* of its nodes' processes */
	unsigned changes_asked; /* and not answered yet */
	uint32_t witnesses;     /* bit h: host h has told its floors */
	struct supervisor_files files;
	bool gathers; /* the process has no node, and no core: newcomer.c */
	struct gather_ticket ticket;
	uint32_t removals; /* that it has asked for; each voids its ticket */
	uint64_t started_us;
	unsigned list_length;                      /* the spare hosts are listed once the cluster serves */
	struct gather_state states[SIM_HOSTS_MAX]; /* by name */
	uint32_t announced[SIM_HOSTS_MAX];         /* the address from which each name has called */
	unsigned store_fails;                      /* so many of the next attempts to store the term fail */
};

struct host {
	struct world *world;
	uint32_t index;
	char address[MEMBERS_HOST_MAX];
	uint32_t name, ip;  /* with --peers: its place in the list, and its present address */
	uint32_t cached_ip; /* DNS has this address until cached_us */
	uint64_t cached_us;
	uint64_t empty_us; /* when its disk was last empty, if it is not now */
	bool is_absent;    /* it does not get power */
	bool off;          /* without power */
	uint64_t boots_us; /* it stays off until then */
	/* Its monotonic clock shows clock_us until clock_since_us, and then runs at its own rate. */
	uint64_t clock_us, clock_since_us;
	uint64_t clock_per_mille;
	struct preferred_host preferred;
	struct sim_supervisor supervisor;
};

/* A copy of a host's disks, which a fault may put back later. */
struct host_image {
	struct host *host; /* NULL: none was taken */
	struct supervisor_files files;
	struct disk disks[SIM_NODES_MAX];
};

enum succession_stage {
	SUCCESSION_NONE,
	SUCCESSION_PLANNED,
	SUCCESSION_FORMER_ELECTS,
	SUCCESSION_GROWS, /* by one voter, so that the removal does not need the laggard */
	SUCCESSION_REMOVES,
	SUCCESSION_INHERITS,
};

struct succession {
	enum succession_stage stage;
	struct host *former, *heir;
	struct host *laggard; /* NULL: the former node's host sleeps instead */
	bool finishes;        /* its election, before it sleeps */
	uint64_t end_us;
};

struct peers {
	struct succession succession;
	unsigned count;      /* of the hosts in the founders' list; 0: the schedule has no --peers */
	unsigned name_count; /* with the spare hosts */
	struct host *twin;   /* has the name of another host; NULL: none does */
	uint32_t last_ip;
	bool has_removals;         /* the operator has asked for one */
	bool is_muddled;           /* the founding may be unable to finish */
	unsigned disks_to_replace; /* one after the other, before the schedule ends */
};

/* The store of terms that supervisors may have to ask. */
struct coordinator {
	bool used;
	uint64_t term;
	uint64_t away_us; /* it does not answer until then */
};

/* ---- clients */

struct client {
	uint64_t operation; /* under way; 0: none */
	bool is_write;
	struct checker *checker; /* of the cluster that it asks */
	bool astray;             /* it has asked a node of world.astray itself: the answer promises nothing */
	struct transfer transfer;
	uint64_t floor_lsn;     /* a linearizable read must see so much */
	uint32_t node, process; /* that has it */
	uint64_t arrived_us;    /* there, by that node's clock; 0: not yet */
	uint32_t favourite;     /* a node that it has a connection to */
};

/* ---- what has been promised */

struct truth {
	uint64_t committed_us;
	uint64_t checksum; /* of the record committed at this LSN */
	uint64_t term;
	struct disk_state state;
};

struct term_use {
	uint64_t term;
	uint64_t master; /* process << 32 | index << 16 | number; 0: none yet */
	bool promoted;   /* a supervisor has sent its PROMOTE */
};

/* The checker's record of a node's actions, which outlasts the node's disk. */
struct deeds {
	uint64_t voted_term; /* of the last SET_TERM that it accepted with an undamaged log */
	uint64_t held_lsn;   /* when its disk was emptied */
};

/* There is one for each cluster. */
struct checker {
	struct truth *committed; /* by LSN */
	uint64_t committed_lsn;
	uint64_t acked_lsn; /* the highest that a client was told */
	uint64_t read_lsn;  /* the highest that a linearizable read has shown */
	struct term_use *terms;
	size_t term_count;
	uint64_t master_term; /* the highest that has had a master */
	/* With async durability a failover has passed over committed records, as it may: from then on there is no one
	 * history any more, and what is promised of it is not checked. */
	bool lossy;
	bool is_complete; /* with --peers: a master has had as many voters as the list has hosts */
	bool serves;      /* it has acknowledged a write */
	uint32_t used_seats;
	struct deeds deeds[SIM_NUMBERS_MAX]; /* by number */
};

/* Which accidents a schedule has, and how often; drawn from its seed. */
struct fault_plan {
	uint32_t kinds; /* bit n: enum fault n happens */
	uint64_t gap_min_us, gap_max_us;
	uint32_t host_kinds; /* the same for enum host_fault */
	bool aimed;          /* see faults_aim() */
	uint64_t length_us;
	uint64_t end_us;      /* 0: they have not begun */
	struct host *lasting; /* its fault outlasts the others; NULL: none does */
	bool lasting_pair;    /* it is cut off from one host only, so the master may be on either */
};

struct sim_totals {
	uint64_t schedules, faults, elections, promotions, acked, reads, switchovers, snapshots, cuts, crashes, events,
	    changes, losses, lasting, forgotten, hopeless, repairs, unrepaired, foundings, given_up, moves, replaced,
	    heirs, marathons, placements;
	uint64_t simulated_us;
};

struct world {
	uint64_t now_us;
	struct rng rng;
	bool trace;
	struct event_queue events;
	unsigned node_count;  /* numbers that are in use, or were */
	unsigned first_count; /* voters in the beginning */
	enum durability durability;
	struct network network;
	struct node nodes[SIM_NODES_MAX];
	struct host hosts[SIM_HOSTS_MAX];
	unsigned host_count;
	const char *layout; /* the host that each node is meant for: "0012" */
	bool trusts_clocks; /* the setting */
	struct host_image image;
	struct host *astray;  /* its old or empty disk lets it run as a cluster of its own; NULL: none */
	struct host *updated; /* was astray until the real master updated its nodes; a claim may still stop it */
	struct peers peers;
	struct preferred preferred;
	struct coordinator coordinator;
	struct cluster_actions *actions; /* of the supervisor's step under way: large */
	struct client clients[SIM_CLIENTS_MAX];
	unsigned client_count;
	bool has_transfers, has_damage;
	bool tells_agreed; /* supervisors tell each other their members; not in old seeds, which keep their meaning */
	uint64_t think_max_us;
	uint64_t last_operation, last_value;
	uint32_t last_pid;
	struct checker checkers[SIM_CLUSTERS_MAX];
	unsigned cluster_count;
	struct checker *checker;  /* of the cluster that serves; until one does, of the newest */
	struct members *versions; /* all that were seen; a database holds an index into these, 0 for none */
	uint64_t versions_seen;   /* the highest index */
	struct fault_plan faults;
	uint64_t healed_us, acked_at_heal, reads_at_heal; /* EV_HEAL */
	bool clients_stop;
	bool over;
	bool failed;
	char why[512];
	int64_t wall_us[SIM_NODES_MAX];       /* by how much each wall clock is off */
	struct wire_msg *incoming, *outgoing; /* the messages being handled and made: large */
	struct sim_totals totals;
};

/* Allocates; once for many schedules. NULL: out of memory. */
struct world *world_create(void);
void world_free(struct world *w);
/* Runs one schedule, over several hosts or on one. False: w->why says which invariant was broken. */
bool world_run(struct world *w, uint64_t seed, bool hosts, bool trace);

/* ---- time and events (event.c) */

void event_init(struct event_queue *q);
/* Takes bytes. */
void event_add(struct world *w, struct event ev);
bool event_take(struct world *w, struct event *out);
void event_clear(struct world *w);
/* An event for a node's present process, after delay_us. */
void node_later(struct node *n, enum event_kind kind, uint64_t delay_us, uint64_t a, uint64_t b);
void supervisor_later(struct sim_supervisor *s, enum event_kind kind, uint32_t node, uint64_t delay_us, uint64_t a,
		      uint64_t b);
void world_later(struct world *w, enum event_kind kind, uint32_t node, uint64_t delay_us, uint64_t a, uint64_t b);
void trace(const struct world *w, const char *fmt, ...) PRINTF_LIKE(2, 3);
/* An invariant was broken; the first one counts. */
void violated(struct world *w, const char *fmt, ...) PRINTF_LIKE(2, 3);

/* ---- network (network.c) */

void network_reset(struct world *w);
uint64_t network_delay(struct world *w);
bool network_blocked(const struct world *w, uint32_t from, uint32_t to);
bool network_joins(const struct host *a, const struct host *b); /* in both directions */
/* When a message outside of pipes arrives, on a way that is blocked until blocked_us; NEVER: it is lost. */
uint64_t network_arrival_us(struct world *w, uint64_t blocked_us, bool between_hosts);
struct pipe *pipe_of(struct world *w, uint64_t id);
uint64_t pipe_id(enum pipe_use use, uint32_t from, uint32_t to);
/* Nothing passes between these nodes before. */
uint64_t network_blocked_us(const struct world *w, enum pipe_use use, uint32_t from, uint32_t to);
void pipe_open(struct world *w, enum pipe_use use, uint32_t from, uint32_t to);
void pipe_close(struct world *w, enum pipe_use use, uint32_t from, uint32_t to);
bool pipe_may_send(struct world *w, enum pipe_use use, uint32_t from, uint32_t to);
/* Encodes and sends, extra_us from now. */
void pipe_send(struct world *w, enum pipe_use use, uint32_t from, uint32_t to, const struct wire_msg *msg,
	       uint64_t extra_us);
/* The connection breaks, messages under way are lost. */
void pipe_break(struct world *w, uint64_t id);
void network_on_dial(struct world *w, const struct event *ev);
/* True: the message in ev has arrived; false: it is lost, or kept for later. */
bool network_arrives(struct world *w, struct event *ev);
/* A message that its receiver cannot take yet is kept back. */
void network_keep(struct world *w, struct event *ev, uint64_t until_us);
void network_on_death(struct world *w, uint32_t node);
void network_reset_links_to(struct world *w, uint32_t node);

/* ---- between supervisors and nodes (control.c) */

void control_send(struct sim_supervisor *s, const struct cluster_action *a);
bool control_is_overdue(struct sim_supervisor *s, const struct event *deadline);
/* NULL: the node was about to end, and had no role any more. */
const struct wire_node_status *control_status_of(struct world *w, const struct event *answer);
void control_on_far(struct world *w, struct event *ev);
void control_answer(struct node *n, const struct event *request, const struct wire_msg *reply);

/* ---- hosts (host.c) */

void host_reset(struct world *w, uint32_t index);
uint64_t host_now_us(const struct host *h);
uint64_t host_now_ms(const struct host *h);                     /* monotonic, as the cores want it */
uint64_t host_time_of(const struct host *h, uint64_t clock_ms); /* when its clock shows that; now at the earliest */
uint32_t host_nodes(const struct host *h);                      /* bit n: node n is there */
void host_up_later(struct host *h, uint64_t delay_us);
void host_up(struct host *h);
void host_arrive(struct host *h); /* it was absent */
void host_power_off(struct host *h);
void host_pause(struct host *h, uint64_t us, bool clock_stops);

/* ---- names and addresses (book.c) */

/* The node that listens where `from` dials for this seat and entry. NULL: none of from's cluster does. */
struct node *book_node(const struct host *from, const struct members_entry *entry, unsigned seat);
uint32_t book_name(const struct members_entry *entry);
/* One attempt of from's supervisor to reach the supervisor of that name. NULL: none answers. */
struct host *book_call(const struct host *from, uint32_t name);
void book_learn(struct host *from, const struct host *h);
void book_move(struct host *h, uint32_t ip); /* it is restarted there */

/* ---- nodes (node.c) */

extern const uint8_t sim_cluster_id[16];

void node_reset(struct world *w, uint32_t index);
/* Its state in m. A node whose seat has another number is MEMBERS_NONE. */
enum members_state node_state_in(const struct node *n, const struct members *m);
/* The node that has this seat in m, in c's cluster. NULL: its disk is gone, or it has not been started. */
const struct node *node_in_seat(const struct world *w, const struct checker *c, const struct members *m, unsigned seat);
/* With --peers: the host's node is gone with its disk. It gets this one, unless c is NULL. */
void node_assign(struct node *n, struct checker *c, unsigned number);
void node_spawn(struct node *n, bool as_master, unsigned members);
void node_die(struct node *n, enum death death, int code, int signal);
void node_wake_main(struct node *n);
void node_depose(struct node *n, uint64_t newer_term);
/* Whether the node drops a HELLO or a clock of that master, which says that it has these members. */
bool node_ignores_master(struct node *n, uint32_t master, uint64_t term, uint64_t members_version);
void node_kick(struct node *n, enum pipe_use use, uint32_t peer); /* the pipe takes messages again */
void node_on_connected(struct node *n, enum pipe_use use, uint32_t peer, bool connected);
void node_handle(struct node *n, struct event *ev);
uint64_t node_wall_us(const struct node *n);
/* How long an fdatasync takes. The process may be killed in it. */
uint64_t disk_latency_us(struct world *w);
/* Before an operation on the disk. False: the process is dead, and so is the operation. */
bool node_disk_op(struct node *n);

/* master_role.c */
enum db_err master_start(struct node *n, uint64_t term, const struct members *members, struct errmsg *em);
enum db_err master_set_members(struct node *n, const struct members *members, struct errmsg *em);
void master_stop(struct node *n);
void master_on_message(struct node *n, const struct wire_msg *msg);
void master_submit(struct node *n, struct job job);
bool master_seal_now(struct node *n, struct job job); /* with those that wait; false: there is no room now */
bool master_is_stalled(const struct node *n);
void master_set_draining(struct node *n, bool draining);
bool master_is_drained(const struct node *n);
void master_on_synced(struct node *n, const struct event *ev);
void master_on_tick(struct node *n, const struct event *ev);
void master_on_sweep(struct node *n, const struct event *ev);
void master_pump(struct node *n, uint32_t peer);
void master_on_connected(struct node *n, uint32_t peer, bool connected);

/* lease_role.c */
void lease_role_set_members(struct node *n, const struct members *members);
void lease_role_handle(struct node *n, const struct event *ev);

/* replica_role.c */
enum db_err replica_start(struct node *n, struct errmsg *em);
void replica_stop(struct node *n);
void replica_on_message(struct node *n, const struct wire_msg *msg);
void replica_pump(struct node *n);
void replica_on_connected(struct node *n, bool connected);

/* ---- supervisor (super.c) */

void super_reset(struct host *h);
void super_start(struct sim_supervisor *s);
void super_die(struct sim_supervisor *s);
void super_feed(struct sim_supervisor *s, const struct cluster_event *ev);
void super_handle(struct sim_supervisor *s, struct event *ev);
/* What each schedule begins with: voters, version 0. */
void super_first_members(struct world *w, struct members *out);
void super_retire(struct node *n);
void super_exit_seen(struct sim_supervisor *s, uint32_t seat, uint32_t process, int code, int signal);

/* ---- a supervisor with --peers that has no node (newcomer.c) */

void newcomer_start(struct sim_supervisor *s); /* puts a former node aside */
void newcomer_handle(struct sim_supervisor *s, const struct event *ev);
/* Fills in the CLUSTER_ADD for the host of that name. False: it cannot be added. */
bool newcomer_invite(struct sim_supervisor *s, uint32_t name, struct cluster_event *add);
char newcomer_cluster_id(const struct sim_supervisor *s); /* not 0 */
void newcomer_welcome(const struct sim_supervisor *s, struct host *h); /* if it has been added */

/* ---- schedules with --peers (peers.c) */

void peers_plan(struct world *w, uint64_t seed);
void peers_strike(struct world *w);
bool peers_may_remove(const struct sim_supervisor *s); /* the operator asks it to remove some node */
void peers_operate(struct world *w);
const char *peers_trouble(const struct world *w, const struct members *members); /* NULL: every host votes */
bool peers_go_on(struct world *w); /* All is well. True: the schedule continues with another empty disk. */

/* succession.c */
bool succession_look(struct world *w);                           /* true: it is under way */
void succession_on_request(struct host *h, enum wire_type type); /* of its supervisor to a node */

/* ---- the operator of several hosts (operator.c) */

void operator_plan(struct world *w);
void operator_act(struct world *w);

/* ---- clients (client.c) */

void client_begin(struct world *w, uint32_t c);
void client_on_request(struct node *n, const struct event *ev);
void client_answer(struct world *w, struct job job, enum outcome outcome, uint64_t lsn, uint64_t delay_us);
void client_on_reply(struct world *w, const struct event *ev);
void client_on_timeout(struct world *w, const struct event *ev);
void client_on_death(struct world *w, uint32_t node);

/* ---- accidents (faults.c) */

void faults_plan(struct world *w);
void faults_begin(struct world *w);
void faults_strike(struct world *w, bool aimed);
/* A master begins, or writes members: a fault may be aimed at the next moment. */
void faults_aim(struct world *w);
void faults_rot(struct world *w);
void faults_end(struct world *w);
struct host *faults_any_host(struct world *w);
uint32_t faults_any_seat(struct world *w);
struct node *faults_some_master(struct world *w); /* any node, if there is none */

/* host_faults.c */
void host_faults_plan(struct world *w);
void host_faults_strike(struct world *w);
void host_faults_cut(struct world *w, uint32_t a, uint32_t b, uint64_t until_us); /* two sets of hosts, both ways */
void host_faults_on_growth(struct world *w);  /* may take an image of the first host */
void host_faults_on_election(struct host *h); /* may cut it off while it asks for promises */
void host_faults_leave_one(struct world *w);  /* may set w->faults.lasting */

/* ---- invariants (check.c) */

bool check_init(struct world *w);
void check_fini(struct world *w);
struct checker *check_new_cluster(struct world *w);
void check_promoted(struct node *n, uint64_t term);
void check_committed(struct node *n, uint64_t lsn);
void check_promote_sent(const struct sim_supervisor *s, uint64_t term);
/* A version of the members is told somewhere. Returns its index in world.versions. */
uint64_t check_members(struct world *w, const struct members *members);
void check_members_stored(const struct sim_supervisor *s);
const struct members *check_members_of(const struct world *w, const struct disk_state *state);
const struct members *check_committed_members(const struct world *w);
void check_founding(const struct sim_supervisor *s);
void check_counts_by(const struct node *master, const struct members *members);
void check_retired(struct node *n);
void check_acked(struct node *n, const struct batch *b);
void check_linearizable_read(struct node *n, uint64_t floor_lsn, const struct disk_state *shown);
void check_node(struct node *n); /* after every step of it */
void check_cut(struct node *n, uint64_t keep_lsn);
void check_whole(struct node *n, const struct node *master); /* in the end */

/* ---- recovery after the faults (recovery.c) */

/* Are enough voters left without these nodes (bit n: node n), and without those whose disks are damaged? */
bool recovery_is_possible(const struct world *w, uint32_t without);
void recovery_begin(struct world *w);
void recovery_look(struct world *w);
/* A node that the master has refused after a lossy failover, and whose change blocks all others; NULL: none. */
const struct node *recovery_refused_learner(const struct world *w);
/* With --peers: the only member waits for a witness, but all that its outdated members name were emptied or removed. */
bool recovery_lacks_witness(const struct world *w);

#endif
