/* form.h - the form of a statement: its SQL without values and comments. Pure. */
#ifndef GRIZZLY_COMMON_SQL_FORM_H
#define GRIZZLY_COMMON_SQL_FORM_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define SQL_FORM_SIZE 2048

struct sql_form {
	uint64_t hash; /* of the whole form, ignoring case and white space; its top bit is set */
	size_t len;
	bool is_cut;
	char text[SQL_FORM_SIZE]; /* NUL-terminated; "…" stands for what does not fit */
};

struct sql_form_options {
	size_t size;             /* of the text with its NUL, from 16 to SQL_FORM_SIZE; 0: only the hash is needed */
	uint64_t quoted_strings; /* how many names in double quotes SQLite has taken for strings, if that is known */
	bool keeps_quoted_names; /* SQLite accepts names in single quotes; finding them takes longer */
};

/*
 * Literals, parameters and the names of savepoints become "?". A list of values after IN, and the rows after VALUES,
 * are reduced to the first. Column numbers after BY are kept, because the plan depends on them.
 *
 * Only the schema tells whether "x" is a string. It counts as one where values usually stand, unless the statement has
 * already used it as a name. If that finds fewer than quoted_strings, it counts as one wherever it could be.
 *
 * A text that is too long loses the ends of its long lists first, and then its own end.
 */
void sql_form_with(struct sql_form *form, const char *sql, size_t len, struct sql_form_options options);
void sql_form_of(struct sql_form *form, const char *sql, size_t len); /* with SQL_FORM_SIZE */
uint64_t sql_form_hash(const char *sql, size_t len, uint64_t quoted_strings);

#endif
