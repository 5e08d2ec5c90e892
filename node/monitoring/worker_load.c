/* worker_load.c - see worker_load.h. */
#include "node/monitoring/worker_load.h"

bool worker_load_update(struct worker_load *load, uint64_t cpu_us, uint64_t now_ms)
{
	const uint64_t elapsed_ms = now_ms - load->sample_ms;
	const uint64_t busy_us = elapsed_ms * 1000 * load->workers * WORKER_LOAD_BUSY_PERCENT / 100;

	if (load->sample_ms == 0 || elapsed_ms >= WORKER_LOAD_SAMPLE_MS) {
		if (load->sample_ms != 0 && cpu_us >= load->cpu_us + busy_us)
			load->busy_until_ms = now_ms + WORKER_LOAD_KEPT_MS;
		load->sample_ms = now_ms;
		load->cpu_us = cpu_us;
	}
	return now_ms < load->busy_until_ms && load->cores >= load->workers + 2;
}
