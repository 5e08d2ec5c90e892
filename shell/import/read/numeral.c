/* numeral.c - see numeral.h. */
#include "shell/import/read/numeral.h"

#include <ctype.h>
#include <float.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/json/json_reader.h"

#define AMOUNT_DIGITS 7 /* with more digits before the mark, a fraction of 16 or 17 digits is tried in a double */

struct cursor {
	const char *p, *end;
	char *out;
};

static inline bool take(struct cursor *c, const char *text)
{
	size_t len = strlen(text);

	if ((size_t)(c->end - c->p) < len || memcmp(c->p, text, len) != 0)
		return false;
	c->p += len;
	return true;
}

static inline size_t copy_digits(struct cursor *c)
{
	const char *p = c->p, *end = c->end;
	char *out = c->out;
	size_t count = 0;

	for (; p + count < end && p[count] >= '0' && p[count] <= '9'; count++)
		out[count] = p[count];
	c->p += count;
	c->out += count;
	return count;
}

static char take_group(struct cursor *c, char mark)
{
	if (c->p == c->end || *c->p == mark)
		return 0;
	if (*c->p == ',' || *c->p == '.' || *c->p == '\'' || *c->p == ' ')
		return *c->p++;
	if (take(c, "\u2019"))
		return '\'';
	return take(c, "\u00a0") || take(c, "\u202f") || take(c, "\u2009") ? ' ' : 0;
}

static bool read_integer_part(struct numeral *n, struct cursor *c, char mark)
{
	size_t digits;
	char group;

	for (; c->end - c->p > 1 && c->p[0] == '0' && c->p[1] >= '0' && c->p[1] <= '9'; c->p++)
		n->has_leading_zero = true;
	digits = copy_digits(c);
	if (digits == 0) {
		*c->out++ = '0';
		return c->end - c->p > 1 && c->p[0] == mark && c->p[1] >= '0' && c->p[1] <= '9';
	}
	if (digits > 3 || *(c->out - digits) == '0')
		return true;
	while ((group = take_group(c, mark)) != 0) {
		if ((n->group != 0 && group != n->group) || copy_digits(c) != 3)
			return false;
		n->group = group;
	}
	return true;
}

static void read_fraction(struct numeral *n, struct cursor *c)
{
	n->is_real = n->has_mark = true;
	c->p++;
	*c->out++ = '.';
	copy_digits(c);
	for (; c->out[-1] == '0'; c->out--)
		n->zeros++;
	n->is_whole = c->out[-1] == '.';
	if (n->is_whole)
		*c->out++ = '0';
}

bool numeral_prints_back(const struct numeral *n)
{
	const char *digit = n->json + strspn(n->json, "-0.");
	const size_t len = strcspn(digit, "e");
	char printed[NUMERAL_LEN_MAX + sizeof("0.e+308")];

	snprintf(printed, sizeof(printed), "%.*e", (int)len - 1 - (memchr(digit, '.', len) != NULL),
		 fabs(strtod(n->json, NULL)));
	printed[1] = printed[0]; /* over the point */
	for (const char *p = printed + 1, *end = digit + len; digit < end; digit++)
		if (*digit != '.' && *digit != *p++)
			return false;
	return true;
}

static bool read_exponent(struct numeral *n, struct cursor *c)
{
	bool is_zero;

	*c->out = '\0';
	is_zero = strpbrk(n->json, "123456789") == NULL;
	n->is_real = true;
	n->is_whole = false;
	*c->out++ = 'e';
	if (take(c, "-"))
		*c->out++ = '-';
	else if (!take(c, "+"))
		n->bare_exponent = !n->has_mark;
	if (copy_digits(c) == 0)
		return false;
	*c->out = '\0';
	n->value = strtod(n->json, NULL);
	n->is_infinite = isinf(n->value);
	n->is_rounded = (n->is_rounded && !numeral_prints_back(n)) || n->is_infinite || (n->value == 0 && !is_zero);
	return true;
}

/* For a numeral of many digits, which end at end. */
static void check_range(struct numeral *n, char *end)
{
	const char *significant;
	int64_t value = 0;
	ptrdiff_t digits;

	*end = '\0';
	n->is_huge = !json_parse_int(n->json, n->integer_len, &value);
	n->is_infinite = n->integer_len > DBL_MAX_10_EXP;
	significant = n->json + strspn(n->json, "-0.");
	digits = end - significant - (strchr(significant, '.') != NULL);
	if (n->is_whole && !n->is_huge)
		n->is_rounded = (double)value >= 0x1p63 || (int64_t)(double)value != value;
	else if (digits <= DBL_DIG + (*significant < '4')) /* Digits that make a number below 2^52 always survive. */
		n->is_rounded = false;
	else if (digits > DBL_DECIMAL_DIG || n->integer_len > AMOUNT_DIGITS)
		n->is_rounded = !numeral_prints_back(n);
	else
		n->is_long_fraction = true;
}

bool numeral_parse(struct numeral *n, const char *text, size_t len, char mark)
{
	struct cursor c = {text, text + len, n->json};

	if (len == 0 || len > NUMERAL_LEN_MAX || (text[0] >= 'A' && text[0] <= 'z'))
		return false;
	memset(n, 0, offsetof(struct numeral, json));
	n->is_whole = true;
	if (text[0] < '0' || text[0] > '9') {
		n->odd_minus = take(&c, "\u2212");
		if (n->odd_minus || take(&c, "-"))
			*c.out++ = '-';
		else
			n->has_plus = take(&c, "+");
	}
	if (!read_integer_part(n, &c, mark))
		return false;
	n->integer_len = c.out - n->json;
	if (c.p < c.end && *c.p == mark && (mark == '.' || c.p + 1 < c.end))
		read_fraction(n, &c);
	if (c.out - n->json > DBL_DIG)
		check_range(n, c.out);
	if (c.p < c.end && (take(&c, "e") || take(&c, "E")) && !read_exponent(n, &c))
		return false;
	*c.out = '\0';
	n->len = c.out - n->json;
	return c.p == c.end;
}

bool numeral_is_number(const char *text, size_t len)
{
	struct numeral n;

	return numeral_parse(&n, text, len, '.') || numeral_parse(&n, text, len, ',');
}

bool numeral_is_inf(const char *text, size_t len)
{
	return (len == 3 && memcmp(text, "Inf", 3) == 0) || (len == 4 && memcmp(text, "-Inf", 4) == 0);
}

/* Copies the text without blanks at its ends, and with one blank at each end instead. False: it is too long for a unit. */
static bool pad_word(char word[NUMERAL_UNIT_SIZE / 2], const char *p, const char *end)
{
	struct cursor c = {p, end, NULL};

	while (take(&c, " ") || take(&c, "\u00a0") || take(&c, "\u202f"))
		continue;
	end -= end > c.p && end[-1] == ' ' ? 1 : end - c.p >= 2 && memcmp(end - 2, "\u00a0", 2) == 0 ? 2 : 0;
	return memchr(c.p, ' ', end - c.p) == NULL &&
	       snprintf(word, NUMERAL_UNIT_SIZE / 2, " %.*s ", (int)(end - c.p), c.p) < NUMERAL_UNIT_SIZE / 2;
}

static bool is_currency(const char *word)
{
	static const char names[] =
	    " £ ¥ ¢ 円 元 원 ฿ kr kr. zł Kč Ft Fr. Rs Rs. Rp USD EUR GBP CHF JPY CNY INR CAD AUD NZD SEK NOK "
	    "DKK PLN CZK HUF BRL MXN RUB TRY KRW ZAR SGD HKD ";

	/* U+20A0 to U+20BF are currency signs, the euro among them. */
	return strchr(word, '$') != NULL || (strncmp(word, " \xe2\x82", 3) == 0 && (uint8_t)word[3] >= 0xa0) ||
	       strstr(names, word) != NULL;
}

/* Beside the listed units, any word counts but a single letter (3a), a name (12 Main), a code (2XL), 1st and 5 pm. */
static bool is_unit(const char *word, bool is_apart)
{
	static const char names[] =
	    " % \" g t m l L h s k K M V W KB MB GB TB KiB MiB GiB TiB MW MWh Wh Hz MHz GHz Pa Mbps Gbps ";
	bool is_name = word[2 + strspn(word + 2, "abcdefghijklmnopqrstuvwxyz.")] == ' ';

	if (is_currency(word) || strstr(names, word) != NULL || (is_apart && strstr(" A C F J N ", word) != NULL))
		return true;
	if (strlen(word) < strlen(" kg ") || strcasestr(" st nd rd th am pm ", word) != NULL)
		return false;
	return islower((uint8_t)word[1]) || (uint8_t)word[1] >= 0x80 ||
	       (isupper((uint8_t)word[1]) && is_apart && !is_name);
}

/* Removes the blanks around an amount. Also removes the minus of (5) and 5-, and returns whether there was one. */
static bool cut_accounting_minus(struct cursor *c)
{
	while (take(c, " "))
		continue;
	while (c->p < c->end && c->end[-1] == ' ')
		c->end--;
	if (c->end - c->p < 2 || !(c->end[-1] == '-' ? isdigit((uint8_t)c->end[-2]) : c->end[-1] == ')'))
		return false;
	if (c->end[-1] == ')' && memchr(c->p, '(', c->end - c->p) == NULL)
		return false;
	if (*--c->end == ')')
		take(c, "(");
	return true;
}

bool numeral_split_unit(struct quantity *q, const char *text, size_t len)
{
	static const char factors[] =
	    " k K M s bn mn mil mln thousand million billion trillion lakh crore 万 億 亿 °S °W BC BCE CR DR ";
	struct cursor c = {text, text + len, NULL};
	char before[NUMERAL_UNIT_SIZE / 2], after[NUMERAL_UNIT_SIZE / 2];
	const char *first, *last, *sign;
	bool is_negative;

	if (len >= sizeof(q->number) - 1)
		return false;
	is_negative = cut_accounting_minus(&c);
	sign = is_negative || take(&c, "-") || take(&c, "\u2212") ? "-" : take(&c, "+") ? "+" : "";
	for (first = c.p; first < c.end && !isdigit((uint8_t)*first) && *first != '-';)
		first++;
	if (first == c.end)
		return false;
	first -= first > c.p && first[-1] == '.' && (first - 1 == c.p || !isalpha((uint8_t)first[-2])); /* $.5, Rs.5 */
	for (last = c.end; last > first && !isdigit((uint8_t)last[-1]);)
		last--;
	snprintf(q->number, sizeof(q->number), "%s%.*s", sign, (int)(last - first), first);
	if (first > c.p && first + 1 == c.end && *first == '-') { /* A spreadsheet shows $0 as "$ -". */
		strcpy(q->number, "0");
		last = c.end;
	}
	if (!pad_word(before, c.p, first - (is_negative && first > c.p && first[-1] == '(')) ||
	    !pad_word(after, last, c.end) || !numeral_is_number(q->number, strlen(q->number)))
		return false;
	snprintf(q->unit, sizeof(q->unit), "%.*s%.*s", (int)strlen(before) - 2, before + 1, (int)strlen(after) - 2,
		 after + 1);
	q->is_money = is_currency(before) || is_currency(after);
	q->is_scaled = (first > c.p && last < c.end) || strstr(factors, after) != NULL;
	if (first > c.p && !is_currency(before))
		return false;
	return last == c.end || is_unit(after, *last == ' ' || *last == '\xc2');
}

enum numeral_word numeral_word(const char *text, size_t len)
{
	static const char words[] = " true false inf +inf infinity +infinity -inf -infinity "
				    " n/a na n.a. n.a <na> n/d n.d. null (null) nil none nan -nan nat \\n ? . .. ... : "
				    "- -- --- \u2013 \u2014 ~ "
				    "#n/a #div/0! #value! #ref! #name? #num! #null! missing unknown ";
	char word[sizeof(" +infinity ")] = " ";

	for (; len > 0 && *text == ' '; len--)
		text++;
	while (len > 0 && text[len - 1] == ' ')
		len--;
	if (len > strlen("+infinity"))
		return WORD_OTHER;
	for (size_t i = 0; i < len; i++) {
		if ((uint8_t)text[i] <= ' ')
			return WORD_OTHER;
		word[i + 1] = text[i] >= 'A' && text[i] <= 'Z' ? (char)(text[i] | 0x20) : text[i];
	}
	word[len + 1] = ' ';
	if (strstr(words, word) == NULL)
		return WORD_OTHER;
	if (strstr(word, "inf") != NULL)
		return word[1] == '-' ? WORD_MINUS_INFINITY : WORD_INFINITY;
	return word[1] == 't' ? WORD_TRUE : word[1] == 'f' ? WORD_FALSE : WORD_MISSING;
}
