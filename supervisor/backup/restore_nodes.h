/*
 * restore_nodes.h - writes the nodes of a restored cluster into the current directory.
 *
 * The cluster has a new id, so its nodes and those of the old cluster reject each other. Its database begins as the
 * record of term 1 at the restored LSN. Every node gets the whole database, so any of them may win the first election.
 */
#ifndef GRIZZLY_SUPERVISOR_BACKUP_RESTORE_NODES_H
#define GRIZZLY_SUPERVISOR_BACKUP_RESTORE_NODES_H

#include "supervisor/backup/restore_source.h"

#define RESTORE_FIRST_TERM 1u /* of the restored database; the first election takes the next one */

/* Writes the origin, the node directories and, last, the term. Members that are stored already are kept. It sets the
 * position and the time of source->info to those of the new cluster. */
enum db_err restore_nodes(struct restore_source *source, const struct cluster_config *config, struct errmsg *em);

#endif
