/*
 * index_build.h - builds an index beside other writes, in many short transactions.
 *
 *   1. The unfinished index appears in the schema, empty and used by nobody (engine/query/ddl/built_index.h). From then
 * on the changes of its table are noted: the old entries, and which rows.
 *   2. A thread sorts the rows of a snapshot that has it.
 *   3. Slices append the sorted entries.
 *   4. Slices take out what was noted and put in what those rows are now, until nothing is left.
 *   5. SQLite checks that snapshot (index_verification.h), while step 4 is repeated.
 *   6. Right after a last step 4, before any other write, the client's request runs and gives the index its name.
 *
 * Every slice is an ordinary record, so replicas and archives need no change. An unfinished index, of a
 * build that was given up or of a master that died, is removed in slices as well.
 *
 * Everything but the sorting and the check runs on the writer's thread, between its transactions.
 * index_texts.h says which indexes can be built like this. SQLite must have been compiled with its "preupdate hook".
 */
#ifndef GRIZZLY_MASTER_INDEX_INDEX_BUILD_H
#define GRIZZLY_MASTER_INDEX_INDEX_BUILD_H

#include <stdbool.h>
#include <stdint.h>

#include "common/store/store.h"
#include "engine/query/ddl/built_index.h"

struct index_build;

struct index_build_options {
	struct store *store;
	const struct extensions *extensions;
	struct query_conn *writer; /* whose changes are noted */
	void (*wake)(void *arg);   /* called on another thread when the rows are sorted, or a check is done */
	uint64_t log_bytes_max;    /* the verification is skipped once the log has grown by more */
	void *arg;
};

/* Begins to build what the SQL text asks for. DB_NOTFOUND: it asks for something else, or for an index that cannot be
 * built so; nothing was done. */
enum db_err index_build_begin(struct index_build **out, const struct index_build_options *options, const char *sql,
			      size_t len, struct errmsg *em);
/* Begins to remove the unfinished index that an earlier master has left. DB_NOTFOUND: there is none. */
enum db_err index_build_clear(struct index_build **out, const struct index_build_options *options, struct errmsg *em);
void index_build_free(struct index_build *b); /* NULL is fine; what is unfinished stays in the database */

/* Whether index_build_step() has something to do; committed_lsn: readers see so much. */
bool index_build_is_due(const struct index_build *b, uint64_t committed_lsn);
bool index_build_is_catching_up(const struct index_build *b); /* step 4 */
bool index_build_is_verifying(const struct index_build *b);   /* step 5 */
void index_build_skip_verification(struct index_build *b);
/* Whether SQLite has checked the index as it is now. If not, it must be checked once it has its name. */
bool index_build_is_verified(const struct index_build *b);
/* One slice of about slice_us. After an error the build can only be given up. */
enum db_err index_build_step(struct index_build *b, uint64_t slice_us, struct errmsg *em);

/* SQLite's message when a UNIQUE index cannot be, because two rows have the same key; NULL: none were found. */
const char *index_build_violation(const struct index_build *b);
/* The finished index, for query_use_built_index() at once: any other write before would make it incomplete. NULL: the
 * build is not done yet. */
const struct built_index *index_build_result(const struct index_build *b);
/* Ends the build, after the request has run or when it is given up: further steps remove the unfinished index, if there
 * is one. */
void index_build_end(struct index_build *b);
bool index_build_is_ending(
    const struct index_build *b); /* index_build_end() was called, or it began with index_build_clear() */
bool index_build_is_gone(const struct index_build *b); /* nothing is left to do */

#endif
