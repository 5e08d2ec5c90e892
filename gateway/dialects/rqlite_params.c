/* rqlite_params.c - see rqlite_params.h. /query gets an array, in the order in which SQLite numbers parameters. */
#include "gateway/dialects/rqlite_params.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "common/api/answer.h"
#include "common/base/hex.h"
#include "common/sql/lexer.h"

#define SIGNS      ":@$"
#define NAMES_MAX  100000 /* places of named parameters that are looked at in one text */
#define COPIES_MAX 16     /* a named value is copied for each statement that uses it */

/* A named parameter of the text. */
struct name {
	char sign;
	const char *text;
	size_t len;
	size_t value;     /* its offset in `named`, plus 1; 0: it has none */
	size_t statement; /* the last one that has used it */
};

/* ---- values */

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

static void read_value(struct buf *out, struct json_reader *json)
{
	const struct json_value *v = &json->value;
	struct buf bytes = {0};

	if (read_hex_blob(&bytes, v) || read_array_blob(&bytes, json))
		json_put_blob(out, bytes.data, bytes.len);
	else if (v->type == JSON_OBJECT)
		json_reader_refuse(json, "a parameter must be a number, a string, a boolean, null or a blob");
	else if (v->type != JSON_REAL)
		buf_put(out, json->text + json->from, json->to - json->from);
	else if (isinf(v->real))
		json_reader_refuse(json, "the number is too large for a REAL");
	else
		json_put_real(out, v->real); /* its text may be an integer beyond 64 bits */
	buf_put_u8(out, '\0');
	out->failed = out->failed || bytes.failed;
	buf_fini(&bytes);
}

/* ---- names */

static int compare_names(const void *left, const void *right)
{
	const struct name *a = left, *b = right;

	if (a->len != b->len)
		return a->len < b->len ? -1 : 1;
	return a->sign != b->sign ? a->sign - b->sign : memcmp(a->text, b->text, a->len);
}

/* False: the text has no further one. */
static bool next_variable(struct sql_lexer *lexer, struct name *name)
{
	struct sql_token t;

	if (!sql_next_parameter(lexer, &t))
		return false;
	*name = (struct name){.sign = *t.start, .text = t.start + 1, .len = (size_t)(t.end - t.start) - 1};
	return true;
}

static void collect_names(struct buf *names, const struct json_value *sql)
{
	struct sql_lexer lexer = {sql->text, sql->text + sql->len};
	struct name name;

	if (strpbrk(sql->text, SIGNS "#") == NULL)
		return;
	while (names->len < NAMES_MAX * sizeof(name) && next_variable(&lexer, &name))
		if (name.sign != '?')
			buf_put(names, &name, sizeof(name));
	if (names->len > 0)
		qsort(names->data, names->len / sizeof(name), sizeof(name), compare_names);
}

/* Of several equal entries it is always the same one. NULL: the text has no such parameter. */
static struct name *find_name(const struct rqlite_params *p, const struct name *wanted)
{
	size_t count = p->names.len / sizeof(*wanted);

	return count > 0 ? bsearch(wanted, p->names.data, count, sizeof(*wanted), compare_names) : NULL;
}

/* A key without a sign stands for the name with any sign. */
static void read_named_value(struct rqlite_params *p)
{
	const char *key = p->json->key, *sign;
	bool has_sign = strspn(key, SIGNS) > 0, is_used = false;

	for (sign = SIGNS; *sign != '\0'; sign++) {
		struct name *name = find_name(
		    p, &(struct name){.sign = *sign, .text = key + has_sign, .len = p->json->key_len - has_sign});

		if (name != NULL && (!has_sign || key[0] == *sign)) {
			name->value = p->named.len + 1;
			is_used = true;
		}
	}
	if (is_used)
		read_value(&p->named, p->json);
	else
		json_reader_skip(p->json);
}

void rqlite_params_read(struct rqlite_params *p, struct json_reader *json, const struct json_value *sql)
{
	*p = (struct rqlite_params){.json = json};
	collect_names(&p->names, sql);
	while (json_reader_next(json)) {
		if (json->value.type != JSON_OBJECT)
			read_value(&p->unnamed, json);
		else
			while (json_reader_next(json))
				read_named_value(p);
	}
	p->bytes_left = COPIES_MAX * (p->named.len + sql->len);
}

void rqlite_params_fini(struct rqlite_params *p)
{
	buf_fini(&p->unnamed);
	buf_fini(&p->named);
	buf_fini(&p->names);
}

/* ---- dealing */

/* The value for a parameter; NULL: none is left, which /query will report. name NULL: the parameter has none. */
static const char *take_value(struct rqlite_params *p, const struct name *name)
{
	const char *value;

	if (name != NULL && name->value != 0) {
		value = (const char *)p->named.data + name->value - 1;
		if (p->json->error.err != DB_OK || strlen(value) > p->bytes_left) {
			json_reader_refuse(p->json, "too many statements of one text use the same long named value");
			return NULL;
		}
		p->bytes_left -= strlen(value);
		return value;
	}
	if (p->next == p->unnamed.len)
		return NULL;
	value = (const char *)p->unnamed.data + p->next;
	p->next += strlen(value) + 1;
	return value;
}

void rqlite_params_put(struct rqlite_params *p, struct buf *out, const char *sql, const char *end)
{
	struct sql_lexer lexer = {sql, end};
	size_t count = 0, start = out->len;
	struct name variable;

	p->statement++;
	out->failed = out->failed || p->unnamed.failed || p->named.failed || p->names.failed;
	while (!out->failed && next_variable(&lexer, &variable)) {
		struct name *name = find_name(p, &variable);
		size_t number =
		    variable.sign == '?' && variable.len > 0 ? strtoull(variable.text, NULL, 10) : count + 1;
		const char *value;

		if (name != NULL && name->statement == p->statement)
			continue;
		if (name != NULL)
			name->statement = p->statement;
		for (; count < number && (value = take_value(p, name)) != NULL; count++) {
			buf_puts(out, count == 0 ? ",\"params\":[" : ",");
			buf_puts(out, value);
		}
	}
	buf_puts(out, out->len > start ? "]" : "");
}
