/*
 * built_index.h - the last step of an index that was built beside other writes (master/index/index_build.h).
 *
 * During the build the schema has a partial index BUILT_INDEX_UNFINISHED, whose condition is never true: SQLite neither
 * reads nor updates it, in any program that has the file open. The last step gives that index the client's name and
 * text.
 *
 * DROP INDEX does the same the other way round: the index becomes an unfinished one at once, whose entries are then
 * removed beside other writes.
 */
#ifndef GRIZZLY_ENGINE_QUERY_DDL_BUILT_INDEX_H
#define GRIZZLY_ENGINE_QUERY_DDL_BUILT_INDEX_H

#include "engine/query/idempotency/receipts.h"

#define BUILT_INDEX_UNFINISHED RECEIPTS_PREFIX "building"

struct built_index {
	char *from;  /* its name in the schema until then */
	char *name;  /* its name from then on */
	char *sql;   /* the text that the schema is to have */
	char *no_op; /* the client's statement with IF [NOT] EXISTS: it has nothing left to do, and yields the answer */
	char *original; /* the client's own */
};

/* Makes the next query_write(), whose request must be index->no_op, first rename the index, inside the request's
 * savepoint. If the name was taken meanwhile, the request fails as CREATE INDEX does, and nothing is renamed. index is
 * borrowed until query_write() returns; NULL: none. */
void query_use_built_index(struct query_conn *c, const struct built_index *index);

/* Called by query_write(): names the index given to query_use_built_index(). QUERY_OK also when there is none. */
enum query_code built_index_finish(struct query_conn *c, struct query_error *error);

/* Call this before a client's statement. If that drops or alters a column in the table of the unfinished index, the
 * index is dropped first. Such a statement reads the whole table anyway, and ends a build in any case.
 *
 * A build finds its table and columns by name. So RENAME changes the index's text, which ends the build even if the
 * old name returns. */
enum query_code built_index_give_way(struct query_conn *c, const char *sql, struct query_error *error);

#endif
