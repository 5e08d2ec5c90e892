/*
 * backup.h - the whole database as of one LSN, streamed as a SQLite file or a script (backup_form.h) while everything
 * goes on.
 *
 * The visible snapshot is pinned when the request comes, so the head of an answer with its pages can say beforehand what
 * the body will be: its length, the LSN, and the checksum over all pages. A client that got fewer bytes, or others,
 * knows it. Each transfer has a thread of its own, which waits for the client and for nothing else; there are at most
 * BACKUPS_MAX at a time.
 *
 * While one runs, no checkpoint passes its LSN and the log grows. A client that takes nothing for BACKUP_STALL_MS is
 * cut off, and so is a transfer that holds the log when that has reached its cap, or that holds back checkpoints when
 * the disk is nearly full.
 */
#ifndef GRIZZLY_NODE_BACKUP_BACKUP_H
#define GRIZZLY_NODE_BACKUP_BACKUP_H

#include <stdint.h>

#include "common/base/err.h"
#include "common/http/server.h"

#define BACKUPS_MAX 2u

struct backups;
struct node_env;

enum db_err backups_create(struct backups **out, struct node_env *env, struct errmsg *em);
/* After the HTTP server has closed its connections (which ends the transfers), before store_close(). NULL is fine. */
void backups_free(struct backups *b);
/* Breaks off transfers of snapshots before keep_lsn. why, for the log: what they take too much of. Any thread. */
void backups_cut(struct backups *b, uint64_t keep_lsn, const char *why);
/* The LSN of the last backup that was sent completely; 0: none. Any thread. */
uint64_t backups_sent_lsn(struct backups *b);
/* Its wall time. */
uint64_t backups_sent_lsn_us(struct backups *b);
/* The wall time of the last backup of this partition's whole group; 0: none. Any thread. */
uint64_t backups_group_sent_us(struct backups *b);
/* Answers, at once or in time: OVERLOADED when enough run already. On the worker's thread. */
void backups_on_request(struct backups *b, struct http_request *req);

#endif
