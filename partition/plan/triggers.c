/*
 * triggers.c - planner_check_triggers() of plan.h.
 *
 * A trigger runs in the partition of its row, under the lock of that row's key. So each of its scans of a partitioned
 * table must be pinned to NEW's or OLD's key, or follow such a scan, and each row that it inserts must have that key.
 */
#include "common/sql/trigger.h"
#include "engine/query/ddl/schema_edit.h"
#include "engine/query/partition_rules/group.h"
#include "partition/plan/planner.h"

struct proof {
	struct footprint f;
	struct query_conn *c;
	const char *name;                  /* of the trigger */
	const struct catalog_table *table; /* that it belongs to */
	struct query_error *error;
};

static enum query_code refuse(const struct proof *p, const char *why)
{
	group_note_refusal(p->c, p->table->name, NULL);
	return query_error_set(
	    p->error, QUERY_FORBIDDEN,
	    "trigger \"%.60s\" must stay on its row's partition key, but %s; use NEW.%.60s or OLD.%.60s "
	    "as the key of each partitioned table in it, with the same type",
	    p->name, why, p->table->key, p->table->key);
}

/* Takes NEW.column or OLD.column. */
static bool take_row_column(struct sql_lexer *l, struct sql_token *column)
{
	if (!(sql_take(l, "NEW") || sql_take(l, "OLD")) || !sql_take_mark(l, '.'))
		return false;
	*column = sql_token_take(l);
	return true;
}

static bool is_own_key(const struct proof *p, struct probe_slot slot, enum sql_affinity affinity)
{
	struct sql_token column;

	return affinity == p->table->affinity && take_row_column(&slot.text, &column) &&
	       sql_token_is_named(&column, p->table->key) && clause_is_empty(slot.text);
}

/* Whether a name means the rowid of the trigger's table. A declared column may be called "oid". */
static bool is_rowid(const struct proof *p, const struct sql_token *name)
{
	if (p->table->id != NULL && sql_token_is_named(name, p->table->id))
		return true;
	return sql_token_names_rowid(name) &&
	       !schema_has(
		   p->c, p->error,
		   "SELECT 1 FROM pragma_table_xinfo(%Q, 'main') WHERE name = trim(%.*Q, '\"''`[]') COLLATE NOCASE",
		   p->table->name, (int)(name->end - name->start), name->start);
}

/* Takes [table.]rowid, or with of_row NEW.rowid or OLD.rowid. */
static bool take_rowid(const struct proof *p, struct sql_lexer *l, bool of_row)
{
	struct sql_token table, column;

	if (of_row)
		return take_row_column(l, &column) && is_rowid(p, &column);
	column = sql_take_qualified(l, &table);
	return (table.kind == SQL_TOKEN_END || sql_token_is_named(&table, p->table->name)) && is_rowid(p, &column);
}

/* An UPDATE or DELETE of the trigger's table whose WHERE begins with `rowid = NEW.rowid` stays on its row. Sets *term
 * to that comparison. */
static bool find_own_row(const struct proof *p, const char *sql, const char *end, struct sql_lexer *term)
{
	struct sql_outline form;
	struct sql_lexer l;
	bool is_reversed;

	if (!sql_outline_write(&form, sql, (size_t)(end - sql)) || !clause_is_empty(form.from) ||
	    !sql_token_is_named(&form.name, p->table->name))
		return false;
	l = form.where;
	is_reversed = sql_comes_next(l, "NEW") || sql_comes_next(l, "OLD");
	if (!take_rowid(p, &l, is_reversed) || !sql_take_mark(&l, '=') || !take_rowid(p, &l, !is_reversed))
		return false;
	*term = (struct sql_lexer){form.where.p, l.p};
	return clause_is_empty(l) || sql_take(&l, "AND");
}

/* A table or alias named NEW or OLD would give NEW.x another meaning. An INSERT that scans nothing is safe, and so are
 * the names of its columns, and those that SET assigns. */
static bool may_hide_row(const struct footprint *f)
{
	struct sql_lexer l = {(const char *)f->text.text.data, (const char *)f->text.text.data + f->text.text.len};
	struct sql_token t;

	if (f->is_write && f->form.verb == VERB_INSERT)
		l = f->text.has_subquery ? f->form.source : (struct sql_lexer){l.p, l.p};
	while (sql_token_next(&l, &t))
		if (sql_token_is_name(&t) && (sql_token_is_named(&t, "NEW") || sql_token_is_named(&t, "OLD")) &&
		    !sql_take_mark(&l, '='))
			return true;
	return false;
}

/* The values of an INSERT's SELECT, unless it is compound or has a star. */
static bool find_selected(struct sql_lexer source, struct sql_lexer *list)
{
	struct sql_lexer item;

	if (!sql_take(&source, "SELECT"))
		return false;
	sql_take_keyword(&source, "DISTINCT");
	*list = sql_take_until(&source, STOP_AT_ANY_CLAUSE);
	sql_take_until(&source, STOP_AT(CLAUSE_COMPOUND));
	if (!clause_is_empty(source))
		return false;
	for (source = *list; sql_take_item(&source, &item);)
		if (item.end[-1] == '*')
			return false;
	return true;
}

static bool inserts_own_key(const struct proof *p)
{
	const struct footprint *f = &p->f;
	struct sql_lexer source = f->form.source, row;

	if (f->key_position < 0)
		return false;
	if (find_selected(source, &row))
		return is_own_key(p, footprint_value_at(f, row, f->key_position), f->table->affinity);
	while (sql_take_row(&source, &row))
		if (!is_own_key(p, footprint_value_at(f, row, f->key_position), f->table->affinity))
			return false;
	return clause_is_empty(source);
}

static enum query_code check_footprint(struct proof *p)
{
	const struct footprint *f = &p->f;
	bool stays = !f->scans->reads_all_keys;
	struct sql_token column;

	for (const struct probe_pin *pin = f->scans->pins; stays && pin < f->scans->pins + f->scans->pin_count; pin++)
		stays = !pin->names_index && is_own_key(p, f->text.slots[pin->slot], pin->affinity);
	if (!stays)
		return refuse(p, "it may read or change rows with other keys");
	for (size_t i = 0; p->table->id == NULL && i < f->text.slot_count; i++)
		if (take_row_column(&(struct sql_lexer){f->text.slots[i].text.p, f->text.slots[i].text.end}, &column) &&
		    is_rowid(p, &column))
			return refuse(p, "it uses the rowid, which changes when the row moves");
	if (f->table != NULL && f->table->kind == TABLE_PARTITIONED && f->form.verb == VERB_INSERT) {
		if (!inserts_own_key(p))
			return refuse(p, "it may insert rows with other keys");
		if (f->table->id != NULL && f->table->id_cid != f->table->key_cid) {
			group_note_refusal(p->c, f->table->name, NULL);
			return query_error_set(
			    p->error, QUERY_FORBIDDEN,
			    "trigger \"%.60s\" cannot generate a unique \"%.60s\" for the partitioned "
			    "table \"%.60s\"; give that table a PRIMARY KEY that contains its key",
			    p->name, f->table->id, f->table->name);
		}
	}
	return may_hide_row(f) ? refuse(p, "it has a table or column named NEW or OLD") : p->error->code;
}

/* Checks the text from sql to end, with `before` in front of it. */
static void check_statement(struct proof *p, const char *before, const char *sql, const char *end)
{
	struct sql_lexer own;
	char *text = find_own_row(p, sql, end, &own)
			 ? sqlite3_mprintf("%.*s \"%w\" = NEW.\"%w\" %.*s", (int)(own.p - sql), sql, p->table->key,
					   p->table->key, (int)(end - own.end), own.end)
			 : sqlite3_mprintf("%s %.*s", before, (int)(end - sql), sql);

	if (text == NULL)
		query_error_set(p->error, QUERY_INTERNAL, "out of memory");
	else if (footprint_read(&p->f, p->c->db, PROBE_TEXT_TRIGGER, text, strlen(text), NULL, p->error) == QUERY_OK)
		check_footprint(p);
	sqlite3_free(text);
}

static void check_trigger(struct proof *p, const char *sql)
{
	struct sql_trigger trigger = sql_trigger_read(sql);
	struct sql_lexer statement;

	if (!clause_is_empty(trigger.when))
		check_statement(p, "SELECT", trigger.when.p, trigger.when.end);
	while (p->error->code == QUERY_OK && sql_trigger_take_statement(&trigger.body, &statement))
		check_statement(p, "", statement.p, statement.end);
}

enum query_code planner_check_triggers(struct query_conn *c, const struct catalog *catalog, const char *name,
				       struct query_error *error)
{
	static const char triggers[] = "SELECT s.name, t.name, sql FROM main.sqlite_schema s JOIN _grizzly_tables t "
				       "ON t.name = tbl_name WHERE type = 'trigger' AND kind = 'partitioned'";
	struct proof p = {.f.catalog = catalog, .c = c, .error = error};
	struct sql_cursor q = sql_open(c->db, "%s", triggers);

	error->code = QUERY_OK;
	/* A replaced collation is ignored here, because a trigger on such a key would otherwise block all DDL. */
	sql_check(&q, probe_create(&p.f.probe, c->db, NULL, catalog));
	while (error->code == QUERY_OK && sql_next(&q)) {
		const char *sql = sql_text(&q, 2);

		p.name = sql_text(&q, 0);
		if ((p.table = catalog_find_table(catalog, sql_text(&q, 1))) != NULL && q.rc == SQLITE_OK &&
		    (name == NULL || strcmp(name, p.name) == 0))
			check_trigger(&p, sql);
	}
	if (sql_close(&q) != SQLITE_OK)
		conn_error(c, q.rc, error);
	probe_free(p.f.probe);
	footprint_fini(&p.f);
	return error->code;
}
