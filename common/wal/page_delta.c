/* page_delta.c - see page_delta.h. Pages are compared in blocks, and unequal blocks eight bytes at a time. */
#include "common/wal/page_delta.h"

#include <string.h>

#include "common/base/buf.h"
#include "common/wal/record.h"

#define PIECE_HEADER 4u
#define WORD         8u
#define BLOCK        256u

struct delta_writer {
	const uint8_t *page;
	uint8_t *out;
	size_t len;
	size_t start, end; /* the piece not written yet: bytes [start, end); empty: there is none */
};

static bool write_piece(struct delta_writer *w)
{
	size_t len = w->end - w->start;

	if (len == 0)
		return true;
	if (w->len + PIECE_HEADER + len > PAGE_DELTA_MAX)
		return false;
	store_u16le(w->out + w->len, (uint16_t)w->start);
	store_u16le(w->out + w->len + 2, (uint16_t)len);
	memcpy(w->out + w->len + PIECE_HEADER, w->page + w->start, len);
	w->len += PIECE_HEADER + len;
	return true;
}

static bool write_block(struct delta_writer *w, const uint8_t *old, size_t start)
{
	const uint8_t *page = w->page;
	size_t at, first, last;

	for (at = start; at < start + BLOCK; at += WORD) {
		if (memcmp(old + at, page + at, WORD) == 0)
			continue;
		for (first = at; old[first] == page[first];)
			first++;
		for (last = at + WORD - 1; old[last] == page[last];)
			last--;
		if (w->end == 0 || first > w->end + PIECE_HEADER) { /* a new piece costs more than a small gap */
			if (!write_piece(w))
				return false;
			w->start = first;
		}
		w->end = last + 1;
	}
	return true;
}

bool page_delta_make(const uint8_t *old, const uint8_t *page, uint8_t *out, size_t *len)
{
	struct delta_writer w = {.page = page, .out = out};

	for (size_t at = 0; at < WAL_PAGE_SIZE; at += BLOCK)
		if (memcmp(old + at, page + at, BLOCK) != 0 && !write_block(&w, old, at))
			return false;
	if (!write_piece(&w))
		return false;
	*len = w.len;
	return true;
}

bool page_delta_is_valid(const uint8_t *delta, size_t len)
{
	size_t at = 0, free_from = 0, offset, piece;

	while (len - at >= PIECE_HEADER) {
		offset = load_u16le(delta + at);
		piece = load_u16le(delta + at + 2);
		at += PIECE_HEADER;
		if (piece == 0 || offset < free_from || offset + piece > WAL_PAGE_SIZE || piece > len - at)
			return false;
		free_from = offset + piece;
		at += piece;
	}
	return at == len;
}

void page_delta_apply(uint8_t *page, const uint8_t *delta, size_t len)
{
	const uint8_t *end = delta + len;
	size_t piece;

	for (; delta < end; delta += PIECE_HEADER + piece) {
		piece = load_u16le(delta + 2);
		memcpy(page + load_u16le(delta), delta + PIECE_HEADER, piece);
	}
}
