/* peers_priv.h - what peers.c, which exchanges reports, shares with peers_invite.c, which invites new hosts, and with
 * peers_ports.c, which probes the hosts' ports. */
#ifndef GRIZZLY_SUPERVISOR_NET_PEERS_PRIV_H
#define GRIZZLY_SUPERVISOR_NET_PEERS_PRIV_H

#include <netinet/in.h>

#include "supervisor/cluster/gather.h"
#include "supervisor/net/peers.h"
#include "supervisor/process/loop_event.h"

struct peer {
	struct peers *owner;
	struct members_entry at; /* host and endpoint_port */
	struct host_link *link;  /* NULL: the place is free */
	bool asking;
	bool refuses;
	char ip[INET6_ADDRSTRLEN]; /* as it is in the address book; "": no report has come yet */
	struct errmsg search;      /* why the last request for a report has not found the host */
	unsigned claims;           /* sent so far; they take turns with the keys */
	uint64_t heard_ms;
	uint64_t awaited_ms; /* our first request since its last report; 0: none */
	uint64_t called_ms;  /* its last request for our report; 0: none */
	int64_t asked_wall_ms, clock_offset_ms;
	struct json *report; /* NULL: it is away */
	struct json *setup;  /* its last setup report, which it sends only after a change */
	char differences[CLUSTER_TEXT_MAX];
};

struct invitation {
	struct host_link *link; /* NULL: none is under way */
	struct members_entry *entry;
	bool with_token;
	peers_invited_fn done;
	void *arg;
};

struct peers {
	struct peers_options options;
	struct supervisor_env *env;
	struct loop_event round_event;
	struct host_links links;
	char key[HOST_KEY_MAX]; /* "" until the port is open */
	bool failing;           /* the port cannot be opened, which was logged */
	bool is_urgent;         /* the next round asks even if the cluster is idle */
	uint64_t called_ms;     /* the last request without our key; 0: none */
	struct invitation invitation;
	struct gather_ticket ticket;
	struct peer_ports *ports; /* NULL until the first round */
	struct peer items[MEMBERS_MAX];
};

/* Starts to answer the requests that are signed with D/hosts.key, unless it already does. */
enum db_err peers_open_port(struct peers *ps, struct errmsg *em);
/* Describes the result of a request if the host was not found at any address. Otherwise it returns DB_OK. */
enum db_err peers_explain_search(const struct host_link *link, enum db_err err, struct errmsg *em);
void peers_end_invitation(struct peers *ps);

const struct peer *peers_find(const struct peers *ps, const char *host); /* NULL: it is no other host with a member */
bool peers_is_calling(const struct peer *p, uint64_t now_ms);            /* it keeps asking for our report */
/* Call it in each round. It takes the results of finished probes, starts those that are due, and waits for none. */
enum db_err peers_probe_ports(struct peers *ps, struct errmsg *em);
bool peers_has_failed_probe(const struct peers *ps); /* the last one of any port */
void peers_end_probes(struct peers *ps);

#endif
