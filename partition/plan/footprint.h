/*
 * footprint.h - finds which tables and keys one statement can touch, and refuses the forms that a group cannot run.
 *
 * The probe takes only SELECTs. So a write is probed as a SELECT with the same expressions, tables and condition.
 * Triggers and foreign keys need no analysis, because the schema's rules confine them to the same key, or to the same
 * kind of table.
 */
#ifndef GRIZZLY_PARTITION_PLAN_FOOTPRINT_H
#define GRIZZLY_PARTITION_PLAN_FOOTPRINT_H

#include "partition/plan/probe.h"
#include "engine/probe/probe_text.h"

/* Set the first two fields, and zero the rest. It may be used again. */
struct footprint {
	struct probe *probe;
	const struct catalog *catalog;

	/* The results of footprint_read(). */
	struct probe_text text;
	bool is_write;
	struct sql_outline form;           /* of `text` */
	char *target;                      /* the name of the table that it writes, for sqlite3_free() */
	const struct catalog_table *table; /* the same; NULL for an ordinary table or a view */
	bool writes_temporary;             /* the target is temporary, and so counts as ordinary */
	bool reads_temporary;
	int key_position, id_position;    /* in the rows of an INSERT into a partitioned table */
	const struct probe_result *scans; /* those of an UPDATE or DELETE include its target's */

	/* Private. */
	struct buf select;
	bool is_trigger;
};

/* sql is a SELECT, INSERT, UPDATE or DELETE; the other arguments are those of probe_text_make(). db has the schema. The
 * error is FORBIDDEN for a refused form, and that of query_error_set_memory() if memory is short or the thread's guard
 * has stopped the probe. */
enum query_code footprint_read(struct footprint *f, sqlite3 *db, enum probe_text_mode mode, const char *sql, size_t len,
			       sqlite3_stmt *stmt, struct query_error *error);

/* Whether the statement reads no ordinary table, and all its scans of partitioned tables follow one root: that which a
 * SELECT names (probe_put_root()), or the target of an UPDATE or DELETE that was read last. It replaces the results of
 * footprint_read(). False also if memory is short. */
bool footprint_follows_root(struct footprint *f, const char *sql, size_t len);

/* The value at a position of a list, such as a row of `text`, as the statement has it. Its text is empty if the list
 * is too short. */
struct probe_slot footprint_value_at(const struct footprint *f, struct sql_lexer list, int position);

void footprint_fini(struct footprint *f);

#endif
