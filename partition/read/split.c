/*
 * split.c - see split.h.
 *
 * The partial SELECT begins with those of the client's result columns that its other clauses name by alias or number,
 * in their places; NULL stands for the others before them. The shipped columns follow.
 */
#include "partition/read/split.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/sql/cursor.h"
#include "common/sql/json_tables.h"
#include "common/sql/literal.h"
#include "engine/probe/parameters.h"
#include "engine/query/extensions.h"
#include "partition/plan/probe.h"
#include "engine/probe/probe_text.h"
#include "partition/plan/write_form.h"

#define GATHERED    "gathered" /* its alias in the final SELECT */
#define OWN_PREFIX  "_grizzly_"
#define COLUMNS_MAX 2000 /* SQLite's limit for a result */
#define SPECIAL_SQL "SELECT DISTINCT name FROM pragma_function_list WHERE type <> 's' OR flags & 2048 = 0"

enum mode {
	MODE_PLAIN,  /* there are no groups */
	MODE_GROUPS, /* the partitions group and aggregate */
	MODE_ROWS,   /* the partitions only join and filter */
};

struct splitting {
	struct split *out;
	struct rooted_select rooted;
	enum split_subqueries subqueries;
	enum mode mode;
	bool ok;
	bool has_columns;  /* a base column is shipped */
	bool has_branch;   /* the final SELECT has a CASE or the like */
	bool sends_having; /* each group lies in one partition */
	bool sends_limit;  /* with the ORDER BY */
	bool groups_for_distinct;
	struct buf special; /* the functions that are not deterministic and scalar, each name with a NUL */
	struct buf groups;  /* ", x" for each aggregate of DISTINCT x */
	struct buf list;    /* ", x" for each column of the partial SELECT */
	struct token_range
	    shipped[COLUMNS_MAX]; /* each gathered column's bytes in the list; empty: it is the client's */
};

enum aggregate { NO_AGGREGATE, COUNT, SUM, TOTAL, AVG, MIN, MAX };
static const char *const aggregate_names[] = {"", "count", "sum", "total", "avg", "min", "max"};

struct call {
	enum aggregate aggregate;
	bool is_distinct;
	struct token_range arguments; /* without DISTINCT */
	struct token_range rest;      /* from the opening parenthesis to the end of any FILTER */
};

/* ---- calls */

static bool call_at(const struct select_form *f, size_t i, struct call *call)
{
	struct token_range list, first;

	if (!sql_token_is_name(select_token(f, i)) || !select_is_mark(f, i + 1, '('))
		return false;
	*call = (struct call){.aggregate = MAX,
			      .is_distinct = select_is_word(f, i + 2, "DISTINCT"),
			      .rest = {i + 1, f->tokens[i + 1].next}};
	list = call->arguments = (struct token_range){i + 2 + call->is_distinct, call->rest.to - 1};
	if (select_is_word(f, call->rest.to, "FILTER") && select_is_mark(f, call->rest.to + 1, '('))
		call->rest.to = f->tokens[call->rest.to + 1].next;
	while (call->aggregate != NO_AGGREGATE &&
	       !sql_token_is_named(select_token(f, i), aggregate_names[call->aggregate]))
		call->aggregate--;
	if (select_take_term(f, &list, &first) && !range_is_empty(list) &&
	    !select_has_word(f, call->arguments, "ORDER"))
		call->aggregate = NO_AGGREGATE; /* min(a, b) */
	return true;
}

/* Whether the router must call the function: it is another aggregate, or not deterministic. */
static bool is_special(struct splitting *s, const struct sql_token *name)
{
	if (sql_token_is_named(name, "min") || sql_token_is_named(name, "max"))
		return false;
	if (s->special.len == 0)
		s->ok &= read_cache_put_rows(s->rooted.context.cache, s->rooted.context.db, SPECIAL_SQL, &s->special) ==
			 SQLITE_OK;
	for (size_t at = 0; s->ok && at < s->special.len; at += strlen((const char *)s->special.data + at) + 1)
		if (sql_token_is_named(name, (const char *)s->special.data + at))
			return true;
	return false;
}

/* min() and max() pass on the JSON subtype, which an enclosing JSON function would miss in a gathered column. */
static bool passes_json(const struct select_form *f, const struct call *call)
{
	if (call->aggregate < MIN || !sql_may_use_json(select_span(f, call->arguments)))
		return false;
	for (size_t i = 1; i < call->arguments.from; i++)
		if (f->tokens[i].next > call->arguments.to &&
		    sql_may_use_json(select_span(f, (struct token_range){i - 1, i})))
			return true;
	return false;
}

/* put_merged() relies on the meaning of SQLite's own aggregates. */
static bool has_replaced_aggregate(const struct extensions *extensions)
{
	for (enum aggregate a = COUNT; a <= MAX; a++)
		if (extensions_provide(extensions, aggregate_names[a]))
			return true;
	return false;
}

static bool has_partial_form(const struct splitting *s, const struct call *call)
{
	const struct select_form *f = &s->rooted.scope.f;
	bool has_column = false;
	struct column_ref ref;

	for (size_t i = call->arguments.from; i < call->rest.to; i++) {
		if (scope_column_at(&s->rooted.scope, i, &ref)) {
			has_column = true;
			i = ref.to - 1;
		} else if (*select_token(f, i)->start == '"' || select_is_word(f, i, "ORDER")) {
			return false; /* an alias in double quotes would silently become a string in the partial SELECT */
		}
	}
	if (passes_json(f, call) || has_replaced_aggregate(s->rooted.context.extensions))
		return false;
	return !call->is_distinct || (has_column && call->aggregate < MIN && call->rest.to == call->arguments.to + 1 &&
				      !text_may_read_clock(select_span(f, call->arguments)));
}

/* The mode that the calls in a range need. */
static enum mode mode_of(struct splitting *s, struct token_range r)
{
	enum mode mode = MODE_PLAIN;
	struct call call;

	for (size_t i = r.from; i < r.to; i++) {
		if (select_subquery_at(&s->rooted.scope.f, i))
			i = s->rooted.scope.f.tokens[i].next - 1;
		if (!call_at(&s->rooted.scope.f, i, &call))
			continue;
		if (call.aggregate == NO_AGGREGATE ? is_special(s, select_token(&s->rooted.scope.f, i))
						   : !has_partial_form(s, &call))
			return MODE_ROWS;
		if (call.aggregate != NO_AGGREGATE)
			mode = MODE_GROUPS;
	}
	return mode;
}

/* Whether what follows token i may be computed only under a condition. Of the later arguments of coalesce(), only
 * subqueries and their columns count. */
static bool is_branch(const struct select_scope *scope, size_t i)
{
	const struct sql_token *name = select_token(&scope->f, i);
	struct token_range first;
	struct column_ref ref;
	struct call call;

	if (!sql_token_is_any(name, "coalesce ifnull") || !call_at(&scope->f, i, &call))
		return sql_token_is_any(name, "THEN iif if");
	select_take_term(&scope->f, &call.arguments, &first);
	for (size_t j = call.arguments.from; j < call.arguments.to; j++)
		if (scope_column_at(scope, j, &ref) && scope->f.tables[ref.table].subquery.p != NULL)
			return true;
	return select_has_subquery(&scope->f, call.arguments);
}

/* ---- the gathered columns */

/* Adds a gathered column, with a name of ours if name is NULL. */
static void add_gathered(struct splitting *s, const char *name, const struct remote_column *like)
{
	char own[32];

	snprintf(own, sizeof(own), OWN_PREFIX "%zu", s->out->gathered->column_count);
	s->ok = s->ok && s->out->gathered->column_count < COLUMNS_MAX &&
		table_schema_add(s->out->gathered, name != NULL ? name : own, like);
}

/* Ships what was appended to the list from `start` on, unless it is there already. Returns its column's name. */
static const char *ship(struct splitting *s, size_t start, const char *name, const struct remote_column *like)
{
	const struct remote_schema *gathered = s->out->gathered;
	size_t len = s->list.len - start, i;

	s->ok = s->ok && !s->list.failed;
	for (i = 0; s->ok && i < gathered->column_count; i++) {
		if (s->shipped[i].to - s->shipped[i].from == len &&
		    memcmp(s->list.data + s->shipped[i].from, s->list.data + start, len) == 0) {
			s->list.len = start;
			return gathered->columns[i].name;
		}
	}
	add_gathered(s, name, like);
	if (!s->ok)
		return "";
	s->shipped[i] = (struct token_range){start, s->list.len};
	return gathered->columns[i].name;
}

/* A column keeps its name if that name alone means this column. */
static const char *ship_column(struct splitting *s, const struct column_ref *ref)
{
	size_t start = s->list.len;
	struct column_ref first;

	scope_find_column(&s->rooted.scope, NULL, select_token(&s->rooted.scope.f, ref->to - 1), &first);
	/* Beside an aggregate of no rows, a subquery's expression need not be NULL. */
	if (ref->column->lacks_affinity && s->mode == MODE_GROUPS && s->groups.len == 0)
		s->ok = s->ok && !range_is_empty(s->rooted.scope.f.clauses[CLAUSE_GROUP]);
	s->has_columns = true;
	buf_puts(&s->list, ", ");
	scope_put_column(&s->list, &s->rooted.scope, ref);
	return ship(s, start, first.column == ref->column ? ref->column->name : NULL, ref->column);
}

/* Ships the call with that aggregate in the place of its own. */
static const char *ship_aggregate(struct splitting *s, const struct call *call, enum aggregate aggregate)
{
	struct token_range rest = call->rest;
	size_t start = s->list.len;
	struct column_ref ref;

	buf_printf(&s->list, ", %s", aggregate_names[aggregate]);
	if (scope_is_column(&s->rooted.scope, call->arguments, &ref)) {
		buf_put_u8(&s->list, '(');
		scope_put_column(&s->list, &s->rooted.scope, &ref);
		rest.from = ref.to;
	}
	if (aggregate >= MIN && s->rooted.context.depth > 0 && sql_may_use_json(select_span(&s->rooted.scope.f, rest)))
		s->rooted.has_json = true;
	select_put(&s->list, &s->rooted.scope.f, rest);
	return ship(s, start, NULL, NULL);
}

/* ---- the final SELECT */

/* A partial sum is NULL if it has no values, but also if it has infinities of both signs. Then the whole sum is
 * NULL. */
static void put_merged(struct splitting *s, struct buf *out, const struct call *call)
{
	const char *part = ship_aggregate(s, call, call->aggregate == AVG ? TOTAL : call->aggregate);
	const char *count = call->aggregate == SUM || call->aggregate == AVG ? ship_aggregate(s, call, COUNT) : NULL;

	if (call->aggregate == COUNT)
		buf_printf(out, "coalesce(sum(%s), 0)", part);
	else if (call->aggregate == SUM)
		buf_printf(out, "iif(count(%s) = count(nullif(%s, 0)), sum(%s), NULL)", part, count, part);
	else if (call->aggregate == TOTAL)
		buf_printf(out, "iif(count(%s) = count(*), total(%s), NULL)", part, part);
	else if (call->aggregate == AVG)
		buf_printf(out, "iif(count(%s) = count(*), total(%s) / sum(%s), NULL)", part, part, count);
	else
		buf_printf(out, "%s(%s)", aggregate_names[call->aggregate], part);
}

/* A qualified name or a rowid that is no column has no place in the gathered table. */
static bool is_unknown_name(const struct select_form *f, size_t i)
{
	return select_is_mark(f, i, '.') ||
	       (select_may_be_column(select_token(f, i)) && sql_token_names_rowid(select_token(f, i)));
}

/* The partitions compute a scalar subquery or an EXISTS for each row. coalesce() hides the column's affinity. An aggregate
 * without GROUP BY might have no row to take the value from. */
static void put_sent_subquery(struct splitting *s, struct buf *out, struct token_range r)
{
	size_t start = s->list.len;

	s->ok = select_is_computed(&s->rooted.scope.f, r) && !select_is_word(&s->rooted.scope.f, r.from - 1, "IN") &&
		(s->mode == MODE_PLAIN || !range_is_empty(s->rooted.scope.f.clauses[CLAUSE_GROUP]));
	s->rooted.has_json = s->rooted.has_json || sql_may_use_json(select_span(&s->rooted.scope.f, r));
	buf_puts(&s->list, ", ");
	select_put(&s->list, &s->rooted.scope.f, r);
	buf_printf(out, " coalesce(%s, NULL)", ship(s, start, NULL, NULL));
}

/* Whether token i of a subquery may give one of its tables the alias of an outer table. */
static bool may_shadow(const struct select_form *f, size_t i)
{
	struct sql_lexer rest = select_span(f, (struct token_range){i + 1, f->count});
	const struct sql_token *t = select_token(f, i);
	bool is_taken = sql_token_is_named(t, GATHERED);

	if (select_is_mark(f, i - 1, '.') && !sql_token_is_named(select_token(f, i - 2), "main"))
		return false;
	for (size_t j = 0; sql_token_is_name(t) && j < f->table_count; j++)
		is_taken = is_taken || sql_token_same_name(t, &f->tables[j].alias);
	return is_taken && !sql_take_mark(&rest, '.') && !sql_take_alias(&rest, &(struct sql_token){0});
}

/* Appends the column or the other token at i, and returns the next token. An unqualified name stays as it is, so if it
 * means something else, this only ships a column that nobody reads. */
static size_t put_token(struct splitting *s, struct buf *out, size_t i, bool in_subquery)
{
	const struct select_form *f = &s->rooted.scope.f;
	struct column_ref ref;
	const char *name = scope_column_at(&s->rooted.scope, i, &ref) ? ship_column(s, &ref) : NULL;

	s->has_branch = s->has_branch || is_branch(&s->rooted.scope, i);
	if ((name == NULL && is_unknown_name(f, i) && !(in_subquery && select_is_mark(f, i, '.'))) ||
	    (!in_subquery && select_is_word(f, i, "IN") && !select_is_mark(f, i + 1, '(')))
		s->ok = false;
	if (name == NULL || ref.to == i + 1) {
		select_put(out, f, (struct token_range){i, i + 1});
		return i + 1;
	}
	/* Outside a comparison it might be a result column of the subquery, whose name must not change. */
	if (in_subquery && strcmp(name, ref.column->name) != 0)
		s->ok = s->ok && (sql_token_is_operator(select_token(f, i - 1), "= == != <= >=") ||
				  select_is_mark(f, ref.to, '='));
	sql_put_name(out, " " GATHERED ".", name);
	buf_put_u8(out, ' ');
	return ref.to;
}

/* Appends a clause as it reads the gathered table, and ships what it needs. */
static void put_gathered(struct splitting *s, struct buf *out, struct token_range r)
{
	const struct select_form *f = &s->rooted.scope.f;
	const char *copied = select_token(f, r.from)->start;
	bool follows_from = false; /* within a subquery */
	struct call call;

	for (size_t i = r.from, next, subquery_to = 0; i < r.to && s->ok; i = next) {
		const size_t open = i + select_is_word(f, i, "EXISTS");
		const bool begins_subquery = i >= subquery_to && select_subquery_at(f, open);

		buf_put(out, copied, (size_t)(select_token(f, i)->start - copied));
		if (begins_subquery)
			subquery_to = f->tokens[open].next;
		if (begins_subquery && s->subqueries == SPLIT_SEND_SUBQUERIES) {
			put_sent_subquery(s, out, (struct token_range){i, next = subquery_to});
		} else if (begins_subquery &&
			   select_is_uncorrelated(s->rooted.context.db,
						  select_span(f, (struct token_range){open + 1, subquery_to - 1}))) {
			select_put(out, f, (struct token_range){i, next = subquery_to});
		} else if (i >= subquery_to && s->mode == MODE_GROUPS && call_at(f, i, &call) &&
			   call.aggregate != NO_AGGREGATE && !call.is_distinct) {
			buf_put_u8(out, ' ');
			put_merged(s, out, &call);
			next = call.rest.to;
		} else {
			follows_from = i < subquery_to && (follows_from || select_is_word(f, i, "FROM"));
			s->ok = !follows_from || !may_shadow(f, i);
			next = put_token(s, out, i, i < subquery_to);
		}
		copied = select_token(f, next - 1)->end;
	}
}

/* A plus takes away the affinity that every column of a virtual table has. */
static void put_gathered_table(struct buf *out, const struct remote_schema *gathered)
{
	const struct remote_column *c = gathered->columns;
	bool needs_plus = false;

	for (size_t i = 0; i < gathered->column_count; i++)
		needs_plus = needs_plus || c[i].lacks_affinity;
	for (size_t i = 0; needs_plus && i < gathered->column_count; i++) {
		buf_printf(out, "%s%s", i == 0 ? " FROM (SELECT " : ", ", c[i].lacks_affinity ? "+" : "");
		sql_put_name(out, "", c[i].name);
		sql_put_name(out, " ", c[i].name);
	}
	buf_printf(out, " FROM %s%s AS " GATHERED, gathered->source, needs_plus ? ")" : "");
}

static const char *const keywords[SELECT_CLAUSES] = {
    [CLAUSE_FROM] = " FROM ", " WHERE ", " GROUP BY ", " HAVING ", [CLAUSE_ORDER] = " ORDER BY ", " LIMIT "};

static void put_final(struct splitting *s)
{
	const struct token_range *clauses = s->rooted.scope.f.clauses;
	struct buf *out = &s->out->final;

	/* The last min() or max() chooses the row of the other columns. SQLite visits ORDER BY before HAVING, and the
	 * partial SELECT must have its aggregates in that order too. */
	put_gathered(s, out, clauses[CLAUSE_SELECT]);
	put_gathered(s, out, clauses[CLAUSE_ORDER]);
	for (enum sql_clause c = CLAUSE_GROUP; c < CLAUSE_ORDER; c++)
		put_gathered(s, out, clauses[c]);
	out->len = 0;
	buf_puts(out, s->rooted.scope.f.is_distinct ? "SELECT DISTINCT " : "SELECT ");
	put_gathered(s, out, clauses[CLAUSE_SELECT]);
	put_gathered_table(out, s->out->gathered);
	for (enum sql_clause c = CLAUSE_GROUP; c < SELECT_CLAUSES; c++) {
		buf_puts(out, range_is_empty(clauses[c]) ? "" : keywords[c]);
		put_gathered(s, out, clauses[c]);
	}
}

/* ---- the partial SELECT */

static bool is_sent(const struct splitting *s, enum sql_clause c)
{
	return !range_is_empty(s->rooted.scope.f.clauses[c]) &&
	       (c == CLAUSE_FROM || c == CLAUSE_WHERE || (c == CLAUSE_GROUP && s->mode == MODE_GROUPS) ||
		(c == CLAUSE_HAVING && s->sends_having) || (c == CLAUSE_ORDER && s->sends_limit));
}

/* The number of the result column that a term of GROUP BY or ORDER BY may mean, or 0. It errs towards a number. */
static size_t ordinal_of(struct splitting *s, struct token_range term)
{
	const struct select_form *f = &s->rooted.scope.f;
	const struct sql_token *t;
	size_t i = term.from;

	while (select_token(f, i)->kind == SQL_TOKEN_MARK || select_is_word(f, i, "likely") ||
	       select_is_word(f, i, "unlikely") || select_is_word(f, i, "likelihood"))
		i++;
	t = select_token(f, i);
	if (t->kind != SQL_TOKEN_NUMBER)
		return 0;
	s->ok = s->ok && memchr(t->start, '_', (size_t)(t->end - t->start)) == NULL;
	return strtoul(t->start, NULL, (t->start[1] | 0x20) == 'x' ? 16 : 10);
}

/* Whether a clause of the partial SELECT may name the result column with that number. A column of a table hides an
 * alias, except in ORDER BY. */
static bool is_named(struct splitting *s, struct token_range term, size_t number)
{
	const struct select_form *f = &s->rooted.scope.f;
	const struct sql_token *alias =
	    select_without_alias(f, term).to < term.to ? select_token(f, term.to - 1) : NULL;
	bool is_hidden = alias != NULL && scope_find_column(&s->rooted.scope, NULL, alias, &(struct column_ref){0});
	struct token_range list, item;

	for (enum sql_clause c = CLAUSE_FROM; c <= CLAUSE_ORDER; c++) {
		if (!is_sent(s, c))
			continue;
		list = f->clauses[c];
		for (size_t i = list.from; alias != NULL && (!is_hidden || c == CLAUSE_ORDER) && i < list.to; i++)
			if (select_may_be_column(select_token(f, i)) && sql_token_same_name(select_token(f, i), alias))
				return true;
		while ((c == CLAUSE_GROUP || c == CLAUSE_ORDER) && select_take_term(f, &list, &item))
			if (ordinal_of(s, item) == number)
				return true;
	}
	return false;
}

static void put_named_results(struct splitting *s)
{
	struct token_range list = s->rooted.scope.f.clauses[CLAUSE_SELECT], term;

	for (size_t number = 1; s->ok && select_take_term(&s->rooted.scope.f, &list, &term); number++) {
		if (!s->groups_for_distinct && !is_named(s, term, number))
			continue;
		s->ok = s->ok && (s->mode != MODE_ROWS || mode_of(s, term) == MODE_PLAIN);
		while (s->ok && s->out->gathered->column_count < number) {
			add_gathered(s, NULL, NULL);
			buf_puts(&s->list, s->out->gathered->column_count < number ? ", NULL" : ", ");
		}
		select_put(&s->list, &s->rooted.scope.f, term);
		if (s->groups_for_distinct)
			buf_printf(&s->groups, ", %zu", number);
	}
}

static void put_clause(const struct splitting *s, struct buf *out, enum sql_clause c)
{
	struct column_ref ref;

	if (!is_sent(s, c))
		return;
	buf_puts(out, keywords[c]);
	/* To save a sort, SQLite would filter the whole table in the order of an index, with a lookup for each row. */
	if (c == CLAUSE_GROUP && s->rooted.context.depth > 0 && !s->sends_having && is_sent(s, CLAUSE_WHERE) &&
	    scope_column_at(&s->rooted.scope, s->rooted.scope.f.clauses[c].from, &ref) && ref.column->indexed &&
	    ref.to == s->rooted.scope.f.clauses[c].to) {
		buf_put_u8(out, '+');
		select_put(out, &s->rooted.scope.f, s->rooted.scope.f.clauses[c]);
		buf_puts(out, ", ");
	}
	select_put(out, &s->rooted.scope.f, s->rooted.scope.f.clauses[c]);
}

/* Appends FROM and WHERE. The probe gets its names for the roots. During a move, the root's own WHERE excludes the rows
 * that the partition does not own. */
static void put_source(const struct rooted_select *rooted, struct buf *out, bool for_probe)
{
	const struct select_root *root = rooted->roots;
	const char *copied = rooted->source.p;

	buf_puts(out, keywords[CLAUSE_FROM]);
	for (; for_probe && root < rooted->roots + rooted->root_count; root++) {
		buf_put(out, copied, (size_t)(root->at.start - copied));
		probe_put_root(out, root->table);
		buf_puts(out, "AS ");
		copied = root->at.alias.start;
	}
	if (!for_probe && rooted->root_count > 0 && catalog_is_moving(rooted->context.catalog)) {
		buf_printf(out, "%.*s %s", (int)(root->where.p - copied), copied,
			   clause_is_empty(root->where) ? "WHERE " : "");
		write_form_put_owns(out, root->table, root->at.alias.start,
				    (size_t)(root->at.alias.end - root->at.alias.start));
		if (!clause_is_empty(root->where))
			buf_printf(out, " AND (%.*s)", (int)(root->where.end - root->where.p), root->where.p);
		copied = root->where.end;
	}
	buf_put(out, copied, (size_t)(rooted->source.end - copied));
}

static void put_partial(const struct splitting *s, struct buf *out, bool for_probe)
{
	buf_puts(out, s->rooted.scope.f.is_distinct && s->mode == MODE_PLAIN && !s->groups_for_distinct
			  ? "SELECT DISTINCT"
			  : "SELECT");
	buf_put(out, s->list.data + 1, s->list.len - 1);
	put_source(&s->rooted, out, for_probe);
	put_clause(s, out, CLAUSE_GROUP);
	if (is_sent(s, CLAUSE_GROUP)) {
		buf_put(out, s->groups.data, s->groups.len);
	} else if (s->groups.len > 0) {
		buf_puts(out, " GROUP BY");
		buf_put(out, s->groups.data + 1, s->groups.len - 1);
	} else if (s->mode == MODE_GROUPS && s->has_columns) {
		buf_puts(out, " HAVING count(*) > 0"); /* the columns of an empty partition's row would be NULL */
	}
	put_clause(s, out, CLAUSE_HAVING);
	put_clause(s, out, CLAUSE_ORDER);
	if (s->sends_limit)
		select_put_total_limit(out, &s->rooted.scope.f);
}

/* ---- choosing what the partitions do */

/* The router computes each group's terms again, at a later time. That must not move a partition's group to another. */
static bool may_group_by_time(struct splitting *s)
{
	struct token_range list = s->rooted.scope.f.clauses[CLAUSE_SELECT], term;

	while ((s->rooted.scope.f.is_distinct || !range_is_empty(s->rooted.scope.f.clauses[CLAUSE_GROUP])) &&
	       select_take_term(&s->rooted.scope.f, &list, &term))
		if (text_may_read_clock(select_span(&s->rooted.scope.f, term)) && mode_of(s, term) == MODE_PLAIN)
			return true;
	return text_may_read_clock(select_span(&s->rooted.scope.f, s->rooted.scope.f.clauses[CLAUSE_GROUP]));
}

static bool keeps_subquery(const struct splitting *s, enum sql_clause c)
{
	return s->subqueries == SPLIT_KEEP_SUBQUERIES &&
	       select_has_subquery(&s->rooted.scope.f, s->rooted.scope.f.clauses[c]);
}

/* The token after FROM and WHERE. */
static size_t source_end(const struct select_form *f)
{
	return f->clauses[range_is_empty(f->clauses[CLAUSE_WHERE]) ? CLAUSE_FROM : CLAUSE_WHERE].to;
}

static void choose(struct splitting *s)
{
	const struct select_form *f = &s->rooted.scope.f;
	struct token_range list = f->clauses[CLAUSE_GROUP], term;
	struct call call;

	s->mode = may_group_by_time(s) ? MODE_ROWS : range_is_empty(list) ? MODE_PLAIN : MODE_GROUPS;
	for (enum sql_clause c = CLAUSE_SELECT; c < SELECT_CLAUSES; c = c == CLAUSE_SELECT ? CLAUSE_GROUP : c + 1) {
		enum mode mode = mode_of(s, f->clauses[c]);

		s->mode = mode > s->mode ? mode : s->mode;
	}
	for (size_t i = 0; s->mode == MODE_GROUPS && i < f->count; i++) {
		if (i == f->clauses[CLAUSE_FROM].from)
			i = source_end(f);
		if (select_subquery_at(f, i))
			i = f->tokens[i].next - 1;
		if (call_at(f, i, &call) && call.aggregate != NO_AGGREGATE && call.is_distinct) {
			buf_puts(&s->groups, ", ");
			select_put(&s->groups, f, call.arguments);
		}
	}
	s->sends_having = s->mode == MODE_GROUPS && s->groups.len == 0 && rooted_groups_by_key(&s->rooted) &&
			  !keeps_subquery(s, CLAUSE_HAVING);
	s->sends_limit = rooted_has_limit(&s->rooted) && !f->is_distinct &&
			 (s->mode == MODE_PLAIN || s->sends_having) && !keeps_subquery(s, CLAUSE_ORDER);
	/* DISTINCT over the base columns would lose a row that only an expression tells apart, such as hex(name). */
	list = f->clauses[CLAUSE_SELECT];
	while (f->is_distinct && s->mode == MODE_PLAIN && select_take_term(f, &list, &term))
		s->groups_for_distinct =
		    s->groups_for_distinct ||
		    !scope_is_column(&s->rooted.scope, select_without_alias(f, term), &(struct column_ref){0});
}

/* Whether each subquery outside FROM and WHERE depends only on one row. A partition would compute it for all rows, even
 * for those where CASE, iif() or coalesce() avoids its error. */
static bool has_movable_subqueries(const struct splitting *s)
{
	const struct select_form *f = &s->rooted.scope.f;
	bool ok = true, is_conditional = false;
	struct buf list = {0};
	size_t count = 0;

	for (enum sql_clause c = CLAUSE_SELECT; c < SELECT_CLAUSES; c = c == CLAUSE_SELECT ? CLAUSE_GROUP : c + 1) {
		for (size_t i = f->clauses[c].from; i < f->clauses[c].to; i++) {
			is_conditional = is_conditional || is_branch(&s->rooted.scope, i);
			if (!select_subquery_at(f, i))
				continue;
			ok = !is_conditional || s->subqueries == SPLIT_KEEP_SUBQUERIES;
			buf_puts(&list, count++ > 0 ? ", EXISTS" : "EXISTS");
			select_put(&list, f, (struct token_range){i, f->tokens[i].next});
			i = f->tokens[i].next - 1;
		}
	}
	ok = ok && !list.failed && (count == 0 || select_is_per_row(s->rooted.context.db, f, sql_span(&list), count));
	buf_fini(&list);
	return ok;
}

/* Whether the result may depend on what gathering loses: the order of a subquery's rows, the JSON subtype, or that CASE
 * skips a column whose JSON is malformed. */
static bool is_lossy(const struct splitting *s)
{
	return (s->rooted.has_order && (s->mode != MODE_GROUPS || s->has_columns)) ||
	       (s->rooted.has_group_order && s->mode != MODE_GROUPS &&
		(s->mode == MODE_ROWS || range_is_empty(s->rooted.scope.f.clauses[CLAUSE_ORDER]))) ||
	       (s->rooted.has_json &&
		(s->rooted.context.depth > 0 || s->has_branch || sql_may_use_json(sql_span(&s->out->final))));
}

static bool compose(struct splitting *s)
{
	struct split *out = s->out;
	struct sql_cursor partial;

	choose(s);
	put_named_results(s);
	put_final(s);
	if (out->gathered->column_count == 0) {
		buf_puts(&s->list, ", NULL");
		add_gathered(s, NULL, NULL);
	}
	if (!s->ok || s->list.failed || s->groups.failed || out->final.failed || is_lossy(s))
		return false;
	put_partial(s, &out->partial, false);
	put_partial(s, &out->probed, true);
	out->partial_params = parameters_finish(&out->partial);
	out->has_root = s->rooted.root_count > 0;
	out->reduces =
	    s->mode == MODE_GROUPS || s->sends_limit || (s->mode == MODE_PLAIN && s->rooted.scope.f.is_distinct);
	if (out->partial.failed || out->probed.failed)
		return false;
	/* This fails if an aggregate names an alias, or if there are too many columns. */
	partial = sql_open(s->rooted.context.db, "%s", out->partial.data);
	return sql_close(&partial) == SQLITE_OK;
}

bool split_select(struct split *out, const struct select_context *context, struct sql_lexer select,
		  const char *gathered_name, enum split_subqueries subqueries)
{
	struct splitting s = {.out = out, .subqueries = subqueries, .ok = true};
	bool is_split;

	*out = (struct split){.gathered = remote_schema_create("", gathered_name)};
	is_split = out->gathered != NULL && rooted_read(&s.rooted, context, select) &&
		   strcasestr((const char *)s.rooted.text.data, OWN_PREFIX) == NULL && has_movable_subqueries(&s) &&
		   compose(&s);
	rooted_fini(&s.rooted);
	buf_fini(&s.special);
	buf_fini(&s.groups);
	buf_fini(&s.list);
	return is_split;
}

bool split_copy(struct split *out, const struct split *from)
{
	*out = (struct split){.partial_params = from->partial_params,
			      .gathered = remote_schema_copy(from->gathered),
			      .has_root = from->has_root,
			      .reduces = from->reduces};
	buf_put(&out->partial, from->partial.data, from->partial.len + 1);
	buf_put(&out->final, from->final.data, from->final.len);
	if (out->gathered == NULL || out->partial.failed || out->final.failed)
		return false;
	out->partial.len--; /* its NUL */
	return true;
}

void split_fini(struct split *split)
{
	buf_fini(&split->partial);
	buf_fini(&split->probed);
	buf_fini(&split->final);
	remote_schema_release(split->gathered);
	*split = (struct split){0};
}
