/*
 * pipeline.c - see pipeline.h. The body is read once, value by value.
 *
 * A fault makes the JSON reader fail, after which it yields nothing: the functions here read straight down, and
 * pipeline_parse() looks at the error once.
 */
#include "engine/hrana/pipeline.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "common/api/request_options.h"
#include "common/json/json_reader.h"
#include "common/json/base64.h"

/* Clients store and close SQL beside the statements that query.statements_max counts. */
#define STEPS_PER_STATEMENT 4
#define STEPS_SPARE         8
#define STEPS_OF_A_BATCH    7 /* of a client's batch with one statement, up to its close */

enum condition_kind { IF_OK, IF_ERROR, IF_NOT, IF_ALL, IF_ANY, IF_AUTOCOMMIT };

/* Its operands follow it in the array. */
struct condition {
	enum condition_kind kind;
	uint32_t step; /* within the batch */
	uint32_t size; /* entries of the array: itself and all operands */
};

struct parser {
	struct json_reader json;
	struct pipeline *pipeline;
	const struct query_request_limits *limits;
	enum query_code code; /* of the reader's error */
	size_t statement_count;
};

static const char *const request_names[] = {"execute",   "batch",          "sequence", "describe", "store_sql",
					    "close_sql", "get_autocommit", "close",    NULL};

const char *step_kind_name(enum pipeline_step_kind kind)
{
	return request_names[kind];
}

/* ---- reading */

static void refuse_as(struct parser *p, enum query_code code, const char *why)
{
	if (p->json.error.err != DB_OK)
		return;
	p->code = code;
	json_reader_refuse(&p->json, why);
}

static void refuse(struct parser *p, const char *why)
{
	refuse_as(p, QUERY_BAD_REQUEST, why);
}

static bool expect(struct parser *p, enum json_type type)
{
	char why[128];

	if (p->json.value.type == type)
		return true;
	snprintf(why, sizeof(why), "expected %s, not %s", json_type_name(type), json_type_name(p->json.value.type));
	refuse(p, why);
	return false;
}

/* The object's next member that is not null. */
static bool next_member(struct parser *p)
{
	while (json_reader_next(&p->json))
		if (p->json.value.type != JSON_NULL)
			return true;
	return false;
}

static inline bool is_key(const struct parser *p, const char *key)
{
	return p->json.key_len == strlen(key) && memcmp(p->json.key, key, strlen(key)) == 0;
}

/* The index of the current string in names, which end with NULL; -1: it is none of them. */
static int read_choice(struct parser *p, const char *const *names)
{
	int i;

	if (!expect(p, JSON_STRING))
		return -1;
	for (i = 0; names[i] != NULL; i++)
		if (names[i][0] == p->json.value.text[0] && strcmp(names[i], p->json.value.text) == 0)
			return i;
	return -1;
}

static int32_t read_int32(struct parser *p)
{
	if (!expect(p, JSON_INTEGER))
		return 0;
	if (p->json.value.integer < INT32_MIN || p->json.value.integer > INT32_MAX)
		refuse(p, "expected an integer of 32 bits");
	return (int32_t)p->json.value.integer;
}

static inline bool append(struct parser *p, struct buf *array, const void *item, size_t size)
{
	buf_put(array, item, size);
	if (array->failed)
		refuse_as(p, QUERY_INTERNAL, "out of memory");
	return !array->failed;
}

/* ---- values */

static bool convert(struct query_value *out, const struct json_value *v)
{
	switch (out->type) {
	case QUERY_INTEGER:
		out->integer = v->integer;
		return v->type == JSON_INTEGER ||
		       (v->type == JSON_STRING && json_parse_int(v->text, v->len, &out->integer));
	case QUERY_REAL:
		out->real = v->type == JSON_INTEGER ? (double)v->integer : v->real;
		return v->type == JSON_INTEGER || v->type == JSON_REAL;
	case QUERY_TEXT:
		out->data.bytes = v->text;
		out->data.len = v->len;
		return v->type == JSON_STRING;
	case QUERY_BLOB: /* decoded in its own place, in our copy of the body */
		out->data.bytes = v->text;
		return v->type == JSON_STRING &&
		       base64_decode_any_padding((uint8_t *)v->text, &out->data.len, v->text, v->len);
	case QUERY_NULL:
		break;
	}
	return true;
}

static void read_value(struct parser *p, struct query_value *out)
{
	static const char *const types[] = {"null", "integer", "float", "text", "blob", NULL};
	struct json_value content = {0};
	int type = -1;

	expect(p, JSON_OBJECT);
	while (next_member(p)) {
		if (is_key(p, "type"))
			type = read_choice(p, types);
		else if (is_key(p, "value") || is_key(p, "base64"))
			content = p->json.value;
		json_reader_skip(&p->json);
	}
	out->type = type < 0 ? QUERY_NULL : (enum query_value_type)type;
	if (type < 0)
		refuse(p, "a value needs a \"type\": null, integer, float, text or blob");
	else if (!convert(out, &content))
		refuse(p, "a value does not fit its \"type\"");
}

static void read_named_value(struct parser *p, struct query_param *param)
{
	expect(p, JSON_OBJECT);
	while (next_member(p)) {
		if (is_key(p, "name"))
			param->name = expect(p, JSON_STRING) ? p->json.value.text : NULL;
		else if (is_key(p, "value"))
			read_value(p, &param->value);
		else
			json_reader_skip(&p->json);
	}
	if (param->name == NULL || param->name[0] == '\0')
		refuse(p, "each of \"named_args\" needs a \"name\"");
}

static void read_arguments(struct parser *p, struct pipeline_step *step, bool named)
{
	size_t before = step->statement.param_count;

	expect(p, JSON_ARRAY);
	while (json_reader_next(&p->json)) {
		struct query_param param = {0};

		if (named)
			read_named_value(p, &param);
		else
			read_value(p, &param.value);
		append(p, &p->pipeline->params, &param, sizeof(param));
		step->statement.param_count++;
	}
	if (before > 0 && step->statement.param_count > before)
		refuse(p, "give either \"args\" or \"named_args\", not both");
	if (named && step->statement.param_count - before > QUERY_NAMED_PARAMS_MAX)
		refuse(p, "too many \"named_args\"; use \"args\"");
}

/* ---- steps */

static void read_sql(struct parser *p, struct pipeline_step *step)
{
	const struct json_value *v = &p->json.value;

	if (!expect(p, JSON_STRING))
		return;
	if (p->limits->sql_length_max != 0 && v->len > p->limits->sql_length_max) {
		refuse_as(p, QUERY_TOO_LARGE, "\"sql\" is longer than query.sql_length_max");
	} else if (memchr(v->text, '\0', v->len) != NULL) {
		refuse(p, "\"sql\" contains a NUL character");
	} else {
		step->statement.sql = v->text;
		step->statement.sql_len = v->len;
		step->text = statement_text_read(v->text, v->len);
	}
}

/* A member that a request and a statement may both have, or an unknown one. */
static void read_common_member(struct parser *p, struct pipeline_step *step)
{
	if (is_key(p, "sql")) {
		read_sql(p, step);
	} else if (is_key(p, "sql_id")) {
		step->sql_id = read_int32(p);
		step->has_sql_id = true;
	} else if (is_key(p, "as_of")) {
		refuse(p, OPTIONS_NO_AS_OF);
	} else {
		json_reader_skip(&p->json);
	}
}

static void read_replay(struct parser *p, struct pipeline_step *step)
{
	if (p->json.value.type == JSON_STRING)
		step->replay_value = p->json.value.text;
	step->wants_replay_value =
	    step->replay_value != NULL || (expect(p, JSON_BOOLEAN) && p->json.value.integer != 0);
	p->pipeline->wants_replay_values |= step->wants_replay_value;
}

static void read_statement(struct parser *p, struct pipeline_step *step)
{
	expect(p, JSON_OBJECT);
	p->statement_count++;
	step->stmt.from = (uint32_t)p->json.from;
	while (json_reader_next(&p->json)) {
		step->has_replay_member |= is_key(p, "replay");
		if (p->json.value.type == JSON_NULL)
			continue;
		if (is_key(p, "args"))
			read_arguments(p, step, false);
		else if (is_key(p, "named_args"))
			read_arguments(p, step, true);
		else if (is_key(p, "want_rows"))
			step->omits_rows = expect(p, JSON_BOOLEAN) && p->json.value.integer == 0;
		else if (is_key(p, "replay"))
			read_replay(p, step);
		else if (is_key(p, "lock") && p->json.value.type == JSON_STRING)
			step->wants_advisory_lock = strcmp(p->json.value.text, "advisory") == 0;
		else
			read_common_member(p, step);
	}
	step->stmt.to = (uint32_t)json_reader_offset(&p->json);
}

static void add_step(struct parser *p, const struct pipeline_step *step)
{
	size_t most = p->limits->statements_max;
	bool has_sql = step->statement.sql != NULL;

	if ((step_executes(step) || step->kind == STEP_DESCRIBE) && has_sql == step->has_sql_id)
		refuse(p, "give either \"sql\" or \"sql_id\"");
	if (step->kind == STEP_STORE_SQL && !(has_sql && step->has_sql_id))
		refuse(p, "store_sql needs \"sql\" and \"sql_id\"");
	if (step->kind == STEP_CLOSE_SQL && !step->has_sql_id)
		refuse(p, "close_sql needs \"sql_id\"");
	if (most != 0 &&
	    (p->statement_count > most || p->pipeline->step_count > most * STEPS_PER_STATEMENT + STEPS_SPARE))
		refuse_as(p, QUERY_TOO_LARGE, "more statements than query.statements_max");
	if (append(p, &p->pipeline->step_array, step, sizeof(*step)))
		p->pipeline->step_count++;
}

static void read_condition(struct parser *p, unsigned depth)
{
	static const char *const kinds[] = {"ok", "error", "not", "and", "or", "is_autocommit", NULL};
	struct buf *array = &p->pipeline->conditions;
	struct condition c = {0};
	size_t at = array->len;
	int kind = -1;

	if (depth == PIPELINE_CONDITION_DEPTH_MAX)
		refuse(p, "conditions are nested too deeply");
	if (!expect(p, JSON_OBJECT) || !append(p, array, &c, sizeof(c)))
		return;
	while (next_member(p)) {
		if (is_key(p, "type"))
			kind = read_choice(p, kinds);
		else if (is_key(p, "step"))
			c.step = (uint32_t)read_int32(p);
		else if (is_key(p, "cond"))
			read_condition(p, depth + 1);
		else if (is_key(p, "conds") && expect(p, JSON_ARRAY))
			while (json_reader_next(&p->json))
				read_condition(p, depth + 1);
		else
			json_reader_skip(&p->json);
	}
	c.size = (uint32_t)((array->len - at) / sizeof(c));
	if (kind < 0 || (kind == IF_NOT && c.size == 1)) {
		refuse(p, "a condition needs a \"type\": ok, error, not (with \"cond\"), and, or, is_autocommit");
		return;
	}
	c.kind = (enum condition_kind)kind;
	memcpy(array->data + at, &c, sizeof(c));
}

static void read_batch_step(struct parser *p, size_t batch)
{
	struct pipeline_step step = {.kind = STEP_OF_BATCH, .batch = batch};

	expect(p, JSON_OBJECT);
	while (next_member(p)) {
		if (is_key(p, "stmt")) {
			read_statement(p, &step);
		} else if (is_key(p, "condition")) {
			step.condition = p->pipeline->conditions.len / sizeof(struct condition) + 1;
			read_condition(p, 0);
		} else {
			json_reader_skip(&p->json);
		}
	}
	add_step(p, &step);
}

static void read_batch(struct parser *p)
{
	size_t batch = p->pipeline->step_count;

	expect(p, JSON_OBJECT);
	buf_grow(&p->pipeline->step_array,
		 STEPS_OF_A_BATCH * sizeof(struct pipeline_step)); /* a failure shows in append() */
	add_step(p, &(struct pipeline_step){.kind = STEP_BATCH});
	while (next_member(p)) {
		if (is_key(p, "steps") && expect(p, JSON_ARRAY))
			while (json_reader_next(&p->json))
				read_batch_step(p, batch);
		else
			json_reader_skip(&p->json);
	}
	add_step(p, &(struct pipeline_step){.kind = STEP_BATCH_END, .batch = batch});
}

static void read_request(struct parser *p)
{
	struct pipeline_step step = {0};
	bool has_batch = false, has_statement = false;
	int kind = -1;

	expect(p, JSON_OBJECT);
	while (next_member(p)) {
		if (is_key(p, "type")) {
			kind = read_choice(p, request_names);
		} else if (is_key(p, "stmt")) {
			read_statement(p, &step);
			has_statement = true;
		} else if (is_key(p, "batch")) {
			read_batch(p);
			has_batch = true;
		} else {
			read_common_member(p, &step);
		}
	}
	if (kind < 0) {
		refuse(p, "the \"type\" of a request is missing or unknown");
	} else if (has_batch != (kind == STEP_BATCH) || has_statement != (kind == STEP_EXECUTE)) {
		refuse(p, "execute needs \"stmt\" and batch needs \"batch\"; no other request has them");
	} else if (!has_batch) {
		step.kind = (enum pipeline_step_kind)kind;
		add_step(p, &step);
	}
}

static void read_v1_body(struct parser *p)
{
	bool is_batch = p->pipeline->form == FORM_V1_BATCH;
	struct pipeline_step step = {.kind = STEP_EXECUTE};

	while (next_member(p)) {
		if (!is_key(p, is_batch ? "batch" : "stmt")) {
			json_reader_skip(&p->json);
		} else if (is_batch) {
			read_batch(p);
		} else {
			read_statement(p, &step);
			add_step(p, &step);
		}
	}
	if (p->pipeline->step_count == 0)
		refuse(p, is_batch ? "\"batch\" is missing" : "\"stmt\" is missing");
	add_step(p, &(struct pipeline_step){.kind = STEP_CLOSE});
}

static void read_lease(struct parser *p)
{
	const int32_t ms = read_int32(p);

	if (ms <= 0)
		refuse(p, "\"lease_ms\" must be positive");
	p->pipeline->lease_ms = (uint32_t)ms;
}

static void read_heartbeats(struct parser *p)
{
	struct pipeline *pipeline = p->pipeline;

	expect(p, JSON_ARRAY);
	while (json_reader_next(&p->json) && expect(p, JSON_STRING))
		if (append(p, &pipeline->heartbeat_array, &p->json.value.text, sizeof(*pipeline->heartbeats)))
			pipeline->heartbeat_count++;
	pipeline->heartbeats = (const void *)pipeline->heartbeat_array.data;
}

static void read_work(struct parser *p)
{
	p->pipeline->work.from = (uint32_t)p->json.from;
	if (pipeline_is_cursor(p->pipeline))
		read_batch(p);
	else if (expect(p, JSON_ARRAY))
		while (json_reader_next(&p->json))
			read_request(p);
	p->pipeline->work.to = (uint32_t)json_reader_offset(&p->json);
}

static void read_body(struct parser *p)
{
	bool is_cursor = pipeline_is_cursor(p->pipeline);

	while (next_member(p)) {
		if (is_key(p, "baton"))
			p->pipeline->baton =
			    expect(p, JSON_STRING) && p->json.value.len > 0 ? p->json.value.text : NULL;
		else if (is_cursor ? is_key(p, "batch") : is_key(p, "requests"))
			read_work(p);
		else if (is_key(p, "is_replay"))
			p->pipeline->is_replay = expect(p, JSON_BOOLEAN) && p->json.value.integer != 0;
		else if (is_cursor && is_key(p, "plain_rows"))
			p->pipeline->wants_plain_rows = expect(p, JSON_BOOLEAN) && p->json.value.integer != 0;
		else if (is_key(p, "lease_ms"))
			read_lease(p);
		else if (is_key(p, "heartbeats"))
			read_heartbeats(p);
		else if (is_key(p, "as_of"))
			refuse(p, OPTIONS_NO_AS_OF);
		else
			json_reader_skip(&p->json);
	}
}

/* The arguments lie in the order of their steps. */
static void place_params(struct pipeline *p)
{
	const struct query_param *next = (const void *)p->params.data;
	size_t i;

	for (i = 0; next != NULL && i < p->step_count; i++) {
		p->steps[i].statement.params = next;
		next += p->steps[i].statement.param_count;
	}
}

enum query_code pipeline_parse(struct pipeline *p, const void *body, size_t len, enum pipeline_form form,
			       const struct query_request_limits *limits, struct query_error *error)
{
	struct parser parser; /* not zeroed: the reader is large */
	const struct json_error *why = &parser.json.error;

	*p = (struct pipeline){.form = form};
	parser.pipeline = p;
	parser.limits = limits;
	parser.code = QUERY_BAD_REQUEST;
	parser.statement_count = 0;
	json_reader_init(&parser.json, body, len);
	parser.json.takes_any_number = parser.json.replaces_surrogates = true;
	json_reader_next(&parser.json);
	expect(&parser, JSON_OBJECT);
	if (pipeline_is_v1(p))
		read_v1_body(&parser);
	else
		read_body(&parser);
	json_reader_next(&parser.json); /* fails if anything follows */
	p->body = json_reader_take(&parser.json);
	p->steps = (void *)p->step_array.data;
	json_reader_fini(&parser.json);
	if (why->err == DB_NOMEM)
		return query_error_set(error, QUERY_INTERNAL, "out of memory");
	if (why->err != DB_OK)
		return query_error_set(error, parser.code, "at line %u, column %u of the body: %s", why->line,
				       why->column, why->text);
	place_params(p);
	return QUERY_OK;
}

void pipeline_fini(struct pipeline *p)
{
	size_t i;

	for (i = 0; i < p->step_count; i++) {
		free(p->steps[i].error_message);
		free(p->steps[i].denial);
		free(p->steps[i].replaced_sql);
	}
	free(p->body);
	buf_fini(&p->step_array);
	buf_fini(&p->params);
	buf_fini(&p->conditions);
	buf_fini(&p->heartbeat_array);
}

bool pipeline_step_deny(struct pipeline_step *step, const char *message, size_t offset)
{
	free(step->denial);
	step->refusal = step->denial = strdup(message);
	step->denied_offset = offset;
	return step->denial != NULL;
}

/* ---- questions */

/* earlier: the steps of the batch before the one that is asked about, and how many they are. */
static bool holds(const struct condition *c, const struct pipeline_step *earlier, size_t count, bool is_autocommit)
{
	const struct condition *operand;

	switch (c->kind) {
	case IF_OK:
		return c->step < count && earlier[c->step].outcome == STEP_OK;
	case IF_ERROR:
		return c->step < count && earlier[c->step].outcome == STEP_FAILED;
	case IF_NOT:
		return !holds(c + 1, earlier, count, is_autocommit);
	case IF_AUTOCOMMIT:
		return is_autocommit;
	case IF_ALL:
	case IF_ANY:
		break;
	}
	for (operand = c + 1; operand < c + c->size; operand += operand->size)
		if (holds(operand, earlier, count, is_autocommit) == (c->kind == IF_ANY))
			return c->kind == IF_ANY;
	return c->kind == IF_ALL;
}

bool pipeline_step_is_due(const struct pipeline *p, size_t index, bool is_autocommit)
{
	const struct condition *conditions = (const void *)p->conditions.data;
	const struct pipeline_step *step = &p->steps[index];

	return step->condition == 0 || holds(&conditions[step->condition - 1], &p->steps[step->batch + 1],
					     index - step->batch - 1, is_autocommit);
}

bool pipeline_step_asks_autocommit(const struct pipeline *p, size_t index)
{
	const struct condition *conditions = (const void *)p->conditions.data;
	size_t first = p->steps[index].condition;

	for (size_t i = 0; first != 0 && i < conditions[first - 1].size; i++)
		if (conditions[first - 1 + i].kind == IF_AUTOCOMMIT)
			return true;
	return p->steps[index].kind == STEP_GET_AUTOCOMMIT;
}

/* Whether the condition certainly has this value in autocommit mode. */
static bool is_certain(const struct condition *c, bool value)
{
	const bool needs_one = (c->kind == IF_ANY) == value;

	if (c->kind == IF_AUTOCOMMIT)
		return value;
	if (c->kind == IF_NOT)
		return is_certain(c + 1, !value);
	if (c->kind != IF_ALL && c->kind != IF_ANY)
		return false;
	for (const struct condition *operand = c + 1; operand < c + c->size; operand += operand->size)
		if (is_certain(operand, value) == needs_one)
			return needs_one;
	return !needs_one;
}

bool pipeline_step_needs_transaction(const struct pipeline *p, size_t index)
{
	const struct condition *conditions = (const void *)p->conditions.data;

	return p->steps[index].condition != 0 && is_certain(&conditions[p->steps[index].condition - 1], false);
}

bool pipeline_step_is_fallback(const struct pipeline *p, size_t index)
{
	const struct condition *conditions = (const void *)p->conditions.data, *c;
	const struct pipeline_step *step = &p->steps[index];

	if (step->condition == 0)
		return false;
	c = &conditions[step->condition - 1];
	return c[0].kind == IF_NOT && c[1].kind == IF_OK && step->batch + 1 + c[1].step == index - 1;
}

bool pipeline_tracks_autocommit(const struct pipeline *p)
{
	if (pipeline_is_cursor(p))
		return p->step_count > 2 && pipeline_step_asks_autocommit(p, p->step_count - 2);
	return p->form == FORM_V3_PIPELINE && p->step_count > 0 &&
	       p->steps[p->step_count - 1].kind == STEP_GET_AUTOCOMMIT;
}

/* ---- the fingerprint, which idempotency records store */

static void add_to_hash(uint8_t hash[QUERY_FINGERPRINT_SIZE], uint64_t a, uint64_t b)
{
	uint8_t block[QUERY_FINGERPRINT_SIZE + 16];
	XXH128_hash_t sum;

	memcpy(block, hash, QUERY_FINGERPRINT_SIZE);
	store_u64le(block + QUERY_FINGERPRINT_SIZE, a);
	store_u64le(block + QUERY_FINGERPRINT_SIZE + 8, b);
	sum = XXH3_128bits(block, sizeof(block));
	store_u64le(hash, sum.low64);
	store_u64le(hash + 8, sum.high64);
}

void pipeline_fingerprint(const struct pipeline *p, uint8_t out[QUERY_FINGERPRINT_SIZE])
{
	const struct condition *conditions = (const struct condition *)p->conditions.data;

	memset(out, 0, QUERY_FINGERPRINT_SIZE);
	add_to_hash(out, p->form, p->step_count);
	for (size_t i = 0; i < p->step_count; i++) {
		const struct pipeline_step *step = &p->steps[i];

		add_to_hash(out, (uint64_t)step->kind << 32 | (uint32_t)step->sql_id,
			    2 * step->condition + step->omits_rows);
		if (step->statement.sql != NULL)
			add_to_hash(out, XXH3_64bits(step->statement.sql, step->statement.sql_len), 0);
		add_to_hash(out, step->statement.param_count, query_values_hash(&step->statement));
	}
	for (size_t i = 0; i < p->conditions.len / sizeof(*conditions); i++)
		add_to_hash(out, (uint64_t)conditions[i].kind << 32 | conditions[i].step, conditions[i].size);
}

enum query_code pipeline_step_failure(const struct pipeline_step *step)
{
	static const struct {
		const char *name;
		enum query_code code;
	} codes[] = {
	    {"SQLITE_BUSY", QUERY_CONFLICT},
	    {"SQLITE_CONSTRAINT", QUERY_CONSTRAINT},
	    {"SQLITE_AUTH", QUERY_FORBIDDEN},
	    {"SQLITE_TOOBIG", QUERY_TOO_LARGE},
	    {"SQLITE_MISUSE", QUERY_BAD_REQUEST},
	    {"ARGS_INVALID", QUERY_BAD_REQUEST},
	    {"STREAM_NOT_FOUND", QUERY_STREAM_EXPIRED},
	};

	for (size_t i = 0; i < sizeof(codes) / sizeof(codes[0]); i++)
		if (strcmp(step->error_code, codes[i].name) == 0)
			return codes[i].code;
	for (unsigned code = QUERY_OK + 1; code < QUERY_CODE_COUNT; code++)
		if (strcmp(step->error_code, query_code_name(code)) == 0)
			return code;
	return QUERY_SQL_ERROR;
}

enum query_code pipeline_failure(const struct pipeline *p)
{
	enum query_code code = QUERY_OK;

	for (size_t i = 0; i < p->step_count; i++)
		if (p->steps[i].outcome == STEP_FAILED)
			code = query_code_graver(code, pipeline_step_failure(&p->steps[i]));
	return code;
}
