/* csv_split.c - see csv_split.h. */
#include "shell/import/read/csv_split.h"

#include <ctype.h>

#define DOS_END_OF_FILE '\x1a'

static bool is_blank(char c, char separator)
{
	return (c == ' ' || c == '\t') && c != separator;
}

static bool ends_field(char c, char separator)
{
	return c == separator || ((uint8_t)c <= '\r' && (c == '\n' || c == '\r'));
}

static bool is_half_separator(const struct read_options *o, const char *p, const char *end)
{
	return *p == o->separator && (p + 1 == end || p[1] != *p);
}

static const char *skip_blanks(const char *p, const char *end, char separator)
{
	while (p < end && is_blank(*p, separator))
		p++;
	return p;
}

/* The end of a field in which a backslash escapes any byte. In quotes that is the closing quote, or end. */
static const char *find_escaped_end(const char *p, const char *end, char separator, bool is_quoted)
{
	for (; p < end; p++)
		if (p + 1 < end && (*p == '\\' || (is_quoted && *p == '"' && p[1] == '"')))
			p++;
		else if (is_quoted ? *p == '"' : ends_field(*p, separator))
			break;
	return p;
}

/* Undoes the escapes of MySQL and of PostgreSQL's COPY. Before any other letter or digit the backslash stays. */
static void undo_backslashes(struct cell *cell, struct buf *out)
{
	static const char letters[] = "nrtbfv0Z", bytes[] = "\n\r\t\b\f\v\0\x1a";
	size_t from = out->len;

	for (const char *p = cell->text, *end = p + cell->len; p < end; p++) {
		const char *letter = *p == '\\' && p + 1 < end ? memchr(letters, p[1], sizeof(letters) - 1) : NULL;

		if (*p == '\\' ? p + 1 < end && (letter != NULL || ((uint8_t)p[1] < 0x80 && !isalnum(p[1])))
			       : *p == '"' && cell->kind == CELL_QUOTED)
			p++;
		out->data[out->len++] = letter != NULL ? bytes[letter - letters] : *p;
	}
	if (out->len - from == cell->len)
		return;
	cell->text = (const char *)out->data + from;
	cell->len = out->len - from;
	cell->kind = CELL_QUOTED; /* \\N is a text */
}

/* p is behind the opening quote. Returns the place behind the closing one; NULL: there is none. */
static const char *read_quoted(struct cell *cell, struct buf *unescaped, const char *p, const char *end, bool backslash)
{
	const char *quote = backslash ? find_escaped_end(p, end, 0, true) : memchr(p, '"', end - p), *first = quote;

	while (quote != NULL && end - quote > 1 && quote[1] == '"')
		quote = memchr(quote + 2, '"', end - quote - 2);
	if (quote == NULL || quote == end)
		return NULL;
	*cell = (struct cell){.text = p, .len = quote - p, .kind = CELL_QUOTED};
	if (backslash) {
		undo_backslashes(cell, unescaped);
	} else if (quote != first) { /* halves the doubled quotes; there is room */
		cell->text = (const char *)unescaped->data + unescaped->len;
		for (cell->len = 0; p < quote; p += *p == '"' ? 2 : 1, cell->len++)
			unescaped->data[unescaped->len++] = *p;
	}
	return quote + 1;
}

/* The field begins at p, and its first byte that is not blank is at text. Returns its end. */
static const char *read_bare(struct cell *cell, const struct read_options *o, const char *p, const char *text,
			     const char *end)
{
	const char *field_end = o->backslash ? find_escaped_end(text, end, o->separator, false) : text, *text_end;

	while (field_end < end && !ends_field(*field_end, o->separator))
		field_end++;
	while (o->separator_form == SEPARATOR_DOUBLED && field_end < end &&
	       (!ends_field(*field_end, o->separator) || is_half_separator(o, field_end, end)))
		field_end++;
	text_end = field_end;
	if (o->keep_blanks)
		text = p;
	else
		while (text_end > text && is_blank(text_end[-1], o->separator))
			text_end--;
	*cell = (struct cell){.text = text,
			      .len = text_end - text,
			      .kind = text_end > text ? CELL_BARE : CELL_NULL,
			      .blanks_cut = text != p || text_end != field_end};
	return field_end;
}

/* p is behind the last field. */
static enum csv_outcome end_row(struct csv_row *row, const char *p, const char *end, bool is_last)
{
	if (end - p < 2 && !is_last)
		return CSV_MORE;
	row->has_line_end = p < end;
	if (p < end && *p != '\r' && *p != '\n')
		return CSV_TEXT_AFTER_QUOTE;
	p += p < end && *p == '\r';
	p += p < end && *p == '\n';
	row->next = p;
	return CSV_ROW;
}

enum csv_outcome csv_split(struct csv_row *restrict row, const struct read_options *restrict o, const char *p,
			   const char *end, bool is_last)
{
	const enum separator_form form = o->separator_form;

	end -= is_last && p < end && end[-1] == DOS_END_OF_FILE;
	if (p == end)
		return is_last ? CSV_END : CSV_MORE;
	row->count = row->filled = row->quoted = row->unescaped.len = 0;
	if (!buf_reserve(&row->unescaped, end - p)) /* now, so that it does not move under the cells */
		return CSV_NOMEM;
	for (; row->count < COLUMNS_MAX; p += 1 + (form == SEPARATOR_DOUBLED)) {
		struct cell *cell = &row->cells[row->count++];
		const char *text;

		if (form == SEPARATOR_BLANKS)
			p = skip_blanks(p, end, 0);
		text = skip_blanks(p, end, o->separator);
		if (text < end && *text == '"' && !o->no_quotes) {
			p = read_quoted(cell, &row->unescaped, text + 1, end, o->backslash);
			if (p == NULL)
				return is_last ? CSV_OPEN_QUOTE : CSV_MORE;
			p = skip_blanks(p, end, o->separator);
			row->quoted++;
		} else {
			p = read_bare(cell, o, p, text, end);
			if (o->backslash)
				undo_backslashes(cell, &row->unescaped);
		}
		row->filled += cell->len > 0;
		if (p == end || *p != o->separator || (form == SEPARATOR_DOUBLED && is_half_separator(o, p, end)))
			return end_row(row, p, end, is_last);
	}
	return CSV_TOO_WIDE;
}

const char *csv_line_end(const char *p, const char *end)
{
	while (p < end && *p != '\r' && *p != '\n')
		p++;
	return p;
}

bool csv_set_separator(struct read_options *o, const char *name)
{
	if (strcmp(name, "blanks") == 0) {
		o->separator_form = SEPARATOR_BLANKS;
		o->separator = ' ';
	} else {
		o->separator_form = strlen(name) == 2 && name[0] == name[1] ? SEPARATOR_DOUBLED : SEPARATOR_SINGLE;
		o->separator = file_format_separator(name + (o->separator_form == SEPARATOR_DOUBLED));
	}
	return o->separator != 0;
}
