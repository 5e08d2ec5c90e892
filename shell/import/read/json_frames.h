/*
 * json_frames.h - finds the rows of a JSON file without holding the file. The rows are the file's values themselves
 * (JSON Lines), or they stand in the array or object at the same path in each of these values.
 *
 * Checks what stands between the rows. Of a row it finds only the end; json_records.c parses it.
 */
#ifndef GRIZZLY_SHELL_IMPORT_READ_JSON_FRAMES_H
#define GRIZZLY_SHELL_IMPORT_READ_JSON_FRAMES_H

#include "common/json/framer.h"
#include "shell/import/read/records.h"

#define JSON_PATH_SIZE  1024
#define JSON_LEVELS_MAX 16 /* of the arrays and objects around the rows */

struct json_frames {
	struct text_stream *stream; /* borrowed */
	char path[JSON_PATH_SIZE];  /* ".data.0.rows"; "": the file's values themselves */
	struct buf key;             /* of the current member, with a NUL behind it */
	/* The rest is private. */
	struct notes *notes;         /* NULL: the keys that are left out need no note, or have had it */
	struct tally left_out, lost; /* the members beside the rows that describe them; those with other data */
	bool is_lines, is_path_given;
	char closing[JSON_LEVELS_MAX]; /* the brackets that are open */
	size_t depth;
	uint64_t began;          /* the line of the current outermost value */
	bool is_first;           /* no row of the current array or object has been read */
	unsigned long names_crc; /* of the last array "columns" */
};

/* The caller frees f->key, also after an error. */
enum db_err json_frames_open(struct json_frames *f, struct text_stream *s, const struct read_options *options,
			     struct notes *notes, struct errmsg *em);
enum db_err json_frames_rewind(struct json_frames *f, struct errmsg *em);
/* Puts the stream at the next row, an object or an array, and returns the row's end, to which the caller advances the
 * stream. NULL at the end, and after an error: em->err tells which. */
const char *json_frames_next(struct json_frames *f, struct errmsg *em);
/* The same for an array of names beside the rows, "columns"; NULL: there is none. A rewind must follow. */
const char *json_frames_names(struct json_frames *f, struct errmsg *em);

/* Whether the current row is a member of an object, and so has f->key. */
static inline bool json_frames_is_keyed(const struct json_frames *f)
{
	return f->depth > 0 && f->closing[f->depth - 1] == '}';
}

#endif
