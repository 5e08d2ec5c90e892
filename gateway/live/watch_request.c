/* watch_request.c - see watch_request.h. */
#include "gateway/live/watch_request.h"

#include <string.h>

#include "common/api/admin_sql.h"
#include "federation/plan/federated_request.h"
#include "gateway/script_body.h"

#define INTERVAL_MS_DEFAULT 50
#define INTERVAL_MS_MAX     86400000

/* The options from SQL on are keys of a JSON body. Those from FORMAT on go to the parser of /query. */
enum { INTERVAL_MS, SQL, PARAMS, FORMAT, NAME_COUNT = 7 };
static const char *const names[NAME_COUNT + 1] = {"interval_ms",  "sql",         "params", "format",
						  "column_names", "consistency", "as_of"};

static enum query_code parse_script(struct query_request **out, const struct live_options *o, const void *sql,
				    size_t len, const struct query_request_limits *limits, struct query_error *error)
{
	struct query_option options[NAME_COUNT] = {{0}}, *next = options;
	enum query_code code;

	for (size_t i = FORMAT; i < NAME_COUNT; i++)
		if (o->own[i] != NULL)
			*next++ = (struct query_option){names[i], o->own[i]};
	code = query_request_parse_script(out, sql, len, options, limits, error);
	if (code != QUERY_OK || o->own[PARAMS] == NULL)
		return code;
	return query_request_parse_params(*out, o->own[PARAMS], strlen(o->own[PARAMS]), error);
}

static enum query_code parse_query(struct query_request **out, const struct live_options *o, struct http_request *http,
				   const struct query_request_limits *limits, struct query_error *error)
{
	size_t len;
	const void *body = http_request_body(http, &len);

	if (len > WATCH_BYTES_MAX)
		return query_error_set(error, QUERY_TOO_LARGE, "the request of a live query is larger than 1 MiB");
	if (len == 0 && o->own[SQL] == NULL)
		return query_error_set(error, QUERY_BAD_REQUEST, "\"sql\" is required");
	if (len == 0)
		return parse_script(out, o, o->own[SQL], strlen(o->own[SQL]), limits, error);
	if (is_script_body(http) && o->own[SQL] == NULL)
		return parse_script(out, o, body, len, limits, error);
	for (size_t i = SQL; i < NAME_COUNT; i++)
		if (o->own[i] != NULL)
			return query_error_set(error, QUERY_BAD_REQUEST, "\"%s\" belongs in the body, not in the URL",
					       names[i]);
	return query_request_parse(out, body, len, limits, error);
}

/* Some options may be in the URL or in the body. */
static enum query_code merge_options(struct query_request *query, struct live_options *o, const char *last_id,
				     struct query_error *error)
{
	o->body_token = query->token;
	o->min_lsn = o->min_lsn > query->min_lsn ? o->min_lsn : query->min_lsn;
	o->timeout_ms = o->timeout_ms != 0 ? o->timeout_ms : query->timeout_ms;
	query->integer_texts = query->integer_texts || o->integer_texts;
	if (query->interval_ms == UINT64_MAX)
		query->interval_ms = INTERVAL_MS_DEFAULT;
	if (live_option_number(&query->interval_ms, names[INTERVAL_MS], o->own[INTERVAL_MS], 0, error) != QUERY_OK)
		return error->code;
	if (query->interval_ms > INTERVAL_MS_MAX)
		return query_error_set(error, QUERY_BAD_REQUEST, "\"interval_ms\" must be at most %d", INTERVAL_MS_MAX);
	if (last_id == NULL || *last_id == '\0')
		return QUERY_OK;
	o->min_lsn = 0;
	return live_option_number(&o->resume_lsn, "Last-Event-ID", last_id, 0, error);
}

static enum query_code check_query(struct query_request *query, struct query_error *error)
{
	struct federated_request *federated = NULL;
	struct admin_statement admin;
	const char *refused = NULL;

	if (admin_sql_parse(query, &admin, error) != QUERY_OK ||
	    (federated_request_possible(query) && federated_request_scan(&federated, query, NULL, error) != QUERY_OK))
		return error->code;
	if (admin.kind != ADMIN_NONE)
		refused = "be an administrative statement";
	else if (federated != NULL)
		refused = "read tables of other clusters";
	else if (query->as_of[0] != '\0')
		refused = "have \"as_of\"";
	else if ((query->names_consistency && query->consistency == QUERY_LINEARIZABLE) ||
		 query->max_lag_ms != UINT64_MAX)
		refused =
		    "be \"linearizable\" or have \"max_lag_ms\", because it reads its node's copy; use \"min_lsn\"";
	else if (query->format == QUERY_NDJSON)
		refused = "have the format \"ndjson\"";
	federated_request_free(federated);
	return refused != NULL ? query_error_set(error, QUERY_BAD_REQUEST, "a live query cannot %s", refused)
			       : QUERY_OK;
}

enum query_code watch_request_parse(struct query_request **out, struct live_options *options, struct http_request *http,
				    const struct query_request_limits *limits, struct query_error *error)
{
	*out = NULL;
	if (live_options_parse(options, http_request_options(http), names, error) != QUERY_OK ||
	    parse_query(out, options, http, limits, error) != QUERY_OK ||
	    merge_options(*out, options, http_request_header(http, "Last-Event-ID"), error) != QUERY_OK)
		return error->code;
	return check_query(*out, error);
}
