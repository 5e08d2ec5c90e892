/* host_limits.c - see host_limits.h. It allocates nothing, so that a lack of memory cannot hide a limit. */
#include "common/file/host_limits.h"

#include <errno.h>
#include <sched.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "common/base/integer.h"
#include "common/base/log.h"
#include "common/file/dirs.h"
#include "common/file/textfile.h"

#define CGROUPS_ROOT     "/sys/fs/cgroup"
#define MEMBERSHIP_BYTES 16384
#define VALUE_BYTES      48
#define CPUS_MAX         8192 /* the most that Linux can be built for */

/* Tests set this variable to the number of cores that host_cores() returns. */
#define CORES_VARIABLE "GRIZZLY_TEST_CORES"

/* Returns the limit in the directory of one cgroup, or UINT64_MAX. */
typedef uint64_t read_limit(const char *dir, bool is_v2);

/* A container may see its own cgroup at the mount point but under the host's name, so missing files are normal. They
 * read as an empty text. */
static void read_value(char text[VALUE_BYTES], const char *dir, const char *file)
{
	if (textfile_read_start(text, VALUE_BYTES, dirs_path("%s/%s", dir, file).text) <= 0)
		text[0] = '\0';
	text[strcspn(text, "\n")] = '\0';
}

static uint64_t read_bytes(const char *dir, const char *file)
{
	char text[VALUE_BYTES];
	uint64_t bytes;

	read_value(text, dir, file);
	return integer_parse(text, 1, UINT64_MAX, &bytes) ? bytes : UINT64_MAX; /* "max" is no limit */
}

/* Above memory.high, the kernel kills nothing, but slows the processes down until they almost stand still. */
static uint64_t read_memory(const char *dir, bool is_v2)
{
	const uint64_t max = read_bytes(dir, is_v2 ? "memory.max" : "memory.limit_in_bytes");
	const uint64_t high = read_bytes(dir, "memory.high");

	return MIN(max, high);
}

uint64_t host_cores_of_quota(const char *text)
{
	uint64_t quota, period;
	const char *rest = integer_take(text, 1, INT64_MAX, &quota); /* "max" and "-1" are no quota */

	if (rest == NULL || *rest != ' ' || !integer_parse(rest + 1, 1, INT64_MAX, &period))
		return UINT64_MAX;
	return (quota + period - 1) / period;
}

static uint64_t read_cores(const char *dir, bool is_v2)
{
	char quota[VALUE_BYTES], period[VALUE_BYTES], both[2 * VALUE_BYTES];

	read_value(quota, dir, is_v2 ? "cpu.max" : "cpu.cfs_quota_us");
	if (is_v2)
		return host_cores_of_quota(quota);
	read_value(period, dir, "cpu.cfs_period_us");
	snprintf(both, sizeof(both), "%s %s", quota, period);
	return host_cores_of_quota(both);
}

/* mount: the directory of a version 1 hierarchy below root, or "" for version 2. */
static uint64_t lowest_of_ancestors(const char *root, const char *mount, const char *cgroup, read_limit *limit_in)
{
	uint64_t lowest = UINT64_MAX;

	for (const char *end = strchr(cgroup, '\0'); end != NULL; end = memrchr(cgroup, '/', (size_t)(end - cgroup))) {
		const struct dirs_path dir = dirs_path("%s/%s%.*s", root, mount, (int)(end - cgroup), cgroup);
		const uint64_t limit = limit_in(dir.text, mount[0] == '\0');

		lowest = MIN(lowest, limit);
	}
	return lowest;
}

static bool lists(const char *controllers, const char *name)
{
	const size_t len = strlen(name);

	for (const char *at = controllers; (at = strstr(at, name)) != NULL; at++)
		if ((at == controllers || at[-1] == ',') && (at[len] == '\0' || at[len] == ','))
			return true;
	return false;
}

/* Controllers that share a hierarchy are mounted under their list. Its order may not be the kernel's, but each name
 * then is a link to it. */
static uint64_t lowest_of_cgroups(const char *root, char *membership, const char *controller, read_limit *limit_in)
{
	uint64_t lowest = UINT64_MAX;
	char *line;

	while ((line = strsep(&membership, "\n")) != NULL) { /* ID:CONTROLLERS:CGROUP */
		const char *id = strsep(&line, ":"), *controllers = strsep(&line, ":");
		uint64_t limit = UINT64_MAX;

		if (line == NULL || strlen(line) >= PATH_MAX)
			continue;
		if (strcmp(id, "0") == 0) {
			limit = lowest_of_ancestors(root, "", line, limit_in);
		} else if (lists(controllers, controller)) {
			const bool has_list = access(dirs_path("%s/%s", root, controllers).text, F_OK) == 0;

			limit = lowest_of_ancestors(root, has_list ? controllers : controller, line, limit_in);
		}
		lowest = MIN(lowest, limit);
	}
	return lowest;
}

uint64_t host_memory_of_cgroups(const char *root, char *membership)
{
	return lowest_of_cgroups(root, membership, "memory", read_memory);
}

uint64_t host_cores_of_cgroups(const char *root, char *membership)
{
	return lowest_of_cgroups(root, membership, "cpu", read_cores);
}

static uint64_t own_limit(uint64_t (*of_cgroups)(const char *root, char *membership))
{
	char text[MEMBERSHIP_BYTES];

	if (textfile_read_start(text, sizeof(text), "/proc/self/cgroup") <= 0)
		return UINT64_MAX; /* The kernel has no cgroups. */
	return of_cgroups(CGROUPS_ROOT, text);
}

uint64_t host_memory_bytes(void)
{
	const uint64_t machine = (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE);
	const uint64_t limit = own_limit(host_memory_of_cgroups);

	return MIN(machine, limit);
}

unsigned host_cores(void)
{
	const uint64_t given = integer_or_zero(getenv(CORES_VARIABLE), CPUS_MAX);
	cpu_set_t sets[CPUS_MAX / CPU_SETSIZE];
	uint64_t quota;

	if (given != 0)
		return (unsigned)given;
	if (sched_getaffinity(0, sizeof(sets), sets) != 0) {
		log_warn("cannot read the CPU affinity, so one core is assumed: %s", strerror(errno));
		return 1;
	}
	quota = own_limit(host_cores_of_cgroups);
	return (unsigned)MIN((uint64_t)CPU_COUNT_S(sizeof(sets), sets), quota);
}
