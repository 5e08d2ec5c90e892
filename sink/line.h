/* line.h - parses the JSON lines of a batch. Values keep their text, so numbers stay exact. Pure. */
#ifndef GRIZZLY_SINK_LINE_H
#define GRIZZLY_SINK_LINE_H

#include "common/base/buf.h"
#include "common/json/json_reader.h"

#define LINE_ID_MAX 40 /* including the NUL */

struct line_field {
	const char *name; /* NULL in an array */
	const char *text; /* the decoded string; NULL for other types */
	const char *json; /* the value as JSON, of json_len bytes; a blob or an infinite number is a string */
	size_t json_len;
};

struct line_fields {
	struct line_field *items;
	size_t count, capacity;
};

/* Zero-initialise it. It points into the batch, and is valid until the next call of line_read_last(). */
struct line {
	struct line_fields members; /* all but the following three */
	struct line_fields key, old_row, new_row;
	void *strings;
};

/* Parses the last line in the first *len bytes of batch, and shortens *len by it. DB_INVALID, DB_NOMEM. */
enum db_err line_read_last(struct line *l, const struct buf *batch, size_t *len, struct errmsg *em);
void line_fini(struct line *l);

const struct line_field *line_find(const struct line_fields *fields, const char *name); /* NULL: there is none */
const char *line_text(const struct line *l, const char *name); /* NULL: no member of that name is a string */

/* Finds the id of the last line that has one. It is empty in the middle of a snapshot. DB_INVALID, DB_NOMEM. */
enum db_err line_last_id(char id[LINE_ID_MAX], const struct buf *batch, struct errmsg *em);

#endif
