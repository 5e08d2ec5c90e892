/* test_host_limits.c - the limits of cgroups, in directories of made-up files, and the CPU affinity. */
#include "common/file/host_limits.h"

#include <errno.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "tests/unit/unit.h"

static void add_cgroup(const char *root, const char *cgroup, const char *file, const char *limit)
{
	char path[2 * UNIT_PATH_MAX];

	snprintf(path, sizeof(path), "%s/%s", root, cgroup);
	CU_ASSERT(mkdir(path, 0700) == 0 || errno == EEXIST);
	snprintf(path, sizeof(path), "%s/%s/%s", root, cgroup, file);
	unit_write_file(path, limit, strlen(limit));
}

static void add_quota(const char *root, const char *cgroup, const char *quota, const char *period)
{
	add_cgroup(root, cgroup, "cpu.cfs_quota_us", quota);
	add_cgroup(root, cgroup, "cpu.cfs_period_us", period);
}

UNIT_TEST(the_lowest_limit_of_a_cgroup_and_its_ancestors_counts)
{
	char root[UNIT_PATH_MAX];

	unit_tmpdir(root);
	add_cgroup(root, "pod", "memory.max", "2000\n");
	add_cgroup(root, "pod/a", "memory.max", "max\n");
	add_cgroup(root, "pod/b:c", "memory.max", "1000\n");
	add_cgroup(root, "memory", "memory.limit_in_bytes", "3000\n");
	UNIT_EQ(host_memory_of_cgroups(root, (char[]){"0::/pod/a\n"}), 2000);
	UNIT_EQ(host_memory_of_cgroups(root, (char[]){"0::/pod/b:c\n"}), 1000);
	UNIT_EQ(host_memory_of_cgroups(root, (char[]){"5:cpu:/pod\n4:memory:/docker/1\n0::/\n"}), 3000);
	UNIT_EQ(host_memory_of_cgroups(root, (char[]){"0::/\nnonsense"}), UINT64_MAX);
}

UNIT_TEST(the_lower_of_memory_high_and_memory_max_counts)
{
	char root[UNIT_PATH_MAX];

	unit_tmpdir(root);
	add_cgroup(root, "slice", "memory.high", "2000\n");
	add_cgroup(root, "slice", "memory.max", "max\n");
	add_cgroup(root, "slice/a", "memory.high", "1500\n");
	add_cgroup(root, "slice/a", "memory.max", "1000\n");
	add_cgroup(root, "slice/b", "memory.high", "max\n");
	UNIT_EQ(host_memory_of_cgroups(root, (char[]){"0::/slice/a\n"}), 1000);
	UNIT_EQ(host_memory_of_cgroups(root, (char[]){"0::/slice/b\n"}), 2000);
}

UNIT_TEST(a_quota_is_rounded_up_to_whole_cores)
{
	static const char *const none[] = {"max 100000", "-1 100000", "", " ", "100000", "5 0", "0 5", "5 5 5", "5 x"};

	UNIT_EQ(host_cores_of_quota("1000 100000"), 1);
	UNIT_EQ(host_cores_of_quota("600000 100000"), 6);
	UNIT_EQ(host_cores_of_quota("275000 50000"), 6);
	UNIT_EQ(host_cores_of_quota("9223372036854775807 9223372036854775807"), 1);
	for (size_t i = 0; i < sizeof(none) / sizeof(none[0]); i++)
		UNIT_EQ(host_cores_of_quota(none[i]), UINT64_MAX);
}

UNIT_TEST(the_lowest_quota_counts_in_version_2)
{
	char root[UNIT_PATH_MAX];

	unit_tmpdir(root);
	add_cgroup(root, "pod", "cpu.max", "1200000 100000\n");
	add_cgroup(root, "pod/a", "cpu.max", "max 100000\n");
	add_cgroup(root, "pod/b", "cpu.max", "400000 100000\n");
	add_cgroup(root, "pod/c", "cpu.max", "9900000 100000\n");
	UNIT_EQ(host_cores_of_cgroups(root, (char[]){"0::/pod/a\n"}), 12);
	UNIT_EQ(host_cores_of_cgroups(root, (char[]){"0::/pod/b/no-controller\n"}), 4);
	UNIT_EQ(host_cores_of_cgroups(root, (char[]){"0::/pod/c\n"}), 12);
	UNIT_EQ(host_cores_of_cgroups(root, (char[]){"0::/\n"}), UINT64_MAX);
}

UNIT_TEST(the_lowest_quota_counts_in_version_1)
{
	char root[UNIT_PATH_MAX];

	unit_tmpdir(root);
	add_quota(root, "cpu,cpuacct", "-1\n", "100000\n");
	add_quota(root, "cpu,cpuacct/pod", "300000\n", "50000\n");
	add_quota(root, "cpu,cpuacct/pod/a", "-1\n", "100000\n");
	UNIT_EQ(host_cores_of_cgroups(root, (char[]){"4:memory:/\n3:cpu,cpuacct:/pod/a\n0::/\n"}), 6);
	UNIT_EQ(host_cores_of_cgroups(root, (char[]){"3:cpu,cpuacct:/\n"}), UINT64_MAX);
	add_quota(root, "cpu", "200000\n", "100000\n");
	UNIT_EQ(host_cores_of_cgroups(root, (char[]){"3:cpuacct,cpu:/\n"}), 2);
	UNIT_EQ(host_cores_of_cgroups(root, (char[]){"3:cpuset:/\n2:cpuacct:/\n"}), UINT64_MAX);
}

UNIT_TEST(a_container_finds_its_quota_at_the_mount_point)
{
	char root[UNIT_PATH_MAX];

	unit_tmpdir(root);
	add_cgroup(root, ".", "cpu.max", "600000 100000\n");
	add_quota(root, "cpu,cpuacct", "300000\n", "100000\n");
	UNIT_EQ(host_cores_of_cgroups(root, (char[]){"0::/\n"}), 6);
	UNIT_EQ(host_cores_of_cgroups(root, (char[]){"0::/system.slice/grizzly.service\n"}), 6);
	UNIT_EQ(host_cores_of_cgroups(root, (char[]){"3:cpu,cpuacct:/docker/name-on-the-host\n"}), 3);
}

UNIT_TEST(the_affinity_limits_the_cores)
{
	cpu_set_t before, one;

	UNIT_EQ(unsetenv("GRIZZLY_TEST_CORES"), 0);
	UNIT_EQ(sched_getaffinity(0, sizeof(before), &before), 0);
	CPU_ZERO(&one);
	CPU_SET(sched_getcpu(), &one);
	UNIT_EQ(sched_setaffinity(0, sizeof(one), &one), 0);
	UNIT_EQ(host_cores(), 1);
	UNIT_EQ(sched_setaffinity(0, sizeof(before), &before), 0);
}
