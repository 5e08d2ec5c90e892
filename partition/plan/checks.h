/*
 * checks.h - integrity_check, quick_check and foreign_key_check, as PRAGMAs and as table-valued functions. Every
 * partition runs them, and the router concatenates the rows.
 */
#ifndef GRIZZLY_PARTITION_PLAN_CHECKS_H
#define GRIZZLY_PARTITION_PLAN_CHECKS_H

#include "common/partition/catalog.h"
#include "common/sql/lexer.h"
#include "engine/query/conn.h"

enum check { CHECK_NONE, CHECK_INTEGRITY, CHECK_FOREIGN_KEYS };

enum check checks_of_function(const char *name);
/* Whether the statement reads one of these functions. Without memory, the answer is yes. */
bool checks_are_read(const struct query_statement *s);
/* Sets *argument to the PRAGMA's, or to a token that is no name or number. */
enum check checks_of_pragma(const struct query_statement *pragma, struct sql_token *argument);

/* Appends the condition that a row `t` of that function must meet in a partition, and a NUL. c has the schema. */
enum query_code checks_put_filter(struct buf *out, struct query_conn *c, const struct catalog *catalog,
				  const char *function, struct query_error *error);
/* Appends a SELECT of the findings of an integrity check in `source`, or of the one row "ok". */
void checks_put_verdict(struct buf *out, const char *column, const char *source, size_t source_len, long limit);

#endif
