/*
 * fuzz_shell.c - what the program `grizzly` reads: a server's answer in JSON, and SQL text.
 *
 * The first byte chooses the output mode and the screen's width. The output is the same however the answer is cut into
 * pieces, and no escape character reaches a terminal.
 */
#include <stdlib.h>

#include "shell/base/screen_text.h"
#include "common/sql/outline.h"
#include "common/sql/splitter.h"
#include "common/sql/statement_kind.h"
#include "common/sql/table_walk.h"
#include "shell/client/json_answer.h"
#include "shell/output/output.h"
#include "shell/session/hints.h"
#include "shell/session/statement_facts.h"
#include "tests/fuzz/fuzz.h"

/* The caller frees the result. */
static char *show(const char *text, size_t len, size_t piece, const struct output_style *style)
{
	char *shown = NULL;
	size_t shown_len = 0;
	FILE *file = open_memstream(&shown, &shown_len);
	struct output output;
	struct result_sink sink = output_init(&output, file, style);
	struct json_answer answer = {.sink = &sink, .has_lines = style->screen_width % 20 != 0};

	for (size_t at = 0; at < len && json_answer_feed(&answer, text + at, piece);)
		at += piece;
	json_answer_fini(&answer);
	FUZZ_CHECK(output_fini(&output) == 0 && fclose(file) == 0);
	return shown;
}

/* The statements are the same whether the text arrives at once or byte by byte. */
static void split(const char *text, size_t len)
{
	struct splitter bytewise = {0};

	for (size_t taken; (taken = splitter_scan(&(struct splitter){0}, text, len)) > 0; text += taken, len -= taken) {
		for (size_t i = 1; i <= taken; i++)
			FUZZ_CHECK(splitter_scan(&bytewise, text, i) == (i == taken ? taken : 0));
		FUZZ_CHECK(text[taken - 1] == ';' && splitter_is_blank(&bytewise, 0));
		statement_examine(text, taken);
		statement_text_read(text, taken);
	}
	statement_examine(text, len);
	statement_text_read(text, len);
}

static void find_tables(const char *text, size_t len)
{
	struct table_walk names = {.lexer = {text, text + len}};
	const struct sql_outline head = sql_outline_head(text, text + len);
	struct sql_token name;

	FUZZ_CHECK(head.verb == VERB_OTHER || (text <= head.name.start && head.name.end <= text + len));
	for (struct sql_lexer list = sql_table_definitions(text, text + len), item; sql_take_item(&list, &item);)
		FUZZ_CHECK(text < item.p && item.end <= text + len);
	while (table_walk_next(&names, USE_READ, &name))
		FUZZ_CHECK(text <= name.start && name.start < name.end && name.end <= text + len);
	buf_fini(&names.outer);
}

static void explain_error(const char *text, size_t len, size_t at)
{
	struct buf marked = {0};

	hint_for(text, len);
	if (at < len)
		screen_put_marked(&marked, text, len, at);
	FUZZ_CHECK(marked.len == 0 || memchr(marked.data, '\033', marked.len) == NULL);
	buf_fini(&marked);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct fuzz_in in = {data, size};
	uint8_t choice = in_u8(&in);
	const struct output_style style = {
	    .mode = choice % (OUTPUT_INSERT + 1), .screen_width = choice / 16 * 10, .plans = true};
	char *whole = show((const char *)in.p, in.left, in.left, &style);
	char *bytewise = show((const char *)in.p, in.left, 1, &style);

	FUZZ_CHECK(strcmp(whole, bytewise) == 0);
	FUZZ_CHECK(style.screen_width == 0 || strchr(whole, '\033') == NULL);
	free(whole);
	free(bytewise);
	split((const char *)in.p, in.left);
	find_tables((const char *)in.p, in.left);
	explain_error((const char *)in.p, in.left, choice);
	return 0;
}
