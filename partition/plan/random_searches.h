/*
 * random_searches.h - keeps the random value that a statement searches for the same in all partitions and rows.
 *
 * SQLite computes the right side of `id = abs(random() % 100)` once if it looks that value up in an index. But each
 * partition would draw its own value, and the router would draw another for each row of a virtual table. So such a call
 * becomes the subquery `(SELECT random())`, which the router computes once.
 */
#ifndef GRIZZLY_PARTITION_PLAN_RANDOM_SEARCHES_H
#define GRIZZLY_PARTITION_PLAN_RANDOM_SEARCHES_H

#include "common/sql/lexer.h"
#include "engine/query/conn.h"

/* Fills an empty buffer with the text and a NUL, where each random call in FROM or WHERE that c would execute at most
 * once is a subquery. The buffer stays empty if there is no such call, or if SQLite rejects the text. */
enum query_code random_searches_rewrite(struct buf *out, struct query_conn *c, struct sql_lexer text,
					struct query_error *error);
/* Likewise, but a call that needs no column becomes one of the parameters after the text's param_count own. So each
 * partition can apply the condition, and a LIMIT. `values` gets the SELECT of these calls, without a NUL. */
enum query_code random_searches_bind(struct buf *out, struct buf *values, size_t param_count, struct query_conn *c,
				     struct sql_lexer text, struct query_error *error);

#endif
