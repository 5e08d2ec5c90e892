/* form.h - the form of a statement: its SQL without values and comments. Pure. */
#ifndef GRIZZLY_COMMON_SQL_FORM_H
#define GRIZZLY_COMMON_SQL_FORM_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define SQL_FORM_SIZE 2048

struct sql_form {
	uint64_t hash; /* of the whole form, ignoring case and white space; never 0 */
	size_t len;
	bool is_cut;
	char text[SQL_FORM_SIZE]; /* NUL-terminated; a longer form ends in "…" */
};

/* Literals and parameters become "?". A list of values after IN, and the rows after VALUES, are reduced to the first.
 * Column numbers after BY are kept, because the plan depends on them. */
void sql_form_of(struct sql_form *form, const char *sql, size_t len);

#endif
