/* service_dir.c - see service_dir.h. */
#include "common/config/service_dir.h"

#include <glob.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/file/dirs.h"

const struct service_installation service_installations[SERVICE_INSTALLATIONS] = {
    {"/etc/default/grizzly", "/var/lib/grizzly"},
    {"/usr/local/etc/default/grizzly", "/usr/local/var/lib/grizzly"},
};

/* packaging/instance.sh.in has the same rule. */
static bool is_instance_name(const char *name)
{
	return name[0] != '\0' && strcmp(name, "proxy") != 0 &&
	       name[strspn(name, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_")] == '\0';
}

bool service_of_dir(char unit[SERVICE_UNIT_MAX], const struct service_installation *in, const char *data_dir)
{
	const char *suffix = data_dir + strlen(in->data_dir);
	const bool is_instance = suffix[0] == '-' && is_instance_name(suffix + 1);

	snprintf(unit, SERVICE_UNIT_MAX, "grizzly%s%s", is_instance ? "@" : "", is_instance ? suffix + 1 : "");
	return (is_instance || suffix[0] == '\0') && access(dirs_path("%s%s", in->options, suffix).text, F_OK) == 0;
}

/* A data directory may be a link or a mount, so the files are compared, and not their paths. */
bool service_of_current_dir(char unit[SERVICE_UNIT_MAX])
{
	struct stat here, there;
	bool is_found = false;

	if (access("/run/systemd/system", F_OK) != 0 || stat(".", &here) != 0) /* as in sd_booted(3) */
		return false;
	for (size_t i = 0; i < SERVICE_INSTALLATIONS && !is_found; i++) {
		glob_t found = {0};

		if (glob(dirs_path("%s*", service_installations[i].data_dir).text, 0, NULL, &found) == 0)
			for (size_t k = 0; k < found.gl_pathc && !is_found; k++)
				is_found = stat(found.gl_pathv[k], &there) == 0 && there.st_dev == here.st_dev &&
					   there.st_ino == here.st_ino &&
					   service_of_dir(unit, &service_installations[i], found.gl_pathv[k]);
		globfree(&found);
	}
	return is_found;
}

/* Resolves the longest beginning of dir that exists. "": none can be resolved. */
static void resolve_existing(char real[PATH_MAX], const char *dir)
{
	char copy[PATH_MAX], *path = copy;

	snprintf(copy, sizeof(copy), "%s", dir);
	while (realpath(path, real) == NULL) {
		real[0] = '\0';
		if (strcmp(path, ".") == 0 || strcmp(path, "/") == 0)
			return;
		path = dirname(path);
	}
}

enum db_err service_check_archive_dir(const char *dir, struct errmsg *em)
{
	/* PrivateTmp= deletes the first two at each stop, and RemoveIPC= the service's files in the third. */
	static const char *const places[] = {"/tmp", "/var/tmp", "/dev/shm"};
	char unit[SERVICE_UNIT_MAX], real[PATH_MAX];

	if (dir[0] == '\0' || !service_of_current_dir(unit))
		return DB_OK;
	resolve_existing(real, dir);
	for (size_t i = 0; i < sizeof(places) / sizeof(*places); i++) {
		const size_t len = strlen(places[i]);

		if (strncmp(real, places[i], len) == 0 && (real[len] == '/' || real[len] == '\0'))
			return errmsg_set(em, DB_INVALID,
					  "archive.dir is in %s, where systemd deletes the files of the service %s at "
					  "each stop: choose a directory such as /var/backups/grizzly, or archive.url",
					  places[i], unit);
	}
	return DB_OK;
}
