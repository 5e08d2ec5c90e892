/*
 * federated_text.c - see federated_text.h.
 *
 * One walk over the tokens (table_walk.h). A table that is no reference and no common table expression in scope counts
 * as a table of this node; so does a table-valued function unless it is known to look at nothing but its arguments.
 */
#include "federation/plan/federated_text.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/base/array.h"
#include "common/base/memory.h"
#include "common/sql/json_tables.h"
#include "common/sql/literal.h"
#include "common/sql/lock_clause.h"
#include "common/sql/splitter.h"
#include "common/sql/statement_kind.h"

#define PORT_MAX            65535u
#define ARGUMENTS_BYTES_MAX 10000 /* of a table-valued function; an alias behind longer ones is not seen */

/* ---- one reference */

static enum query_code bad_host(const struct sql_token *t, struct query_error *error)
{
	return query_error_set(error, QUERY_SQL_ERROR,
			       "\"%.*s\" is not a host: expected a name, an IPv4 address, or an IPv6 address in []",
			       sql_shown_len(t->start, t->host_end), t->start);
}

/* One text for each address, so that texts can be compared: lower case, IPv6 as inet_ntop() writes it. */
static enum query_code put_host(char out[FEDERATED_ADDRESS_MAX], const struct sql_token *t, struct query_error *error)
{
	size_t len = (size_t)(t->host_end - t->start), i;
	char text[INET6_ADDRSTRLEN] = "";
	struct in6_addr address;

	if (*t->start == '[') {
		if (len - 2 < sizeof(text))
			memcpy(text, t->start + 1, len - 2);
		if (inet_pton(AF_INET6, text, &address) != 1)
			return bad_host(t, error);
		inet_ntop(AF_INET6, &address, text, sizeof(text));
		snprintf(out, FEDERATED_ADDRESS_MAX, "[%s]", text);
		return QUERY_OK;
	}
	if (len > SQL_HOST_MAX || *t->start == '-' || t->host_end[-1] == '-' || t->host_end[-1] == '.')
		return bad_host(t, error);
	for (i = 0; i < len; i++) {
		if (t->start[i] == '.' && t->start[i + 1] == '.')
			return bad_host(t, error);
		out[i] = t->start[i] >= 'A' && t->start[i] <= 'Z' ? (char)(t->start[i] + 32) : t->start[i];
	}
	out[len] = '\0';
	return QUERY_OK;
}

static enum query_code put_port(char out[FEDERATED_ADDRESS_MAX], const struct sql_token *t, struct query_error *error)
{
	size_t len = strlen(out);
	unsigned port = 0;
	const char *p;

	for (p = t->host_end + 1; *p != '@' && port <= PORT_MAX; p++)
		port = port * 10 + (unsigned)(*p - '0');
	if (port == 0 || port > PORT_MAX)
		return query_error_set(error, QUERY_SQL_ERROR, "the port in \"%.*s\" must be from 1 to %u",
				       sql_shown_len(t->start, t->table_start), t->start, PORT_MAX);
	snprintf(out + len, FEDERATED_ADDRESS_MAX - len, ":%u", port);
	return QUERY_OK;
}

/* Reads the arguments, the alias and the hint. The arguments are limited, because each reference in them does the same. */
static void read_suffix(struct federated_ref *ref, struct sql_lexer l, const char *sql)
{
	struct sql_lexer arguments = {l.p, l.p + MIN(l.end - l.p, ARGUMENTS_BYTES_MAX)};
	struct sql_token alias;
	const char *hint;

	ref->has_arguments = !ref->written && sql_take_parentheses(&arguments);
	l.p = arguments.p;
	ref->has_alias = sql_take_alias(&l, &alias);
	hint = sql_skip_space(l.p, l.end);
	if (sql_take_hint(&l)) {
		ref->hint = (size_t)(hint - sql);
		ref->hint_end = (size_t)(l.p - sql);
	}
}

/* The host and the port have no quotes to be doubled, so the table's name keeps its offset. */
static size_t unquote_table(char *out, const struct sql_token *quoted, const struct sql_token *inside)
{
	const size_t offset = (size_t)(inside->table_start - inside->start);
	const size_t len = sql_unquote(out, quoted->start, quoted->end) - offset;

	memmove(out, out + offset, len + 1);
	return len;
}

/* Reads the reference at which the walk stands; sql is the text's beginning. QUERY_OK: ref->table is to be freed.
 * SQL_ERROR: it is malformed, or no such host or port can be. INTERNAL: out of memory. */
static enum query_code federated_ref_create(struct federated_ref *ref, const struct table_walk *w, const char *sql,
					    struct query_error *error)
{
	struct sql_lexer l = {w->token.start, w->lexer.end};
	struct sql_token t;
	struct errmsg em;

	if (sql_token_read(&l, &t, &em) != DB_OK)
		return query_error_set(error, QUERY_SQL_ERROR, "%s", em.text);
	*ref = (struct federated_ref){.start = (size_t)(t.start - sql),
				      .end = (size_t)(t.end - sql),
				      .is_operand = w->use == USE_IN,
				      .written = w->use == USE_WRITE};
	if (sql_token_open_quoted_ref(&w->token, &t))
		ref->quoted = w->token;
	if (put_host(ref->address, &t, error) != QUERY_OK || put_port(ref->address, &t, error) != QUERY_OK)
		return error->code;
	ref->table = malloc(ref->end - ref->start + 1);
	if (ref->table == NULL)
		return query_error_set(error, QUERY_INTERNAL, "out of memory");
	ref->table_len = ref->quoted.kind == SQL_TOKEN_QUOTED ? unquote_table(ref->table, &ref->quoted, &t)
							      : sql_unquote(ref->table, t.table_start, t.end);
	if (!ref->is_operand)
		read_suffix(ref, l, sql);
	return QUERY_OK;
}

/* ---- written again */

static void federated_ref_put_alias(struct buf *out, const struct federated_ref *ref)
{
	if (ref->has_alias || ref->is_operand)
		return;
	buf_puts(out, " AS ");
	if (ref->quoted.kind == SQL_TOKEN_QUOTED)
		buf_put(out, ref->quoted.start, (size_t)(ref->quoted.end - ref->quoted.start));
	else
		sql_put_identifier(out, ref->table, ref->table_len);
}

void federated_ref_put_shipped(void *, struct buf *out, const struct federated_ref *ref)
{
	buf_puts(out, "main.");
	sql_put_identifier(out, ref->table, ref->table_len);
	if (ref->quoted.kind == SQL_TOKEN_QUOTED && !ref->has_arguments)
		federated_ref_put_alias(out, ref);
}

void federated_ref_put_local(void *, struct buf *out, const struct federated_ref *ref)
{
	struct buf name = {0};

	buf_puts(&name, ref->address);
	buf_put_u8(&name, '@');
	buf_put(&name, ref->table, ref->table_len);
	sql_put_identifier(out, (const char *)name.data, name.len);
	out->failed = out->failed || name.failed;
	buf_fini(&name);
	federated_ref_put_alias(out, ref);
}

void federated_ref_name(char *out, size_t size, const struct federated_ref *ref)
{
	snprintf(out, size, "%s@%.100s", ref->address, ref->table);
}

/* ---- a text */

struct scan {
	const char *sql;
	struct table_walk walk;
	struct local_names *names; /* NULL: quoted names are local */
	size_t target;             /* the quoted reference that the present statement writes, plus 1 */
	size_t qualifier_room;
	struct query_error *error;
	struct federated_text *f;
	size_t ref_room, statement_room;
	struct federated_statement *statement; /* the present one; NULL between statements */
	enum split_stage stage;                /* with the present token */
	bool needs_recent_sqlite; /* the statement has a JSON table that is not portable */
};

static enum query_code out_of_memory(struct scan *s)
{
	return query_error_set(s->error, QUERY_INTERNAL, "out of memory");
}

static bool same_address(const struct federated_text *f, size_t first, size_t count)
{
	size_t i;

	for (i = 1; i < count; i++)
		if (strcmp(f->refs[first].address, f->refs[first + i].address) != 0)
			return false;
	return count > 0;
}

static enum query_code check_depth(struct scan *s, size_t depth)
{
	if (depth >= FEDERATED_DEPTH_MAX)
		return query_error_set(s->error, QUERY_SQL_ERROR, "parentheses are nested too deeply (at most %d)",
				       FEDERATED_DEPTH_MAX);
	return QUERY_OK;
}

/* ---- tables */

static void take_name(struct scan *s)
{
	const struct table_walk *w = &s->walk;
	const struct sql_cte *cte = table_walk_cte(w);
	struct sql_lexer ahead = w->lexer;

	if (table_walk_is_at_pure_function(w))
		return;
	if (w->use != USE_WRITE && sql_is_json_table(&w->token) && sql_take_mark(&ahead, '('))
		s->needs_recent_sqlite = true;
	else
		s->statement->names_local |= cte == NULL;
	s->statement->writes_local |= w->use == USE_WRITE;
}

/* "CREATE VIEW": what the statement is, for messages. */
static void put_statement_name(const struct scan *s, char *out, size_t size)
{
	struct sql_lexer l = {s->sql + s->statement->start, s->walk.lexer.end};
	struct sql_token first = sql_token_take(&l), second = sql_token_take(&l);
	int second_len;

	if (sql_token_is_any(&second, "TEMP TEMPORARY UNIQUE"))
		second = sql_token_take(&l);
	second_len = second.kind == SQL_TOKEN_WORD ? (int)MIN(second.end - second.start, 20) : 0;
	snprintf(out, size, "%.*s%s%.*s", (int)MIN(first.end - first.start, 20), first.start, second_len > 0 ? " " : "",
		 second_len, second.start);
	for (; *out != '\0'; out++)
		*out = (char)toupper((unsigned char)*out);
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
	if (sql_token_is_mark(&s->walk.before, '.'))
		return query_error_set(s->error, QUERY_SQL_ERROR,
				       "%s: no schema may stand before a table of another node", name);
	if (s->walk.use == USE_NONE)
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
	enum query_code code = federated_ref_create(&ref, &s->walk, s->sql, s->error);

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
	f->refs[f->ref_count++] = ref;
	s->statement->ref_count++;
	if (ref.written && ref.quoted.kind == SQL_TOKEN_QUOTED)
		s->target = f->ref_count;
	return QUERY_OK;
}

/* ---- quoted names */

/* Views and triggers may name a local table that does not exist yet. */
static bool is_at_quoted_ref(struct scan *s)
{
	return s->names != NULL && s->statement->verb != FEDERATED_OTHER && s->stage < SPLIT_TRIGGER &&
	       local_names_lack(s->names, &s->walk);
}

static bool is_in_returning(const struct table_walk *w)
{
	return (w->outer.len > 0 ? w->outer.data[0] : w->clause) == CLAUSE_RETURNING;
}

static bool is_at_qualifier(const struct scan *s)
{
	const struct table_walk *w = &s->walk;
	struct sql_lexer ahead = w->lexer;

	return s->target != 0 && is_in_returning(w) &&
	       sql_token_same_name(&w->token, &s->f->refs[s->target - 1].quoted) && sql_take_mark(&ahead, '.');
}

static enum query_code take_qualifier(struct scan *s)
{
	struct federated_text *f = s->f;

	if (!memory_charge(sizeof(*f->qualifiers)) ||
	    !ARRAY_RESERVE(f->qualifiers, s->qualifier_room, f->qualifier_count + 1))
		return out_of_memory(s);
	f->qualifiers[f->qualifier_count++] = (struct federated_qualifier){
	    (size_t)(s->walk.token.start - s->sql), (size_t)(s->walk.token.end - s->sql), s->target - 1};
	return QUERY_OK;
}

/* A subquery in RETURNING that reads the written table again gets the same name as the qualifiers. */
static enum query_code take_quoted_ref(struct scan *s)
{
	const enum query_code code = take_ref(s);

	if (code == QUERY_OK && s->target != 0 && is_in_returning(&s->walk) &&
	    sql_token_same_name(&s->walk.token, &s->f->refs[s->target - 1].quoted))
		s->f->refs[s->f->ref_count - 1].quoted.kind = SQL_TOKEN_END;
	return code;
}

/* ---- statements */

/* A WITH counts as a read until the walk finds a table that it writes. */
static void read_verb(struct scan *s, struct federated_statement *st)
{
	struct sql_lexer l = {s->walk.token.start, s->walk.lexer.end};
	const enum sql_kind kind = sql_kind_of(l.p, s->walk.token.end);

	if (sql_take_keyword(&l, "EXPLAIN FEDERATED")) {
		const enum sql_kind explained = sql_kind_of(l.p, l.end);

		st->verb = FEDERATED_PLAN;
		st->names_local = explained != SQL_READ && explained != SQL_WITH && explained != SQL_DML;
		st->writes_local = explained == SQL_DDL && sql_outline_head(l.p, l.end).selects;
		st->body = (size_t)(l.p - s->sql);
	} else if (kind == SQL_READ || kind == SQL_WITH) {
		st->verb = sql_comes_next(l, "EXPLAIN") ? FEDERATED_EXPLAIN : FEDERATED_READ;
	} else if (kind == SQL_DML || (kind == SQL_DDL && sql_outline_head(l.p, l.end).selects)) {
		st->verb = FEDERATED_WRITE;
		st->names_local = st->writes_local = kind == SQL_DDL;
	}
}

static enum query_code begin_statement(struct scan *s)
{
	struct federated_text *f = s->f;
	size_t at = (size_t)(s->walk.token.start - s->sql);

	if (!memory_charge(sizeof(*f->statements)) ||
	    !ARRAY_RESERVE(f->statements, s->statement_room, f->statement_count + 1))
		return out_of_memory(s);
	s->statement = &f->statements[f->statement_count++];
	*s->statement =
	    (struct federated_statement){.start = at, .body = at, .verb = FEDERATED_OTHER, .first_ref = f->ref_count};
	read_verb(s, s->statement);
	return QUERY_OK;
}

static void end_statement(struct scan *s)
{
	struct federated_statement *st = s->statement;
	bool writes_remote = false;

	/* The other cluster's SQLite may be older, so it gets such a statement only if that cannot run here. */
	for (size_t i = 0; i < st->ref_count; i++)
		writes_remote |= s->f->refs[st->first_ref + i].written;
	st->names_local |= s->needs_recent_sqlite && !writes_remote;
	s->needs_recent_sqlite = false;
	st->end = (size_t)(s->walk.token.start - s->sql);
	st->one_address = same_address(s->f, st->first_ref, st->ref_count);
	s->statement = NULL;
	s->target = 0;
}

/* depth is that before the present token. */
static enum query_code step(struct scan *s, size_t depth)
{
	const struct table_walk *w = &s->walk;

	if (w->use == USE_WRITE && depth == 0 && s->statement->verb == FEDERATED_READ)
		s->statement->verb = FEDERATED_WRITE;
	if (w->token.kind == SQL_TOKEN_REF)
		return take_ref(s);
	if (is_at_quoted_ref(s))
		return take_quoted_ref(s);
	if (is_at_qualifier(s))
		return take_qualifier(s);
	if (sql_token_is_mark(&w->token, '(')) {
		s->statement->optimizes |= sql_token_is_named(&w->before, "optimize");
		return w->outer.failed ? out_of_memory(s) : check_depth(s, depth + 1);
	}
	if (w->use != USE_NONE)
		take_name(s);
	return QUERY_OK;
}

static enum query_code scan_all(struct scan *s)
{
	enum query_code code = QUERY_OK;

	do {
		const size_t depth = s->walk.outer.len;

		s->stage = table_walk_step(&s->walk) ? splitter_advance(s->stage, &s->walk.token) : SPLIT_BLANK;
		if (s->stage != SPLIT_BLANK && s->statement == NULL)
			code = begin_statement(s);
		if (s->stage == SPLIT_BLANK && s->statement != NULL)
			end_statement(s);
		else if (code == QUERY_OK && s->stage != SPLIT_BLANK)
			code = step(s, depth);
	} while (code == QUERY_OK && s->walk.token.kind != SQL_TOKEN_END);
	return code;
}

static enum query_code refuse_locks(const struct scan *s)
{
	struct lock_clauses clauses;

	for (size_t i = 0; i < s->f->statement_count && s->f->ref_count > 0; i++)
		if (sql_find_lock_clauses(&clauses, s->sql + s->f->statements[i].start,
					  s->sql + s->f->statements[i].end))
			return query_error_set(s->error, QUERY_SQL_ERROR,
					       "FOR UPDATE cannot be used with tables of other clusters");
	return QUERY_OK;
}

enum query_code federated_text_scan(struct federated_text **out, const char *sql, size_t len, struct local_names *names,
				    struct query_error *error)
{
	struct scan s = {
	    .sql = sql, .walk.lexer = {sql, sql + len}, .names = names, .error = error, .f = calloc(1, sizeof(**out))};
	enum query_code code = s.f != NULL ? scan_all(&s) : out_of_memory(&s);

	if (code == QUERY_OK)
		code = refuse_locks(&s);
	*out = code == QUERY_OK && s.f->statement_count > 0 ? s.f : NULL;
	if (*out == NULL)
		federated_text_free(s.f);
	table_walk_end(&s.walk);
	return code;
}

void federated_text_drop_if_local(struct federated_text **f)
{
	if (*f != NULL && (*f)->ref_count == 0) {
		federated_text_free(*f);
		*f = NULL;
	}
}

void federated_text_free(struct federated_text *f)
{
	size_t i;

	if (f == NULL)
		return;
	for (i = 0; i < f->ref_count; i++)
		free(f->refs[i].table);
	free(f->refs);
	free(f->statements);
	free(f->qualifiers);
	free(f);
}

/* ---- rewriting */

/* Appends text without references. *next is the first qualifier that has not been passed. */
static void put_between(struct buf *out, const struct federated_text *f, const char *sql, size_t at, size_t end,
			size_t *next)
{
	for (; *next < f->qualifier_count && f->qualifiers[*next].end <= end; ++*next) {
		const struct federated_qualifier *q = &f->qualifiers[*next];

		if (q->start < at)
			continue;
		buf_put(out, sql + at, q->start - at);
		sql_put_identifier(out, f->refs[q->ref].table, f->refs[q->ref].table_len);
		at = q->end;
	}
	buf_put(out, sql + at, end - at);
}

void federated_text_rewrite(struct buf *out, const struct federated_text *f, const char *sql, size_t start, size_t end,
			    federated_ref_put_fn put, void *arg)
{
	size_t at = start, qualifier = 0, i;

	for (i = 0; i < f->ref_count; i++) {
		const struct federated_ref *ref = &f->refs[i];

		if (ref->start < start || ref->end > end)
			continue;
		put_between(out, f, sql, at, ref->start, &qualifier);
		/* The replacement must not merge with its neighbours, as in FROM[::1]:80@t"alias". */
		if (ref->start > at && isalpha((unsigned char)sql[ref->start - 1]))
			buf_put_u8(out, ' ');
		put(arg, out, ref);
		at = ref->end;
		if (at < end && sql[at] == '"')
			buf_put_u8(out, ' ');
	}
	put_between(out, f, sql, at, end, &qualifier);
}
