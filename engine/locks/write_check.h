/*
 * write_check.h - keeps the holder of the write lock from changing rows that others have locked.
 *
 * It may have passed them after a timeout, and its COMMIT claims nothing. So each of its writes is checked.
 * The order of commits (engine/claims/rules/commit_order.c) also needs its writes if it has passed a transaction that
 * has generated keys, and its reads if it has generated some as a parallel transaction.
 */
#ifndef GRIZZLY_ENGINE_LOCKS_WRITE_CHECK_H
#define GRIZZLY_ENGINE_LOCKS_WRITE_CHECK_H

#include "engine/claims/claims.h"
#include "engine/query/executor.h"

/* As executor_run(), and requests the statement's writes and locks. After EXECUTION_WAITS, the statement is undone. */
enum execution_end write_check_run(struct statement_run *r, struct claimant *claimant);

#endif
