/*
 * json_frames.h - finds the rows of a JSON file without holding the file: the elements of an array, objects one after
 * the other (JSON Lines), or the elements of the one array in an object.
 *
 * Checks what stands between the rows. Of a row it finds only the end; json_records.c parses it.
 */
#ifndef GRIZZLY_SHELL_IMPORT_READ_JSON_FRAMES_H
#define GRIZZLY_SHELL_IMPORT_READ_JSON_FRAMES_H

#include "shell/import/read/notes.h"
#include "shell/import/read/text_stream.h"

enum json_layout { LAYOUT_LINES, LAYOUT_ARRAY, LAYOUT_WRAPPED };

struct json_frames {
	struct text_stream *stream; /* borrowed */
	enum json_layout layout;
	size_t member;       /* LAYOUT_WRAPPED: which member of the object has the rows, from 0 */
	uint64_t array_line; /* where the array began */
	bool is_first;       /* no row has been read */
};

enum db_err json_frames_open(struct json_frames *f, struct text_stream *s, bool is_lines, struct notes *notes,
			     struct errmsg *em);
enum db_err json_frames_rewind(struct json_frames *f, struct errmsg *em);
/* Puts the stream at the next row and returns the row's end, to which the caller advances the stream. NULL at the end,
 * and after an error: em->err tells which. */
const char *json_frames_next(struct json_frames *f, struct errmsg *em);

/* Behind the value that begins at p, judged by quotes and brackets alone; NULL: it does not end before end. */
const char *json_value_end(const char *p, const char *end);

static inline bool json_is_space(char c)
{
	return c == ' ' || c == '\n' || c == '\r' || c == '\t';
}

#endif
