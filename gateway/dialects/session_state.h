/*
 * session_state.h - finds the statements that may need what earlier ones have left in their connection. Pure.
 *
 * That state ends with a request to /query. A statement that runs without it may do something else, and get no error:
 * the name of a temporary table then means the stored table. Entries (entries.h) count from 1 here, and 0 is none.
 */
#ifndef GRIZZLY_GATEWAY_DIALECTS_SESSION_STATE_H
#define GRIZZLY_GATEWAY_DIALECTS_SESSION_STATE_H

#include "common/sql/lexer.h"

#define SESSION_NAMES_MAX 64 /* With more temporary objects, every statement counts as using them. */

/* All zero at first. */
struct session_state {
	struct session_name {
		char *text;
		size_t entry;
	} names[SESSION_NAMES_MAX];
	size_t name_count;
	/* The first entry that has left something for these statements. */
	size_t for_all, for_writes, for_total_changes;
};

/* Call it for each statement in turn. Returns the first entry whose state this or an earlier statement of the same
 * entry may need. `needed` is the result for that earlier statement. */
size_t session_state_follow(struct session_state *s, struct sql_lexer statement, bool may_write, size_t entry,
			    size_t needed);
void session_state_fini(struct session_state *s);

#endif
