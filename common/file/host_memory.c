/* host_memory.c - see host_memory.h. It allocates nothing, so that a lack of memory cannot hide a limit. */
#include "common/file/host_memory.h"

#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "common/file/dirs.h"
#include "common/file/textfile.h"

/* A container may see its own cgroup at the mount point but under the host's name, so missing files are normal. */
static uint64_t lower_to_limits(uint64_t lowest, const char *root, const char *controller, const char *cgroup,
				const char *file)
{
	for (const char *end = strchr(cgroup, '\0'); end != NULL; end = memrchr(cgroup, '/', (size_t)(end - cgroup))) {
		const struct dirs_path path =
		    dirs_path("%s/%s%.*s/%s", root, controller, (int)(end - cgroup), cgroup, file);
		char text[32];
		uint64_t limit = textfile_read_start(text, sizeof(text), path.text) > 0 ? strtoull(text, NULL, 10) : 0;

		if (limit != 0) /* "max" is no limit */
			lowest = MIN(lowest, limit);
	}
	return lowest;
}

uint64_t host_memory_of_cgroups(const char *root, char *membership)
{
	uint64_t lowest = UINT64_MAX;
	char *line;

	while ((line = strsep(&membership, "\n")) != NULL) { /* ID:CONTROLLERS:CGROUP */
		const char *id = strsep(&line, ":"), *controllers = strsep(&line, ":");

		if (line == NULL || strlen(line) >= PATH_MAX)
			continue;
		if (strcmp(id, "0") == 0)
			lowest = lower_to_limits(lowest, root, "", line, "memory.max");
		else if (strstr(controllers, "memory") != NULL)
			lowest = lower_to_limits(lowest, root, controllers, line, "memory.limit_in_bytes");
	}
	return lowest;
}

uint64_t host_memory_bytes(void)
{
	uint64_t machine = (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE), limit = UINT64_MAX;
	char text[16384];

	if (textfile_read_start(text, sizeof(text), "/proc/self/cgroup") > 0)
		limit = host_memory_of_cgroups("/sys/fs/cgroup", text);
	return MIN(machine, limit);
}
