/* script_tables.c - see script_tables.h. */
#include "shell/import/read/script_tables.h"

#include <assert.h>
#include <strings.h>

#include "common/sql/lexer.h"

const struct script_table *script_tables_get(const struct script_tables *t, size_t index)
{
	assert(index < t->count);
	return (const struct script_table *)t->list.data + index;
}

static struct script_table *find_or_add(struct script_tables *t, const struct file_statement *st)
{
	struct script_table *all = (struct script_table *)t->list.data, added;

	for (size_t i = t->count; i-- > 0;)
		if (strcasecmp(all[i].name, st->table) == 0)
			return &all[i];
	added = (struct script_table){.begins_with_rows = st->effect == EFFECT_INSERT || st->effect == EFFECT_CHANGE};
	strcpy(added.name, st->table);
	buf_put(&t->list, &added, sizeof(added));
	return t->list.failed ? NULL : (struct script_table *)t->list.data + t->count++;
}

struct script_table *script_tables_add(struct script_tables *t, const struct file_statement *st)
{
	const struct sql_lexer l = {st->sql, st->sql + st->len};
	struct script_table *table;

	if (st->table[0] == '\0' || st->effect == EFFECT_NONE || (table = find_or_add(t, st)) == NULL)
		return NULL;
	table->is_created |= st->effect == EFFECT_CREATE_TABLE && !st->may_exist;
	table->is_filled |=
	    st->effect == EFFECT_INSERT || (st->effect == EFFECT_CHANGE && !sql_comes_next(l, "UPDATE"));
	if (st->effect == EFFECT_CREATE_TABLE || (st->effect == EFFECT_CHANGE && table->is_filled))
		table->gets_other_rows |= sql_has_token(l.p, l.end, "FROM");
	return table;
}
