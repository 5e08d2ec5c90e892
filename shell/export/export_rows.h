/* export_rows.h - writes a query's result as CSV, TSV, JSON or JSON Lines, and notes if an import needs --exact. */
#ifndef GRIZZLY_SHELL_EXPORT_EXPORT_ROWS_H
#define GRIZZLY_SHELL_EXPORT_EXPORT_ROWS_H

#include "shell/export/whole_file.h"
#include "shell/transfer/file_format.h"
#include "shell/transfer/remote.h"

struct rows_style {
	enum file_format format;
	char separator, decimal; /* of CSV and TSV */
	bool no_header;
	bool for_spreadsheet; /* with a byte-order mark, and with ' before each text that could be a formula */
};

/* An export counts these losses, because an import of its file cannot undo them. */
enum export_loss { LOSS_BAD_TEXTS, LOSS_LARGE_ROWS, LOSS_INDEXES, LOSS_FORMULAS, LOSS_NAMES, LOSS_COUNT };

struct rows_written {
	uint64_t all;
	uint64_t losses[LOSS_COUNT];
};

enum db_err export_rows(struct client *client, const char *query, struct whole_file *file,
			const struct rows_style *style, struct rows_written *rows, struct errmsg *em);

#endif
