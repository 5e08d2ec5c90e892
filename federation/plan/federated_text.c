/*
 * federated_text.c - see federated_text.h.
 *
 * One pass over the tokens. A table may come after FROM, JOIN, INTO, UPDATE, IN, after commas in a FROM clause, and in
 * parentheses that stand there. Any name found in such a place that is no reference and no common table expression in
 * sight counts as a table of this node; so does a table-valued function unless it is known to look at nothing but its
 * arguments.
 */
#include "federation/plan/federated_text.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/array.h"
#include "common/base/memory.h"
#include "common/sql/splitter.h"
#include "common/sql/statement_kind.h"
#include "federation/plan/federated_scopes.h"

struct scan {
	const char *sql;
	struct sql_lexer lexer;
	struct sql_token token;           /* the present one */
	struct sql_token before, before2; /* the last one and the one before that */
	struct query_error *error;
	struct federated_text *f;
	size_t ref_room, query_room, statement_room;
	struct federated_scopes scopes;
	struct federated_statement *statement; /* the present one; NULL between statements */
	struct sql_token verb;                 /* of the present statement, when it is a WITH: of what follows */
	bool verb_seen;                        /* the statement proper has begun */
	bool target;                           /* the table that comes next is what the statement changes */
	bool target_seen;
	bool operand; /* the table that comes next is that of x IN table */
	enum split_stage stage; /* with the present token */
};

static enum query_code out_of_memory(struct scan *s)
{
	return query_error_set(s->error, QUERY_INTERNAL, "out of memory");
}

static struct federated_scope *scope_of(struct scan *s)
{
	return federated_scopes_now(&s->scopes);
}

static bool is_word(const struct scan *s, const char *keyword)
{
	return sql_token_is_word(&s->token, keyword);
}

/* ---- parentheses */

static bool same_address(const struct federated_text *f, size_t first, size_t count)
{
	size_t i;

	for (i = 1; i < count; i++)
		if (strcmp(f->refs[first].address, f->refs[first + i].address) != 0)
			return false;
	return count > 0;
}

/* The parentheses that close may hold a query to ship. It takes the place of those within it. */
static enum query_code note_query(struct scan *s, size_t end)
{
	const struct federated_scope *scope = scope_of(s);
	struct federated_text *f = s->f;
	size_t count = f->ref_count - scope->first_ref;

	if (!scope->is_select || scope->local || scope->outer_most < s->scopes.depth ||
	    !same_address(f, scope->first_ref, count))
		return QUERY_OK;
	while (f->query_count > 0 && f->queries[f->query_count - 1].start >= scope->start)
		f->query_count--;
	if (!memory_charge(sizeof(*f->queries)) || !ARRAY_RESERVE(f->queries, s->query_room, f->query_count + 1))
		return out_of_memory(s);
	f->queries[f->query_count++] = (struct federated_query){.start = scope->start,
								.end = end,
								.first_ref = scope->first_ref,
								.ref_count = count,
								.statement = f->statement_count - 1,
								.has_params = scope->params};
	return QUERY_OK;
}

static enum query_code close_parenthesis(struct scan *s)
{
	enum query_code code;

	if (s->scopes.depth == 0)
		return QUERY_OK; /* one too many: SQLite will say so */
	code = note_query(s, (size_t)(s->token.start - s->sql));
	federated_scopes_close(&s->scopes);
	return code;
}

/* ---- tables */

static void name_local(struct scan *s)
{
	scope_of(s)->local = true;
	s->statement->names_local = true;
	if (s->target)
		s->statement->writes_local = true;
}

/* They see their arguments alone. Others (full-text tables, pragma functions) read the database. */
static bool is_pure_function(const struct sql_token *name)
{
	return sql_token_is_word(name, "json_each") || sql_token_is_word(name, "json_tree");
}

/* A name where a table is expected. */
static void take_name(struct scan *s)
{
	struct sql_token next;
	bool local;

	sql_token_peek(s->lexer, &next, NULL);
	if (s->target)
		local = true;
	else if (sql_token_is_mark(&next, '('))
		local = !is_pure_function(&s->token);
	else
		local = sql_token_is_mark(&next, '.') || !federated_scopes_use_cte(&s->scopes, &s->token);
	if (local)
		name_local(s);
}

/* ---- references */

/* "CREATE VIEW": what the statement is, for messages. */
static void put_statement_name(const struct scan *s, char *out, size_t size)
{
	struct sql_lexer ahead = s->lexer;
	struct sql_token first, second;
	size_t i;

	ahead.p = s->sql + s->statement->start;
	sql_token_peek(ahead, &first, &second);
	if (sql_token_is_word(&second, "TEMP") || sql_token_is_word(&second, "TEMPORARY") ||
	    sql_token_is_word(&second, "UNIQUE")) {
		ahead.p = second.end;
		sql_token_peek(ahead, &second, NULL);
	}
	snprintf(out, size, "%.*s%s%.*s", (int)(first.end - first.start > 20 ? 20 : first.end - first.start),
		 first.start, second.kind == SQL_TOKEN_WORD ? " " : "",
		 second.kind == SQL_TOKEN_WORD ? (int)(second.end - second.start > 20 ? 20 : second.end - second.start)
					       : 0,
		 second.start);
	for (i = 0; out[i] != '\0'; i++)
		if (out[i] >= 'a' && out[i] <= 'z')
			out[i] = (char)(out[i] - 32);
}

static enum query_code check_place(struct scan *s, const struct federated_ref *ref)
{
	char what[48], name[FEDERATED_NAME_MAX];

	federated_ref_name(name, sizeof(name), ref);
	if (s->statement->verb == FEDERATED_OTHER || s->stage >= SPLIT_TRIGGER) {
		put_statement_name(s, what, sizeof(what));
		return query_error_set(s->error, QUERY_SQL_ERROR,
				       "%s: tables of other nodes may be named in SELECT, INSERT, UPDATE, DELETE and "
				       "CREATE TABLE … AS, not in %s",
				       name, what);
	}
	if (sql_token_is_mark(&s->before, '.'))
		return query_error_set(s->error, QUERY_SQL_ERROR,
				       "%s: no schema may stand before a table of another node", name);
	if (!scope_of(s)->expect)
		return query_error_set(s->error, QUERY_SQL_ERROR,
				       "%s: a table of another node may stand only where a table's name may; name its "
				       "columns by its alias or the bare table name",
				       name);
	return QUERY_OK;
}

static enum query_code take_ref(struct scan *s)
{
	struct federated_text *f = s->f;
	struct federated_ref ref;
	enum query_code code = federated_ref_create(&ref, &s->token, s->sql, s->error);

	if (code != QUERY_OK)
		return code;
	code = check_place(s, &ref);
	if (code == QUERY_OK && f->ref_count == FEDERATED_REFS_MAX)
		code = query_error_set(s->error, QUERY_SQL_ERROR,
				       "more than %d tables of other nodes are named in one text", FEDERATED_REFS_MAX);
	if (code == QUERY_OK &&
	    (!memory_charge(sizeof(*f->refs)) || !ARRAY_RESERVE(f->refs, s->ref_room, f->ref_count + 1)))
		code = out_of_memory(s);
	if (code != QUERY_OK) {
		free(ref.table);
		return code;
	}
	ref.statement = f->statement_count - 1;
	ref.written = s->target;
	ref.is_operand = s->operand;
	if (!s->operand)
		federated_ref_look_behind(s->lexer, s->sql, &ref);
	f->refs[f->ref_count++] = ref;
	s->statement->ref_count++;
	scope_of(s)->expect = false;
	s->target = false;
	return QUERY_OK;
}

/* ---- words */

static bool ends_from_clause(const struct scan *s)
{
	static const char *const words[] = {"WHERE",  "GROUP",     "HAVING", "ORDER",     "LIMIT", "UNION",
					    "EXCEPT", "INTERSECT", "SET",    "RETURNING", "VALUES"};
	struct sql_token next, after;
	size_t i;

	for (i = 0; i < sizeof(words) / sizeof(words[0]); i++)
		if (is_word(s, words[i]))
			return true;
	if (!is_word(s, "WINDOW"))
		return false;
	sql_token_peek(s->lexer, &next, &after);
	return sql_token_is_name(&next) && sql_token_is_word(&after, "AS");
}

/* IS [NOT] DISTINCT FROM compares. */
static bool is_comparing_from(const struct scan *s)
{
	return sql_token_is_word(&s->before, "DISTINCT") &&
	       (sql_token_is_word(&s->before2, "IS") || sql_token_is_word(&s->before2, "NOT"));
}

static void expect_table(struct scan *s, bool target)
{
	scope_of(s)->expect = true;
	s->operand = false;
	s->target = target && s->scopes.depth == 0 && !s->target_seen;
	s->target_seen = s->target_seen || s->target;
}

/* CREATE [TEMP] TABLE … AS: what follows fills a table of this node. */
static bool begins_filling(const struct scan *s)
{
	struct sql_lexer ahead = s->lexer;

	if (s->scopes.depth > 0 || s->statement->verb != FEDERATED_OTHER || !is_word(s, "AS"))
		return false;
	ahead.p = s->sql + s->statement->start;
	return sql_take(&ahead, "CREATE TABLE") || sql_take(&ahead, "CREATE TEMP TABLE") ||
	       sql_take(&ahead, "CREATE TEMPORARY TABLE");
}

/* A word where no table is expected. */
static void step_word(struct scan *s)
{
	struct federated_scope *scope = scope_of(s);
	struct sql_token next;

	if (begins_filling(s)) {
		s->statement->verb = FEDERATED_WRITE;
		s->statement->names_local = s->statement->writes_local = true;
	} else if (is_word(s, "SELECT") || is_word(s, "VALUES")) {
		scope->is_select = true;
		scope->in_from = false;
	} else if (is_word(s, "FROM") && !is_comparing_from(s)) {
		scope->in_from = true;
		expect_table(s, sql_token_is_word(&s->verb, "DELETE"));
	} else if (is_word(s, "JOIN")) {
		scope->in_from = true;
		expect_table(s, false);
	} else if (is_word(s, "INTO")) {
		expect_table(s, true);
	} else if (is_word(s, "IN")) {
		sql_token_peek(s->lexer, &next, NULL);
		if (!sql_token_is_mark(&next, '(')) {
			expect_table(s, false);
			s->operand = true;
		}
	} else if (ends_from_clause(s)) {
		scope->in_from = false;
	} else if (!scope->in_from && federated_begins_with_clause(s->lexer, &s->token)) {
		scope->with = WITH_NAME;
	}
}

/* The word a statement is known by. */
static void take_verb(struct scan *s)
{
	struct federated_statement *st = s->statement;
	enum sql_kind kind = sql_kind_of(s->token.start, s->token.end);

	s->verb_seen = true;
	s->verb = s->token;
	if (is_word(s, "UPDATE"))
		expect_table(s, true);
	if (st->verb == FEDERATED_EXPLAIN || st->verb == FEDERATED_PLAN)
		return;
	if (kind == SQL_READ || kind == SQL_DML)
		st->verb = kind == SQL_READ ? FEDERATED_READ : FEDERATED_WRITE;
}

/* In a statement before its verb: EXPLAIN and its words, WITH, the verb. */
static void step_before_verb(struct scan *s)
{
	struct federated_statement *st = s->statement;

	if (is_word(s, "EXPLAIN")) {
		st->verb = FEDERATED_EXPLAIN;
	} else if (st->verb == FEDERATED_EXPLAIN && (is_word(s, "QUERY") || is_word(s, "PLAN"))) {
		return;
	} else if (sql_token_is_word(&s->before, "EXPLAIN") && is_word(s, "FEDERATED")) {
		st->verb = FEDERATED_PLAN;
		st->body = (size_t)(s->token.end - s->sql);
	} else if (federated_begins_with_clause(s->lexer, &s->token)) {
		scope_of(s)->with = WITH_NAME;
		if (st->verb == FEDERATED_OTHER)
			st->verb = FEDERATED_READ; /* unless it turns out to write */
	} else {
		take_verb(s);
		step_word(s);
	}
}

/* A table is expected and this is what came. */
static void step_expecting(struct scan *s)
{
	struct federated_scope *scope = scope_of(s);

	if (is_word(s, "SELECT") || is_word(s, "VALUES") || federated_begins_with_clause(s->lexer, &s->token)) {
		scope->expect = false;
		scope->in_from = false;
		step_word(s);
	} else if (s->target && is_word(s, "OR")) {
		return; /* UPDATE OR IGNORE t */
	} else if (s->target && sql_token_is_word(&s->before, "OR") && s->token.kind == SQL_TOKEN_WORD) {
		return;
	} else {
		if (sql_token_is_name(&s->token))
			take_name(s);
		scope->expect = false;
		s->target = false;
	}
}

/* ---- statements */

static enum query_code begin_statement(struct scan *s)
{
	struct federated_text *f = s->f;
	size_t at = (size_t)(s->token.start - s->sql);

	if (!memory_charge(sizeof(*f->statements)) ||
	    !ARRAY_RESERVE(f->statements, s->statement_room, f->statement_count + 1))
		return out_of_memory(s);
	s->statement = &f->statements[f->statement_count++];
	*s->statement =
	    (struct federated_statement){.start = at, .body = at, .verb = FEDERATED_OTHER, .first_ref = f->ref_count};
	s->verb = (struct sql_token){.kind = SQL_TOKEN_END};
	s->verb_seen = s->target = s->target_seen = false;
	return federated_scopes_begin(&s->scopes, at, f->ref_count, s->error);
}

static void end_statement(struct scan *s)
{
	struct federated_statement *st = s->statement;

	st->end = (size_t)(s->token.start - s->sql);
	st->one_address = same_address(s->f, st->first_ref, st->ref_count);
	s->statement = NULL;
}

static enum query_code step(struct scan *s)
{
	struct federated_scope *scope = scope_of(s);

	if (s->token.kind == SQL_TOKEN_REF)
		return take_ref(s);
	if (federated_scopes_take_with(&s->scopes, s->lexer, &s->token))
		return QUERY_OK;
	if (sql_token_is_mark(&s->token, '(')) {
		s->target = false;
		s->statement->optimizes = s->statement->optimizes || sql_token_is_word(&s->before, "optimize");
		return federated_scopes_open(&s->scopes, (size_t)(s->token.end - s->sql), s->f->ref_count, s->error);
	}
	if (sql_token_is_mark(&s->token, ')'))
		return close_parenthesis(s);
	if (s->token.kind == SQL_TOKEN_VARIABLE)
		scope->params = true;
	if (scope->expect)
		step_expecting(s);
	else if (sql_token_is_mark(&s->token, ',') && scope->in_from)
		expect_table(s, false);
	else if (s->token.kind == SQL_TOKEN_WORD && s->scopes.depth == 0 && !s->verb_seen)
		step_before_verb(s);
	else if (s->token.kind == SQL_TOKEN_WORD)
		step_word(s);
	return QUERY_OK;
}

static enum query_code scan_all(struct scan *s)
{
	enum query_code code = QUERY_OK;
	struct errmsg em;

	do {
		s->before2 = s->before;
		s->before = s->token;
		if (sql_token_read(&s->lexer, &s->token, &em) != DB_OK)
			return query_error_set(s->error, QUERY_SQL_ERROR, "%s", em.text);
		s->stage = s->token.kind == SQL_TOKEN_END ? SPLIT_BLANK : splitter_advance(s->stage, &s->token);
		if (s->stage != SPLIT_BLANK && s->statement == NULL)
			code = begin_statement(s);
		if (s->stage == SPLIT_BLANK && s->statement != NULL)
			end_statement(s);
		else if (code == QUERY_OK && s->stage != SPLIT_BLANK && s->stage != SPLIT_STEP_ENDED)
			code = step(s);
	} while (code == QUERY_OK && s->token.kind != SQL_TOKEN_END);
	return code;
}

enum query_code federated_text_scan(struct federated_text **out, const char *sql, size_t len, struct query_error *error)
{
	struct scan *s = calloc(1, sizeof(*s));
	enum query_code code = QUERY_OK;

	*out = NULL;
	if (s != NULL)
		s->f = calloc(1, sizeof(*s->f));
	if (s == NULL || s->f == NULL)
		code = query_error_set(error, QUERY_INTERNAL, "out of memory");
	if (code == QUERY_OK) {
		s->sql = sql;
		s->lexer = (struct sql_lexer){sql, sql + len};
		s->error = error;
		code = scan_all(s);
	}
	if (code == QUERY_OK && s->f->ref_count > 0) {
		*out = s->f;
		s->f = NULL;
	}
	if (s != NULL) {
		federated_text_free(s->f);
		federated_scopes_fini(&s->scopes);
	}
	free(s);
	return code;
}

void federated_text_free(struct federated_text *f)
{
	size_t i;

	if (f == NULL)
		return;
	for (i = 0; i < f->ref_count; i++)
		free(f->refs[i].table);
	free(f->refs);
	free(f->queries);
	free(f->statements);
	free(f);
}

/* ---- rewriting */

void federated_text_rewrite(struct buf *out, const struct federated_text *f, const char *sql, size_t start, size_t end,
			    federated_ref_put_fn put, void *arg)
{
	size_t at = start, i;

	for (i = 0; i < f->ref_count; i++) {
		const struct federated_ref *ref = &f->refs[i];

		if (ref->start < start || ref->end > end)
			continue;
		buf_put(out, sql + at, ref->start - at);
		put(arg, out, ref);
		at = ref->end;
	}
	buf_put(out, sql + at, end - at);
}
