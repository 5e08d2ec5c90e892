/* plain_form.c - see plain_form.h. */
#include "partition/plan/plain_form.h"

#include "engine/query/plain_schema.h"
#include "engine/query/typed_rows.h"
#include "partition/plan/planner.h"

static bool describe(void *arg, struct plain_check *check, const struct plain_table *table)
{
	const struct query_conn *c = arg;

	return plain_describe_stored(c->db, c->options.extensions, check, table, PLAIN_DISTANT);
}

/* grizzly_owns() must run in the partition that has the row. The other one is part of a rewritten UPDATE. */
static enum plain_function classify(const void *extensions, const char *name)
{
	if (sqlite3_stricmp(name, "grizzly_owns") == 0 || sqlite3_stricmp(name, TYPED_ROWS_PACK_FUNCTION) == 0)
		return PLAIN_DETERMINISTIC;
	return sql_function_classify(extensions, name);
}

/* Only a plain statement is kept, because another verdict may come from a lack of memory or time. */
enum query_code plain_form_check(struct planner *p, const struct query_statement *s, struct plain_verdict *out,
				 struct query_error *error)
{
	const struct read_cache_key key = {CACHED_PLAIN, {s->sql, s->sql + s->sql_len}};
	struct query_conn *c = p->conn;
	const enum authorizer_phase phase = c->authorizer.phase;
	const struct plain_schema schema = {describe, c, classify, c->options.extensions, plain_collation_traits};

	*out = (struct plain_verdict){.is_plain = true};
	if (read_cache_find(p->reads, key) != NULL)
		return QUERY_OK;
	c->authorizer.phase = AUTHORIZER_TRUSTED;
	*out = plain_check(key.text, &schema);
	c->authorizer.phase = phase;
	if (c->guard.stop != GUARD_GO)
		return conn_error(c, SQLITE_INTERRUPT, error);
	if (plain_refusal(out, error) != QUERY_OK)
		return error->code;
	if (out->is_plain)
		read_cache_add_bytes(p->reads, key, &(struct buf){0});
	return QUERY_OK;
}
