/* datadir.c - see datadir.h. */
#include "supervisor/datadir/datadir.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/buf.h"
#include "common/base/log.h"
#include "common/config/seats.h"
#include "common/file/dirs.h"
#include "common/wire/link.h"

#define RETIRED_MAX 1000u

static enum db_err make_directories(const char *path, struct errmsg *em)
{
	char part[PATH_MAX];
	char *slash;
	int n = snprintf(part, sizeof(part), "%s", path);

	if (n <= 0 || (size_t)n >= sizeof(part))
		return errmsg_set(em, DB_INVALID, "\"%s\" is not a valid directory", path);
	for (slash = strchr(part + 1, '/'); slash != NULL; slash = strchr(slash + 1, '/')) {
		*slash = '\0';
		if (mkdir(part, 0777) != 0 && errno != EEXIST)
			return errmsg_errno(em, errno, "cannot create \"%s\"", part);
		*slash = '/';
	}
	if (mkdir(part, 0700) != 0 && errno != EEXIST)
		return errmsg_errno(em, errno, "cannot create \"%s\"", part);
	return DB_OK;
}

enum db_err datadir_absolute(char out[PATH_MAX], const char *path, struct errmsg *em)
{
	char here[PATH_MAX] = "";
	int n;

	if (path[0] != '/' && getcwd(here, sizeof(here)) == NULL)
		return errmsg_errno(em, errno, "the current directory has no usable path");
	n = snprintf(out, PATH_MAX, "%s%s%s", here, path[0] != '/' ? "/" : "", path);
	return n < PATH_MAX ? DB_OK : errmsg_set(em, DB_INVALID, "\"%s\" is too long", path);
}

enum db_err datadir_enter(const char *path, bool create, struct errmsg *em)
{
	enum db_err err = create ? make_directories(path, em) : DB_OK;

	if (err == DB_OK && chdir(path) != 0)
		err = errmsg_errno(em, errno, "cannot enter the data directory \"%s\"%s", path,
				   errno == EACCES ? " without sudo" : "");
	return err;
}

enum db_err datadir_follow(char path[PATH_MAX], struct errmsg *em)
{
	char now[PATH_MAX];

	if (getcwd(now, sizeof(now)) == NULL)
		return errmsg_set(em, DB_NOTFOUND, "the data directory \"%s\" was removed", path);
	if (strcmp(now, path) != 0)
		log_warn("the data directory \"%s\" is now \"%s\"", path, now);
	memcpy(path, now, sizeof(now));
	return DB_OK;
}

enum db_err datadir_prepare(struct errmsg *em)
{
	static const char *const names[] = {"run", "log"};
	size_t i;

	for (i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
		if (mkdir(names[i], 0700) != 0 && errno != EEXIST)
			return errmsg_errno(em, errno, "cannot create \"%s\" in the data directory", names[i]);
		/* Whoever can enter run/ controls the cluster. */
		if (chmod(names[i], 0700) != 0)
			return errmsg_errno(em, errno, "cannot protect \"%s\" in the data directory", names[i]);
	}
	return DB_OK;
}

enum db_err datadir_ask_at(const char *path, const char *request, uint64_t timeout_ms, struct json **answer,
			   struct errmsg *em)
{
	char url[LINK_URL_MAX];
	struct wire_text text = {0};
	struct buf reply = {0};
	enum db_err err = link_ipc_url(url, path, em);

	if (err == DB_OK)
		err = link_cli_call(url, "command", request, timeout_ms, &reply, &text, em);
	*answer = err == DB_OK ? json_parse(text.text, text.len, NULL) : NULL;
	buf_fini(&reply);
	return err;
}

enum db_err datadir_ask(unsigned node, const char *request, uint64_t timeout_ms, struct json **answer,
			struct errmsg *em)
{
	char path[64];

	snprintf(path, sizeof(path), DATADIR_RUN "/node%u.ctl", node);
	return datadir_ask_at(node == 0 ? DATADIR_CONTROL : path, request, timeout_ms, answer, em);
}

/* ---- the directories of the nodes */

unsigned datadir_next_node(unsigned after, const char *suffix)
{
	unsigned next = 0, number;
	const char *name;

	for (DIR *dir = opendir("."); dirs_next(dir, &name);) {
		number = seats_parse_id(name, suffix);
		if (number > after && (next == 0 || number < next))
			next = number;
	}
	return next;
}

/* Moves node<node><suffix>, if it exists, to a name that no file has yet. */
static enum db_err set_aside(unsigned node, const char *suffix, struct errmsg *em)
{
	char from[64], to[96];
	int len = snprintf(to, sizeof(to), "node%u.removed%s", node, suffix);

	snprintf(from, sizeof(from), "node%u%s", node, suffix);
	if (access(from, F_OK) != 0)
		return DB_OK;
	for (unsigned i = 2; access(to, F_OK) == 0; i++) {
		if (i > RETIRED_MAX)
			return errmsg_set(em, DB_FULL, "there are too many of \"%.*s\": remove some", len, to);
		snprintf(to + len, sizeof(to) - len, ".%u", i);
	}
	if (rename(from, to) != 0)
		return errmsg_errno(em, errno, "cannot rename \"%s\" to \"%s\"", from, to);
	log_info("what was in \"%s\" is kept in \"%s\"", from, to);
	return DB_OK;
}

enum db_err datadir_retire(unsigned node, struct errmsg *em)
{
	enum db_err err = set_aside(node, "", em);

	return err == DB_OK ? set_aside(node, ".state", em) : err;
}

enum db_err datadir_retire_former(const struct members *members, struct errmsg *em)
{
	enum db_err err = DB_OK;
	unsigned number = 0;

	while (err == DB_OK && (number = datadir_next_node(number, "")) != 0)
		if (number < members_number(members, members_seat(number)))
			err = datadir_retire(number, em);
	return err;
}

bool datadir_has_node(unsigned node)
{
	return access(dirs_path("node%u", node).text, F_OK) == 0;
}

bool datadir_has_nodes(void)
{
	/* If unknown, it is not the first start: that one would trust an empty node1. */
	return access(".", R_OK) != 0 || datadir_next_node(0, "") != 0;
}
