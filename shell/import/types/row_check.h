/*
 * row_check.h - judges from a survey whether the reader has found a file's rows: its header, its quotes and its end.
 *
 * After a doubt it gives the options of the likelier reading, and the file is surveyed again with them. So the types
 * are checked as they will be when the user has added these options, and one refusal is enough. Pure, but for the notes.
 */
#ifndef GRIZZLY_SHELL_IMPORT_TYPES_ROW_CHECK_H
#define GRIZZLY_SHELL_IMPORT_TYPES_ROW_CHECK_H

#include "shell/import/types/plan.h"

/* r has been read to its end. True: survey the file with the options in *next, and check it again. */
bool row_check(struct read_options *next, const struct records *r, const struct survey *survey,
	       const struct table *table, struct notes *notes, struct errmsg *em);

#endif
