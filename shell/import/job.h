/*
 * job.h - one run of an import. Each kind of file has a function that first checks the whole file, and then, if
 * job_may_write(), hands it to the loader.
 */
#ifndef GRIZZLY_SHELL_IMPORT_JOB_H
#define GRIZZLY_SHELL_IMPORT_JOB_H

#include "shell/import/import_options.h"
#include "shell/import/load/loader.h"

#define DRY_RUN_ROWS 5

struct job {
	struct client *client;
	struct import_options options;
	char default_table[NAME_MAX + 1];
	struct input input;
	struct notes notes;
	struct loader loader;
	struct progress checking;
	int preview_errno; /* of the first write of a dry run that failed; 0: none */
};

enum db_err import_rows(struct job *job, struct errmsg *em);     /* CSV and JSON */
enum db_err import_script(struct job *job, struct errmsg *em);   /* SQL */
enum db_err import_database(struct job *job, struct errmsg *em); /* a SQLite file */

/* For each row or statement that is checked: shows the progress, and fails after Ctrl-C. */
enum db_err job_checked(struct job *job, uint64_t count, struct errmsg *em);
/* Ends the checks. False after an error or a doubt, with --dry-run, and with --strict if there were notes. */
bool job_may_write(struct job *job, struct errmsg *em);
/* The file creates something that the database has. DB_BUSY if another run of this import has just made it. */
void job_fail_exists(struct job *job, const char *name, struct errmsg *em);
/* With --dry-run, prints a line on stdout. */
void job_preview(struct job *job, const char *before, const void *text, size_t len, const char *after);

#endif
