/* imposter.h - lets one connection see the b-tree of an index as a table, which SQLite calls an imposter. */
#ifndef GRIZZLY_COMMON_SQL_IMPOSTER_H
#define GRIZZLY_COMMON_SQL_IMPOSTER_H

#include <sqlite3.h>
#include <stdbool.h>
#include <stdint.h>

bool sql_has_imposters(void);
/* db must have read the schema, and forgets the table when it reads it again. Returns SQLite's result code. */
int sql_imposter_create(sqlite3 *db, int64_t root_page, const char *create_table);

#endif
