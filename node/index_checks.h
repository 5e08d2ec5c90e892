/* index_checks.h - connects the index scrubber (node/index_scrub) with the node's role, its writer and its disk. */
#ifndef GRIZZLY_NODE_INDEX_CHECKS_H
#define GRIZZLY_NODE_INDEX_CHECKS_H

#include "master/master.h"

struct node_env;

/* Sets env->index_scrubber, also after an error. Call it after roles_create(), and before any request arrives. */
enum db_err index_checks_start(struct node_env *env, struct errmsg *em);
struct index_hooks index_checks_hooks(struct node_env *env);
/* Takes the result code of each message in SQLite's log. Any thread. */
void index_checks_on_sqlite_log(void *env, int rc);

#endif
