/* partition_alter.c - see partition_alter.h. */
#include "common/sql/partition_alter.h"

#include "common/sql/splitter.h"

bool sql_take_alter_table(struct sql_lexer *l, struct sql_token *schema, struct sql_token *table)
{
	if (!sql_take_keyword(l, "ALTER TABLE"))
		return false;
	*table = sql_take_qualified(l, schema);
	return sql_token_is_name(table);
}

const char *partition_alter_parse(struct partition_alter *out, const char *sql, const char *end)
{
	struct sql_lexer l = {sql, end};
	struct partition_alter a = {0};

	if (!sql_take_alter_table(&l, &a.schema, &a.table))
		return NULL;
	if ((a.copies = sql_take(&l, "COPY"))) {
		a.is_valid = sql_take(&l, "TO ALL PARTITIONS");
	} else if (!sql_take(&l, "PARTITION")) {
		return NULL;
	} else if (sql_take_keyword(&l, "BY NONE")) {
		a.is_valid = a.is_none = true;
	} else if (sql_take(&l, "BY") && sql_take_mark(&l, '(')) {
		a.key = sql_token_take(&l);
		a.is_valid = sql_token_is_name(&a.key) && sql_take_mark(&l, ')');
	}
	l.end = sql_statement_end(sql, end);
	a.is_valid = a.is_valid && sql_skip_blank(l.p, l.end) == l.end;
	if (out != NULL)
		*out = a;
	return l.end;
}
