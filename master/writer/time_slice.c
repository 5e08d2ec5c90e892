/* time_slice.c - see time_slice.h. Cannot fail. */
#include "master/writer/time_slice.h"

#include <stddef.h>

#define NOTED_MIN_US  (SLICE_MIN_US / 2)
#define LOST_SHARE    10 /* preempted writes may waste one part in this many of all time */
#define WAITS_PER_RUN 3  /* a write that waits for disk or CPU may take this multiple of its slice by the clock */
#define BACKGROUND_US 250000
#define DOUBLINGS_MAX 12
#define INDEX_PAUSES  2
#define SPOILED_US    (10 * (uint64_t)SLICE_NOTED_US)

static void forget_lost(struct slice_history *h, uint64_t now_us)
{
	uint64_t forgotten_us = (now_us - h->lost_at_us) / LOST_SHARE;

	h->lost_us = h->lost_us > forgotten_us ? h->lost_us - forgotten_us : 0;
	h->lost_at_us = now_us;
}

const struct slice_text *time_slice_find(const struct slice_history *h, uint64_t text, uint64_t now_us)
{
	const struct slice_text *known = &h->texts[text % SLICE_TEXTS];

	return known->text == text && now_us < known->noted_us + SLICE_NOTED_US ? known : NULL;
}

uint64_t time_slice_first_us(struct slice_history *h, uint64_t text, uint64_t now_us)
{
	const struct slice_text *known = time_slice_find(h, text, now_us);
	uint64_t less_us;

	if (known != NULL)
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
	if (known->text != text)
		*known = (struct slice_text){.text = text};
	known->took_us = took_us;
	known->noted_us = now_us;
	known->is_guess = false;
}

void time_slice_note_elapsed(struct slice_history *h, uint64_t text, uint64_t elapsed_us)
{
	struct slice_text *known = &h->texts[text % SLICE_TEXTS];

	if (known->text == text)
		known->elapsed_us = elapsed_us;
}

void time_slice_note_shared(struct slice_history *h, uint64_t text, bool is_shared)
{
	struct slice_text *known = &h->texts[text % SLICE_TEXTS];

	if (known->text == text)
		known->is_shared = is_shared;
}

void time_slice_note_spoiled(struct slice_history *h, uint64_t text, uint64_t now_us)
{
	struct slice_text *known = &h->texts[text % SLICE_TEXTS];

	if (known->text == text)
		known->spoiled_until_us = now_us + SPOILED_US;
}

void time_slice_note_timeout(struct slice_history *h, uint64_t text, struct slice_run run, uint64_t now_us)
{
	const struct slice_text *known = time_slice_find(h, text, now_us);
	const bool has_finished = known != NULL && known->took_us != SLICE_UNLIMITED;
	const bool was_starved = run.cpu_us < BACKGROUND_US && run.cpu_us < run.elapsed_us / WAITS_PER_RUN;

	h->late_us = now_us;
	if (known == NULL && was_starved) {
		time_slice_note(h, text, BACKGROUND_US / 2, now_us);
		h->texts[text % SLICE_TEXTS].is_guess = true;
	} else if (has_finished ? run.cpu_us > 2 * known->took_us : !was_starved) {
		time_slice_note(h, text, SLICE_UNLIMITED, now_us);
	}
}

void time_slice_refute_guess(struct slice_history *h, uint64_t text)
{
	const struct slice_text *known = &h->texts[text % SLICE_TEXTS];

	if (known->text == text && known->is_guess)
		time_slice_note(h, text, SLICE_UNLIMITED, known->noted_us);
}

void time_slice_note_speed(struct slice_history *h, struct slice_run run)
{
	h->recent.cpu_us = h->recent.cpu_us / 2 + run.cpu_us;
	h->recent.elapsed_us = h->recent.elapsed_us / 2 + run.elapsed_us;
}

static uint64_t by_the_clock_us(const struct slice_history *h, uint64_t cpu_us)
{
	return h->recent.cpu_us == 0 ? cpu_us : cpu_us * (100 * h->recent.elapsed_us / h->recent.cpu_us) / 100;
}

uint64_t time_slice_expected_us(const struct slice_history *h, uint64_t text, uint64_t now_us)
{
	const struct slice_text *known = time_slice_find(h, text, now_us);

	if (known == NULL || known->took_us <= SLICE_FIRST_US || known->took_us == SLICE_UNLIMITED)
		return 0;
	return by_the_clock_us(h, known->took_us);
}

uint64_t time_slice_expected_dry_us(const struct slice_history *h, unsigned ahead)
{
	return h->dry_run.elapsed_us + (ahead + 1) * by_the_clock_us(h, h->dry_run.cpu_us);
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
