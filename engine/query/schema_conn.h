/*
 * schema_conn.h - sets up every connection that evaluates a user's schema.
 *
 * Indexes, defaults, checks and generated columns may use our functions, and the functions and collations of
 * extensions. Some of these replace SQLite's own, so a connection without them computes other values and reports no
 * error. tests/layout/check.sh therefore lists the files that may open a connection without this module.
 */
#ifndef GRIZZLY_ENGINE_QUERY_SCHEMA_CONN_H
#define GRIZZLY_ENGINE_QUERY_SCHEMA_CONN_H

#include <sqlite3.h>
#include <stdbool.h>

#include "common/base/err.h"

struct extensions;
struct guard;
struct random_tape;
struct store;
struct vector_check;

/* Each pointer may be NULL, and must outlive the connection's use of it. */
struct schema_conn_options {
	const struct extensions *extensions;
	bool has_stand_ins; /* the caller replaces the extensions by stand-ins, so they are not loaded */
	struct guard *guard;
	struct random_tape **tape;
	struct vector_check *vectors;
};

/* For a connection that has just been opened. options may be NULL in a program that has no extensions. */
enum db_err schema_conn_set_up(sqlite3 *db, const struct schema_conn_options *options, struct errmsg *em);

/* store_open_reader(), store_open_helper() or store_open_trial(). */
typedef enum db_err store_opener(struct store *store, sqlite3 **out, struct errmsg *em);

/* Opens a connection to the store for our own statements, and sets it up. After an error *out is NULL. */
enum db_err schema_conn_open(sqlite3 **out, store_opener *opener, struct store *store,
			     const struct extensions *extensions, struct errmsg *em);

#endif
