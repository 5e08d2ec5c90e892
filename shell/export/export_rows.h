/* export_rows.h - writes a query's result as CSV, TSV, JSON or JSON Lines, and notes what an import would not restore. */
#ifndef GRIZZLY_SHELL_EXPORT_EXPORT_ROWS_H
#define GRIZZLY_SHELL_EXPORT_EXPORT_ROWS_H

#include "shell/output/output.h"
#include "shell/transfer/remote.h"

enum db_err export_rows(struct client *client, const char *query, FILE *file, struct output_style style, uint64_t *rows,
			struct errmsg *em);

#endif
