/*
 * numeral.h - numbers as people write them: 12, -1.5e+3, 1,234.5, 1 234,5.
 *
 * A numeral is turned into JSON's spelling digit by digit, so nothing is rounded on the way. Pure; numbers need the C locale.
 */
#ifndef GRIZZLY_SHELL_IMPORT_READ_NUMERAL_H
#define GRIZZLY_SHELL_IMPORT_READ_NUMERAL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define NUMERAL_LEN_MAX 400 /* the largest double, written out, is shorter */

struct numeral {
	bool is_real;  /* it has a decimal mark or an exponent */
	bool is_whole; /* no exponent, and only zeros behind the mark */
	bool has_mark;
	bool has_plus, has_leading_zero;
	bool bare_exponent;    /* 1e5, without mark and sign, as in article numbers */
	bool is_huge;          /* the digits before the mark exceed 64 bits */
	bool is_rounded;       /* a double cannot hold it */
	bool is_long_fraction; /* of 16 or 17 digits, as programs print a double; is_rounded is not tried */
	bool is_infinite;      /* beyond the largest double */
	bool odd_minus;        /* U+2212 */
	char group;            /* between thousands: ',', '.', '\'', ' ' for any blank; 0: none */
	double value;          /* set only if it has an exponent */
	uint8_t zeros;         /* at the end of its fraction; json lacks them */
	size_t len;            /* of json */
	size_t integer_len;    /* of its part before the point */
	char json[NUMERAL_LEN_MAX + 4];
};

/* Whether the whole text is a number with the decimal mark '.' or ','. */
bool numeral_parse(struct numeral *n, const char *text, size_t len, char mark);
/* Whether a double prints as the same digits again, however many they are. Slow. */
bool numeral_prints_back(const struct numeral *n);
/* Whether the text is a number with either mark. */
bool numeral_is_number(const char *text, size_t len);
/* Whether it is Inf or -Inf, exactly as an export writes infinity. */
bool numeral_is_inf(const char *text, size_t len);

#define NUMERAL_UNIT_SIZE 24
#define PHONE_DIGITS_MIN  7

/* "($1,200.50)" as "-1,200.50" and "$". */
struct quantity {
	char number[48], unit[NUMERAL_UNIT_SIZE]; /* unit may be empty */
	bool is_money;
	bool is_scaled; /* as 5k and $1.2M may be, or negated, as 12°S, so the number alone would be wrong */
};

/* Whether the text is a number with a currency, a percent sign, a unit, an accountant's minus, or blanks around it. */
bool numeral_split_unit(struct quantity *q, const char *text, size_t len);

/* Whether the spelling matters, as in postal codes and telephone numbers. In JSON 1e5 is a number beyond doubt. */
static inline bool numeral_is_code(const struct numeral *n, bool is_json)
{
	return n->has_leading_zero || (n->bare_exponent && !is_json) ||
	       (!n->is_real && (n->is_huge || (n->has_plus && n->len >= PHONE_DIGITS_MIN)));
}

enum numeral_word {
	WORD_OTHER,
	WORD_MISSING, /* n/a, NULL, NaN, #DIV/0! and the like */
	WORD_INFINITY,
	WORD_MINUS_INFINITY,
	WORD_TRUE,
	WORD_FALSE,
};

/* What a word stands for in place of a number. */
enum numeral_word numeral_word(const char *text, size_t len);

#endif
