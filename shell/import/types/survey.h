/*
 * survey.h - counts the kinds of values in each column, over all rows. plan.c chooses types from the counts.
 *
 * Only the whole column shows whether its decimal mark is a point or a comma, so numbers are counted both ways.
 */
#ifndef GRIZZLY_SHELL_IMPORT_TYPES_SURVEY_H
#define GRIZZLY_SHELL_IMPORT_TYPES_SURVEY_H

#include "shell/import/read/records.h"

/* A column's values as one decimal mark reads them. */
struct reading {
	struct tally numbers;
	struct tally words;     /* everything that is not counted elsewhere */
	struct tally codes;     /* 007, +49, 1e5, beyond 64 bits: a number would lose their spelling */
	struct tally proofs;    /* these and the following are among the numbers: the other mark cannot read them */
	struct tally reals;     /* with a mark or an exponent */
	struct tally fractions; /* reals other than 12.0 */
	struct tally grouped;   /* with separators between thousands */
	struct tally restyled;  /* not spelled as in SQL */
	struct tally rounded;   /* reals with more digits than a double */
	struct tally wide;      /* integers with more digits than a double */
};

struct column_survey {
	struct reading point, comma;
	uint64_t values;           /* neither NULL nor empty */
	struct tally two_readings; /* 1.234 and 1,234 */
	struct tally missing, infinities, booleans, blobs;
	struct tally strings, quoted_numbers; /* JSON: all strings; those that spell a number */
	struct tally blanks_cut, nul_cut;
};

struct survey {
	uint64_t rows, first_line, last_line;
	bool begins_with_dashes; /* the first row has nothing else: a rule, or units */
	struct tally repeated_headers;
	struct tally total_row; /* the last row, if it begins with a word like "Total" */
	struct column_survey columns[COLUMNS_MAX];
};

/* Counts the current row. s is all zero at first. */
void survey_add_row(struct survey *s, const struct records *r);

#endif
