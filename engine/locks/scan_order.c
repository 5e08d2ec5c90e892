/* scan_order.c - see scan_order.h. */
#include "engine/locks/scan_order.h"

#include "common/sql/cursor.h"
#include "common/sql/literal.h"
#include "common/sql/outline.h"

#define SELECT_BYTES_MAX 8192

#define INDEX_SQL                                                                                                      \
	"SELECT x.name, x.coll, x.\"desc\" FROM main.sqlite_schema s, pragma_index_xinfo(s.name, 'main') x "           \
	"WHERE s.rootpage = %lld AND x.name IS NOT NULL AND (x.key OR s.type = 'index') ORDER BY x.seqno"

enum { OPCODE = 1, P1, P2 }; /* columns of EXPLAIN */

struct scanned_tree {
	int64_t root_page; /* 0: it is unknown */
	bool is_backward;
};

/* No budget limits the compilation, so the SELECT must be short and have no subquery. */
static bool is_simple(const struct key_query *q)
{
	struct sql_lexer from = q->from;

	sql_take_from_item(&from);
	sql_take_join(&from);
	return q->table_count == 1 && clause_is_empty(from) && q->limit.end - q->columns.p <= SELECT_BYTES_MAX &&
	       !sql_has_token(q->columns.p, q->limit.end, "SELECT VALUES");
}

/* SQLite opens an index after its table. It cannot compile a SELECT that needs names from the rest of the statement. */
static struct scanned_tree find_tree(const struct key_query *q, sqlite3 *db)
{
	struct sql_cursor program =
	    sql_open(db, "EXPLAIN SELECT %.*s", (int)(q->limit.end - q->columns.p), q->columns.p);
	struct scanned_tree tree = {0};
	int64_t cursor = -1;

	while (sql_next(&program)) {
		const char *opcode = sql_text(&program, OPCODE);

		if (strcmp(opcode, "OpenRead") == 0) {
			cursor = sql_int(&program, P1);
			tree.root_page = sql_int(&program, P2);
		}
		tree.is_backward |= strcmp(opcode, "Prev") == 0 && sql_int(&program, P1) == cursor;
	}
	return sql_close(&program) == SQLITE_OK ? tree : (struct scanned_tree){0};
}

static bool names_column(struct sql_lexer order, const char *column)
{
	for (struct sql_token t; sql_token_next(&order, &t);)
		if (sql_token_is_named(&t, column))
			return true;
	return false;
}

/* SQLite sorts if a column is repeated, so the terms begin after the last one that ORDER BY names. */
static void put_index_columns(struct buf *out, const struct key_query *q, sqlite3 *db, struct scanned_tree tree)
{
	const struct sql_token *alias = &q->tables[0].alias;
	struct sql_cursor columns = sql_open(db, INDEX_SQL, (long long)tree.root_page);
	bool continues_order = clause_is_empty(q->order);
	const size_t start = out->len;

	while (sql_next(&columns)) {
		if (names_column(q->order, sql_text(&columns, 0))) {
			out->len = start;
			continues_order = true;
		} else if (continues_order) {
			buf_put(out, alias->start, (size_t)(alias->end - alias->start));
			sql_put_name(out, ".", sql_text(&columns, 0));
			sql_put_name(out, " COLLATE ", sql_text(&columns, 1));
			buf_puts(out, (sql_int(&columns, 2) != 0) != tree.is_backward ? " DESC, " : ", ");
		}
	}
	if (sql_close(&columns) != SQLITE_OK) /* The key alone gives a total order too. */
		out->len = start;
}

bool scan_order_put(struct buf *out, const struct key_query *q, sqlite3 *db)
{
	const struct scanned_tree tree = is_simple(q) ? find_tree(q, db) : (struct scanned_tree){0};

	if (tree.root_page != 0)
		put_index_columns(out, q, db, tree);
	return tree.is_backward;
}
