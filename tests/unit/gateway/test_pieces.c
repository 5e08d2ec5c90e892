/* test_pieces.c - which followers share a piece of the feed, and the limits on large pieces. */
#include "gateway/live/pieces.h"

#include "common/base/memory.h"
#include "tests/unit/unit.h"

static bool is_found(struct piece_cache *c, struct feed_lines from, const char *filter)
{
	struct piece *p = piece_find(c, &from, filter);

	piece_release(NULL, 0, p);
	return p != NULL;
}

UNIT_TEST(a_piece_serves_only_the_same_position_and_options)
{
	struct piece_cache *c = piece_cache_create();
	const struct feed_lines from = {.position = {5, 7, 10}, .last_lsn = 12};
	struct feed_lines others[] = {from, from, from, from, from, from, from, from};
	const struct piece content = {.from = from, .to = {.position = {9, 8, 12}, .is_at_end = true}};

	piece_release(NULL, 0, piece_add(c, &content, "t"));
	CU_ASSERT(is_found(c, from, "t"));
	CU_ASSERT(!is_found(c, from, ""));
	others[0].position.seq++;
	others[1].position.tag++;
	others[2].owes_commit = others[3].is_new = others[4].integer_texts = others[5].is_event_stream = true;
	others[6].last_lsn++;
	others[7].last_lsn--;
	for (size_t i = 0; i < sizeof(others) / sizeof(others[0]); i++)
		CU_ASSERT(!is_found(c, others[i], "t"));
	piece_cache_free(c);
}

UNIT_TEST(large_rows_wait_until_large_pieces_are_released)
{
	struct piece_cache *c = piece_cache_create();
	const struct piece content = {.text = {.len = memory_get_limits()->held_bytes}};
	struct piece *p;

	CU_ASSERT(piece_permit_take(c, PERMIT_LARGE_ROW));
	CU_ASSERT(!piece_permit_take(c, PERMIT_LARGE_ROW));
	p = piece_add(c, &content, "");
	piece_permit_return(c, PERMIT_LARGE_ROW);
	CU_ASSERT(!piece_permit_take(c, PERMIT_LARGE_ROW));
	CU_ASSERT(is_found(c, content.from, ""));
	piece_release(NULL, 0, p);
	CU_ASSERT(!is_found(c, content.from, ""));
	CU_ASSERT(piece_permit_take(c, PERMIT_LARGE_ROW));
	piece_cache_free(c);
}
