/* federated_ref.c - see federated_ref.h. */
#include "federation/plan/federated_ref.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/sql/literal.h"

#define PORT_MAX            65535u
#define ARGUMENTS_BYTES_MAX 10000 /* of a table-valued function; an alias behind longer ones is not seen */

/* ---- what the token says */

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

enum query_code federated_ref_create(struct federated_ref *ref, const struct sql_token *t, const char *sql,
				     struct query_error *error)
{
	enum query_code code;

	*ref = (struct federated_ref){.start = (size_t)(t->start - sql), .end = (size_t)(t->end - sql)};
	code = put_host(ref->address, t, error);
	if (code == QUERY_OK)
		code = put_port(ref->address, t, error);
	if (code != QUERY_OK)
		return code;
	ref->table = malloc((size_t)(t->end - t->table_start) + 1);
	if (ref->table == NULL)
		return query_error_set(error, QUERY_INTERNAL, "out of memory");
	ref->table_len = sql_unquote(ref->table, t->table_start, t->end);
	return QUERY_OK;
}

/* ---- what stands behind it */

/* Words that go on after a table; any other one is its alias. */
static bool follows_table(const struct sql_token *t)
{
	static const char *const words[] = {
	    "ON",        "USING",  "WHERE", "GROUP",     "HAVING",  "ORDER",   "LIMIT",  "UNION", "EXCEPT",
	    "INTERSECT", "JOIN",   "LEFT",  "RIGHT",     "FULL",    "OUTER",   "INNER",  "CROSS", "NATURAL",
	    "SET",       "VALUES", "NOT",   "RETURNING", "INDEXED", "DEFAULT", "SELECT",
	};
	size_t i;

	for (i = 0; i < sizeof(words) / sizeof(words[0]); i++)
		if (sql_token_is_word(t, words[i]))
			return true;
	return false;
}

/* WINDOW is a name unless it is WINDOW name AS; WITH is one unless it follows INSERT INTO t. */
static bool is_alias(struct sql_lexer ahead, const struct sql_token *next, bool written)
{
	struct sql_token name, after;

	if (sql_token_is_word(next, "WINDOW")) {
		ahead.p = next->end;
		sql_token_peek(ahead, &name, &after);
		return !sql_token_is_name(&name) || !sql_token_is_word(&after, "AS");
	}
	if (sql_token_is_word(next, "WITH"))
		return !written;
	return sql_token_is_word(next, "AS") || (sql_token_is_name(next) && !follows_table(next));
}

/* Moves behind the parenthesis that closes the one at ahead->p. Gives up after ARGUMENTS_BYTES_MAX, for this is done
 * for every reference of a query. */
static void skip_parentheses(struct sql_lexer *ahead)
{
	const char *end = ahead->end;

	if (end - ahead->p > ARGUMENTS_BYTES_MAX)
		ahead->end = ahead->p + ARGUMENTS_BYTES_MAX;
	sql_take_parentheses(ahead);
	ahead->end = end;
}

void federated_ref_look_behind(struct sql_lexer ahead, const char *sql, struct federated_ref *ref)
{
	struct sql_token next, after;

	sql_token_peek(ahead, &next, &after);
	if (sql_token_is_mark(&next, '(') && !ref->written) {
		ref->has_arguments = true;
		skip_parentheses(&ahead);
		sql_token_peek(ahead, &next, &after);
	}
	ref->has_alias = is_alias(ahead, &next, ref->written);
	if (ref->has_alias) {
		ref->has_bare_alias = !sql_token_is_word(&next, "AS");
		ahead.p = ref->has_bare_alias ? next.end : after.end;
		sql_token_peek(ahead, &next, &after);
	}
	if (sql_token_is_word(&next, "INDEXED") && sql_token_is_word(&after, "BY")) {
		ahead.p = after.end;
		sql_token_peek(ahead, &after, NULL);
	} else if (!sql_token_is_word(&next, "NOT") || !sql_token_is_word(&after, "INDEXED")) {
		return;
	}
	ref->hint = (size_t)(next.start - sql);
	ref->hint_end = (size_t)(after.end - sql);
}

/* ---- written again */

void federated_ref_put_shipped(void *arg, struct buf *out, const struct federated_ref *ref)
{
	(void)arg;
	buf_puts(out, "main.");
	sql_put_identifier(out, ref->table, ref->table_len);
}

void federated_ref_put_local(void *arg, struct buf *out, const struct federated_ref *ref)
{
	struct buf name = {0};

	(void)arg;
	buf_puts(&name, ref->address);
	buf_put_u8(&name, '@');
	buf_put(&name, ref->table, ref->table_len);
	sql_put_identifier(out, (const char *)name.data, name.len);
	out->failed = out->failed || name.failed;
	buf_fini(&name);
	if (ref->has_alias || ref->is_operand)
		return;
	buf_puts(out, " AS ");
	sql_put_identifier(out, ref->table, ref->table_len);
}

void federated_ref_name(char *out, size_t size, const struct federated_ref *ref)
{
	if (snprintf(out, size, "%s@%.*s", ref->address, ref->table_len > 100 ? 100 : (int)ref->table_len,
		     ref->table) >= (int)size)
		out[size - 1] = '\0';
}
