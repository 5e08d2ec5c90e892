/*
 * workload.h - random transactions that allocate and free every kind of page, and a digest of a database's content.
 *
 * There are two families of tables, whose names begin with 'a' and 'b'. The same script has the same effect on every
 * connection, so plain SQLite can serve as the reference.
 */
#ifndef GRIZZLY_TESTS_UNIT_COMMON_STORE_ADOPTION_WORKLOAD_H
#define GRIZZLY_TESTS_UNIT_COMMON_STORE_ADOPTION_WORKLOAD_H

#include <sqlite3.h>
#include <stdbool.h>
#include <stdint.h>

#include "tests/sim/rng.h"

#define SCRIPT_STEPS_MAX 32

/* The statements of one transaction, without BEGIN and COMMIT. */
struct script {
	char *steps[SCRIPT_STEPS_MAX];
	unsigned count;
};

struct script_options {
	char family; /* that it writes */
	char source; /* the family that it copies rows from */
	bool has_ddl;
	unsigned page_size; /* for the length of values */
};

/* Defines noise(seed, length), a text in which no two pages are alike. Every connection that runs a script needs it. */
void workload_connect(sqlite3 *db);
void workload_create_tables(sqlite3 *db);
/* Covers the schema without its root pages, the rows of all tables, and the header's settings. */
uint64_t workload_digest(sqlite3 *db);

struct script script_make(struct rng *rng, struct script_options options);
void script_free(struct script *s);
/* A step may violate a constraint. Any other error fails the test. */
void script_run(const struct script *s, sqlite3 *db);
void script_commit(const struct script *s, sqlite3 *db); /* in a transaction of its own */

#endif
