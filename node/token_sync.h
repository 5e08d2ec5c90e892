/*
 * token_sync.h - keeps the token files of this host and the tokens in the log alike.
 *
 * The log holds the cluster's token set, sealed (common/auth/token_seal.h), as the one row of _grizzly_tokens. A thread
 * in every node merges the committed row into the files of its host (common/auth/token_share.h). If the host then has a
 * change that the row lacks, a master writes the row, and a replica sends its set to the master; again every second
 * until the row has it. Merging loses no change and may be repeated, so failovers and lost messages need no handling.
 *
 * Without D/tokens.shared the thread touches neither files nor database. A partition on a single host writes no row.
 */
#ifndef GRIZZLY_NODE_TOKEN_SYNC_H
#define GRIZZLY_NODE_TOKEN_SYNC_H

#include "common/http/server.h"

struct node_env;
struct token_sync;

enum db_err token_sync_create(struct token_sync **out, struct node_env *env, struct errmsg *em);
void token_sync_stop(struct token_sync *t); /* ends the thread; NULL is fine */
void token_sync_free(struct token_sync *t); /* after token_sync_stop() and roles_stop(); NULL is fine */

/* HTTP handlers; arg is the struct node_env. POST /tokens: the sealed set of another host. */
void token_sync_on_offer(void *arg, struct http_request *req);
/* GET /tokens/ID: {"state":"valid"} or "none" if the log and this node agree about that token, else "pending". */
void token_sync_on_state(void *arg, struct http_request *req);

#endif
