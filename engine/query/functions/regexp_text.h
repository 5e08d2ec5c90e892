/*
 * regexp_text.h - rewrites the text of a regular expression for PCRE2. Pure.
 *
 * PCRE2's DFA matcher, which does not backtrack, reads three things differently from the usual one. It gives an atomic
 * group its longest match, moves \G in an assertion, and applies PCRE2_DOLLAR_ENDONLY after (?m) too.
 */
#ifndef GRIZZLY_ENGINE_QUERY_FUNCTIONS_REGEXP_TEXT_H
#define GRIZZLY_ENGINE_QUERY_FUNCTIONS_REGEXP_TEXT_H

#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>
#include <stdbool.h>

/* PCRE2_ALT_BSUX turns \x{e9} off, and reads Python's \U0001F43B as plain letters. Both get the form \u{e9}. */
void regexp_text_respell_hex_escapes(char *pattern);

/* These two may be true of a pattern that only looks so. */
bool regexp_text_misleads_dfa(const char *pattern);
bool regexp_text_has_atomic_group(const char *pattern);

/* A pattern for the DFA matcher and PCRE2_ALT_CIRCUMFLEX. It matches the same texts, and more if there is an atomic
 * group. code: the pattern, compiled with PCRE2_AUTO_CALLOUT. For sqlite3_free(); NULL if there is no such pattern, or
 * memory is short. */
char *regexp_text_for_dfa(const char *pattern, const pcre2_code *code);

#endif
