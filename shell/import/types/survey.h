/*
 * survey.h - counts the kinds of values in each column, over all rows. plan.c chooses types from the counts.
 *
 * Only the whole column shows whether its decimal mark is a point or a comma, so numbers are counted both ways.
 */
#ifndef GRIZZLY_SHELL_IMPORT_TYPES_SURVEY_H
#define GRIZZLY_SHELL_IMPORT_TYPES_SURVEY_H

#include "shell/import/read/numeral.h"
#include "shell/import/read/records.h"
#include "shell/import/types/date_survey.h"
#include "shell/import/types/time_survey.h"

#define FRACTION_LENGTHS 24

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
	uint64_t zero_codes;    /* the codes that begin with a zero */
	uint64_t real_codes;    /* the codes with a mark or an exponent */
	uint8_t
	    first_zeros[FRACTION_LENGTHS]; /* for each survey_fraction_length(): 1 + the zeros of its first number */
	bool has_other_zeros;              /* so two spellings of one number may occur, as 1.1 and 1.10 */
};

struct column_survey {
	struct reading point, comma;
	uint64_t values;           /* neither NULL nor empty */
	struct tally two_readings; /* 1.234 and 1,234 */
	struct tally missing, infinities, booleans, blobs;
	struct tally strings, quoted_numbers; /* JSON: all strings; those that spell a number */
	struct tally blanks_cut, nul_cut;
	struct tally backslash_nulls; /* \N */
	struct tally units;           /* $9.00, 5 kg */
	uint64_t plain_words;         /* without a unit; no longer counted when they are far more */
	char unit[NUMERAL_UNIT_SIZE]; /* "": the values have different ones */
	struct tally missing_strings; /* JSON: "" and "n/a" */
	uint64_t own_names;           /* values that equal the column's name */
	struct tally non_blobs;
	struct date_survey dates;
	struct time_survey times;
	size_t dimensions; /* of the first value, if it is an array of numbers with a fraction */
};

struct survey {
	uint64_t rows, first_line, last_line;
	size_t row_bytes_max;
	bool begins_with_dashes; /* the first row has nothing else: a rule, or units */
	struct tally repeated_headers;
	struct tally total_row; /* the last row, if it begins with a word like "Total" */
	struct column_survey columns[COLUMNS_MAX];
};

/* A class of numbers by the digits behind their mark, without the zeros at the end. Equal numbers have the same one. */
static inline size_t survey_fraction_length(const struct numeral *n)
{
	return n->is_whole ? 0 : 1 + (n->len - n->integer_len) % (FRACTION_LENGTHS - 1);
}

/* Counts the current row. s is all zero at first. */
void survey_add_row(struct survey *s, const struct records *r);

#endif
