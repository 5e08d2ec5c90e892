/*
 * functions_patterns.c - LIKE and GLOB that can be interrupted, and like_to_glob(): see functions.h.
 *
 * Where pattern and text differ, matching goes on behind the last wildcard that stands for any number of characters,
 * which then takes one character more. No earlier wildcard needs another try. That is at most the length of the text
 * times that of the pattern in steps, as in SQLite's own.
 */
#include <string.h>

#include "common/sql/cursor.h"
#include "engine/query/functions/functions.h"

struct wildcards {
	uint32_t any, one;    /* any number of characters; one character. 0: the pattern has no such */
	uint32_t escape, set; /* LIKE: the next one stands for itself; GLOB: begins a set. 0: none */
	bool no_case;         /* of ASCII letters */
};

static uint32_t lower(uint32_t c)
{
	return c >= 'A' && c <= 'Z' ? c + 'a' - 'A' : c;
}

/* Whether the set has c. *at is behind its '[', and afterwards behind its ']'. False also for a set without end. */
static bool in_set(const unsigned char **at, uint32_t c)
{
	uint32_t member = functions_next_char(at), before = 0;
	bool seen = false, inverted = member == '^';

	if (inverted)
		member = functions_next_char(at);
	if (member == ']') { /* in first place it is a member */
		seen = c == ']';
		member = functions_next_char(at);
	}
	for (; member != 0 && member != ']'; member = functions_next_char(at)) {
		if (member == '-' && before > 0 && **at != ']' && **at != '\0') {
			member = functions_next_char(at);
			seen = seen || (c >= before && c <= member);
			before = 0;
		} else {
			seen = seen || c == member;
			before = member;
		}
	}
	return member != 0 && seen != inverted;
}

/* Whether the first element of *pattern matches the character c; moves over it. It is neither the end nor `any`. */
static bool takes(const struct wildcards *w, const unsigned char **pattern, uint32_t c)
{
	uint32_t p = functions_next_char(pattern);

	if (p == w->set && w->set != 0)
		return in_set(pattern, c);
	if (p == w->escape && w->escape != 0) {
		p = functions_next_char(pattern);
		if (p == 0)
			return false;
	} else if (p == w->one && w->one != 0) {
		return true;
	}
	return p == c || (w->no_case && p < 0x80 && c < 0x80 && lower(p) == lower(c));
}

/* Moves both over equal ASCII characters that are no wildcards: the bulk of most comparisons. */
static void skip_equal(const struct wildcards *w, const unsigned char **pattern, const unsigned char **text)
{
	const unsigned char *p = *pattern, *t = *text;

	while (*p != '\0' && *p < 0x80 && *p != w->any && *p != w->one && *p != w->escape && *p != w->set &&
	       (*p == *t || (w->no_case && *t < 0x80 && lower(*p) == lower(*t)))) {
		p++;
		t++;
	}
	*pattern = p;
	*text = t;
}

/* Whether the pattern matches the text, both NUL-terminated: 1 or 0; -1: interrupted. */
static int matches(struct guard *guard, const struct wildcards *w, const unsigned char *pattern,
		   const unsigned char *text)
{
	const unsigned char *after_any = NULL, *retry = NULL, *from = pattern;
	const unsigned char *next;
	uint32_t c;

	for (;;) {
		skip_equal(w, &pattern, &text);
		next = pattern;
		c = functions_next_char(&next);
		if (c != 0 && c == w->any) {
			after_any = from = pattern = next;
			retry = text;
			if (*pattern == '\0')
				return 1;
			continue;
		}
		if (*text == '\0')
			return c == 0; /* a later try would have even less text */
		next = text;
		if (c != 0 && takes(w, &pattern, functions_next_char(&next))) {
			text = next;
			continue;
		}
		if (after_any == NULL)
			return 0;
		if (!guard_work(guard, (size_t)(pattern - from) + 1))
			return -1;
		functions_next_char(&retry);
		text = retry;
		pattern = after_any;
	}
}

static void compare(sqlite3_context *context, sqlite3_value **argv, const struct wildcards *w)
{
	const unsigned char *pattern = sqlite3_value_text(argv[0]), *text = sqlite3_value_text(argv[1]);
	int matched;

	if (pattern == NULL || text == NULL)
		return;
	matched = matches(function_state(context)->guard, w, pattern, text);
	if (matched < 0)
		sqlite3_result_error_code(context, SQLITE_INTERRUPT);
	else
		sqlite3_result_int(context, matched);
}

/* Answers for blobs that never match, and for patterns that are too long. False: texts are to be compared. */
static bool is_answered(sqlite3_context *context, sqlite3_value **argv)
{
	if ((sqlite3_value_type(argv[0]) == SQLITE_BLOB || sqlite3_value_type(argv[1]) == SQLITE_BLOB) &&
	    sqlite3_compileoption_used("LIKE_DOESNT_MATCH_BLOBS")) {
		sqlite3_result_int(context, 0);
		return true;
	}
	if (sqlite3_value_bytes(argv[0]) <= FUNCTIONS_PATTERN_BYTES_MAX)
		return false;
	sqlite3_result_error(context, FUNCTIONS_PATTERN_ERROR, -1);
	return true;
}

/* escape is NULL without an ESCAPE clause. After false, the function's result is NULL or an error. */
static bool read_like_wildcards(sqlite3_context *context, sqlite3_value *escape, struct wildcards *w)
{
	const unsigned char *text;

	*w = (struct wildcards){.any = '%', .one = '_', .no_case = true};
	if (escape == NULL)
		return true;
	text = sqlite3_value_text(escape);
	if (text == NULL)
		return false;
	w->escape = *text != '\0' ? functions_next_char(&text) : 0;
	if (w->escape == 0 || *text != '\0') {
		sqlite3_result_error(context, "ESCAPE expression must be a single character", -1);
		return false;
	}
	w->any = w->escape == w->any ? 0 : w->any;
	w->one = w->escape == w->one ? 0 : w->one;
	return true;
}

static void like(sqlite3_context *context, int argc, sqlite3_value **argv)
{
	struct wildcards w;

	if (!is_answered(context, argv) && read_like_wildcards(context, argc == 3 ? argv[2] : NULL, &w))
		compare(context, argv, &w);
}

static void glob(sqlite3_context *context, int, sqlite3_value **argv)
{
	static const struct wildcards w = {.any = '*', .one = '?', .set = '['};

	if (!is_answered(context, argv))
		compare(context, argv, &w);
}

static int is_replaced(sqlite3 *db, const struct sql_function *f, bool *found)
{
	enum { NAME = 0, IS_BUILTIN = 1, ARGUMENTS = 4 }; /* columns */
	struct sql_cursor q = sql_open(db, "PRAGMA function_list");

	while (!*found && sql_next(&q))
		*found = !sql_int(&q, IS_BUILTIN) && strcmp(sql_text(&q, NAME), f->name) == 0 &&
			 (sql_int(&q, ARGUMENTS) == f->argc || sql_int(&q, ARGUMENTS) < 0);
	return sql_close(&q);
}

int functions_install_patterns(sqlite3 *db, struct guard *guard)
{
	static const struct sql_function all[] = {
	    {"like", 2, .call = like}, {"like", 3, .call = like}, {"glob", 2, .call = glob}};
	int rc = SQLITE_OK;

	for (size_t i = 0; i < sizeof(all) / sizeof(all[0]) && rc == SQLITE_OK; i++) {
		bool is_taken = false;

		if (guard->extended == db)
			rc = is_replaced(db, &all[i], &is_taken);
		if (rc == SQLITE_OK && !is_taken)
			rc = function_install(db, (struct function_state){&all[i], .guard = guard}, all[i].call);
	}
	return rc;
}

static void append_as_glob(sqlite3_str *out, const struct wildcards *w, const unsigned char *pattern)
{
	bool is_escaped = false;

	while (*pattern != '\0') {
		const unsigned char *start = pattern;
		uint32_t c = functions_next_char(&pattern);

		if (!is_escaped && c == w->escape) {
			is_escaped = true;
			continue;
		}
		if (!is_escaped && (c == w->any || c == w->one))
			sqlite3_str_appendchar(out, 1, c == w->any ? '*' : '?');
		else if (c == '*' || c == '?' || c == '[')
			sqlite3_str_appendf(out, "[%c]", (int)c);
		else
			sqlite3_str_append(out, (const char *)start, (int)(pattern - start));
		is_escaped = false;
	}
	if (is_escaped) /* Like a final escape character, a set without an end matches nothing. */
		sqlite3_str_appendchar(out, 1, '[');
}

/* `x GLOB like_to_glob(pattern, escape)` is a case-sensitive `x LIKE pattern ESCAPE escape`. */
static void like_to_glob(sqlite3_context *context, int argc, sqlite3_value **argv)
{
	const unsigned char *pattern;
	struct wildcards w;
	sqlite3_str *out;

	if (sqlite3_value_type(argv[0]) == SQLITE_BLOB && sqlite3_compileoption_used("LIKE_DOESNT_MATCH_BLOBS")) {
		sqlite3_result_value(context, argv[0]);
		return;
	}
	pattern = sqlite3_value_text(argv[0]);
	if (!read_like_wildcards(context, argc == 2 ? argv[1] : NULL, &w) || pattern == NULL)
		return;
	if (sqlite3_value_bytes(argv[0]) > FUNCTIONS_PATTERN_BYTES_MAX) {
		sqlite3_result_error(context, FUNCTIONS_PATTERN_ERROR, -1);
		return;
	}
	out = sqlite3_str_new(sqlite3_context_db_handle(context));
	append_as_glob(out, &w, pattern);
	functions_result_str(context, out);
}

const struct sql_function functions_like[] = {
    {"like_to_glob", 1, .call = like_to_glob}, {"like_to_glob", 2, .call = like_to_glob}, {0}};
