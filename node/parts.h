/*
 * parts.h - starts the parts of a node, each with the environment of env.h, and ends them. Main thread.
 */
#ifndef GRIZZLY_NODE_PARTS_H
#define GRIZZLY_NODE_PARTS_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/err.h"

struct node_env;

/* Settings have been loaded. On an error parts_stop() is due all the same. DB_INVALID: the configuration is to
 * blame. */
enum db_err parts_start(struct node_env *env, struct errmsg *em);
/* Ends what was started. Requests under way are answered first, for at most grace_ms. failed: the log cannot be
 * written, so that requests which wait for it are answered at once, for they would wait in vain. checkpoints: the node
 * has served, and will start again with this store. */
void parts_stop(struct node_env *env, bool failed, bool checkpoints, uint64_t grace_ms);

#endif
