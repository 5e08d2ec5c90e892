/*
 * schema_edit.h - changes of sqlite_schema that SQL has no statement for: a dumped virtual table, a finished index.
 *
 * They happen inside a request's savepoint, so that a failure undoes them. Clients' own statements may not do this.
 */
#ifndef GRIZZLY_ENGINE_QUERY_DDL_SCHEMA_EDIT_H
#define GRIZZLY_ENGINE_QUERY_DDL_SCHEMA_EDIT_H

#include "common/api/answer.h"
#include "engine/query/authorizer.h"

struct query_conn;

/* Runs one statement of ours that may change sqlite_schema. The format is that of sqlite3_mprintf(). */
enum query_code schema_edit(struct query_conn *c, struct query_error *error, const char *format, ...);

/* Gives the schema a new version: every connection reads it again, c too. */
enum query_code schema_renew(struct query_conn *c, struct query_error *error);

/* These run a statement whose text is made by sqlite3_mprintf(), and do nothing while *error is set. The first
 * returns the first value of its first row, for sqlite3_free(); NULL: there is none, or an error. */
char *schema_ask(struct query_conn *c, struct query_error *error, const char *format, ...);
bool schema_has(struct query_conn *c, struct query_error *error, const char *format, ...); /* whether there is one */
void schema_run(struct query_conn *c, struct query_error *error, const char *format, ...);
/* The authorizer checks this one like a client's. */
void schema_run_checked(struct query_conn *c, struct query_error *error, const char *format, ...);
/* If there is such a value, it becomes the message of a FORBIDDEN. */
void schema_refuse(struct query_conn *c, struct query_error *error, const char *format, ...);

#endif
