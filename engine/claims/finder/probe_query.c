/* probe_query.c - see finder_priv.h: makes a SELECT that reads all on which a statement's result depends. */
#include "engine/claims/finder/finder_priv.h"

#include <stdlib.h>

#include "common/base/array.h"
#include "common/sql/form.h"
#include "common/sql/literal.h"
#include "common/sql/module.h"
#include "common/sql/table_walk.h"
#include "engine/probe/parameters.h"
#include "engine/probe/probe_text.h"
#include "engine/query/functions/sql_functions.h"

#define SELECT_BYTES_MAX ((size_t)64 << 10)

static void put_token(struct buf *out, const char *before, const struct sql_token *t)
{
	sql_put_span(out, before, (struct sql_lexer){t->start, t->end});
}

bool probe_may_read_rows(struct sql_lexer l)
{
	for (struct sql_token token; !clause_is_empty(l) && sql_token_next(&l, &token);)
		if (sql_token_is_word(&token, "SELECT") || (sql_token_is_word(&token, "IN") && !sql_take_mark(&l, '(')))
			return true;
	return false;
}

/* ---- UPDATE and DELETE */

/* Whether an expression may raise an error for some operands. JSON's arrows do, and most functions. */
static bool may_raise(struct sql_lexer value)
{
	struct sql_token token;

	while (sql_token_next(&value, &token)) {
		struct sql_lexer ahead = value;

		if (sql_token_is_any(&token, "LIKE GLOB REGEXP MATCH") || sql_token_is_operator(&token, "-> ->>"))
			return true;
		if (sql_token_is_name(&token) && sql_take_mark(&ahead, '(') &&
		    !sql_token_is_any(&token, "CAST coalesce ifnull max min round NOT AND OR IN WHEN THEN ELSE"))
			return true;
	}
	return false;
}

/* Whether its operators may yield NULL or a fraction for some operands, and not for others. */
static bool may_change_type(struct sql_lexer value)
{
	struct sql_token token;

	while (sql_token_next(&value, &token))
		if (token.kind == SQL_TOKEN_MARK ? strchr("*/%", *token.start) != NULL
						 : sql_token_is_any(&token, "CASE NULL"))
			return true;
	return false;
}

static bool may_fail(const struct claim_table *t, uint64_t columns, struct sql_lexer value)
{
	return claim_table_columns_in(t, value) != 0 &&
	       (may_raise(value) || ((columns & t->rejecting) != 0 && may_change_type(value)));
}

/* `n = n + 1` reads nothing, because the replay orders such writes, and a later read of n claims n itself.
 * That does not hold if the old value can make the statement fail: through a constraint, or in the expression. */
static void put_assignment(struct buf *out, const struct sql_outline *o, const struct claim_table *t,
			   struct sql_lexer value)
{
	const struct sql_lexer assigned = sql_take_assigned(&value);
	const uint64_t columns = t != NULL ? claim_table_columns_in(t, assigned) : 0;

	if (t != NULL && (columns & t->constrained) != 0 && __builtin_popcountll(columns) == 1) {
		put_token(out, ",", &o->alias);
		sql_put_span(out, ".", assigned);
	}
	if (__builtin_popcountll(columns) == 1 && (claim_table_columns_in(t, value) & ~columns) == 0 &&
	    clause_is_empty(o->from) && !probe_may_read_rows(value) && !may_fail(t, columns, value))
		return;
	sql_put_span(out, ", (", value);
	if (__builtin_popcountll(columns) > 1) /* A row value is no result column. */
		sql_put_span(out, "IS", value);
	buf_puts(out, ")");
}

static void add_inserted(struct probe_query *q, int column)
{
	if (column >= 0 && ARRAY_RESERVE(q->inserted, q->inserted_capacity, q->inserted_count + 1))
		q->inserted[q->inserted_count++] = column;
	else
		q->is_coarse = true;
	q->listed |= column >= 0 ? COLUMN_BIT(column) : 0;
}

/* Lists the new values of an UPDATE like those of an INSERT, as far as constraints use them. */
static void put_updated_keys(struct buf *out, const struct sql_outline *o, const struct claim_table *t,
			     struct probe_query *q)
{
	uint64_t left = t->constrained & ~(t->generated | COLUMN_BIT(COLUMN_OTHERS) | COLUMN_BIT(COLUMN_ROWID));

	for (struct sql_lexer assignments = o->source, value; sql_take_item(&assignments, &value);) {
		const uint64_t columns = claim_table_columns_in(t, sql_take_assigned(&value));

		if ((columns & left) != 0 && __builtin_popcountll(columns) == 1) {
			add_inserted(q, __builtin_ctzll(columns));
			sql_put_span(out, "(", value);
			buf_puts(out, "), ");
		}
		left &= ~columns;
	}
	while (left != 0) {
		const int column = columns_take(&left);

		add_inserted(q, column);
		put_token(out, "", &o->alias);
		sql_put_name(out, ".", claim_column_name(t, column));
		buf_puts(out, ", ");
	}
}

/* The outcome of `SET position = position + 1` depends on the order of the rows, if that column is unique. */
static bool may_shift_keys(const struct sql_outline *o, const struct claim_table *t)
{
	uint64_t computed = 0;

	for (struct sql_lexer list = o->source, value; o->verb == VERB_UPDATE && sql_take_item(&list, &value);) {
		const uint64_t columns = claim_table_columns_in(t, sql_take_assigned(&value));

		computed |= claim_table_columns_in(t, value) != 0 ? columns : 0;
	}
	for (const struct table_index *x = t->indexes; x < t->indexes + t->index_count; x++)
		if (x->is_unique && (x->columns & computed) != 0)
			return true;
	return false;
}

static void put_change(struct buf *out, const struct sql_outline *o, const struct claim_table *t, bool lists_keys,
		       struct probe_query *q)
{
	struct sql_lexer assignments = o->source, returning = o->returning, assignment;

	q->has_local_condition = !probe_may_read_rows(o->where) && !sql_text_calls(o->where, CALLS_RANDOM);
	q->selects_targets = t != NULL && clause_is_empty(o->from) && clause_is_empty(o->limit) &&
			     (q->has_local_condition || !may_shift_keys(o, t));
	q->reads_other_rows |=
	    (o->verb == VERB_UPDATE && probe_may_read_rows(o->source)) || probe_may_read_rows(o->returning);
	sql_put_span(out, "", o->with);
	buf_puts(out, "SELECT ");
	if (lists_keys && t != NULL && o->verb == VERB_UPDATE)
		put_updated_keys(out, o, t, q);
	buf_puts(out, "1");
	if (q->may_skip_rows || t == NULL) {
		put_token(out, ",", &o->alias);
		buf_puts(out, ".*");
	}
	while (o->verb == VERB_UPDATE && sql_take_item(&assignments, &assignment))
		put_assignment(out, o, t, assignment);
	if (!clause_is_empty(returning) && sql_take(&returning, "RETURNING"))
		sql_put_span(out, ",", returning);
	sql_put_changed_rows(out, o, "main");
}

/* ---- INSERT */

/* The columns in an upsert's conflict targets. A clause without a target counts as all. */
static uint64_t conflict_target_of(const struct claim_table *t, struct sql_lexer upsert)
{
	uint64_t columns = 0;

	for (struct sql_token token; sql_token_next_outer(&upsert, &token);) {
		struct sql_lexer target;

		if (sql_token_is_word(&token, "ON") && sql_take_keyword(&upsert, "CONFLICT"))
			columns |= sql_take_inside(&upsert, &target) ? claim_table_columns_in(t, target) : ALL_COLUMNS;
	}
	return columns;
}

static void list_inserted(struct probe_query *q, const struct claim_table *t, struct sql_lexer names)
{
	struct sql_token name;

	for (size_t i = 0; clause_is_empty(names) && i < t->sql.count; i++)
		add_inserted(q, claim_table_column(t, t->sql.columns[i].cid));
	while (!clause_is_empty(names) && sql_token_next(&names, &name))
		if (!sql_token_is_mark(&name, ','))
			add_inserted(q, claim_table_find_column(t, &name));
}

static size_t count_rows(struct sql_lexer source)
{
	size_t count = clause_is_empty(source); /* DEFAULT VALUES */

	for (struct sql_lexer row; !clause_is_empty(source) && sql_take_row(&source, &row);)
		count++;
	return clause_is_empty(source) ? count : SIZE_MAX;
}

static void put_source(struct buf *out, const struct sql_outline *o)
{
	sql_put_span(out, "", o->with);
	sql_put_span(out, "SELECT * FROM (", o->source);
	buf_puts(out, ")");
}

static void put_insert(struct buf *out, const struct sql_outline *o, const struct claim_table *t, struct probe_query *q)
{
	const bool is_upsert = !clause_is_empty(o->upsert);

	q->omits_reads = probe_may_read_rows(o->upsert) || probe_may_read_rows(o->returning);
	q->updates_existing = is_upsert && sql_has_token(o->upsert.p, o->upsert.end, "UPDATE");
	q->may_skip_update =
	    q->updates_existing && (q->may_skip_rows || sql_has_token(o->upsert.p, o->upsert.end, "WHERE"));
	if (t != NULL && is_upsert)
		q->conflict_target = conflict_target_of(t, o->upsert);
	if (t != NULL && (q->may_skip_rows || is_upsert))
		list_inserted(q, t, o->columns);
	q->is_coarse |= clause_is_empty(o->source) && q->inserted_count > 0; /* DEFAULT VALUES */
	if (q->inserted_count > 0)
		q->row_count = count_rows(o->source);
	if (!clause_is_empty(o->source) && (q->inserted_count > 0 || probe_may_read_rows(o->source)))
		put_source(out, o);
}

/* ---- any statement */

/* Whether a constraint of the table has this conflict clause. */
static bool table_has_clause(const struct schema_object *table, const char *words)
{
	return sql_has_phrase(table->sql, table->sql + strlen(table->sql), words);
}

bool write_ignores_conflicts(const struct schema_object *target, const struct sql_outline *o)
{
	return o->conflict == WRITE_OR_IGNORE || table_has_clause(target, "CONFLICT IGNORE");
}

bool write_may_skip_duplicates(const struct schema_object *target, const struct sql_outline *o)
{
	return o->verb == VERB_INSERT &&
	       (write_ignores_conflicts(target, o) ||
		(!clause_is_empty(o->upsert) && sql_has_token(o->upsert.p, o->upsert.end, "NOTHING WHERE")));
}

/* A table with the option `content` checks no key. */
bool virtual_write_may_skip(const struct schema_object *table, const struct sql_outline *o, bool inherits_ignore)
{
	return (inherits_ignore || o->conflict == WRITE_OR_IGNORE) && !sql_module_of(table->sql).has_content_option;
}

/* Whether it is a trigger's INSERT INTO t(rowid, …) VALUES (NEW.rowid, …), whose NEW.rowid has become a parameter. */
static bool copies_rowid(const struct probe_query *q, const struct fired_row *row, const struct sql_outline *o)
{
	struct sql_lexer source = o->source, values;
	struct sql_token t;

	return row != NULL && row->table->rowid >= 0 && sql_comes_next(o->columns, "rowid") &&
	       sql_take_row(&source, &values) && clause_is_empty(source) && sql_token_next(&values, &t) &&
	       t.kind == SQL_TOKEN_VARIABLE && sql_take_mark(&values, ',') &&
	       q->row_parameters[parameters_index(&t, NULL, &(int){0}) - 1].column == row->table->rowid;
}

/* No hash covers a virtual table, so a replay may store other values there. Only a client sees a rowid or a count. */
static void describe_virtual_write(const struct claim_finder *f, const struct probed_sql *sql,
				   const struct sql_outline *o)
{
	struct probe_query *q = f->query;
	const bool reads_rows =
	    !clause_is_empty(o->from) || probe_may_read_rows(o->source) || probe_may_read_rows(o->where);
	const bool gives_rowid = !reads_rows && sql_has_token(o->columns.p, o->columns.end, "rowid docid");

	q->is_coarse = sql->row == NULL && (sql->is_committed_failure || !gives_rowid);
	if (f->committed == NULL)
		return;
	q->may_skip_rows = virtual_write_may_skip(q->target, o, sql->inherits_ignore);
	q->omits_reads = reads_rows;
	q->provisional = !q->may_skip_rows && gives_rowid && copies_rowid(q, sql->row, o) ? 0 : ALL_COLUMNS;
}

static void put_write(struct buf *out, struct claim_finder *f, const struct probed_sql *sql,
		      const struct sql_outline *o)
{
	struct probe_query *q = f->query;
	const struct claim_table *t;

	q->verb = o->verb;
	q->has_or_ignore = o->conflict == WRITE_OR_IGNORE;
	if ((q->target = claim_schema_find_token(&f->schema, &o->name)) == NULL) {
		q->provisional = ALL_COLUMNS;
		return;
	}
	if (q->target->type == OBJECT_VIRTUAL) {
		describe_virtual_write(f, sql, o);
		return;
	}
	t = claim_table_get(&f->schema, q->target, f->source->db);
	q->may_skip_rows = write_ignores_conflicts(q->target, o) || sql->inherits_ignore;
	q->may_skip_duplicates = t != NULL && (write_may_skip_duplicates(q->target, o) ||
					       (o->verb == VERB_INSERT && (sql->inherits_ignore || sql->has_failed)));
	q->inherits_ignore = sql->inherits_ignore && !write_may_skip_duplicates(q->target, o);
	q->may_replace = table_has_clause(q->target, "CONFLICT REPLACE");
	for (size_t i = 0; t != NULL && i < t->trigger_count; i++)
		q->may_skip_rows |= t->triggers[i].raises_ignore && t->triggers[i].event == o->verb;
	q->reads_other_rows = q->may_skip_rows;
	q->ends_at_error = sql->is_committed_failure && o->verb == VERB_INSERT && !q->may_skip_rows && !o->selects &&
			   clause_is_empty(o->upsert);
	q->may_skip_rows |= sql->has_failed;
	q->may_omit_rows = t != NULL && (q->may_skip_rows || !clause_is_empty(o->upsert));
	if (o->verb == VERB_INSERT)
		put_insert(out, o, t, q);
	else
		put_change(out, o, t, sql->is_committed_failure, q);
	q->assigned = t != NULL ? claim_table_assigned(t, o) : 0;
	if (sql->has_failed ||
	    (o->verb == VERB_UPDATE && (write_ignores_conflicts(q->target, o) || sql->inherits_ignore)))
		q->skipped_columns = q->assigned;
	q->shows_order = o->verb == VERB_INSERT || !clause_is_empty(o->returning);
}

static void put_trigger_text(struct buf *out, struct probe_query *q, const struct probed_sql *sql)
{
	struct probe_text t = {0};

	probe_text_make(&t, PROBE_TEXT_ROW, sql->text.p, (size_t)(sql->text.end - sql->text.p), NULL);
	sql_put_span(out, sql->is_condition ? "SELECT" : "", sql_span(&t.text));
	q->row_parameters = calloc(t.slot_count + 1, sizeof(*q->row_parameters));
	out->failed |= t.text.failed || q->row_parameters == NULL;
	for (size_t i = 0; i < t.slot_count && !out->failed; i++) {
		struct sql_token row;
		const struct sql_token name = sql_take_qualified(&t.slots[i].text, &row);

		q->row_parameters[i] = (struct row_parameter){sql_token_is_named(&row, "NEW"),
							      claim_table_find_column(sql->row->table, &name)};
	}
	probe_text_fini(&t);
}

/* Parameters get numbers, because parts of the text are dropped or moved. */
static void put_numbered(struct buf *out, const struct claim_finder *f, const struct probed_sql *sql)
{
	const char *start = sql_skip_blank(sql->text.p, sql->text.end);

	if (sql->row != NULL) {
		put_trigger_text(out, f->query, sql);
		return;
	}
	parameters_number(out, f->prepared->stmt, start, (size_t)(sql->text.end - start));
	out->len -= !out->failed; /* the NUL */
}

static bool has_one_scan(const struct claim_finder *f, struct sql_lexer select)
{
	struct table_walk walk = {.lexer = select};
	const struct schema_object *table = NULL;
	struct sql_token name;
	size_t count = 0;

	for (; count < 2 && table_walk_next(&walk, USE_READ, &name); count++)
		table = claim_schema_find_token(&f->schema, &name);
	table_walk_end(&walk);
	return count == 1 && table != NULL && table->type == OBJECT_TABLE &&
	       !sql_has_token(select.p, select.end, "WITH UNION VALUES");
}

static bool is_lone_column(struct sql_lexer l)
{
	struct sql_token table;
	const struct sql_token column = sql_take_qualified(&l, &table), next = sql_token_take(&l);

	return sql_token_is_name(&column) && (next.kind == SQL_TOKEN_END || sql_token_is_mark(&next, ')') ||
					      sql_token_is_any(&next, "AND OR GROUP ORDER LIMIT"));
}

/* SQLite passes only comparisons to a virtual table, so the condition `NOT done` becomes `0 = done`. */
static void compare_negations(struct buf *select)
{
	struct sql_lexer l = sql_span(select);
	struct sql_token token;
	bool begins_term = false;

	while (sql_token_next(&l, &token)) {
		if (begins_term && sql_token_is_word(&token, "NOT") && is_lone_column(l))
			memcpy(select->data + (token.start - sql_span(select).p), "0 =", strlen("NOT"));
		begins_term = sql_token_is_any(&token, "WHERE AND") || sql_token_is_mark(&token, '(');
	}
}

static bool prepare(struct claim_finder *f, struct sql_lexer select, const struct fired_row *row)
{
	struct probe_query *q = f->query;
	struct probe_text plain = {0};
	int rc = SQLITE_NOMEM;

	q->has_one_scan = q->inserted_count == 0 && has_one_scan(f, select);
	q->has_limit = sql_has_token(select.p, select.end, "LIMIT");
	q->has_order = sql_has_token(select.p, select.end, "ORDER");
	q->names_collation = comparisons_name_collation(select, &f->schema);
	q->may_stop = q->has_limit || !q->has_one_scan || sql_has_token(select.p, select.end, "min max");
	q->draws_numbers = q->inserted_count > 0 && sql_text_calls(select, CALLS_RANDOM) &&
			   sql_has_token(select.p, select.end, "random rand");
	probe_text_make(&plain, PROBE_TEXT_VIEW, select.p, (size_t)(select.end - select.p), NULL);
	if (f->committed == NULL) /* The two conditions differ for a text, which only a replay would notice. */
		compare_negations(&plain.text);
	parameters_finish(&plain.text);
	guard_set_preparing(true);
	if (!q->has_one_scan && f->source->remote == NULL && sql_has_token(select.p, select.end, "FROM"))
		real_plan_read(f, select, row);
	if (!plain.text.failed)
		rc = sql_open_cached(f->probe, &q->select, (const char *)plain.text.data).rc;
	guard_set_preparing(false);
	probe_text_fini(&plain);
	return rc == SQLITE_OK;
}

static bool checks_foreign_keys(struct sql_lexer text)
{
	return sql_has_token(text.p, text.end, "foreign_key_check pragma_foreign_key_check");
}

static bool names_rowid(const struct claim_finder *f, struct sql_lexer text)
{
	struct sql_lexer l = text;

	for (struct sql_token token; sql_token_next(&l, &token);)
		if (sql_token_names_rowid(&token))
			return true;
	return claim_schema_views_have(&f->schema, text, "rowid _rowid_ oid");
}

bool statement_has_claims(const struct query_statement *s, enum sql_kind kind)
{
	if (kind == SQL_PRAGMA)
		return checks_foreign_keys((struct sql_lexer){s->sql, s->sql + s->sql_len});
	return sql_is_read_or_dml(kind);
}

struct probe_query *probe_query_create(struct claim_finder *f, const struct probed_sql *sql)
{
	struct probe_query *q = f->query = calloc(1, sizeof(*q));
	struct buf numbered = {0}, select = {0};
	struct sql_outline outline;

	if (q == NULL)
		return NULL;
	q->form = sql_form_hash(sql->text.p, (size_t)(sql->text.end - sql->text.p), 0);
	q->checks_foreign_keys = checks_foreign_keys(sql->text);
	put_numbered(&numbered, f, sql);
	if (sql_outline_write(&outline, sql_span(&numbered).p, numbered.len)) {
		put_write(&select, f, sql, &outline);
	} else if (sql_kind_of(sql->text.p, sql->text.end) != SQL_PRAGMA) {
		q->is_select = q->shows_order = sql->row == NULL;
		sql_put_span(&select, "", sql_span(&numbered));
	}
	q->is_coarse |= numbered.failed || select.failed || select.len > SELECT_BYTES_MAX;
	q->lacks_tables = f->committed != NULL && claim_schema_lacks_tables(&f->schema, sql->text);
	q->names_rowid = select.len > 0 && names_rowid(f, sql_span(&select));
	if (!q->is_coarse && select.len > 0)
		q->is_coarse = !prepare(f, sql_span(&select), sql->row);
	buf_fini(&numbered);
	buf_fini(&select);
	return q;
}

void probe_query_free(void *query)
{
	struct probe_query *q = query;

	sqlite3_finalize(q->select); /* repeats an old step's error */
	free(q->plans);
	free(q->cursors);
	free(q->inserted);
	free(q->row_parameters);
	free(q);
}
