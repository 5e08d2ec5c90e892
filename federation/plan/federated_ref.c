/* federated_ref.c - see federated_ref.h. */
#include "federation/plan/federated_ref.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "common/sql/literal.h"

#define PORT_MAX            65535u
#define ARGUMENTS_BYTES_MAX 10000 /* of a table-valued function; an alias behind longer ones is not seen */

/* ---- reading */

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
	bool has_as;

	ref->has_arguments = !ref->written && sql_take_parentheses(&arguments);
	l.p = arguments.p;
	has_as = sql_comes_next(l, "AS");
	ref->has_alias = sql_take_alias(&l, &alias);
	ref->has_bare_alias = ref->has_alias && !has_as;
	hint = sql_skip_space(l.p, l.end);
	if (sql_take_hint(&l)) {
		ref->hint = (size_t)(hint - sql);
		ref->hint_end = (size_t)(l.p - sql);
	}
}

enum query_code federated_ref_create(struct federated_ref *ref, const struct table_walk *w, const char *sql,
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
	if (put_host(ref->address, &t, error) != QUERY_OK || put_port(ref->address, &t, error) != QUERY_OK)
		return error->code;
	ref->table = malloc((size_t)(t.end - t.table_start) + 1);
	if (ref->table == NULL)
		return query_error_set(error, QUERY_INTERNAL, "out of memory");
	ref->table_len = sql_unquote(ref->table, t.table_start, t.end);
	if (!ref->is_operand)
		read_suffix(ref, l, sql);
	return QUERY_OK;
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
