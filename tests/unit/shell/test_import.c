/* test_import.c - numerals, dates, and rows that lie across the edge of the reader's window. */
#include <sys/mman.h>
#include <unistd.h>

#include "shell/import/read/numeral.h"
#include "shell/import/read/records.h"
#include "shell/import/types/dates.h"
#include "tests/unit/unit.h"

static void test_numerals_become_json(void)
{
	static const struct {
		const char *text;
		char mark;
		const char *json; /* "": no number */
	} cases[] = {
	    {"-.50", '.', "-0.5"},
	    {"5.", '.', "5.0"},
	    {"+007", '.', "7"},
	    {"1'234.5", '.', "1234.5"},
	    {"1.234.567,8", ',', "1234567.8"},
	    {"1,2E-03", ',', "1.2e-03"},
	    {"0,123", '.', ""},
	    {"1234,567", '.', ""},
	    {"1,23", '.', ""},
	    {"1,234 567", '.', ""},
	    {"1,", ',', ""},
	    {"-", '.', ""},
	    {".", '.', ""},
	    {"1e", '.', ""},
	    {"0x10", '.', ""},
	    {"1.2.3", '.', ""},
	};

	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		struct numeral n;
		bool ok = numeral_parse(&n, cases[i].text, strlen(cases[i].text), cases[i].mark);

		CU_ASSERT_STRING_EQUAL(ok ? n.json : "", cases[i].json);
	}
}

static void test_dates_become_iso(void)
{
	static const struct {
		const char *text;
		enum date_form form;
		const char *iso; /* "": no date */
	} cases[] = {
	    {"29.2.2024", DATE_DMY, "2024-02-29"},
	    {"29.2.2023", DATE_DMY, ""},
	    {"1/2/24", DATE_MDY, ""},
	    {"13/1/2024", DATE_MDY, ""},
	    {"Sept 3, 2024 12:05 am", DATE_MDY, "2024-09-03 00:05:00"},
	    {"20240131", DATE_YMD, "2024-01-31"},
	    {"2024111", DATE_YMD, ""},
	    {"2024-01-31T10:00:01.25+01:00", DATE_DMY, "2024-01-31 10:00:01.25+01:00"},
	    {"1.1.2024 24:00", DATE_DMY, ""},
	    {"45322", DATE_SERIAL, "2024-01-31"},
	    {"45322.75", DATE_SERIAL, "2024-01-31 18:00:00"},
	    {"86400", DATE_EPOCH, "1970-01-02 00:00:00"},
	    {"1706659200000", DATE_EPOCH, ""},
	    {"-1", DATE_EPOCH_MS, "1969-12-31 23:59:59.999"},
	};

	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		char iso[DATE_SIZE];
		bool ok = date_to_iso(iso, cases[i].text, strlen(cases[i].text), cases[i].form);

		CU_ASSERT_STRING_EQUAL(ok ? iso : "", cases[i].iso);
	}
}

/* The rows are in lines 2 and 3, and their second value is é"x. */
static void check_file(int fd, bool is_json)
{
	struct notes notes = {.to = stderr};
	struct text_stream s;
	struct errmsg em = {0};
	struct records *r;

	UNIT_OK(text_stream_open(&s, fd, NULL, &em), &em);
	r = is_json ? json_records_open(&s, &(struct read_options){0}, &notes, &em)
		    : csv_records_open(&s, &(struct read_options){.separator = ','}, &notes, &em);
	CU_ASSERT_FATAL(r != NULL && r->rewind(r, &em) == DB_OK);
	for (uint64_t line = 2; line <= 3; line++) {
		CU_ASSERT_FATAL(r->next(r, &em));
		CU_ASSERT(r->line == line && r->cells[1].len == 4 && memcmp(r->cells[1].text, "é\"x", 4) == 0);
	}
	CU_ASSERT(!r->next(r, &em) && em.err == DB_OK);
	records_free(r);
	text_stream_close(&s);
}

static void check_every_edge(const char *head, const char *tail)
{
	for (size_t inside = 0; inside <= strlen(tail); inside++) {
		int fd = memfd_create("file", 0);

		CU_ASSERT(dprintf(fd, "%-*s%s", (int)(TEXT_STREAM_READ_BYTES - inside), head, tail) > 0);
		check_file(fd, head[0] == '[');
		close(fd);
	}
}

static void test_the_window_may_end_at_any_byte(void)
{
	check_every_edge("a,b\r\n\"", "\",\"é\"\"x\"\r\n1,é\"x\r\n");
	check_every_edge("[", "\r\n{\"a\":1,\"b\":\"é\\\"x\"},\r\n{\"b\":\"é\\\"x\"}]");
}

int main(void)
{
	static const struct unit_test tests[] = {
	    {"numerals become JSON", test_numerals_become_json},
	    {"dates become ISO", test_dates_become_iso},
	    {"the window may end at any byte", test_the_window_may_end_at_any_byte},
	    {NULL, NULL}};

	return unit_run("import", tests);
}
