/* host_marks.c - see host_marks.h. A mark is {"version": 7, "voters": {"node1": "db-1", …}}. */
#include "common/archive/host_marks.h"

#include <dirent.h>
#include <errno.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/file/dirs.h"
#include "common/file/textfile.h"
#include "common/json/json.h"

#define SUFFIX    ".members"
#define MARK_PATH "%s/%s" SUFFIX

bool host_mark_exists(const char *archive, const char *node)
{
	return access(dirs_path(MARK_PATH, archive, node).text, F_OK) == 0;
}

enum db_err host_mark_write(const char *archive, const char *node, const struct members *members, struct errmsg *em)
{
	struct json *mark = json_new_object(), *voters = json_new_object();

	for (unsigned seat = 0; seat < MEMBERS_MAX; seat++)
		if (members_votes(members->entries[seat].state))
			json_add_string(voters, dirs_path("node%u", members_number(members, seat)).text,
					members->entries[seat].host);
	json_add_int(mark, "version", (int64_t)members->version);
	json_add(mark, "voters", voters);
	return textfile_write_json(dirs_path(MARK_PATH, archive, node).text, mark, NULL, em);
}

static int is_mark(const struct dirent *entry)
{
	return fnmatch("node*" SUFFIX, entry->d_name, 0) == 0;
}

/* *newest stays NULL if there is no mark. The caller frees it also after an error. */
static enum db_err read_newest(struct json **newest, const char *archive, struct errmsg *em)
{
	struct dirent **entries;
	const int count = scandir(archive, &entries, is_mark, NULL);
	enum db_err err = DB_OK;

	if (count < 0)
		return errmsg_errno(em, errno, "it cannot be listed");
	for (int i = 0; i < count; i++) {
		struct json *mark = NULL;

		if (err == DB_OK)
			err = json_load(&mark, dirs_path("%s/%s", archive, entries[i]->d_name).text, em);
		if (json_get_int(mark, "version") > json_get_int(*newest, "version")) {
			json_free(*newest);
			*newest = mark;
		} else {
			json_free(mark);
		}
		free(entries[i]);
	}
	free(entries);
	return err;
}

enum db_err host_marks_check(const char *archive, struct errmsg *em)
{
	struct json *newest = NULL;
	enum db_err err = read_newest(&newest, archive, em);
	const struct json *voters = json_get(newest, "voters");

	for (const struct json *v = json_first(voters); v != NULL && err == DB_OK; v = json_next(v))
		if (json_key(v) != NULL && !host_mark_exists(archive, json_key(v)))
			err = errmsg_set(em, DB_GAP, "it lacks the files of %s on host %s", json_key(v),
					 json_get_string_or(voters, json_key(v), "?"));
	json_free(newest);
	return err;
}
