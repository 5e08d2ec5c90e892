/*
 * group_restore.h - finds the cut to which a group of partitions is restored, and gives the group new identities.
 *
 * Every restored partition gets a new cluster id, and every catalog gets the new ids and addresses. So the old group
 * and the new one reject each other's requests, even at the same addresses.
 */
#ifndef GRIZZLY_SUPERVISOR_BACKUP_GROUP_RESTORE_H
#define GRIZZLY_SUPERVISOR_BACKUP_GROUP_RESTORE_H

#include "supervisor/backup/group_store.h"
#include "supervisor/backup/restore_source.h"

/* Zero-initialise it, and call cut_record_fini() on both records. */
struct group_restore {
	struct cut_record cut;    /* has no partitions if the source is not a group's backup */
	struct cut_record layout; /* the same partitions, with their new addresses and cluster ids */
	char root[PATH_MAX];      /* see group_store_place() */
};

/* Leaves the cut empty if path is no directory. */
enum db_err group_restore_find_files(struct group_restore *g, const char *path, struct errmsg *em);

/* Places the partitions side by side with partition 1, which has the settings `first`. */
enum db_err group_restore_place_here(struct group_restore *g, const struct cluster_config *first, struct errmsg *em);
/* Gives the current directory the token and the cluster.json of its parent, with the id and the ports of part. */
enum db_err group_restore_copy_settings(const struct cut_part *part, unsigned first_port, struct errmsg *em);
/* Places the partitions at the addresses of --partitions-at. The ids depend only on that list and the cut, so that
 * hosts which restore one partition each agree on them. */
enum db_err group_restore_place_at(struct group_restore *g, const char *list, struct errmsg *em);

/* Checks that the database in s is partition `index` of the cut, and writes the layout into it. */
enum db_err group_restore_adopt(const struct group_restore *g, unsigned index, struct restore_source *s,
				struct errmsg *em);
/* The same for a database that is restored by itself, with these settings. One of several partitions is cut
 * off from the others until it rejoins, and *number becomes its number. It is refused with DB_INVALID if number is NULL. */
enum db_err group_restore_adopt_whole(struct restore_source *s, const struct cluster_config *config, unsigned *number,
				      struct errmsg *em);

#endif
