/*
 * control.h - the supervisor's line to this node: REQ/REP on run/<id>.ctl.
 *
 * Every command is idempotent and names the supervisor's term; the answer is always the node's full status. Commands
 * run on the link's thread, one at a time: role switches take milliseconds, so heartbeats need no other path.
 *
 * The command line also speaks to a node directly. With {"command":"reload-tokens"}, whoever has changed the tokens file
 * learns which version of it is in force here when the answer comes, {"status":"ok","checksum":"…"}. "reload-status"
 * tells whether a SIGHUP still has to take effect.
 */
#ifndef GRIZZLY_NODE_CONTROL_H
#define GRIZZLY_NODE_CONTROL_H

#include "common/base/err.h"

struct control;
struct node_env;

/* DB_BUSY: another process serves this node already. */
enum db_err control_create(struct control **out, struct node_env *env, struct errmsg *em);
/* Once the cluster has several hosts: answers their supervisors at the HTTP port + MEMBERS_CONTROL_SPREAD. The command
 * line is not served there. On the main thread, again and again: a port that is in use is tried again. */
void control_open_to_hosts(struct control *c);
/* Until this call only other hosts' requests for copies are answered (peer_copies.h). */
enum db_err control_start(struct control *c, struct errmsg *em);
void control_free(struct control *c); /* NULL is fine */

#endif
