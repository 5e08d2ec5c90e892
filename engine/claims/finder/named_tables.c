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
