/* file_format.h - the formats of import and export, and their names. Pure. */
#ifndef GRIZZLY_SHELL_TRANSFER_FILE_FORMAT_H
#define GRIZZLY_SHELL_TRANSFER_FILE_FORMAT_H

#include <stdbool.h>

enum file_format { FILE_UNKNOWN, FILE_CSV, FILE_TSV, FILE_JSON, FILE_JSONL, FILE_SQL, FILE_SQLITE };

enum file_format file_format_named(const char *name);
enum file_format file_format_of_path(const char *path); /* by its extension, before a ".gz" */
/* Whether it holds tables with their definitions; else the rows of one table. */
bool file_format_has_schema(enum file_format format);

#endif
