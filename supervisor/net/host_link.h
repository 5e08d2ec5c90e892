/*
 * host_link.h - requests to the supervisor of another host, and the port at which a supervisor answers them.
 *
 * The port is MEMBERS_CONTROL_SPREAD above the host's endpoint. With "tls" both ends show a member's certificate. Every
 * message is signed (host_message.h), and a request with a wrong signature learns only that it was refused. Functions
 * and callbacks run on the thread of the event loop.
 *
 * A host may change its address, and another host may inherit the old one. So every request gets "to", "from" and
 * "from_address", and every answer gets "from". A host refuses a request that is for another one. A link finds its host
 * by itself (finder.h).
 */
#ifndef GRIZZLY_SUPERVISOR_NET_HOST_LINK_H
#define GRIZZLY_SUPERVISOR_NET_HOST_LINK_H

#include <sys/queue.h>

#include "supervisor/net/far_link.h"
#include "supervisor/net/finder.h"
#include "supervisor/net/host_message.h"

/* The secrets that a host without hosts.key may share with its cluster: the token, and with TLS the cluster id, as a
 * member's certificate vouches for it. False: there is no i-th one. */
#define HOST_OUTSIDER_KEYS 2u
bool host_link_outsider_key(char key[HOST_KEY_MAX], const struct cluster_config *config, unsigned i);

/* ---- what the links of a process share */

/* Returns the answer, which the caller frees; NULL refuses. */
typedef struct json *(*host_answer_fn)(void *arg, const struct json *request);

struct host_links {
	struct far_net net;
	struct finder finder;
	LIST_HEAD(, host_link) links;
	char process[20];            /* begins the names of the links' files in run/ */
	char host[MEMBERS_HOST_MAX]; /* ours; "": it has no name, and listens at no address or at all of them */
	/* While it listens: */
	struct tunnel_gate *gate;
	struct control *control;
	char key[HOST_KEY_MAX];
	host_answer_fn answer, answer_outsider;
	void *arg;
	bool is_asked_for; /* a supervisor has asked this host by name for its report, even without a valid key */
};

/* config is borrowed. answer_outsider may be NULL. It gets the requests without the key of host_links_listen(); their
 * content is NULL unless they are signed with a host_link_outsider_key(). */
void host_links_init(struct host_links *ls, struct event_base *base, const struct cluster_config *config,
		     host_answer_fn answer_outsider, void *arg);
void host_links_fini(struct host_links *ls); /* after its links; ls may be all zero */

/* Answers the requests that are signed with key ("": none). host: addresses_own_host(). A further call replaces key and
 * answer. DB_BUSY: the port is in use. */
enum db_err host_links_listen(struct host_links *ls, const char *host, const char *key, host_answer_fn answer,
			      struct errmsg *em);

/* ---- one link */

/* answer is borrowed, and NULL unless err is DB_OK. DB_INVALID: the other supervisor has another key. DB_NOTFOUND:
 * it has not answered, and DNS has no address for it. DB_EXISTS: only another host answers at its address. DB_TOO_OLD:
 * see wire_check_release(). Any other error: it has not answered. The callback may send the next request, or free the
 * link. */
typedef void (*host_reply_fn)(void *arg, enum db_err err, const struct json *answer);

/* To the supervisor of the entry's host. allows_alias is for a host that an operator has named: the link then also
 * accepts a host without a name behind a DNS name, and a host with a name behind an IP address. Its requests have no
 * "to", so they must be harmless to any host. */
enum db_err host_link_create(struct host_link **out, struct host_links *ls, const struct members_entry *entry,
			     bool allows_alias, struct errmsg *em);
void host_link_free(struct host_link *l); /* a request under way gets no callback; NULL is fine */
/* Takes request. One at a time; on_reply is called once, in a later turn of the loop. */
void host_link_ask(struct host_link *l, const char *key, struct json *request, uint64_t timeout_ms,
		   host_reply_fn on_reply, void *arg);
/* Like host_link_ask(), but sends the request only to the address that has just responded. */
void host_link_follow_up(struct host_link *l, const char *key, struct json *request, uint64_t timeout_ms,
			 host_reply_fn on_reply, void *arg);
/* After DB_OK, DB_INVALID or DB_EXISTS: the IP address that has responded, and that host's name or IP address. */
const char *host_link_address(const struct host_link *l);
const char *host_link_responder(const struct host_link *l);

/* One request, outside of any event loop. Takes request. *answer, unless answer is NULL, is for json_free(). Errors as
 * host_reply_fn has them. */
enum db_err host_link_call(struct json **answer, const struct cluster_config *config, const struct members_entry *to,
			   bool allows_alias, const char *key, struct json *request, uint64_t timeout_ms,
			   struct errmsg *em);

#endif
