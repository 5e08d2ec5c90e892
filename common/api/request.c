/*
 * request.c - see request.h. Called on HTTP workers for every query; a request belongs to one thread at a time.
 *
 * The body is read once, value by value, and no document is built: bodies may hold tens of thousands of statements.
 * Texts, names and decoded blobs stay in the reader's copy of the body, which the request keeps.
 * (1) When a body is not JSON, the error says where, whatever else is wrong with it.
 */
#include "common/api/request.h"

#include <assert.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/array.h"
#include "common/base/memory.h"
#include "common/json/json_reader.h"
#include "common/json/base64.h"
#include "common/api/request_options.h"
#include "common/sql/lexer.h"

/* A parsed request with the memory that its pointers lead to. request.document points to the whole. */
struct parsed {
	struct query_request request;
	char *body;
	char *params_text;                         /* of a script */
	struct query_param *params;                /* of all statements, one after the other */
	unsigned given;                            /* for options_take() */
	char request_id[QUERY_REQUEST_ID_MAX + 1]; /* if it comes from the address */
};

struct parser {
	struct json_reader json;
	const struct query_request_limits *limits;
	struct query_error *error;
	struct query_request *request;
	struct parsed *parsed; /* which has the request */
	size_t statements_room, params_room;
	size_t param_count;
	bool has_params;
};

static enum query_code bad_type(struct parser *p, const char *key, const char *expected)
{
	return query_error_set(p->error, QUERY_BAD_REQUEST, "\"%s\" must be %s, not %s", key, expected,
			       json_type_name(p->json.value.type));
}

static enum query_code out_of_memory(struct parser *p)
{
	return query_error_set(p->error, QUERY_INTERNAL, "out of memory");
}

/* ---- parameters */

static enum query_code require(struct parser *p, bool holds, const char *message)
{
	return holds ? QUERY_OK : query_error_set(p->error, QUERY_BAD_REQUEST, "%s", message);
}

/* An object that stands for one value: {"$blob":"…"}, {"$real":"…"} or {"$int":"…"}. */
static enum query_code read_wrapped(struct parser *p, struct query_value *out)
{
	struct json_value text = {0};
	const char *key = "";

	if (json_reader_next(&p->json)) {
		key = p->json.key;
		text = p->json.value;
	}
	if (text.type != JSON_STRING || json_reader_next(&p->json))
		key = "";
	if (strcmp(key, "$blob") == 0) { /* is decoded in place, in our copy of the body */
		*out = (struct query_value){QUERY_BLOB, .data.bytes = text.text};
		return require(p, base64_decode((uint8_t *)text.text, &out->data.len, text.text, text.len),
			       "\"$blob\" is not valid base64");
	}
	if (strcmp(key, "$real") == 0) {
		*out = (struct query_value){QUERY_REAL, .real = strcmp(text.text, "-inf") == 0 ? -INFINITY : INFINITY};
		return require(p, out->real < 0 || strcmp(text.text, "inf") == 0,
			       "\"$real\" must be \"inf\" or \"-inf\"");
	}
	if (strcmp(key, "$int") == 0) {
		out->type = QUERY_INTEGER;
		if (json_parse_int(text.text, text.len, &out->integer))
			return QUERY_OK;
		return query_error_set(
		    p->error, QUERY_BAD_REQUEST,
		    "\"$int\" must be an integer of 64 bits as JSON writes it, in quotes: not \"%.40s\"", text.text);
	}
	return query_error_set(
	    p->error, QUERY_BAD_REQUEST,
	    "a parameter that is an object must be {\"$blob\": \"base64\"}, {\"$int\": \"1\"} or {\"$real\": \"inf\"}");
}

static enum query_code read_value(struct parser *p, struct query_value *out)
{
	const struct json_value *v = &p->json.value;

	switch (v->type) {
	case JSON_NONE: /* after an error: see (1) */
	case JSON_NULL:
		out->type = QUERY_NULL;
		return QUERY_OK;
	case JSON_BOOLEAN:
	case JSON_INTEGER:
		out->type = QUERY_INTEGER;
		out->integer = v->integer;
		return QUERY_OK;
	case JSON_REAL:
		out->type = QUERY_REAL;
		out->real = v->real;
		return QUERY_OK;
	case JSON_STRING:
		out->type = QUERY_TEXT;
		out->data.bytes = v->text;
		out->data.len = v->len;
		return QUERY_OK;
	case JSON_OBJECT:
		return read_wrapped(p, out);
	case JSON_ARRAY:
		break;
	}
	return query_error_set(p->error, QUERY_BAD_REQUEST, "a parameter must be one value, not an array");
}

/* Room for one more item of those that count says, zeroed. NULL: no memory. */
static void *next_item(void **items, size_t *max, size_t count, size_t size)
{
	if (!memory_charge((int64_t)size) || !array_reserve(items, max, count + 1, size))
		return NULL;
	return memset((char *)*items + count * size, 0, size);
}

static enum query_code read_params(struct parser *p, struct query_statement *s)
{
	bool named = p->json.value.type == JSON_OBJECT;
	struct query_param *param;
	enum query_code code = QUERY_OK;

	if (!named && p->json.value.type != JSON_ARRAY)
		return bad_type(p, "params", "an array or an object");
	while (code == QUERY_OK && json_reader_next(&p->json)) {
		param = next_item((void **)&p->parsed->params, &p->params_room, p->param_count, sizeof(*param));
		if (param == NULL)
			return out_of_memory(p);
		p->param_count++;
		s->param_count++;
		param->name = p->json.key;
		if (named && param->name[0] == '\0')
			return query_error_set(p->error, QUERY_BAD_REQUEST, "\"params\" has an empty name");
		code = read_value(p, &param->value);
	}
	if (code == QUERY_OK && named && s->param_count > QUERY_NAMED_PARAMS_MAX)
		return query_error_set(p->error, QUERY_BAD_REQUEST,
				       "\"params\" names %zu values, at most %d are allowed; use an array",
				       s->param_count, QUERY_NAMED_PARAMS_MAX);
	return code;
}

/* ---- statements */

static enum query_code set_sql(struct query_statement *s, const char *sql, size_t len,
			       const struct query_request_limits *limits, struct query_error *error)
{
	while (len > 0 && sql[len - 1] == '\0')
		len--; /* some C programs send the NUL that ends their string */
	if (limits->sql_length_max != 0 && len > limits->sql_length_max)
		return query_error_set(error, QUERY_TOO_LARGE, "\"sql\" has %zu bytes, at most %zu are allowed", len,
				       limits->sql_length_max);
	if (memchr(sql, '\0', len) != NULL)
		return query_error_set(error, QUERY_BAD_REQUEST, "\"sql\" contains a NUL character");
	if (sql_skip_blank(sql, sql + len) == sql + len)
		return query_error_set(error, QUERY_BAD_REQUEST, "\"sql\" holds no statement");
	s->sql = sql;
	s->sql_len = len;
	return QUERY_OK;
}

static enum query_code read_sql(struct parser *p, struct query_statement *s)
{
	if (p->json.value.type != JSON_STRING)
		return bad_type(p, "sql", "a string");
	return set_sql(s, p->json.value.text, p->json.value.len, p->limits, p->error);
}

static struct query_statement *next_statement(struct parser *p)
{
	struct query_request *r = p->request;
	struct query_statement *s =
	    next_item((void **)&r->statements, &p->statements_room, r->statement_count, sizeof(*s));

	if (s != NULL)
		r->statement_count++;
	return s;
}

static enum query_code read_statement(struct parser *p)
{
	struct query_statement *s = next_statement(p);
	enum query_code code = QUERY_OK;

	if (s == NULL)
		return out_of_memory(p);
	if (p->json.value.type != JSON_OBJECT)
		return bad_type(p, "statements", "an array of objects like {\"sql\": \"...\"}");
	while (code == QUERY_OK && json_reader_next(&p->json)) {
		if (strcmp(p->json.key, "sql") == 0)
			code = read_sql(p, s);
		else if (strcmp(p->json.key, "params") == 0)
			code = read_params(p, s);
		else
			code = query_error_set(p->error, QUERY_BAD_REQUEST, "unknown key \"%.100s\" in \"statements\"",
					       p->json.key);
	}
	return code == QUERY_OK ? require(p, s->sql != NULL, "\"sql\" is missing") : code;
}

/* The failing statement's place in the error, unless it is the only one. */
static void note_statement(struct parser *p, unsigned depth)
{
	size_t index = p->request->statement_count - 1;

	while (p->json.depth > depth && p->json.error.err == DB_OK)
		json_reader_next(&p->json);
	if (index > 0 || json_reader_next(&p->json))
		p->error->statement = (int)index;
}

static enum query_code refuse_count(size_t count, const struct query_request_limits *limits, struct query_error *error)
{
	return query_error_set(error, QUERY_TOO_LARGE, "\"statements\" has %zu entries, at most %zu are allowed", count,
			       limits->statements_max);
}

static enum query_code too_many_statements(struct parser *p)
{
	size_t count = p->request->statement_count;

	do {
		json_reader_skip(&p->json);
		count++;
	} while (json_reader_next(&p->json));
	return refuse_count(count, p->limits, p->error);
}

static enum query_code read_statements(struct parser *p)
{
	unsigned depth = p->json.depth;
	enum query_code code;

	if (p->json.value.type != JSON_ARRAY)
		return bad_type(p, "statements", "an array");
	p->request->from_statements = true;
	while (json_reader_next(&p->json)) {
		if (p->request->statement_count == p->limits->statements_max && p->limits->statements_max != 0)
			return too_many_statements(p);
		code = read_statement(p);
		if (code != QUERY_OK) {
			note_statement(p, depth);
			return code;
		}
	}
	return QUERY_OK;
}

enum query_code query_request_check(struct query_request *r, const struct query_request_limits *limits,
				    struct query_error *error)
{
	if (limits->statements_max != 0 && r->statement_count > limits->statements_max)
		return refuse_count(r->statement_count, limits, error);
	for (struct query_statement *s = r->statements; s < r->statements + r->statement_count; s++)
		if (set_sql(s, s->sql, s->sql_len, limits, error) != QUERY_OK)
			return error->code;
	return QUERY_OK;
}

/* ---- the body */

static enum query_code read_token(struct parser *p)
{
	const struct json_value *v = &p->json.value;

	if (v->type != JSON_STRING)
		return bad_type(p, "token", "a string");
	p->request->token = v->text;
	return require(p, strlen(v->text) == v->len, "\"token\" contains a NUL character");
}

static enum query_code read_interval(struct parser *p)
{
	if (p->json.value.type != JSON_INTEGER || p->json.value.integer < 0)
		return query_error_set(p->error, QUERY_BAD_REQUEST, "\"interval_ms\" must be an integer, zero or more");
	p->request->interval_ms = (uint64_t)p->json.value.integer;
	return QUERY_OK;
}

/* own: what "sql" and "params" say. */
static enum query_code read_member(struct parser *p, struct query_statement *own)
{
	const char *key = p->json.key;

	if (strcmp(key, "sql") == 0)
		return read_sql(p, own);
	if (strcmp(key, "params") == 0) {
		p->has_params = true;
		return read_params(p, own);
	}
	if (strcmp(key, "statements") == 0)
		return read_statements(p);
	if (strcmp(key, "token") == 0)
		return read_token(p);
	if (strcmp(key, "interval_ms") == 0)
		return read_interval(p);
	if (options_know(key))
		return options_take(p->request, &p->parsed->given, key, &p->json.value, p->error);
	return query_error_set(p->error, QUERY_BAD_REQUEST, "unknown key \"%.100s\"", key);
}

/* Checks which keys may stand together. */
static enum query_code check_members(struct parser *p, bool has_sql)
{
	bool has_statements = p->request->from_statements;

	if (!has_sql && !has_statements)
		return query_error_set(p->error, QUERY_BAD_REQUEST, "\"sql\" or \"statements\" is required");
	if (has_sql && has_statements)
		return query_error_set(p->error, QUERY_BAD_REQUEST, "give either \"sql\" or \"statements\", not both");
	if (p->has_params && has_statements)
		return query_error_set(p->error, QUERY_BAD_REQUEST,
				       "\"params\" goes with \"sql\"; give each of \"statements\" its own");
	if (has_statements && p->request->statement_count == 0)
		return query_error_set(p->error, QUERY_BAD_REQUEST, "\"statements\" is empty");
	return options_check(p->request, p->parsed->given, p->error);
}

static enum query_code read_body(struct parser *p)
{
	struct query_statement own = {0}, *s;
	enum query_code code = QUERY_OK;

	json_reader_next(&p->json);
	if (p->json.value.type != JSON_OBJECT)
		return query_error_set(p->error, QUERY_BAD_REQUEST, "the body must be a JSON object, not %s",
				       json_type_name(p->json.value.type));
	while (code == QUERY_OK && json_reader_next(&p->json))
		code = read_member(p, &own);
	if (code == QUERY_OK)
		code = check_members(p, own.sql != NULL);
	if (code != QUERY_OK || own.sql == NULL)
		return code;
	if ((s = next_statement(p)) == NULL)
		return out_of_memory(p);
	*s = own;
	return QUERY_OK;
}

/* (1): what is left of the body is read for it. Returns code when all of it is JSON. */
static enum query_code check_json(struct parser *p, enum query_code code)
{
	const struct json_error *why = &p->json.error;

	while (why->err == DB_OK && (json_reader_next(&p->json) || p->json.depth > 0))
		;
	if (why->err == DB_OK)
		return code;
	if (why->err == DB_NOMEM)
		return out_of_memory(p);
	return query_error_set(p->error, QUERY_BAD_REQUEST, "invalid JSON at line %u, column %u: %s", why->line,
			       why->column, why->text);
}

/* Deals the parameters out, which lie where their statements follow each other. */
static void place_params(struct parsed *parsed)
{
	const struct query_param *next = parsed->params;
	struct query_request *r = &parsed->request;
	size_t i;

	for (i = 0; next != NULL && i < r->statement_count; i++) {
		r->statements[i].params = next;
		next += r->statements[i].param_count;
	}
}

static struct parsed *new_request(void)
{
	struct parsed *parsed = malloc(sizeof(*parsed));

	if (parsed != NULL)
		*parsed = (struct parsed){.request = {QUERY_REQUEST_DEFAULTS, .document = parsed}};
	return parsed;
}

enum query_code query_request_parse(struct query_request **out, const void *body, size_t len,
				    const struct query_request_limits *limits, struct query_error *error)
{
	struct parser p;
	enum query_code code;

	*out = NULL;
	if (len == 0)
		return query_error_set(error, QUERY_BAD_REQUEST, "the body is empty; expected a JSON object");
	memset((char *)&p + sizeof(p.json), 0, sizeof(p) - sizeof(p.json));
	p.limits = limits;
	p.error = error;
	p.parsed = new_request();
	if (p.parsed == NULL)
		return out_of_memory(&p);
	p.request = &p.parsed->request;
	json_reader_init(&p.json, body, len);
	code = check_json(&p, read_body(&p));
	p.parsed->body = json_reader_take(&p.json);
	json_reader_fini(&p.json);
	if (code != QUERY_OK) {
		query_request_free(p.request);
		return code;
	}
	place_params(p.parsed);
	*out = p.request;
	return QUERY_OK;
}

enum query_code query_request_take_options(struct query_request *r, const struct query_option *options,
					   struct query_error *error)
{
	struct parsed *parsed = r->document;
	const char *id_of_body = r->request_id;
	const unsigned in_body = parsed->given;

	for (; options->name != NULL; options++)
		if (options_take_from_url(r, &parsed->given, in_body, options, error) != QUERY_OK)
			return error->code;
	if (r->request_id != id_of_body)
		r->request_id = strcpy(parsed->request_id, r->request_id);
	return options_check(r, parsed->given, error);
}

/* ---- a script as the body */

static enum query_code keep_script(struct parsed *parsed, const void *script, size_t len, struct query_error *error)
{
	struct query_request *r = &parsed->request;

	parsed->body = malloc(len + 1);
	r->statements = calloc(1, sizeof(*r->statements));
	if (parsed->body == NULL || r->statements == NULL)
		return query_error_set(error, QUERY_INTERNAL, "out of memory");
	memcpy(parsed->body, script, len);
	parsed->body[len] = '\0';
	r->statement_count = 1;
	return QUERY_OK;
}

enum query_code query_request_parse_script(struct query_request **out, const void *script, size_t len,
					   const struct query_option *options,
					   const struct query_request_limits *limits, struct query_error *error)
{
	struct parsed *parsed;
	struct query_request *r;
	enum query_code code;

	*out = NULL;
	if (len >= 2 && (memcmp(script, "\xFF\xFE", 2) == 0 || memcmp(script, "\xFE\xFF", 2) == 0))
		return query_error_set(error, QUERY_BAD_REQUEST, "the script is UTF-16; send it as UTF-8");
	parsed = new_request();
	if (parsed == NULL)
		return query_error_set(error, QUERY_INTERNAL, "out of memory");
	r = &parsed->request;
	code = query_request_take_options(r, options, error);
	if (code == QUERY_OK)
		code = keep_script(parsed, script, len, error);
	/* Bytes that are not UTF-8 are taken as SQLite takes them: a dump has the texts as they were. */
	if (code == QUERY_OK)
		code = set_sql(&r->statements[0], parsed->body, len, limits, error);
	if (code == QUERY_OK)
		*out = r;
	else
		query_request_free(r);
	return code;
}

enum query_code query_request_parse_params(struct query_request *r, const char *json, size_t len,
					   struct query_error *error)
{
	struct parser p = {.error = error, .request = r, .parsed = r->document};
	enum query_code code;

	assert(r->statement_count == 1 && p.parsed->params_text == NULL);
	json_reader_init(&p.json, json, len);
	json_reader_next(&p.json);
	code = check_json(&p, read_params(&p, &r->statements[0]));
	p.parsed->params_text = json_reader_take(&p.json);
	json_reader_fini(&p.json);
	place_params(p.parsed);
	return code;
}

void query_request_free(struct query_request *r)
{
	struct parsed *parsed = r == NULL ? NULL : r->document;

	if (r != NULL && r->replaced_sql != NULL) {
		for (size_t i = 0; i < r->statement_count; i++)
			free(r->replaced_sql[i]);
		free(r->replaced_sql);
	}
	if (parsed != NULL) {
		free(parsed->body);
		free(parsed->params_text);
		free(parsed->params);
		free(r->statements);
	}
	free(r);
}
