/* line.c - see line.h. */
#include "sink/line.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/array.h"

/* Replaces {"$blob":"AP8="} by "AP8=", and {"$real":"inf"} by "Infinity", which is how Debezium writes them. */
static void unwrap(struct json_reader *r, const char *text, struct line_field *f)
{
	bool is_string = json_reader_next(r) && r->value.type == JSON_STRING;

	if (is_string && strcmp(r->key, "$blob") == 0) {
		f->json = text + r->from;
		f->json_len = r->to - r->from;
	} else if (is_string && strcmp(r->key, "$real") == 0) {
		f->json = r->value.text[0] == '-' ? "\"-Infinity\"" : "\"Infinity\"";
		f->json_len = strlen(f->json);
	}
	if (f->json == NULL || json_reader_next(r))
		json_reader_refuse(r, "the object is neither a $blob nor a $real");
}

/* Adds the reader's current value. False: memory is short. */
static bool add_field(struct line_fields *fields, struct json_reader *r, const char *text)
{
	struct line_field f = {.name = r->key, .text = r->value.type == JSON_STRING ? r->value.text : NULL};

	if (r->value.type == JSON_OBJECT) {
		unwrap(r, text, &f);
	} else if (r->value.type == JSON_ARRAY) {
		json_reader_refuse(r, "an array is not expected here");
	} else {
		f.json = text + r->from;
		f.json_len = r->to - r->from;
	}
	if (!ARRAY_RESERVE(fields->items, fields->capacity, fields->count + 1))
		return false;
	fields->items[fields->count++] = f;
	return true;
}

static bool read_member(struct line *l, struct json_reader *r, const char *text)
{
	struct line_fields *list = NULL;

	if (r->value.type == JSON_ARRAY && strcmp(r->key, "key") == 0)
		list = &l->key;
	else if (r->value.type == JSON_OBJECT && strcmp(r->key, "old") == 0)
		list = &l->old_row;
	else if (r->value.type == JSON_OBJECT && strcmp(r->key, "new") == 0)
		list = &l->new_row;
	if (list == NULL)
		return add_field(&l->members, r, text);
	while (json_reader_next(r))
		if (!add_field(list, r, text))
			return false;
	return true;
}

enum db_err line_read_last(struct line *l, const struct buf *batch, size_t *len, struct errmsg *em)
{
	const char *start = (const char *)batch->data, *text;
	struct json_reader r;
	bool has_memory = true;

	assert(*len > 0 && *len <= batch->len);
	text = memrchr(start, '\n', *len - 1);
	text = text != NULL ? text + 1 : start;
	json_reader_init(&r, text, (size_t)(start + *len - text));
	*len = (size_t)(text - start);
	l->members.count = l->key.count = l->old_row.count = l->new_row.count = 0;
	if (json_reader_next(&r) && r.value.type != JSON_OBJECT)
		json_reader_refuse(&r, "an object is expected");
	while (has_memory && json_reader_next(&r))
		has_memory = read_member(l, &r, text);
	free(l->strings);
	l->strings = json_reader_take(&r);
	json_reader_fini(&r);
	if (!has_memory)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	return r.error.err == DB_OK ? DB_OK : errmsg_set(em, r.error.err, "cannot read an event: %s", r.error.text);
}

void line_fini(struct line *l)
{
	free(l->members.items);
	free(l->key.items);
	free(l->old_row.items);
	free(l->new_row.items);
	free(l->strings);
}

const struct line_field *line_find(const struct line_fields *fields, const char *name)
{
	for (size_t i = 0; i < fields->count; i++)
		if (strcmp(fields->items[i].name, name) == 0)
			return &fields->items[i];
	return NULL;
}

const char *line_text(const struct line *l, const char *name)
{
	const struct line_field *f = line_find(&l->members, name);

	return f != NULL ? f->text : NULL;
}

enum db_err line_last_id(char id[LINE_ID_MAX], const struct buf *batch, struct errmsg *em)
{
	struct line l = {0};
	const char *found = NULL;
	enum db_err err = DB_OK;
	size_t len = batch->len;

	while (len > 0 && found == NULL && (err = line_read_last(&l, batch, &len, em)) == DB_OK)
		found = line_text(&l, "id");
	snprintf(id, LINE_ID_MAX, "%s", found != NULL ? found : "");
	line_fini(&l);
	return err;
}
