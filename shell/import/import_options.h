/* import_options.h - the command line of `grizzly import`. */
#ifndef GRIZZLY_SHELL_IMPORT_IMPORT_OPTIONS_H
#define GRIZZLY_SHELL_IMPORT_IMPORT_OPTIONS_H

#include "shell/base/status.h"
#include "shell/import/load/batch.h"
#include "shell/import/read/input.h"
#include "shell/import/types/plan.h"

/* Texts are borrowed from the arguments. */
struct import_options {
	const char *path;
	char *table;           /* NULL: not given */
	bool has_table_option; /* so the table may be named like a file */
	enum file_format format;
	const char *encoding;
	struct read_options read;
	struct plan_options plan;
	enum on_conflict on_conflict;
	bool strict, dry_run, restart, no_foreign_keys, help;
	const char *csv_option, *rows_option; /* the name of a given option that needs CSV; that needs CSV or JSON */
};

/* o is all zero. Reports its errors. */
enum shell_status import_options_parse(struct import_options *o, int argc, char **argv);
void import_options_print_help(void);

#endif
