/* file_format.c - see file_format.h. */
#include "shell/transfer/file_format.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>

enum file_format file_format_named(const char *name)
{
	static const struct {
		const char *name;
		enum file_format format;
	} names[] = {{"csv", FILE_CSV},       {"tsv", FILE_TSV},        {"json", FILE_JSON},
		     {"jsonl", FILE_JSONL},   {"ndjson", FILE_JSONL},   {"sql", FILE_SQL},
		     {"sqlite", FILE_SQLITE}, {"sqlite3", FILE_SQLITE}, {"db", FILE_SQLITE}};

	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++)
		if (strcasecmp(name, names[i].name) == 0)
			return names[i].format;
	return FILE_UNKNOWN;
}

enum file_format file_format_of_path(const char *path)
{
	char name[NAME_MAX + 1], *dot;

	snprintf(name, sizeof(name), "%s", basename(path));
	dot = strrchr(name, '.');
	if (dot != NULL && strcasecmp(dot, ".gz") == 0) {
		*dot = '\0';
		dot = strrchr(name, '.');
	}
	return dot != NULL ? file_format_named(dot + 1) : FILE_UNKNOWN;
}

bool file_format_has_schema(enum file_format format)
{
	return format == FILE_SQL || format == FILE_SQLITE;
}
