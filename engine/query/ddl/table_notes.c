/* table_notes.c - see table_notes.h. */
#include "engine/query/ddl/table_notes.h"

#include <sqlite3.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/array.h"

void table_notes_truncate(struct table_notes *notes, size_t count)
{
	while (notes->count > count) {
		struct table_note *n = &notes->items[--notes->count];

		free(n->table);
		free(n->former_name);
		sqlite3_free(n->mismatched);
	}
}

void table_notes_fini(struct table_notes *notes)
{
	table_notes_truncate(notes, 0);
	free(notes->items);
}

struct table_note *table_notes_add(struct table_notes *notes, enum note_kind kind, const char *table,
				   const char *former_name, struct query_error *error)
{
	if (error->code != QUERY_OK)
		return NULL;
	if (ARRAY_RESERVE(notes->items, notes->capacity, notes->count + 1)) {
		struct table_note *n = &notes->items[notes->count++];

		*n = (struct table_note){.kind = kind, .table = strdup(table)};
		if (n->table != NULL && (former_name == NULL || (n->former_name = strdup(former_name)) != NULL))
			return n;
		table_notes_truncate(notes, notes->count - 1);
	}
	query_error_set_memory(error);
	return NULL;
}

const struct table_note *table_notes_find(const struct table_notes *notes, size_t from, enum note_kind kind,
					  const char *table)
{
	for (size_t i = notes->count; i > from; i--) {
		const struct table_note *n = &notes->items[i - 1];

		if (n->kind == kind && (table == NULL || sqlite3_stricmp(n->table, table) == 0))
			return n;
	}
	return NULL;
}
