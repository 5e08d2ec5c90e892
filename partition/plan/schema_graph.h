/*
 * schema_graph.h - how the objects of one version of a group's schema depend on each other.
 *
 * It tells whether DDL concerns the statements of an open transaction. A graph is immutable and reference-counted, so
 * any thread may use it. It follows the names in SQL text, because the old schema is gone when the question arises.
 */
#ifndef GRIZZLY_PARTITION_PLAN_SCHEMA_GRAPH_H
#define GRIZZLY_PARTITION_PLAN_SCHEMA_GRAPH_H

#include "common/partition/catalog.h"
#include "partition/plan/name_set.h"

struct schema_graph;

/* Returns an SQLite result code. *out is NULL if db no longer has that version of the catalog. */
int schema_graph_read(sqlite3 *db, const struct catalog *catalog, struct schema_graph **out);
struct schema_graph *schema_graph_ref(struct schema_graph *g);
void schema_graph_unref(struct schema_graph *g); /* NULL is fine */

/* Adds the objects that statements use through views, triggers, unique indexes and foreign keys. */
void schema_graph_expand(const struct schema_graph *g, struct name_set *used);
/* Adds the objects whose users this DDL concerns. One counts as read if the DDL concerns only its writers. */
void schema_graph_add_ddl(const struct schema_graph *g, struct name_set *changed, struct sql_lexer ddl);
/* A hash of the partitions, their buckets, and the definitions and kinds of the expanded set. Statements with the same
 * hash in two graphs have the same plans, and their rows have the same owners. */
uint64_t schema_graph_hash(const struct schema_graph *g, const struct name_set *used);

#endif
