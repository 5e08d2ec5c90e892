/* csv_records.c - the rows of a CSV or TSV file, each as wide as the header; see records.h. */
#include <inttypes.h>
#include <stdlib.h>

#include "shell/import/read/csv_layout.h"
#include "shell/import/read/records.h"

/* The CSV reader keeps these facts about earlier rows, to notice a row that a line break has split. */
struct above {
	uint64_t rows;
	bool is_keyed;          /* the first row began with a number or a date */
	size_t key_len;         /* of such a value at the beginning of the previous short row; else 0 */
	uint64_t single_fields; /* rows of one field that is hardly a row's first value */
	size_t fields;          /* of the previous row, if it was short; else 0 */
	size_t joined_fields;   /* the same, if the short rows up to it were one */
};

struct csv_records {
	struct records records; /* first, so that one pointer is both */
	struct csv_row row;
	uint64_t table_line; /* of the header, or of the first row if there is none */
	size_t named_count;  /* of the columns, without the unnamed ones at the end */
	bool header_quoted;
	bool header_spaced; /* a blank follows its separators */
	struct above above;
};

static enum db_err skip_to_line(struct text_stream *s, uint64_t line, struct errmsg *em)
{
	while (s->line < line && !(s->p == s->end && s->is_last)) {
		const char *p = csv_line_end(s->p, s->end);

		if (s->end - p >= 2 || s->is_last) {
			p += p < s->end && *p == '\r';
			p += p < s->end && *p == '\n';
			text_stream_advance(s, p);
		} else if (text_stream_more(s, em) != DB_OK) {
			return em->err;
		}
	}
	return DB_OK;
}

static void report(const struct csv_records *c, enum csv_outcome outcome, struct errmsg *em)
{
	const struct text_stream *s = c->records.stream;
	uint64_t line = s->line;

	if ((outcome == CSV_OPEN_QUOTE || outcome == CSV_TEXT_AFTER_QUOTE) && !c->records.options.backslash &&
	    memmem(s->p, s->end - s->p, "\\\"", 2) != NULL)
		stop_at_line(em, line,
			     "a quote in this row is left open; if \\\" stands for a quote, use --backslash, else mend "
			     "it or use --no-quotes");
	else if (outcome == CSV_OPEN_QUOTE)
		stop_at_line(em, line, "a quote in this row is never closed; close it, or use --no-quotes");
	else if (outcome == CSV_TEXT_AFTER_QUOTE)
		stop_at_line(em, line,
			     "a quote in this row is left open, or one inside a value is not doubled (\"\"); "
			     "mend it, or use --no-quotes");
	else if (outcome == CSV_TOO_WIDE)
		stop_at_line(em, line, "a table cannot have more than %d columns", COLUMNS_MAX);
	else if (outcome == CSV_NOMEM)
		errmsg_set(em, DB_NOMEM, "out of memory");
}

static bool split_next(struct csv_records *c, struct errmsg *em)
{
	struct text_stream *s = c->records.stream;
	enum csv_outcome outcome;

	while ((outcome = csv_split(&c->row, &c->records.options, s->p, s->end, s->is_last)) == CSV_MORE)
		if (text_stream_more(s, em) != DB_OK)
			return false;
	c->records.line = s->line;
	if (outcome != CSV_ROW)
		report(c, outcome, em);
	return outcome == CSV_ROW;
}

static bool cut_nuls(struct csv_records *c, struct errmsg *em)
{
	const uint64_t before = c->records.odd.nuls.count;

	c->row.filled = 0;
	for (size_t i = 0; i < c->row.count; i++) {
		if (records_cut_nul(&c->records, &c->row.cells[i], em) != DB_OK)
			return false;
		c->row.filled += c->row.cells[i].len > 0;
	}
	if (c->row.filled == 0) /* padding between or after the rows */
		c->records.odd.nuls.count = before;
	return true;
}

static bool is_skipped(const struct csv_records *c)
{
	for (size_t i = 0; i < c->records.options.skipped_row_count; i++)
		if (c->records.options.skipped_rows[i] == c->records.line)
			return true;
	return false;
}

/* The next row that has a value. "" is one, unless the file quotes everything. */
static bool read_row(struct csv_records *c, struct errmsg *em)
{
	struct text_stream *s = c->records.stream;

	while (split_next(c, em)) {
		bool has_nul = memchr(s->p, '\0', c->row.next - s->p) != NULL;

		text_stream_advance(s, c->row.next);
		if (is_skipped(c))
			continue;
		if (c->records.options.exact && c->row.count >= c->records.column_count)
			return true;
		if ((has_nul || c->records.options.backslash) && !cut_nuls(c, em))
			return false;
		if (c->records.options.null_text != NULL && c->row.count == c->records.column_count)
			return true;
		if (c->row.filled > 0 || (c->row.quoted > 0 && !c->header_quoted))
			return true;
	}
	return false;
}

static enum db_err fail_too_long(const struct csv_records *c, struct errmsg *em)
{
	const struct records *r = &c->records;
	char remedy[128];

	if (r->later_header_line >= r->line)
		snprintf(remedy, sizeof(remedy), "if the table begins in line %" PRIu64 ", use --skip %" PRIu64,
			 r->later_header_line, r->later_header_line - 1);
	else
		snprintf(remedy, sizeof(remedy),
			 "quote values that contain the separator, or use --skip-row %" PRIu64
			 ", --skip or --separator",
			 r->line);
	return stop_at_line(em, r->line, "the row has %zu fields, but line %" PRIu64 " has %zu; %s", c->row.count,
			    c->table_line, r->column_count, remedy);
}

static bool is_number_or_date(const struct cell *cell)
{
	size_t len = 0;

	while (len < cell->len && strchr("0123456789-./: ", cell->text[len]) != NULL)
		len++;
	return len > 0 && len == cell->len;
}

/* A line break without quotes splits a row into short ones; in the first or last column it leaves a single field.
 * In aligned columns, any value of a short row may be the missing one. */
static void count_broken_row(struct csv_records *c, size_t count)
{
	struct records *r = &c->records;
	struct above *above = &c->above;
	const size_t pair = above->fields + count - 1, run = above->joined_fields + count - 1;
	const size_t key_len = is_number_or_date(&r->cells[0]) ? r->cells[0].len : 0;
	const bool is_next_key = key_len > 0 && above->key_len > 0 && abs((int)key_len - (int)above->key_len) <= 1;
	const bool continues = above->fields > 0 && !is_next_key;
	const bool is_fragment = count == 1 && key_len == 0 && (c->named_count > 2 || above->is_keyed);
	const bool is_whole = pair == c->named_count || run == c->named_count;

	if ((continues && is_whole) || (is_fragment && ++above->single_fields > 1) ||
	    r->options.separator_form == SEPARATOR_BLANKS)
		tally_add(&r->odd.broken_rows, r->line, r->cells[0].text, r->cells[0].len);
	above->joined_fields = continues && run < c->named_count ? run : count;
	above->fields = count;
	above->key_len = key_len;
}

static enum db_err fit_to_header(struct csv_records *c, struct errmsg *em)
{
	struct records *r = &c->records;
	size_t count = c->row.count;
	/* Where the header ends with a separator, so may the row. */
	const size_t fields = count - (c->named_count < r->column_count && count > 1 && r->cells[count - 1].len == 0);

	for (size_t i = r->column_count; i < count; i++)
		if (r->cells[i].len > 0)
			return fail_too_long(c, em);
	if (fields < c->named_count)
		count_broken_row(c, fields);
	else
		c->above.fields = 0;
	if (count >= r->column_count)
		return DB_OK;
	if (count == 1 && r->cells[0].len == 3 && memcmp(r->cells[0].text, "```", 3) == 0)
		return stop_at_line(em, r->line, "a code fence (```) is not data; remove it");
	if (!c->row.has_line_end && r->odd.short_rows.count == 0)
		return stop_at_line(em, r->line,
				    "the file seems cut off after %zu of %zu fields; if it is whole, add a line end",
				    count, r->column_count);
	tally_add(&r->odd.short_rows, r->line, r->cells[0].text, r->cells[0].len);
	while (count < r->column_count)
		r->cells[count++] = (struct cell){.text = ""};
	return DB_OK;
}

/* A separator at the line's end does not count as a field without quotes. */
static bool is_all_quoted(const struct csv_records *c)
{
	size_t last = c->row.count - 1;
	bool has_name =
	    last < c->records.column_count && (c->records.options.no_header || c->records.names[last][0] != '\0');

	return c->row.quoted + (!has_name && c->row.cells[last].kind == CELL_NULL) == c->row.count;
}

/* The separators of a line within a value; SIZE_MAX if it is prose, with a blank behind a comma. */
static size_t count_separators(const struct csv_records *c, const char *p, const char *end)
{
	const char separator = c->records.separator;
	size_t count = 0;

	for (; (p = memchr(p, separator, end - p)) != NULL; p++, count++)
		if (p + 1 < end && p[1] == ' ' && !c->header_spaced && (separator == ',' || separator == ';'))
			return SIZE_MAX;
	return count;
}

/* Whether the cell has several lines, and these would be whole rows if its quotes were ordinary characters. */
static bool holds_rows(const struct csv_records *c, size_t index)
{
	const struct records *r = &c->records;
	const char *p = r->cells[index].text, *end = p + r->cells[index].len, *line_end = csv_line_end(p, end);
	size_t last = r->column_count - 1, whole = 0, other = 0;

	if (line_end == end || count_separators(c, p, line_end) != last - index)
		return false;
	if (c->row.has_line_end && (*line_end == '\r') != (c->row.next[-1] == '\r' || c->row.next[-2] == '\r'))
		return false; /* rows end otherwise */
	while ((line_end = csv_line_end(p = line_end + 1, end)) < end)
		if (line_end > p)
			++*(count_separators(c, p, line_end) == last ? &whole : &other);
	return count_separators(c, p, end) == last + index + 1 - c->row.count && whole >= other;
}

static void find_nulls(struct csv_records *c)
{
	const char *null_text = c->records.options.null_text != NULL ? c->records.options.null_text : "\\N";

	for (struct cell *cell = c->row.cells; cell < c->row.cells + c->row.count; cell++)
		if (cell->kind != CELL_QUOTED && cell->len == strlen(null_text) &&
		    memcmp(cell->text, null_text, cell->len) == 0)
			*cell = (struct cell){.text = ""};
		else if (cell->kind == CELL_NULL && c->records.options.null_text != NULL)
			cell->kind = CELL_QUOTED;
}

static void count_merged_rows(struct csv_records *c)
{
	struct records *r = &c->records;

	r->odd.multiline_rows++;
	for (size_t i = 0; i < r->column_count && r->column_count > 1 && !r->options.no_quotes; i++)
		if (holds_rows(c, i))
			tally_add(&r->odd.merged_rows, r->line, r->cells[i].text, r->cells[i].len);
}

static bool csv_next(struct records *r, struct errmsg *em)
{
	struct csv_records *c = (struct csv_records *)r;

	do {
		if (!read_row(c, em))
			return false;
	} while (c->row.count == r->column_count && records_skips_header(r));
	if (c->above.rows++ == 0)
		c->above.is_keyed = is_number_or_date(&r->cells[0]);
	r->all_quoted = r->all_quoted && is_all_quoted(c);
	if (c->records.options.null_text != NULL || c->records.options.backslash)
		find_nulls(c);
	if (fit_to_header(c, em) != DB_OK)
		return false;
	if (r->stream->line > r->line + c->row.has_line_end)
		count_merged_rows(c);
	return true;
}

static enum db_err csv_rewind(struct records *r, struct errmsg *em)
{
	struct csv_records *c = (struct csv_records *)r;

	r->odd = (struct oddities){0};
	c->above = (struct above){0};
	if (text_stream_rewind(r->stream, em) == DB_OK && skip_to_line(r->stream, c->table_line, em) == DB_OK &&
	    r->header_line != 0)
		read_row(c, em);
	return em->err;
}

static void csv_free(struct records *r)
{
	struct csv_records *c = (struct csv_records *)r;

	buf_fini(&c->row.unescaped);
	free(c);
}

static enum db_err read_header(struct csv_records *c, struct notes *notes, struct errmsg *em)
{
	struct records *r = &c->records;
	struct tally cut = {0};

	if (!read_row(c, em))
		return em->err != DB_OK ? em->err : errmsg_set(em, DB_INVALID, "the file is empty: no header, no rows");
	c->table_line = r->line;
	r->header_line = c->records.options.no_header ? 0 : r->line;
	r->by_position = c->records.options.no_header;
	r->separator = c->records.options.separator;
	for (size_t i = 0; i < c->row.count; i++) {
		const struct cell *name = &r->cells[i];

		if (records_add_column(r, name->text, r->header_line != 0 ? name->len : 0, em) != DB_OK)
			return em->err;
		if (name->blanks_cut && r->header_line != 0)
			tally_add(&cut, r->line, name->text, name->len);
		if (name->len > 0)
			c->named_count = i + 1;
	}
	c->header_spaced = c->row.count > 1 && r->cells[1].blanks_cut;
	r->all_quoted = c->header_quoted = !c->records.options.exact && is_all_quoted(c);
	notes_add(notes, NULL, &cut, "blanks around a name are cut; --keep-blanks keeps them");
	return DB_OK;
}

struct records *csv_records_open(struct text_stream *s, const struct read_options *options, struct notes *notes,
				 struct errmsg *em)
{
	struct csv_records *c = calloc(1, sizeof(*c));

	if (c == NULL) {
		errmsg_set(em, DB_NOMEM, "out of memory");
		return NULL;
	}
	c->records.rewind = csv_rewind;
	c->records.next = csv_next;
	c->records.free = csv_free;
	c->records.stream = s;
	c->records.options = *options;
	c->row.cells = c->records.cells;
	if (skip_to_line(s, options->skip_lines + 1, em) == DB_OK && text_stream_more(s, em) == DB_OK &&
	    csv_layout_find(&c->records, &c->row, notes, em) == DB_OK && read_header(c, notes, em) == DB_OK)
		return &c->records;
	records_free(&c->records);
	return NULL;
}
