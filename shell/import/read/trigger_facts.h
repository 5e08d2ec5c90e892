/* trigger_facts.h - what the text of a CREATE TRIGGER tells: when it fires, and which tables it writes. Pure. */
#ifndef GRIZZLY_SHELL_IMPORT_READ_TRIGGER_FACTS_H
#define GRIZZLY_SHELL_IMPORT_READ_TRIGGER_FACTS_H

#include "common/sql/lexer.h"

enum trigger_event {
	ON_DELETE = 1,
	ON_UPDATE = 2,
	BEFORE_INSERT = 4, /* also INSTEAD OF */
	AFTER_INSERT = 8,
	ON_ANY_EVENT = 15,
};

struct trigger_facts {
	enum trigger_event event;
	bool may_ignore;       /* it has RAISE(IGNORE) */
	struct sql_lexer body; /* the text behind the event */
};

struct trigger_facts trigger_examine(const char *sql, size_t len);
/* Moves through a body to the name of the next table that it writes. False: there is no more. */
bool trigger_next_written(struct sql_lexer *body, struct sql_token *table);
/* Behind such a name: whether the statement is an UPDATE that sets just one column, to the current time. */
bool trigger_sets_time(struct sql_lexer body, struct sql_token *column);

#endif
