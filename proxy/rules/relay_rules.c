/* relay_rules.c - see relay_rules.h. */
#include "proxy/rules/relay_rules.h"

#include <strings.h>
#include <sys/param.h>

#include "engine/transaction/effects.h"

#define RQLITE_QUERY "/db/query" /* A node refuses writes at all paths with this prefix. */

static const char *const paths[] = {
    [FORM_V2_PIPELINE] = "/v2/pipeline",
    [FORM_V3_PIPELINE] = "/v3/pipeline",
    [FORM_CURSOR] = "/v3/cursor",
};

static bool take_prefix(const char **text, const char *prefix)
{
	const bool has_prefix = strncmp(*text, prefix, strlen(prefix)) == 0;

	*text += has_prefix ? strlen(prefix) : 0;
	return has_prefix;
}

static enum url_path take_path_prefix(const char **path)
{
	const enum url_path prefix = url_path_of(*path);

	*path += strlen(url_path_text(prefix));
	return prefix;
}

bool prefix_parse(const char *text, enum url_path *prefix)
{
	*prefix = take_path_prefix(&text);
	return strcmp(text, "/") == 0 || (text[0] == '\0' && *prefix != URL_PLAIN);
}

bool path_is_hrana(const char *path, enum url_path default_prefix, struct hrana_route *route)
{
	route->prefix = take_path_prefix(&path);
	if (route->prefix == URL_PLAIN)
		route->prefix = default_prefix;
	if (strncmp(path, "//", 2) == 0) /* libSQL's Rust driver appends its path to the URL's final slash. */
		path++;
	for (route->form = FORM_V2_PIPELINE; route->form <= FORM_CURSOR; route->form++)
		if (strcmp(path, paths[route->form]) == 0)
			return true;
	return false;
}

const char *path_of_form(enum pipeline_form form)
{
	return paths[form];
}

bool path_is_live(const char *path)
{
	return strcmp(path, "/changes") == 0 || strcmp(path, "/watch") == 0;
}

static enum relayed_effect effect_with(const struct relayed *r, enum script_effect effect, bool has_request_id)
{
	if (effect == SCRIPT_READS && !r->select_writes)
		return RELAYED_READS;
	return effect != SCRIPT_RUNS_ALONE && has_request_id ? RELAYED_WRITES_ONCE : RELAYED_MAY_WRITE;
}

static bool has_request_id_option(const char *options)
{
	for (const char *p = options; p != NULL; p = strchr(p, '&')) {
		p += *p == '&';
		if (take_prefix(&p, "request_id=") && *p != '&' && *p != '\0')
			return true;
	}
	return false;
}

void options_drop_redirect(char *options)
{
	char *out = options;

	for (const char *p = options, *next; *p != '\0'; p = next) {
		next = p + strcspn(p, "&");
		next += *next == '&';
		if (strcspn(p, "=&") == strlen("redirect") && strncmp(p, "redirect", strlen("redirect")) == 0)
			continue;
		memmove(out, p, (size_t)(next - p));
		out += next - p;
	}
	*out = '\0';
}

static enum relayed_effect effect_of_json(const struct relayed *r)
{
	enum script_effect effect = SCRIPT_READS;
	enum relayed_effect result;
	struct query_request *request;
	struct query_error error;

	if (query_request_parse(&request, r->body.p, span_len(r->body), &(struct query_request_limits){0}, &error) !=
	    QUERY_OK)
		return RELAYED_MAY_WRITE;
	for (size_t i = 0; i < request->statement_count; i++) {
		const enum script_effect own =
		    script_effect_of(request->statements[i].sql, request->statements[i].sql_len);

		effect = MAX(effect, own);
	}
	result = effect_with(r, effect, request->request_id != NULL || has_request_id_option(r->options));
	query_request_free(request);
	return result;
}

static enum relayed_effect effect_of_v1(const struct relayed *r, enum pipeline_form form)
{
	struct query_error error;
	struct pipeline p;
	const bool only_reads = pipeline_parse(&p, r->body.p, span_len(r->body), form,
					       &(struct query_request_limits){0}, &error) == QUERY_OK &&
				!pipeline_may_commit(&p, &(struct baton){0});

	pipeline_fini(&p);
	return only_reads && !r->select_writes ? RELAYED_READS : RELAYED_MAY_WRITE;
}

enum relayed_effect relayed_effect_of(const struct relayed *r)
{
	static const char sql_type[] = "application/sql";

	if (strcmp(r->method, "GET") == 0 || strcmp(r->method, "HEAD") == 0)
		return RELAYED_READS;
	if (strcmp(r->method, "POST") != 0)
		return RELAYED_MAY_WRITE;
	if (strncmp(r->path, RQLITE_QUERY, strlen(RQLITE_QUERY)) == 0)
		return RELAYED_READS;
	if (strcmp(r->path, "/v1/execute") == 0)
		return effect_of_v1(r, FORM_V1_EXECUTE);
	if (strcmp(r->path, "/v1/batch") == 0)
		return effect_of_v1(r, FORM_V1_BATCH);
	if (strcmp(r->path, "/query") != 0)
		return RELAYED_MAY_WRITE;
	if (r->content_type != NULL && strncasecmp(r->content_type, sql_type, strlen(sql_type)) == 0)
		return effect_with(r, script_effect_of(r->body.p, span_len(r->body)),
				   has_request_id_option(r->options));
	return effect_of_json(r);
}

bool relayed_may_hide_write(const struct relayed *r)
{
	return strcmp(r->method, "POST") == 0 && strncmp(r->path, RQLITE_QUERY, strlen(RQLITE_QUERY)) != 0;
}
