/* stored_sql.c - see stored_sql.h. */
#include "engine/hrana/stored_sql.h"

#include <stdlib.h>
#include <string.h>

struct stored_text {
	struct stored_text *next;
	int32_t id;
	struct statement_text text;
	size_t len;
	char sql[];
};

/* The link that leads to the text with that id; it is NULL when there is none. */
static struct stored_text **find(struct stored_sql *s, int32_t id)
{
	struct stored_text **link = &s->open;

	while (*link != NULL && (*link)->id != id)
		link = &(*link)->next;
	return link;
}

/* Returns why it was refused, or NULL. */
static const char *store(struct stored_sql *s, const struct pipeline_step *step)
{
	size_t len = step->statement.sql_len;
	struct stored_text *t;

	if (*find(s, step->sql_id) != NULL)
		return "this sql_id is in use";
	if (s->count == STORED_SQL_COUNT_MAX || s->bytes + len > STORED_SQL_BYTES_MAX)
		return "the stream stores too much SQL; close some with close_sql";
	t = malloc(sizeof(*t) + len + 1);
	if (t == NULL)
		return "out of memory";
	*t = (struct stored_text){.next = s->open, .id = step->sql_id, .text = step->text, .len = len};
	memcpy(t->sql, step->statement.sql, len + 1);
	s->open = t;
	s->count++;
	s->had_control |= sql_is_control(t->text.kind);
	s->bytes += len;
	return NULL;
}

static void close_text(struct stored_sql *s, int32_t id)
{
	struct stored_text **link = find(s, id), *t = *link;

	if (t == NULL)
		return;
	*link = t->next;
	t->next = s->closed;
	s->closed = t;
	s->count--;
	s->bytes -= t->len;
}

static void look_up(struct stored_sql *s, struct pipeline_step *step, size_t *used_bytes)
{
	const struct stored_text *t = *find(s, step->sql_id);

	step->refusal = t == NULL ? "no SQL is stored under this sql_id" : NULL;
	if (t != NULL && (*used_bytes += t->len) > STORED_SQL_USED_BYTES_MAX) {
		step->refusal = "the request refers to too much stored SQL; split it";
		t = NULL;
	}
	step->statement.sql = t == NULL ? "" : t->sql;
	step->statement.sql_len = t == NULL ? 0 : t->len;
	if (t != NULL)
		step->text = t->text;
}

void stored_sql_apply(struct stored_sql *s, struct pipeline *p)
{
	size_t i, used_bytes = 0;

	for (i = 0; i < p->step_count; i++) {
		struct pipeline_step *step = &p->steps[i];

		if (step->kind == STEP_STORE_SQL)
			step->refusal = store(s, step);
		else if (step->kind == STEP_CLOSE_SQL)
			close_text(s, step->sql_id);
		else if (step->has_sql_id)
			look_up(s, step, &used_bytes);
	}
}

void stored_sql_put_pipeline(struct buf *out, const struct stored_sql *s)
{
	buf_puts(out, "{\"requests\":[");
	for (const struct stored_text *t = s->open; t != NULL; t = t->next) {
		buf_printf(out, "%s{\"type\":\"store_sql\",\"sql_id\":%d,\"sql\":", t != s->open ? "," : "", t->id);
		json_put_string(out, t->sql, t->len);
		buf_puts(out, "}");
	}
	buf_puts(out, "]}");
}

static void free_list(struct stored_text **list)
{
	struct stored_text *t;

	while ((t = *list) != NULL) {
		*list = t->next;
		free(t);
	}
}

void stored_sql_free_closed(struct stored_sql *s)
{
	free_list(&s->closed);
}

void stored_sql_fini(struct stored_sql *s)
{
	free_list(&s->open);
	free_list(&s->closed);
}
