/* plan.c - names the file's columns and matches them with the table's; see plan.h. */
#include "shell/import/types/plan.h"

#include <ctype.h>
#include <locale.h>
#include <stdlib.h>
#include <wctype.h>

#include "common/base/text.h"

/* Whether the byte at this place is a hyphen or a dot between words, and no part of a number. */
static bool joins_words(const char *name, size_t at, size_t len)
{
	return (name[at] == '-' || name[at] == '.') && at > 0 && at + 1 < len &&
	       (isalpha((uint8_t)name[at - 1]) || !isdigit((uint8_t)name[at + 1]));
}

/* Column names are compared by this key: "Größe_cm" and "GRÖßE-CM" have the same. NULL when memory is short. */
static char *key_of(const char *name, size_t len)
{
	locale_t unicode = newlocale(LC_CTYPE_MASK, "C.UTF-8", (locale_t)0);
	char *key = calloc(len + 1, TEXT_UTF8_MAX), *out = key;

	for (size_t at = 0, size; key != NULL && at < len; at += size) {
		uint32_t c = text_decode(name + at, len - at, &size);

		if (c > ' ' && c != '_' && c != 0xa0 && !joins_words(name, at, len))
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

/* Gives the table's column to the first free column of the file with its name, or, if given, with its key. */
static bool match(struct plan *p, const struct table_column *target, const char *key)
{
	bool by_position = p->records->by_position;

	for (struct planned_column *c = p->columns; c < p->columns + p->column_count; c++) {
		if (c->target != NULL ||
		    (by_position && target->is_generated && p->column_count < p->table->column_count))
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

/* A column in doubt is planned as with --alter, so that the same refusal names the doubts about its values. */
static enum db_err leave_out_unmatched(struct plan *p, struct errmsg *em)
{
	size_t kept = 0;

	for (size_t i = 0; i < p->column_count; i++) {
		struct planned_column *c = &p->columns[i];

		if (c->target != NULL ? !c->target->is_generated : p->options->alter) {
			kept++;
		} else if (c->target == NULL && p->records->options.accepts[ACCEPT_EXTRA_COLUMNS]) {
			c->is_left_out = true;
		} else if (c->target != NULL || p->survey->columns[i].values == 0) {
			c->is_left_out = true;
			notes_add(p->notes, c->name, NULL, "left out: %s",
				  c->target != NULL ? "the table computes it" : "it is empty, and the table lacks it");
		} else {
			notes_doubt(p->notes, c->name, NULL, "--alter",
				    "the table lacks it; correct its name, add it with --alter, or leave it out with "
				    "--accept extra-columns");
		}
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
	const size_t width = p->table->column_count > 0 ? p->table->column_count : r->column_count;
	const size_t kept = r->options.exact && r->by_position ? width : 0;
	size_t count = r->column_count;

	while (count > kept && r->names[count - 1][0] == '\0' && p->survey->columns[count - 1].values == 0)
		count--;
	if (count == 0)
		return errmsg_set(em, DB_INVALID, "the file is empty: it has no rows with columns");
	p->column_count = count;
	for (size_t i = 0; i < count && em->err == DB_OK; i++)
		name_column(p, i, em);
	if (em->err == DB_OK && p->table->column_count > 0 && match_columns(p, em) == DB_OK)
		leave_out_unmatched(p, em);
	for (size_t i = 0; i < p->options->choice_count && em->err == DB_OK; i++)
		apply_choice(p, &p->options->choices[i], em);
	if (em->err == DB_OK)
		plan_types(p);
	return em->err;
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
