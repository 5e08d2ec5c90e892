/*
 * numbered_text.h - a statement in which the Nth occurrence of any parameter is written ?N, with their values.
 *
 * Any part of it can be sent with its own values. The local statement gets the client's spelling back. SQLite then
 * gives the parameters their old numbers and names, provided that they all still occur in their old order. Pure.
 */
#ifndef GRIZZLY_FEDERATION_PUSHDOWN_NUMBERED_TEXT_H
#define GRIZZLY_FEDERATION_PUSHDOWN_NUMBERED_TEXT_H

#include "common/api/request.h"
#include "common/base/buf.h"
#include "common/sql/lexer.h"

struct numbered_text {
	struct buf text;
	struct occurrence {
		struct sql_token spelling; /* in the client's text */
		int index;                 /* as SQLite counts */
	} * occurrences;
	struct query_param *values; /* like the occurrences, that of ?N is at N - 1 */
	size_t count;
	bool lacks_values; /* some are unknown, and NULL stands for them */
};

/* sql is one statement of `from`; both are borrowed. *taken counts the positional values of earlier statements, and is
 * updated. False: memory is short. Call numbered_text_fini() in any case. */
bool numbered_text_read(struct numbered_text *n, struct sql_lexer sql, const struct query_statement *from,
			size_t *taken);
void numbered_text_fini(struct numbered_text *n);

const struct query_value *numbered_text_value(const struct numbered_text *n, const struct sql_token *parameter);
/* Appends a text with the client's spelling of its parameters. */
void numbered_text_restore(struct buf *out, const struct numbered_text *n, struct sql_lexer text);
/* Appends a text with a constant in place of each parameter, since a view may have none. */
void numbered_text_put_unbound(struct buf *out, struct sql_lexer text);
/* Appends `before` and a true condition that has the parameters of a removed text. False: it has none, and nothing is
 * appended. */
bool numbered_text_put_placeholder(struct buf *out, const char *before, struct sql_lexer removed);

#endif
