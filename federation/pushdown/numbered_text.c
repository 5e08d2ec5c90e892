/* numbered_text.c - see numbered_text.h. */
#include "federation/pushdown/numbered_text.h"

#include <assert.h>
#include <ctype.h>
#include <stdlib.h>

#include "engine/probe/parameters.h"
#include "engine/query/bind.h"

#define SEARCHED_MAX  4000 /* occurrences among which a name is searched; it bounds the time */
#define TAKEN_UNKNOWN SIZE_MAX

static int find_index(const struct numbered_text *n, const struct sql_token *t, int *highest)
{
	if (*t->start == '?')
		return parameters_index(t, NULL, highest);
	if (n->count > SEARCHED_MAX)
		return -1;
	for (size_t i = 0; i < n->count; i++) {
		const struct sql_token *earlier = &n->occurrences[i].spelling;

		if (earlier->end - earlier->start == t->end - t->start &&
		    memcmp(earlier->start, t->start, (size_t)(t->end - t->start)) == 0)
			return n->occurrences[i].index;
	}
	return ++*highest;
}

static const struct query_param *find_value(const struct binder *binder, const struct occurrence *o, size_t taken)
{
	const struct query_param *found;
	char *name;

	if (binder->count == 0 || taken == TAKEN_UNKNOWN)
		return NULL;
	if (binder->params[0].name == NULL)
		return taken + (size_t)o->index <= binder->count ? &binder->params[taken + (size_t)o->index - 1] : NULL;
	name = strndup(o->spelling.start, (size_t)(o->spelling.end - o->spelling.start));
	found = name != NULL && *name != '?' ? binder_find(binder, name) : NULL;
	free(name);
	return found;
}

bool numbered_text_read(struct numbered_text *n, struct sql_lexer sql, const struct query_statement *from,
			size_t *taken)
{
	struct binder binder;
	struct sql_token t;
	size_t room = 1;
	int highest = 0;

	for (struct sql_lexer l = sql; sql_token_next(&l, &t);)
		room += t.kind == SQL_TOKEN_VARIABLE;
	*n = (struct numbered_text){.occurrences = calloc(room, sizeof(*n->occurrences)),
				    .values = calloc(room, sizeof(*n->values))};
	if (n->occurrences == NULL || n->values == NULL)
		return false;
	binder_init(&binder, from);
	while (parameters_copy_to_next(&n->text, &sql, &t)) {
		const struct occurrence o = {t, find_index(n, &t, &highest)};
		const struct query_param *param;

		if (o.index < 0)
			*taken = TAKEN_UNKNOWN;
		param = find_value(&binder, &o, *taken);
		n->lacks_values |= param == NULL;
		n->values[n->count].value = param != NULL ? param->value : (struct query_value){.type = QUERY_NULL};
		n->occurrences[n->count++] = o;
		buf_printf(&n->text, "?%zu%s", n->count, sql.p < sql.end && isdigit((unsigned char)*sql.p) ? " " : "");
	}
	if (*taken != TAKEN_UNKNOWN)
		*taken += (size_t)highest;
	return !n->text.failed;
}

void numbered_text_fini(struct numbered_text *n)
{
	buf_fini(&n->text);
	free(n->occurrences);
	free(n->values);
}

static size_t position_of(const struct numbered_text *n, const struct sql_token *parameter)
{
	size_t number = 0;

	for (const char *p = parameter->start + 1; p < parameter->end; p++)
		number = 10 * number + (size_t)(*p - '0');
	assert(number >= 1 && number <= n->count);
	return number - 1;
}

const struct query_value *numbered_text_value(const struct numbered_text *n, const struct sql_token *parameter)
{
	return &n->values[position_of(n, parameter)].value;
}

void numbered_text_restore(struct buf *out, const struct numbered_text *n, struct sql_lexer text)
{
	for (struct sql_token t; parameters_copy_to_next(out, &text, &t);) {
		const struct sql_token *spelling = &n->occurrences[position_of(n, &t)].spelling;

		buf_put(out, spelling->start, (size_t)(spelling->end - spelling->start));
	}
}

/* A plain number would mean a column in ORDER BY. */
void numbered_text_put_unbound(struct buf *out, struct sql_lexer text)
{
	for (struct sql_token t; parameters_copy_to_next(out, &text, &t);)
		buf_puts(out, "(0+1)");
}

/* SQLite numbers the parameters while it parses, and then drops the operand of `0 AND`. */
bool numbered_text_put_placeholder(struct buf *out, const char *before, struct sql_lexer removed)
{
	bool found = false;

	for (struct sql_token t; sql_next_parameter(&removed, &t);) {
		if (!found)
			buf_printf(out, "%s NOT (0 AND 0 IN (0", before);
		buf_printf(out, ",%.*s ", (int)(t.end - t.start), t.start);
		found = true;
	}
	buf_puts(out, found ? ")) " : "");
	return found;
}
