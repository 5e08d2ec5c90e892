/* host_memory.c - see host_memory.h. */
#include "common/file/host_memory.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>
#include <unistd.h>

#include "common/file/textfile.h"

#define FILE_BYTES_MAX ((size_t)64 << 10)

static bool read_text(struct buf *out, const char *path)
{
	enum db_err err = textfile_read(out, AT_FDCWD, path, FILE_BYTES_MAX, NULL);

	buf_put_u8(out, '\0');
	return err == DB_OK && !out->failed;
}

/* A container may see its own cgroup at the mount point but under the host's name, so missing files are normal. */
static uint64_t lower_to_limits(uint64_t lowest, const char *root, const char *controller, const char *cgroup,
				const char *file)
{
	for (const char *end = strchr(cgroup, '\0'); end != NULL; end = memrchr(cgroup, '/', (size_t)(end - cgroup))) {
		struct buf text = {0};
		char path[PATH_MAX];
		int len =
		    snprintf(path, sizeof(path), "%s/%s%.*s/%s", root, controller, (int)(end - cgroup), cgroup, file);
		uint64_t limit = len < PATH_MAX && read_text(&text, path) ? strtoull((char *)text.data, NULL, 10) : 0;

		if (limit != 0) /* "max" is no limit */
			lowest = MIN(lowest, limit);
		buf_fini(&text);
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
	struct buf text = {0};

	if (read_text(&text, "/proc/self/cgroup"))
		limit = host_memory_of_cgroups("/sys/fs/cgroup", (char *)text.data);
	buf_fini(&text);
	return MIN(machine, limit);
}
