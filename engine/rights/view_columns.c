/* view_columns.c - see view_columns.h. */
#include "engine/rights/view_columns.h"

#include <stdlib.h>
#include <string.h>

#include "common/sql/lexer.h"
#include "common/sql/literal.h"

enum { EXPLAIN_OPCODE = 1, EXPLAIN_P4 = 5 };

/* Counts instructions. */
struct risks {
	unsigned failing, virtual_reads;
};

/* EXPLAIN shows a function as "name(arguments)". */
static bool is_any(const char *name, const char *names)
{
	return sql_token_is_any(&(struct sql_token){.kind = SQL_TOKEN_WORD, name, name + strcspn(name, "(")}, names);
}

static bool can_fail(struct sql_cursor *instruction)
{
	const char *opcode = sql_text(instruction, EXPLAIN_OPCODE);

	if (is_any(opcode, "Function PureFunc AggStep AggStep1"))
		return !is_any(sql_text(instruction, EXPLAIN_P4), INFALLIBLE_FUNCTIONS);
	return is_any(opcode, "Concat Halt MustBeInt VFilter");
}

/* Closes the program. Its error goes to `outer`. */
static struct risks count_risks(struct sql_cursor program, struct sql_cursor *outer)
{
	struct risks risks = {0};

	while (sql_next(&program)) {
		risks.failing += can_fail(&program);
		risks.virtual_reads += is_any(sql_text(&program, EXPLAIN_OPCODE), "VColumn");
	}
	sql_check(outer, sql_close(&program));
	return risks;
}

static void add_name(struct buf *list, const char *name)
{
	sql_put_identifier(list, name, strlen(name));
	buf_put_u8(list, ' ');
}

static bool is_hidden(sqlite3 *db, struct sql_cursor *all, int column)
{
	return sql_query_int(db, &all->rc, "SELECT hidden = 1 FROM pragma_table_xinfo(%Q) WHERE name = %Q",
			     sqlite3_column_table_name(all->stmt, column),
			     sqlite3_column_origin_name(all->stmt, column));
}

static void classify(struct view_columns *columns, sqlite3 *db, const char *view, struct sql_cursor *all)
{
	const struct risks own = count_risks(sql_open(db, "EXPLAIN SELECT 1 FROM main.\"%w\"", view), all);

	for (int i = 0; all->rc == SQLITE_OK && i < sqlite3_column_count(all->stmt); i++) {
		const char *name = sqlite3_column_name(all->stmt, i);
		struct risks tested;

		if (!sql_check(all, name != NULL ? SQLITE_OK : SQLITE_NOMEM))
			break;
		tested =
		    count_risks(sql_open(db, "EXPLAIN SELECT 1 FROM main.\"%w\" v WHERE +v.\"%w\"", view, name), all);
		if (tested.failing != own.failing)
			add_name(&columns->failing, name);
		else if (tested.virtual_reads != own.virtual_reads)
			add_name(&columns->of_virtual_tables, name);
		columns->has_hidden |= is_hidden(db, all, i);
	}
}

struct view_columns *view_columns_create(struct query_conn *c, const char *view)
{
	struct view_columns *columns = calloc(1, sizeof(*columns));
	struct query_error ignored; /* The statement that reads the view reports it. */
	struct sql_cursor all;

	if (columns == NULL)
		return NULL;
	all = conn_open_cursor(c, "SELECT * FROM main.\"%w\"", view);
	classify(columns, c->db, view, &all);
	if (conn_close_cursor(c, &all, &ignored) == QUERY_OK && !columns->failing.failed &&
	    !columns->of_virtual_tables.failed)
		return columns;
	view_columns_free(columns);
	return NULL;
}

void view_columns_free(struct view_columns *columns)
{
	if (columns == NULL)
		return;
	buf_fini(&columns->failing);
	buf_fini(&columns->of_virtual_tables);
	free(columns);
}
