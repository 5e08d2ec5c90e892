/* plan.c - names the file's columns and matches them with the table's; see plan.h. */
#include "shell/import/types/plan.h"

#include <fnmatch.h>
#include <inttypes.h>
#include <locale.h>
#include <stdlib.h>
#include <sys/param.h>
#include <wctype.h>

#include "common/base/text.h"
#include "shell/base/screen_text.h"
#include "shell/import/read/numeral.h"

/* What names are compared by: "Größe_cm" and "GRÖßE CM" have the same key. NULL when memory is short. */
static char *key_of(const char *name, size_t len)
{
	locale_t unicode = newlocale(LC_CTYPE_MASK, "C.UTF-8", (locale_t)0);
	char *key = calloc(len + 1, TEXT_UTF8_MAX), *out = key;

	for (size_t at = 0, size; key != NULL && at < len; at += size) {
		uint32_t c = screen_decode(name + at, len - at, &size);

		if (c > ' ' && c != '_' && c != 0xa0)
			out = text_put_utf8(out, unicode != (locale_t)0 ? towlower_l(c, unicode) : towlower(c));
	}
	if (unicode != (locale_t)0)
		freelocale(unicode);
	return key;
}

/* Whether an earlier column has the name; or a later one, if the name is made up. */
static bool is_taken(const struct plan *p, size_t index, const char *name)
{
	bool is_made_up = strcmp(name, p->records->names[index]) != 0;

	for (size_t i = 0; i < (is_made_up ? p->column_count : index); i++)
		if (strcasecmp(name, i < index ? p->columns[i].name : p->records->names[i]) == 0)
			return true;
	return false;
}

static enum db_err name_column(struct plan *p, size_t index, struct errmsg *em)
{
	const struct records *r = p->records;
	const char *given = r->names[index];
	struct tally header = {.count = 1, .line = r->header_line != 0 ? r->header_line : p->survey->first_line};
	struct planned_column *c = &p->columns[index];
	char name[COLUMN_NAME_MAX + 32];
	size_t len, same = 0;

	len = given[0] != '\0' ? snprintf(name, sizeof(name), "%s", given) : sprintf(name, "column%zu", index + 1);
	for (size_t i = 0; i < index; i++)
		same += strcasecmp(name, r->names[i]) == 0;
	for (size_t number = same > 0 ? same + 1 : 2; is_taken(p, index, name); number++)
		snprintf(name + len, sizeof(name) - len, "_%zu", number);
	if (given[0] != '\0' && strcmp(given, name) != 0)
		notes_add(p->notes, name, &header, "renamed, because the name \"%s\" is there twice", given);
	else if (given[0] == '\0' && !r->by_position)
		notes_add(p->notes, name, &header, "the file has no name for it");
	c->name = strdup(name);
	c->key = key_of(name, strlen(name));
	return c->name != NULL && c->key != NULL ? DB_OK : errmsg_set(em, DB_NOMEM, "out of memory");
}

static bool table_has(const struct table *t, const char *name)
{
	for (size_t i = 0; i < t->column_count; i++)
		if (strcmp(t->columns[i].name, name) == 0)
			return true;
	return false;
}

static bool is_date(const char *text)
{
	char iso[DATE_SIZE];
	size_t len = strlen(text);

	return date_to_iso(iso, text, len, DATE_YMD) || date_to_iso(iso, text, len, DATE_DMY) ||
	       date_to_iso(iso, text, len, DATE_MDY);
}

/* Whether the name is an email address or a URL, or recurs among its column's values. A one-letter name does not
 * count if every value equals it. */
static bool is_like_value(const char *name, const struct column_survey *c, const struct survey *s)
{
	return fnmatch("?*@?*.[A-Za-z]*", name, 0) == 0 || fnmatch("http*://*", name, 0) == 0 ||
	       (c->own_names > s->repeated_headers.count && (name[1] != '\0' || c->own_names < c->values));
}

static enum db_err check_header(const struct plan *p, struct errmsg *em)
{
	uint64_t line = p->records->header_line, names_line = MAX(line + 1, p->records->later_header_line);
	struct tally dates = {0}, values = {0};
	size_t unnamed = 0;
	bool has_word_above_numbers = false;

	for (size_t i = 0; i < p->column_count; i++) {
		const char *name = p->records->names[i];
		const struct reading *below = &p->survey->columns[i].point;

		unnamed += name[0] == '\0';
		has_word_above_numbers |= below->numbers.count > 0 && below->words.count == 0 && name[0] != '\0' &&
					  numeral_word(name, strlen(name)) == WORD_OTHER;
		if (is_date(name) && !table_has(p->table, name))
			tally_add(&dates, line, name, strlen(name));
		if (!table_has(p->table, name) && is_like_value(name, &p->survey->columns[i], p->survey))
			tally_add(&values, line, name, strlen(name));
		if (p->survey->rows == 0 && (strstr(name, "\xc2\x85") != NULL || strstr(name, "\u2028") != NULL))
			return stop_at_line(em, line,
					    "the lines end with U+0085 or U+2028; replace these by line feeds");
		if (numeral_is_number(name, strlen(name)) && !table_has(p->table, name))
			return stop_at_line(em, line,
					    "the first row has the number %s; say --header if it has the names of the "
					    "columns, --no-header if it is data",
					    name);
	}
	if (unnamed > 1)
		return stop_at_line(em, line,
				    "%zu columns have no name; use --skip %" PRIu64 " if the names are in line %" PRIu64
				    ", --header if these are the names",
				    unnamed, names_line - 1, names_line);
	if (p->survey->begins_with_dashes)
		return stop_at_line(em, p->survey->first_line,
				    "the row below the names has only dashes; use --skip-row %" PRIu64
				    " if it is a rule or a row of units, else --header",
				    p->survey->first_line);
	notes_add(p->notes, NULL, &dates, "a date is taken as a column's name; use --no-header if the row is data");
	if (!has_word_above_numbers)
		notes_add(
		    p->notes, NULL, &values,
		    "a column's name looks like one of its values; use --no-header if the row is data, else --header");
	return DB_OK;
}

/* Gives the table's column to the first free column of the file with its name, or, if given, with its key. */
static bool match(struct plan *p, const struct table_column *target, const char *key)
{
	bool by_position = p->records->by_position;

	for (struct planned_column *c = p->columns; c < p->columns + p->column_count; c++) {
		if (c->target != NULL || (by_position && target->is_generated))
			continue;
		if (by_position || (key != NULL ? strcmp(c->key, key) : strcasecmp(c->name, target->name)) == 0) {
			c->target = target;
			return true;
		}
	}
	return false;
}

static enum db_err match_columns(struct plan *p, struct errmsg *em)
{
	const struct table_column *targets = p->table->columns;
	bool matched[COLUMNS_MAX];

	for (size_t i = 0; i < p->table->column_count; i++)
		matched[i] = match(p, &targets[i], NULL);
	for (size_t i = 0; i < p->table->column_count; i++) {
		char *key;

		if (matched[i])
			continue;
		key = key_of(targets[i].name, strlen(targets[i].name));
		if (key == NULL)
			return errmsg_set(em, DB_NOMEM, "out of memory");
		matched[i] = match(p, &targets[i], key) || targets[i].is_generated;
		free(key);
		if (!matched[i] && targets[i].needs_value && !p->table->may_ignore_rows && p->survey->rows > 0)
			return stop_at_line(em, p->survey->first_line,
					    "NOT NULL constraint failed: the file has no column \"%.100s\"; add it, "
					    "or use --no-header if the first line is data",
					    targets[i].name);
		if (!matched[i])
			notes_add(p->notes, targets[i].name, NULL, "not in the file; it gets %s",
				  targets[i].is_rowid ? "new numbers" : "its default, or NULL");
	}
	return DB_OK;
}

static enum db_err leave_out_unmatched(struct plan *p, struct errmsg *em)
{
	size_t kept = 0;

	for (struct planned_column *c = p->columns; c < p->columns + p->column_count; c++) {
		c->is_left_out = c->target != NULL ? c->target->is_generated : !p->options->alter;
		kept += !c->is_left_out;
		if (c->is_left_out)
			notes_add(p->notes, c->name, NULL, "left out: %s",
				  c->target != NULL ? "the table computes it" : "the table lacks it; --alter adds it");
	}
	if (kept == 0)
		return errmsg_set(em, DB_INVALID,
				  "no column of the file is in the table; use --no-header if the first line is data");
	return DB_OK;
}

static enum db_err apply_choice(struct plan *p, const struct column_choice *choice, struct errmsg *em)
{
	char *key = key_of(choice->name, choice->name_len);
	struct planned_column *found = NULL;

	if (key == NULL)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	for (struct planned_column *c = p->columns; c < p->columns + p->column_count; c++) {
		const char *name = c->target != NULL ? c->target->name : c->name;
		bool is_exact = strncmp(name, choice->name, choice->name_len) == 0 && name[choice->name_len] == '\0';

		if (is_exact || (found == NULL && strcmp(c->key, key) == 0))
			found = c;
	}
	free(key);
	if (found == NULL)
		return errmsg_set(em, DB_INVALID, "%s names \"%.*s\", but the file has no such column",
				  choice->type != NULL ? "--type" : "--date", (int)choice->name_len, choice->name);
	if (choice->type != NULL)
		found->type = choice->type;
	else
		found->conversion.date = choice->date;
	return DB_OK;
}

enum db_err plan_make(struct plan *p, struct errmsg *em)
{
	const struct records *r = p->records;
	/* In an export without names, a column of only NULL or "" is data, and must not get the table's default. */
	const size_t kept = r->options.exact && r->by_position ? p->table->column_count : 0;
	size_t count = r->column_count;

	while (count > kept && r->names[count - 1][0] == '\0' && p->survey->columns[count - 1].values == 0)
		count--;
	if (count == 0)
		return errmsg_set(em, DB_INVALID, "the file is empty: it has no rows with columns");
	p->column_count = count;
	if (r->header_line != 0 && !r->options.header && !r->options.exact)
		check_header(p, em);
	for (size_t i = 0; i < count && em->err == DB_OK; i++)
		name_column(p, i, em);
	if (em->err == DB_OK && p->table->column_count > 0 && match_columns(p, em) == DB_OK)
		leave_out_unmatched(p, em);
	for (size_t i = 0; i < p->options->choice_count && em->err == DB_OK; i++)
		apply_choice(p, &p->options->choices[i], em);
	if (em->err != DB_OK)
		return em->err;
	plan_types(p);
	notes_add(p->notes, NULL, &r->short_rows, "a row is too short; its missing values are NULL");
	if (r->options.exact)
		return DB_OK;
	notes_add(p->notes, NULL, &r->merged_rows,
		  "the lines of a value in quotes look like rows; if they are, use --no-quotes");
	if (p->table->column_count == 0 && p->survey->rows == 0 && count == 1)
		notes_add(p->notes, p->columns[0].name, NULL,
			  "the file has only this name; is it a message, not a table?");
	if (p->table->column_count == 0 && p->survey->rows == 1 && p->options->choice_count == 0)
		notes_add(
		    p->notes, NULL, &r->nested,
		    "the only row has arrays or objects, which are stored as JSON; if these hold the rows, name them "
		    "with --rows PATH (--rows . for all members), else say --format jsonl");
	notes_add(p->notes, NULL, &p->survey->repeated_headers,
		  "a row repeats the names; --skip-row LINE leaves it out");
	notes_add(p->notes, NULL, &p->survey->total_row,
		  "the last row may be totals; --skip-row %" PRIu64 " leaves it out", p->survey->last_line);
	return DB_OK;
}

void plan_fini(struct plan *p)
{
	for (size_t i = 0; i < p->column_count; i++) {
		free(p->columns[i].name);
		free(p->columns[i].key);
	}
}

enum db_err plan_put_row(const struct plan *p, struct buf *out, struct errmsg *em)
{
	for (size_t i = 0; i < p->column_count; i++) {
		const struct planned_column *c = &p->columns[i];
		const struct cell *cell = &p->records->cells[i];
		const char *refusal;

		if (c->is_left_out)
			continue;
		refusal = convert_cell(out, cell, &c->conversion);
		if (refusal != NULL)
			return stop_at_line(em, p->records->line, "column \"%.100s\" (%s): \"%s\" %s", c->name, c->type,
					    notes_example((char[EXAMPLE_SIZE]){0}, cell->text, cell->len), refusal);
		buf_put_u8(out, ',');
	}
	if (out->failed)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	out->len--;
	return DB_OK;
}
