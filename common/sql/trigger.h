/* trigger.h - the parts of a CREATE TRIGGER, as sqlite_schema has it. Any text is safe. Pure. */
#ifndef GRIZZLY_COMMON_SQL_TRIGGER_H
#define GRIZZLY_COMMON_SQL_TRIGGER_H

#include "common/sql/outline.h"

struct sql_trigger {
	enum sql_verb event; /* INSERT, UPDATE or DELETE */
	bool is_after;       /* rather than BEFORE or INSTEAD OF */
	bool raises_ignore;
	bool has_or_ignore;    /* which the triggers of that write inherit */
	struct sql_lexer when; /* without the keyword; empty if there is none */
	struct sql_lexer body; /* all after BEGIN */
};

struct sql_trigger sql_trigger_read(const char *sql);
struct sql_lexer sql_trigger_when_and_body(const struct sql_trigger *trigger);
/* Takes the body's next statement. False: only END is left. */
bool sql_trigger_take_statement(struct sql_lexer *body, struct sql_lexer *statement);

#endif
