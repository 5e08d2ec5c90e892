/*
 * state_message.h - the request "state", by which a host without a node asks another host of `--peers` about itself.
 *
 * It is signed with the token, changes nothing, and is the only such request that a member answers. Pure; the objects
 * returned are for json_free().
 */
#ifndef GRIZZLY_SUPERVISOR_NET_STATE_MESSAGE_H
#define GRIZZLY_SUPERVISOR_NET_STATE_MESSAGE_H

#include "common/json/json.h"
#include "supervisor/cluster/gather.h"

struct json *state_request(const char *own_host);
const char *state_asker(const struct json *request); /* NULL: it is another request */

/* peers: peer_list_put() of a host that waits, else NULL. */
struct json *state_answer(const struct gather_state *s, const char *peers);
/* own_peers: the asker's peer_list_put(). asked_ms is left 0. */
struct gather_state state_read(const struct json *answer, const char *own_peers);

#endif
