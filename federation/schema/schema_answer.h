/*
 * schema_answer.h - what another node is asked about a table, and what its answers mean.
 *
 * Used by schema_cache.c, which sends the questions and hands the rows of the answers over. Pure but for the database
 * in memory of schema_shadow.h. The answers may hold anything; what may fail: an answer that makes no sense, and
 * memory.
 */
#ifndef GRIZZLY_FEDERATION_SCHEMA_SCHEMA_ANSWER_H
#define GRIZZLY_FEDERATION_SCHEMA_SCHEMA_ANSWER_H

#include "federation/schema/schema.h"
#include "engine/rows/rows_reader.h"

/* A schema while it is being fetched, and what is needed only until it is settled. */
struct remote_draft {
	struct remote_schema *schema;
	struct remote_shadow *shadow; /* a view's or subquery's */
	bool has_text;                /* its CREATE TABLE has come */
	bool may_use_json; /* in the table's text */
	bool has_info;                /* and a row of its table_xinfo */
};

/* Appends the first request's statements: columns, and of a table its kind, primary key and indexes. table: its bare
 * name, NULL for a subquery. */
void remote_draft_put_questions(struct buf *out, const struct remote_schema *schema, const char *table);
/* A row of its answer, after the version and the columns. False: it is nothing that was asked for. */
bool remote_draft_take(struct remote_draft *d, size_t result, const struct query_value *v, size_t columns);
/* All has come: sets what follows from it. False: it does not fit together. */
bool remote_draft_settle(struct remote_draft *d);
void remote_draft_fini(struct remote_draft *d); /* the schema stays */

#endif
