/* check.c - see check.h. */
#include "common/sql/plain/check.h"

#include <sys/param.h>

#define DEPTH_MAX       200
#define WORK_PER_COLUMN 64 /* bounds the memory that stars and views can multiply */

void plain_refuse(struct plain_check *c, struct sql_token obstacle)
{
	if (c->verdict.is_plain)
		c->verdict.obstacle = obstacle;
	c->verdict.is_plain = false;
}

void plain_check_collation(struct plain_check *c, unsigned traits)
{
	c->verdict.loses_collation |= (traits & PLAIN_ROWID) && (traits & (PLAIN_COLLATED | PLAIN_OPAQUE));
}

void plain_give_up(struct plain_check *c, struct sql_lexer *l)
{
	plain_refuse(c, plain_peek(*l));
	c->has_given_up = true;
	l->p = l->end;
}

void plain_expect_end(struct plain_check *c, struct sql_lexer l)
{
	if (sql_skip_blank(l.p, l.end) != l.end)
		plain_give_up(c, &l);
}

static bool spend(struct plain_check *c, size_t work)
{
	c->work_left -= MIN(work, c->work_left);
	return c->work_left > 0;
}

bool plain_descend(struct plain_check *c, struct sql_lexer *l, size_t bytes)
{
	if (c->has_given_up || c->depth == DEPTH_MAX || !spend(c, bytes)) {
		plain_give_up(c, l);
		return false;
	}
	c->depth++;
	return true;
}

void plain_push(struct plain_check *c, struct plain_column column)
{
	if (spend(c, WORK_PER_COLUMN))
		buf_put(&c->columns, &column, sizeof(column));
}

void plain_add_column(struct plain_check *check, const char *name, unsigned traits)
{
	plain_push(check, (struct plain_column){.name = sql_name_hash(name), .traits = traits});
}

void plain_pop(struct plain_check *c, size_t first)
{
	c->columns.len = first * sizeof(struct plain_column);
}

unsigned plain_traits(const struct plain_check *c, size_t first, size_t end)
{
	unsigned traits = 0;

	for (size_t i = first; i < end; i++)
		traits |= plain_columns(c)[i].traits;
	return traits;
}

/* An ambiguous name gets the traits of all its meanings. A rowid is distant if its table is. */
unsigned plain_resolve(struct plain_check *c, const struct plain_scope *scope, uint64_t table,
		       const struct sql_token *name)
{
	const bool is_rowid = sql_token_names_rowid(name);
	const uint64_t hash = sql_token_hash(name);

	c->may_use_unnamed |= name->end > name->start && memchr(name->start, '(', (size_t)(name->end - name->start));
	for (; scope != NULL && spend(c, scope->end - scope->first); scope = scope->outer) {
		bool is_found = false;
		unsigned traits = 0;

		for (size_t i = scope->first; i < scope->end; i++) {
			const struct plain_column *column = &plain_columns(c)[i];

			if ((table == 0 || table == column->table) && (hash == column->name || is_rowid)) {
				traits |= column->traits & (hash == column->name ? ~0u : PLAIN_DISTANT);
				is_found = true;
			}
		}
		if (is_found) {
			if (table == 0 && sql_token_is_any(name, "TRUE FALSE")) /* A part would see a constant. */
				plain_refuse(c, *name);
			c->outermost_column = MIN(c->outermost_column, scope->first);
			return traits;
		}
	}
	if (table != 0) /* such as `excluded` */
		c->outermost_column = 0;
	return 0;
}
