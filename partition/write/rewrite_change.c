/*
 * rewrite_change.c - see rewrite_priv.h: an UPDATE or DELETE that reads other partitions.
 *
 *	UPDATE t SET a = f(x) FROM u WHERE w
 *	SELECT t.key, t.pk, (f(x)) FROM main.t AS t, u WHERE w
 *	UPDATE t SET (a) = (c2) FROM grizzly_rows(?) WHERE (t.pk) = (c1)
 */
#include "partition/write/rewrite_priv.h"

#include <stdlib.h>

#include "common/base/array.h"
#include "common/sql/literal.h"
#include "engine/query/typed_rows.h"
#include "partition/plan/plain_form.h"

struct change {
	struct draft select;
	struct plain_verdict verdict;
	struct buf identity, given; /* the two sides of the condition that finds a row again */
	/* If FROM repeats the target's alias, the SELECT reads the target in a subquery with these further columns. */
	bool renames;
	struct buf renamed;
	bool keeps_set; /* the partitions compute the values */
};

static void put_column(struct buf *out, const struct rewrite *r, const char *name)
{
	struct sql_lexer alias = {r->form.alias.start, r->form.alias.end};

	write_form_quote_with(out, &alias);
	buf_put(out, alias.p, (size_t)(alias.end - alias.p));
	sql_put_name(out, ".", name);
}

/* The probe knows the target's rowid by its alias. */
static void select_column(struct rewrite *r, struct change *c, const char *name)
{
	buf_puts(&c->select.sql, r->width > 0 ? "," : " SELECT ");
	put_column(c->renames ? &c->renamed : &c->select.sql, r, name);
	if (c->renames) {
		buf_printf(&c->renamed, " AS grizzly_c%zu,", r->width);
		buf_printf(&c->select.sql, "grizzly_c%zu", r->width);
	} else {
		buf_printf(&c->select.sql, " AS grizzly_c%zu", r->width);
	}
	buf_put_u16le(&r->packed, 0);
	r->width++;
}

static void add_identity(struct rewrite *r, struct change *c, const char *name, const char *collation)
{
	const char *comma = c->given.len > 0 ? "," : "";

	buf_puts(&c->identity, comma);
	put_column(&c->identity, r, name);
	buf_printf(&c->given, "%sgrizzly_rows.c%zu COLLATE ", comma, r->width);
	sql_put_name(&c->given, "", collation);
	select_column(r, c, name);
}

/* A row is identified by the primary key if that cannot be NULL, or else by the rowid. A view has neither. */
static bool find_identity(struct rewrite *r, struct change *c)
{
	struct sql_table t;
	bool ok, by_key;

	authorizer_enter(&r->conn->authorizer, AUTHORIZER_STEP);
	ok = rewrite_check(r, sql_table_read_columns(&t, r->conn->db, "main", r->name));
	by_key = ok && t.key.count > 0;
	for (size_t i = 0; by_key && i < t.key.count; i++)
		by_key = rewrite_is_partitioned(r) || t.all[t.key.columns[i].cid].is_not_null;
	for (size_t i = 0; by_key && i < t.key.count; i++)
		add_identity(r, c, t.all[t.key.columns[i].cid].name, t.key.columns[i].collation);
	if (ok && sqlite3_stricmp(r->name, "sqlite_sequence") == 0) /* its rowids differ by partition */
		add_identity(r, c, "name", "BINARY");
	else if (ok && !by_key && sql_table_rowid(&t) != NULL && sql_table_exists(r->conn->db, "main", r->name))
		add_identity(r, c, sql_table_rowid(&t), "BINARY");
	sql_table_fini(&t);
	ok = ok &&
	     rewrite_check(r, c->identity.failed || c->given.failed || c->renamed.failed ? SQLITE_NOMEM : SQLITE_OK);
	if (ok && c->given.len == 0)
		query_error_set(
		    r->error, QUERY_FORBIDDEN,
		    "an UPDATE or DELETE of %s cannot read tables of other partitions, because its rows have "
		    "no key: change a table that has a primary key instead",
		    r->name);
	return ok && c->given.len > 0;
}

static void put_numbered(struct buf *out, const char *prefix, size_t first, size_t count)
{
	for (size_t i = 0; i < count; i++)
		buf_printf(out, "%s%sc%zu", i > 0 ? "," : "", prefix, first + i);
}

/* The value of `(a, b) = value`. A subquery is evaluated once, so that all values come from the same row. */
static void select_row_value(struct rewrite *r, struct draft *select, struct sql_lexer value, size_t count)
{
	struct sql_lexer rest = value, inside;

	while (sql_take_inside(&rest, &inside) && sql_skip_space(rest.p, rest.end) == rest.end)
		value = rest = inside;
	if (!sql_begins_select(value)) {
		draft_put(select, r, value);
		for (size_t i = 0; i < count; i++)
			buf_put_u16le(&r->packed, 0);
		return;
	}
	buf_puts(&select->sql, "(WITH grizzly_row(");
	put_numbered(&select->sql, "", 0, count);
	buf_puts(&select->sql, ") AS (");
	draft_put(select, r, value);
	buf_puts(&select->sql, ") SELECT " TYPED_ROWS_PACK_FUNCTION "(");
	put_numbered(&select->sql, "", 0, count);
	buf_puts(&select->sql, ") FROM grizzly_row)");
	buf_put_u16le(&r->packed, (uint16_t)count);
}

/* Puts the assignment's value into the SELECT, and its columns into the UPDATE. */
static void split_assignment(struct rewrite *r, struct draft *select, struct sql_lexer assignment)
{
	struct sql_lexer columns = sql_take_assigned(&assignment), item;
	size_t count = 0;

	buf_puts(&r->write.sql, " (");
	draft_put(&r->write, r, columns);
	while (sql_take_item(&columns, &item))
		count++;
	buf_puts(&r->write.sql, ") = (");
	put_numbered(&r->write.sql, "grizzly_rows.", r->width, count);
	buf_puts(&r->write.sql, ")");
	r->width += count;
	buf_puts(&select->sql, ",");
	if (count > 1) {
		select_row_value(r, select, assignment, count);
		return;
	}
	draft_put(select, r, assignment);
	buf_put_u16le(&r->packed, 0);
}

static void select_from(const struct rewrite *r, struct change *c)
{
	struct draft *select = &c->select;
	const struct sql_outline *f = &r->form;
	const bool nests = sql_joins_without_target(f->from);

	if (c->renames)
		buf_printf(&select->sql, " FROM (SELECT %.*s *", (int)c->renamed.len, c->renamed.data);
	buf_puts(&select->sql, " FROM main.");
	buf_put(&select->sql, f->name.start, (size_t)(f->head.end - f->name.start));
	if (c->renames)
		buf_printf(&select->sql, "\n) AS %.*s", (int)(f->alias.end - f->alias.start), f->alias.start);
	/* An UPDATE evaluates a subquery of FROM once. A SELECT may repeat it, unless it follows CROSS JOIN. */
	if (!clause_is_empty(f->from))
		buf_puts(&select->sql, statement_plan_is_random(r->plan) && !c->verdict.is_plain ? " CROSS JOIN" : ",");
	buf_puts(&select->sql, nests ? " (" : "");
	draft_put(select, r, f->from);
	buf_puts(&select->sql, nests ? ")" : "");
	buf_puts(&select->sql, clause_is_empty(f->where) ? "" : " WHERE");
	draft_put(select, r, f->where);
}

static void write_statements(struct rewrite *r, struct change *c)
{
	struct sql_lexer assignments = r->form.source, assignment;
	struct buf *write = &r->write.sql;
	const bool has_values = r->form.verb == VERB_UPDATE && !c->keeps_set;

	draft_put_head(r, c->keeps_set);
	if (c->keeps_set) {
		buf_puts(write, " SET");
		draft_put(&r->write, r, assignments);
	}
	for (const char *before = " SET"; has_values && sql_take_item(&assignments, &assignment); before = ",") {
		buf_puts(write, before);
		split_assignment(r, &c->select, assignment);
	}
	select_from(r, c);
	c->select.sql.failed |= r->packed.failed;

	if (has_values)
		draft_put_rows(r);
	buf_puts(write, " WHERE (");
	buf_put(write, c->identity.data, c->identity.len);
	buf_puts(write, has_values ? ") = (" : ") IN (SELECT ");
	buf_put(write, c->given.data, c->given.len);
	if (!has_values)
		draft_put_rows(r);
	buf_puts(write, ")");
}

/* SQLite computes the values of SET outside the loop over the rows, and so keeps the order of a subquery that they
 * search. A group for each row makes the SELECT do the same. Its first columns identify a row.
 * An UPDATE also keeps the order of a subquery in FROM, which a SELECT does only for a window or an aggregate. */
static void keep_sorted_rows(const struct rewrite *r, struct draft *select, size_t columns)
{
	const bool has_from = !clause_is_empty(r->form.from);

	if (has_from && !sql_comes_next(r->form.limit, "ORDER"))
		buf_puts(&select->sql, "\nORDER BY row_number() OVER ()");
	for (size_t i = 1; !has_from && i <= columns; i++)
		buf_printf(&select->sql, "%s %zu COLLATE BINARY", i == 1 ? "\nGROUP BY" : ",", i);
}

/* A trigger reaches only rows with its own key. All rows of a table that is not partitioned have the hash 0. */
static bool check_one_row_per_key(struct rewrite *r)
{
	const size_t count = r->selected.count;
	uint64_t *hashes = calloc(count + 1, sizeof(*hashes));
	bool repeats = false;

	if (hashes == NULL)
		return rewrite_check(r, SQLITE_NOMEM);
	for (size_t i = 0; i < count; i++)
		hashes[i] = r->selected.rows[i].hash;
	qsort(hashes, count, sizeof(*hashes), compare_u64);
	for (size_t i = 1; i < count; i++)
		repeats |= hashes[i] == hashes[i - 1];
	free(hashes);
	if (repeats)
		query_error_set(
		    r->error, QUERY_FORBIDDEN,
		    "a trigger or cascade of %s may change what SET reads in a later row, so SET cannot have a "
		    "subquery while the UPDATE reads other partitions; select that value first, or update one row at a "
		    "time",
		    r->name);
	return !repeats;
}

bool rewrite_change(struct rewrite *r)
{
	struct change c = {.renames = write_form_repeats_alias(&r->form)};
	struct set_place set;
	bool ok;

	if (plain_form_check(r->reader->planner, &r->plan->statement, &c.verdict, r->error) != QUERY_OK ||
	    !rewrite_find_feedback(r, &set))
		return false;
	c.keeps_set = set.is_in_partitions;
	draft_put(&c.select, r, r->form.with);
	if (rewrite_is_partitioned(r))
		select_column(r, &c, r->table->key);
	ok = find_identity(r, &c);
	if (ok) {
		const size_t identity_width = r->width;

		write_statements(r, &c);
		if (r->form.verb == VERB_UPDATE && !c.keeps_set && c.verdict.searches_sorted_source)
			keep_sorted_rows(r, &c.select, identity_width);
		draft_put(&c.select, r, r->form.limit);
		ok = selection_read(&r->selected, r, &c.select);
	}
	for (size_t i = 0; ok && rewrite_is_partitioned(r) && i < r->selected.count; i++) {
		struct query_value key = selection_value(&r->selected, r->selected.rows[i].values, 0);

		ok = rewrite_place(r, &r->selected.rows[i], &key);
	}
	ok = ok && (!set.has_feedback || c.keeps_set || check_one_row_per_key(r)) && draft_put_tail(r);
	draft_fini(&c.select);
	buf_fini(&c.identity);
	buf_fini(&c.given);
	buf_fini(&c.renamed);
	return ok;
}
