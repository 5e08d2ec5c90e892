/*
 * functions_regexp.c - REGEXP and regexpi(), as the sqlite3 program has them, by PCRE2: see functions.h.
 *
 * PCRE2 calls back before each item of the pattern, which is where the guard is asked. A pattern that backtracks too
 * much, such as (a+)+$, is tried again with the DFA matcher, which does not backtrack: see regexp_text.h.
 */
#include <stdlib.h>
#include <string.h>

#include "engine/query/functions/functions.h"
#include "engine/query/functions/regexp_text.h"

#define STEPS_OF_AN_ITEM 16
#define BACKTRACKS_MAX   200000
#define HEAP_KIB_MAX     8192
#define WORKSPACE_INTS   4096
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
	uint32_t options;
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

/* PCRE2 uses SQLite's allocator, so that its memory counts towards the request's limit. */
static void *allocate(size_t bytes, void *)
{
	return sqlite3_malloc64(bytes);
}

static void release(void *block, void *)
{
	sqlite3_free(block);
}

/* Leaves *error as it is if memory is short. */
static pcre2_code *compile_code(const char *pattern, uint32_t options, int *error)
{
	pcre2_general_context *memory = pcre2_general_context_create(allocate, release, NULL);
	pcre2_compile_context *extra = memory != NULL ? pcre2_compile_context_create(memory) : NULL;
	char *respelled = sqlite3_mprintf("%s", pattern);
	pcre2_code *code = NULL;
	size_t offset;

	if (extra != NULL && respelled != NULL) {
		regexp_text_respell_hex_escapes(respelled);
		pcre2_set_compile_extra_options(extra, PCRE2_EXTRA_ALT_BSUX);
		code = pcre2_compile((PCRE2_SPTR)respelled, PCRE2_ZERO_TERMINATED, options, error, &offset, extra);
	}
	pcre2_compile_context_free(extra);
	pcre2_general_context_free(memory);
	sqlite3_free(respelled);
	return code;
}

/* NULL: context has the error. */
static struct regexp *compile(sqlite3_context *context, const char *pattern)
{
	struct regexp *r = calloc(1, sizeof(*r));
	int error = PCRE2_ERROR_NOMEMORY;
	pcre2_general_context *memory;

	if (r == NULL) {
		fail(context, error);
		return NULL;
	}
	r->guard = function_state(context)->guard;
	memory = pcre2_general_context_create(allocate, release, NULL);
	r->found = pcre2_match_data_create(1, memory);
	r->limits = pcre2_match_context_create(memory);
	r->options = SYNTAX | (uint32_t)function_variant(context);
	if (memory != NULL && r->found != NULL && r->limits != NULL)
		r->code = compile_code(pattern, r->options, &error);
	pcre2_general_context_free(memory);
	if (r->code == NULL) {
		regexp_free(r);
		fail(context, error);
		return NULL;
	}
	pcre2_set_callout(r->limits, on_item, r);
	return r;
}

static int match_by_dfa(struct regexp *r, const pcre2_code *code, PCRE2_SPTR text)
{
	int workspace[WORKSPACE_INTS];

	return pcre2_dfa_match(code, text, PCRE2_ZERO_TERMINATED, 0, PCRE2_DFA_SHORTEST, r->found, r->limits, workspace,
			       WORKSPACE_INTS);
}

/* Where the rewritten pattern gives no certain answer, this backtracks for as long as the guard allows. */
static int match_rewritten(struct regexp *r, const char *pattern, PCRE2_SPTR text)
{
	char *rewritten = regexp_text_for_dfa(pattern, r->code);
	int rc = PCRE2_ERROR_NOMEMORY;
	pcre2_code *code = rewritten != NULL ? compile_code(rewritten, r->options | PCRE2_ALT_CIRCUMFLEX, &rc) : NULL;
	size_t start = 0;

	sqlite3_free(rewritten);
	if (code != NULL) {
		rc = match_by_dfa(r, code, text);
		if (rc >= 0 && strstr(pattern, "\\G") == NULL)
			start = pcre2_get_ovector_pointer(r->found)[0]; /* no match begins earlier */
		pcre2_code_free(code);
		if (rc == PCRE2_ERROR_NOMATCH || rc == PCRE2_ERROR_CALLOUT ||
		    (rc >= 0 && !regexp_text_has_atomic_group(pattern)))
			return rc;
	}
	pcre2_set_heap_limit(r->limits, UINT32_MAX);
	return pcre2_match(r->code, text, PCRE2_ZERO_TERMINATED, start, 0, r->found, r->limits);
}

static int match(struct regexp *r, const char *pattern, PCRE2_SPTR text)
{
	int rc;

	pcre2_set_match_limit(r->limits, BACKTRACKS_MAX);
	pcre2_set_heap_limit(r->limits, HEAP_KIB_MAX);
	rc = pcre2_match(r->code, text, PCRE2_ZERO_TERMINATED, 0, 0, r->found, r->limits);
	if (rc != PCRE2_ERROR_MATCHLIMIT && rc != PCRE2_ERROR_HEAPLIMIT)
		return rc;
	pcre2_set_match_limit(r->limits, UINT32_MAX);
	return regexp_text_misleads_dfa(pattern) ? match_rewritten(r, pattern, text) : match_by_dfa(r, r->code, text);
}

/* The variant has further options for PCRE2. */
static void search(sqlite3_context *context, int, sqlite3_value **argv)
{
	const char *pattern = (const char *)sqlite3_value_text(argv[0]);
	PCRE2_SPTR text = sqlite3_value_text(argv[1]);
	struct regexp *kept = sqlite3_get_auxdata(context, 0), *r = kept;
	int rc;

	if (pattern == NULL || text == NULL || (r == NULL && (r = compile(context, pattern)) == NULL))
		return;
	rc = guard_work(r->guard, (size_t)sqlite3_value_bytes(argv[1])) ? match(r, pattern, text) : PCRE2_ERROR_CALLOUT;
	if (rc >= PCRE2_ERROR_NOMATCH)
		sqlite3_result_int(context, rc >= 0);
	else
		fail(context, rc);
	if (kept == NULL)
		sqlite3_set_auxdata(context, 0, r, regexp_free);
}

const struct sql_function functions_regexp[] = {
    {"regexp", 2, .call = search}, {"regexpi", 2, search, .variant = PCRE2_CASELESS}, {0}};
