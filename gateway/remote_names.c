/* remote_names.c - see remote_names.h. */
#include "gateway/remote_names.h"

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
	code = federated_request_scan_with(&req->federated, req->query, allows_quoted(req) ? &names : NULL, error);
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

enum query_code remote_names_find(struct front_request *req, struct query_error *error)
{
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
