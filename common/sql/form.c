/* form.c - see form.h. */
#include "common/sql/form.h"

#include <assert.h>
#include <sys/param.h>

#include "common/sql/table_walk.h"

#define FNV_PRIME  0x100000001b3u
#define LEVELS     16 /* of parentheses, in which lists are shortened */
#define LIST_SHARE 16 /* A shortened list keeps the items that begin in this fraction of the text's size. */
#define NAMES_KEPT 32
#define NO_DEPTH   (-1)

#define BEFORE_DDL_NAME "TABLE INDEX VIEW TRIGGER EXISTS COLUMN ADD DROP RENAME TO REFERENCES ANALYZE REINDEX"
#define CLAUSES         "SELECT FROM WHERE GROUP HAVING WINDOW ORDER LIMIT UNION INTERSECT EXCEPT SET RETURNING ON WITH"

/* One pass over a statement. */
struct pass {
	struct sql_form *form;
	size_t size;
	bool shortens_lists, hides_all_quotes;
	int depth; /* of parentheses */

	size_t list_limits[LEVELS]; /* the length of the text from which each open list omits its items */
	int omitted_depth;          /* of the list whose items are being omitted */

	int values_depth; /* of the outermost parentheses that begin where a value would */
	bool is_in_between, follows_distinct_from;
	struct sql_token names[NAMES_KEPT]; /* the last tokens in double quotes that were kept */
	size_t name_count;
	struct table_walk *walk; /* follows the pass to each token in single quotes; NULL: all of them are values */
};

/* ---- the text */

static void put_text(struct pass *p, bool after_space, const char *token, size_t len)
{
	struct sql_form *form = p->form;

	if (form->is_cut || p->omitted_depth != NO_DEPTH)
		return;
	if (after_space)
		form->text[form->len++] = ' ';
	if (form->len + len + sizeof(" …") >= p->size) {
		form->is_cut = true;
		len = strlen(token = "…");
	}
	memcpy(form->text + form->len, token, len);
	form->len += len;
}

static void put(struct pass *p, bool after_space, const char *token, size_t len)
{
	uint64_t hash = p->form->hash + len;

	for (size_t i = 0; i < len; i++)
		hash = (hash ^ (uint8_t)(token[i] | (token[i] & 0x40) >> 1)) * FNV_PRIME;
	p->form->hash = hash;
	put_text(p, after_space, token, len);
}

/* Each byte of an operator is hashed alone, so that a form has the same hash in all releases. */
static void put_token(struct pass *p, bool after_space, const struct sql_token *t)
{
	const size_t len = t->kind == SQL_TOKEN_MARK ? 1 : (size_t)(t->end - t->start);

	for (const char *part = t->start; part < t->end; part += len)
		put(p, after_space && part == t->start, part, len);
}

/* Decides whether the text has t and what follows. Lists of tables stay whole, because they identify a statement. */
static void shorten_list(struct pass *p, const struct sql_token *t, const struct sql_token *before)
{
	const bool begins_clause =
	    sql_token_is_mark(t, ';') || (sql_token_is_any(t, CLAUSES) && !sql_token_is_word(before, "DISTINCT"));

	if (p->depth == p->omitted_depth && (begins_clause || sql_token_is_mark(t, ')')))
		p->omitted_depth = NO_DEPTH;
	if (p->omitted_depth != NO_DEPTH || p->depth < 0 || p->depth >= LEVELS)
		return;
	if (sql_token_is_any(t, "FROM ON WITH") && begins_clause) {
		p->list_limits[p->depth] = SIZE_MAX;
	} else if (begins_clause || sql_token_is_mark(before, '(') || before->kind == SQL_TOKEN_END) {
		p->list_limits[p->depth] = p->form->len + p->size / LIST_SHARE;
	} else if (sql_token_is_mark(t, ',') && p->form->len >= p->list_limits[p->depth]) {
		put_text(p, false, ", …", strlen(", …"));
		p->omitted_depth = p->depth;
	}
}

/* ---- values */

static bool begins_item(const struct sql_token *before)
{
	return sql_token_is_mark(before, '(') || sql_token_is_mark(before, ',');
}

static bool is_operator(const struct pass *p, const struct sql_token *t)
{
	if (t->kind == SQL_TOKEN_MARK)
		return t->end[-1] == '=' || t->end[-1] == '<' || t->end[-1] == '>' || t->end[-1] == '|';
	return sql_token_is_any(t, "LIKE GLOB MATCH REGEXP IS IN BETWEEN THEN ELSE DEFAULT VALUES") ||
	       p->follows_distinct_from || (p->is_in_between && sql_token_is_word(t, "AND"));
}

/* Follows the places where values usually stand. l is the position after t. */
static void track_values(struct pass *p, const struct sql_lexer *l, const struct sql_token *t,
			 const struct sql_token *before)
{
	if (p->values_depth == NO_DEPTH) {
		const bool is_call = t->kind == SQL_TOKEN_WORD && l->p < l->end && *l->p == '(';

		if ((is_call || sql_token_is_mark(t, '(')) && is_operator(p, before))
			p->values_depth = p->depth + 1;
	} else if (sql_token_is_word(t, "SELECT") || (sql_token_is_mark(t, ')') && p->depth == p->values_depth)) {
		p->values_depth = NO_DEPTH;
	}
	p->follows_distinct_from = sql_token_is_word(before, "DISTINCT") && sql_token_is_word(t, "FROM");
	p->is_in_between = sql_token_is_word(t, "BETWEEN") || (p->is_in_between && !sql_token_is_word(before, "AND"));
}

static bool is_quoted_string(const struct pass *p, struct sql_lexer after, const struct sql_token *t,
			     const struct sql_token *before)
{
	const size_t len = (size_t)(t->end - t->start);

	if (sql_token_is_mark(before, '.') || sql_take_mark(&after, '.') || sql_take_mark(&after, '(') ||
	    (!p->follows_distinct_from && sql_token_is_any(before, "AS FROM JOIN INTO UPDATE SET TABLE COLLATE IN")))
		return false;
	if (p->hides_all_quotes)
		return true;
	if (p->values_depth == NO_DEPTH && !is_operator(p, before))
		return false;
	for (const struct sql_token *name = p->names; name < p->names + MIN(p->name_count, NAMES_KEPT); name++)
		if ((size_t)(name->end - name->start) == len && memcmp(name->start, t->start, len) == 0)
			return false;
	return true;
}

static bool is_quoted_name(struct table_walk *walk, struct sql_lexer after, const struct sql_token *t,
			   const struct sql_token *before)
{
	if (sql_token_is_mark(before, '.') || sql_take_mark(&after, '.') || sql_take_mark(&after, '(') ||
	    sql_token_is_any(before, BEFORE_DDL_NAME))
		return true;
	while (walk->lexer.p < t->end)
		if (!table_walk_step(walk))
			return false;
	return walk->token.start == t->start && walk->use != USE_NONE;
}

/* Whether t is a value. If t is the sign of a number, this takes the number too. */
static bool take_value(const struct pass *p, struct sql_lexer *l, const struct sql_token *t,
		       const struct sql_token *before)
{
	struct sql_lexer ahead = *l;

	if (*t->start == '"')
		return is_quoted_string(p, *l, t, before);
	if (*t->start == '\'' && p->walk != NULL && is_quoted_name(p->walk, *l, t, before))
		return false;
	if (t->kind == SQL_TOKEN_WORD)
		return (begins_item(before) || sql_token_is_operator(before, "= == != <= >=")) &&
		       sql_token_is_any(t, "NULL TRUE FALSE");
	if (!sql_token_is_mark(t, '-'))
		return t->kind == SQL_TOKEN_VARIABLE || (sql_token_is_literal(t) && !sql_token_is_word(before, "AS"));
	if (before->kind == SQL_TOKEN_MARK ? *before->start == ')'
					   : !sql_token_is_any(before, "SELECT BETWEEN AND OR IS WHEN THEN ELSE LIMIT"))
		return false;
	if (sql_token_take(&ahead).kind != SQL_TOKEN_NUMBER)
		return false;
	*l = ahead;
	return true;
}

/* A row with a subquery stays in the form, because it may be the expensive part. */
static bool take_row(struct sql_lexer *l)
{
	int depth = sql_take_mark(l, '(');
	struct sql_token t;

	while (depth > 0 && sql_token_next(l, &t) && !sql_token_is_any(&t, "SELECT VALUES"))
		if ((depth += sql_token_is_mark(&t, '(') - sql_token_is_mark(&t, ')')) == 0)
			return true;
	return false;
}

/* Skips the items of a list that follow, for as long as they are values, or rows in parentheses. */
static void skip_items(const struct pass *p, struct sql_lexer *l, bool are_rows)
{
	struct sql_lexer ahead = *l;
	struct sql_token comma = sql_token_take(&ahead), t;

	while (sql_token_is_mark(&comma, ',') &&
	       (are_rows ? take_row(&ahead) : sql_token_next(&ahead, &t) && take_value(p, &ahead, &t, &comma))) {
		const char *item_end = ahead.p;

		comma = sql_token_take(&ahead);
		if (are_rows || sql_token_is_mark(&comma, ',') || sql_token_is_mark(&comma, ')'))
			l->p = item_end;
	}
}

/* ---- a statement */

/* ORMs number their savepoints. */
static bool is_savepoint_name(const struct sql_token *t)
{
	return sql_token_is_name(t) && !sql_token_is_any(t, "SAVEPOINT RELEASE ROLLBACK TRANSACTION TO");
}

static void begin_pass(struct pass *p, struct sql_lexer l)
{
	if (p->walk != NULL) {
		table_walk_end(p->walk);
		*p->walk = (struct table_walk){.lexer = l};
	}
	p->form->hash = p->form->len = 0;
	p->form->is_cut = p->size == 0;
	p->depth = 0;
	p->omitted_depth = p->values_depth = NO_DEPTH;
	p->is_in_between = p->follows_distinct_from = false;
	p->name_count = 0;
}

static void run_pass(struct pass *p, struct sql_lexer l)
{
	const bool has_quotes = memchr(l.p, '"', (size_t)(l.end - l.p)) != NULL;
	struct sql_token t, before = {.end = l.p};
	int rows_depth = NO_DEPTH, by_depth = NO_DEPTH; /* the levels of parentheses that VALUES and BY are in */
	bool begins_list = false, names_savepoint = false;

	for (begin_pass(p, l); sql_token_next(&l, &t); before = t) {
		bool is_column = t.kind == SQL_TOKEN_NUMBER && t.end - t.start <= 2 && p->depth == by_depth &&
				 (begins_item(&before) || sql_token_is_word(&before, "BY"));
		bool is_value =
		    (names_savepoint && is_savepoint_name(&t)) || (!is_column && take_value(p, &l, &t, &before));

		if (sql_token_is_mark(&t, ';') && !sql_token_is_mark(&before, ';') &&
		    sql_skip_blank(l.p, l.end) == l.end)
			break;
		if (before.kind == SQL_TOKEN_END)
			names_savepoint = sql_token_is_any(&t, "SAVEPOINT RELEASE ROLLBACK");
		if (has_quotes)
			track_values(p, &l, &t, &before);
		if (*t.start == '"' && !is_value)
			p->names[p->name_count++ % NAMES_KEPT] = t;
		if (p->shortens_lists)
			shorten_list(p, &t, &before);
		if (is_value)
			put(p, t.start > before.end, "?", 1);
		else
			put_token(p, t.start > before.end, &t);
		p->depth += sql_token_is_mark(&t, '(') - sql_token_is_mark(&t, ')');
		if (is_value && begins_list) {
			skip_items(p, &l, false);
		} else if (sql_token_is_mark(&t, ')') && p->depth == rows_depth) {
			skip_items(p, &l, true);
			rows_depth = NO_DEPTH;
		} else if (sql_token_is_word(&t, "VALUES")) {
			rows_depth = p->depth;
		} else if (sql_token_is_word(&t, "BY")) {
			by_depth = p->depth;
		} else if (by_depth >= 0 && (p->depth < by_depth || sql_token_is_mark(&t, ';') ||
					     sql_token_is_any(&t, "LIMIT SELECT RETURNING"))) {
			by_depth = NO_DEPTH;
		}
		begins_list = sql_token_is_mark(&t, '(') && sql_token_is_word(&before, "IN");
		t.end = l.p;
	}
}

static size_t count_double_quoted(struct sql_lexer l)
{
	struct sql_token t;
	size_t count = 0;

	while (sql_token_next(&l, &t))
		count += *t.start == '"';
	return count;
}

void sql_form_with(struct sql_form *form, const char *sql, size_t len, struct sql_form_options options)
{
	const struct sql_lexer l = {sql_skip_blank(sql, sql + len), sql + len};
	struct pass p = {.form = form, .size = options.size};
	struct table_walk walk;

	assert(p.size == 0 || (p.size >= LIST_SHARE && p.size <= SQL_FORM_SIZE));
	if (options.keeps_quoted_names && memchr(sql, '\'', len) != NULL) {
		walk = (struct table_walk){0};
		p.walk = &walk;
	}
	run_pass(&p, l);
	if (options.quoted_strings > 0 && count_double_quoted(l) - p.name_count < options.quoted_strings) {
		p.hides_all_quotes = true;
		run_pass(&p, l);
	}
	if (form->is_cut && p.size > 0) {
		p.shortens_lists = true;
		run_pass(&p, l);
	}
	if (p.walk != NULL)
		table_walk_end(&walk);
	form->text[form->len] = '\0';
	form->hash = (form->hash ^ form->hash >> 32) | (uint64_t)1 << 63;
}

void sql_form_of(struct sql_form *form, const char *sql, size_t len)
{
	sql_form_with(form, sql, len, (struct sql_form_options){.size = SQL_FORM_SIZE});
}

uint64_t sql_form_hash(const char *sql, size_t len, uint64_t quoted_strings)
{
	struct sql_form form;

	sql_form_with(&form, sql, len, (struct sql_form_options){.quoted_strings = quoted_strings});
	return form.hash;
}
