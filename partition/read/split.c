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
#include "common/sql/literal.h"
#include "partition/plan/parameters.h"
#include "partition/plan/probe_text.h"

#define GATHERED    "gathered" /* its alias in the final SELECT, where no other table exists */
#define OWN_PREFIX  "_grizzly_"
#define COLUMNS_MAX 2000 /* SQLite's limit for a result */
#define SPECIAL_SQL "SELECT DISTINCT name FROM pragma_function_list WHERE type <> 's' OR flags & 2048 = 0"
#define RANDOM_SQL  "SELECT 1 FROM sqlite_schema WHERE type = 'view' AND sql LIKE '%random%'"

enum mode {
	MODE_PLAIN,  /* there are no groups */
	MODE_GROUPS, /* the partitions group and aggregate */
	MODE_ROWS,   /* the partitions only join and filter */
};

struct splitting {
	struct split *out;
	struct select_form f;
	sqlite3 *db;
	size_t root;
	enum mode mode;
	bool ok;
	bool has_columns;  /* a base column is shipped */
	bool sends_having; /* each group lies in one partition */
	bool sends_limit;  /* with the ORDER BY */
	bool groups_for_distinct;
	struct buf special; /* the functions that are not deterministic and scalar, each name with a NUL */
	struct buf groups;  /* ", x" for each aggregate of DISTINCT x */
	struct buf list;    /* ", x" for each column of the partial SELECT */
	struct token_range
	    shipped[COLUMNS_MAX]; /* each gathered column's bytes in the list; empty: it is the client's */
};

struct column_ref {
	size_t table, to; /* to: the token after it */
	const struct remote_column *column;
};

enum aggregate { NO_AGGREGATE, COUNT, SUM, TOTAL, AVG, MIN, MAX };
static const char *const aggregate_names[] = {"", "count", "sum", "total", "avg", "min", "max"};

struct call {
	enum aggregate aggregate;
	bool is_distinct;
	struct token_range arguments; /* without DISTINCT */
	struct token_range rest;      /* from the opening parenthesis to the end of any FILTER */
};

static bool is_empty(struct token_range r)
{
	return r.from >= r.to;
}

/* ---- names */

static bool is_current_time(const struct sql_token *t)
{
	return sql_token_is_any(t, "CURRENT_DATE CURRENT_TIME CURRENT_TIMESTAMP");
}

/* A name in single quotes is a string unless it is qualified, and a few keywords never name a column. */
static bool may_be_column(const struct sql_token *t)
{
	return sql_token_is_name(t) && *t->start != '\'' && !sql_token_is_word(t, "NULL") && !is_current_time(t);
}

/* The first table that has the column. alias may be NULL. */
static bool find_column(const struct splitting *s, const struct sql_token *alias, const struct sql_token *name,
			struct column_ref *ref)
{
	for (ref->table = 0; ref->table < s->f.table_count; ref->table++) {
		const struct remote_schema *schema = s->out->tables[ref->table];

		if (alias != NULL && !sql_token_same_name(alias, &s->f.tables[ref->table].alias))
			continue;
		for (ref->column = schema->columns; ref->column < schema->columns + schema->column_count; ref->column++)
			if (sql_token_is_named(name, ref->column->name))
				return true;
	}
	return false;
}

/* Whether a column begins at token i. A keyword or an alias that has a column's name may be taken for that column; such
 * a word stays as it is, so this only ships a column that nobody reads. */
static bool column_at(const struct splitting *s, size_t i, struct column_ref *ref)
{
	const struct select_form *f = &s->f;
	size_t last = i;

	if (select_is_mark(f, i - 1, '.') || select_is_word(f, i - 1, "AS") || !sql_token_is_name(select_token(f, i)))
		return false;
	while (select_is_mark(f, last + 1, '.'))
		last += 2;
	ref->to = last + 1;
	if (last > i)
		return find_column(s, select_token(f, last - 2), select_token(f, last), ref);
	return may_be_column(select_token(f, i)) && !select_is_mark(f, i + 1, '(') &&
	       find_column(s, NULL, select_token(f, i), ref);
}

static bool is_column(const struct splitting *s, struct token_range r, struct column_ref *ref)
{
	return column_at(s, r.from, ref) && ref->to == r.to;
}

/* The expression of a result column. If it is shorter than the term, the term's last token may be an alias. */
static struct token_range without_alias(const struct select_form *f, struct token_range term)
{
	const struct sql_token *last = select_token(f, term.to - 1), *before = select_token(f, term.to - 2);

	if (term.to < term.from + 2 || !sql_token_is_name(last) || sql_token_is_any(last, "ISNULL NOTNULL"))
		return term;
	if (sql_token_is_word(before, "AS"))
		term.to -= 2;
	else if (before->kind != SQL_TOKEN_MARK || sql_token_is_mark(before, ')'))
		term.to--;
	return term;
}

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
	if (select_take_term(f, &list, &first) && !is_empty(list) && !select_has_word(f, call->arguments, "ORDER"))
		call->aggregate = NO_AGGREGATE; /* min(a, b) */
	return true;
}

static int take_special(void *arg, int count, char **values, char **names)
{
	(void)count;
	(void)names;
	buf_put(arg, values[0], strlen(values[0]) + 1);
	return 0;
}

/* Whether the router must call the function: it is another aggregate, a window function, or not deterministic. */
static bool is_special(struct splitting *s, const struct sql_token *name)
{
	if (sql_token_is_named(name, "min") || sql_token_is_named(name, "max"))
		return false;
	if (s->special.len == 0 &&
	    (sqlite3_exec(s->db, SPECIAL_SQL, take_special, &s->special, NULL) != SQLITE_OK || s->special.failed))
		s->ok = false;
	for (size_t at = 0; s->ok && at < s->special.len; at += strlen((const char *)s->special.data + at) + 1)
		if (sql_token_is_named(name, (const char *)s->special.data + at))
			return true;
	return false;
}

/* The functions of time read the clock for 'now', and also if they get no time: date(), strftime('%s'). */
static bool may_read_clock(const struct select_form *f, struct token_range r)
{
	for (size_t i = r.from; i < r.to; i++)
		if (is_current_time(select_token(f, i)) || sql_token_is_named(select_token(f, i), "now") ||
		    (select_is_mark(f, i, '(') && select_is_mark(f, i + 1 + select_is_word(f, i - 1, "strftime"), ')')))
			return true;
	return false;
}

static bool has_partial_form(const struct splitting *s, const struct call *call)
{
	const struct select_form *f = &s->f;
	size_t first = call->arguments.from;
	bool has_column = false;
	struct column_ref ref;

	for (size_t i = first; i < call->rest.to; i++) {
		if (column_at(s, i, &ref)) {
			has_column = true;
			i = ref.to - 1;
		} else if (*select_token(f, i)->start == '"' || select_is_word(f, i, "COLLATE") ||
			   select_is_word(f, i, "ORDER")) {
			return false; /* an alias in double quotes would silently become a string in the partial SELECT */
		}
	}
	if (call->is_distinct)
		return has_column && call->aggregate < MIN && call->rest.to == call->arguments.to + 1 &&
		       !may_read_clock(f, call->arguments);
	/* These forms keep the collation of a column. */
	return call->aggregate < MIN || !(select_is_mark(f, first, '+') || select_is_mark(f, first, '(') ||
					  select_is_word(f, first, "CAST") || select_is_word(f, first, "ALL"));
}

/* The mode that the calls in a range need. */
static enum mode mode_of(struct splitting *s, struct token_range r)
{
	enum mode mode = MODE_PLAIN;
	struct call call;

	for (size_t i = r.from; i < r.to; i++) {
		if (!call_at(&s->f, i, &call))
			continue;
		if (select_is_word(&s->f, call.rest.to, "OVER") ||
		    (call.aggregate == NO_AGGREGATE ? is_special(s, select_token(&s->f, i))
						    : !has_partial_form(s, &call)))
			return MODE_ROWS;
		if (call.aggregate != NO_AGGREGATE)
			mode = MODE_GROUPS;
	}
	return mode;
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

static void put_qualified(struct buf *out, const struct select_table *table, const struct remote_column *column)
{
	buf_put(out, table->alias.start, (size_t)(table->alias.end - table->alias.start));
	buf_put_u8(out, '.');
	sql_put_identifier(out, column->name, strlen(column->name));
}

/* A column keeps its name if that name alone means this column. */
static const char *ship_column(struct splitting *s, const struct column_ref *ref)
{
	size_t start = s->list.len;
	struct column_ref first;

	find_column(s, NULL, select_token(&s->f, ref->to - 1), &first);
	s->has_columns = true;
	buf_puts(&s->list, ", ");
	put_qualified(&s->list, &s->f.tables[ref->table], ref->column);
	return ship(s, start, first.column == ref->column ? ref->column->name : NULL, ref->column);
}

/* Ships the call with that aggregate in the place of its own. */
static const char *ship_aggregate(struct splitting *s, const struct call *call, enum aggregate aggregate)
{
	struct remote_column like = {.plain_type = "BLOB", .collation = "BINARY"};
	struct token_range rest = call->rest;
	size_t start = s->list.len;
	struct column_ref ref;

	buf_printf(&s->list, ", %s", aggregate_names[aggregate]);
	if (is_column(s, call->arguments, &ref)) {
		buf_put_u8(&s->list, '(');
		put_qualified(&s->list, &s->f.tables[ref.table], ref.column);
		rest.from = ref.to;
		like.collation = ref.column->collation;
	}
	select_put(&s->list, &s->f, rest);
	return ship(s, start, NULL, &like);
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
	       (may_be_column(select_token(f, i)) && token_names_rowid(select_token(f, i)));
}

/* Appends a clause as it reads the gathered table, and ships what it needs. */
static void put_gathered(struct splitting *s, struct buf *out, struct token_range r)
{
	const struct select_form *f = &s->f;
	const char *copied = select_token(f, r.from)->start, *name;
	struct column_ref ref;
	struct call call;

	for (size_t i = r.from, next; i < r.to && s->ok; i = next) {
		buf_put(out, copied, (size_t)(select_token(f, i)->start - copied));
		next = i + 1;
		if (s->mode == MODE_GROUPS && call_at(f, i, &call) && call.aggregate != NO_AGGREGATE &&
		    !call.is_distinct) {
			buf_put_u8(out, ' ');
			put_merged(s, out, &call);
			next = call.rest.to;
		} else if (!column_at(s, i, &ref)) {
			s->ok = !is_unknown_name(f, i);
			select_put(out, f, (struct token_range){i, next});
		} else if (name = ship_column(s, &ref), ref.to == next) {
			select_put(out, f, (struct token_range){i, next});
		} else {
			buf_puts(out, " " GATHERED ".");
			sql_put_identifier(out, name, strlen(name));
			buf_put_u8(out, ' ');
			next = ref.to;
		}
		copied = select_token(f, next - 1)->end;
	}
}

static const char *const keywords[SELECT_CLAUSES] = {
    [CLAUSE_FROM] = " FROM ", " WHERE ", " GROUP BY ", " HAVING ", " WINDOW ", " ORDER BY ", " LIMIT "};

static void put_final(struct splitting *s, const char *gathered_name)
{
	const struct token_range *clauses = s->f.clauses;
	struct buf *out = &s->out->final;

	/* The last min() or max() chooses the row of the other columns. SQLite visits ORDER BY before HAVING, and the
	 * partial SELECT must have its aggregates in that order too. */
	put_gathered(s, out, clauses[CLAUSE_SELECT]);
	put_gathered(s, out, clauses[CLAUSE_ORDER]);
	out->len = 0;
	buf_puts(out, s->f.is_distinct ? "SELECT DISTINCT " : "SELECT ");
	put_gathered(s, out, clauses[CLAUSE_SELECT]);
	buf_printf(out, " FROM %s AS " GATHERED, gathered_name);
	for (enum sql_clause c = CLAUSE_GROUP; c < SELECT_CLAUSES; c++) {
		buf_puts(out, is_empty(clauses[c]) ? "" : keywords[c]);
		put_gathered(s, out, clauses[c]);
	}
}

/* ---- the partial SELECT */

static bool is_sent(const struct splitting *s, enum sql_clause c)
{
	return !is_empty(s->f.clauses[c]) &&
	       (c == CLAUSE_FROM || c == CLAUSE_WHERE || (c == CLAUSE_GROUP && s->mode == MODE_GROUPS) ||
		(c == CLAUSE_HAVING && s->sends_having) || (c == CLAUSE_ORDER && s->sends_limit));
}

/* The number of the result column that a term of GROUP BY or ORDER BY may mean, or 0. It errs towards a number. */
static size_t ordinal_of(struct splitting *s, struct token_range term)
{
	const struct select_form *f = &s->f;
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
	const struct select_form *f = &s->f;
	const struct sql_token *alias = without_alias(f, term).to < term.to ? select_token(f, term.to - 1) : NULL;
	bool is_hidden = alias != NULL && find_column(s, NULL, alias, &(struct column_ref){0});
	struct token_range list, item;

	for (enum sql_clause c = CLAUSE_FROM; c <= CLAUSE_ORDER; c++) {
		if (!is_sent(s, c))
			continue;
		list = f->clauses[c];
		for (size_t i = list.from; alias != NULL && (!is_hidden || c == CLAUSE_ORDER) && i < list.to; i++)
			if (may_be_column(select_token(f, i)) && sql_token_same_name(select_token(f, i), alias))
				return true;
		while ((c == CLAUSE_GROUP || c == CLAUSE_ORDER) && select_take_term(f, &list, &item))
			if (ordinal_of(s, item) == number)
				return true;
	}
	return false;
}

static void put_named_results(struct splitting *s)
{
	struct token_range list = s->f.clauses[CLAUSE_SELECT], term;

	for (size_t number = 1; s->ok && select_take_term(&s->f, &list, &term); number++) {
		if (!s->groups_for_distinct && !is_named(s, term, number))
			continue;
		s->ok = s->ok && (s->mode != MODE_ROWS || mode_of(s, term) == MODE_PLAIN);
		while (s->ok && s->out->gathered->column_count < number) {
			add_gathered(s, NULL, NULL);
			buf_puts(&s->list, s->out->gathered->column_count < number ? ", NULL" : ", ");
		}
		select_put(&s->list, &s->f, term);
		if (s->groups_for_distinct)
			buf_printf(&s->groups, ", %zu", number);
	}
}

/* A partition needs LIMIT + OFFSET rows. The CAST keeps a sum that overflows an integer. */
static void put_limit(const struct select_form *f, struct buf *out)
{
	struct token_range limit = f->clauses[CLAUSE_LIMIT], offset = limit;
	size_t i = limit.from;

	while (i < limit.to && !select_is_mark(f, i, ',') && !select_is_word(f, i, "OFFSET"))
		i = f->tokens[i].next;
	buf_puts(out, keywords[CLAUSE_LIMIT]);
	if (i < limit.to) {
		*(select_is_mark(f, i, ',') ? &limit.from : &offset.from) = i + 1;
		*(select_is_mark(f, i, ',') ? &offset.to : &limit.to) = i;
		buf_puts(out, "(SELECT iif(n < 0, -1, CAST(n + max(0, 0 + (");
		select_put(out, f, offset);
		buf_puts(out, ")) AS INT)) FROM (SELECT 0 + (");
	}
	select_put(out, f, limit);
	buf_puts(out, i < f->clauses[CLAUSE_LIMIT].to ? ") AS n))" : "");
}

static void put_clause(const struct splitting *s, enum sql_clause c)
{
	if (!is_sent(s, c))
		return;
	buf_puts(&s->out->partial, keywords[c]);
	select_put(&s->out->partial, &s->f, s->f.clauses[c]);
}

static void put_where(const struct splitting *s, const struct catalog *catalog)
{
	const struct sql_token *alias = &s->f.tables[s->root].alias;
	struct buf *out = &s->out->partial;
	size_t start = out->len;

	buf_puts(out, keywords[CLAUSE_WHERE]);
	if (!table_put_owned(out, catalog, s->out->root_table, alias->start, (size_t)(alias->end - alias->start))) {
		out->len = start;
		put_clause(s, CLAUSE_WHERE);
	} else if (is_sent(s, CLAUSE_WHERE)) {
		buf_puts(out, " AND (");
		select_put(out, &s->f, s->f.clauses[CLAUSE_WHERE]);
		buf_put_u8(out, ')');
	}
}

static void put_partial(struct splitting *s, const struct catalog *catalog)
{
	struct buf *out = &s->out->partial;

	buf_puts(out,
		 s->f.is_distinct && s->mode == MODE_PLAIN && !s->groups_for_distinct ? "SELECT DISTINCT" : "SELECT");
	buf_put(out, s->list.data + 1, s->list.len - 1);
	put_clause(s, CLAUSE_FROM);
	put_where(s, catalog);
	put_clause(s, CLAUSE_GROUP);
	if (is_sent(s, CLAUSE_GROUP)) {
		buf_put(out, s->groups.data, s->groups.len);
	} else if (s->groups.len > 0) {
		buf_puts(out, " GROUP BY");
		buf_put(out, s->groups.data + 1, s->groups.len - 1);
	} else if (s->mode == MODE_GROUPS && s->has_columns) {
		buf_puts(out, " HAVING count(*) > 0"); /* the columns of an empty partition's row would be NULL */
	}
	put_clause(s, CLAUSE_HAVING);
	put_clause(s, CLAUSE_ORDER);
	if (s->sends_limit)
		put_limit(&s->f, out);
}

/* ---- choosing what the partitions do */

/* Whether a term of GROUP BY is the root's key, or the number of a result column that is. */
static bool is_root_key(struct splitting *s, struct token_range term)
{
	struct token_range list = s->f.clauses[CLAUSE_SELECT], result;
	const struct sql_token *t = select_token(&s->f, term.from);
	struct column_ref ref;

	if (term.to == term.from + 1 && t->start + strspn(t->start, "0123456789") == t->end)
		for (size_t n = ordinal_of(s, term); n > 0 && select_take_term(&s->f, &list, &result); n--)
			term = without_alias(&s->f, result);
	return is_column(s, term, &ref) && ref.column == &s->out->tables[s->root]->columns[s->out->root_table->key_cid];
}

/* The router computes each group's terms again, at a later time. That must not move a partition's group to another. */
static bool may_group_by_time(struct splitting *s)
{
	struct token_range list = s->f.clauses[CLAUSE_SELECT], term;

	while ((s->f.is_distinct || !is_empty(s->f.clauses[CLAUSE_GROUP])) && select_take_term(&s->f, &list, &term))
		if (may_read_clock(&s->f, term) && mode_of(s, term) == MODE_PLAIN)
			return true;
	return may_read_clock(&s->f, s->f.clauses[CLAUSE_GROUP]);
}

static void choose(struct splitting *s)
{
	const struct select_form *f = &s->f;
	struct token_range list = f->clauses[CLAUSE_GROUP], term;
	struct call call;

	s->mode = may_group_by_time(s) ? MODE_ROWS : is_empty(list) ? MODE_PLAIN : MODE_GROUPS;
	for (enum sql_clause c = CLAUSE_SELECT; c < SELECT_CLAUSES; c = c == CLAUSE_SELECT ? CLAUSE_GROUP : c + 1) {
		enum mode mode = mode_of(s, f->clauses[c]);

		s->mode = mode > s->mode ? mode : s->mode;
	}
	for (size_t i = 0; s->mode == MODE_GROUPS && i < f->count; i++) {
		if (i == f->clauses[CLAUSE_FROM].from)
			i = f->clauses[is_empty(f->clauses[CLAUSE_WHERE]) ? CLAUSE_FROM : CLAUSE_WHERE].to;
		if (call_at(f, i, &call) && call.aggregate != NO_AGGREGATE && call.is_distinct) {
			buf_puts(&s->groups, ", ");
			select_put(&s->groups, f, call.arguments);
		}
	}
	while (s->mode == MODE_GROUPS && s->groups.len == 0 && select_take_term(f, &list, &term))
		s->sends_having = s->sends_having || is_root_key(s, term);
	s->sends_limit =
	    !is_empty(f->clauses[CLAUSE_LIMIT]) && !f->is_distinct && (s->mode == MODE_PLAIN || s->sends_having);
	/* DISTINCT over the base columns would lose a row that only an expression tells apart, such as hex(name). */
	list = f->clauses[CLAUSE_SELECT];
	while (f->is_distinct && s->mode == MODE_PLAIN && select_take_term(f, &list, &term))
		s->groups_for_distinct =
		    s->groups_for_distinct || !is_column(s, without_alias(f, term), &(struct column_ref){0});
}

/* A subquery runs once in each partition, so it must give the same rows in all of them. */
static bool has_random_subquery(const struct splitting *s)
{
	const struct select_form *f = &s->f;
	const struct token_range all = {1, f->count};
	bool found = false;

	if (!select_has_subquery(f, all))
		return false;
	for (size_t i = all.from; i < all.to && !found; i++)
		found = sql_token_is_named(select_token(f, i), "random") ||
			sql_token_is_named(select_token(f, i), "randomblob");
	return found || !sql_query_int(s->db, NULL, "SELECT NOT EXISTS (%s)", RANDOM_SQL);
}

static bool read_tables(struct splitting *s, const struct catalog *catalog)
{
	for (size_t i = 0; i < s->f.table_count && s->ok; i++) {
		char *name = sql_token_name(&s->f.tables[i].name);
		const struct catalog_table *table = name != NULL ? catalog_find_table(catalog, name) : NULL;

		s->ok = table != NULL && table_schema_read(s->db, catalog, name, &s->out->tables[i]) == SQLITE_OK &&
			s->out->tables[i] != NULL && !s->out->tables[i]->is_virtual;
		sqlite3_free(name);
		if (s->ok && s->out->root_table == NULL && table->kind == TABLE_PARTITIONED) {
			s->root = i;
			s->out->root_table = table;
			s->out->root = s->f.tables[i];
		}
	}
	return s->ok && s->out->root_table != NULL && !s->out->root.is_outer;
}

/* Appends the text with the columns in the place of each *. SQLite treats their names as aliases. */
static void put_expanded(const struct splitting *s, struct buf *out)
{
	const struct select_form *f = &s->f;
	struct token_range list = f->clauses[CLAUSE_SELECT], term;
	const char *before = " ";

	select_put(out, f, (struct token_range){0, list.from});
	while (select_take_term(f, &list, &term)) {
		bool is_star = select_is_mark(f, term.to - 1, '*');

		for (size_t i = 0; is_star && i < f->table_count; i++) {
			const struct remote_schema *schema = s->out->tables[i];

			if (term.to > term.from + 1 &&
			    !sql_token_same_name(select_token(f, term.from), &f->tables[i].alias))
				continue;
			for (size_t j = 0; j < schema->column_count; j++, before = ", ") {
				buf_puts(out, before);
				put_qualified(out, &f->tables[i], &schema->columns[j]);
				buf_puts(out, " AS ");
				sql_put_identifier(out, schema->columns[j].name, strlen(schema->columns[j].name));
			}
		}
		if (!is_star) {
			buf_puts(out, before);
			select_put(out, f, term);
			before = ", ";
		}
	}
	buf_put_u8(out, ' ');
	select_put(out, f, (struct token_range){list.to, f->count});
}

/* Replaces s->f by the form of *text, which is the SELECT without * and with numbered parameters. */
static bool normalize(struct splitting *s, sqlite3_stmt *stmt, struct buf *text)
{
	struct buf expanded = {0};

	put_expanded(s, &expanded);
	if (!expanded.failed)
		parameters_number(text, stmt, (const char *)expanded.data, expanded.len);
	s->ok = !expanded.failed && !text->failed;
	buf_fini(&expanded);
	if (!s->ok || strcasestr((const char *)text->data, OWN_PREFIX) != NULL)
		return false;
	free(s->f.tokens);
	return select_form_read(&s->f, (const char *)text->data, text->len - 1);
}

static bool compose(struct splitting *s, const struct catalog *catalog, const char *gathered_name)
{
	struct split *out = s->out;
	sqlite3_stmt *partial = NULL;

	choose(s);
	put_named_results(s);
	put_final(s, gathered_name);
	if (out->gathered->column_count == 0) {
		buf_puts(&s->list, ", NULL");
		add_gathered(s, NULL, NULL);
	}
	if (!s->ok || s->list.failed || s->groups.failed)
		return false;
	put_partial(s, catalog);
	out->partial_params = parameters_finish(&out->partial);
	out->final_params = parameters_finish(&out->final);
	/* This fails if an aggregate names an alias, or if there are too many columns. */
	s->ok = !out->partial.failed && !out->final.failed &&
		sqlite3_prepare_v2(s->db, (const char *)out->partial.data, -1, &partial, NULL) == SQLITE_OK;
	sqlite3_finalize(partial);
	return s->ok;
}

bool split_select(struct split *out, const char *sql, size_t len, sqlite3_stmt *stmt, const struct catalog *catalog,
		  const char *gathered_name)
{
	struct splitting s = {.out = out, .db = sqlite3_db_handle(stmt), .ok = true};
	struct buf text = {0};
	bool is_split;

	*out = (struct split){.gathered = remote_schema_create("", gathered_name)};
	is_split = out->gathered != NULL && select_form_read(&s.f, sql, len) && read_tables(&s, catalog) &&
		   !has_random_subquery(&s) && normalize(&s, stmt, &text) && compose(&s, catalog, gathered_name);
	free(s.f.tokens);
	buf_fini(&s.special);
	buf_fini(&s.groups);
	buf_fini(&s.list);
	buf_fini(&text);
	return is_split;
}

void split_fini(struct split *split)
{
	buf_fini(&split->partial);
	buf_fini(&split->final);
	remote_schema_release(split->gathered);
	for (size_t i = 0; i < SELECT_TABLES_MAX; i++)
		remote_schema_release(split->tables[i]);
	*split = (struct split){0};
}
