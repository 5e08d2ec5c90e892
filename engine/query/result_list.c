/* result_list.c - see result_list.h. */
#include "engine/query/result_list.h"

#include <assert.h>
#include <string.h>

#include "common/api/typed_value.h"

#define HEAD_NUMBERS   7
#define HEAD_BYTES_MAX (HEAD_NUMBERS * TYPED_NUMBER_BYTES_MAX)

enum { RESULT_EVERYWHERE = 1, RESULT_WRITES = 2, RESULT_INSERTS_ZERO = 8 };

void result_list_begin(struct buf *list, const struct query_request *request)
{
	buf_put_u8(list, (request->format == QUERY_OBJECTS ? LIST_OBJECTS : 0) |
			     (request->integer_texts ? LIST_INTEGER_TEXTS : 0) |
			     (request->from_statements ? LIST_STATEMENTS : 0) |
			     (request->reports_counters ? LIST_COUNTERS : 0));
}

/* Writes all but the rows, and returns the length. */
static size_t store_head(uint8_t head[HEAD_BYTES_MAX], const struct step_result *r)
{
	const unsigned flags = (r->is_everywhere ? RESULT_EVERYWHERE : 0) | (r->writes ? RESULT_WRITES : 0) |
			       (r->inserts_zero ? RESULT_INSERTS_ZERO : 0);
	const uint64_t numbers[HEAD_NUMBERS] = {
	    r->index,   r->piece, flags, (uint64_t)r->changes, (uint64_t)r->last_rowid, (uint64_t)r->total_changes,
	    r->rows_len};
	uint8_t *end = head;

	for (size_t i = 0; i < HEAD_NUMBERS; i++)
		end = typed_number_store(end, numbers[i]);
	return (size_t)(end - head);
}

void result_list_add(struct buf *list, const struct step_result *r)
{
	uint8_t head[HEAD_BYTES_MAX];
	const size_t head_len = store_head(head, r);

	buf_put(list, head, head_len);
	buf_put(list, r->rows, r->rows_len);
}

void result_list_add_in_place(struct buf *list, const struct step_result *r)
{
	uint8_t head[HEAD_BYTES_MAX], *rows;
	const size_t head_len = store_head(head, r);

	if (!buf_reserve(list, head_len))
		return;
	assert(r->rows_len <= list->len);
	rows = list->data + list->len - r->rows_len;
	memmove(rows + head_len, rows, r->rows_len);
	memcpy(rows, head, head_len);
	list->len += head_len;
}

void result_list_read(struct rd *in, struct step_result *r)
{
	uint64_t flags;

	*r = (struct step_result){.index = (unsigned)typed_number_read(in)};
	r->piece = (unsigned)typed_number_read(in);
	flags = typed_number_read(in);
	r->is_everywhere = flags & RESULT_EVERYWHERE;
	r->writes = flags & RESULT_WRITES;
	r->inserts_zero = flags & RESULT_INSERTS_ZERO;
	r->changes = (int64_t)typed_number_read(in);
	r->last_rowid = (int64_t)typed_number_read(in);
	r->total_changes = (int64_t)typed_number_read(in);
	r->rows_len = (size_t)typed_number_read(in);
	r->rows = r->rows_len > 0 ? rd_bytes(in, r->rows_len) : NULL;
}
