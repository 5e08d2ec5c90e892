/* checks.c - see checks.h. */
#include "partition/plan/checks.h"

#include <strings.h>

#include "common/sql/table.h"
#include "common/sql/table_walk.h"

#define ROWID_NAME SQL_ROWID_NAME("g.name")

enum check checks_of_function(const char *name)
{
	if (strcasecmp(name, "pragma_integrity_check") == 0 || strcasecmp(name, "pragma_quick_check") == 0)
		return CHECK_INTEGRITY;
	return strcasecmp(name, "pragma_foreign_key_check") == 0 ? CHECK_FOREIGN_KEYS : CHECK_NONE;
}

bool checks_are_read(const struct query_statement *s)
{
	struct table_walk walk = {.lexer = {s->sql, s->sql + s->sql_len}};
	bool found = false;

	for (const char *name; !found && table_walk_next_name(&walk, USE_READ, &name);)
		found = checks_of_function(name) != CHECK_NONE;
	return !table_walk_end(&walk) || found;
}

enum check checks_of_pragma(const struct query_statement *pragma, struct sql_token *argument)
{
	struct sql_lexer l = {pragma->sql, pragma->sql + pragma->sql_len};
	struct sql_token schema, name;

	if (!sql_take(&l, "PRAGMA"))
		return CHECK_NONE;
	name = sql_take_qualified(&l, &schema);
	sql_token_take(&l);
	*argument = sql_token_take(&l);
	if (sql_token_is_named(&schema, "temp"))
		return CHECK_NONE;
	if (sql_token_is_named(&name, "integrity_check") || sql_token_is_named(&name, "quick_check"))
		return CHECK_INTEGRITY;
	return sql_token_is_named(&name, "foreign_key_check") ? CHECK_FOREIGN_KEYS : CHECK_NONE;
}

/* During a move, a partition has incomplete copies of rows that it does not own. This returns a condition for each
 * foreign key that excludes them. Without a rowid, it can only ask whether any owned row lacks its parent. */
static const char owned_orphans[] =
    "SELECT format(' WHEN t.\"table\" = %Q COLLATE NOCASE AND t.fkid = %d THEN EXISTS (SELECT 1 FROM \"%w\" c "
    "WHERE grizzly_owns(c.\"%w\") AND %s)', g.name, k.id, g.name, g.key, coalesce("
    "(SELECT 't.rowid = c.' || " ROWID_NAME " FROM pragma_table_list(g.name) WHERE NOT wr), "
    "group_concat(format('c.\"%w\" NOT NULL', k.\"from\"), ' AND ') || iif(p.name IS NULL, '', "
    "format(' AND NOT EXISTS (SELECT 1 FROM \"%w\" p WHERE %s)', k.\"table\", "
    "group_concat(format('p.\"%w\" = +c.\"%w\"', p.name, k.\"from\"), ' AND '))))) "
    "FROM _grizzly_tables g, pragma_foreign_key_list(g.name) k LEFT JOIN pragma_table_xinfo(k.\"table\") p "
    "ON ifnull(p.name = k.\"to\" COLLATE NOCASE, p.pk = k.seq + 1) WHERE g.kind = 'partitioned' GROUP BY g.name, k.id";

/* Only partition 1 reports "ok", and the orphans of reference tables. */
enum query_code checks_put_filter(struct buf *out, struct query_conn *c, const struct catalog *catalog,
				  const char *function, struct query_error *error)
{
	const bool is_integrity = checks_of_function(function) == CHECK_INTEGRITY;
	struct sql_cursor q = {0};

	buf_puts(out, "CASE");
	if (!is_integrity && catalog_is_moving(catalog))
		q = conn_open_cursor(c, "%s", owned_orphans);
	while (sql_next(&q))
		buf_puts(out, sql_text(&q, 0));
	if (is_integrity)
		buf_printf(out, " WHEN t.%s <> 'ok'", function + strlen("pragma_"));
	else
		buf_puts(out, " WHEN (SELECT kind FROM _grizzly_tables WHERE name = t.\"table\") = 'partitioned'");
	buf_puts(out, " THEN 1 ELSE (SELECT self = 1 FROM _grizzly_group) END");
	buf_put_u8(out, '\0');
	sql_check(&q, out->failed ? SQLITE_NOMEM : SQLITE_OK);
	return conn_close_cursor(c, &q, error);
}

void checks_put_verdict(struct buf *out, const char *column, const char *source, size_t source_len, long limit)
{
	buf_printf(out,
		   "SELECT ifnull(x, 'ok') AS %s FROM (SELECT 1) LEFT JOIN "
		   "(SELECT %s AS x FROM %.*s WHERE +x <> 'ok' LIMIT %ld)",
		   column, column, (int)source_len, source, limit > 0 ? limit : 100);
}
