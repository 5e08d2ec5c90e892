/* salvage_list.c - see salvage_list.h. */
#include "supervisor/datadir/salvage_list.h"

#include <errno.h>
#include <glob.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "common/config/seats.h"
#include "common/file/dirs.h"
#include "common/file/textfile.h"

#define HEADER_BYTES 4096u /* replica/salvage/salvage.h */
#define SUFFIX       ".jsonl"

/* A header that cannot be read gives empty texts and zeros. */
static void add_file(struct json *list, unsigned number, const char *path)
{
	static const char *const counts[] = {"first_lsn", "last_lsn", "schema_changes",
					     "inserts",   "updates",  "deletes"};
	char text[HEADER_BYTES + 1];
	const char *end = memchr(text, '\n', textfile_read_start(text, sizeof(text), path));
	struct json *line = end == NULL ? NULL : json_parse(text, (size_t)(end - text), NULL);
	const struct json *header = json_get_int(line, "salvage") == 1 ? line : NULL;
	struct json *to = json_add(list, NULL, json_new_object());

	json_add_string(to, "node", seats_id(number).text);
	json_add_string(to, "changes", path);
	json_add_string(to, "records", dirs_path("%.*s.wal", (int)(strlen(path) - strlen(SUFFIX)), path).text);
	json_add_string(to, "time", json_get_string_or(header, "time", ""));
	json_add_string(to, "reason", json_get_string_or(header, "reason", ""));
	json_add_bool(to, "certain", json_get_bool(header, "certain"));
	json_add_bool(to, "complete", json_get_bool(header, "complete"));
	for (size_t i = 0; i < sizeof(counts) / sizeof(counts[0]); i++)
		json_add_int(to, counts[i], MAX(json_get_int(header, counts[i]), 0));
	json_free(line);
}

enum db_err salvage_list(struct json *list, unsigned number, struct errmsg *em)
{
	glob_t found = {0};
	const int rc = glob(dirs_path(SALVAGE_DIR "/*" SUFFIX, number).text, GLOB_ERR, NULL, &found);
	enum db_err err = DB_OK;

	if (rc != 0 && rc != GLOB_NOMATCH && errno != ENOENT)
		err = errmsg_errno(em, errno, "cannot read \"" SALVAGE_DIR "\"", number);
	for (size_t i = found.gl_pathc - MIN(found.gl_pathc, SALVAGE_LIST_MAX); i < found.gl_pathc; i++)
		add_file(list, number, found.gl_pathv[i]);
	globfree(&found);
	return err;
}

void salvage_describe(const struct json *file, char *out, size_t size)
{
	if (json_get_int(file, "first_lsn") == 0)
		snprintf(out, size, "its header cannot be read");
	else
		snprintf(out, size,
			 "records %" PRId64 " to %" PRId64 "%s: %" PRId64 " inserted, %" PRId64 " updated, %" PRId64
			 " deleted rows, %" PRId64 " schema changes%s",
			 json_get_int(file, "first_lsn"), json_get_int(file, "last_lsn"),
			 json_get_bool(file, "certain") ? "" : ", some of which the cluster may have",
			 json_get_int(file, "inserts"), json_get_int(file, "updates"), json_get_int(file, "deletes"),
			 json_get_int(file, "schema_changes"),
			 json_get_bool(file, "complete") ? "" : " (not all readable, see the records)");
}
