/* file_format.c - see file_format.h. */
#include "shell/transfer/file_format.h"

#include <stdio.h>
#include <string.h>

enum file_format file_format_named(const char *name)
{
	static const struct {
		const char *name;
		enum file_format format;
	} names[] = {{"csv", FILE_CSV},      {"tsv", FILE_TSV},    {"json", FILE_JSON},     {"jsonl", FILE_JSONL},
		     {"ndjson", FILE_JSONL}, {"sql", FILE_SQL},    {"sqlite", FILE_SQLITE}, {"sqlite3", FILE_SQLITE},
		     {"db", FILE_SQLITE},    {"db3", FILE_SQLITE}, {"tab", FILE_TSV}};

	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++)
		if (strcasecmp(name, names[i].name) == 0)
			return names[i].format;
	return FILE_UNKNOWN;
}

const char *file_format_split_name(char name[NAME_MAX + 1], const char *path)
{
	snprintf(name, NAME_MAX + 1, "%s", basename(path));
	for (char *dot; (dot = strrchr(name, '.')) != NULL;) {
		if (dot > name)
			*dot = '\0';
		if (dot == name || strcasecmp(dot + 1, "gz") != 0)
			return dot + 1;
	}
	return "";
}

enum file_format file_format_of_path(const char *path)
{
	return file_format_named(file_format_split_name((char[NAME_MAX + 1]){0}, path));
}

bool file_format_is_foreign(const char *path, bool or_format)
{
	static const char compressions[] = " 7z br bz2 lz lz4 lzma rar tar tgz xz z zip zst zstd ";
	static const char formats[] = " accdb adoc arrow avro bson cbor dbf doc docx dta duckdb feather geojson h5 "
				      "hdf5 htm html ini ipc markdown md mdb msgpack numbers ods odt orc parquet pdf "
				      "pickle pkl pq rds rst rtf sav tex toml xls xlsb xlsm xlsx xml yaml yml ";
	char word[NAME_MAX + 3];

	snprintf(word, sizeof(word), " %s ", file_format_split_name((char[NAME_MAX + 1]){0}, path));
	return strcasestr(compressions, word) != NULL || (or_format && strcasestr(formats, word) != NULL);
}

char file_format_separator(const char *name)
{
	if (strcmp(name, "tab") == 0 || strcmp(name, "\\t") == 0)
		return '\t';
	return strlen(name) == 1 && (unsigned char)name[0] < 0x80 && strchr("\"\r\n", name[0]) == NULL ? name[0] : 0;
}

bool file_format_has_schema(enum file_format format)
{
	return format == FILE_SQL || format == FILE_SQLITE;
}
