/*
 * worker_load.h - decides whether a node's HTTP workers limit its throughput. Pure.
 */
#ifndef GRIZZLY_NODE_MONITORING_WORKER_LOAD_H
#define GRIZZLY_NODE_MONITORING_WORKER_LOAD_H

#include <stdbool.h>
#include <stdint.h>

#define WORKER_LOAD_SAMPLE_MS    10000
#define WORKER_LOAD_BUSY_PERCENT 80      /* of the time, on average over the workers */
#define WORKER_LOAD_KEPT_MS      3600000 /* so that an operator still sees it after the peak */

/* Only workers and cores are set at first. */
struct worker_load {
	unsigned workers, cores;
	uint64_t sample_ms, cpu_us; /* the time and the total when the current sample began; 0: none has */
	uint64_t busy_until_ms;
};

/* Takes the CPU time of all workers together. Returns whether they were busy in a recent sample, although the node has
 * cores for another worker besides one for its other threads. */
bool worker_load_update(struct worker_load *load, uint64_t cpu_us, uint64_t now_ms);

#endif
