/* named_tables.c - see finder_priv.h: coarse claims for SQL that the probe cannot run. Any name may be a table's. */
#include "engine/claims/finder/finder_priv.h"

static struct schema_object *push(const struct claim_finder *f, struct schema_object *stack, struct schema_object *o)
{
	if (o == NULL || o->read_in == f->read_serial)
		return stack;
	o->read_in = f->read_serial;
	o->next_named = stack;
	return o;
}

/* sqlite_sequence shows the largest keys of these tables. */
static struct schema_object *push_autoincremented(const struct claim_finder *f, struct schema_object *stack)
{
	for (struct schema_object *o = f->schema.objects; o < f->schema.objects + f->schema.first_trigger; o++)
		if (o->type == OBJECT_TABLE && sql_has_token(o->sql, o->sql + strlen(o->sql), "AUTOINCREMENT"))
			stack = push(f, stack, o);
	return stack;
}

static struct schema_object *push_named(const struct claim_finder *f, struct schema_object *stack,
					struct sql_lexer text)
{
	for (struct sql_token token; sql_token_next(&text, &token);)
		if (f->committed == NULL && sql_token_is_named(&token, "sqlite_sequence"))
			stack = push_autoincremented(f, stack);
		else
			stack = push(f, stack, claim_schema_find_token(&f->schema, &token));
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

void list_named_tables(struct claim_finder *f, struct sql_lexer text, struct claim_set *out)
{
	const struct claim_set claims = f->set;

	f->set = *out;
	f->read_serial++;
	claim_named_tables(f, text);
	f->read_serial++; /* The statement has not claimed those tables. */
	*out = f->set;
	f->set = claims;
}

/* NULL: the body has no further write. */
static struct schema_object *next_target(const struct claim_finder *f, struct sql_lexer *body, struct sql_outline *o)
{
	struct schema_object *target = NULL;

	for (struct sql_lexer statement; target == NULL && sql_trigger_take_statement(body, &statement);)
		if (sql_outline_write(o, statement.p, (size_t)(statement.end - statement.p)))
			target = claim_schema_find_token(&f->schema, &o->name);
	return target;
}

void note_virtual_writes(struct claim_finder *f, const struct sql_trigger *trigger)
{
	struct sql_lexer body = trigger->body;
	struct sql_outline o;

	for (const struct schema_object *target; (target = next_target(f, &body, &o)) != NULL;)
		if (target->type == OBJECT_VIRTUAL)
			provisional_columns_add(f->committed->provisional, target->id, ALL_COLUMNS);
}

/* Which triggers of a table run, and how. */
struct firing {
	enum sql_verb event; /* VERB_OTHER: any */
	bool excludes_after, has_failed, inherits_ignore;
};

static void claim_triggers(struct claim_finder *f, const struct schema_object *target, struct firing firing);

/* A rowid that an INSERT leaves out is new. */
static bool writes_key(const struct claim_table *t, const struct sql_outline *o)
{
	if (o->verb == VERB_UPDATE)
		return (claim_table_assigned(t, o) & t->unique) != 0;
	return o->verb == VERB_INSERT &&
	       (clause_is_empty(o->columns) || t->computed != 0 ||
		((claim_table_columns_in(t, o->columns) | t->defaulted | t->generated) & t->unique) != 0);
}

static bool may_skip_rows(struct claim_finder *f, struct schema_object *target, const struct sql_outline *o,
			  bool inherits_ignore)
{
	const struct claim_table *t = claim_table_get(&f->schema, target, f->source->db);

	if (target->type != OBJECT_TABLE)
		return target->type == OBJECT_VIRTUAL && virtual_write_may_skip(target, o, inherits_ignore);
	if (t != NULL && !writes_key(t, o))
		return false;
	return inherits_ignore || write_ignores_conflicts(target, o) || write_may_skip_duplicates(target, o);
}

/* The hook reports neither a skipped row nor a write to a view, although their triggers run. */
static void claim_unreported_writes(struct claim_finder *f, const struct sql_trigger *trigger, bool inherits_ignore)
{
	struct sql_lexer body = trigger->body;
	struct sql_outline o;

	for (struct schema_object *target; (target = next_target(f, &body, &o)) != NULL;) {
		const bool ignores = inherits_ignore || o.conflict == WRITE_OR_IGNORE;

		f->has_nested_ignore |= ignores;
		if (may_skip_rows(f, target, &o, inherits_ignore))
			claim_any_duplicate(f, target, 0);
		if (target->walked_in[ignores] != f->serial) {
			target->walked_in[ignores] = f->serial;
			claim_early_triggers(f, target, VERB_OTHER, ignores);
		}
	}
}

static bool has_write(const struct claim_finder *f, struct sql_lexer body)
{
	struct sql_outline o;

	return next_target(f, &body, &o) != NULL;
}

static void claim_trigger(struct claim_finder *f, const struct sql_trigger *trigger, struct firing firing)
{
	if (firing.excludes_after) /* Claims would make every upsert wait for the tables of a validation. */
		list_named_tables(f, sql_trigger_when_and_body(trigger), &f->trigger_reads);
	else
		claim_named_tables(f, sql_trigger_when_and_body(trigger));
	if (f->committed == NULL)
		return;
	f->committed->has_unknown_reads |= claim_schema_lacks_tables(&f->schema, sql_trigger_when_and_body(trigger));
	if (firing.has_failed) { /* Constraints and triggers of other tables may have refused its writes. */
		f->committed->has_unknown_reads |= has_write(f, trigger->body);
		return;
	}
	note_virtual_writes(f, trigger);
	claim_unreported_writes(f, trigger, firing.inherits_ignore);
}

static void claim_triggers(struct claim_finder *f, const struct schema_object *target, struct firing firing)
{
	for (size_t i = f->schema.first_trigger; i < f->schema.count; i++) {
		struct sql_trigger trigger;

		if (f->schema.objects[i].id != target->id)
			continue;
		trigger = sql_trigger_read(f->schema.objects[i].sql);
		if ((firing.event == VERB_OTHER || trigger.event == firing.event) &&
		    !(firing.excludes_after && trigger.is_after))
			claim_trigger(f, &trigger, firing);
	}
}

void claim_unprobed_triggers(struct claim_finder *f, bool has_failed)
{
	const struct firing firing = {.has_failed = has_failed,
				      .inherits_ignore = f->has_or_ignore || f->has_nested_ignore};

	for (size_t i = 0; f->has_unprobed_triggers && i < f->schema.first_trigger; i++)
		if (f->schema.objects[i].fired_in == f->serial)
			claim_triggers(f, &f->schema.objects[i], firing);
}

void claim_early_triggers(struct claim_finder *f, const struct schema_object *target, enum sql_verb event,
			  bool inherits_ignore)
{
	claim_triggers(f, target,
		       (struct firing){.event = event, .excludes_after = true, .inherits_ignore = inherits_ignore});
}

/* The client's INSERT needs its early triggers only if it has left out a row, which claim_unwritten_rows() knows. */
void claim_silent_triggers(struct claim_finder *f, const struct probed_sql *write)
{
	const struct probe_query *q = f->query;
	const struct claim_table *t = q->target->table;
	const struct firing firing = {.has_failed = write->has_failed,
				      .inherits_ignore = q->has_or_ignore || write->inherits_ignore};

	for (size_t i = 0; t != NULL && i < t->trigger_count; i++)
		if (!t->triggers[i].is_after && (write->has_failed || t->triggers[i].raises_ignore))
			claim_trigger(f, &t->triggers[i], firing);
	if (q->target->type == OBJECT_VIEW)
		claim_triggers(f, q->target, firing);
	else if (f->committed != NULL && q->may_omit_rows && !write->has_failed &&
		 (write->row != NULL || q->verb != VERB_INSERT))
		claim_early_triggers(f, q->target, q->verb, firing.inherits_ignore);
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
