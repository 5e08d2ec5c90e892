/* host_memory.h - how much memory this process can use. */
#ifndef GRIZZLY_COMMON_FILE_HOST_MEMORY_H
#define GRIZZLY_COMMON_FILE_HOST_MEMORY_H

#include <stdint.h>

/* The smaller of the machine's memory and the limit of the process's cgroup. */
uint64_t host_memory_bytes(void);

/* The lowest limit of the cgroups in `membership`, which is the text of /proc/self/cgroup, and of their ancestors. root
 * is where cgroups are mounted, in version 2 or 1. Returns UINT64_MAX if no limit can be read. Modifies membership. */
uint64_t host_memory_of_cgroups(const char *root, char *membership);

#endif
