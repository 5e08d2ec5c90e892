/*
 * grid.h - the output modes that align their values: box, line and markdown.
 *
 * Rows are measured and written in batches, so memory does not grow with the result. A batch that needs wider columns
 * begins a new box. Cells wrap between words; when even that does not fit the screen, each value gets a line of its own.
 */
#ifndef GRIZZLY_SHELL_OUTPUT_GRID_H
#define GRIZZLY_SHELL_OUTPUT_GRID_H

#include "shell/output/output.h"

struct grid;

/* Borrows style. NULL: out of memory. */
struct grid *grid_create(FILE *file, const struct output_style *style, const char *const *names, size_t count);
void grid_free(struct grid *g); /* NULL is fine */
/* False: see errno. */
bool grid_add_row(struct grid *g, const struct query_value *values);
bool grid_finish(struct grid *g);

#endif
