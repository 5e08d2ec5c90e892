/*
 * host_link.h - requests to the supervisor of another host, and the port at which a supervisor answers them.
 *
 * The port is MEMBERS_CONTROL_SPREAD above the host's endpoint. With "tls" both ends show a member's certificate. Every
 * message is signed (host_message.h), and a request with a wrong signature learns only that it was refused. Functions
 * and callbacks run on the thread of the event loop.
 *
 * A host may change its address, and another host may inherit the old one. So every request gets "to", "from" and
 * "from_address", and every answer gets "from" and "minor", the responder's WIRE_MINOR. A host refuses a request that
 * is for another one. A link finds its host by itself (finder.h).
 */
#ifndef GRIZZLY_SUPERVISOR_NET_HOST_LINK_H
#define GRIZZLY_SUPERVISOR_NET_HOST_LINK_H

#include <event2/event.h>

#include "common/base/err.h"
#include "common/config/members.h"
#include "supervisor/net/host_message.h"

/* Reads a key from a file of the form of D/token. */
enum db_err host_key_load(char key[HOST_KEY_MAX], const char *path, struct errmsg *em);

/* The secrets that a host without hosts.key may share with its cluster: the token, and with TLS the cluster id, as a
 * member's certificate vouches for it. False: there is no i-th one. */
#define HOST_OUTSIDER_KEYS 2u
bool host_link_outsider_key(char key[HOST_KEY_MAX], const struct cluster_config *config, unsigned i);

/* ---- what the links of a process share */

struct host_links;

/* config is borrowed. */
enum db_err host_links_create(struct host_links **out, struct event_base *base, const struct cluster_config *config,
			      struct errmsg *em);
void host_links_free(struct host_links *ls); /* after its links; NULL is fine */
/* Reads the files of "tls" again. */
enum db_err host_links_reload(struct host_links *ls, struct errmsg *em);

/* Returns the answer, which the caller frees; NULL refuses. */
typedef struct json *(*host_answer_fn)(void *arg, const struct json *request);

/* Answers the requests that are signed with key ("": none), until host_links_free(). host: addresses_own_host(). A
 * further call replaces key and answer. DB_BUSY: the port is in use. */
enum db_err host_links_listen(struct host_links *ls, const char *host, unsigned endpoint_port, const char *key,
			      host_answer_fn answer, void *arg, struct errmsg *em);

/* Gets the other requests. request is NULL unless it is signed with a host_link_outsider_key(). */
void host_links_hear_outsiders(struct host_links *ls, host_answer_fn answer, void *arg);
/* Whether a supervisor has asked this host, by name, for its report. The request need not have had a valid key. */
bool host_links_is_asked_for(const struct host_links *ls);

/* ---- one link */

struct host_link;

/* answer is borrowed, and NULL unless err is DB_OK. DB_INVALID: the other supervisor has another key. DB_NOTFOUND:
 * it has not answered, and DNS has no address for it. DB_EXISTS: only another host answers at its address. Any other
 * error: it has not answered. The callback may send the next request, or free the link. */
typedef void (*host_reply_fn)(void *arg, enum db_err err, const struct json *answer);

/* To the supervisor of the entry's host. */
enum db_err host_link_create(struct host_link **out, struct host_links *ls, const struct members_entry *entry,
			     struct errmsg *em);
void host_link_free(struct host_link *l); /* a request under way gets no callback; NULL is fine */
/* Takes request. One at a time; on_reply is called once, in a later turn of the loop. */
void host_link_ask(struct host_link *l, const char *key, struct json *request, uint64_t timeout_ms,
		   host_reply_fn on_reply, void *arg);
/* Like host_link_ask(), but sends the request only to the address that has just responded. */
void host_link_follow_up(struct host_link *l, const char *key, struct json *request, uint64_t timeout_ms,
			 host_reply_fn on_reply, void *arg);
/* For a host that an operator has named. The link then also accepts a host without a name behind a DNS name, and a host
 * with a name behind an IP address. Its requests have no "to", so they must be harmless to any host. */
void host_link_allow_alias(struct host_link *l);
/* After DB_OK, DB_INVALID or DB_EXISTS: the IP address that has responded, and that host's name or IP address. */
const char *host_link_address(const struct host_link *l);
const char *host_link_responder(const struct host_link *l);

/* One request, outside of any event loop. Takes request. *answer, unless answer is NULL, is for json_free(). Errors as
 * host_reply_fn has them. */
enum db_err host_link_call(struct json **answer, const struct cluster_config *config, const struct members_entry *to,
			   bool allows_alias, const char *key, struct json *request, uint64_t timeout_ms,
			   struct errmsg *em);

#endif
