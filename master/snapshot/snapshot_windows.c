/* snapshot_windows.c - see snapshot_windows.h. */
#include "master/snapshot/snapshot_windows.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

void snapshot_windows_init(struct snapshot_windows *s, uint32_t size_pages)
{
	memset(s, 0, sizeof(*s));
	s->size_pages = size_pages;
}

void snapshot_windows_fini(struct snapshot_windows *s)
{
	free(s->stale);
	memset(s, 0, sizeof(*s));
}

void snapshot_windows_move(struct snapshot_windows *s, uint32_t size_pages, uint8_t *changed)
{
	uint32_t i, before = MIN(s->stale_pages, size_pages);

	s->offered = MIN(s->offered, size_pages);
	s->size_pages = size_pages;
	s->stale_count = 0;
	for (i = 0; i < s->offered; i++) {
		if (i < before && isset(s->stale, i))
			changed[i / NBBY] |= (uint8_t)(1u << (i % NBBY));
		s->stale_count += isset(changed, i) != 0;
	}
	free(s->stale);
	s->stale = changed;
	s->stale_pages = s->offered;
	s->stale_next = 0;
}

bool snapshot_windows_offer(struct snapshot_windows *s, uint32_t *first_pgno, uint32_t *count)
{
	struct snapshot_window *w = &s->ring[(s->first + s->open) % SNAPSHOT_WINDOWS_OPEN];
	uint32_t left = s->size_pages - s->offered;

	if (s->open == SNAPSHOT_WINDOWS_OPEN || left == 0)
		return false;
	memset(w, 0, sizeof(*w));
	w->first_pgno = s->offered + 1;
	w->count = left < WIRE_WINDOW_PAGES ? left : WIRE_WINDOW_PAGES;
	s->offered += w->count;
	s->open++;
	*first_pgno = w->first_pgno;
	*count = w->count;
	return true;
}

bool snapshot_windows_answer(struct snapshot_windows *s, const struct wire_snapshot_want *want)
{
	struct snapshot_window *w;
	unsigned i;

	for (i = 0; i < s->open; i++) {
		w = &s->ring[(s->first + i) % SNAPSHOT_WINDOWS_OPEN];
		if (w->answered || w->first_pgno != want->first_pgno || w->count != want->count)
			continue;
		memcpy(w->want, want->bits, sizeof(w->want));
		w->answered = true;
		return true;
	}
	return false;
}

/* How many pages of w there still are: the database may have become smaller since they were offered. */
static uint32_t count_present(const struct snapshot_windows *s, const struct snapshot_window *w)
{
	return w->first_pgno > s->size_pages ? 0 : MIN(w->count, s->size_pages - w->first_pgno + 1);
}

/* Pages that are sent now are as they are at the snapshot's LSN. */
static void clear_stale(struct snapshot_windows *s, uint32_t first_pgno, uint32_t count)
{
	uint32_t i;

	for (i = first_pgno - 1; i < first_pgno - 1 + count && i < s->stale_pages; i++) {
		s->stale_count -= isset(s->stale, i) != 0;
		s->stale[i / 8] &= (uint8_t) ~(1u << (i % 8));
	}
}

bool snapshot_windows_take(struct snapshot_windows *s, uint32_t max, uint32_t *first_pgno, uint32_t *count)
{
	struct snapshot_window *w;
	uint32_t from, end;

	while (s->open > 0 && s->ring[s->first].answered) {
		w = &s->ring[s->first];
		end = count_present(s, w);
		while (w->next < end && !isset(w->want, w->next))
			w->next++;
		from = w->next;
		while (w->next < end && w->next - from < max && isset(w->want, w->next))
			w->next++;
		if (w->next > from) {
			*first_pgno = w->first_pgno + from;
			*count = w->next - from;
			s->taken += *count;
			clear_stale(s, *first_pgno, *count);
			return true;
		}
		s->first = (s->first + 1) % SNAPSHOT_WINDOWS_OPEN;
		s->open--;
	}
	return false;
}

bool snapshot_windows_take_stale(struct snapshot_windows *s, uint32_t max, uint32_t *first_pgno, uint32_t *count)
{
	uint32_t from;

	if (s->stale_count == 0)
		return false;
	while (!isset(s->stale, s->stale_next))
		s->stale_next++;
	from = s->stale_next;
	while (s->stale_next < s->stale_pages && s->stale_next - from < max && isset(s->stale, s->stale_next))
		s->stale_next++;
	*first_pgno = from + 1;
	*count = s->stale_next - from;
	clear_stale(s, *first_pgno, *count);
	s->resent += *count;
	return true;
}

uint32_t snapshot_windows_settled(const struct snapshot_windows *s)
{
	const struct snapshot_window *w = &s->ring[s->first];
	uint32_t settled = s->open == 0 ? s->offered : MIN(s->offered, w->first_pgno - 1 + w->next);

	return settled > s->stale_count ? settled - s->stale_count : 0;
}

bool snapshot_windows_done(const struct snapshot_windows *s)
{
	return s->open == 0 && s->offered == s->size_pages && s->stale_count == 0;
}
