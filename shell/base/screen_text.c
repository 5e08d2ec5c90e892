/* screen_text.c - see screen_text.h. */
#include "shell/base/screen_text.h"

#include <wchar.h>

#include "common/base/text.h"

#define BYTES_BEFORE_MARK_MAX 50
#define MARKED_BYTES_MAX      74

bool screen_is_text(const char *text, size_t len)
{
	return len == 0 || (text_utf8_valid_len(text, len) == len && memchr(text, '\0', len) == NULL);
}

/* Unicode's property Bidi_Control. */
static bool changes_direction(uint32_t c)
{
	return c == 0x61c || c == 0x200e || c == 0x200f || (c >= 0x202a && c <= 0x202e) || (c >= 0x2066 && c <= 0x2069);
}

void screen_put_escaped(struct buf *out, const char *text, size_t len)
{
	for (size_t at = 0, size; at < len; at += size) {
		uint32_t c = text_decode(text + at, len - at, &size);

		if (c == TEXT_NOT_UTF8)
			buf_printf(out, "\\x%02x", (uint8_t)text[at]);
		else if ((c < ' ' && c != '\n' && c != '\t') || (c >= 0x7f && c < 0xa0))
			buf_printf(out, "\\x%02x", c);
		else if (changes_direction(c))
			buf_printf(out, "\\u%04x", c);
		else
			buf_put(out, text + at, size);
	}
}

static size_t character_width(uint32_t c)
{
	int known = c < 0x80 ? 1 : wcwidth((wchar_t)c);

	return known < 0 ? 1 : (size_t)known;
}

struct screen_line screen_wrap(const char *text, size_t len, size_t width_max)
{
	struct screen_line line = {0}, at_word_end = {0};

	while (line.len < len) {
		size_t size;
		uint32_t c = text_decode(text + line.len, len - line.len, &size);
		size_t width = character_width(c);

		if (c == '\n' || c == ' ' || width > 1)
			at_word_end = (struct screen_line){line.len, line.width, line.len + (width == 1)};
		if (c == '\n')
			return at_word_end;
		if (line.width + width > width_max && line.len > 0)
			return at_word_end.next > 0 ? at_word_end : line;
		line.width += width;
		line.next = line.len += size;
	}
	return line;
}

size_t screen_width(const char *text, size_t len)
{
	size_t widest = 0;

	for (size_t at = 0; at < len;) {
		struct screen_line line = screen_wrap(text + at, len - at, SIZE_MAX);

		if (line.width > widest)
			widest = line.width;
		at += line.next;
	}
	return widest;
}

size_t screen_word_width(const char *text, size_t len, size_t width_max)
{
	size_t widest = 0, word = 0;

	for (size_t at = 0, size = 1; at <= len; at += size) {
		uint32_t c = at < len ? text_decode(text + at, len - at, &size) : ' ';
		size_t width = c == ' ' || c == '\n' ? 0 : character_width(c);

		if (c == ' ' || c == '\n' || width > 1) {
			widest = word > widest && word <= width_max ? word : widest;
			word = 0;
		}
		word += width;
	}
	return widest;
}

/* A tab becomes a blank, whose width is known. */
static void put_excerpt(struct buf *out, const char *text, size_t len)
{
	size_t at = out->len;

	screen_put_escaped(out, text, len);
	for (; at < out->len; at++)
		if (out->data[at] == '\t')
			out->data[at] = ' ';
}

static bool continues_character(char c)
{
	return (c & 0xc0) == 0x80;
}

void screen_put_marked(struct buf *out, const char *text, size_t len, size_t at)
{
	size_t from = at, to = at, start = out->len, indent;

	while (from > 0 && text[from - 1] != '\n' &&
	       (at - from < BYTES_BEFORE_MARK_MAX || continues_character(text[from])))
		from--;
	while (to < len && text[to] != '\n' && text[to] != '\r' &&
	       (to - from < MARKED_BYTES_MAX || continues_character(text[to])))
		to++;
	buf_puts(out, from > 0 && text[from - 1] != '\n' ? "  …" : "  ");
	put_excerpt(out, text + from, at - from);
	indent = out->failed ? 0 : screen_width((const char *)out->data + start, out->len - start);
	put_excerpt(out, text + at, to - at);
	buf_printf(out, "%s\n%*s^--- error here\n", to < len && text[to] != '\n' && text[to] != '\r' ? "…" : "",
		   (int)indent, "");
}
