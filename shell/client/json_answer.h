/*
 * json_answer.h - reads an answer in JSON while it arrives: of POST /query, of a Hrana cursor, or an error.
 *
 * The framer enters only the containers on the way to the rows. Every other value, and each row, is given to
 * json_reader.h as a whole, so memory is that of one row. Pure; the bytes are hostile.
 */
#ifndef GRIZZLY_SHELL_CLIENT_JSON_ANSWER_H
#define GRIZZLY_SHELL_CLIENT_JSON_ANSWER_H

#include "common/json/framer.h"
#include "shell/base/result_sink.h"

#define JSON_ANSWER_BATON_MAX 512

/* Zero-initialise it and set sink. */
struct json_answer {
	const struct result_sink *sink; /* with all three functions */
	bool has_lines;                 /* It is a cursor's, with an object on each line. */
	struct json_framer framer;      /* framer.is_complete may be read */
	bool recognized;                /* the answer has a "status" or a "baton" */
	bool has_error_status;          /* its "status" is "error" */
	struct query_error error;       /* the first error in the answer; QUERY_OK: none */
	uint64_t lsn;
	char notice[2 * ERRMSG_TEXT_MAX];  /* the "message" or "warning" */
	char baton[JSON_ANSWER_BATON_MAX]; /* a cursor's; "": none has arrived */
	/* The rest is private. */
	struct buf items; /* names of the columns, or values of a row */
	size_t column_count;
	bool in_result;
	int64_t rows_affected;
	int step; /* of the current line, plus 1; 0: it names none */
};

/* False: the bytes are no such answer, memory is short, or the sink returned false. */
bool json_answer_feed(struct json_answer *a, const char *bytes, size_t len);
void json_answer_fini(struct json_answer *a);

#endif
