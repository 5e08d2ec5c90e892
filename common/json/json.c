/*
 * json.c - see json.h. The only file that knows cJSON, whose documents these are: a struct json is a cJSON.
 *
 * cJSON makes a double of every number, takes texts that are no JSON, and says of a refused one only that it is. So
 * json_reader.c checks the text first, and each number is given to cJSON as a string that begins with a byte which
 * is in no UTF-8 text. In the document it becomes cJSON's raw text, which is the number as it was written.
 * (1) cJSON_Raw is a number, of a document that was parsed as of one that was built.
 * (2) A container whose type is cJSON_Invalid lacks something that was to be added; cJSON does not print it.
 */
#include "common/json/json.h"

#include <cjson/cJSON.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/text.h"
#include "common/json/indenter.h"

#define NUMBER_MARK '\xFF'

static cJSON *item(const struct json *v)
{
	return (cJSON *)v;
}

/* ---- parsing */

/* Appends the text with its numbers marked. r->error says whether it is JSON that a document can hold. */
static void mark_numbers(struct buf *out, struct json_reader *r, const char *text, size_t len)
{
	size_t copied = 0;

	while (json_reader_next(r) || (r->depth > 0 && r->error.err == DB_OK)) {
		if (r->value.type == JSON_STRING && strlen(r->value.text) != r->value.len)
			json_reader_refuse(r, "a string has a NUL");
		if (r->value.type != JSON_INTEGER && r->value.type != JSON_REAL)
			continue;
		buf_put(out, text + copied, r->from - copied);
		buf_printf(out, "\"%c%.*s\"", NUMBER_MARK, (int)(r->to - r->from), text + r->from);
		copied = r->to;
	}
	buf_put(out, text + copied, len - copied);
}

/* Makes numbers of the marked strings: (1). */
static void unmark_numbers(cJSON *v)
{
	for (; v != NULL; v = v->next) {
		if (cJSON_IsString(v) && v->valuestring[0] == NUMBER_MARK) {
			memmove(v->valuestring, v->valuestring + 1, strlen(v->valuestring));
			v->type = cJSON_Raw;
		}
		unmark_numbers(v->child);
	}
}

struct json *json_parse(const void *text, size_t len, struct json_error *error)
{
	struct json_reader reader;
	struct buf marked = {0};
	cJSON *root = NULL;

	json_reader_init(&reader, text, len);
	mark_numbers(&marked, &reader, text, len);
	if (reader.error.err == DB_OK) {
		root = marked.failed ? NULL : cJSON_ParseWithLength((const char *)marked.data, marked.len);
		if (root == NULL) /* of what is JSON, cJSON refuses nothing but for lack of memory */
			reader.error = (struct json_error){.err = DB_NOMEM, .text = "out of memory"};
	}
	unmark_numbers(root);
	if (error != NULL)
		*error = reader.error;
	json_reader_fini(&reader);
	buf_fini(&marked);
	return (struct json *)root;
}

enum db_err json_load(struct json **out, const char *path, struct errmsg *em)
{
	struct json_error why;
	struct buf text = {0};
	enum db_err err = DB_OK;
	FILE *f = fopen(path, "re");

	*out = NULL;
	if (f == NULL)
		return errmsg_errno(em, errno, "cannot read \"%s\"", path);
	if (buf_reserve(&text, JSON_FILE_BYTES_MAX + 1))
		text.len = fread(text.data, 1, JSON_FILE_BYTES_MAX + 1, f);
	if (text.failed)
		err = errmsg_set(em, DB_NOMEM, "no memory to read \"%s\"", path);
	else if (ferror(f))
		err = errmsg_errno(em, errno, "cannot read \"%s\"", path);
	else if (text.len > JSON_FILE_BYTES_MAX)
		err = errmsg_set(em, DB_INVALID, "\"%s\" is larger than %zu bytes", path, JSON_FILE_BYTES_MAX);
	else if ((*out = json_parse(text.data, text.len, &why)) == NULL)
		err = errmsg_set(em, why.err, "\"%s\", line %u, column %u: %s", path, why.line, why.column, why.text);
	fclose(f);
	buf_fini(&text);
	return err;
}

void json_free(struct json *v)
{
	cJSON_Delete(item(v));
}

/* ---- reading */

enum json_type json_type_of(const struct json *v)
{
	switch (v == NULL ? cJSON_Invalid : item(v)->type & 0xff) {
	case cJSON_NULL:
		return JSON_NULL;
	case cJSON_False:
	case cJSON_True:
		return JSON_BOOLEAN;
	case cJSON_Raw:
		return strpbrk(item(v)->valuestring, ".eE") == NULL ? JSON_INTEGER : JSON_REAL;
	case cJSON_String:
		return JSON_STRING;
	case cJSON_Array:
		return JSON_ARRAY;
	case cJSON_Object:
		return JSON_OBJECT;
	default:
		return JSON_NONE;
	}
}

const char *json_as_string(const struct json *v)
{
	return cJSON_GetStringValue(item(v));
}

int64_t json_as_int(const struct json *v)
{
	return json_type_of(v) == JSON_INTEGER ? strtoll(item(v)->valuestring, NULL, 10) : 0;
}

struct json *json_get(const struct json *object, const char *key)
{
	return (struct json *)cJSON_GetObjectItemCaseSensitive(item(object), key);
}

const char *json_get_string(const struct json *object, const char *key)
{
	return json_as_string(json_get(object, key));
}

const char *json_get_string_or(const struct json *object, const char *key, const char *otherwise)
{
	const char *text = json_get_string(object, key);

	return text != NULL ? text : otherwise;
}

bool json_string_is(const struct json *object, const char *key, const char *value)
{
	const char *text = json_get_string(object, key);

	return text != NULL && value != NULL && strcmp(text, value) == 0;
}

int64_t json_get_int(const struct json *object, const char *key)
{
	return json_as_int(json_get(object, key));
}

bool json_get_bool(const struct json *object, const char *key)
{
	return cJSON_IsTrue(item(json_get(object, key)));
}

size_t json_count(const struct json *container)
{
	return (size_t)cJSON_GetArraySize(item(container));
}

struct json *json_first(const struct json *container)
{
	return container == NULL ? NULL : (struct json *)item(container)->child;
}

struct json *json_next(const struct json *v)
{
	return (struct json *)item(v)->next;
}

const char *json_key(const struct json *v)
{
	return item(v)->string;
}

/* ---- building */

struct json *json_new_object(void)
{
	return (struct json *)cJSON_CreateObject();
}

struct json *json_new_array(void)
{
	return (struct json *)cJSON_CreateArray();
}

struct json *json_copy(const struct json *v)
{
	return (struct json *)cJSON_Duplicate(item(v), true);
}

struct json *json_add(struct json *container, const char *key, struct json *v)
{
	cJSON *to = item(container);

	if (to != NULL && v != NULL &&
	    (key == NULL ? cJSON_AddItemToArray(to, item(v)) : cJSON_AddItemToObject(to, key, item(v))))
		return v;
	json_free(v);
	if (to != NULL)
		to->type = cJSON_Invalid; /* (2) */
	return NULL;
}

/* The text with a question mark for each byte that is not UTF-8. */
static cJSON *clean_string(const char *text)
{
	const size_t len = strlen(text);
	cJSON *v = cJSON_CreateString(text);

	for (size_t at = 0; v != NULL && (at += text_utf8_valid_len(text + at, len - at)) < len; at++)
		v->valuestring[at] = '?';
	return v;
}

void json_add_string(struct json *container, const char *key, const char *text)
{
	json_add(container, key, (struct json *)(text == NULL ? cJSON_CreateNull() : clean_string(text)));
}

void json_add_int(struct json *container, const char *key, int64_t v)
{
	char digits[24];

	snprintf(digits, sizeof(digits), "%" PRId64, v);
	json_add(container, key, (struct json *)cJSON_CreateRaw(digits)); /* (1) */
}

void json_add_bool(struct json *container, const char *key, bool v)
{
	json_add(container, key, (struct json *)cJSON_CreateBool(v));
}

void json_add_null(struct json *container, const char *key)
{
	json_add(container, key, (struct json *)cJSON_CreateNull());
}

/* ---- writing */

void json_write(struct buf *out, const struct json *v)
{
	char *text = cJSON_PrintUnformatted(item(v));

	if (text == NULL)
		out->failed = true;
	else
		buf_puts(out, text);
	cJSON_free(text);
}

/* One line for each value. cJSON's own formatted text has tabs, also behind colons. */
void json_write_indented(struct buf *out, const struct json *v)
{
	char *text = cJSON_PrintUnformatted(item(v));

	if (text == NULL)
		out->failed = true;
	else
		indenter_put(&(struct indenter){.width = 2}, out, (struct span){text, text + strlen(text)});
	cJSON_free(text);
}

char *json_to_text(struct json *v)
{
	char *text = cJSON_PrintUnformatted(item(v));

	json_free(v);
	return text;
}

bool json_print(const struct json *v)
{
	struct buf text = {0};
	bool ok;

	json_write_indented(&text, v);
	buf_puts(&text, "\n");
	ok = !text.failed;
	if (ok)
		fwrite(text.data, 1, text.len, stdout);
	buf_fini(&text);
	return ok;
}
