/*
 * table.h - a table of another node that a query names, or a subquery that is sent there whole, and requests for its
 * rows.
 *
 * rewrite.c adds the tables that it finds in the statements; SQLite sees each as a virtual table (virtual_table.h).
 * Every request for rows tells the schema's version, too: when it is not the one that the table was made for, the query
 * begins anew. What may fail: the other node, the disk, and memory.
 */
#ifndef GRIZZLY_FEDERATION_SCAN_TABLE_H
#define GRIZZLY_FEDERATION_SCAN_TABLE_H

#include "federation/scan/query.h"
#include "federation/scan/scan_shape.h"

/* The kinds of pushdown that a query can do without. */
enum remote_part {
	REMOTE_PART_NONE,
	REMOTE_PART_SUBQUERY,
	REMOTE_PART_FILTER,
	REMOTE_PART_CORRELATED,
	REMOTE_PART_PAGE,
};

/* Of a page's first table (select_page.h). */
struct remote_guess {
	uint64_t needed; /* the rows that fill the page; 0: it is no guess */
	uint64_t asked;  /* its subquery's LIMIT, or less */
	uint64_t fetched;
};

struct remote_table {
	struct remote_query *query;
	const char *bare_name; /* borrowed from the request; NULL: a subquery */
	char address[FEDERATED_ADDRESS_MAX];
	char name[FEDERATED_NAME_MAX]; /* for messages */
	struct remote_schema *schema;
	bool numbered;   /* fetched whole and numbered here: its rows have no rowid, and SQLite needs one */
	bool cached;     /* its schema was not fetched for this query */
	bool confirmed;  /* the other node has told in the course of this query that it is the present one */
	enum remote_part part;
	uint64_t form_hash, use_hash; /* of the part's SQL; and also of the whole statement with its values */
	struct remote_guess guess;
	/* In a group of partitions: */
	struct partition_set partitions; /* those that are asked for its rows; not empty */
	int key_column;                  /* that spreads the rows; it counts only if there are several partitions */
	struct buf statement;            /* JSON; not empty: its rows are those of this statement, whatever the scan */

	char module[]; /* its name in the SQL: "host:port@table" */
};

/* Adds a table, or finds the one of that name. NULL: no memory. */
struct remote_table *remote_table_add(struct remote_query *q, const char *module, const char *address, const char *name,
				      const char *bare_name);
/* The table of that name; NULL: there is none. */
struct remote_table *remote_table_find(struct remote_query *q, const char *module);
void remote_tables_free(struct remote_query *q); /* all; nothing names one any more */

/* Fails the query with query->stale, so that it restarts without this part. */
enum query_code remote_table_give_up(const struct remote_table *table, const char *why);
/* The local statement has failed, perhaps at a limit that only the rewritten one meets. May set query->stale. */
void remote_tables_doubt_parts(struct remote_query *q);
/* Gives up a guessed page, unless the response's rows fill it or its table has no more. */
enum query_code remote_tables_check_guess(struct remote_query *q, uint64_t rows);

/* The table's node has told its schema's version. REMOTE_ERROR and query->stale: a table of that node was made for
 * another one. */
enum query_code remote_table_note_version(struct remote_table *table, int64_t version, struct query_error *error);
/* Before anything is answered: asks the nodes that were asked for no rows whether their schemas are what was
 * remembered. */
enum query_code remote_tables_confirm(struct remote_query *q);

/* Adds the partitions of the table that may have rows with these arguments to *owners.
 * Outside a group it adds none. */
void remote_table_add_owners(const struct remote_table *table, const struct remote_shape *shape,
			     const struct remote_argument *arguments, struct partition_set *owners);
/* Sends the statements of a scan (scan_sql.h); in a group, to the owners. is_single: the scan will probably need no
 * other request. */
enum query_code remote_table_ask(struct remote_table *table, struct partition_set owners, const struct buf *statements,
				 bool is_single, struct remote_taker taker, struct remote_ask **ask);
/* The next row of the answer, whose rows have so many columns; what stands before them is checked on the way. wait:
 * blocks. QUERY_OK with *values NULL: nothing has come, or all has, and then *ask is freed and NULL. */
enum query_code remote_table_next_row(struct remote_table *table, struct remote_ask **ask, size_t columns, bool wait,
				      const struct query_value **values);
/* As remote_query_fail(), with the table's name before the text. */
enum query_code remote_table_fail(const struct remote_table *table, enum query_code code, const char *text);
/* Keeps a row. */
enum query_code remote_table_store(struct remote_table *table, struct row_store *store,
				   const struct query_value *values, struct stored_row **row);

#endif
