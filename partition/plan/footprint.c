/* footprint.c - see footprint.h. */
#include "partition/plan/footprint.h"

#include "common/sql/cursor.h"
#include "common/sql/statement_kind.h"
#include "partition/plan/temporaries.h"

static bool is_partitioned(const struct footprint *f)
{
	return f->table != NULL && f->table->kind == TABLE_PARTITIONED;
}

struct probe_slot footprint_value_at(const struct footprint *f, struct sql_lexer list, int position)
{
	struct sql_lexer item = {list.end, list.end};

	for (int i = 0; i <= position; i++)
		if (!sql_take_item(&list, &item))
			item.p = item.end;
	return probe_text_original(&f->text, item);
}

/* ---- the SELECTs that stand for a write */

static void put_clause(struct footprint *f, const char *before, struct sql_lexer clause, const char *after)
{
	if (clause_is_empty(clause))
		return;
	buf_puts(&f->select, before);
	write_form_quote_with(&f->select, &clause);
	buf_put(&f->select, clause.p, (size_t)(clause.end - clause.p));
	buf_puts(&f->select, after);
}

static void begin_select(struct footprint *f)
{
	buf_clear(&f->select);
	put_clause(f, "", f->form.with, " ");
	buf_puts(&f->select, "SELECT 0");
}

/* In a SELECT, a common table expression would hide a target of the same name. */
static const char *target_prefix(const struct footprint *f)
{
	if (f->writes_temporary)
		return "temp.";
	return f->table != NULL || f->form.schema != NULL ? "main." : "";
}

static void put_target(struct footprint *f, bool as_root, const struct sql_token *alias)
{
	const struct sql_token *name = &f->form.name;

	if (as_root && is_partitioned(f))
		probe_put_root(&f->select, f->table);
	else
		put_clause(f, target_prefix(f), (struct sql_lexer){name->start, name->end}, "");
	put_clause(f, " AS ", (struct sql_lexer){alias->start, alias->end}, "");
}

/* The columns become zeros, because their names may be ambiguous in a SELECT. */
static void put_assignments(struct footprint *f, struct sql_lexer list)
{
	struct sql_lexer value, columns, column;

	while (sql_take_item(&list, &value)) {
		columns = sql_take_assigned(&value);
		buf_puts(&f->select, ",(");
		for (int i = 0; sql_take_item(&columns, &column); i++)
			buf_puts(&f->select, i > 0 ? ",0" : "0");
		put_clause(f, ")=(", value, ")");
	}
}

static const struct probe_result *probe_write(struct footprint *f, bool as_root)
{
	const struct sql_outline *w = &f->form;

	begin_select(f);
	if (w->verb == VERB_INSERT || w->verb == VERB_CREATE_TABLE) {
		put_clause(f, ",* FROM (", w->source, ")");
		return probe_select(f->probe, &f->select);
	}
	put_assignments(f, w->source);
	buf_puts(&f->select, " FROM ");
	put_clause(f, "", w->from, ","); /* first, so that no outer join extends to the target */
	put_target(f, as_root, &w->alias);
	put_clause(f, " WHERE ", w->where, "");
	put_clause(f, " ", w->limit, "");
	return probe_select(f->probe, &f->select);
}

/* ---- refusals */

static enum query_code refuse_rowid(struct query_error *error)
{
	return query_error_set(error, QUERY_FORBIDDEN,
			       "the rowid of a partitioned table cannot be used unless it is a column, because each "
			       "partition numbers its own rows; use the primary key");
}

/* Whether a name in a list of the target's columns means the rowid. */
static bool is_rowid(const struct footprint *f, sqlite3 *db, const struct sql_token *name)
{
	char *column = f->text.names_rowid && sql_token_names_rowid(name) ? sql_token_name(name) : NULL;
	/* After an error the row check still guards the key. */
	bool found =
	    column != NULL &&
	    sql_query_int(db, NULL, "SELECT lower(%Q) NOT IN (SELECT lower(name) FROM pragma_table_xinfo(%Q, 'main'))",
			  column, f->table->name);

	sqlite3_free(column);
	return found;
}

/* `key = excluded.key` is harmless, because a row conflicts only with rows of its own key. */
static bool keeps_key(const struct footprint *f, struct sql_lexer value)
{
	return f->form.verb == VERB_INSERT && sql_take(&value, "excluded") && sql_take_mark(&value, '.') &&
	       sql_take_name(&value, f->table->key) && clause_is_empty(value);
}

/* group_rows.c refuses a change of the key when it happens. But a partition of release 0.8.0 cannot see the key if
 * virtual columns have shifted the key to the position of the id. */
static bool is_key_checked(const struct catalog_table *t, sqlite3 *db)
{
	return t->id_cid < 0 || t->key_cid <= t->id_cid ||
	       sql_query_int(db, NULL,
			     "SELECT count(*) <> %d FROM pragma_table_xinfo(%Q, 'main') WHERE hidden <> 2 AND cid < %d",
			     t->id_cid, t->name, t->key_cid);
}

static enum query_code check_assignments(const struct footprint *f, sqlite3 *db, struct sql_lexer list,
					 struct query_error *error)
{
	const struct catalog_table *t = f->table;
	struct sql_lexer value, columns, column;

	while (is_partitioned(f) && sql_take_item(&list, &value)) {
		for (columns = sql_take_assigned(&value); sql_take_item(&columns, &column);) {
			struct sql_token name = sql_token_take(&column);
			bool is_key = sql_token_is_named(&name, t->key), means_rowid = is_rowid(f, db, &name);

			if (means_rowid && t->id == NULL)
				return refuse_rowid(error);
			if (!f->is_trigger && (!is_key || is_key_checked(t, db)))
				continue;
			if (is_key ? !keeps_key(f, value)
				   : means_rowid || (t->id != NULL && sql_token_is_named(&name, t->id)))
				return query_error_set(
				    error, QUERY_FORBIDDEN,
				    "%s.%s cannot be changed, because it is the %s of a partitioned table; "
				    "DELETE the row and INSERT a new one",
				    t->name, is_key ? t->key : t->id,
				    is_key || t->id_cid == t->key_cid ? "key" : "generated id");
		}
	}
	return QUERY_OK;
}

/* Probes f->select, which has the expressions of RETURNING or ON CONFLICT. Such a clause runs where the row is. */
static enum query_code check_late_clause(struct footprint *f, sqlite3 *db, const char *clause,
					 struct query_error *error)
{
	const struct probe_result *r = probe_select(f->probe, &f->select);
	const char *select = (const char *)f->select.data;
	const ptrdiff_t with_len = f->form.with.end - f->form.with.p; /* Only other clauses may need the WITH. */
	bool reads_temporary = false;

	if (r == NULL)
		return query_error_set_memory(error);
	if (f->reads_temporary && f->table != NULL && catalog_has_others(f->catalog) &&
	    temporaries_find_read(db, (struct sql_lexer){select + with_len, select + f->select.len},
				  &reads_temporary) != SQLITE_OK)
		return query_error_set_memory(error);
	if (reads_temporary)
		return query_error_set(
		    error, QUERY_FORBIDDEN,
		    "a subquery of %s cannot read a temporary table here, because that exists only in "
		    "partition 1; use a separate SELECT",
		    clause);
	if (r->reads_rowid)
		return refuse_rowid(error);
	if (f->text.has_subquery && (r->reads_partitioned || (r->reads_ordinary && f->table != NULL)))
		return query_error_set(error, QUERY_FORBIDDEN,
				       "a subquery of %s cannot read %s table here, because its rows may be in another "
				       "partition; use a separate SELECT",
				       clause, r->reads_partitioned ? "a partitioned" : "an ordinary");
	return QUERY_OK;
}

/* The join lets a column without a table's name mean the target's, as in the statement. */
static enum query_code check_upserts(struct footprint *f, sqlite3 *db, bool probes, struct query_error *error)
{
	static const struct sql_token excluded = {SQL_TOKEN_WORD, "excluded", &"excluded"[8], NULL, NULL};
	struct sql_lexer l = f->form.upsert;

	for (sql_take_until(&l, STOP_AT(CLAUSE_SET)); sql_take(&l, "SET"); sql_take_until(&l, STOP_AT(CLAUSE_SET))) {
		struct sql_lexer list = sql_take_until(&l, STOP_AT_ANY_CLAUSE);

		if (check_assignments(f, db, list, error) != QUERY_OK)
			return error->code;
		if (!probes)
			continue;
		begin_select(f);
		put_assignments(f, list);
		put_clause(f, ",", sql_take_clause(&l, "WHERE", STOP_AT_ANY_CLAUSE), "");
		buf_puts(&f->select, " FROM ");
		put_target(f, true, &f->form.alias);
		buf_puts(&f->select, " NATURAL JOIN ");
		put_target(f, true, &excluded);
		if (check_late_clause(f, db, "ON CONFLICT", error) != QUERY_OK)
			return error->code;
	}
	return QUERY_OK;
}

static enum query_code check_write(struct footprint *f, sqlite3 *db, struct query_error *error)
{
	bool probes = f->text.has_subquery || f->text.names_rowid;
	struct sql_lexer columns = f->form.columns, column, returning = f->form.returning;

	while (f->text.names_rowid && is_partitioned(f) && f->table->id == NULL && sql_take_item(&columns, &column)) {
		struct sql_token name = sql_token_take(&column);

		if (is_rowid(f, db, &name))
			return refuse_rowid(error);
	}
	if ((f->form.verb == VERB_UPDATE && check_assignments(f, db, f->form.source, error) != QUERY_OK) ||
	    (!clause_is_empty(f->form.upsert) && check_upserts(f, db, probes, error) != QUERY_OK))
		return error->code;
	if (!probes || !sql_take(&returning, "RETURNING"))
		return QUERY_OK;
	begin_select(f);
	put_clause(f, ",", returning, " FROM ");
	put_target(f, true, &f->form.name);
	return check_late_clause(f, db, "RETURNING", error);
}

/* ---- a statement */

static enum query_code read_write(struct footprint *f, sqlite3 *db, struct query_error *error)
{
	static const struct probe_result nothing;
	bool inserts = f->form.verb == VERB_INSERT;

	if ((f->target = sql_token_name(&f->form.name)) == NULL)
		return query_error_set_memory(error);
	if (f->form.verb != VERB_CREATE_TABLE && !f->writes_temporary)
		f->table = catalog_find_table(f->catalog, f->target);
	if (check_write(f, db, error) != QUERY_OK)
		return error->code;
	if (inserts && is_partitioned(f)) {
		if ((f->scans = probe_insert(f->probe, &f->form, f->table)) == NULL)
			return query_error_set_memory(error);
		f->key_position = f->scans->key_position;
		f->id_position = f->scans->id_position;
	}
	f->scans = inserts && !f->text.has_subquery ? &nothing : probe_write(f, false);
	return QUERY_OK;
}

static bool make_text(struct footprint *f, enum probe_text_mode mode, const char *sql, size_t len, sqlite3_stmt *stmt)
{
	const struct buf *text = &f->text.text;

	probe_text_make(&f->text, mode, sql, len, stmt);
	f->is_write = !text->failed && text->len > 0 && sql_kind_of(sql, sql + len) != SQL_READ &&
		      sql_outline_write(&f->form, (const char *)text->data, text->len);
	return !text->failed;
}

static bool find_temporaries(struct footprint *f, sqlite3 *db, struct sql_lexer text)
{
	f->reads_temporary = f->writes_temporary = false;
	if (f->is_trigger) /* A stored trigger sees only stored tables. */
		return true;
	return temporaries_find_read(db, text, &f->reads_temporary) == SQLITE_OK &&
	       (!f->is_write || temporaries_find_target(db, &f->form, &f->writes_temporary) == SQLITE_OK);
}

enum query_code footprint_read(struct footprint *f, sqlite3 *db, enum probe_text_mode mode, const char *sql, size_t len,
			       sqlite3_stmt *stmt, struct query_error *error)
{
	sqlite3_free(f->target);
	f->target = NULL;
	f->table = NULL;
	f->is_trigger = mode == PROBE_TEXT_TRIGGER;
	if (!make_text(f, mode, sql, len, stmt) || !find_temporaries(f, db, (struct sql_lexer){sql, sql + len}))
		return query_error_set_memory(error);
	if (!f->is_write)
		f->scans = probe_select(f->probe, &f->text.text);
	else if (read_write(f, db, error) != QUERY_OK)
		return error->code;
	if (f->scans == NULL)
		return query_error_set_memory(error);
	return f->scans->reads_rowid ? refuse_rowid(error) : QUERY_OK;
}

bool footprint_follows_root(struct footprint *f, const char *sql, size_t len)
{
	if (!make_text(f, PROBE_TEXT_JOINS, sql, len, NULL))
		return false;
	f->scans = f->is_write ? probe_write(f, true) : probe_select(f->probe, &f->text.text);
	return f->scans != NULL && !f->scans->reads_ordinary && !f->scans->reads_all_keys && f->scans->pin_count == 0;
}

void footprint_fini(struct footprint *f)
{
	probe_text_fini(&f->text);
	buf_fini(&f->select);
	sqlite3_free(f->target);
	f->target = NULL;
}
