/* patience.c - see patience.h. Cannot fail. */
#include "common/http/patience.h"

#include <stddef.h>

#define EVIDENCE_MIN 3
#define EVIDENCE_MAX 16
#define APART_MS     20    /* A process that dies closes all its connections at once, which is no timeout. */
#define GROWTH_MS    15000 /* after PATIENCE_HOLD_MS, the learned time is added once in so long */

static struct patience_entry *find(struct patience *p, uint64_t client, uint64_t now_ms)
{
	struct patience_entry *set = p->sets[client % PATIENCE_SETS];

	for (unsigned i = 0; i < PATIENCE_WAYS; i++)
		if (set[i].client == client && set[i].left_ms != 0 && now_ms < set[i].left_ms + PATIENCE_FORGET_MS)
			return &set[i];
	return NULL;
}

static struct patience_entry *find_oldest(struct patience *p, uint64_t client)
{
	struct patience_entry *set = p->sets[client % PATIENCE_SETS], *oldest = set;

	for (unsigned i = 1; i < PATIENCE_WAYS; i++)
		if (set[i].left_ms < oldest->left_ms)
			oldest = &set[i];
	return oldest;
}

void patience_note_departure(struct patience *p, uint64_t client, uint64_t waited_ms, uint64_t now_ms)
{
	struct patience_entry *e = find(p, client, now_ms);

	if (waited_ms < PATIENCE_MIN_MS || (e != NULL && now_ms < e->left_ms + APART_MS))
		return;
	if (e == NULL) {
		e = find_oldest(p, client);
		*e = (struct patience_entry){.client = client};
	}
	e->waited_ms = e->evidence == 0 ? waited_ms : (3 * e->waited_ms + waited_ms) / 4;
	e->left_ms = now_ms;
	if (e->evidence < EVIDENCE_MAX)
		e->evidence++;
}

/* Timeouts fire late on a busy client, so only a clearly longer wait counts against them. */
void patience_note_response(struct patience *p, uint64_t client, uint64_t waited_ms, uint64_t now_ms)
{
	struct patience_entry *e = find(p, client, now_ms);

	if (e != NULL && e->evidence > 0 && waited_ms > e->waited_ms + e->waited_ms / 2)
		e->evidence--;
}

uint64_t patience_ms(struct patience *p, uint64_t client, uint64_t now_ms)
{
	const struct patience_entry *e = find(p, client, now_ms);

	if (e == NULL || e->evidence < EVIDENCE_MIN)
		return 0;
	if (now_ms <= e->left_ms + PATIENCE_HOLD_MS)
		return e->waited_ms;
	return e->waited_ms + e->waited_ms * (now_ms - e->left_ms - PATIENCE_HOLD_MS) / GROWTH_MS;
}
