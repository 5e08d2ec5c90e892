/* bytecode.h - walks over the instructions of a statement, and then over those of its triggers and cascades. */
#ifndef GRIZZLY_PARTITION_PLAN_BYTECODE_H
#define GRIZZLY_PARTITION_PLAN_BYTECODE_H

#include "engine/query/conn.h"

/* Its texts are valid only during the visit. */
struct bytecode {
	int address; /* each program begins with 0 */
	const char *opcode;
	int p1, p2, p3;
	const char *p4;
	const char *function; /* the scalar function that it calls; else NULL */
	const char *trigger;  /* that its program belongs to; "" for a cascade, and NULL for the statement itself */
};

static inline bool bytecode_is(const struct bytecode *b, const char *opcode)
{
	return strcmp(b->opcode, opcode) == 0;
}

/* s is a SELECT, INSERT, UPDATE or DELETE. visit() may read the schema, and returns an SQLite result code. */
enum query_code bytecode_walk(struct query_conn *c, const struct query_statement *s,
			      int (*visit)(void *arg, const struct bytecode *b), void *arg, struct query_error *error);

#endif
