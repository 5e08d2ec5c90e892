/* tzdata.c - see tzdata.h. */
#include "common/zone/tzdata.h"

#include <fcntl.h>
#include <limits.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "common/base/array.h"
#include "common/file/textfile.h"

#define CAPITALS       "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
#define NAME_PART      CAPITALS "abcdefghijklmnopqrstuvwxyz0123456789_+-"
#define FILE_BYTES_MAX (64 << 10) /* the largest zone has 4 KiB */

struct entry {
	char name[TZDATA_NAME_MAX];
	struct zone zone;
};

/* A file static, because all connections of the process must see the same zones. */
static struct {
	pthread_once_t version_once;
	char version[TZDATA_VERSION_MAX];
	pthread_mutex_t mutex;                   /* guards the rest; an entry itself never changes */
	struct entry *entries[TZDATA_ZONES_MAX]; /* sorted by name */
	size_t count;
} cache = {.version_once = PTHREAD_ONCE_INIT, .mutex = PTHREAD_MUTEX_INITIALIZER};

/* Each part begins with a capital. That also excludes what is no zone, or differs from host to host: localtime,
 * posixrules, the tables, and the copies under posix/ and right/. */
bool tzdata_is_name(const char *name)
{
	const char *p = name;

	while (strspn(p, CAPITALS) > 0) {
		p += strspn(p, NAME_PART);
		if (*p != '/')
			return *p == '\0' && p - name < TZDATA_NAME_MAX;
		p++;
	}
	return false;
}

static void path_of(char path[PATH_MAX], const char *name)
{
	const char *dir = getenv("TZDIR");

	snprintf(path, PATH_MAX, "%s/%s", dir != NULL && dir[0] != '\0' ? dir : "/usr/share/zoneinfo", name);
}

static void read_version(void)
{
	char path[PATH_MAX], start[64];

	path_of(path, "tzdata.zi");
	textfile_read_start(start, sizeof(start), path);
	if (sscanf(start, "# version %15[0-9a-z]", cache.version) != 1)
		strcpy(cache.version, "unknown");
}

const char *tzdata_version(void)
{
	pthread_once(&cache.version_once, read_version);
	return cache.version;
}

static enum db_err read_zone(struct zone *zone, const char *name, struct errmsg *em)
{
	struct buf file = {0};
	char path[PATH_MAX];
	struct stat status;
	enum db_err err;

	path_of(path, name);
	if (stat(path, &status) != 0 || !S_ISREG(status.st_mode))
		return errmsg_set(em, DB_NOTFOUND,
				  "unknown time zone \"%s\": the node's tzdata does not have it. On Debian 13, old "
				  "names such as US/Eastern need the package tzdata-legacy",
				  name);
	err = textfile_read(&file, AT_FDCWD, path, FILE_BYTES_MAX, em);
	if (err == DB_OK)
		err = zone_parse(zone, file.data, file.len, em);
	buf_fini(&file);
	return err == DB_OK ? DB_OK : errmsg_context(em, "cannot read the time zone \"%s\"", name);
}

static int compare_name(const void *name, const void *item)
{
	return strcmp(name, (*(struct entry *const *)item)->name);
}

static enum db_err insert(size_t at, const char *name, struct errmsg *em)
{
	struct entry *entry;
	enum db_err err;

	if (cache.count == TZDATA_ZONES_MAX)
		return errmsg_set(em, DB_TOO_LARGE, "a node can use at most %d time zones", TZDATA_ZONES_MAX);
	if ((entry = calloc(1, sizeof(*entry))) == NULL)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	pthread_once(&cache.version_once, read_version);
	if ((err = read_zone(&entry->zone, name, em)) != DB_OK) {
		free(entry);
		return err;
	}
	snprintf(entry->name, sizeof(entry->name), "%s", name);
	for (size_t i = cache.count++; i > at; i--)
		cache.entries[i] = cache.entries[i - 1];
	cache.entries[at] = entry;
	return DB_OK;
}

enum db_err tzdata_find(const char *name, const struct zone **out, struct errmsg *em)
{
	static const struct zone utc;
	enum db_err err = DB_OK;
	size_t at;

	*out = &utc;
	if (strcmp(name, "UTC") == 0)
		return DB_OK;
	if (!tzdata_is_name(name))
		return errmsg_set(em, DB_INVALID, "invalid time zone: expected a name such as Europe/Paris");
	pthread_mutex_lock(&cache.mutex);
	at = array_lower_bound(name, cache.entries, cache.count, sizeof(*cache.entries), compare_name);
	if (at == cache.count || strcmp(cache.entries[at]->name, name) != 0)
		err = insert(at, name, em);
	if (err == DB_OK)
		*out = &cache.entries[at]->zone;
	pthread_mutex_unlock(&cache.mutex);
	return err;
}
