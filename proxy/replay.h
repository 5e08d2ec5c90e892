/*
 * replay.h - rebuilds a lost stream from its journal, and compares each result with the one that the client has got.
 *
 * It ends in one of three ways. The journal has a new baton; or it can no longer be replayed, and keeps its dead
 * baton; or a failure has interrupted the replay, and another may follow.
 */
#ifndef GRIZZLY_PROXY_REPLAY_H
#define GRIZZLY_PROXY_REPLAY_H

#include "proxy/proxy.h"
#include "proxy/rules/failure.h"

/* may_be_alive: it first asks whether the stream is lost at all, because a former master forwards requests. */
void replay_start(struct proxy *p, struct journal *j, int host, bool may_be_alive);
void replay_cancel(struct journal *j); /* It need not have one. */

#endif
