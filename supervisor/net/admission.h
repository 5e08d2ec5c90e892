/*
 * admission.h - the two messages by which a cluster takes in a host, for the sender and for the receiver.
 *
 * "invite" asks whether the host can run a node at certain ports. It tells nothing of the cluster and changes nothing,
 * so a wrong address costs no node number. Then the node is added as a learner. Once that version of the members is
 * committed, any supervisor sends "welcome": settings, members, keys. A host with a node that is more than a learner is
 * never welcomed, because that node may have promised what an empty directory does not know.
 */
#ifndef GRIZZLY_SUPERVISOR_NET_ADMISSION_H
#define GRIZZLY_SUPERVISOR_NET_ADMISSION_H

#include "common/base/err.h"
#include "common/json/json.h"
#include "common/config/members.h"

/* The key "members" of a welcome or a report. False: the message has no valid members. */
void admission_add_members(struct json *message, const struct members *m);
bool admission_get_members(struct members *m, const struct json *message);

/* ---- the cluster's side; messages are for json_free() */

struct json *admission_invite(const struct members_entry *entry);
/* Whether the invite was accepted; err and answer as host_reply_fn has them. */
enum db_err admission_judge_answer(const struct members_entry *entry, enum db_err err, const struct json *answer,
				   struct errmsg *em);
/* Before the second host of a cluster is added: checks the ports that our nodes will open, and makes the keys. */
enum db_err admission_prepare(const struct cluster_config *config, const struct members *m, struct errmsg *em);
/* Whether the host has a learner and no other node. */
bool admission_is_new(const struct members *m, const char *host);
enum db_err admission_welcome(struct json **out, const struct cluster_config *config, const struct members *m,
			      const char *key, struct errmsg *em);

/* ---- the new host's side */

/* How the cluster.json of a host that has joined begins. */
#define ADMISSION_CONFIG_MARK "// Written when this host joined its cluster."

struct json *admission_answer_invite(const struct json *invite, const struct cluster_config *config, const char *host);
/* Fills the data directory. The members are written last: after an interruption the host is welcomed again. */
enum db_err admission_take_welcome(const struct json *welcome, const struct cluster_config *own, const char *host,
				   struct errmsg *em);

#endif
