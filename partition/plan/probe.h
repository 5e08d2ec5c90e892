/*
 * probe.h - lets SQLite's planner prove which keys a SELECT can read.
 *
 * The probe is a connection in memory that has the views of a database, and a virtual table without rows in place of
 * each table. The table that stands in for a partitioned one takes `key = x` cheaply, and no other constraint. The
 * probe prepares EXPLAIN, and reads which instruction loads each x. If it is a parameter, the scan is **pinned** to
 * that parameter. If it is the key of an earlier such scan, with the same affinity, the scan **follows** that one. In
 * any other case the scan may read all keys. Results are cached by their text. Use a probe on its source's thread.
 */
#ifndef GRIZZLY_PARTITION_PLAN_PROBE_H
#define GRIZZLY_PARTITION_PLAN_PROBE_H

#include "partition/plan/write_form.h"

/* This prefix and a partitioned table's name give its **root**: a table whose scan needs no pin, and which other scans
 * may follow. The results do not count the root's own scan. */
#define PROBE_ROOT "grizzly root "

struct probe_pin {
	size_t slot; /* from 0, as in probe_text.h */
	enum sql_affinity affinity;
	bool names_index; /* it is not a key, but the first argument of vector_top_k(); slot is SIZE_MAX if unknown */
};

/* If the probe cannot prepare a SELECT, it reports scans of all keys and of ordinary tables. */
struct probe_result {
	bool reads_ordinary, reads_partitioned, reads_sequence;
	bool reads_all_keys;           /* some scan is not pinned, and follows none; the pins are then incomplete */
	bool reads_rowid;              /* of a partitioned table in which the rowid is not a column */
	int key_position, id_position; /* only for probe_insert() */
	struct probe_pin *pins;
	size_t pin_count, pin_capacity;
};

struct extensions;
struct probe;

/* source must allow PRAGMAs that read. It and the catalog outlive the probe, which must be replaced when the schema
 * changes. The first call in a process probes statements with known results; if one is wrong, no probe proves
 * anything. Returns an SQLite result code. */
int probe_create(struct probe **out, sqlite3 *source, const struct extensions *extensions,
		 const struct catalog *catalog);
/* A probe learns the source's functions and collations when a SELECT needs one, because that is most of its cost. Call
 * this before it is used under a small budget, which might never suffice for them. */
int probe_add_functions(struct probe *probe);
void probe_free(struct probe *p); /* NULL is fine */

/* The result of each of these is valid until the next call. They return NULL if memory is short, or if the thread's
 * guard has stopped them. */

/* select has the form of probe_text.h. */
const struct probe_result *probe_select(struct probe *p, const struct buf *select);
/* Caches write_form_find_columns(). */
const struct probe_result *probe_insert(struct probe *p, const struct sql_outline *f,
					const struct catalog_table *table);

/* Appends the name of a table's root, in quotes and between spaces. */
void probe_put_root(struct buf *out, const struct catalog_table *table);

#endif
