/*
 * loader.h - takes a file's rows and statements in their order and writes each exactly once, in batches.
 *
 * The caller always hands over the whole file. The loader passes over what the bookmark says is there already, and
 * compares its checksum. Batches are small enough for other clients' writes to go on between them.
 */
#ifndef GRIZZLY_SHELL_IMPORT_LOAD_LOADER_H
#define GRIZZLY_SHELL_IMPORT_LOAD_LOADER_H

#include "common/base/thread.h"
#include "shell/import/load/bookmark.h"
#include "shell/import/load/progress.h"
#include "shell/import/read/notes.h"

#define LOADER_SWITCHES 6 /* PRAGMAs that last until their request ends */
#define OFFER_RESTART   "--restart imports the file from its beginning, and deletes nothing"

/* A thread sends one batch while the next is filled. Until it is joined, this struct and the client belong to it. */
struct sender {
	struct client *client;
	const char *line_word;       /* for messages: "line" or "row" */
	int64_t rows_affected;       /* by the last batch */
	size_t uncounted;            /* results of the opening that are still to come */
	struct thread thread;        /* started: a batch is under way */
	struct batch opening, batch; /* the bookmark's statements, and what follows them */
	struct batch closing;        /* a statement that undoes the request if it leaves rows without their parents */
	struct buf request;
	enum shell_status status;
	struct query_error error;
	bool allows_late_parents;
};

struct loader {
	/* The caller sets these after loader_open(). */
	uint64_t total;         /* of rows, or of statements */
	bool counts_statements; /* the file is SQL */
	bool counts_skipped;    /* an INSERT may leave rows out */
	bool is_one_request;
	struct buf orphan_filter; /* a WHERE clause with its NUL, for the orphans that fail the last batch */
	struct place start;       /* where this run begins to write; zero it to ignore an earlier run */
	/* The rest is private. */
	struct bookmark bookmark;
	struct place place; /* behind the last item taken */
	struct batch batch;
	struct sender sender;
	struct row_target target;
	size_t row_cost, batch_cost;
	bool is_in_transaction;
	struct buf switches[LOADER_SWITCHES];              /* the last statement for each, to repeat in every batch */
	uint64_t taken, earlier, sent, committed, skipped; /* counted as total is */
	uint64_t began_us;
	struct progress progress;
};

/* Reads the bookmark; it is ignored with restart, and for a pipe that was imported to its end. Borrows the
 * arguments. loader_close() must follow in any case. */
enum db_err loader_open(struct loader *l, struct client *c, const char *source, const char *target, bool restart,
			struct errmsg *em);
void loader_close(struct loader *l);

/* Whether the next item was written by an earlier run. */
bool loader_is_replaying(const struct loader *l);
/* Whether the table is missing. SQLite's own tables do not count. */
bool loader_finds_no_table(struct loader *l, const char *table, struct errmsg *em);
/* The table's state now, or else what another import has found since the earlier run. */
enum table_fate loader_find_fate(struct loader *l, const char *table, struct errmsg *em);
/* Whether no row can be doubled after this fate: the table was dropped, or emptied and has only UPDATE triggers. */
bool loader_may_refill(struct loader *l, const char *table, enum table_fate fate, struct errmsg *em);
/* While replaying, fails if the table has been dropped, or, with has_rows, emptied. */
enum db_err loader_expect(struct loader *l, const char *table, bool has_rows, struct errmsg *em);

/* Before the first item, for each table that the file creates or fills: if it is empty or absent, the other files
 * learn that their rows have gone. */
enum db_err loader_claim_table(struct loader *l, const char *table, struct errmsg *em);

/* Before the first item: rows need not have the rows that they refer to. */
enum db_err loader_ignore_foreign_keys(struct loader *l, struct errmsg *em);
/* Likewise, for statements in one batch: they must have them only at its end. Foreign key actions may be left out. */
void loader_allow_late_parents(struct loader *l);
/* The statements between these two go into one batch. */
enum db_err loader_begin_transaction(struct loader *l, struct errmsg *em);
void loader_end_transaction(struct loader *l);
/* A statement that is not part of the file, for the current batch. */
void loader_prepare(struct loader *l, const char *sql, size_t len);
enum db_err loader_statement(struct loader *l, const char *sql, size_t len, uint64_t line, struct errmsg *em);
/* Borrows the target's texts for the rows that follow. index_count: the table's indexes and triggers. */
enum db_err loader_begin_rows(struct loader *l, const struct row_target *target, size_t index_count, struct errmsg *em);
enum db_err loader_row(struct loader *l, const struct buf *values, uint64_t line, struct errmsg *em);
/* The same for a row that only the text of an INSERT can carry. */
enum db_err loader_row_as_sql(struct loader *l, const struct buf *sql, uint64_t line, struct errmsg *em);

/* Writes the rest unless em has an error, and waits for the last batch. DB_BUSY: another import is running.
 * Fails for a script that was finished before and has no new statement. */
enum db_err loader_finish(struct loader *l, struct errmsg *em);
/* The last line on stderr: what was written. */
void loader_print_summary(const struct loader *l, bool succeeded, bool is_restart);

#endif
