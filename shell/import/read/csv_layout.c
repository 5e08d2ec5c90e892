/* csv_layout.c - see csv_layout.h. */
#include "shell/import/read/csv_layout.h"

#include <ctype.h>
#include <inttypes.h>
#include <strings.h>

#include "shell/import/read/foreign.h"
#include "shell/import/read/numeral.h"

#define SAMPLE_ROWS 200
#define SEPARATORS  ",;\t|"

struct sampled_row {
	const char *start;
	size_t count, filled; /* of fields */
	bool first_filled, has_number, before_blank_row;
	bool has_hash, is_comment; /* it begins with "#"; with "# " or "##" */
	bool is_labelled;          /* its first field ends with a colon */
	bool is_prose;             /* a blank follows its first comma, as in "Bears, May 2024" */
};

/* The first rows that are not empty, as one separator splits them. */
struct sample {
	struct sampled_row rows[SAMPLE_ROWS];
	size_t count;
	size_t width;     /* the most frequent number of fields above 1; else 1 */
	size_t score;     /* 0: this is not the separator */
	bool is_doubtful; /* the score is 0, although many rows are split */
};

static struct sampled_row describe(const struct csv_row *row, const char *start)
{
	struct sampled_row r = {.start = start, .count = row->count, .filled = row->filled};

	r.first_filled = row->cells[0].len > 0;
	r.is_prose = r.first_filled && row->count > 1 && row->cells[1].kind == CELL_BARE && row->cells[1].blanks_cut &&
		     row->cells[1].text[-1] == ' ' && row->cells[1].text[-2] == ',';
	r.is_labelled = r.first_filled && row->cells[0].text[row->cells[0].len - 1] == ':';
	r.has_hash = *start == '#';
	r.is_comment = r.has_hash && row->cells[0].len > 1 && (start[1] == ' ' || start[1] == '#');
	for (size_t i = 0; i < row->count && !r.has_number; i++)
		r.has_number = numeral_is_number(row->cells[i].text, row->cells[i].len);
	return r;
}

static void rate(struct sample *sample)
{
	uint8_t rows_of_width[COLUMNS_MAX + 1] = {0};
	size_t split = 0, above = 0, below = 0; /* rows that are split; others above and below the first of these */

	sample->width = 1;
	for (size_t i = 0; i < sample->count; i++) {
		const struct sampled_row *r = &sample->rows[i];

		if (r->is_comment)
			continue;
		if (r->count > 1 && ++rows_of_width[r->count] >= rows_of_width[sample->width])
			sample->width = r->count;
		split += r->count > 1;
		above += split == 0 && !r->has_hash;
		below += split > 0 && r->count == 1;
	}
	sample->score = split * SAMPLE_ROWS + rows_of_width[sample->width];
	/* In a single column some values may have the character. */
	if (above > 0 && (split < 2 || above > split + 1 || below * 4 > split)) {
		sample->score = 0;
		sample->width = 1;
	}
	sample->is_doubtful = sample->score == 0 && split >= 2 && split * 5 >= sample->count;
}

/* Whether a bare field opens a quote behind another separator: the next lines may then be parts of one value. */
static bool opens_quote_inside(const struct csv_row *row)
{
	for (const struct cell *c = row->cells; c < row->cells + row->count; c++) {
		bool is_open = false;

		for (size_t i = 1; c->kind == CELL_BARE && i < c->len; i++)
			if (c->text[i] == '"')
				is_open = !is_open && strchr(SEPARATORS, c->text[i - 1]) != NULL;
		if (is_open)
			return true;
	}
	return false;
}

static void take_sample(struct sample *sample, const struct read_options *o, const struct text_stream *s,
			struct csv_row *row)
{
	const char *p = s->p;

	sample->count = 0;
	for (; sample->count < SAMPLE_ROWS && csv_split(row, o, p, s->end, s->is_last) == CSV_ROW; p = row->next) {
		if (!o->no_quotes && opens_quote_inside(row))
			break;
		if (row->filled > 0)
			sample->rows[sample->count++] = describe(row, p);
		else if (sample->count > 0)
			sample->rows[sample->count - 1].before_blank_row = true;
	}
	rate(sample);
}

static enum db_err find_separator(struct read_options *o, const struct text_stream *s, struct csv_row *row,
				  struct errmsg *em)
{
	static const char separators[] = SEPARATORS;
	static const char *const names[] = {"','", "';'", "tab", "'|'"};
	size_t best = 0, rival = 0, best_score = 0;
	const char *doubtful = NULL;
	struct sample sample;

	for (size_t i = 0; separators[i] != '\0'; i++) {
		o->separator = separators[i];
		take_sample(&sample, o, s, row);
		if (sample.is_doubtful)
			doubtful = names[i];
		if (sample.score > best_score) {
			best_score = sample.score;
			best = rival = i;
		} else if (sample.score == best_score && best_score > 0) {
			rival = i;
		}
	}
	o->separator = separators[best];
	if (best_score == 0 && doubtful != NULL)
		return stop_at_line(em, s->line,
				    "only some lines have %s; use --skip N for lines above the table, "
				    "or for a single column a --separator that it lacks",
				    doubtful);
	if (rival != best)
		return stop_at_line(em, s->line, "the separator may be %s or %s; choose one with --separator",
				    names[best], names[rival]);
	return DB_OK;
}

/* Excel's hint, a first line "sep=;". It may be padded with separators. */
static void take_separator_line(struct read_options *o, struct text_stream *s)
{
	bool quoted = s->p < s->end && *s->p == '"';
	const char *p = s->p + quoted, *end = csv_line_end(s->p, s->end);

	if (end == s->end || end - p < 5 + quoted || strncasecmp(p, "sep=", 4) != 0)
		return;
	for (const char *rest = p + 5 + quoted; rest < end; rest++)
		if (*rest != p[4] && *rest != ' ')
			return;
	if (o->separator == 0)
		o->separator = p[4];
	text_stream_advance(s, end);
}

/* Whether r, which is followed by another row, stands above the table. */
static bool is_title(const struct sampled_row *r, size_t width)
{
	const struct sampled_row *next = r + 1;

	if (width == 1)
		return r->is_comment;
	if (r->has_hash) /* "#,name" and "# x,y" above numbers are headers */
		return r->count != width || r->filled == 1 || next->is_comment || (r->is_comment && !next->has_number);
	if (r->count == 1)
		return true;
	if (r->count + 1 < width && r->filled <= 2 && (r->is_labelled || (r->before_blank_row && !r->has_number)))
		return true; /* a detail of the export, such as its date */
	if (r->count < width && r->before_blank_row)
		return next->count == width && !next->has_number;
	if (r->is_prose && !next->is_prose && next->filled == width && !next->has_number)
		return r->count < width || (r->before_blank_row && !next->before_blank_row);
	/* A spreadsheet pads its title with separators. */
	if (r->filled > 1 || !r->first_filled || next->has_number)
		return false;
	return next->filled > (r->before_blank_row ? 1 : 2) ||
	       (next->filled == 1 && next->before_blank_row && width > 2);
}

/* Whether a title may be the name of a single column, with values such as "Smith, John". */
static bool is_name_of_prose(const struct sample *sample, size_t index)
{
	const struct sampled_row *r = &sample->rows[index];

	return r->count == 1 && !r->has_hash && !r->before_blank_row && r[1].is_prose && sample->width <= 3 &&
	       !sample->rows[sample->count - 1].has_number;
}

/* The line of the last row that has more values than all before it, no number, and as many fields as the next one. */
static uint64_t find_later_header(const struct sample *sample, const struct text_stream *s)
{
	const char *found = NULL;
	size_t filled_max = 0;

	for (const struct sampled_row *r = sample->rows; r + 1 < sample->rows + sample->count; r++) {
		if (r->start > s->p && filled_max > 0 && r->filled > filled_max && !r->has_number &&
		    r->count == r[1].count)
			found = r->start;
		if (r->start >= s->p && r->filled > filled_max)
			filled_max = r->filled;
	}
	return found != NULL ? s->line + text_stream_count_lines(s->p, found) : 0;
}

/* Blanks, colons and the like also occur within values, so the user must confirm such a separator. */
static void find_unusual_separator(struct read_options *o, const struct text_stream *s, struct notes *notes)
{
	const char *name = foreign_separator(s->p, s->end);
	const struct tally first = {.count = 1, .line = s->line};
	char option[32];

	if (!o->no_header && foreign_is_settings(s->p, s->end)) {
		notes_doubt(
		    notes, NULL, &first, "--header",
		    "this looks like YAML, TOML or INI; convert it to CSV or JSON, or use --header for one column");
		return;
	}
	if (name == NULL || (o->no_header && strcmp(name, ":") == 0)) /* times of day */
		return;
	csv_set_separator(o, name);
	snprintf(option, sizeof(option), "--separator '%s'", name);
	if (!iscntrl((uint8_t)name[0]))
		notes_doubt(notes, NULL, &first, option,
			    "the lines seem to have several columns; use %s, or --separator tab for a single one",
			    option);
}

enum db_err csv_layout_find(struct records *r, struct csv_row *row, struct notes *notes, struct errmsg *em)
{
	struct read_options *o = &r->options;
	struct text_stream *s = r->stream;
	bool is_guess = o->separator == 0 && !o->header;
	struct tally titles = {0};
	struct sample sample;

	if (!o->exact)
		take_separator_line(o, s);
	if (o->separator == 0 && !o->exact && foreign_matches("\\`(.+::.+::.*[\r\n]+){2}", s->p, s->end))
		find_unusual_separator(o, s, notes); /* its values may have the usual ones */
	if (o->separator == 0 && find_separator(o, s, row, em) != DB_OK)
		return em->err;
	if (o->exact)
		return DB_OK;
	take_sample(&sample, o, s, row);
	for (size_t i = 0; i + 1 < sample.count && is_title(&sample.rows[i], sample.width); i++) {
		const char *start = sample.rows[i].start;

		if ((o->header || o->no_header) && !sample.rows[i].is_comment)
			break;
		text_stream_advance(s, start);
		if (is_guess && is_name_of_prose(&sample, i))
			return stop_at_line(em, s->line,
					    "only the next lines have commas; use --separator tab if the file has one "
					    "column, or --skip %" PRIu64 " if this is a title",
					    s->line);
		tally_add(&titles, s->line, start, csv_line_end(start, s->end) - start);
		text_stream_advance(s, sample.rows[i + 1].start);
	}
	notes_add(notes, NULL, &titles,
		  "a title or comment above the table is skipped; if it has the names, use --header");
	r->later_header_line = find_later_header(&sample, s);
	if (is_guess && sample.width == 1 && o->separator_form == SEPARATOR_SINGLE)
		find_unusual_separator(o, s, notes);
	return DB_OK;
}
