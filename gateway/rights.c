/* rights.c - see rights.h. */
#include "gateway/rights.h"

#include <stdlib.h>

#include "common/base/known_texts.h"
#include "common/client/between_nodes.h"
#include "engine/rights/check.h"
#include "gateway/front_request.h"
#include "gateway/unused_switch.h"

static struct front_worker *worker_of(const struct http_request *http)
{
	return http_worker_data(http_request_worker(http));
}

enum query_code rights_find_role(struct http_request *http, struct table_roles **roles, const struct table_role **role,
				 struct query_error *error)
{
	const struct auth_grant grant = http_request_grant(http);

	*roles = NULL;
	*role = NULL;
	if (!auth_grant_is_restricted(grant))
		return QUERY_OK;
	if (grant.kind == ROLE_MONITOR)
		return query_error_deny(error, ROLE_NAMED "\"%s\" allows no SQL and no rows",
					role_built_in_name(grant.id));
	*roles = auth_hold_roles(worker_of(http)->frontend->options.auth);
	*role = table_roles_find(*roles, grant.id);
	return *role != NULL ? QUERY_OK : query_error_deny(error, ROLE_IS_UNDEFINED);
}

static struct rights_check check_of(const struct http_request *http, const struct table_role *role,
				    const struct store_hold *snapshot)
{
	struct front_worker *w = worker_of(http);

	return (struct rights_check){.role = role,
				     .conn = w->conn,
				     .cache = &w->rights,
				     .snapshot = snapshot != NULL && snapshot->is_held ? snapshot : NULL,
				     .visible_lsn = store_visible_lsn(w->frontend->options.store)};
}

static bool ranks_as_write(const struct http_request *http)
{
	return auth_grant_sql_role(http_request_grant(http)) == AUTH_WRITE;
}

static bool has_extensions(const struct http_request *http)
{
	return worker_of(http)->conn->options.extensions != NULL;
}

static enum query_code check_texts(struct rights_check check, const struct query_request *query,
				   struct query_error *error)
{
	enum query_code code = QUERY_OK;

	check.reads_past = query->as_of[0] != '\0';
	for (size_t i = 0; code == QUERY_OK && i < query->statement_count; i++)
		code = rights_check_sql(&check, query->statements[i].sql, query->statements[i].sql_len, error);
	rights_check_fini(&check);
	return code;
}

void rights_rewrite_request(const struct http_request *http, struct query_request *query)
{
	if (ranks_as_write(http))
		unused_switch_rewrite_request(query, has_extensions(http));
}

enum query_code rights_check_request(struct http_request *http, const struct query_request *query,
				     const struct store_hold *snapshot, struct query_error *error)
{
	const struct table_role *role;
	struct table_roles *roles;
	enum query_code code = rights_find_role(http, &roles, &role, error);

	if (role != NULL)
		code = check_texts(check_of(http, role, snapshot), query, error);
	table_roles_release(roles);
	return code;
}

/* *owned takes the text. */
static void replace_text(struct query_statement *s, char **owned, const struct buf *text)
{
	free(*owned);
	s->sql = *owned = (char *)text->data;
	s->sql_len = text->len - 1;
}

/* A retry may get other barriers, with another token or schema. So the fingerprint is taken from the client's texts, and
 * is stored behind the array of the new ones. False: out of memory. */
static bool prepare_replacing(struct query_request *query)
{
	uint8_t *fingerprint;

	if (query->replaced_sql != NULL)
		return true;
	query->replaced_sql = calloc(1, query->statement_count * sizeof(char *) + QUERY_FINGERPRINT_SIZE);
	if (query->replaced_sql == NULL)
		return false;
	fingerprint = (uint8_t *)&query->replaced_sql[query->statement_count];
	query_request_fingerprint(query, fingerprint);
	query->fingerprint = fingerprint;
	query->reports_positions = false;
	return true;
}

static enum query_code add_request_barriers(struct rights_check check, struct query_request *query,
					    struct query_error *error)
{
	enum query_code code = QUERY_OK;

	for (size_t i = 0; code == QUERY_OK && i < query->statement_count; i++) {
		struct query_statement *s = &query->statements[i];
		struct buf text = {0};

		code = rights_add_barriers(&check, s->sql, s->sql_len, &text, error);
		if (code == QUERY_OK && text.len > 0 && !prepare_replacing(query))
			code = query_error_set_memory(error);
		if (code == QUERY_OK && text.len > 0)
			replace_text(s, &query->replaced_sql[i], &text);
		else
			buf_fini(&text);
	}
	rights_check_fini(&check);
	return code;
}

enum query_code rights_admit_request(struct http_request *http, struct query_request *query, struct query_error *error)
{
	const struct table_role *role;
	struct table_roles *roles;
	enum query_code code = rights_find_role(http, &roles, &role, error);

	if (role != NULL)
		code = check_texts(check_of(http, role, NULL), query, error);
	if (code == QUERY_OK && (role != NULL || http_request_header(http, VIEW_BARRIERS_HEADER) != NULL))
		code = add_request_barriers(check_of(http, role, NULL), query, error);
	table_roles_release(roles);
	return code;
}

static enum query_code check_step(struct rights_check *check, struct pipeline_step *step, struct query_error *error)
{
	const struct query_statement *s = &step->statement;
	struct buf text = {0};
	enum query_code code;

	if (step->refusal != NULL || !(step_executes(step) || step->kind == STEP_DESCRIBE))
		return QUERY_OK;
	code = (step->wants_advisory_lock ? rights_check_advisory_sql : rights_check_sql)(check, s->sql, s->sql_len,
											  error);
	if (code == QUERY_OK && step_executes(step))
		code = rights_add_barriers(check, s->sql, s->sql_len, &text, error);
	if (code == QUERY_OK && text.len > 0)
		replace_text(&step->statement, &step->replaced_sql, &text);
	else
		buf_fini(&text);
	if (code != QUERY_FORBIDDEN)
		return code;
	return pipeline_step_deny(step, error->message, check->offset) ? QUERY_OK : query_error_set_memory(error);
}

static enum query_code check_steps(struct rights_check check, struct pipeline *p, struct query_error *error)
{
	enum query_code code = QUERY_OK;

	for (size_t i = 0; code == QUERY_OK && i < p->step_count; i++)
		code = check_step(&check, &p->steps[i], error);
	rights_check_fini(&check);
	return code;
}

enum query_code rights_check_pipeline(struct http_request *http, struct pipeline *p, const struct store_hold *snapshot,
				      struct query_error *error)
{
	const struct table_role *role;
	struct table_roles *roles;
	enum query_code code = rights_find_role(http, &roles, &role, error);

	if (ranks_as_write(http))
		unused_switch_rewrite_pipeline(p, has_extensions(http));
	if (role != NULL)
		code = check_steps(check_of(http, role, snapshot), p, error);
	table_roles_release(roles);
	return code;
}
