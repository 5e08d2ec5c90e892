/*
 * rewrite_triggers.c - see rewrite_priv.h: whether the router may compute the values of a write.
 *
 * An UPDATE without FROM computes a row's values when it reaches that row. The router computes them all beforehand, so
 * it misses what triggers do to later rows. And a value that it sends loses its JSON subtype.
 */
#include "partition/write/rewrite_priv.h"

#include "common/base/words.h"
#include "common/sql/json_tables.h"
#include "common/sql/literal.h"
#include "common/sql/plain/plain.h"
#include "common/sql/table_walk.h"
#include "common/sql/trigger.h"
#include "engine/probe/parameters.h"
#include "partition/plan/bytecode.h"
#include "partition/plan/planner.h"

#define DEFINITIONS_SQL                                                                                                \
	"SELECT sql FROM main.sqlite_schema WHERE tbl_name = %Q COLLATE NOCASE AND "                                   \
	"(type = 'table' OR type = 'trigger' AND %d)"

struct feedback {
	struct rewrite *r;
	bool has_cascade, reaches_others; /* the second: a statement may change rows other than its trigger's */
	bool has_program;                 /* a trigger or a cascade runs */
	bool changes_input;               /* one may change a column that SET reads */
};

static bool set_names(const struct rewrite *r, const char *column)
{
	struct sql_lexer list = r->form.source, value;
	struct sql_token t;

	while (sql_take_item(&list, &value))
		for (sql_take_assigned(&value); sql_token_next(&value, &t);)
			if (sql_token_is_name(&t) && sql_token_is_named(&t, column))
				return true;
	return false;
}

/* Whether WITH and SET read only tables, and not the target. */
static bool reads_only_others(const struct rewrite *r)
{
	const struct sql_outline *f = &r->form;
	struct table_walk names = {.lexer = {clause_is_empty(f->with) ? f->head.p : f->with.p, f->source.end}};
	bool holds = true;

	for (const char *name; holds && table_walk_next_name(&names, USE_READ, &name);)
		holds = sqlite3_stricmp(name, r->name) != 0 && sql_table_exists(r->conn->db, "main", name);
	return table_walk_end(&names) && holds;
}

/* Appends the target, and a WHERE that computes all values of SET. */
static void put_search_of_values(struct buf *sql, const char *before, const struct sql_outline *f)
{
	buf_printf(sql, "%s main.%.*s WHERE 1", before, (int)(f->head.end - f->name.start), f->name.start);
	for (struct sql_lexer list = f->source, value; sql_take_item(&list, &value);) {
		sql_take_assigned(&value);
		buf_printf(sql, " AND (%.*s) IS (%.*s)", (int)(value.end - value.p), value.p,
			   (int)(value.end - value.p), value.p);
	}
}

/* Whether the name always belongs to the table of a subquery. Otherwise a second table with the target's alias and that
 * column makes it ambiguous, unless it has a schema. */
static bool is_of_subqueries(const struct rewrite *r, const char *column)
{
	const struct sql_outline *f = &r->form;
	struct sql_cursor q;
	struct buf sql = {0};
	bool compiles;

	buf_put(&sql, f->with.p, (size_t)(f->with.end - f->with.p));
	sql_put_name(&sql, " SELECT 1 FROM (SELECT 1 AS ", column);
	buf_printf(&sql, ") AS %.*s", (int)(f->alias.end - f->alias.start), f->alias.start);
	put_search_of_values(&sql, ",", f);
	q = sql_open(r->conn->db, "%.*s", sql.failed ? 0 : (int)sql.len, sql.data);
	compiles = sql_close(&q) == SQLITE_OK && !sql.failed;
	buf_fini(&sql);
	return compiles && !set_names(r, "main");
}

static bool set_reads(const struct rewrite *r, const char *column)
{
	return set_names(r, column) && !(reads_only_others(r) && is_of_subqueries(r, column));
}

static bool assigns(struct sql_lexer text, const char *column)
{
	struct sql_lexer list, value;

	for (sql_take_until(&text, STOP_AT(CLAUSE_SET)); sql_take(&text, "SET");
	     sql_take_until(&text, STOP_AT(CLAUSE_SET)))
		for (list = sql_take_until(&text, STOP_AT_ANY_CLAUSE); sql_take_item(&list, &value);)
			if (sql_list_position(sql_take_assigned(&value), column) >= 0)
				return true;
	return false;
}

static bool take_column(struct sql_lexer *l, const char *column, bool *is_of_row)
{
	struct sql_token table, name = sql_take_qualified(l, &table);

	*is_of_row = sql_token_is_named(&table, "NEW") || sql_token_is_named(&table, "OLD");
	return sql_token_is_named(&name, column);
}

/* Whether the condition requires `column = NEW.column`, or the same with OLD. */
static bool pins(struct sql_lexer where, const char *column)
{
	bool begins_term = true, found = false, left, right;
	struct sql_token t;

	for (struct sql_lexer term = where; sql_token_next_outer(&where, &t); term = where) {
		if (sql_token_is_any(&t, "OR BETWEEN CASE"))
			return false;
		found |= begins_term && take_column(&term, column, &left) && sql_take_mark(&term, '=') &&
			 take_column(&term, column, &right) && left != right &&
			 (clause_is_empty(term) || sql_comes_next(term, "AND"));
		begins_term = sql_token_is_word(&t, "AND");
	}
	return found;
}

/* The statement of a trigger writes the UPDATE's table. */
static int note_write(struct feedback *f, const struct sql_outline *write, bool is_own_trigger)
{
	const struct sql_lexer text = {write->head.p, write->limit.end};
	struct sql_cursor q;
	bool has_key = false, pins_key = true;

	if (write->verb == VERB_DELETE ||
	    (write->verb == VERB_INSERT && write->conflict != WRITE_OR_REPLACE && clause_is_empty(write->upsert)))
		return SQLITE_OK;
	q = sql_open(f->r->conn->db, "SELECT name, pk, hidden FROM pragma_table_xinfo(%Q, 'main')", f->r->name);
	while (sql_next(&q)) {
		const char *column = sql_text(&q, 0);
		const bool is_key = sql_int(&q, 1) > 0, is_generated = sql_int(&q, 2) != 0;

		has_key |= is_key;
		pins_key &= !is_key || pins(write->where, column);
		f->changes_input |= set_reads(f->r, column) &&
				    (is_generated || assigns(text, column) ||
				     (write->verb == VERB_INSERT && write->conflict == WRITE_OR_REPLACE && !is_key));
	}
	f->reaches_others |=
	    !is_own_trigger || !((has_key && pins_key) || pins(write->where, "rowid") || pins(write->where, "_rowid_"));
	return sql_close(&q);
}

static int visit(void *arg, const struct bytecode *b)
{
	struct feedback *f = arg;
	struct sql_lexer body, statement;
	struct sql_outline write;
	struct sql_cursor q;

	if (b->address != 0 || b->trigger == NULL)
		return SQLITE_OK;
	f->has_program = true;
	f->has_cascade |= b->trigger[0] == '\0';
	q = sql_open(
	    f->r->conn->db,
	    "SELECT sql, tbl_name = %Q COLLATE NOCASE FROM main.sqlite_schema WHERE type = 'trigger' AND name = %Q",
	    f->r->name, b->trigger);
	if (sql_next(&q))
		for (body = sql_trigger_read(sql_text(&q, 0)).body; sql_trigger_take_statement(&body, &statement);)
			if (sql_outline_write(&write, statement.p, (size_t)(statement.end - statement.p)) &&
			    sql_token_is_named(&write.name, f->r->name))
				sql_check(&q, note_write(f, &write, sql_int(&q, 1)));
	return sql_close(&q);
}

static bool note_cascades(struct feedback *f)
{
	struct query_conn *c = f->r->conn;
	struct sql_cursor q = conn_open_cursor(
	    c,
	    "SELECT \"from\" FROM pragma_foreign_key_list(%Q, 'main') WHERE \"table\" = %Q COLLATE NOCASE "
	    "AND on_update NOT IN ('NO ACTION', 'RESTRICT')",
	    f->r->name, f->r->name);

	while (sql_next(&q)) {
		f->reaches_others = true;
		f->changes_input |= set_reads(f->r, sql_text(&q, 0));
	}
	return conn_close_cursor(c, &q, f->r->error) == QUERY_OK;
}

/* Whether the partition of each row has all that SET reads. The probe gets the UPDATE without its condition. */
static bool find_local_set(struct rewrite *r, bool *is_local)
{
	struct footprint f = {.catalog = r->catalog};
	const char *sql = (const char *)r->numbered.data;
	const size_t len = (size_t)(r->form.source.end - sql);
	bool ok = planner_need_probe(r->reader->planner, r->error) == QUERY_OK;

	f.probe = r->reader->planner->footprint.probe;
	ok = ok && footprint_read(&f, r->conn->db, PROBE_TEXT_JOINS, sql, len, NULL, r->error) == QUERY_OK;
	if (ok && rewrite_is_partitioned(r))
		*is_local = footprint_follows_root(&f, sql, len);
	else if (ok)
		*is_local = !f.scans->reads_partitioned && !f.scans->reads_sequence &&
			    (rewrite_is_ordinary(r) || !(f.scans->reads_ordinary || f.reads_temporary));
	footprint_fini(&f);
	return ok;
}

static bool is_written(const struct rewrite *r, const char *name)
{
	if (r->form.verb == VERB_UPDATE)
		return assigns((struct sql_lexer){r->form.head.end, r->form.source.end}, name);
	return sqlite3_table_column_metadata(r->conn->db, "main", r->name, name, NULL, NULL, NULL, NULL, NULL) !=
	       SQLITE_ERROR;
}

/* Whether the text passes a written column to one of SUBTYPE_READERS, without json() around it. */
static bool nests_column(const struct rewrite *r, struct sql_lexer l)
{
	const char *reader_end = l.p;
	bool found = false;

	for (struct sql_token t; !found && sql_token_next(&l, &t);) {
		struct sql_lexer call = l;
		const bool may_be_column = t.start < reader_end && sql_token_is_name(&t) && *t.start != '\'';
		char *name = may_be_column ? sql_token_name(&t) : NULL;

		if (sql_token_is_any(&t, "json jsonb json_extract jsonb_extract"))
			sql_take_parentheses(&l);
		else if (t.start >= reader_end && sql_token_is_any(&t, SUBTYPE_READERS) && sql_take_parentheses(&call))
			reader_end = call.p;
		found = may_be_column && (name == NULL || is_written(r, name));
		sqlite3_free(name);
	}
	return found;
}

/* SQLite keeps the subtype for generated columns. For triggers and RETURNING, it first copies the rows of a SELECT. */
static bool find_nesting(struct rewrite *r, bool *nests)
{
	const bool is_copied = r->form.verb == VERB_INSERT && !sql_inserts_one_row(r->form.source);
	char *sql = sqlite3_mprintf(DEFINITIONS_SQL, r->name, !is_copied);
	struct buf texts = {0};
	const bool ok = rewrite_check(
	    r, sql != NULL ? read_cache_put_rows(r->reader->planner->reads, r->conn->db, sql, &texts) : SQLITE_NOMEM);

	*nests = !is_copied && (nests_column(r, r->form.upsert) || nests_column(r, r->form.returning));
	for (const char *text = NULL; ok && !*nests && (text = names_next(&texts, text)) != NULL;)
		*nests = nests_column(r, (struct sql_lexer){text, text + strlen(text)});
	sqlite3_free(sql);
	buf_fini(&texts);
	return ok;
}

static int note_json_call(void *found, const struct bytecode *b)
{
	if (!bytecode_is(b, "String8") && strncmp(b->p4, "->>", 3) != 0)
		*(bool *)found |= sql_may_use_json((struct sql_lexer){b->p4, b->p4 + strlen(b->p4)});
	return SQLITE_OK;
}

/* The bytecode also has the calls of views and generated columns. */
bool rewrite_check_subtypes(struct rewrite *r)
{
	const struct sql_outline *f = &r->form;
	struct buf sql = {0};
	bool nests, has_json, ok;

	if (clause_is_empty(f->source) || (r->selected.is_json.len > 0 && sql_inserts_one_row(f->source)))
		return true; /* draft_put_values() restores the subtypes. */
	if (!(ok = find_nesting(r, &nests)) || !nests)
		return ok;
	has_json = sql_has_token(f->with.p, f->source.end, "json_each json_tree jsonb_each jsonb_tree");
	sql_put_span(&sql, "", f->with);
	if (f->verb == VERB_UPDATE)
		put_search_of_values(&sql, " SELECT 1 FROM", f);
	else
		buf_printf(&sql, " SELECT * FROM (%.*s)", (int)(f->source.end - f->source.p), f->source.p);
	parameters_finish(&sql);
	const struct query_statement select = {.sql = (const char *)sql.data, .sql_len = sql.len};

	ok = rewrite_check(r, sql.failed ? SQLITE_NOMEM : SQLITE_OK) &&
	     bytecode_walk(r->conn, &select, note_json_call, &has_json, r->error) == QUERY_OK;
	buf_fini(&sql);
	if (ok && has_json)
		query_error_set(r->error, QUERY_FORBIDDEN,
				"a JSON function in RETURNING, a trigger or a column of %s cannot tell whether this "
				"write has computed JSON or a text; put json() around its argument, or pass the "
				"values as parameters",
				r->name);
	return ok && !has_json;
}

bool rewrite_find_feedback(struct rewrite *r, struct set_place *out)
{
	const bool has_subquery = sql_has_subquery(r->form.source);
	struct feedback f = {.r = r};

	*out = (struct set_place){0};
	if (r->form.verb != VERB_UPDATE || !clause_is_empty(r->form.from))
		return true;
	if (bytecode_walk(r->conn, &r->plan->statement, visit, &f, r->error) != QUERY_OK ||
	    (f.has_cascade && !note_cascades(&f)))
		return false;
	out->has_feedback = f.reaches_others && f.changes_input;
	/* Each partition would draw its own value for a subquery, and has its own counters. */
	if (statement_plan_is_random(r->plan) || (r->plan->calls & CALLS_COUNTER))
		out->is_in_partitions = out->has_feedback && !has_subquery;
	else if (!has_subquery)
		out->is_in_partitions = true;
	else if ((f.has_program || !reads_only_others(r)) && !find_local_set(r, &out->is_in_partitions))
		return false;
	return out->is_in_partitions || rewrite_check_subtypes(r);
}
