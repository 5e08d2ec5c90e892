/* resume.c - see resume.h. */
#include "shell/client/resume.h"

#include <xxhash.h>

static void add(struct resume *r, unsigned kind, const void *bytes, size_t len)
{
	r->current.checksum = XXH3_64bits_withSeed(bytes, len, r->current.checksum + kind);
}

static bool is_unwanted(const struct resume *r)
{
	return r->is_unwanted != NULL && r->is_unwanted();
}

/* Counts a call. True: the receiver is to get it. */
static bool is_new(struct resume *r)
{
	r->abandoned |= is_unwanted(r);
	if (++r->current.calls > r->delivered.calls) {
		r->delivered = r->current;
		return !r->abandoned;
	}
	r->differs = r->current.calls == r->delivered.calls && r->current.checksum != r->delivered.checksum;
	return false;
}

static bool goes_on(const struct resume *r)
{
	return !r->differs && (!r->abandoned || r->read_to_end || is_unwanted(r));
}

static bool on_columns(void *arg, const char *const *names, size_t count)
{
	struct resume *r = arg;

	for (size_t i = 0; i < count; i++)
		add(r, 'C', names[i], strlen(names[i]));
	if (is_new(r) && r->receiver.columns != NULL)
		r->abandoned = !r->receiver.columns(r->receiver.arg, names, count);
	return goes_on(r);
}

static bool on_row(void *arg, const struct query_value *values, size_t count)
{
	struct resume *r = arg;

	for (const struct query_value *v = values; v < values + count; v++) {
		if (v->type == QUERY_TEXT || v->type == QUERY_BLOB)
			add(r, v->type, v->data.bytes, v->data.len);
		else /* a real has the same bytes of the union */
			add(r, v->type, &v->integer, v->type == QUERY_NULL ? 0 : sizeof(v->integer));
	}
	if (is_new(r) && r->receiver.row != NULL)
		r->abandoned = !r->receiver.row(r->receiver.arg, values, count);
	return goes_on(r);
}

static bool on_end(void *arg, int64_t rows_affected)
{
	struct resume *r = arg;

	add(r, 'E', &rows_affected, sizeof(rows_affected));
	if (is_new(r) && r->receiver.end != NULL)
		r->abandoned = !r->receiver.end(r->receiver.arg, rows_affected);
	return goes_on(r);
}

struct result_sink resume_begin(struct resume *r)
{
	r->current = (struct resume_mark){0};
	return (struct result_sink){on_columns, on_row, on_end, r};
}
