/* hrana_hidden_writes.c - see hrana.h: pipelines whose text only reads, but in which an extension's function writes. */
#include "gateway/hrana/hrana.h"

#include <assert.h>

#include "common/sql/call_walk.h"
#include "engine/transaction/key_decider.h"
#include "engine/transaction/step_results.h"

/* ---- the outcome */

static bool calls_extension(const struct extensions *extensions, const struct query_statement *s)
{
	struct call_walk calls = call_walk_of((struct sql_lexer){s->sql, s->sql + s->sql_len});
	struct sql_token t;
	bool found = false;

	while (!found && call_walk_next(&calls, &t)) {
		char *name = sql_token_name(&t);

		found = name == NULL || extensions_define(extensions, name);
		sqlite3_free(name);
	}
	return found;
}

static bool would_commit_write(const struct hrana *h)
{
	struct baton assumed = h->baton;

	if (!baton_has_transaction(&h->baton))
		return !pipeline_leaves_work_open(&h->pipeline);
	assumed.has_written = true;
	return pipeline_asks_commit(&h->pipeline, &assumed);
}

bool hrana_may_hide_commit(const struct hrana *h)
{
	const struct extensions *extensions = h->req->worker->conn->options.extensions;
	const struct pipeline *p = &h->pipeline;

	if (extensions == NULL || h->req->query->role < AUTH_WRITE || !would_commit_write(h))
		return false;
	for (const struct pipeline_step *step = p->steps; step < p->steps + p->step_count; step++)
		if (step_executes(step) && !step->has_sql_id && calls_extension(extensions, &step->statement))
			return true;
	return false;
}

/* ---- the idempotency key */

/* One record could not protect several statements. A SELECT that locks rows comes to the writer without writing. */
static bool is_one_plain_select(const struct pipeline *p)
{
	size_t count = 0;

	for (const struct pipeline_step *step = p->steps; step < p->steps + p->step_count; step++) {
		if (!step_executes(step))
			continue;
		if (step->kind == STEP_SEQUENCE || step->has_sql_id || step->text.locks || step->text.is_federated ||
		    !step_is_select(step))
			return false;
		count++;
	}
	return count == 1;
}

bool hrana_key_select(struct hrana *h)
{
	char uuid[KEY_UUID_LEN + 1];
	const char *value;
	bool is_valid;

	if (!h->has_key || h->req->query->role < AUTH_WRITE || baton_has_transaction(&h->baton) ||
	    !is_one_plain_select(&h->pipeline))
		return false;
	value = key_text_parse(http_request_header(h->req->http, IDEMPOTENCY_KEY_HEADER), uuid, &h->key.bucket);
	is_valid = key_id_format(h->key.id, value, h->req->query->activity->token);
	assert(is_valid); /* It was checked on arrival. */
	pipeline_fingerprint(&h->pipeline, h->key.fingerprint);
	h->run.options.key = &h->key;
	return true;
}
