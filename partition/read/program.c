/* program.c - see program.h. */
#include "partition/read/program.h"

#include <stdlib.h>

#include "common/base/clock.h"
#include "partition/plan/planner.h"
#include "partition/read/subqueries.h"
#include "partition/read/table_size.h"

#define NEW_PROGRAM_MS   20 /* between two new programs; a connection opens in about a hundredth of that */
#define CONNECTION_BYTES ((size_t)128 << 10)

static void free_program(void *data)
{
	struct program *p = data;

	if (p->here != NULL)
		remote_prepared_clear(&p->prepared, p->here);
	query_conn_free(p->here);
	buf_fini(&p->key);
	buf_fini(&p->sql);
	free(p);
}

/* All that the tables and the text depend on, beside the schema, the catalog and what program_refresh() sets. */
static void put_key(struct buf *out, const struct reading *r, const struct read_statement *s)
{
	const struct select_context context = subqueries_context(r->planner, &s->numbered);
	const struct query_statement *text = &s->plan->statement;

	buf_put(out, &r->partitions, sizeof(r->partitions));
	buf_put(out, &s->plan->partitions, sizeof(s->plan->partitions));
	buf_put_u8(out, s->way);
	buf_put_u8(out, s->values_sql.len > 0);
	buf_put_u8(out, r->rows_needed > 0);
	buf_put(out, text->sql, text->sql_len + 1);
	rooted_put_limit_values(out, &context,
				(struct sql_lexer){s->numbered.sql, s->numbered.sql + s->numbered.sql_len});
}

void program_take(struct reading *r)
{
	const struct read_statement *s = r->statements;
	struct planner *planner = r->planner;
	struct buf key = {0};

	if (r->count != 1 || s->way < WAY_SPLIT || !s->has_run_before)
		return;
	put_key(&key, r, s);
	if (!key.failed)
		r->program = read_cache_take(planner->reads, (struct read_cache_key){CACHED_PROGRAM, sql_span(&key)});
	if (r->program != NULL) {
		r->here = r->program->here;
		r->here_has_views = r->program->has_views;
		r->program->here = NULL;
	} else if (!key.failed && clock_mono_ms() >= planner->program_ms + NEW_PROGRAM_MS) {
		r->program = calloc(1, sizeof(*r->program));
		planner->program_ms = clock_mono_ms();
	}
	if (r->program != NULL && r->program->key.len == 0)
		r->program->key = key;
	else
		buf_fini(&key);
}

void program_note(struct program *p, const struct general *g, const struct query_statement *rewritten)
{
	buf_clear(&p->sql);
	buf_put(&p->sql, rewritten->sql, rewritten->sql_len);
	p->param_count = rewritten->param_count;
	p->has_join = g->has_join;
	p->has_limit = g->has_limit;
}

/* All routers must choose the same order for the joins of a page, so for a page any change counts. */
static bool has_other_size(const struct program *p, uint64_t prepared, uint64_t now)
{
	if (prepared == UINT64_MAX || now == UINT64_MAX || (p->has_join && p->has_limit))
		return now != prepared;
	return now / 2 > prepared || prepared / 2 > now;
}

/* The table keeps the size with which it was prepared. */
static enum query_code check_size(const struct program *p, struct general *g, struct remote_table *table)
{
	const uint64_t prepared = atomic_exchange(&table->schema->rows, UINT64_MAX);

	if (table_size_estimate(g, table) != QUERY_OK)
		return g->error->code;
	if (!has_other_size(p, prepared, atomic_exchange(&table->schema->rows, prepared)))
		return QUERY_OK;
	g->q->stale = true;
	return query_error_set(g->error, QUERY_INTERNAL, "the size of a table has changed");
}

static enum query_code refresh_table(const struct program *p, struct general *g, const struct read_statement *s,
				     struct remote_table *table)
{
	if (s->way == WAY_SPLIT) {
		const struct query_statement partial = {(const char *)s->split.partial.data, s->split.partial.len,
							s->numbered.params, s->split.partial_params};

		buf_clear(&table->statement);
		remote_put_statement(&table->statement, &partial);
		return table->statement.failed ? query_error_set_memory(g->error) : QUERY_OK;
	}
	if (table->schema->is_partial)
		return subqueries_bind(table->schema, s->numbered.params) ? QUERY_OK : query_error_set_memory(g->error);
	return check_size(p, g, table);
}

enum query_code program_refresh(struct program *p, struct general *g, const struct read_statement *s, struct buf *sql)
{
	enum query_code code = QUERY_OK;

	g->has_join = p->has_join;
	g->has_limit = p->has_limit;
	for (size_t i = 0; i < g->q->table_count && code == QUERY_OK; i++)
		code = refresh_table(p, g, s, g->q->tables[i]);
	buf_put(sql, p->sql.data, p->sql.len);
	return code;
}

/* A full-text table may have the values of parameters in its columns (general.c). */
static bool can_run_again(const struct reading *r)
{
	const struct remote_query *q = &r->program->prepared.query;

	for (size_t i = 0; i < q->table_count; i++)
		if (q->tables[i]->schema->is_virtual)
			return false;
	return q->is_prepared && !r->program->sql.failed && !r->here_is_spoiled && !query_conn_is_spent(r->here);
}

static size_t bytes_of(const struct program *p)
{
	const struct remote_query *q = &p->prepared.query;
	size_t bytes = CONNECTION_BYTES + p->key.cap + p->sql.cap + statement_cache_bytes(p->prepared.statements);

	for (size_t i = 0; i < q->table_count; i++) /* SQLite has a description of the table too. */
		bytes += 2 * remote_schema_bytes(q->tables[i]->schema) + q->tables[i]->statement.cap +
			 q->tables[i]->schema->params.cap;
	return bytes;
}

void program_return(struct reading *r)
{
	struct program *p = r->program;

	if (p == NULL)
		return;
	if (can_run_again(r)) {
		p->here = r->here;
		p->has_views = r->here_has_views;
		r->here = NULL;
		read_cache_add(r->planner->reads, (struct read_cache_key){CACHED_PROGRAM, sql_span(&p->key)},
			       (struct read_cache_value){p, bytes_of(p), free_program});
	} else {
		if (r->here != NULL)
			remote_prepared_clear(&p->prepared, r->here);
		free_program(p);
	}
	r->program = NULL;
}
