/* admin_sql.c - see admin_sql.h. Asked for every request: what SQLite understands is told apart by its first word. */
#include "common/api/admin_sql.h"

#include <stdio.h>
#include <string.h>

#include "common/base/integer.h"
#include "common/sql/statement_kind.h"

#define LIST_MAX   32 /* addresses of one partition */
#define DIGITS     "0123456789"
#define NAME_CHARS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ-_." DIGITS

static const struct {
	const char *words, *arguments;
} syntax[ADMIN_KIND_COUNT] = {
    [ADMIN_ADD_REPLICA] = {"ADD REPLICA", " host:port [READONLY]"},
    [ADMIN_REMOVE_REPLICA] = {"REMOVE REPLICA", " host:port, or nodeN"},
    [ADMIN_SHOW_REPLICAS] = {"SHOW REPLICAS", ""},
    [ADMIN_START_FEED] = {"START FEED", ""},
    [ADMIN_STOP_FEED] = {"STOP FEED", ""},
    [ADMIN_SHOW_FEED] = {"SHOW FEED", ""},
    [ADMIN_SHOW_SINKS] = {"SHOW SINKS", ""},
    [ADMIN_REMOVE_SINK] = {"REMOVE SINK", " name"},
    [ADMIN_ADD_PARTITION] = {"ADD PARTITION", " host:port[, host:port]..."},
    [ADMIN_ALTER_PARTITION] = {"ALTER PARTITION", " number ADDRESS host:port[, host:port]... [CONFIRM]"},
    [ADMIN_REMOVE_PARTITION] = {"REMOVE PARTITION", " number"},
    [ADMIN_REBALANCE_PARTITIONS] = {"REBALANCE PARTITIONS", " [CHECK | REPAIR]"},
    [ADMIN_STOP_REBALANCE] = {"STOP REBALANCE", ""},
    [ADMIN_SHOW_PARTITIONS] = {"SHOW PARTITIONS", ""},
    [ADMIN_ABANDON_PARTITION] = {"ABANDON PARTITION", " number [CONFIRM]"},
    [ADMIN_SHOW_QUERIES] = {"SHOW QUERIES", ""},
    [ADMIN_SHOW_STATEMENTS] = {"SHOW STATEMENTS", ""},
    [ADMIN_CANCEL_QUERY] = {"CANCEL QUERY", " 'id'"},
    [ADMIN_RESET_STATEMENTS] = {"RESET STATEMENTS", ""},
};

/* Sets *l after the first two words, if they are those of such a statement. */
static enum admin_kind kind_of(const struct query_statement *s, struct sql_lexer *l)
{
	const char *end = s->sql + s->sql_len;

	*l = (struct sql_lexer){sql_skip_blank(s->sql, end), end};
	if (!sql_runs_alone(sql_kind_of(l->p, end)))
		return ADMIN_NONE;
	for (enum admin_kind kind = ADMIN_NONE + 1; kind < ADMIN_KIND_COUNT; kind++)
		if (sql_take(l, syntax[kind].words))
			return kind;
	return ADMIN_NONE;
}

/* An address is not an SQL token, so an argument without quotes extends to the next white space, comma or semicolon. */
static bool take_argument(struct sql_lexer *l, char out[ADMIN_ARGUMENT_MAX])
{
	const char *start = sql_skip_space(l->p, l->end), *p = start;
	bool is_quoted = p < l->end && (*p == '\'' || *p == '"');

	if (is_quoted)
		p = sql_find_closer(p + 1, l->end, sql_closer(p, l->end));
	else if (start > l->p || start[-1] == ',')
		while (p < l->end && *p != ';' && *p != ',' && sql_skip_white(p, l->end) == p)
			p++;
	if (p == NULL || p - start - 2 * is_quoted >= ADMIN_ARGUMENT_MAX)
		return false;
	l->p = p;
	return snprintf(out, ADMIN_ARGUMENT_MAX, "%.*s", (int)(p - start) - 2 * is_quoted, start + is_quoted) > 0;
}

static bool is_host_and_port(const char *address)
{
	bool is_ipv6 = address[0] == '[';
	size_t len = is_ipv6 ? strspn(address + 1, DIGITS "abcdefABCDEF:.") + 1 : strspn(address, NAME_CHARS);
	const char *port = address + len + is_ipv6;

	if (len <= is_ipv6 || (is_ipv6 && address[len] != ']') || *port++ != ':')
		return false;
	return *port != '0' && integer_parse(port, 1, UINT16_MAX, NULL);
}

/* Appends the addresses to joined, unless that is NULL. */
static bool take_list(struct sql_lexer *l, struct buf *joined)
{
	char address[ADMIN_ARGUMENT_MAX];
	unsigned count = 0;

	do {
		if (++count > LIST_MAX || !take_argument(l, address) || !is_host_and_port(address))
			return false;
		if (joined != NULL)
			buf_printf(joined, "%s%s", count > 1 ? "," : "", address);
	} while (sql_take_mark(l, ','));
	return true;
}

void admin_sql_put_addresses(struct buf *out, const struct admin_statement *s)
{
	if (s->list != NULL)
		take_list(&(struct sql_lexer){s->list, s->list_end}, out);
	buf_put_u8(out, '\0');
}

static bool take_arguments(struct sql_lexer *l, struct admin_statement *out)
{
	if (strncmp(syntax[out->kind].arguments, " number", strlen(" number")) == 0) {
		char digits[ADMIN_ARGUMENT_MAX];
		uint64_t number;

		if (!take_argument(l, digits) || !integer_parse(digits, 0, INT32_MAX, &number))
			return false;
		out->partition = (unsigned)number;
		out->is_confirmed = out->kind == ADMIN_ABANDON_PARTITION && sql_take(l, "CONFIRM");
		if (out->kind != ADMIN_ALTER_PARTITION || !sql_take(l, "ADDRESS"))
			return out->kind != ADMIN_ALTER_PARTITION;
	} else if (out->kind == ADMIN_REBALANCE_PARTITIONS) {
		out->checks = sql_take(l, "CHECK");
		out->repairs = !out->checks && sql_take(l, "REPAIR");
		return true;
	} else if (out->kind == ADMIN_REMOVE_SINK) {
		return take_argument(l, out->sink);
	} else if (out->kind == ADMIN_CANCEL_QUERY) {
		return take_argument(l, out->query_id);
	} else if (out->kind != ADMIN_ADD_PARTITION) {
		return syntax[out->kind].arguments[0] == '\0' || take_argument(l, out->address);
	}
	out->list = l->p;
	out->list_end = l->end;
	return take_list(l, NULL);
}

enum query_code admin_sql_parse(const struct query_request *request, struct admin_statement *out,
				struct query_error *error)
{
	const struct query_statement *s = request->statements;
	struct sql_lexer l;
	bool ok;

	memset(out, 0, sizeof(*out));
	while (s < request->statements + request->statement_count && (out->kind = kind_of(s, &l)) == ADMIN_NONE)
		s++;
	if (out->kind == ADMIN_NONE)
		return QUERY_OK;
	ok = request->statement_count == 1 && take_arguments(&l, out);
	if (ok && out->kind == ADMIN_ALTER_PARTITION)
		out->is_confirmed = sql_take(&l, "CONFIRM");
	if (ok && out->kind == ADMIN_ADD_REPLICA)
		out->readonly = sql_take(&l, "READONLY") || sql_take(&l, "NONVOTING");
	out->is_everywhere = ok && out->kind == ADMIN_START_FEED && sql_take(&l, "ON ALL PARTITIONS");
	if (!ok || sql_skip_blank(l.p, l.end) != l.end || s->param_count != 0)
		return query_error_set(error, QUERY_BAD_REQUEST,
				       "expected %s%s, alone in its request and without parameters",
				       syntax[out->kind].words, syntax[out->kind].arguments);
	return QUERY_OK;
}
