/*
 * event.c - simulated time: a heap of events ordered by time, then by when they were added.
 */
#include "tests/sim/world.h"

#include <assert.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#define SLOT_BITS 16

void event_init(struct event_queue *q)
{
	for (uint16_t i = 0; i < SIM_EVENTS_MAX; i++)
		q->free_slots[i] = i;
}

static void sift_up(struct event_queue *q, size_t i, event_key key)
{
	for (; i > 0 && key < q->heap[(i - 1) / 2]; i = (i - 1) / 2)
		q->heap[i] = q->heap[(i - 1) / 2];
	q->heap[i] = key;
}

void event_add(struct world *w, struct event ev)
{
	struct event_queue *q = &w->events;
	uint16_t slot;

	if (q->count == SIM_EVENTS_MAX) {
		free(ev.bytes);
		violated(w, "the simulator has more than %u events to come", SIM_EVENTS_MAX);
		return;
	}
	slot = q->free_slots[q->count];
	q->slots[slot] = ev;
	sift_up(q, q->count++, (event_key)ev.at_us << 64 | ++q->order << SLOT_BITS | slot);
}

/* The gap at the top sinks to a leaf without a branch that depends on the keys; the last key then fills it. */
bool event_take(struct world *w, struct event *out)
{
	struct event_queue *q = &w->events;
	size_t i = 0, child;

	if (q->count == 0)
		return false;
	q->free_slots[--q->count] = (uint16_t)q->heap[0];
	*out = q->slots[(uint16_t)q->heap[0]];
	while ((child = 2 * i + 1) < q->count) {
		child += (q->heap[child + 1] < q->heap[child]) & (child + 1 < q->count);
		q->heap[i] = q->heap[child];
		i = child;
	}
	sift_up(q, i, q->heap[q->count]);
	return true;
}

void event_clear(struct world *w)
{
	struct event ev;

	while (event_take(w, &ev))
		free(ev.bytes);
	w->events.order = 0;
}

void node_later(struct node *n, enum event_kind kind, uint64_t delay_us, uint64_t a, uint64_t b)
{
	event_add(n->world, (struct event){.at_us = n->world->now_us + delay_us,
					   .kind = kind,
					   .node = n->index,
					   .process = n->process,
					   .a = a,
					   .b = b});
}

void supervisor_later(struct sim_supervisor *s, enum event_kind kind, uint32_t node, uint64_t delay_us, uint64_t a,
		      uint64_t b)
{
	event_add(s->world, (struct event){.at_us = s->world->now_us + delay_us,
					   .kind = kind,
					   .node = node,
					   .host = s->host->index,
					   .process = s->process,
					   .a = a,
					   .b = b});
}

void world_later(struct world *w, enum event_kind kind, uint32_t node, uint64_t delay_us, uint64_t a, uint64_t b)
{
	event_add(w, (struct event){.at_us = w->now_us + delay_us, .kind = kind, .node = node, .a = a, .b = b});
}

void trace(const struct world *w, const char *fmt, ...)
{
	va_list ap;

	if (!w->trace)
		return;
	printf("%6" PRIu64 ".%03" PRIu64 " ", w->now_us / 1000, w->now_us % 1000);
	va_start(ap, fmt);
	vprintf(fmt, ap);
	va_end(ap);
	putchar('\n');
}

void violated(struct world *w, const char *fmt, ...)
{
	va_list ap;

	if (w->failed)
		return;
	va_start(ap, fmt);
	vsnprintf(w->why, sizeof(w->why), fmt, ap);
	va_end(ap);
	w->failed = true;
	trace(w, "VIOLATED: %s", w->why);
}
