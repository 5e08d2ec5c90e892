/* test_http_date.c - a worker's cached text of the Date header. */
#include <string.h>

#include "common/base/clock.h"
#include "common/http/internal.h"
#include "tests/unit/unit.h"

/* Fills the cache at a known millisecond inside a second, and returns how many are left of that second. */
static uint64_t fill_cache(struct http_worker *w)
{
	uint64_t wall_ms;

	do {
		w->now_ms += 2000;
		wall_ms = clock_wall_us() / 1000;
		http_worker_date(w);
	} while (clock_wall_us() / 1000 != wall_ms || wall_ms % 1000 == 0);
	return 1000 - wall_ms % 1000;
}

UNIT_TEST(the_date_is_renewed_when_its_second_ends)
{
	struct http_worker w = {0};
	const uint64_t left_ms = fill_cache(&w);

	strcpy(w.date, "cached");
	w.now_ms += left_ms - 1;
	UNIT_STR_EQ(http_worker_date(&w), "cached");
	w.now_ms++;
	UNIT_CONTAINS(http_worker_date(&w), " GMT");
}
