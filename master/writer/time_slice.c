/* time_slice.c - see time_slice.h. Cannot fail. */
#include "master/writer/time_slice.h"

#define NOTED_US      60000000 /* how long a text is remembered */
#define NOTED_MIN_US  (SLICE_MIN_US / 2)
#define LOST_SHARE    10 /* preempted writes may waste one part in this many of all time */
#define WAITS_PER_RUN 3  /* a write that waits for disk or CPU may take this multiple of its slice by the clock */
#define BACKGROUND_US 250000
#define DOUBLINGS_MAX 12
#define INDEX_PAUSES  2

static void forget_lost(struct slice_history *h, uint64_t now_us)
{
	uint64_t forgotten_us = (now_us - h->lost_at_us) / LOST_SHARE;

	h->lost_us = h->lost_us > forgotten_us ? h->lost_us - forgotten_us : 0;
	h->lost_at_us = now_us;
}

uint64_t time_slice_first_us(struct slice_history *h, uint64_t text, uint64_t now_us)
{
	const struct slice_text *known = &h->texts[text % SLICE_TEXTS];
	uint64_t less_us;

	if (known->text == text && now_us - known->noted_us < NOTED_US)
		return known->took_us == SLICE_UNLIMITED ? 0 : time_slice_measured_us(known->took_us, 0);
	forget_lost(h, now_us);
	less_us = h->lost_us / 2;
	return less_us < SLICE_FIRST_US - SLICE_MIN_US ? SLICE_FIRST_US - less_us : SLICE_MIN_US;
}

uint64_t time_slice_measured_us(uint64_t took_us, unsigned dry_runs)
{
	return SLICE_FIRST_US + (took_us << (dry_runs < DOUBLINGS_MAX ? dry_runs + 1 : DOUBLINGS_MAX));
}

bool time_slice_is_over(uint64_t allowed_us, uint64_t cpu_us, uint64_t elapsed_us)
{
	return cpu_us >= allowed_us || elapsed_us / WAITS_PER_RUN >= allowed_us;
}

void time_slice_note(struct slice_history *h, uint64_t text, uint64_t took_us, uint64_t now_us)
{
	struct slice_text *known = &h->texts[text % SLICE_TEXTS];

	if (known->text != text && took_us < NOTED_MIN_US)
		return;
	*known = (struct slice_text){.text = text, .took_us = took_us, .noted_us = now_us};
}

void time_slice_note_preempted(struct slice_history *h, uint64_t lost_us, uint64_t now_us)
{
	forget_lost(h, now_us);
	h->lost_us += lost_us;
}

void time_slice_note_long(struct slice_history *h, uint64_t took_us, uint64_t now_us)
{
	h->next_long_us = now_us + took_us;
}

void time_slice_note_index_step(struct slice_history *h, uint64_t took_us, uint64_t now_us)
{
	time_slice_note_long(h, took_us, now_us);
	h->next_index_us = now_us + INDEX_PAUSES * took_us;
}

uint64_t time_slice_index_due_us(const struct slice_history *h, bool others_write)
{
	uint64_t idle_us = h->committed_us + SLICE_IDLE_US;

	return others_write || h->next_index_us < idle_us ? h->next_index_us : idle_us;
}

uint64_t time_slice_background_us(unsigned preemptions)
{
	return (uint64_t)BACKGROUND_US << (preemptions < DOUBLINGS_MAX ? preemptions : DOUBLINGS_MAX);
}
