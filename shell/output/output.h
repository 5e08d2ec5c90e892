/*
 * output.h - writes results to a file in one of the output modes, while their rows arrive.
 */
#ifndef GRIZZLY_SHELL_OUTPUT_OUTPUT_H
#define GRIZZLY_SHELL_OUTPUT_OUTPUT_H

#include <sqlite3.h>
#include <stdio.h>

#include "engine/query/result_shape.h"
#include "shell/base/result_sink.h"
#include "shell/output/plan_tree.h"

enum output_mode {
	OUTPUT_LIST,
	OUTPUT_BOX,
	OUTPUT_LINE,
	OUTPUT_CSV,
	OUTPUT_TSV,
	OUTPUT_JSON,
	OUTPUT_JSONL,
	OUTPUT_MARKDOWN,
	OUTPUT_INSERT
};

/* Zero is a good value for each field. Strings are borrowed. */
struct output_style {
	enum output_mode mode;
	enum { HEADER_BY_MODE, HEADER_ON, HEADER_OFF } header; /* by mode: all but list have one */
	const char *null_text;     /* NULL: "NULL" in box, line and markdown, else nothing */
	const char *table;         /* of OUTPUT_INSERT; NULL: "table" */
	const struct buf *omitted; /* the columns that OUTPUT_INSERT leaves out, each ending with a NUL; may be NULL */
	size_t screen_width;       /* not 0: the file is a terminal, so cells wrap and control characters are escaped */
	bool colours;
	bool plans; /* box, line and list draw a result with the columns of EXPLAIN QUERY PLAN as a tree */
};

struct output {
	struct output_style style;
	FILE *file;
	uint64_t rows;         /* of the current or last result */
	bool is_tree;          /* that result is drawn as one */
	int64_t rows_affected; /* by the last statement */
	int failure;           /* errno of the first write or allocation that failed */
	/* The rest is private to shell/output. */
	struct buf text, scratch; /* not yet written; the same, escaped */
	char **names;             /* NULL: no result is open */
	size_t column_count;
	struct result_shape shape; /* of json and jsonl */
	struct grid *grid;
	struct plan_tree tree;
	sqlite3 *db;             /* of read_real */
	sqlite3_stmt *read_real; /* see sql_put_real(); NULL until INSERT statements need it */
};

bool output_mode_parse(const char *name, enum output_mode *mode);
extern const char *const output_mode_names[];

/* The sink takes any number of results, and returns false once o->failure is set. */
struct result_sink output_init(struct output *o, FILE *file, const struct output_style *style);
/* Flushes the file and leaves it open. Returns o->failure. */
int output_fini(struct output *o);

#endif
