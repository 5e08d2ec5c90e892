/*
 * backup_body.h - makes the body of a backup in the form that was asked for, and writes it into the client's stream.
 *
 * On the backup's own thread, in memory that does not grow with the database.
 */
#ifndef GRIZZLY_NODE_BACKUP_BACKUP_BODY_H
#define GRIZZLY_NODE_BACKUP_BACKUP_BODY_H

#include "common/http/server.h"
#include "common/store/snapshot_copy.h"
#include "node/backup/backup_form.h"

#define BACKUP_STALL_MS 30000u  /* a client that takes nothing for so long is cut off */
#define BACKUP_SLOW_MS  300000u /* the same with the option "slow"; more than BUCKET_RETRY_MS */

struct node_env;

/* BACKUP_PAGES are those of source; the other kinds read the snapshot that is visible now. Does not end the stream. */
enum query_code backup_body_send(struct node_env *env, const struct backup_form *form, struct snapshot_source *source,
				 struct http_stream *stream, struct query_error *error);

#endif
