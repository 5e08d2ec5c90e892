/* federated_request.c - see federated_request.h. */
#include "federation/plan/federated_request.h"

#include <stdlib.h>
#include <string.h>

#include "common/sql/lexer.h"
#include "common/sql/splitter.h"
#include "common/sql/statement_kind.h"

static bool writes_remote_table(const struct federated_request *fr)
{
	for (size_t i = 0; i < fr->request->statement_count; i++)
		for (size_t j = 0; fr->texts[i] != NULL && j < fr->texts[i]->ref_count; j++)
			if (fr->texts[i]->refs[j].written)
				return true;
	return false;
}

/* Statements without tables, such as SELECT last_insert_rowid(), are sent along with a remote write. */
static enum query_code scan_other_texts(struct federated_request *fr, struct query_error *error)
{
	for (size_t i = 0; i < fr->request->statement_count; i++) {
		const struct query_statement *s = &fr->request->statements[i];

		if (fr->texts[i] != NULL)
			continue;
		if (federated_text_scan(&fr->texts[i], s->sql, s->sql_len, NULL, error) != QUERY_OK)
			return error->code;
	}
	return QUERY_OK;
}

/* Returns NULL if no table has a quoted name that may be remote. */
static struct local_names *declare_names(struct local_names *names, const struct query_request *request)
{
	const struct query_statement *first = request->statements, *end = first + request->statement_count;
	bool has_quoted = false;

	for (const struct query_statement *s = first; names != NULL && s < end && !has_quoted; s++)
		has_quoted = sql_has_quoted_ref(s->sql, s->sql + s->sql_len);
	for (const struct query_statement *s = first; has_quoted && s < end; s++)
		local_names_declare(names, s->sql, s->sql + s->sql_len);
	return has_quoted ? names : NULL;
}

enum query_code federated_request_scan(struct federated_request **out, struct query_request *request,
				       struct local_names *names, struct query_error *error)
{
	struct federated_request *fr = calloc(1, sizeof(*fr) + request->statement_count * sizeof(fr->texts[0]));
	enum query_code code = QUERY_OK;
	bool found = false;

	*out = NULL;
	if (fr == NULL)
		return query_error_set(error, QUERY_INTERNAL, "out of memory");
	fr->request = request;
	names = declare_names(names, request);
	for (size_t i = 0; i < request->statement_count && code == QUERY_OK; i++) {
		const struct query_statement *s = &request->statements[i];

		if (federated_text_possible(s->sql, s->sql_len))
			code = federated_text_scan(&fr->texts[i], s->sql, s->sql_len, names, error);
		federated_text_drop_if_local(&fr->texts[i]);
		if (code != QUERY_OK && request->statement_count > 1)
			error->statement = (int)i;
		found = found || fr->texts[i] != NULL;
	}
	if (code == QUERY_OK && writes_remote_table(fr))
		code = scan_other_texts(fr, error);
	if (code == QUERY_OK && found)
		*out = fr;
	else
		federated_request_free(fr);
	return code;
}

bool federated_request_has_quoted(const struct federated_request *fr)
{
	for (size_t i = 0; i < fr->request->statement_count; i++)
		for (size_t j = 0; fr->texts[i] != NULL && j < fr->texts[i]->ref_count; j++)
			if (fr->texts[i]->refs[j].quoted.kind == SQL_TOKEN_QUOTED)
				return true;
	return false;
}

bool federated_request_possible(const struct query_request *request)
{
	size_t i;

	for (i = 0; i < request->statement_count; i++)
		if (federated_text_possible(request->statements[i].sql, request->statements[i].sql_len))
			return true;
	return false;
}

const struct federated_ref *federated_request_first_ref(const struct federated_request *fr)
{
	size_t i = 0;

	while (fr->texts[i] == NULL || fr->texts[i]->ref_count == 0)
		i++;
	return &fr->texts[i]->refs[0];
}

/* What all statements of a request have in common, or one of them has. */
struct traits {
	const struct federated_ref *written; /* a reference that is changed; NULL: none */
	bool fills;                          /* a table of this node is changed */
	bool local;                          /* a table of this node is named, or may be */
	bool several;                        /* tables of several nodes are named */
	bool optimizes;                      /* a table is changed by a SELECT */
	bool plan;                           /* EXPLAIN FEDERATED */
	const struct federated_ref *explain; /* is named in another EXPLAIN */
	size_t statements;
};

static void note_statement(struct traits *t, const struct federated_request *fr, const struct federated_text *text,
			   const struct federated_statement *s)
{
	const struct federated_ref *first = federated_request_first_ref(fr);
	size_t i;

	t->statements++;
	t->local = t->local || s->names_local || s->verb == FEDERATED_OTHER;
	t->fills = t->fills || (s->verb == FEDERATED_WRITE && s->writes_local);
	t->optimizes = t->optimizes || (s->verb == FEDERATED_READ && s->optimizes);
	t->plan = t->plan || s->verb == FEDERATED_PLAN;
	for (i = s->first_ref; i < s->first_ref + s->ref_count; i++) {
		const struct federated_ref *ref = &text->refs[i];

		t->several = t->several || strcmp(ref->address, first->address) != 0;
		if (s->verb == FEDERATED_EXPLAIN)
			t->explain = ref;
		if ((s->verb == FEDERATED_WRITE || s->verb == FEDERATED_PLAN) && ref->written && t->written == NULL)
			t->written = ref;
	}
}

static bool changes_rows(const struct query_statement *s)
{
	const char *end = s->sql + s->sql_len;

	for (const char *p = s->sql; (p = sql_skip_blank(p, end)) < end; p = sql_statement_end(p, end))
		if (sql_main_kind_of(p, end) == SQL_DML)
			return true;
	return false;
}

static enum query_code refuse(struct query_error *error, const struct federated_ref *ref, const char *why)
{
	char name[FEDERATED_NAME_MAX];

	federated_ref_name(name, sizeof(name), ref);
	return query_error_set(error, QUERY_SQL_ERROR, "%s: %s", name, why);
}

enum query_code federated_request_plan(const struct federated_request *fr, enum federated_plan *plan,
				       struct query_error *error)
{
	struct traits t = {0};
	bool whole;
	size_t i, j;

	for (i = 0; i < fr->request->statement_count; i++) {
		t.local = t.local || fr->texts[i] == NULL;
		t.fills = t.fills || (fr->texts[i] == NULL && changes_rows(&fr->request->statements[i]));
		t.statements += fr->texts[i] == NULL;
		for (j = 0; fr->texts[i] != NULL && j < fr->texts[i]->statement_count; j++)
			note_statement(&t, fr, fr->texts[i], &fr->texts[i]->statements[j]);
	}
	whole = !t.local && !t.several && !t.plan;
	if (t.written != NULL && (t.local || t.several))
		return refuse(error, t.written,
			      "a request that changes a table of another node may name tables of that node only: "
			      "there are no transactions over several nodes");
	if (t.explain != NULL && !whole)
		return refuse(error, t.explain,
			      "EXPLAIN works for statements that run on one node; use EXPLAIN FEDERATED");
	if (t.plan && t.statements > 1)
		return refuse(error, federated_request_first_ref(fr),
			      "EXPLAIN FEDERATED must be the only statement of its request");
	if (whole)
		*plan = t.written != NULL || t.optimizes ? FEDERATED_SHIP_WRITE : FEDERATED_SHIP_READ;
	else
		*plan = t.fills ? FEDERATED_FILL_HERE : FEDERATED_RUN_HERE;
	return QUERY_OK;
}

void federated_request_free(struct federated_request *fr)
{
	for (size_t i = 0; fr != NULL && i < fr->request->statement_count; i++)
		federated_text_free(fr->texts[i]);
	free(fr);
}
