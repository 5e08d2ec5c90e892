/*
 * salvage_list.h - lists the salvaged tails in the data directory, for status, the salvage command and the timeline.
 *
 * A node that cuts its log keeps the tail in files (replica/salvage/salvage.h). They stay until the operator removes
 * them. Reads only directories and the files' header lines. Any thread.
 */
#ifndef GRIZZLY_SUPERVISOR_DATADIR_SALVAGE_LIST_H
#define GRIZZLY_SUPERVISOR_DATADIR_SALVAGE_LIST_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/err.h"

#define SALVAGE_LIST_MAX 64 /* files listed for one node; there is hardly ever more than one */

struct salvage_file {
	char path[160]; /* of the change file, relative to the data directory */
	char raw[160];  /* of the records beside it */
	bool readable;  /* its header could be read; else nothing below is set */
	bool complete;  /* every change is in it */
	bool certain;   /* the cluster certainly lacks these records */
	char time[40];
	char reason[160];
	uint64_t first_lsn, last_lsn, schema_changes, inserts, updates, deletes;
};

struct salvage_files {
	size_t count;
	struct salvage_file items[SALVAGE_LIST_MAX]; /* oldest first */
};

/* The files of that node; without any DB_OK and count 0. DB_IO: the directory cannot be read. */
enum db_err salvage_list(struct salvage_files *out, unsigned number, struct errmsg *em);
/* Changes whenever a file comes or goes; 0: there is no directory. */
uint64_t salvage_stamp(unsigned number);
/* Text for people, like "2 inserted, 1 updated, 0 deleted rows". */
void salvage_describe(const struct salvage_file *f, char *out, size_t size);

#endif
