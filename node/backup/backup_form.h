/*
 * backup_form.h - what a request for a backup asks for, by its path and options: GET /backup, rqlite's /db/backup, or
 * libSQL's /dump. Unknown options are ignored, as those servers ignore them, but a known one is obeyed or refused.
 * Pure.
 */
#ifndef GRIZZLY_NODE_BACKUP_BACKUP_FORM_H
#define GRIZZLY_NODE_BACKUP_BACKUP_FORM_H

#include "common/api/answer.h"

enum backup_kind {
	BACKUP_PAGES,   /* the database file as it is */
	BACKUP_COMPACT, /* a new file with the same contents, but for the cluster's own tables */
	BACKUP_SCRIPT,
};

struct backup_form {
	enum backup_kind kind;
	const char *content_type;
	bool is_packed;      /* with gzip */
	bool is_slow;        /* the client may pause for minutes, while it retries an upload */
	unsigned partitions; /* how many have the rows; the caller sets it */
	/* Of a script: */
	bool keeps_rowids;
	char **tables; /* point into names */
	size_t table_count;
	struct buf names;
};

/* needs_copy: the database has no page, or other partitions. The caller always finishes *f. */
enum query_code backup_form_parse(struct backup_form *f, const char *path, const char *options, bool needs_copy,
				  struct query_error *error);
void backup_form_fini(struct backup_form *f);

#endif
