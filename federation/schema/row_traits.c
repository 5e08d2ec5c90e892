/* row_traits.c - see row_traits.h. */
#include "federation/schema/row_traits.h"

#include "common/sql/outline.h"
#include "engine/query/functions/sql_functions.h"

#define DEPTH_MAX 100
#define TEXTS_MAX 200 /* views may use each other many times */

/* The text in one pair of parentheses. */
struct level {
	enum sql_clause clause;
	unsigned clauses; /* STOP_AT() of all so far */
	unsigned sources; /* the traits of its tables */
	bool has_join, is_materialized;
	bool has_distinct_or_window;
};

static unsigned traits_of(const struct level *at)
{
	const bool has_groups = (at->clauses & STOP_AT(CLAUSE_GROUP)) != 0;
	unsigned traits = at->sources;

	if (has_groups && !(at->clauses & STOP_AT(CLAUSE_COMPOUND)))
		traits &= ROWS_RANDOM;
	if (at->has_join) /* SQLite then plans a subquery with a LIMIT by itself, whatever the scan. */
		traits &= ~(unsigned)ROWS_LIMITED;
	/* SQLite may not merge such a SELECT into a join, so its tables keep their ORDER BY there. */
	if ((traits & ROWS_SORTED) && (at->has_distinct_or_window || (at->clauses & STOP_AT(CLAUSE_COMPOUND))))
		traits |= ROWS_ALWAYS_SORTED;
	if (at->clauses & STOP_AT(CLAUSE_ORDER))
		traits |= ROWS_SORTED;
	if (at->clauses & STOP_AT(CLAUSE_LIMIT))
		traits |= ROWS_LIMITED;
	if ((traits & ROWS_SORTED) && (has_groups || at->is_materialized || (traits & ROWS_LIMITED)))
		traits |= ROWS_ALWAYS_SORTED;
	return traits;
}

static bool is_join(const struct level *at, const struct sql_token *t)
{
	return at->clause == CLAUSE_FROM && (sql_token_is_word(t, "JOIN") || sql_token_is_mark(t, ','));
}

/* Takes all up to the closing parenthesis. Of a subquery in an expression, only random values matter. */
static unsigned read_level(struct row_traits_reader *r, struct sql_lexer *text, bool expects_table)
{
	struct level at = {.clause = expects_table ? CLAUSE_FROM : CLAUSE_NONE};

	if (r->depth == DEPTH_MAX)
		return ROWS_ANY_TRAIT;
	r->depth++;
	for (struct sql_token before = {0}, t; sql_token_next(text, &t) && !sql_token_is_mark(&t, ')'); before = t) {
		const enum sql_clause next = sql_clause_at(&before, &t, text->end);
		const unsigned kept = expects_table || at.clause == CLAUSE_WITH ? ROWS_ANY_TRAIT : ROWS_RANDOM;

		if (next != CLAUSE_NONE) {
			at.clause = next;
			at.clauses |= STOP_AT(next);
		} else if (sql_token_is_mark(&t, '(')) {
			at.sources |= read_level(r, text, expects_table) & kept;
		} else if (sql_token_is_name(&t) && (expects_table || sql_token_is_word(&before, "IN"))) {
			if (sql_take_mark(text, '.'))
				t = sql_token_take(text);
			at.sources |= r->of_table(r, &t) & kept;
		}
		at.is_materialized |= at.clause == CLAUSE_WITH && sql_token_is_any(&t, "MATERIALIZED RECURSIVE");
		at.has_distinct_or_window |= at.clause == CLAUSE_SELECT && sql_token_is_any(&t, "DISTINCT OVER");
		at.has_join |= is_join(&at, &t);
		expects_table = next == CLAUSE_FROM || is_join(&at, &t);
	}
	r->depth--;
	r->searches_sorted_rows |= (at.sources & ROWS_SORTED) && (at.has_join || (at.clauses & STOP_AT(CLAUSE_WHERE)));
	return traits_of(&at);
}

unsigned row_traits_read(struct row_traits_reader *r, struct sql_lexer text)
{
	unsigned traits;

	if (++r->texts > TEXTS_MAX)
		return ROWS_ANY_TRAIT;
	traits = sql_text_calls(text, CALLS_RANDOM) ? ROWS_RANDOM : 0;
	return traits | read_level(r, &text, true);
}
