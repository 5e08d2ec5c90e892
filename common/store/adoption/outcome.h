/* outcome.h - whether the pages of a long write were adopted, or why not. These are the labels of a metric. */
#ifndef GRIZZLY_COMMON_STORE_ADOPTION_OUTCOME_H
#define GRIZZLY_COMMON_STORE_ADOPTION_OUTCOME_H

enum adoption_outcome {
	ADOPTION_OK,

	/* The store's reasons. */
	ADOPTION_PAGE_CHANGED,
	ADOPTION_SCHEMA_CHANGED,
	ADOPTION_SHARED_TABLE, /* sqlite_sequence */
	ADOPTION_FILE_FORMAT,
	ADOPTION_BAD_STRUCTURE, /* a bug, or a corrupt database */
	ADOPTION_FAILED,        /* for lack of memory or disk space, or because of a damaged page */

	/* The writer's reasons. */
	ADOPTION_REPEATED, /* its idempotency key has a record */
	ADOPTION_REPLAY,   /* a COMMIT cannot use the transaction's own connection */
	ADOPTION_FEED,
	ADOPTION_GROUP,
	ADOPTION_EXTENSIONS,
	ADOPTION_INDEX_BUILD,
	ADOPTION_TRANSACTION, /* the write must wait for an open transaction */
	ADOPTION_STATEMENT,   /* it has SQL that only the writer can run */
	ADOPTION_RESERVED_ROWID,

	ADOPTION_OUTCOME_COUNT
};

const char *adoption_outcome_name(enum adoption_outcome outcome);

#endif
