/* records.c - what the readers of CSV and JSON share; see records.h. */
#include "shell/import/read/records.h"

#include <stdlib.h>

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
	return DB_OK;
}

enum db_err records_cut_nul(const struct records *r, struct cell *cell, struct errmsg *em)
{
	while (cell->len > 0 && cell->text[cell->len - 1] == '\0') {
		cell->len--;
		cell->nul_cut = true;
	}
	if (cell->len == 0 && cell->kind == CELL_BARE)
		cell->kind = CELL_NULL;
	if (memchr(cell->text, '\0', cell->len) != NULL)
		return stop_at_line(em, r->line, "a value has a NUL inside; remove it, or name the file's --encoding");
	return DB_OK;
}
