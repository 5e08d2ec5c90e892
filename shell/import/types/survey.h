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
	struct tally words;    /* everything that is not counted elsewhere */
	uint64_t code_words;   /* the words like 12A, 1.2.3 and 10-20 */
	bool has_other_words;  /* not all equal the first */
	struct tally codes;    /* 007, +4930123, 1e5, beyond 64 bits: a number would lose their spelling */
	uint64_t zero_codes;   /* the codes that begin with a zero */
	uint64_t real_codes;   /* the codes like 1e5 */
	uint64_t proofs;       /* these and the following are among the numbers: the other mark cannot read them */
	uint64_t reals;        /* with a mark or an exponent */
	uint64_t grouped;      /* with separators between thousands */
	uint64_t pluses;       /* with a plus */
	bool has_end_zeros;    /* as 1.10 */
	bool has_amounts;      /* some number is no version, as -1.5 and 1.05 */
	struct tally restyled; /* not spelled as in SQL */
	struct tally rounded;  /* reals that a double does not print back */
	struct tally wide;     /* integers that a double does not hold */
};

struct column_survey {
	struct reading point, comma;
	uint64_t values;           /* neither NULL nor empty */
	struct tally two_readings; /* 1.234 and 1,234 */
	struct tally missing, infinities, booleans, blobs;
	struct tally strings;        /* JSON, also the empty ones */
	uint64_t literals;           /* JSON: the other values */
	struct tally quoted_numbers; /* the strings that spell a number */
	bool has_quoted_numbers;     /* in CSV too */
	struct tally blanks_cut;
	struct tally backslash_nulls; /* \N */
	struct tally dressed;         /* the numbers that need numeral_split_unit() */
	struct tally units;           /* those of them with a unit: $9.00, 5 kg */
	struct quantity first_unit;
	bool has_other_units;                   /* or scaled ones, as 5k */
	struct tally respelled;                 /* 1.10 after 1.1; not counted among amounts */
	unsigned padded_tenths;                 /* a bit for the digit of each fraction like .30 */
	bool has_hundredths;                    /* as .25 */
	uint8_t first_zeros[2][SPELLING_SLOTS]; /* by a number's decimals and last digits: 1 + its zeros at the end */
	uint64_t own_names;                     /* values that equal the column's name */
	char first[EXAMPLE_SIZE];               /* the beginning of its first value */
	struct tally non_blobs;
	uint64_t base64, hex;   /* the first values, as long as they are all in that encoding */
	bool has_base64_symbol; /* + / or = */
	struct date_survey dates;
};

struct survey {
	uint64_t rows, first_line, last_line;
	size_t row_bytes_max;
	bool begins_with_dashes;  /* the first row has nothing else: a rule, or units */
	struct tally last_totals; /* the rows at the end that begin with a word like "Total" */
	uint64_t total_rows;      /* all such rows */
	struct column_survey columns[COLUMNS_MAX];
};

/* Counts the current row. s is all zero at first. */
void survey_add_row(struct survey *s, const struct records *r);

#endif
