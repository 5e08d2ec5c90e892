/* named_tables.c - see finder_priv.h: coarse claims for SQL that the probe cannot run. Any name may be a table's. */
#include "engine/claims/finder/finder_priv.h"

static struct schema_object *push_named(const struct claim_finder *f, struct schema_object *stack,
					struct sql_lexer text)
{
	struct sql_token token;

	while (sql_token_next(&text, &token)) {
		struct schema_object *o = claim_schema_find_token(&f->schema, &token);

		if (o != NULL && o->read_in != f->serial) {
			o->read_in = f->serial;
			o->next_named = stack;
			stack = o;
		}
	}
	return stack;
}

/* An index has its table's id, which serves vector_top_k(). A virtual table may name the table of its content. */
void claim_named_tables(struct claim_finder *f, struct sql_lexer text)
{
	struct schema_object *stack = push_named(f, NULL, text);

	while (stack != NULL) {
		const struct schema_object *o = stack;

		stack = o->next_named;
		if (o->type != OBJECT_VIEW)
			scan_claim_whole_table(f, o->id, ALL_COLUMNS);
		if (o->type == OBJECT_VIEW || o->type == OBJECT_VIRTUAL)
			stack = push_named(f, stack, (struct sql_lexer){o->sql, o->sql + strlen(o->sql)});
	}
}

static void claim_trigger(struct claim_finder *f, struct sql_trigger trigger)
{
	claim_named_tables(f, sql_trigger_when_and_body(&trigger));
}

void claim_silent_triggers(struct claim_finder *f, const struct schema_object *target, bool has_failed)
{
	const struct claim_table *t = target->table;

	for (size_t i = 0; t != NULL && i < t->trigger_count; i++)
		if (!t->triggers[i].is_after && (has_failed || t->triggers[i].raises_ignore))
			claim_trigger(f, t->triggers[i]);
	for (size_t i = f->schema.first_trigger; target->type == OBJECT_VIEW && i < f->schema.count; i++)
		if (f->schema.objects[i].id == target->id)
			claim_trigger(f, sql_trigger_read(f->schema.objects[i].sql));
}

/* NULL: the text is no PRAGMA with a table as its argument. */
static const struct schema_object *pragma_table(const struct claim_finder *f, struct sql_lexer text)
{
	struct sql_token token;

	if (!sql_take(&text, "PRAGMA"))
		return NULL;
	sql_take_qualified(&text, &token);
	if (!sql_take_mark(&text, '(') && !sql_take_mark(&text, '='))
		return NULL;
	token = sql_token_take(&text);
	return claim_schema_find_token(&f->schema, &token);
}

static void claim_both_ends(struct claim_finder *f, const struct claim_table *child, const struct table_reference *r)
{
	union claim_buffer buffer;

	for (size_t i = 0; i < r->count; i++) {
		claim_set_add(&f->set, row_claim_init(&buffer, CLAIM_READ, child->id, COLUMN_BIT(r->own_columns[i])));
		claim_set_add(&f->set,
			      row_claim_init(&buffer, CLAIM_READ, r->other->id, COLUMN_BIT(r->other_columns[i])));
	}
}

void claim_checked_foreign_keys(struct claim_finder *f, struct sql_lexer text)
{
	const struct schema_object *only = pragma_table(f, text);

	for (struct schema_object *o = f->schema.objects; o < f->schema.objects + f->schema.count; o++) {
		const struct claim_table *t =
		    only == NULL || o == only ? claim_table_get(&f->schema, o, f->source->db) : NULL;

		for (size_t i = 0; t != NULL && i < t->reference_count; i++)
			if (t->references[i].is_to_parent)
				claim_both_ends(f, t, &t->references[i]);
	}
}
