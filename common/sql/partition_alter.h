/* partition_alter.h - parses ALTER TABLE t PARTITION BY (column) and ALTER TABLE t COPY TO ALL PARTITIONS. Pure. */
#ifndef GRIZZLY_COMMON_SQL_PARTITION_ALTER_H
#define GRIZZLY_COMMON_SQL_PARTITION_ALTER_H

#include "common/sql/lexer.h"

struct partition_alter {
	struct sql_token schema, table, key; /* of kind SQL_TOKEN_END if the statement has none */
	bool copies;
	bool is_none;  /* PARTITION BY NONE */
	bool is_valid; /* otherwise it only begins like one of the two */
};

/* Takes ALTER TABLE [schema.]table, if that comes next. */
bool sql_take_alter_table(struct sql_lexer *l, struct sql_token *schema, struct sql_token *table);

/* Returns the end of the statement at sql if it is one of the two; else NULL. out may be NULL. */
const char *partition_alter_parse(struct partition_alter *out, const char *sql, const char *end);

#endif
