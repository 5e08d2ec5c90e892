/* grid.c - see grid.h. */
#include "shell/output/grid.h"

#include <stdlib.h>
#include <sys/param.h>

#include "shell/base/screen_text.h"
#include "shell/output/value_text.h"

#define BATCH_ROWS        1000
#define BATCH_BYTES       ((size_t)1 << 20)
#define WRAPPED_WIDTH_MIN 10  /* text wrapped narrower than this cannot be read */
#define PADDED_WIDTH_MAX  500 /* in a file: one huge value must not pad all rows to its width */

#define BOLD  "\033[1m"
#define FAINT "\033[2m"
#define RESET "\033[0m"

struct cell {
	size_t from, to; /* in grid.texts */
	enum query_value_type type;
};

struct column {
	size_t widest, widest_word; /* of all cells so far */
	size_t width;               /* as drawn */
	size_t at;                  /* in grid.texts: the rest of the cell that is being drawn */
};

struct grid {
	FILE *file;
	const struct output_style *style;
	enum output_mode mode;     /* a box may turn into OUTPUT_LINE */
	struct buf texts, cells;   /* the header as row 0, then the batch */
	struct buf plain, escaped; /* one value on its way into texts */
	size_t rows;               /* in the batch */
	size_t name_width;         /* of the widest name */
	bool begun;                /* something was written */
	size_t count;
	struct column columns[];
};

static const struct cell *row_at(const struct grid *g, size_t row)
{
	return (const struct cell *)g->cells.data + row * g->count;
}

static const char *text_at(const struct grid *g, size_t at)
{
	return (const char *)g->texts.data + at;
}

static bool is_number(enum query_value_type type)
{
	return type == QUERY_INTEGER || type == QUERY_REAL;
}

/* ---- measuring */

/* Of a link or an image in Markdown. Brackets alone stay as they are, because JSON has many. */
static bool begins_link_target(const struct buf *text, size_t at)
{
	return at > 0 && text->data[at - 1] == ']' && text->data[at] == '(';
}

static void put_cell_text(struct grid *g, const struct buf *text)
{
	for (size_t i = 0; i < text->len; i++) {
		uint8_t c = text->data[i];

		if (g->mode == OUTPUT_MARKDOWN && (c == '|' || c == '\\' || c == '<' || begins_link_target(text, i)))
			buf_put_u8(&g->texts, '\\');
		if (g->mode == OUTPUT_MARKDOWN && (c == '\n' || c == '\r'))
			buf_puts(&g->texts, c == '\n' ? "<br>" : "&#13;");
		else if (c == '\t' && g->style->screen_width > 0)
			buf_puts(&g->texts, "\\x09");
		else
			buf_put_u8(&g->texts, c);
	}
}

/* The columns for a value behind "name = "; SIZE_MAX: it is not wrapped. */
static size_t room_in_record(const struct grid *g)
{
	size_t indent = g->name_width + strlen(" = ");

	return g->style->screen_width >= indent + 2 * WRAPPED_WIDTH_MIN ? g->style->screen_width - indent : SIZE_MAX;
}

static bool add_cell(struct grid *g, struct column *column, const struct query_value *v)
{
	struct cell cell = {.from = g->texts.len, .type = v->type};
	size_t width;

	buf_clear(&g->plain);
	buf_clear(&g->escaped);
	value_put_plain(&g->plain, v, g->style->null_text != NULL ? g->style->null_text : "NULL");
	if (g->style->screen_width > 0)
		screen_put_escaped(&g->escaped, (const char *)g->plain.data, g->plain.len);
	put_cell_text(g, g->style->screen_width > 0 ? &g->escaped : &g->plain);
	cell.to = g->texts.len;
	buf_put(&g->cells, &cell, sizeof(cell));
	if (g->plain.failed || g->escaped.failed || g->cells.failed || !buf_reserve(&g->texts, 1))
		return false;
	width = screen_width(text_at(g, cell.from), cell.to - cell.from);
	column->widest = MAX(column->widest, width);
	if (g->style->screen_width > 0 && !is_number(v->type)) /* a word that a record would break may break here */
		width = screen_word_width(text_at(g, cell.from), cell.to - cell.from, room_in_record(g));
	if (g->style->screen_width > 0)
		column->widest_word = MAX(column->widest_word, width);
	return true;
}

static size_t capped_width(const struct column *column, size_t cap)
{
	return MAX(MIN(column->widest, cap), column->widest_word);
}

/* The largest width of text columns at which the box fits the screen; 0: it does not fit. */
static size_t find_cap(const struct grid *g)
{
	if (g->style->screen_width == 0 || g->mode != OUTPUT_BOX)
		return PADDED_WIDTH_MAX;
	for (size_t cap = g->style->screen_width; cap >= WRAPPED_WIDTH_MIN; cap--) {
		size_t total = 1;

		for (size_t i = 0; i < g->count; i++)
			total += capped_width(&g->columns[i], cap) + strlen("|  ");
		if (total <= g->style->screen_width)
			return cap;
	}
	return 0;
}

/* ---- drawing */

static void repeat(const struct grid *g, const char *text, size_t times)
{
	while (times-- > 0)
		fputs_unlocked(text, g->file);
}

static void draw_text(const struct grid *g, const struct cell *cell, size_t at, size_t len)
{
	bool is_name = cell < row_at(g, 1);
	bool coloured = g->style->colours && (is_name || cell->type == QUERY_NULL);

	if (coloured)
		fputs(is_name ? BOLD : FAINT, g->file);
	fwrite(text_at(g, at), 1, len, g->file);
	if (coloured)
		fputs(RESET, g->file);
}

static void draw_rule(const struct grid *g, const char *left, const char *between, const char *right)
{
	for (size_t i = 0; i < g->count; i++) {
		fputs(i == 0 ? left : between, g->file);
		repeat(g, g->mode == OUTPUT_BOX ? "─" : "-", g->columns[i].width + 2);
	}
	fprintf(g->file, "%s\n", right);
}

/* Draws the next line of a cell. True: it has more. */
static bool draw_cell_line(const struct grid *g, struct column *column, const struct cell *cell)
{
	bool wraps = g->mode == OUTPUT_BOX && g->style->screen_width > 0;
	struct screen_line line =
	    screen_wrap(text_at(g, column->at), cell->to - column->at, wraps ? column->width : SIZE_MAX);
	size_t padding = column->width - MIN(column->width, line.width);
	size_t before = is_number(cell->type) ? padding : 0;

	repeat(g, " ", 1 + before);
	draw_text(g, cell, column->at, line.len);
	repeat(g, " ", 1 + padding - before);
	column->at += line.next;
	return column->at < cell->to;
}

static void draw_row(struct grid *g, const struct cell *row)
{
	const char *bar = g->mode == OUTPUT_BOX ? "│" : "|";

	for (size_t i = 0; i < g->count; i++)
		g->columns[i].at = row[i].from;
	for (bool more = true; more && !ferror(g->file);) {
		more = false;
		for (size_t i = 0; i < g->count; i++) {
			fputs(bar, g->file);
			more |= draw_cell_line(g, &g->columns[i], &row[i]);
		}
		fprintf(g->file, "%s\n", bar);
	}
}

/* "name = value" for each column. */
static void draw_record(struct grid *g, const struct cell *row)
{
	size_t indent = g->name_width + strlen(" = "), room = room_in_record(g);

	if (g->begun)
		fputc('\n', g->file);
	g->begun = true;
	for (size_t i = 0; i < g->count; i++) {
		const struct cell *name = &row_at(g, 0)[i];
		size_t at = row[i].from;

		repeat(g, " ", g->name_width - screen_width(text_at(g, name->from), name->to - name->from));
		draw_text(g, name, name->from, name->to - name->from);
		fputs(" = ", g->file);
		do {
			struct screen_line line = screen_wrap(text_at(g, at), row[i].to - at, room);

			repeat(g, " ", at == row[i].from ? 0 : indent);
			draw_text(g, &row[i], at, line.len);
			fputc('\n', g->file);
			at += line.next;
		} while (at < row[i].to && !ferror(g->file));
	}
}

static void draw_head(struct grid *g)
{
	if (g->mode == OUTPUT_BOX) {
		draw_rule(g, "┌", "┬", "┐");
		if (g->style->header != HEADER_OFF) {
			draw_row(g, row_at(g, 0));
			draw_rule(g, "├", "┼", "┤");
		}
	} else if (!g->begun) {
		draw_row(g, row_at(g, 0));
		draw_rule(g, "|", "|", "|");
	}
	g->begun = true;
}

static void draw_foot(const struct grid *g)
{
	if (g->mode == OUTPUT_BOX && g->begun)
		draw_rule(g, "└", "┴", "┘");
}

/* Sets the widths for the batch, and begins a table if they are new. */
static void lay_out(struct grid *g)
{
	size_t cap = find_cap(g);
	bool changed = !g->begun;

	for (size_t i = 0; i < g->count; i++)
		changed |= g->columns[i].width != capped_width(&g->columns[i], cap);
	if (!changed)
		return;
	draw_foot(g);
	for (size_t i = 0; i < g->count; i++)
		g->columns[i].width = capped_width(&g->columns[i], cap);
	if (cap == 0)
		g->mode = OUTPUT_LINE;
	else
		draw_head(g);
}

static void draw_batch(struct grid *g)
{
	if (g->mode != OUTPUT_LINE)
		lay_out(g);
	for (size_t row = 1; row <= g->rows && !ferror(g->file); row++) {
		if (g->mode == OUTPUT_LINE)
			draw_record(g, row_at(g, row));
		else
			draw_row(g, row_at(g, row));
	}
	g->rows = 0;
	g->texts.len = row_at(g, 0)[g->count - 1].to;
	g->cells.len = g->count * sizeof(struct cell);
}

struct grid *grid_create(FILE *file, const struct output_style *style, const char *const *names, size_t count)
{
	struct grid *g = calloc(1, sizeof(*g) + count * sizeof(g->columns[0]));

	if (g == NULL)
		return NULL;
	*g = (struct grid){.file = file, .style = style, .mode = style->mode, .count = count};
	for (size_t i = 0; i < count; i++) {
		struct query_value name = value_of_string(names[i]);

		if (!add_cell(g, &g->columns[i], &name)) {
			grid_free(g);
			return NULL;
		}
		g->name_width = MAX(g->name_width, g->columns[i].widest);
	}
	return g;
}

void grid_free(struct grid *g)
{
	if (g == NULL)
		return;
	buf_fini(&g->texts);
	buf_fini(&g->cells);
	buf_fini(&g->plain);
	buf_fini(&g->escaped);
	free(g);
}

bool grid_add_row(struct grid *g, const struct query_value *values)
{
	for (size_t i = 0; i < g->count; i++)
		if (!add_cell(g, &g->columns[i], &values[i]))
			return false;
	if (++g->rows == BATCH_ROWS || g->texts.len + g->cells.len >= BATCH_BYTES)
		draw_batch(g);
	return !ferror(g->file);
}

bool grid_finish(struct grid *g)
{
	draw_batch(g);
	draw_foot(g);
	return !ferror(g->file);
}
