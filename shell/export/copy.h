/*
 * copy.h - copies tables with their schema, or a query's result, out of the cluster: as SQL text or into a SQLite file.
 *
 * One request reads the steps (common/sql/copy_steps.h), a second one all rows, and so from one snapshot.
 */
#ifndef GRIZZLY_SHELL_EXPORT_COPY_H
#define GRIZZLY_SHELL_EXPORT_COPY_H

#include <sqlite3.h>

#include "shell/export/whole_file.h"
#include "shell/transfer/remote.h"

#define COPY_VERSIONS 3

/* Set client, em, has_patterns, and one of text and db; all else is zero. */
struct copy {
	struct client *client;
	struct whole_file *text;
	sqlite3 *db;
	struct errmsg *em;
	bool has_patterns;         /* a table's name with % is a pattern */
	uint64_t rows, large_rows; /* the latter: beyond ROW_BYTES_MAX, in db */
	uint64_t left_out;         /* the indexes that db cannot build */
	/* The rest is private. */
	struct buf steps;                /* their texts, each with a NUL */
	size_t next_step;                /* in steps */
	int64_t versions[COPY_VERSIONS]; /* when the steps were read; the first is the schema's */
	const char *version_sql;         /* which selects them */
	bool has_versions, has_begun;
	const char *table;    /* that is being filled */
	struct buf sql;       /* the INSERT for it */
	size_t insert_len;    /* of sql, up to its values */
	sqlite3_stmt *insert; /* the same, in db */
	sqlite3 *scratch;
	sqlite3_stmt *read_real; /* in scratch: what SQLite makes of a number's text */
};

/* tables: as for copy_steps_query(). DB_BUSY: the schema changed between the two requests. */
enum db_err copy_tables(struct copy *c, char *const *tables, size_t count);
/* Makes a table of the query's result. */
enum db_err copy_query(struct copy *c, const char *query, const char *table);

#endif
