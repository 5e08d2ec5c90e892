/* salvage_list.c - see salvage_list.h. */
#include "supervisor/datadir/salvage_list.h"

#include <dirent.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "common/file/textfile.h"
#include "common/json/json.h"

#define HEADER_BYTES 4096u /* replica/salvage/salvage.h */
#define SUFFIX       ".jsonl"

uint64_t salvage_stamp(unsigned number)
{
	char dir[32];
	struct stat st;

	snprintf(dir, sizeof(dir), "node%u.salvage", number);
	return stat(dir, &st) == 0 ? (uint64_t)st.st_mtim.tv_sec * 1000000000 + (uint64_t)st.st_mtim.tv_nsec : 0;
}

static uint64_t number_of(const struct json *json, const char *key)
{
	int64_t v = json_get_int(json, key);

	return v > 0 ? (uint64_t)v : 0;
}

static void read_header(struct salvage_file *f)
{
	char header[HEADER_BYTES + 1];
	const char *end = memchr(header, '\n', textfile_read_start(header, sizeof(header), f->path));
	struct json *json = end == NULL ? NULL : json_parse(header, (size_t)(end - header), NULL);

	if (number_of(json, "salvage") == 1) {
		f->readable = true;
		f->complete = json_get_bool(json, "complete");
		f->certain = json_get_bool(json, "certain");
		snprintf(f->time, sizeof(f->time), "%s", json_get_string_or(json, "time", ""));
		snprintf(f->reason, sizeof(f->reason), "%s", json_get_string_or(json, "reason", ""));
		f->first_lsn = number_of(json, "first_lsn");
		f->last_lsn = number_of(json, "last_lsn");
		f->schema_changes = number_of(json, "schema_changes");
		f->inserts = number_of(json, "inserts");
		f->updates = number_of(json, "updates");
		f->deletes = number_of(json, "deletes");
	}
	json_free(json);
}

static bool is_change_file(const char *name)
{
	size_t len = strlen(name);

	return len > strlen(SUFFIX) && len < 100 && strcmp(name + len - strlen(SUFFIX), SUFFIX) == 0;
}

static int by_path(const void *a, const void *b)
{
	return strcmp(((const struct salvage_file *)a)->path, ((const struct salvage_file *)b)->path);
}

enum db_err salvage_list(struct salvage_files *out, unsigned number, struct errmsg *em)
{
	struct dirent *entry;
	char dir[32];
	DIR *d;

	out->count = 0;
	snprintf(dir, sizeof(dir), "node%u.salvage", number);
	d = opendir(dir);
	if (d == NULL)
		return errno == ENOENT ? DB_OK : errmsg_errno(em, errno, "cannot read \"%s\"", dir);
	while (out->count < SALVAGE_LIST_MAX && (entry = readdir(d)) != NULL) {
		struct salvage_file *f = &out->items[out->count];

		if (!is_change_file(entry->d_name))
			continue;
		memset(f, 0, sizeof(*f));
		snprintf(f->path, sizeof(f->path), "%s/%.100s", dir, entry->d_name);
		snprintf(f->raw, sizeof(f->raw), "%s/%.*s.wal", dir, (int)(strlen(entry->d_name) - strlen(SUFFIX)),
			 entry->d_name);
		read_header(f);
		out->count++;
	}
	closedir(d);
	qsort(out->items, out->count, sizeof(out->items[0]), by_path);
	return DB_OK;
}

void salvage_describe(const struct salvage_file *f, char *out, size_t size)
{
	if (!f->readable)
		snprintf(out, size, "its header cannot be read");
	else
		snprintf(out, size,
			 "records %" PRIu64 " to %" PRIu64 "%s: %" PRIu64 " inserted, %" PRIu64 " updated, %" PRIu64
			 " deleted rows, %" PRIu64 " schema changes%s",
			 f->first_lsn, f->last_lsn, f->certain ? "" : ", some of which the cluster may have",
			 f->inserts, f->updates, f->deletes, f->schema_changes,
			 f->complete ? "" : " (not all readable, see the records)");
}
