/* staging.c - see staging.h. Cookies wrap around, so they are compared by their distance from the tip's. */
#include "common/store/staging.h"

#include <assert.h>

#include "common/store/db_header.h"

static uint32_t cookie_distance(const struct staging *st, const uint8_t *first)
{
	return load_u32be(first + DB_HEADER_SCHEMA_COOKIE) - st->tip_cookie;
}

/* (2). Returns the cookie's distance afterwards, which is 0 if the schema is the tip's. */
static uint32_t skip_used_cookies(struct staging *st, struct overlay *writer)
{
	uint8_t *first = overlay_find(writer, 1);

	if (first == NULL || cookie_distance(st, first) == 0)
		return 0;
	if (cookie_distance(st, first) <= st->used_cookies) {
		store_u32be(first + DB_HEADER_SCHEMA_COOKIE, st->tip_cookie + st->used_cookies + 1);
		st->epoch++;
	}
	return cookie_distance(st, first);
}

void staging_begin(struct staging *st, struct overlay *writer, struct overlay *pages, struct ready_deltas *deltas,
		   uint32_t tip_cookie)
{
	assert(!st->is_staged && !writer->active && overlay_find(pages, 1) != NULL);
	overlay_swap(writer, pages);
	st->deltas = *deltas;
	*deltas = (struct ready_deltas){0};
	st->is_staged = true;
	st->epoch++;
	st->tip_cookie = tip_cookie;
	st->staged_distance = skip_used_cookies(st, writer);
}

void staging_drop(struct staging *st, struct overlay *writer)
{
	if (!st->is_staged)
		return;
	overlay_reset(writer);
	ready_deltas_fini(&st->deltas);
	st->is_staged = false;
	st->epoch++;
	if (st->staged_distance > 0)
		st->used_cookies = st->staged_distance;
}

bool staging_before_seal(struct staging *st, struct overlay *writer)
{
	return st->used_cookies > 0 && skip_used_cookies(st, writer) > 0;
}

void staging_after_seal(struct staging *st, bool has_new_cookie)
{
	if (st->is_staged)
		ready_deltas_fini(&st->deltas);
	st->is_staged = false;
	if (has_new_cookie)
		st->used_cookies = 0;
}
