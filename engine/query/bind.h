/*
 * bind.h - gives the parameters of a request to the statements of one SQL text, in order.
 *
 * Positional values are dealt out: each statement takes the next as many as it has parameters. Named values serve every
 * statement; a name matches a variable with or without its prefix (: @ $). In the end each variable has had a value and
 * each value has been used, else BAD_REQUEST, before the last statement runs. Lives on the stack of one walk.
 */
#ifndef GRIZZLY_ENGINE_QUERY_BIND_H
#define GRIZZLY_ENGINE_QUERY_BIND_H

#include "common/api/sql_value.h"
#include "engine/query/conn.h"

struct binder {
	const struct query_param *params; /* borrowed from the request, as the values bound are */
	size_t count;
	bool allows_unused;                                /* named values; may be set after binder_init() */
	size_t taken;                                      /* positional ones given out */
	uint64_t used[(QUERY_NAMED_PARAMS_MAX + 63) / 64]; /* a bit for each name */
};

void binder_init(struct binder *b, const struct query_statement *from);
/* The caller clears the bindings once the statement has run. */
enum query_code binder_bind(struct binder *b, struct query_conn *c, const struct statement *to,
			    struct query_error *error);

/* The named value for a variable such as ":a"; NULL: there is none. */
const struct query_param *binder_find(const struct binder *b, const char *variable);
/* The value that binder_bind() would give to a parameter, counted from 1; NULL: there is none. */
const struct query_value *binder_peek(const struct binder *b, const struct statement *to, int index);

#endif
