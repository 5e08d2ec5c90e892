/* records.c - what the readers of CSV and JSON share; see records.h. */
#include "shell/import/read/records.h"

#include <stdlib.h>
#include <strings.h>

void records_free(struct records *r)
{
	if (r == NULL)
		return;
	for (size_t i = 0; i < r->column_count; i++)
		free(r->names[i]);
	r->free(r);
}

enum db_err records_add_column(struct records *r, const char *name, size_t len, struct errmsg *em)
{
	if (r->column_count == COLUMNS_MAX)
		return stop_at_line(em, r->line, "a table cannot have more than %d columns", COLUMNS_MAX);
	if (len > COLUMN_NAME_MAX)
		return stop_at_line(em, r->line, "a column's name is longer than %d bytes", COLUMN_NAME_MAX);
	r->names[r->column_count] = strndup(name, len);
	if (r->names[r->column_count] == NULL)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	r->column_count++;
	r->name_lengths |= UINT64_C(1) << len % 64;
	return DB_OK;
}

enum db_err records_cut_nul(struct records *r, struct cell *cell, struct errmsg *em)
{
	const size_t len = cell->len;

	while (cell->len > 0 && cell->text[cell->len - 1] == '\0')
		cell->len--;
	if (cell->len < len)
		tally_add(&r->odd.nuls, r->line, cell->text, cell->len);
	if (cell->len == 0 && cell->kind == CELL_BARE)
		cell->kind = CELL_NULL;
	if (memchr(cell->text, '\0', cell->len) != NULL)
		return stop_at_line(em, r->line, "a value has a NUL inside; remove it, or name the file's --encoding");
	return DB_OK;
}

/* Files that were joined with cat may bring their byte-order marks, which also hide the quotes of the first name. */
static inline bool is_name(struct cell cell, const char *name)
{
	if (cell.len >= 3 && memcmp(cell.text, "\xef\xbb\xbf", 3) == 0) {
		const size_t quote = cell.len >= 5 && cell.text[3] == '"';

		cell = (struct cell){.text = cell.text + 3 + quote, .len = cell.len - 3 - 2 * quote};
	}
	return (cell.len == 0 || (cell.text[0] | 0x20) == (name[0] | 0x20)) && cell.len == strlen(name) &&
	       strncasecmp(cell.text, name, cell.len) == 0;
}

bool records_skips_header(struct records *r)
{
	bool is_in_order = true;

	if (r->header_line == 0 || r->column_count < 2 || r->options.exact ||
	    (r->name_lengths >> r->cells[1].len % 64 & 1) == 0)
		return false;
	for (size_t i = 0; i < r->column_count; i++) {
		size_t at = 0;

		if (is_name(r->cells[i], r->names[i]))
			continue;
		is_in_order = false;
		while (at < r->column_count && !is_name(r->cells[at], r->names[i]))
			at++;
		if (at == r->column_count || r->options.header)
			return false;
	}
	tally_add(is_in_order ? &r->odd.repeated_headers : &r->odd.other_headers, r->line, r->cells[0].text,
		  r->cells[0].len);
	return true;
}
