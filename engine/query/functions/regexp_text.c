/* regexp_text.c - see regexp_text.h. */
#include "engine/query/functions/regexp_text.h"

#include <sqlite3.h>
#include <string.h>

#define FLAGS "imnsxJU^-" /* as in (?i) and (?i:…) */

/* The DFA matcher's pattern has `to` where an item of the user's pattern begins with `from`. */
static const struct replacement {
	const char *from, *to;
	bool widens; /* it is made only beside an atomic group */
} replacements[] = {
    {"\\G", "\\A", false},
    {"$", "(?:\\z|(?=\\n^))", false}, /* ^ follows a newline only after (?m) */
    {"^", "(?:\\A|^(?!\\z))", false}, /* undoes PCRE2_ALT_CIRCUMFLEX */
    {"(?>", "(?:", true},
    {"(*atomic:", "(?:", true},
    {"(?!", "(?=|", true}, /* always true, because a wider group within it would match fewer texts */
    {"(?<!", "(?<=|", true},
};

void regexp_text_respell_hex_escapes(char *p)
{
	for (; (p = strchr(p, '\\')) != NULL && p[1] != '\0'; p += 2) {
		if (p[1] == 'Q' && (p = strstr(p, "\\E")) == NULL)
			return;
		if (p[1] == 'x' && p[2] == '{')
			p[1] = 'u';
		if (strncmp(p, "\\U00", 4) == 0 && strspn(p + 4, "0123456789abcdefABCDEF") >= 6) {
			memmove(p + 3, p + 4, 6);
			p[1] = 'u';
			p[2] = '{';
			p[9] = '}';
		}
	}
}

static bool may_switch_multiline(const char *p)
{
	for (; (p = strstr(p, "(?")) != NULL; p++) {
		const size_t len = strspn(p + 2, FLAGS);

		if (memchr(p + 2, 'm', len) != NULL || memchr(p + 2, '^', len) != NULL)
			return true;
	}
	return false;
}

/* The + of a possessive quantifier after the parenthesis at p, or NULL. It makes the group atomic. */
static const char *find_possessive(const char *p)
{
	const size_t len = strspn(p + 1, "*+?{}0123456789,");

	return len > 1 && p[len] == '+' ? p + len : NULL;
}

bool regexp_text_has_atomic_group(const char *pattern)
{
	for (const char *p = pattern; (p = strchr(p, ')')) != NULL; p++)
		if (find_possessive(p) != NULL)
			return true;
	return strstr(pattern, "(?>") != NULL || strstr(pattern, "(*atomic:") != NULL;
}

bool regexp_text_misleads_dfa(const char *pattern)
{
	return (may_switch_multiline(pattern) && strchr(pattern, '$') != NULL) || strstr(pattern, "\\G") != NULL ||
	       regexp_text_has_atomic_group(pattern);
}

/* Not with verbs or another convention for newlines, nor if \Q may be in a comment. A wider condition would choose
 * another branch. PCRE2 keeps positions in 16 bits. */
static bool can_rewrite(const char *pattern, bool widens)
{
	for (const char *p = pattern; (p = strstr(p, "(*")) != NULL; p++)
		if (strncmp(p, "(*UCP)", 6) != 0 && strncmp(p, "(*atomic:", 9) != 0)
			return false;
	if (strstr(pattern, "\\Q") != NULL && (strchr(pattern, '#') != NULL || strstr(pattern, "\\c\\") != NULL))
		return false;
	return !(widens && strstr(pattern, "(?(") != NULL) && strlen(pattern) <= UINT16_MAX;
}

static int note_item(pcre2_callout_enumerate_block *item, void *arg)
{
	uint16_t *lengths = arg;

	lengths[item->pattern_position] = (uint16_t)item->next_item_length;
	return 0;
}

/* How many bytes at p are copied together. Quoted text is taken whole, because each of its characters is an item. */
static size_t literal_length(const char *p)
{
	const char *end;

	if (p[0] != '\\' || p[1] != 'Q')
		return p[0] == '\\' && p[1] == '\\' ? 2 : 1;
	end = strstr(p, "\\E");
	return end != NULL ? (size_t)(end + 2 - p) : strlen(p);
}

/* Appends the item at p, or its start. Returns how many bytes it has taken, at least one. */
static size_t put_item(sqlite3_str *out, const char *p, size_t len, bool widens)
{
	const char *close = *p == '(' || *p == ')' ? memchr(p, ')', len) : NULL;
	const char *plus = close != NULL ? find_possessive(close) : NULL;

	for (size_t i = 0; i < sizeof(replacements) / sizeof(replacements[0]) && len > 0; i++) {
		const struct replacement *r = &replacements[i];

		if ((widens || !r->widens) && strncmp(p, r->from, strlen(r->from)) == 0) {
			sqlite3_str_appendall(out, r->to);
			return strlen(r->from);
		}
	}
	len = plus != NULL ? (size_t)(plus - p) : literal_length(p);
	sqlite3_str_append(out, p, (int)len);
	return plus != NULL ? len + 1 : len;
}

char *regexp_text_for_dfa(const char *pattern, const pcre2_code *code)
{
	const bool widens = regexp_text_has_atomic_group(pattern);
	const size_t bytes = (strlen(pattern) + 1) * sizeof(uint16_t);
	uint16_t *lengths; /* of the item that begins at each position; 0: none does */
	sqlite3_str *out;

	if (!can_rewrite(pattern, widens) || (lengths = sqlite3_malloc64(bytes)) == NULL)
		return NULL;
	memset(lengths, 0, bytes);
	out = sqlite3_str_new(NULL);
	if (pcre2_callout_enumerate(code, note_item, lengths) == 0)
		for (size_t at = 0; pattern[at] != '\0';)
			at += put_item(out, pattern + at, lengths[at], widens);
	sqlite3_free(lengths);
	return sqlite3_str_finish(out);
}
