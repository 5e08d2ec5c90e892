/* worker_count.c - see worker_count.h. */
#include "node/worker_count.h"

#include <sys/param.h>

static void lower(struct worker_count *count, uint64_t workers, const char *reason)
{
	workers = MAX(workers, CONFIG_WORKERS_MIN);
	if (workers < count->workers)
		*count = (struct worker_count){(unsigned)workers, reason};
}

struct worker_count worker_count_for(const struct worker_resources *resources)
{
	struct worker_count count = {WORKER_COUNT_MAX, "cores"};

	lower(&count, resources->cores / 2, "cores");
	lower(&count, resources->budget_bytes / WORKER_BUDGET_BYTES, "memory");
	lower(&count, CONFIG_WORKERS_MIN + resources->spare_descriptors / WORKER_DESCRIPTORS, "open_files");
	lower(&count, resources->connections_max / WORKER_CONNECTIONS, "http.connections_max");
	if (resources->address_connections_max != 0)
		lower(&count, resources->address_connections_max / WORKER_CONNECTIONS, "http.address_connections_max");
	return count;
}
