/*
 * csv_layout.h - finds a CSV file's separator and where its table begins, from its first rows.
 *
 * The separator is the character that splits the most rows, and among equals the most rows into equally many fields.
 */
#ifndef GRIZZLY_SHELL_IMPORT_READ_CSV_LAYOUT_H
#define GRIZZLY_SHELL_IMPORT_READ_CSV_LAYOUT_H

#include "shell/import/read/csv_split.h"

/* Sets the separator unless it is set, and moves r's stream over a line "sep=;", titles and comments, within its
 * present window. Sets r->later_header_line. row is scratch space. */
enum db_err csv_layout_find(struct records *r, struct csv_row *row, struct notes *notes, struct errmsg *em);

#endif
