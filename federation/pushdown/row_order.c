/* row_order.c - see row_order.h. */
#include "federation/pushdown/row_order.h"

#include "common/sql/literal.h"
#include "federation/pushdown/effects.h"
#include "federation/pushdown/order_use.h"

#define SMALL_LIMIT 100 /* It stays in the text, because SQLite may then do without an automatic index. */

static unsigned traits_of_table(struct row_traits_reader *r, const struct sql_token *name)
{
	const struct named_table *table = part_find_table(r->arg, name);
	unsigned traits = 0;
	char *view;

	if (table != NULL)
		return table->schema->row_traits;
	if ((view = part_read_local_view(r->arg, name)) != NULL)
		traits = row_traits_read(r, (struct sql_lexer){view, view + strlen(view)});
	sqlite3_free(view);
	return traits;
}

struct row_traits_reader row_order_reader(struct pushdown *p)
{
	return (struct row_traits_reader){.of_table = traits_of_table, .arg = p};
}

bool row_order_is_aggregated(struct pushdown *p, struct sql_lexer statement)
{
	struct row_traits_reader reader = row_order_reader(p);

	if (sql_has_token(statement.p, statement.end, "OVER " ORDERED_AGGREGATES) &&
	    (effects_of(p->statement, statement) & EFFECT_ORDER))
		row_traits_read(&reader, statement);
	return reader.searches_sorted_rows;
}

bool row_order_keep(struct pushdown *p, struct remote_table *table, struct sql_lexer statement, const char *at)
{
	const unsigned traits = table->schema->row_traits;
	enum order_use use;

	if (traits == 0)
		return false;
	p->q->traits.limited_sources |= (traits & ROWS_LIMITED) != 0;
	if (traits & ROWS_UNSTABLE) { /* All uses of a CTE must see the same rows. */
		table->numbered |= (traits & ROWS_RANDOM) || p->cte_uses > 1;
		return true;
	}
	use = order_use_find(p, traits, statement, at);
	table->keeps_order |= use == ORDER_IN_SCAN;
	return use == ORDER_IN_PLAN;
}

void row_order_put_from(struct buf *out, const struct remote_table *table, uint64_t limit)
{
	const char *rowid = remote_schema_free_rowid_name(table->schema);

	if (rowid != NULL && table->schema->row_traits == ROWS_SORTED) {
		sql_put_name(out, " FROM ", table->module);
		buf_printf(out, " ORDER BY %s", rowid);
	} else if (rowid != NULL && !table->numbered && (limit == 0 || limit > SMALL_LIMIT)) {
		buf_printf(out, " FROM (SELECT DISTINCT * FROM (SELECT *, %s", rowid);
		sql_put_name(out, " FROM ", table->module);
		buf_printf(out, " ORDER BY %s))", rowid);
	} else {
		sql_put_name(out, " FROM ", table->module);
		buf_printf(out, " LIMIT %lld OFFSET 0", limit > 0 ? (long long)limit : -1);
	}
}
