/* json_tables.h - finds SQLite's JSON functions. The table-valued ones read only their arguments. Pure. */
#ifndef GRIZZLY_COMMON_SQL_JSON_TABLES_H
#define GRIZZLY_COMMON_SQL_JSON_TABLES_H

#include "common/sql/lexer.h"

#define JSON_SUBTYPE 'J' /* marks a text as JSON, for json_array() and the like */

/* The first two are portable. The others need 3.51, which another cluster may lack. */
#define JSON_TABLES "json_each", "json_tree", "jsonb_each", "jsonb_tree"

bool sql_name_is_json_table(const char *name); /* without quotes */
bool sql_is_json_table(const struct sql_token *name);
bool sql_is_portable_json_table(const struct sql_token *name);
/* Whether a text may call any JSON function, or has -> or ->>. */
bool sql_may_use_json(struct sql_lexer text);

#endif
