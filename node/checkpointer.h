/*
 * checkpointer.h - the thread that keeps the base file close behind the log, the next segment ready, and the log within
 * its bounds (common/wal/retention.h). When the log has reached its cap or is about to fill the disk, slow replicas
 * and backups are cut off that hold it.
 */
#ifndef GRIZZLY_NODE_CHECKPOINTER_H
#define GRIZZLY_NODE_CHECKPOINTER_H

#include "common/base/err.h"

struct checkpointer;
struct node_env;

enum db_err checkpointer_create(struct checkpointer **out, struct node_env *env, struct errmsg *em);
void checkpointer_on_visible(struct checkpointer *c); /* any thread; NULL is fine */
void checkpointer_free(struct checkpointer *c); /* waits for a checkpoint under way; NULL is fine */
/* Runs a last checkpoint if that is quick, so that main.db alone has the data. The thread and the role have ended. */
void checkpointer_run_at_stop(struct node_env *env);

#endif
