/* bytecode.c - see bytecode.h. */
#include "partition/plan/bytecode.h"

#include <stdio.h>

#define TRIGGER_MARK "-- TRIGGER "

enum { ADDRESS, OPCODE, P1, P2, P3, P4 }; /* columns of EXPLAIN */

static char *trigger_of(const struct bytecode *first)
{
	const bool is_named = strncmp(first->p4, TRIGGER_MARK, strlen(TRIGGER_MARK)) == 0;

	return sqlite3_mprintf("%s", is_named ? first->p4 + strlen(TRIGGER_MARK) : "");
}

enum query_code bytecode_walk(struct query_conn *c, const struct query_statement *s,
			      int (*visit)(void *arg, const struct bytecode *b), void *arg, struct query_error *error)
{
	const struct counter_values counters = counters_get(&c->counters);
	struct sql_cursor q = conn_open_cursor(c, "EXPLAIN %.*s", (int)s->sql_len, s->sql);
	char function[256], *trigger = NULL;
	enum query_code code;

	for (bool is_first = true; sql_next(&q); is_first = false) {
		struct bytecode b = {(int)sql_int(&q, ADDRESS), sql_text(&q, OPCODE), (int)sql_int(&q, P1),
				     (int)sql_int(&q, P2),      (int)sql_int(&q, P3), .p4 = sql_text(&q, P4)};

		if (b.address == 0 && !is_first) {
			sqlite3_free(trigger);
			sql_check(&q, (trigger = trigger_of(&b)) != NULL ? SQLITE_OK : SQLITE_NOMEM);
		}
		if (bytecode_is(&b, "Function")) { /* P4 is "name(argument count)". */
			snprintf(function, sizeof(function), "%.*s", (int)strcspn(b.p4, "("), b.p4);
			b.function = function;
		}
		b.trigger = trigger;
		if (q.rc == SQLITE_OK)
			sql_check(&q, visit(arg, &b));
	}
	sqlite3_free(trigger);
	code = conn_close_cursor(c, &q, error);
	counters_set(&c->counters, &counters); /* Explaining a write sets changes() to 0. */
	return code;
}
