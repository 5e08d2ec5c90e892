/*
 * schema_shadow.h - finds affinity and collation of the columns of another node's view, or of a subquery that is sent
 * there.
 *
 * No PRAGMA tells them. So the tables and views that it reads are made here, without rows, in a database in memory, and
 * SQLite is asked in ways that its manual promises to work: CREATE TABLE … AS SELECT gives each column the affinity of
 * its expression, sqlite3_column_decltype() tells columns from expressions, and UNION compares by the collation of its
 * left side.
 *
 * Used by schema_answer.c while a schema is fetched. The definitions come from another node: each
 * is prepared under the authorizer, one statement at a time, and all together have a limit of steps. What may fail:
 * memory; whatever cannot be made here is guessed.
 */
#ifndef GRIZZLY_FEDERATION_SCHEMA_SCHEMA_SHADOW_H
#define GRIZZLY_FEDERATION_SCHEMA_SCHEMA_SHADOW_H

#include <sqlite3.h>

#include "federation/schema/schema.h"

#define REMOTE_SHADOW_COLUMNS 6 /* of a row that answers remote_shadow_question() */

struct remote_shadow;

struct remote_shadow *remote_shadow_create(void); /* NULL: no memory */
void remote_shadow_free(struct remote_shadow *s); /* NULL is fine */

/* A SELECT for the other node. Its rows describe the tables and views that a subquery reads, or a view: its parameter
 * is the text of the subquery or the name of the view. */
const char *remote_shadow_question(bool is_query);
/* Takes a row of its answer. False: it is malformed. */
bool remote_shadow_take(struct remote_shadow *s, const struct query_value *values, size_t columns);

/* Sets affinity, type and collation of the schema's columns, and `is_general` of a view. What cannot be made here
 * (a function that this SQLite does not have) is judged by the types that the other node told, and sets is_guessed;
 * see schema_size.h. */
void remote_shadow_judge(struct remote_shadow *s, struct remote_schema *schema);

/* ---- for the pushdown, which has the schemas of the tables already */

/* Creates a table or view of that name, unless it exists. False: that has failed. */
bool remote_shadow_add(struct remote_shadow *s, const char *name, const struct remote_schema *schema);
sqlite3 *remote_shadow_db(struct remote_shadow *s); /* for preparing SELECTs */
/* Adds the result columns of a SELECT to an empty schema, and judges them. The schema's source is the same SELECT in
 * parentheses, without parameters. False: SQLite refuses it. */
bool remote_shadow_describe(struct remote_shadow *s, struct remote_schema *schema, const char *select);

#endif
