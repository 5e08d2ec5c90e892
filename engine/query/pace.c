/* pace.c - see pace.h. Limits are set by sqlite3_limit(), which is a store into the connection. */
#include "engine/query/pace.h"

#include <string.h>

#include "engine/query/functions/functions.h"

/* With either pair of limits, a call of LIKE takes some 0.1 s at most. [1] is for long patterns, as in CHECK(id GLOB
 * …). */
static const struct {
	size_t value_bytes;
	int pattern_bytes;
} limits[] = {{1 << 20, 64}, {64 << 10, 1024}};

static void set_limits(const struct pace *p, bool short_values, bool short_patterns)
{
	size_t value_bytes = limits[p->long_patterns].value_bytes + p->given_bytes;

	if (value_bytes < p->literal_bytes) /* SQLite makes NULL of a blob literal that is too long, without an error */
		value_bytes = p->literal_bytes;
	if (!short_values || value_bytes > QUERY_VALUE_BYTES_MAX)
		value_bytes = QUERY_VALUE_BYTES_MAX;
	sqlite3_limit(p->db, SQLITE_LIMIT_LENGTH, (int)value_bytes);
	sqlite3_limit(p->db, SQLITE_LIMIT_LIKE_PATTERN_LENGTH,
		      short_patterns ? limits[p->long_patterns].pattern_bytes : FUNCTIONS_PATTERN_BYTES_MAX);
}

void pace_begin(struct pace *p, enum query_pace kind, const struct query_request *request)
{
	size_t i, k;

	p->kind = kind;
	p->outgrown = false;
	p->given_bytes = 0;
	for (i = 0; i < request->statement_count; i++)
		for (k = 0; k < request->statements[i].param_count; k++) {
			const struct query_value *value = &request->statements[i].params[k].value;

			if (value->type == QUERY_TEXT || value->type == QUERY_BLOB)
				p->given_bytes += value->data.len;
		}
	p->tried_both = p->runs_again || p->given_bytes > limits[1].value_bytes;
	p->runs_again = false;
	if (p->given_bytes > limits[1].value_bytes)
		p->long_patterns = false;
}

void pace_relax(struct pace *p)
{
	set_limits(p, false, false);
}

bool pace_enter(struct pace *p, const struct statement *s)
{
	bool brisk = p->kind == QUERY_BRISK;

	if (brisk && s->snippets) {
		p->outgrown = p->tried_both = true;
		return false;
	}
	p->literal_bytes = s->bytes;
	if (p->kind != QUERY_PROVEN && !p->own_patterns)
		set_limits(p, s->patterns || (!p->has_extensions && (brisk || p->long_patterns)), true);
	return true;
}

bool pace_is_outgrown(struct pace *p, int rc)
{
	bool is_short = sqlite3_limit(p->db, SQLITE_LIMIT_LENGTH, -1) < QUERY_VALUE_BYTES_MAX;
	bool is_short_pattern =
	    sqlite3_limit(p->db, SQLITE_LIMIT_LIKE_PATTERN_LENGTH, -1) < FUNCTIONS_PATTERN_BYTES_MAX;

	if ((rc & 0xFF) == SQLITE_TOOBIG || (rc == SQLITE_ERROR && is_short && p->has_extensions)) /* it may hide one */
		p->outgrown = is_short;
	else if (rc == SQLITE_ERROR && is_short_pattern)
		p->outgrown = strcmp(sqlite3_errmsg(p->db), FUNCTIONS_PATTERN_ERROR) == 0;
	return p->outgrown;
}

bool pace_runs_again(struct pace *p, struct guard *guard)
{
	if (!p->outgrown || p->own_patterns)
		return false;
	if (!p->tried_both) {
		p->long_patterns = !p->long_patterns; /* and stays so: the next request is often alike */
		p->runs_again = true;
		return true;
	}
	if (p->kind != QUERY_PATIENT)
		return false;
	p->own_patterns = functions_install_patterns(p->db, guard) == SQLITE_OK;
	return p->own_patterns;
}
