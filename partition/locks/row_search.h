/*
 * row_search.h - the router's search for the rows of one lock clause, if no single partition can lock them all.
 *
 * The router reads the rows' keys, and asks their partitions to lock them with ordinary FOR UPDATE statements. It then
 * runs the statement without that clause. The search only decides: its caller does each task, and passes in the rows.
 * Any task may be repeated, so a search outlasts the attempts of its operation, as its locks do.
 */
#ifndef GRIZZLY_PARTITION_LOCKS_ROW_SEARCH_H
#define GRIZZLY_PARTITION_LOCKS_ROW_SEARCH_H

#include "partition/plan/plan.h"

enum row_task {
	ROW_TASK_GUESS, /* read without claims or locks; the result may lack the transaction's own writes */
	ROW_TASK_PEEK,  /* the same, but with those writes */
	ROW_TASK_READ,  /* read as the transaction does */
	ROW_TASK_PROBE, /* ask partitions which rows SKIP LOCKED would pick */
	ROW_TASK_LOCK,  /* ask partitions to lock rows */
	ROW_TASK_RUN,   /* the rows are locked: plan the statement, which has lost the clause */
	ROW_TASK_LOCAL, /* the plan's partition can take the locks after all */
};

struct row_search;

/* For lock_clauses_next() of a plan whose locks are not local. *out borrows nothing, and is set even after an error. */
enum query_code row_search_create(struct row_search **out, struct planner *planner, const struct statement_plan *plan,
				  struct query_error *error);
void row_search_free(struct row_search *s); /* NULL is fine */

/* Sets the next task, and the partitions that have yet to respond to it. */
enum query_code row_search_next(struct row_search *s, enum row_task *task, struct partition_set *asked,
				struct query_error *error);
/* The task's statement, until the next call. The partition is 0 unless the task asks any. NULL: memory is short. */
struct query_statement *row_search_statement(struct row_search *s, unsigned partition);
/* Takes its `result` of typed_rows.h. */
void row_search_take(struct row_search *s, unsigned partition, const void *result, size_t len);
void row_search_skip_guess(struct row_search *s);

/* The attempt has ended, so the result of ROW_TASK_READ may have changed. */
void row_search_rewind(struct row_search *s);
/* With ROW_TASK_RUN: the whole statement is a SELECT that has picked no row, so any partition can run it. */
bool row_search_is_empty_poll(const struct row_search *s);

/* With ROW_TASK_RUN: appends the condition for the rows that SKIP LOCKED has picked, or nothing for another clause. */
void row_search_put_picks(struct buf *out, const struct row_search *s);
/* Before the first task of a client's replay: SKIP LOCKED considers only those rows. It borrows the condition. */
void row_search_repeat_picks(struct row_search *s, struct rd condition);

#endif
