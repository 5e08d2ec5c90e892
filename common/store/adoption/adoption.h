/*
 * adoption.h - commits the pages that a trial connection has written, so that the writer need not run its SQL again.
 *
 * If no page that the trial has used has changed since its snapshot, the same SQL would do the same at the tip, except
 * for the numbers of the pages that it allocates. An adoption checks the first and corrects the second.
 * common/store/adoption/README.md explains how.
 *
 * After any outcome other than ADOPTION_OK, the store is unchanged and em has the reason. em may be NULL.
 */
#ifndef GRIZZLY_COMMON_STORE_ADOPTION_ADOPTION_H
#define GRIZZLY_COMMON_STORE_ADOPTION_ADOPTION_H

#include <sqlite3.h>
#include <stdbool.h>
#include <stdint.h>

#include "common/base/err.h"
#include "common/store/adoption/outcome.h"

struct adoption;
struct store;

struct adoption_options {
	/* The root of a b-tree whose pages are neither validated nor adopted, or 0. If the trial has created that
	 * b-tree, it is adopted like any other. */
	uint32_t exempt_root;
};

/* Makes each later transaction of a store_open_trial() connection begin with an empty cache, and note the pages that it
 * reads. Call it outside a transaction. An adoption needs it. */
void adoption_track_reads(sqlite3 *trial);
/* Whether the current transaction has read this page of its snapshot. A progress handler may call it. */
bool adoption_has_read(sqlite3 *trial, uint32_t pgno);

/* Runs COMMIT on the trial, takes its pages and checks their structure. Call it on the trial's thread, with the
 * transaction open and no statement running. The connection's authorizer, hooks and defensive mode must allow an UPDATE
 * of sqlite_schema and the COMMIT. Whatever the outcome, the trial must run no more SQL and be closed. If it reads at a
 * store_hold, keep that until adoption_apply() has returned. After a refusal, *out is NULL. */
enum adoption_outcome adoption_prepare(struct adoption **out, sqlite3 *trial, const struct adoption_options *options,
				       struct errmsg *em);

/* Validates the pages against the tip and relocates them. Call it once, on the owner's thread, while the writer and
 * its helpers have no transaction and no running statement. After ADOPTION_OK, the next BEGIN IMMEDIATE on one of those
 * connections starts from the adopted pages. Its COMMIT seals them, even if it writes nothing itself. Its ROLLBACK or
 * failure drops them, but ROLLBACK TO does not. As after another connection's DDL, SQLite notices an adopted or dropped
 * schema only when it runs a statement that uses a table. */
enum adoption_outcome adoption_apply(struct adoption *a, struct errmsg *em);
/* Drops the applied pages if that transaction cannot begin. It does nothing if they are sealed or dropped already.
 * Owner thread, outside a transaction. */
void adoption_cancel(struct store *s);

/* Releases the snapshot. It does not affect applied pages, and does not use the trial. Any thread; NULL is fine. */
void adoption_free(struct adoption *a);

#endif
