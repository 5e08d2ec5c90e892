/*
 * fuzz_import.c - the files that `grizzly import` reads. An input is a file, and is read as CSV, as JSON and as SQL.
 *
 * The target checks three things. A file that passed the survey gives as many rows again. If the plan has no doubt, its
 * types refuse no value. Each row is valid JSON with a value for each column, so no file can add anything to a request.
 */
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#include "common/json/json_reader.h"
#include "shell/import/read/foreign.h"
#include "shell/import/read/statements.h"
#include "shell/import/types/row_check.h"
#include "tests/fuzz/fuzz.h"

struct parts {
	struct survey survey;
	struct table table;
	struct plan_options options;
	struct plan plan;
};

/* row is "[" and values; this closes and frees it. */
static void check_values(struct buf *row, size_t expected)
{
	struct json_reader reader;
	size_t count = 0;

	buf_put_u8(row, ']');
	json_reader_init(&reader, row->data, row->len);
	for (json_reader_next(&reader); json_reader_next(&reader); count++)
		json_reader_skip(&reader);
	FUZZ_CHECK(reader.error.err == DB_OK && count == expected);
	json_reader_fini(&reader);
	buf_fini(row);
}

static void check_conversion(const struct cell *cell, struct conversion how)
{
	struct buf value = {0};

	buf_put_u8(&value, '[');
	if (convert_cell(&value, cell, &how) == NULL)
		check_values(&value, 1);
	buf_fini(&value);
}

static void check_rows(struct records *r, const struct plan *plan)
{
	struct errmsg em = {0};
	uint64_t rows = 0;

	for (r->rewind(r, &em); r->next(r, &em); rows++) {
		struct buf row = {0};

		buf_put_u8(&row, '[');
		FUZZ_CHECK(plan_put_row(plan, &row, &em) == DB_OK);
		check_values(&row, plan->column_count);
		for (enum column_kind kind = KIND_TEXT; kind <= KIND_ANY; kind++)
			check_conversion(
			    r->cells,
			    (struct conversion){.kind = kind, .mark = ',', .is_forced = true, .cuts_unit = true});
		for (enum date_form form = DATE_DMY; form <= DATE_TIME; form++)
			check_conversion(r->cells, (struct conversion){.date = {form, 1969}});
		for (int shape = -2; shape <= 2; shape += 2)
			check_conversion(r->cells, (struct conversion){KIND_NUMERIC, .mark = '.', .is_boolean = true,
								       .is_binary = true, .vector_shape = shape});
	}
	FUZZ_CHECK(em.err == DB_OK && rows == plan->survey->rows);
}

static void check_records(struct records *r, struct notes *notes)
{
	struct parts *p = r != NULL ? calloc(1, sizeof(*p)) : NULL;
	const unsigned doubts = notes->doubts;
	struct errmsg em = {0};

	if (p == NULL)
		return;
	for (r->rewind(r, &em); r->next(r, &em);)
		survey_add_row(&p->survey, r);
	if (em.err == DB_OK)
		row_check(&(struct read_options){0}, r, &p->survey, &p->table, notes, &em);
	p->plan = (struct plan){
	    .records = r, .survey = &p->survey, .table = &p->table, .options = &p->options, .notes = notes};
	if (em.err == DB_OK && plan_make(&p->plan, &em) == DB_OK && notes->doubts == doubts)
		check_rows(r, &p->plan);
	plan_fini(&p->plan);
	records_free(r);
	free(p);
}

static void check_text(struct text_stream *s, struct notes *notes)
{
	static const struct read_options csv[] = {
	    {0}, {.backslash = true, .null_text = "NULL"}, {.separator = ',', .separator_form = SEPARATOR_DOUBLED}};
	static const struct read_options json[] = {{0}, {.json_path = "."}, {.json_path = "a[0].rows"}};
	struct file_statement statement = {0};
	struct errmsg em = {0};

	foreign_refuse_text(s->p, s->end, &(struct errmsg){0});
	foreign_refuse_dump(s->p, s->end, &(struct errmsg){0});
	foreign_explain_sql(s->p, s->end, &(struct errmsg){DB_INVALID, "syntax error"});
	statements_begin_here(s->p, s->end);
	for (size_t i = 0; i < sizeof(csv) / sizeof(csv[0]) && text_stream_rewind(s, &em) == DB_OK; i++)
		check_records(csv_records_open(s, &csv[i], notes, &(struct errmsg){0}), notes);
	for (size_t i = 0; i < sizeof(json) / sizeof(json[0]) && text_stream_rewind(s, &em) == DB_OK; i++)
		check_records(json_records_open(s, &json[i], notes, &(struct errmsg){0}), notes);
	for (text_stream_rewind(s, &em); statements_next(s, &statement, &em);) {
		FUZZ_CHECK(statement.len > 0);
		statements_count_mysql_values(&statement, &(struct tally){0});
		statements_find_serial(&statement, &(struct sql_token){0});
		statements_turns_foreign_keys_off(&statement);
		statements_seems_cut_off(&statement);
	}
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct notes notes = {.to = fopen("/dev/null", "w")};
	int fd = memfd_create("input", 0);
	struct text_stream s;

	FUZZ_CHECK(notes.to != NULL && write(fd, data, size) == (ssize_t)size);
	if (size > 0)
		foreign_refuse_binary((const char *)data, (const char *)data + size, &(struct errmsg){0});
	if (text_stream_open(&s, fd, NULL, &(struct errmsg){0}) == DB_OK)
		check_text(&s, &notes);
	text_stream_close(&s);
	close(fd);
	buf_fini(&notes.options);
	fclose(notes.to);
	return 0;
}
