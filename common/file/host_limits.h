/* host_limits.h - how much memory and how many cores this process can use. */
#ifndef GRIZZLY_COMMON_FILE_HOST_LIMITS_H
#define GRIZZLY_COMMON_FILE_HOST_LIMITS_H

#include <stdint.h>

/* The smaller of the machine's memory and the limit of the process's cgroup. */
uint64_t host_memory_bytes(void);
/* The cores in the calling thread's CPU affinity, which a cpuset narrows too, or its cgroup's CPU quota if that is less.
 * At least 1. */
unsigned host_cores(void);

/* The lowest limit of the cgroups in `membership`, which is the text of /proc/self/cgroup, and of their ancestors. root
 * is where cgroups are mounted, in version 2 or 1. Returns UINT64_MAX if no limit can be read. Modifies membership. */
uint64_t host_memory_of_cgroups(const char *root, char *membership);
/* The same for CPU quotas, as in host_cores_of_quota(). */
uint64_t host_cores_of_cgroups(const char *root, char *membership);
/* text is "QUOTA PERIOD", as in cpu.max. Returns the cores, rounded up, or UINT64_MAX if it has no quota. Pure. */
uint64_t host_cores_of_quota(const char *text);

#endif
