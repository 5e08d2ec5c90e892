/* request_options.c - see request_options.h. */
#include "common/api/request_options.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

enum option_index {
	CONSISTENCY,
	MIN_LSN,
	MAX_LAG_MS,
	TIMEOUT_MS,
	FORMAT,
	INTEGERS,
	COLUMN_NAMES,
	REQUEST_ID,
	AS_OF,
	OPTION_COUNT
};

static const char *const names[OPTION_COUNT] = {"consistency", "min_lsn",  "max_lag_ms", "timeout_ms",
						"format",      "integers", "column_names", "request_id", "as_of"};

static enum option_index find_option(const char *name)
{
	unsigned i;

	for (i = 0; i < OPTION_COUNT && strcmp(names[i], name) != 0; i++)
		;
	return (enum option_index)i;
}

bool options_know(const char *name)
{
	return find_option(name) != OPTION_COUNT;
}

static enum query_code bad_type(const char *name, const char *expected, const struct json_value *v,
				struct query_error *error)
{
	return query_error_set(error, QUERY_BAD_REQUEST, "\"%s\" must be %s, not %s", name, expected,
			       json_type_name(v->type));
}

static enum query_code read_uint(uint64_t *out, const char *name, int64_t min, const struct json_value *v,
				 struct query_error *error)
{
	if (v->type != JSON_INTEGER)
		return bad_type(name, "an integer", v, error);
	if (v->integer < min)
		return query_error_set(error, QUERY_BAD_REQUEST, "\"%s\" must be %s", name,
				       min > 0 ? "greater than zero" : "zero or more");
	*out = (uint64_t)v->integer;
	return QUERY_OK;
}

/* Sets *out to the index of the text among words, which end with NULL. */
static enum query_code read_word(unsigned *out, const char *name, const char *const *words, const char *expected,
				 const struct json_value *v, struct query_error *error)
{
	if (v->type != JSON_STRING)
		return bad_type(name, expected, v, error);
	for (*out = 0; words[*out] != NULL; (*out)++)
		if (strcmp(words[*out], v->text) == 0)
			return QUERY_OK;
	return query_error_set(error, QUERY_BAD_REQUEST, "\"%s\" must be %s, not \"%.40s\"", name, expected, v->text);
}

static enum query_code read_request_id(struct query_request *r, const struct json_value *v, struct query_error *error)
{
	if (v->type != JSON_STRING)
		return bad_type("request_id", "a string", v, error);
	if (!query_request_id_ok(v->text, v->len))
		return query_error_set(error, QUERY_BAD_REQUEST,
				       "\"request_id\" must have 1 to %d bytes and no control characters",
				       QUERY_REQUEST_ID_MAX);
	r->request_id = v->text;
	return QUERY_OK;
}

/* An LSN also acts as min_lsn, so that a node waits for it. */
static enum query_code read_as_of(struct query_request *r, const struct json_value *v, struct query_error *error)
{
	if (v->type == JSON_INTEGER && v->integer >= 0) {
		snprintf(r->as_of, sizeof(r->as_of), "%" PRId64, v->integer);
		r->min_lsn = MAX(r->min_lsn, (uint64_t)v->integer);
	} else if (v->type == JSON_STRING && v->len <= QUERY_AS_OF_MAX && strlen(v->text) == v->len &&
		   strspn(v->text, "0123456789") < v->len) {
		memcpy(r->as_of, v->text, v->len + 1);
	} else {
		return query_error_set(error, QUERY_BAD_REQUEST, "\"as_of\" must be " OPTIONS_AS_OF);
	}
	return QUERY_OK;
}

enum query_code options_take(struct query_request *r, unsigned *given, const char *name, const struct json_value *v,
			     struct query_error *error)
{
	static const char *const consistencies[] = {"linearizable", "session", "stale", NULL};
	static const char *const formats[] = {"rows", "objects", "ndjson", NULL};
	static const char *const integers[] = {"number", "text", NULL};
	static const char *const column_names[] = {"plain", "qualified", NULL};
	enum option_index i = find_option(name);
	unsigned word = 0;
	uint64_t lsn = 0;
	enum query_code code;

	if ((*given & 1u << i) != 0)
		return query_error_set(error, QUERY_BAD_REQUEST, "the option \"%s\" is given twice", name);
	*given |= 1u << i;
	switch (i) {
	case CONSISTENCY:
		code = read_word(&word, name, consistencies, "\"linearizable\", \"session\" or \"stale\"", v, error);
		r->consistency = (enum query_consistency)word;
		r->names_consistency = true;
		return code;
	case FORMAT:
		code = read_word(&word, name, formats, "\"rows\", \"objects\" or \"ndjson\"", v, error);
		r->format = (enum query_format)word;
		return code;
	case INTEGERS:
		code = read_word(&word, name, integers, "\"number\" or \"text\"", v, error);
		r->integer_texts = word == 1;
		return code;
	case COLUMN_NAMES:
		code = read_word(&word, name, column_names, "\"plain\" or \"qualified\"", v, error);
		r->qualifies_columns = word == 1;
		return code;
	case MIN_LSN:
		code = read_uint(&lsn, name, 0, v, error);
		r->min_lsn = MAX(r->min_lsn, lsn);
		return code;
	case AS_OF:
		return read_as_of(r, v, error);
	case MAX_LAG_MS:
		return read_uint(&r->max_lag_ms, name, 0, v, error);
	case TIMEOUT_MS:
		return read_uint(&r->timeout_ms, name, 1, v, error);
	default:
		return read_request_id(r, v, error);
	}
}

enum query_code options_take_from_url(struct query_request *r, unsigned *given, unsigned ignored,
				      const struct query_option *option, struct query_error *error)
{
	const enum option_index i = find_option(option->name);
	struct json_value v = {.type = JSON_STRING, .text = option->value, .len = strlen(option->value)};
	char *end;

	if (i == OPTION_COUNT)
		return query_error_set(error, QUERY_BAD_REQUEST,
				       "unknown option \"%.100s\" in the address: /query takes " OPTIONS_NAMES,
				       option->name);
	errno = 0;
	v.integer = strtoll(v.text, &end, 10);
	if (i != REQUEST_ID && end != v.text && *end == '\0' && errno == 0)
		v.type = JSON_INTEGER;
	return (ignored & 1u << i) != 0 ? QUERY_OK : options_take(r, given, option->name, &v, error);
}

/* "linearizable" said aloud or by default keeps either promise; the other two would drop one silently. */
enum query_code options_check(const struct query_request *r, unsigned given, struct query_error *error)
{
	if ((given & 1u << MIN_LSN) != 0 && r->consistency == QUERY_STALE)
		return query_error_set(error, QUERY_BAD_REQUEST,
				       "\"min_lsn\" goes with \"consistency\": \"session\", not \"stale\"");
	if ((given & 1u << MAX_LAG_MS) != 0 && r->consistency == QUERY_SESSION)
		return query_error_set(error, QUERY_BAD_REQUEST,
				       "\"max_lag_ms\" goes with \"consistency\": \"stale\", not \"session\"");
	return QUERY_OK;
}
