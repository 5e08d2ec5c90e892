/* definition.h - takes apart the texts that sqlite_schema has for an index and its table. Pure. */
#ifndef GRIZZLY_ENGINE_QUERY_INDEX_CHECK_DEFINITION_H
#define GRIZZLY_ENGINE_QUERY_INDEX_CHECK_DEFINITION_H

#include "common/base/buf.h"
#include "common/sql/lexer.h"

/* Returns what follows the parenthesis that opens the keys of CREATE INDEX. */
struct sql_lexer definition_keys(const char *sql);
/* Takes one key and the comma or parenthesis after it. Returns the key without ASC or DESC. */
struct sql_lexer definition_take_key(struct sql_lexer *keys);

/* Appends CREATE TABLE without its UNIQUE constraints, and without its PRIMARY KEY unless that is kept. */
void definition_put_without_indexes(struct buf *out, const char *sql, bool keeps_primary_key);

#endif
