/*
 * functions_regexp.c - REGEXP and regexpi(), as the sqlite3 program has them, by PCRE2: see functions.h.
 *
 * PCRE2 calls back before each item of the pattern, which is where the guard is asked. A pattern that backtracks too
 * much, such as (a+)+$, is tried again with the matcher that does not backtrack, unless that would read it differently.
 */
#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>
#include <stdlib.h>
#include <string.h>

#include "common/sql/lexer.h"
#include "engine/query/functions/functions.h"
#include "engine/query/functions/revision.h"

#define STEPS_OF_AN_ITEM 16
#define BACKTRACKS_MAX   200000
#define HEAP_KIB_MAX     8192
#define WORKSPACE_INTS   4096
#define FLAGS            "imnsxJU^-" /* as in (?i) and (?i:…) */
/* As in the sqlite3 program: . matches a newline, $ the very end, and \uXXXX is a character. */
#define SYNTAX                                                                                                         \
	(PCRE2_UTF | PCRE2_DOTALL | PCRE2_DOLLAR_ENDONLY | PCRE2_ALT_BSUX | PCRE2_NEVER_BACKSLASH_C |                  \
	 PCRE2_AUTO_CALLOUT)

/* SQLite keeps it from row to row while the pattern is constant. */
struct regexp {
	pcre2_code *code;
	pcre2_match_data *found;
	pcre2_match_context *limits;
	struct guard *guard;
	size_t position; /* in the text, at the last callback */
	bool must_backtrack;
};

static void regexp_free(void *arg)
{
	struct regexp *r = arg;

	pcre2_code_free(r->code);
	pcre2_match_data_free(r->found);
	pcre2_match_context_free(r->limits);
	free(r);
}

static int on_item(pcre2_callout_block *block, void *arg)
{
	struct regexp *r = arg;
	size_t moved = (size_t)labs((long)block->current_position - (long)r->position);

	r->position = block->current_position;
	return guard_work(r->guard, STEPS_OF_AN_ITEM + moved) ? 0 : PCRE2_ERROR_CALLOUT;
}

static void fail(sqlite3_context *context, int error)
{
	char text[160] = "REGEXP: ";

	pcre2_get_error_message(error, (PCRE2_UCHAR *)text + 8, sizeof(text) - 8);
	if (error == PCRE2_ERROR_CALLOUT)
		sqlite3_result_error_code(context, SQLITE_INTERRUPT);
	else if (error == PCRE2_ERROR_NOMEMORY || error == PCRE2_ERROR_HEAP_FAILED)
		sqlite3_result_error_nomem(context);
	else
		sqlite3_result_error(context, text, -1);
}

/* PCRE2_ALT_BSUX turns \x{e9} off, and reads Python's \U0001F43B as plain letters. Both get the form \u{e9}. */
static void respell_hex_escapes(char *p)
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

/* Moves over settings such as (*UCP)(?i)(?m) at the start of a pattern. */
static const char *skip_settings(const char *p, bool *is_multiline)
{
	*is_multiline = false;
	while (p[0] == '(' && (p[1] == '?' || p[1] == '*')) {
		const size_t len = strspn(p + 2, p[1] == '?' ? FLAGS : "ABCDEFGHIJKLMNOPQRSTUVWXYZ_=0123456789");
		bool turns_on = true;

		if (p[2 + len] != ')')
			break;
		for (p += 2; *p++ != ')';) {
			turns_on = turns_on && p[-1] != '-';
			if (p[-1] == 'm' || p[-1] == '^')
				*is_multiline = turns_on && p[-1] == 'm';
		}
	}
	return p;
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

/* A group with a possessive quantifier is atomic too. */
static bool may_have_atomic_group(const char *p)
{
	if (strstr(p, "(?>") != NULL || strstr(p, "(*atomic:") != NULL)
		return true;
	while ((p = strchr(p, ')')) != NULL) {
		const size_t len = strspn(++p, "*+?{}0123456789,");

		if (len > 1 && p[len - 1] == '+')
			return true;
	}
	return false;
}

/* The matcher that does not backtrack gives an atomic group its longest match, and moves \G in an assertion. It also
 * applies PCRE2_DOLLAR_ENDONLY after (?m), so a pattern that is multiline throughout goes without that option. */
static uint32_t choose_syntax(const char *pattern, bool *must_backtrack)
{
	bool is_multiline;
	const char *rest = skip_settings(pattern, &is_multiline);
	const bool is_mixed = may_switch_multiline(rest) && strchr(rest, '$') != NULL;

	*must_backtrack = is_mixed || may_have_atomic_group(rest) || strstr(rest, "\\G") != NULL;
	return is_multiline && !is_mixed ? SYNTAX & ~PCRE2_DOLLAR_ENDONLY : SYNTAX;
}

static bool is_revised_pattern(const struct sql_token *t)
{
	char *pattern = sql_token_name(t);
	bool must_backtrack = false;
	const bool is_revised =
	    pattern == NULL || strstr(pattern, "\\U00") != NULL || choose_syntax(pattern, &must_backtrack) != SYNTAX;

	sqlite3_free(pattern);
	return is_revised || must_backtrack;
}

bool functions_regexp_is_revised(const char *sql)
{
	struct sql_lexer l = {sql, sql + strlen(sql)};
	struct sql_token t;

	if (strcasestr(sql, "regexp") == NULL)
		return false;
	while (sql_token_next(&l, &t))
		if (t.kind == SQL_TOKEN_QUOTED && is_revised_pattern(&t))
			return true;
	return false;
}

/* Leaves *error as it is if memory is short. */
static pcre2_code *compile_code(PCRE2_SPTR pattern, uint32_t options, pcre2_general_context *memory, int *error)
{
	pcre2_compile_context *extra = pcre2_compile_context_create(memory);
	char *respelled = sqlite3_mprintf("%s", pattern);
	pcre2_code *code = NULL;
	size_t offset;

	if (extra != NULL && respelled != NULL) {
		respell_hex_escapes(respelled);
		pcre2_set_compile_extra_options(extra, PCRE2_EXTRA_ALT_BSUX);
		code = pcre2_compile((PCRE2_SPTR)respelled, PCRE2_ZERO_TERMINATED, options, error, &offset, extra);
	}
	pcre2_compile_context_free(extra);
	sqlite3_free(respelled);
	return code;
}

/* PCRE2 uses SQLite's allocator, so that its memory counts towards the request's limit. */
static void *allocate(size_t bytes, void *arg)
{
	(void)arg;
	return sqlite3_malloc64(bytes);
}

static void release(void *block, void *arg)
{
	(void)arg;
	sqlite3_free(block);
}

/* NULL: context has the error. */
static struct regexp *compile(sqlite3_context *context, PCRE2_SPTR pattern, uint32_t options)
{
	struct regexp *r = calloc(1, sizeof(*r));
	int error = PCRE2_ERROR_NOMEMORY;
	pcre2_general_context *memory;

	if (r == NULL) {
		fail(context, error);
		return NULL;
	}
	r->guard = sqlite3_user_data(context);
	memory = pcre2_general_context_create(allocate, release, NULL);
	r->found = pcre2_match_data_create(1, memory);
	r->limits = pcre2_match_context_create(memory);
	options |= choose_syntax((const char *)pattern, &r->must_backtrack);
	if (memory != NULL && r->found != NULL && r->limits != NULL)
		r->code = compile_code(pattern, options, memory, &error);
	pcre2_general_context_free(memory);
	if (r->code == NULL) {
		regexp_free(r);
		fail(context, error);
		return NULL;
	}
	pcre2_set_callout(r->limits, on_item, r);
	pcre2_set_heap_limit(r->limits, r->must_backtrack ? UINT32_MAX : HEAP_KIB_MAX);
	return r;
}

static int match(struct regexp *r, PCRE2_SPTR text)
{
	int workspace[WORKSPACE_INTS], rc;

	pcre2_set_match_limit(r->limits, r->must_backtrack ? UINT32_MAX : BACKTRACKS_MAX);
	rc = pcre2_match(r->code, text, PCRE2_ZERO_TERMINATED, 0, 0, r->found, r->limits);
	if (r->must_backtrack || (rc != PCRE2_ERROR_MATCHLIMIT && rc != PCRE2_ERROR_HEAPLIMIT))
		return rc;
	pcre2_set_match_limit(r->limits, UINT32_MAX);
	return pcre2_dfa_match(r->code, text, PCRE2_ZERO_TERMINATED, 0, PCRE2_DFA_SHORTEST, r->found, r->limits,
			       workspace, WORKSPACE_INTS);
}

static void search(sqlite3_context *context, sqlite3_value **argv, uint32_t options)
{
	PCRE2_SPTR pattern = sqlite3_value_text(argv[0]), text = sqlite3_value_text(argv[1]);
	struct regexp *kept = sqlite3_get_auxdata(context, 0), *r = kept;
	int rc;

	if (pattern == NULL || text == NULL || (r == NULL && (r = compile(context, pattern, options)) == NULL))
		return;
	rc = guard_work(r->guard, (size_t)sqlite3_value_bytes(argv[1])) ? match(r, text) : PCRE2_ERROR_CALLOUT;
	if (rc >= PCRE2_ERROR_NOMATCH)
		sqlite3_result_int(context, rc >= 0);
	else
		fail(context, rc);
	if (kept == NULL)
		sqlite3_set_auxdata(context, 0, r, regexp_free);
}

static void regexp(sqlite3_context *context, int argc, sqlite3_value **argv)
{
	(void)argc;
	search(context, argv, 0);
}

static void regexpi(sqlite3_context *context, int argc, sqlite3_value **argv)
{
	(void)argc;
	search(context, argv, PCRE2_CASELESS);
}

const struct sql_function functions_regexp[] = {{"regexp", 2, .call = regexp}, {"regexpi", 2, .call = regexpi}, {0}};
