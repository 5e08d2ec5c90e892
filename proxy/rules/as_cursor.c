/* as_cursor.c - see as_cursor.h. */
#include "proxy/rules/as_cursor.h"

#include "engine/transaction/baton.h"

/* Returns an empty span if the object lacks the member. */
static struct span member_of(struct span object, const char *name)
{
	struct span members = span_inside(object), key, value;

	while (span_next(&members, &key) && span_next(&members, &value))
		if (span_is(span_inside(key), name))
			return value;
	return (struct span){object.p, object.p};
}

static bool is_object(struct span value)
{
	return span_len(value) > 0 && *value.p == '{';
}

static void put_member(struct buf *out, struct span object, const char *name)
{
	const struct span value = member_of(object, name);

	if (span_len(value) == 0)
		return;
	buf_printf(out, ",\"%s\":", name);
	span_put(out, value);
}

static void put_line(struct buf *out, const char *prefix, struct span value)
{
	buf_puts(out, prefix);
	span_put(out, value);
	buf_puts(out, "}\n");
}

static void put_result(struct buf *out, size_t step, struct span result)
{
	static const char *const last_members[] = {"affected_row_count", "replay", "warning", "last_insert_rowid"};
	struct span rows = span_inside(member_of(result, "rows")), row;

	buf_printf(out, "{\"type\":\"step_begin\",\"step\":%zu", step);
	put_line(out, ",\"cols\":", member_of(result, "cols"));
	while (span_next(&rows, &row))
		put_line(out, "{\"type\":\"row\",\"row\":", row);
	buf_puts(out, "{\"type\":\"step_end\"");
	for (size_t i = 0; i < sizeof(last_members) / sizeof(last_members[0]); i++)
		put_member(out, result, last_members[i]);
	buf_puts(out, "}\n");
}

static void put_steps(struct buf *out, struct span batch)
{
	struct span results = span_inside(member_of(batch, "step_results")), result;
	struct span errors = span_inside(member_of(batch, "step_errors")), error;

	for (size_t step = 0; span_next(&results, &result) && span_next(&errors, &error); step++) {
		if (is_object(result)) {
			put_result(out, step, result);
		} else if (is_object(error)) {
			buf_printf(out, "{\"type\":\"step_error\",\"step\":%zu", step);
			put_line(out, ",\"error\":", error);
		}
	}
	buf_puts(out, "{\"type\":\"replication_index\",\"replication_index\":null}\n");
}

/* A pipeline's baton is null if its stream has no state, but a cursor always has one. */
static void put_baton(struct buf *out, struct span baton)
{
	buf_puts(out, "{\"baton\":");
	if (span_is(baton, "null"))
		buf_puts(out, "\"" BATON_WITHOUT_STATE "\"");
	else
		span_put(out, baton);
	buf_puts(out, ",\"base_url\":null}\n");
}

void as_cursor_put(struct buf *out, struct span text)
{
	struct span response = text, results, first;

	span_next(&text, &response); /* without the line feed at its end */
	first = results = span_inside(member_of(response, "results"));
	span_next(&results, &first);
	put_baton(out, member_of(response, "baton"));
	if (is_object(member_of(first, "error")))
		put_line(out, "{\"type\":\"error\",\"error\":", member_of(first, "error"));
	else
		put_steps(out, member_of(member_of(first, "response"), "result"));
}
