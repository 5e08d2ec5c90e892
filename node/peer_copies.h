/*
 * peer_copies.h - repair_io (common/wal/repair.h) between nodes: asks the others for copies, answers their requests, and
 * counts the repairs.
 *
 * It works from before the store is opened until after it is closed, so that nodes whose files are all damaged can help
 * each other to start. Therefore the members come from the supervisor's file, not from the database. A node of this
 * host is reached at run/nodeN.copies, any other at its control port. Any thread.
 */
#ifndef GRIZZLY_NODE_PEER_COPIES_H
#define GRIZZLY_NODE_PEER_COPIES_H

#include "common/store/integrity.h"

struct node_env;
struct peer_copies;

enum db_err peer_copies_create(struct peer_copies **out, struct node_env *env, struct errmsg *em);
void peer_copies_free(struct peer_copies *p); /* NULL is fine */

struct repair_io peer_copies_io(struct peer_copies *p);
/* Pages are served from this store from now on; NULL: from none. Until the first call other nodes are told to wait. */
void peer_copies_serve(struct peer_copies *p, struct store *store);
/* Answers a COPY_REQUEST. False: the bytes are none. */
bool peer_copies_answer(struct peer_copies *p, const void *bytes, size_t len, struct buf *reply);

void peer_copies_note_repair(void *copies, const char *what);
/* Returns the number of repairs. last, unless it is NULL, names the latest if that was recent, else it is "". */
uint64_t peer_copies_get_repairs(struct peer_copies *p, char last[ERRMSG_TEXT_MAX]);

#endif
