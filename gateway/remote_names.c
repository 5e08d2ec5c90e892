/* remote_names.c - see remote_names.h. */
#include "gateway/remote_names.h"

#include <ctype.h>

#include "common/sql/splitter.h"
#include "engine/query/local_tables.h"
#include "engine/transaction/effects.h"
#include "gateway/parsed_size.h"

/* "as_of" may name a table that has been dropped. So may a role with rights on tables, if that has just happened. */
static bool allows_quoted(const struct front_request *req)
{
	return req->query->as_of[0] == '\0' && !auth_grant_is_restricted(http_request_grant(req->http));
}

static enum query_code scan(struct front_request *req, struct query_error *error)
{
	struct local_names names = local_names_of(req->worker->conn);
	enum query_code code;

	federated_request_free(req->federated);
	parsed_size_begin();
	code = federated_request_scan(&req->federated, req->query, allows_quoted(req) ? &names : NULL, error);
	return parsed_size_end(req->http, false, code, error);
}

static enum query_code set_kind(struct front_request *req, struct query_error *error)
{
	static const enum request_kind kinds[] = {[FEDERATED_SHIP_READ] = REQUEST_SHIP_READ,
						  [FEDERATED_SHIP_WRITE] = REQUEST_SHIP_WRITE,
						  [FEDERATED_RUN_HERE] = REQUEST_JOIN,
						  [FEDERATED_FILL_HERE] = REQUEST_FILL};
	enum federated_plan plan;

	req->kind = REQUEST_SQL;
	if (req->federated == NULL)
		return QUERY_OK;
	if (req->query->qualifies_columns)
		return query_error_set(error, QUERY_BAD_REQUEST,
				       "\"column_names\": \"qualified\" does not go with tables of other clusters");
	req->federated->hops = front_request_hops(req);
	if (federated_request_plan(req->federated, &plan, error) != QUERY_OK)
		return error->code;
	req->kind = kinds[plan];
	return QUERY_OK;
}

static bool may_write(const struct query_request *request)
{
	for (size_t i = 0; i < request->statement_count; i++)
		if (script_effect_of(request->statements[i].sql, request->statements[i].sql_len) != SCRIPT_READS)
			return true;
	return false;
}

static bool is_in_remote_nodes(struct remote_access *access, const struct sql_token *name)
{
	char address[FEDERATED_ADDRESS_MAX] = "";
	struct sql_token ref;

	if (!sql_token_open_quoted_ref(name, &ref))
		return false;
	for (size_t i = 0; i + 1 < sizeof(address) && ref.start[i] != '@'; i++)
		address[i] = (char)tolower((unsigned char)ref.start[i]);
	return remote_access_has_entry(access, address);
}

enum query_code remote_names_check_new(const struct front_request *req, const struct query_statement *text,
				       struct query_error *error)
{
	const char *p = text->sql, *end = p + text->sql_len;

	for (; (p = sql_skip_blank(p, end)) < end; p = sql_statement_end(p, end)) {
		struct sql_lexer l = {p, end};
		struct sql_outline head;

		if (!sql_take_keyword(&l, "CREATE") && !sql_take_keyword(&l, "ALTER"))
			continue;
		head = sql_outline_head(p, end);
		if (head.verb == VERB_RENAME_TABLE)
			head.name = head.new_name;
		if (head.verb >= VERB_CREATE_TABLE &&
		    is_in_remote_nodes(frontend_get_options(req->worker->frontend)->access, &head.name))
			return query_error_set(error, QUERY_SQL_ERROR,
					       "%.*s is a table of an address in remote.nodes, and a local one would "
					       "hide it; leave it out of your migrations",
					       sql_shown_len(head.name.start, head.name.end), head.name.start);
	}
	return QUERY_OK;
}

enum query_code remote_names_find(struct front_request *req, struct query_error *error)
{
	for (size_t i = 0; i < req->query->statement_count; i++)
		if (remote_names_check_new(req, &req->query->statements[i], error) != QUERY_OK)
			return error->code;
	if (scan(req, error) != QUERY_OK)
		return error->code;
	if (req->federated == NULL || !federated_request_has_quoted(req->federated))
		return set_kind(req, error);
	req->kind = may_write(req->query) ? REQUEST_QUOTED_WRITE : REQUEST_QUOTED_READ;
	return QUERY_OK;
}

void remote_names_resolve(struct front_request *req)
{
	struct query_error error = {.statement = -1};

	if (scan(req, &error) == QUERY_OK && set_kind(req, &error) == QUERY_OK)
		front_request_dispatch(req);
	else
		front_request_fail_with(req, &error);
}
