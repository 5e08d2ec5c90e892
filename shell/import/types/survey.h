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

#define SPELLING_SLOTS 1000

/* A column's values as one decimal mark reads them. */
struct reading {
	struct tally numbers;
	struct tally words;      /* everything else but infinities and words like n/a */
	struct tally codes;      /* 007, +4930123, 1e5, beyond 64 bits: a number would lose their spelling */
	uint64_t zero_codes;     /* the codes that begin with a zero */
	uint64_t real_codes;     /* the codes like 1e5 */
	uint64_t proofs;         /* these and the following are among the numbers: the other mark cannot read them */
	uint64_t reals;          /* with a mark or an exponent */
	uint64_t grouped;        /* with separators between thousands */
	uint64_t pluses;         /* with a plus */
	bool has_amounts;        /* some number is no version, as -1.5 and 1.05 */
	bool has_wide_integers;  /* that a double does not hold */
	struct tally restyled;   /* not spelled as in SQL */
	struct tally rounded;    /* reals that a double does not print back */
	struct tally shortened;  /* those of them that are finite; an export writes infinity as 9e999 */
	struct tally respelled;  /* those of these that an export of their double would spell otherwise */
	uint64_t long_fractions; /* the first of those with 16 or 17 digits, which are not in rounded */
	struct tally misprinted; /* those of them that a double does not print back */
};

struct column_survey {
	struct reading point, comma;
	uint64_t values;            /* neither NULL nor empty */
	char first[EXAMPLE_SIZE];   /* the beginning of the first */
	uint64_t own_names;         /* values that equal the column's name */
	uint64_t strings, literals; /* JSON: strings, also empty ones; the other values */
	uint64_t infinities, booleans, blobs;
	uint64_t code_words;  /* like 12A, 1.2.3 and 10-20 */
	bool has_other_words; /* not all equal the first */
	struct tally missing, backslash_nulls, blanks_cut, non_blobs;
	struct tally two_readings;   /* 1.234 and 1,234 */
	struct tally quoted_numbers; /* JSON strings that spell a number */
	bool has_quoted_numbers;     /* in CSV too */
	struct tally units;          /* numbers like $9.00 and 5 kg */
	struct quantity first_unit;
	bool has_other_units;                 /* or scaled ones, as 5k */
	bool has_end_zeros;                   /* as 1.10 */
	uint8_t spellings[2][SPELLING_SLOTS]; /* by decimals and last digits: 1 if seen plain, plus 2 if padded */
	struct tally versions;                /* numbers that were seen both ways */
	uint64_t base64;                      /* the first values, as long as they are all in that encoding */
	bool has_base64_symbol;               /* + / or = */
	double sum;                           /* of the numbers below the last subtotal */
	uint64_t addends;                     /* those of them that are not 0 */
	uint64_t sum_line;                    /* of the last number that was the sum of those before it */
	struct date_survey dates;
};

struct survey {
	uint64_t rows, first_line, last_line;
	size_t row_bytes_max;
	bool begins_with_dashes; /* the first row has nothing else: a rule, or units */
	struct tally totals;     /* rows that seem to have them, or a footnote */
	uint64_t subtotals;      /* the first so many of those count even if data follows them */
	uint64_t total_lines[SKIPPED_ROWS_MAX];
	struct column_survey columns[COLUMNS_MAX];
};

/* Counts the current row. s is all zero at first. */
void survey_add_row(struct survey *s, const struct records *r);

#endif
