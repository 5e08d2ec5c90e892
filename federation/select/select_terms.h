/* select_terms.h - splits the conditions of a SELECT into the terms that AND connects. Pure; any text is safe. */
#ifndef GRIZZLY_FEDERATION_SELECT_SELECT_TERMS_H
#define GRIZZLY_FEDERATION_SELECT_SELECT_TERMS_H

#include "federation/select/select_form.h"

#define SELECT_TERMS_MAX 100 /* further ones are left out */

struct select_terms {
	struct token_range all[SELECT_TERMS_MAX]; /* none is empty */
	size_t count;
};

/* Each term is true whenever the condition is. Terms lack the parentheses around them. */
void select_find_terms(struct select_terms *terms, const struct select_form *f, struct token_range condition);
/* The condition after a table's ON; empty if there is none. */
struct token_range select_find_on(const struct select_form *f, size_t table);
/* Whether that condition is only `a = b`, perhaps in parentheses. Sets the first tokens of the two names. */
bool select_joins_by_equality(const struct select_form *f, size_t table, size_t *left, size_t *right);
bool select_is_value(const struct select_form *f, size_t i); /* a literal or a parameter */

#endif
