/* input.c - see input.h. */
#include "shell/session/input.h"

#include <errno.h>

#include "common/base/text.h"
#include "shell/session/commands.h"
#include "shell/session/statements.h"

#define STATEMENT_BYTES_MAX ((size_t)256 << 20)
#define SCRIPT_DEPTH_MAX    25

bool input_goes_on(const struct session *s, enum shell_status status)
{
	return !s->quit && (status == SHELL_OK || (s->keep_going && status == SHELL_FAILED));
}

static void note(struct input *in, enum shell_status status)
{
	if (status != SHELL_OK)
		in->status = status;
	if (interrupt_pending())
		in->status = SHELL_INTERRUPTED;
}

/* The rest of the input cannot be understood, so it ends even if the session keeps going. */
static bool refuse_hidden_sql(struct input *in, const char *text, size_t len)
{
	if (memchr(text, '\r', len) == NULL || sql_find_hidden(&text, text + len) != SQL_HIDDEN_STATEMENTS)
		return false;
	in->session->place = (struct place){in->file, in->statement_line};
	in->status = session_report(in->session, SHELL_FAILED, SQL_HIDDEN_MESSAGE);
	in->session->quit = in->session->keep_going;
	return true;
}

static void run_statement(struct input *in, size_t from, size_t len)
{
	struct session *s = in->session;
	const char *text = (const char *)in->statement.data + from, *end = text + len;
	const char *sql = in->skips || refuse_hidden_sql(in, text, len) ? end : sql_skip_blank(text, end);

	s->place = (struct place){in->file, in->statement_line};
	for (; text < sql; text++)
		s->place.line += *text == '\n';
	if (sql < end && s->at_prompt) {
		buf_clear(&s->last_statement);
		buf_put(&s->last_statement, sql, (size_t)(end - sql));
	}
	if (sql < end)
		note(in, statements_run(s, sql, (size_t)(end - sql)));
	if (sql < end && s->display.once) {
		note(in, statements_flush(s));
		note(in, display_restore(&s->display));
	}
	in->statement_line = in->line;
}

/* The rest of the input cannot be understood, so it ends even if the session keeps going. */
static void refuse_size(struct input *in)
{
	in->status = shell_report(SHELL_FAILED, "a statement or line is longer than %zu MiB, or memory is short",
				  STATEMENT_BYTES_MAX >> 20);
	in->session->quit = true;
}

static void take_sql(struct input *in, const char *text, size_t len)
{
	struct buf *b = &in->statement;
	size_t from = 0;

	if (b->len == 0)
		in->statement_line = in->line;
	buf_put(b, text, len);
	if (b->failed || b->len > STATEMENT_BYTES_MAX)
		refuse_size(in);
	for (; input_goes_on(in->session, in->status) &&
	       (len = splitter_scan(&in->splitter, (const char *)b->data + from, b->len - from)) > 0;
	     from += len)
		run_statement(in, from, len);
	b->len -= from;
	if (!input_goes_on(in->session, in->status) || splitter_is_blank(&in->splitter, b->len)) {
		if (input_goes_on(in->session, in->status))
			refuse_hidden_sql(in, (const char *)b->data + from, b->len);
		buf_clear(b);
		in->splitter = (struct splitter){0};
	} else if (from > 0) {
		memmove(b->data, b->data + from, b->len);
	}
}

static void take_line(struct input *in, const char *line, size_t len)
{
	size_t indent = 0;

	in->line++;
	while (indent + 1 < len && (line[indent] == ' ' || line[indent] == '\t'))
		indent++;
	if (in->statement.len == 0 && (line[indent] == '.' || line[indent] == '\\')) {
		note(in, statements_flush(in->session));
		in->session->place = (struct place){in->file, in->line};
		if (input_goes_on(in->session, in->status) && !in->skips)
			note(in, commands_run(in->session, line + indent, len - indent));
	} else {
		take_sql(in, line, len);
	}
}

void input_feed(struct input *in, const char *text, size_t len)
{
	for (size_t at = 0, next; at < len && input_goes_on(in->session, in->status); at = next) {
		const char *line_feed = memchr(text + at, '\n', len - at);

		next = line_feed != NULL ? (size_t)(line_feed - text) + 1 : len;
		take_line(in, text + at, next - at);
	}
}

void input_reset(struct input *in)
{
	buf_fini(&in->statement);
	*in = (struct input){.session = in->session};
}

static enum shell_status finish(struct input *in)
{
	if (in->statement.len > 0 && input_goes_on(in->session, in->status))
		run_statement(in, 0, in->statement.len);
	buf_fini(&in->statement);
	return in->status;
}

enum shell_status input_run_text(struct session *s, const char *text, size_t len)
{
	struct input in = {.session = s};

	input_feed(&in, text, len);
	return finish(&in);
}

/* Appends up to the byte `last`, the file's end, or beyond STATEMENT_BYTES_MAX. */
static void read_until(FILE *file, int last, struct buf *out)
{
	for (int c; out->len <= STATEMENT_BYTES_MAX && !out->failed && (c = getc_unlocked(file)) != EOF;) {
		buf_put_u8(out, (uint8_t)c);
		if (c == last)
			break;
	}
}

/* Takes the next line; of a file in UTF-16 all lines. False: the file cannot be read on. */
static bool take_from_file(struct input *in, FILE *file, struct buf *raw)
{
	struct buf converted = {0};
	struct errmsg em = {0};
	const void *text;

	buf_clear(raw);
	read_until(file, '\n', raw);
	if (in->line == 0 && raw->len > 0 && raw->data[0] >= 0xfe)
		read_until(file, EOF, raw);
	text = raw->data;
	if (ferror(file) || interrupt_pending()) /* Ctrl-C also ends a pipe's writer, which looks like the file's end */
		errmsg_errno(&em, errno, "cannot read");
	else if (raw->failed || raw->len > STATEMENT_BYTES_MAX)
		refuse_size(in);
	else if (in->line > 0 || raw->len == 0 || text_to_utf8(&text, &raw->len, &converted, &em) == DB_OK)
		input_feed(in, text, raw->len);
	buf_fini(&converted);
	if (em.err != DB_OK) {
		buf_clear(&in->statement); /* its beginning alone might be valid SQL */
		in->status =
		    interrupt_pending() ? SHELL_INTERRUPTED : shell_report(SHELL_FAILED, "%s: %s", in->file, em.text);
	}
	return em.err == DB_OK && !feof(file);
}

enum shell_status input_run_file(struct session *s, const char *path)
{
	bool is_stdin = strcmp(path, "-") == 0, at_prompt = s->at_prompt;
	struct input in = {.session = s, .file = is_stdin ? "standard input" : path};
	struct place outer = s->place;
	struct buf raw = {0};
	FILE *file;

	if (s->script_depth == SCRIPT_DEPTH_MAX) {
		s->quit = s->keep_going;
		return session_report(s, SHELL_FAILED, "scripts are nested more than %d deep", SCRIPT_DEPTH_MAX);
	}
	if ((file = is_stdin ? stdin : fopen(path, "re")) == NULL)
		return session_report(s, SHELL_FAILED, "cannot open %s: %s", path, strerror(errno));
	s->script_depth++;
	s->at_prompt = false;
	for (bool more = true; more && input_goes_on(s, in.status);)
		more = take_from_file(&in, file, &raw);
	finish(&in);
	s->script_depth--;
	s->at_prompt = at_prompt;
	s->place = outer;
	buf_fini(&raw);
	if (!is_stdin)
		fclose(file);
	return in.status;
}
