/* row_order.c - see row_order.h. */
#include "federation/pushdown/row_order.h"

#include "federation/pushdown/order_use.h"

static unsigned traits_of_table(struct row_traits_reader *r, const struct sql_token *name)
{
	const struct named_table *table = part_find_table(r->arg, name);

	return table != NULL ? table->schema->row_traits : 0;
}

struct row_traits_reader row_order_reader(struct pushdown *p)
{
	return (struct row_traits_reader){.of_table = traits_of_table, .arg = p};
}

bool row_order_is_aggregated(struct pushdown *p, struct sql_lexer statement)
{
	struct row_traits_reader reader = row_order_reader(p);

	if (sql_has_token(statement.p, statement.end, "OVER " ORDERED_AGGREGATES))
		row_traits_read(&reader, statement);
	return reader.searches_sorted_rows;
}

bool row_order_is_needed(struct pushdown *p, const struct remote_schema *schema, struct sql_lexer statement,
			 const char *at)
{
	if (schema->row_traits & ROWS_UNSTABLE)
		return true;
	return schema->row_traits != 0 && !order_is_unused(p, schema->row_traits, statement, at);
}

void row_order_put_clause(struct buf *out, const struct remote_schema *schema, uint64_t limit)
{
	const char *rowid = remote_schema_free_rowid_name(schema);

	if (schema->row_traits == ROWS_SORTED && rowid != NULL)
		buf_printf(out, " ORDER BY %s", rowid);
	else
		buf_printf(out, " LIMIT %lld OFFSET 0", limit > 0 ? (long long)limit : -1);
}
