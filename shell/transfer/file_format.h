/* file_format.h - the formats of import and export, and their names. Pure. */
#ifndef GRIZZLY_SHELL_TRANSFER_FILE_FORMAT_H
#define GRIZZLY_SHELL_TRANSFER_FILE_FORMAT_H

#include <limits.h>
#include <stdbool.h>

#define ROW_MIB_MAX   8 /* a row of this size goes out and comes back in every format */
#define ROW_BYTES_MAX ((size_t)ROW_MIB_MAX << 20)
/* The text of a row of this size fits into a request, however many of its bytes need escapes. */
#define PLAIN_ROW_BYTES_MAX ((size_t)1 << 20)
#define PIECES_TABLE_PREFIX "grizzly_pieces_" /* a dump brings the values of a larger row through such a table */

enum file_format { FILE_UNKNOWN, FILE_CSV, FILE_TSV, FILE_JSON, FILE_JSONL, FILE_SQL, FILE_SQLITE };

/* "exports/cubs.csv.gz" has the name "cubs". Returns the extension "csv", or "". */
const char *file_format_split_name(char name[NAME_MAX + 1], const char *path);
enum file_format file_format_named(const char *name);
enum file_format file_format_of_path(const char *path); /* by its extension, before a ".gz" */
/* Whether that extension names a compression other than gzip, or, with or_format, a format of another program. */
bool file_format_is_foreign(const char *path, bool or_format);
/* The character that the value of --separator names; 0: it is not allowed. */
char file_format_separator(const char *name);
/* Whether it holds tables with their definitions; else the rows of one table. */
bool file_format_has_schema(enum file_format format);

#endif
