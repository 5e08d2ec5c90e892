/*
 * members.h - who belongs to the cluster, who of them votes, and the change that is under way: one value, changed by
 * version.
 *
 * The supervisor decides each version and stores it; the master counts acknowledgements by it and writes it into the
 * log. Only one member at a time is in a passing state, and between two sets of voters lies a version that holds both
 * (joint consensus, Ongaro's dissertation, 4.3): what must hold of a quorum then holds of a quorum of each.
 *
 *   add:     NONE -> LEARNING -> JOINING (joint) -> VOTER          remove:  VOTER -> LEAVING (joint) -> REMOVED
 *            NONE -> LEARNING_READONLY -> READONLY                          READONLY -> REMOVED
 *   undone:  LEARNING*, JOINING -> NONE; LEAVING -> VOTER
 *
 * The members of a cluster on one host name no hosts. The version that adds a node on a second host names the host of
 * every entry, and so does each later version. From then on the log alone decides which version is in force, and an
 * addition that is undone ends in REMOVED (docs/internals/membership.md).
 *
 * An entry is a seat. Node n has seat (n - 1) % MEMBERS_MAX, counted from 0, so a later node can inherit the seat of a
 * removed one. Pure values, any thread.
 */
#ifndef GRIZZLY_COMMON_CONFIG_MEMBERS_H
#define GRIZZLY_COMMON_CONFIG_MEMBERS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/buf.h"
#include "common/config/config.h"

#define MEMBERS_MAX       CONFIG_NODES_MAX
#define MEMBERS_NOBODY    UINT32_MAX
#ifndef MEMBERS_HOST_MAX /* the simulator uses short names */
#define MEMBERS_HOST_MAX  254u /* a host name or an IP address, with its NUL */
#endif
#define MEMBERS_BYTES_MAX (8u + 2u + MEMBERS_MAX * (7u + 4u + 2u + 4u + MEMBERS_HOST_MAX))
/* Other hosts reach a node's control socket this far above its HTTP port, and a supervisor above its endpoint's. */
#define MEMBERS_CONTROL_SPREAD 300u
#define MEMBERS_GENERATION_MAX 32000000u /* keeps node numbers at nine digits */

/* Stored and sent as they are: add, never renumber. */
enum members_state {
	MEMBERS_NONE = 0, /* never was a member, as far as anybody relied on it */
	MEMBERS_VOTER = 1,
	MEMBERS_READONLY = 2,          /* streams and serves reads; counts for nothing */
	MEMBERS_LEARNING = 3,          /* catches up, will vote */
	MEMBERS_LEARNING_READONLY = 4, /* catches up, will not vote */
	MEMBERS_JOINING = 5,           /* of the new voters, not of the old */
	MEMBERS_LEAVING = 6,           /* of the old voters, not of the new */
	MEMBERS_REMOVED = 7,           /* was a member; its number is not used again */
};

struct members_entry {
	enum members_state state;
	uint32_t generation; /* see members_number(); 0 for the first MEMBERS_MAX numbers, and for MEMBERS_NONE */
	uint16_t http_port; /* the three are 0 where state is MEMBERS_NONE */
	uint16_t replication_port;
	uint16_t ack_port;
	uint16_t endpoint_port;      /* http_port in the settings of its host; 0 where host is "" */
	char host[MEMBERS_HOST_MAX]; /* its host's name or bound IP address; "": the members name no hosts */
};

struct members {
	uint64_t version; /* 0: as cluster.json had it in the beginning; never written to the log */
	uint8_t awaited;  /* a new cluster accepts no client writes until this many hosts vote; otherwise 0 */
	struct members_entry entries[MEMBERS_MAX];
};

/* A set of voters, and how many of them must hold a record before it is acknowledged. */
struct members_quorum {
	uint32_t nodes; /* bit n: entry n */
	unsigned acks;
};

/* The cluster of the configuration: version 0, nodes 1 to replicas + 1, all voting. */
void members_init(struct members *m, const struct cluster_config *config);
/* A new entry's ports as the configuration deals them out: http_port + node, + 100, + 200. node counts from 1. */
void members_standard_ports(struct members_entry *e, const struct cluster_config *config, unsigned node);

bool members_present(enum members_state state); /* has a process */
bool members_votes(enum members_state state);   /* in the old set, the new one, or both */
bool members_passing(enum members_state state); /* a change of it is under way */
unsigned members_count(const struct members *m);
unsigned members_voters(const struct members *m);  /* of the new set */
unsigned members_pending(const struct members *m); /* the entry in a passing state; MEMBERS_NOBODY: none */
uint32_t members_old_set(const struct members *m);
uint32_t members_new_set(const struct members *m);
/* The one or two quorums that acknowledging takes; returns how many. */
unsigned members_quorums(const struct members *m, enum durability durability, struct members_quorum out[2]);
const char *members_state_name(enum members_state state); /* "voter", "learning", …; for people and the log's table */
/* False: there is no such name. */
bool members_state_parse(const char *name, enum members_state *out);

unsigned members_number(const struct members *m, unsigned seat); /* of the node in that seat: N in "nodeN" */
unsigned members_seat(unsigned number);

bool members_equal(const struct members *a, const struct members *b);
bool members_name_hosts(const struct members *m);
/* True for a host name: letters, digits and "-_." that are not an IPv4 address. */
bool members_host_is_name(const char *host);
/* True if m has a host name, a number above MEMBERS_MAX, or awaited. The first form cannot hold these. */
bool members_need_form2(const struct members *m);
bool members_is_on(const struct members_entry *e, const char *host); /* true also if the entry names no host */
uint32_t members_on_host(const struct members *m, const char *host); /* bit n: entry n is present, and there */
/* Of these nodes, the first present one on each host. */
uint32_t members_first_on_hosts(const struct members *m, uint32_t nodes);
/* Gives this host to every entry that names none. */
void members_set_host(struct members *m, const char *host, uint16_t endpoint_port);

/* "host:port" for a port of the entry's host, for display; to connect, use address_book_dial(). Without a host in the
 * entry that is the configuration's name or bind address. */
void members_host_address(const struct members_entry *e, const struct cluster_config *config, unsigned port,
			  char out[CONFIG_ADDRESS_MAX]);
/* The same for one of the entry's own ports. */
void members_address(const struct members_entry *e, const struct cluster_config *config, enum config_port which,
		     char out[CONFIG_ADDRESS_MAX]);

/* version u64, count u8, then for each entry up to the last used one: state u8, three ports u16. If the members name
 * hosts, 128 is added to count, and each entry ends with endpoint_port u16 and host as a string. Programs that know no
 * hosts refuse that form. Form 2 is written only if members_need_form2(): 64 is added to count, which is followed by
 * awaited u8, and each entry begins with its generation u32. */
void members_put(struct buf *b, const struct members *m);
/* Sets r->bad for what no members_put() writes: a state or port out of range, two changes at once, nobody who votes
 * (but none at all is what version 0 may be: unknown). */
void members_get(struct rd *r, struct members *m);
/* What members_get() checks. */
bool members_valid(const struct members *m);

#endif
