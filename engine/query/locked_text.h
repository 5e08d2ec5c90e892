/*
 * locked_text.h - FOR UPDATE in a request to /query, which runs on the writer like any write.
 *
 * The writer sets a hook that finds the locks (engine/locks/locked_rows.h), and waits for them with the request's other
 * claims. It sets none while nobody can hold a lock, and neither does a dry run.
 */
#ifndef GRIZZLY_ENGINE_QUERY_LOCKED_TEXT_H
#define GRIZZLY_ENGINE_QUERY_LOCKED_TEXT_H

#include "engine/query/executor.h"

/* r has `given` without its clauses. The hook fills `restricted` if another text is to run. */
typedef enum execution_end row_lock_hook(void *arg, struct statement_run *r, const struct query_statement *given,
					 struct buf *restricted);

struct row_locker {
	row_lock_hook *find;
	void *arg;
	void (*end)(void); /* after each statement of a script with a clause */
};

/* Whether a statement of the script has a lock clause. */
bool locked_text_is_needed(const struct query_statement *script);
bool locked_text_has_nowait(const struct query_request *request);

/* Finds the locks of one statement, and sets `text` to what runs in its place. Unless it is the last of its script, a
 * stand-in for the others follows it there. r has only its executor, binder and error. */
enum execution_end locked_text_make(struct buf *text, struct statement_run *r, const struct query_statement *given,
				    bool is_last);

#endif
