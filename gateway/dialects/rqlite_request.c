/* rqlite_request.c - see rqlite_request.h. Unknown options are ignored, as rqlite ignores them. */
#include "gateway/dialects/rqlite_request.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdlib.h>
#include <strings.h>

#include "common/base/text.h"
#include "common/query/request.h"
#include "common/query/sql_tokens.h"

#define DURATION_MS_MAX 1e15
#define NAMES_MAX       100000 /* places of parameters that are looked at in one text */

/* The byte that two hexadecimal digits stand for; -1: they are none. */
static int hex_byte(const char *p)
{
	if (!isxdigit((unsigned char)p[0]) || !isxdigit((unsigned char)p[1]))
		return -1;
	return (int)strtol((const char[]){p[0], p[1], '\0'}, NULL, 16);
}

/* ---- options. libevent's parser refuses those without a value, which rqlite's clients send. */

/* Where the option's value begins; NULL: it is absent. */
static const char *find_option(const char *options, const char *name)
{
	size_t len = strlen(name);
	const char *p;

	for (p = options; p != NULL; p = strchr(p, '&')) {
		p += *p == '&';
		if (strcspn(p, "=&") == len && memcmp(p, name, len) == 0)
			return p + len + (p[len] == '=');
	}
	return NULL;
}

bool rqlite_has_option(const char *options, const char *name)
{
	return find_option(options, name) != NULL;
}

bool rqlite_get_option(const char *options, const char *name, struct buf *value)
{
	const char *p = find_option(options, name);

	value->len = 0;
	if (p == NULL || !buf_reserve(value, strlen(p) + 1))
		return false;
	while (*p != '\0' && *p != '&') {
		int escaped = *p == '%' ? hex_byte(p + 1) : -1;

		value->data[value->len++] = (uint8_t)(escaped >= 0 ? escaped : *p == '+' ? ' ' : *p);
		p += escaped >= 0 ? 3 : 1;
	}
	value->data[value->len] = '\0';
	return true;
}

/* Moves *text behind a unit of time, and returns its milliseconds; 0: there is none. */
static double take_unit(const char **text)
{
	static const struct {
		const char *name;
		double ms;
	} units[] = {{"ns", 1e-6}, {"us", 1e-3}, {"\xC2\xB5s", 1e-3}, {"ms", 1}, {"s", 1e3}, {"m", 6e4}, {"h", 36e5}};
	size_t i;

	for (i = 0; i < sizeof(units) / sizeof(units[0]); i++) {
		if (strncmp(*text, units[i].name, strlen(units[i].name)) == 0) {
			*text += strlen(units[i].name);
			return units[i].ms;
		}
	}
	return 0;
}

/* A duration as Go writes it: "500ms", "1m2.5s", "0". */
static bool parse_duration(const char *text, double *ms)
{
	for (*ms = 0; *text != '\0' && strcmp(text, "0") != 0;) {
		char *end;
		double count = strtod(text, &end), unit;

		if (!isdigit((unsigned char)*text))
			return false;
		text = end;
		unit = take_unit(&text);
		if (unit <= 0)
			return false;
		*ms += count * unit;
	}
	return *ms <= DURATION_MS_MAX;
}

/* The options of one request, while they are read. */
struct option_reader {
	const char *options;
	struct buf value;
	struct query_error *error;
};

static const char *read_option(struct option_reader *o, const char *name)
{
	return rqlite_get_option(o->options, name, &o->value) ? (const char *)o->value.data : "";
}

/* Appends the duration in an option as the member `key`, unless it is absent or zero. */
static enum query_code put_duration(struct buf *out, const char *key, struct option_reader *o, const char *name)
{
	double ms;

	if (!parse_duration(read_option(o, name), &ms))
		return query_error_set(o->error, QUERY_BAD_REQUEST, "%s must be a duration such as 500ms or 5s", name);
	if (ms > 0)
		buf_printf(out, ",\"%s\":%" PRIu64, key, ms < 1 ? 1 : (uint64_t)ms);
	return QUERY_OK;
}

static enum query_code put_level(struct buf *out, struct option_reader *o)
{
	const char *level = read_option(o, "level");

	if (strcasecmp(level, "none") == 0) {
		buf_puts(out, ",\"consistency\":\"stale\"");
		return put_duration(out, "max_lag_ms", o, "freshness");
	}
	if (level[0] != '\0' && strcasecmp(level, "auto") != 0)
		buf_puts(out, ",\"consistency\":\"linearizable\"");
	return QUERY_OK;
}

static enum query_code put_request_id(struct rqlite_request *r, struct option_reader *o)
{
	const char *id = read_option(o, "request_id");

	if (r->endpoint == RQLITE_QUERY || !rqlite_has_option(o->options, "request_id"))
		return QUERY_OK;
	if (!query_request_id_ok(id, o->value.len))
		return query_error_set(o->error, QUERY_BAD_REQUEST,
				       "request_id must have 1 to %d bytes of UTF-8 and no control characters",
				       QUERY_REQUEST_ID_MAX);
	if (r->entries.count > 1 && !r->transaction)
		return query_error_set(o->error, QUERY_BAD_REQUEST,
				       "a request_id for several statements needs the option transaction");
	buf_puts(&r->query_options, ",\"request_id\":");
	json_put_string(&r->query_options, id, o->value.len);
	return QUERY_OK;
}

static enum query_code read_options(struct rqlite_request *r, struct option_reader *o)
{
	const char *timeout = rqlite_has_option(o->options, "db_timeout") ? "db_timeout" : "timeout";

	r->transaction = rqlite_has_option(o->options, "transaction") || rqlite_has_option(o->options, "atomic");
	r->timings = rqlite_has_option(o->options, "timings");
	r->associative = rqlite_has_option(o->options, "associative");
	r->blob_array = rqlite_has_option(o->options, "blob_array");
	r->pretty = rqlite_has_option(o->options, "pretty");
	r->queue = r->endpoint == RQLITE_EXECUTE && rqlite_has_option(o->options, "queue");
	if (r->associative)
		buf_puts(&r->query_options, ",\"format\":\"objects\"");
	if (put_duration(&r->query_options, "timeout_ms", o, timeout) != QUERY_OK ||
	    put_level(&r->consistency, o) != QUERY_OK || put_request_id(r, o) != QUERY_OK)
		return o->error->code;
	if (o->value.failed || r->query_options.failed || r->consistency.failed)
		return query_error_set(o->error, QUERY_INTERNAL, "out of memory");
	return QUERY_OK;
}

/* ---- the body */

/* Whether a string is a blob as SQL writes it: x'00ff'. */
static bool read_hex_blob(struct buf *bytes, const struct json_value *v)
{
	size_t i;

	if (v->type != JSON_STRING || v->len < 3 || strncasecmp(v->text, "x'", 2) != 0)
		return false;
	for (i = 2; hex_byte(v->text + i) >= 0; i += 2)
		buf_put_u8(bytes, (uint8_t)hex_byte(v->text + i));
	return i == v->len - 1 && v->text[i] == '\'';
}

static bool read_array_blob(struct buf *bytes, struct json_reader *json)
{
	if (json->value.type != JSON_ARRAY)
		return false;
	while (json_reader_next(json)) {
		if (json->value.type != JSON_INTEGER || json->value.integer < 0 || json->value.integer > UINT8_MAX)
			json_reader_refuse(json, "a blob is an array of integers from 0 to 255");
		else
			buf_put_u8(bytes, (uint8_t)json->value.integer);
	}
	return true;
}

static void put_value(struct buf *out, struct json_reader *json)
{
	struct buf bytes = {0};

	if (read_hex_blob(&bytes, &json->value) || read_array_blob(&bytes, json))
		json_put_blob(out, bytes.data, bytes.len);
	else
		entries_put_scalar(out, json);
	out->failed = out->failed || bytes.failed;
	buf_fini(&bytes);
}

/* Of a parameter, without its sign. */
struct name {
	const char *text;
	size_t len;
};

static struct name name_of(const char *text, size_t len)
{
	size_t sign = len > 0 && strchr(":@$", text[0]) != NULL;

	return (struct name){text + sign, len - sign};
}

static int compare_names(const void *left, const void *right)
{
	const struct name *a = left, *b = right;

	if (a->len != b->len)
		return a->len < b->len ? -1 : 1;
	return memcmp(a->text, b->text, a->len);
}

/* Fills names with the parameters of the SQL, sorted, and returns their number. */
static size_t find_names(struct buf *names, const struct json_value *sql)
{
	struct sql_lexer lexer = {sql->text, sql->text + sql->len};
	struct query_error error;
	struct sql_token token;

	while (names->len < NAMES_MAX * sizeof(struct name) && sql_token_next(&lexer, &token, &error) == QUERY_OK &&
	       token.kind != SQL_TOKEN_END) {
		const struct name name = name_of(token.start, (size_t)(token.end - token.start));

		if (token.kind == SQL_TOKEN_VARIABLE)
			buf_put(names, &name, sizeof(name));
	}
	if (names->len > 0)
		qsort(names->data, names->len / sizeof(struct name), sizeof(struct name), compare_names);
	return names->len / sizeof(struct name);
}

/* Leaves out the values that the SQL does not use: rqlite ignores them, /query would refuse them. */
static void put_named_params(struct buf *out, struct json_reader *json, const struct json_value *sql)
{
	struct buf names = {0};
	size_t count = find_names(&names, sql);

	while (json_reader_next(json)) {
		const struct name name = name_of(json->key, json->key_len);

		if (count == 0 || bsearch(&name, names.data, count, sizeof(name), compare_names) == NULL) {
			json_reader_skip(json);
			continue;
		}
		buf_put_u8(out, out->len == 0 ? '{' : ',');
		json_put_string(out, json->key, json->key_len);
		buf_put_u8(out, ':');
		put_value(out, json);
	}
	buf_puts(out, out->len > 0 ? "}" : "");
	out->failed = out->failed || names.failed;
	buf_fini(&names);
}

/* The items behind the SQL text: one object, or any number of values. */
static void put_params(struct buf *out, struct json_reader *json, const struct json_value *sql)
{
	if (!json_reader_next(json))
		return;
	if (json->value.type == JSON_OBJECT) {
		put_named_params(out, json, sql);
		if (json_reader_next(json))
			json_reader_refuse(json, "nothing may follow the named parameters");
		return;
	}
	do {
		buf_put_u8(out, out->len == 0 ? '[' : ',');
		put_value(out, json);
	} while (json_reader_next(json));
	buf_put_u8(out, ']');
}

static void read_entry(struct entries *entries, struct json_reader *json)
{
	bool is_array = json->value.type == JSON_ARRAY;
	struct buf params = {0};
	struct json_value sql;

	if (is_array)
		json_reader_next(json);
	sql = json->value;
	if (sql.type != JSON_STRING) {
		json_reader_refuse(json, "a statement is a string, or an array that begins with a string");
		return;
	}
	if (is_array)
		put_params(&params, json, &sql);
	entries_add(entries, sql.text, sql.len, &params);
	buf_fini(&params);
}

static enum query_code read_json(struct entries *entries, const char *body, size_t len, struct query_error *error)
{
	struct json_reader json;
	enum query_code code;

	json_reader_init(&json, body, len);
	if (json_reader_next(&json) && json.value.type != JSON_ARRAY)
		json_reader_refuse(&json, "expected an array of statements");
	while (json_reader_next(&json))
		read_entry(entries, &json);
	code = entries_check(entries, &json.error, error);
	json_reader_fini(&json);
	return code;
}

static enum query_code read_sql(struct entries *entries, const char *sql, size_t len, struct query_error *error)
{
	const struct buf no_params = {0};
	size_t i, size;

	for (i = 0; i < len; i += size) {
		size = text_utf8_size(sql + i, len - i);
		if (size == 0)
			return query_error_set(error, QUERY_BAD_REQUEST, "the SQL is not UTF-8 at byte %zu", i + 1);
	}
	entries_add(entries, sql, len, &no_params);
	return entries_check(entries, NULL, error);
}

/* fetch() calls every string text/plain, JSON too. No SQL begins with a bracket. */
static bool is_sql_body(const struct rqlite_input *input)
{
	return input->is_plain_text && (input->body_len == 0 || input->body[0] != '[');
}

enum query_code rqlite_request_parse(struct rqlite_request *r, const struct rqlite_input *input,
				     struct query_error *error)
{
	struct option_reader o = {.options = input->options, .error = error};
	enum query_code code;

	*r = (struct rqlite_request){.endpoint = input->endpoint, .entries = {.statements_max = input->statements_max}};
	if (input->body == NULL) {
		const char *sql = read_option(&o, "q");

		code = read_sql(&r->entries, sql, o.value.len, error);
	} else if (is_sql_body(input)) {
		code = read_sql(&r->entries, input->body, input->body_len, error);
	} else {
		code = read_json(&r->entries, input->body, input->body_len, error);
	}
	if (code == QUERY_OK)
		code = read_options(r, &o);
	buf_fini(&o.value);
	return code;
}

void rqlite_request_fini(struct rqlite_request *r)
{
	entries_fini(&r->entries);
	buf_fini(&r->query_options);
	buf_fini(&r->consistency);
}
