/* peer_list.h - the value of `run --peers`: hosts as NAME[:PORT], separated by commas. */
#ifndef GRIZZLY_SUPERVISOR_NET_PEER_LIST_H
#define GRIZZLY_SUPERVISOR_NET_PEER_LIST_H

#include "common/config/members.h"

struct peer_list {
	unsigned count;
	unsigned self; /* set by peer_list_place() */
	/* Sorted by host, which is a name in lower case or an IP address. Only host and endpoint_port are set. */
	struct members_entry hosts[MEMBERS_MAX];
};

/* An entry without a port gets port 0. DB_INVALID: an entry is malformed, or a host is listed twice. Pure. */
enum db_err peer_list_parse(struct peer_list *l, const char *text, struct errmsg *em);

/* Finds this host's entry: by its name, by its bind address, or else by the machine's host name or addresses. name and
 * bind may be "". Entries without a port then get this host's port, or the default if its own entry has one.
 * DB_INVALID: no entry fits, or several do. */
enum db_err peer_list_place(struct peer_list *l, const char *name, const char *bind, unsigned port, struct errmsg *em);

/* Whether a host with this name, which may be "", and this bind address is out of reach for another entry. */
bool peer_list_is_out_of_reach(const struct peer_list *l, const char *name, const char *bind);

/* Appends the list and a NUL. Hosts with the same list get the same text, whatever its order was. */
void peer_list_put(struct buf *out, const struct peer_list *l);

#endif
