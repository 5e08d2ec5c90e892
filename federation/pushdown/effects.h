/* effects.h - finds out from its functions and operators whether a text gives the same result elsewhere. Pure. */
#ifndef GRIZZLY_FEDERATION_PUSHDOWN_EFFECTS_H
#define GRIZZLY_FEDERATION_PUSHDOWN_EFFECTS_H

#include "federation/pushdown/part.h"

enum {
	EFFECT_CALL = 1,      /* it calls any function */
	EFFECT_SESSION = 2,   /* it reads the session's counters, which only this node has */
	EFFECT_VOLATILE = 4,  /* it may be random, or depend on the clock, the time zone or the node's libraries */
	EFFECT_ERROR = 8,     /* it may fail for some rows */
	EFFECT_ENCODING = 16, /* it may depend on the order of texts, or on their bytes */
};

/* The text is a part of the statement. */
unsigned effects_of(const struct pushdown *p, struct sql_lexer text);
/* Counts the calls that treat an argument differently if it has the JSON subtype. A sent value loses that. */
size_t effects_count_subtype_readers(struct sql_lexer text);

#endif
