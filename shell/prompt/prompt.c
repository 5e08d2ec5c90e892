/* prompt.c - see prompt.h. */
#include "shell/prompt/prompt.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <sys/param.h>
#include <unistd.h>
#include <wchar.h>

#include "config.h"
#include "shell/base/screen_text.h"
#include "shell/prompt/completion.h"
#include "shell/prompt/history.h"
#include "shell/session/input.h"

#define CANDIDATES_SHOWN_MAX 200

/* The terminal marks pasted text, so that its tabs complete nothing. */
#define PASTE_MARKS_ON  "\033[?2004h"
#define PASTE_MARKS_OFF "\033[?2004l"
#define PASTE_BEGIN     "\033[200~"
#define PASTE_END       "\033[201~"

#define REPLACEMENT      L'\ufffd' /* shown for typed bytes that are not UTF-8 */
#define REPLACEMENT_TEXT "\ufffd"

struct prompt {
	struct input input;
	EditLine *editor;
	FILE *terminal; /* not stdout, which .output redirects */
	bool marks_pastes;
	struct typed_history history;
	struct buf entry;     /* the lines of the statement that is being typed */
	bool has_replacement; /* read_key() has put one into this line */
	char unread;          /* the byte behind an incomplete character; 0: none */
};

static struct prompt *prompt_of(EditLine *editor)
{
	void *p = NULL;

	el_get(editor, EL_CLIENTDATA, &p);
	return p;
}

static const char *prompt_text(EditLine *editor)
{
	const struct input *in = &prompt_of(editor)->input;

	if (in->statement.len > 0)
		return "    ...> ";
	return shell_stream_has_transaction(&in->session->stream) ? "grizzly*> " : "grizzly> ";
}

/* ---- keys */

/* Unlike libedit's own reader it does not miss a Ctrl-C that comes between two reads. */
static int read_key(EditLine *editor, wchar_t *key)
{
	struct prompt *p = prompt_of(editor);
	mbstate_t state = {0};
	char c = p->unread;

	p->unread = '\0';
	for (bool is_first = true; (is_first && c != '\0') || interrupt_read_byte(&c); is_first = false) {
		size_t size = mbrtowc(key, &c, 1, &state);

		if (size == (size_t)-1) {
			*key = REPLACEMENT;
			p->has_replacement = true;
			p->unread = is_first ? '\0' : c;
		}
		if (size != (size_t)-2)
			return 1;
	}
	*key = L'\0';
	return -1;
}

/* Reads up to the end mark, and makes one line feed of each line end. libedit has the terminal swap CR and LF. */
static bool read_paste(struct buf *text)
{
	const size_t mark_len = strlen(PASTE_END);

	for (char c, second_half = '\0'; interrupt_read_byte(&c);) {
		bool ends_line = c == '\r' || c == '\n';

		if (ends_line && c == second_half) {
			second_half = '\0';
			continue;
		}
		second_half = !ends_line ? '\0' : c == '\r' ? '\n' : '\r';
		buf_put_u8(text, ends_line ? '\n' : (uint8_t)c);
		if (text->len >= mark_len && memcmp(text->data + text->len - mark_len, PASTE_END, mark_len) == 0) {
			text->len -= mark_len;
			text->data[text->len] = '\0';
			return true;
		}
	}
	return false;
}

static unsigned char on_paste(EditLine *editor, int)
{
	const char *refusal = NULL;
	struct buf text = {0};

	if (read_paste(&text) && text.len > 0) {
		if (!screen_is_text((const char *)text.data, text.len))
			refusal = "is not UTF-8";
		else if (el_insertstr(editor, (const char *)text.data) != 0)
			refusal = "does not fit into memory";
	}
	buf_fini(&text);
	if (refusal == NULL)
		return CC_REFRESH;
	fprintf(prompt_of(editor)->terminal, "\ngrizzly: the pasted text %s; nothing was inserted\n", refusal);
	return CC_REDISPLAY;
}

static void list_candidates(FILE *terminal, const struct completion *c)
{
	size_t width = display_screen_size(fileno(terminal)).ws_col, column = width;
	const char *name = (const char *)c->candidates.data;
	struct buf shown = {0};

	for (size_t i = 0; i < MIN(c->count, CANDIDATES_SHOWN_MAX); i++, name += strlen(name) + 1) {
		size_t needed = screen_width(name, strlen(name)) + 2;

		buf_puts(&shown, column + needed > width ? "\n" : "  ");
		column = column + needed > width ? needed : column + needed;
		screen_put_escaped(&shown, name, strlen(name));
	}
	if (c->count > CANDIDATES_SHOWN_MAX)
		buf_printf(&shown, "\nand %zu more", c->count - CANDIDATES_SHOWN_MAX);
	if (!shown.failed)
		fprintf(terminal, "%.*s\n", (int)shown.len, (const char *)shown.data);
	buf_fini(&shown);
}

static unsigned char apply_completion(struct prompt *p, struct completion *c)
{
	int characters = 0;

	if (c->count == 0)
		return CC_REFRESH_BEEP;
	if (c->count > 1 && c->common_len <= c->word_len) {
		list_candidates(p->terminal, c);
		return CC_REDISPLAY;
	}
	for (size_t i = 0; i < c->word_len; i++)
		characters += (c->word[i] & 0xc0) != 0x80;
	el_deletestr(p->editor, characters);
	c->candidates.data[c->common_len] = '\0';
	el_insertstr(p->editor, (const char *)c->candidates.data);
	if (c->count == 1 && strchr("/(", c->candidates.data[c->common_len - 1]) == NULL)
		el_insertstr(p->editor, " ");
	return CC_REFRESH;
}

/* Then the last key was typed ahead, or pasted at a terminal that has not marked it. */
static bool is_input_waiting(void)
{
	return poll(&(struct pollfd){.fd = STDIN_FILENO, .events = POLLIN}, 1, 0) > 0;
}

static unsigned char on_tab(EditLine *editor, int)
{
	struct prompt *p = prompt_of(editor);
	const LineInfo *line = el_line(editor);
	const struct buf *before = &p->input.statement;
	size_t cursor = (size_t)(line->cursor - line->buffer);
	struct completion c = {0};
	struct buf text = {0};
	unsigned char result;

	if (strspn(line->buffer, " \t") >= cursor)
		return el_insertstr(editor, "\t") == 0 ? CC_REFRESH : CC_ERROR;
	buf_put(&text, before->data, before->len);
	buf_put(&text, line->buffer, (size_t)(line->lastchar - line->buffer));
	if (buf_text(&text) != NULL)
		completion_find(&c, p->input.session->client, (const char *)text.data, before->len + cursor);
	if (!text.failed && is_input_waiting() &&
	    !completion_is_needed(&c, (const char *)text.data, before->len + cursor))
		result = el_insertstr(editor, "\t") == 0 ? CC_REFRESH : CC_ERROR;
	else
		result = apply_completion(p, &c);
	buf_fini(&c.candidates);
	buf_fini(&text);
	return result;
}

static void configure_editor(struct prompt *p)
{
	static const char *const keys[][2] = {
	    {"^I", "complete"},
	    {PASTE_BEGIN, "paste"},
	    {"^R", "em-inc-search-prev"},
	    {"^W", "ed-delete-prev-word"},
	    {"\033[3~", "ed-delete-next-char"},
	    {"\033[1;5C", "em-next-word"},
	    {"\033[1;5D", "ed-prev-word"},
	};

	el_set(p->editor, EL_CLIENTDATA, p);
	el_set(p->editor, EL_EDITOR, "emacs");
	el_set(p->editor, EL_SIGNAL, 1);
	el_set(p->editor, EL_PROMPT, prompt_text);
	el_set(p->editor, EL_GETCFN, read_key);
	el_set(p->editor, EL_HIST, history, p->history.entries);
	el_wset(p->editor, EL_ADDFN, L"complete", L"Complete the word", on_tab);
	el_wset(p->editor, EL_ADDFN, L"paste", L"Insert pasted text", on_paste);
	for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++)
		el_set(p->editor, EL_BIND, keys[i][0], keys[i][1], NULL);
	el_source(p->editor, NULL);
}

/* ---- lines */

/* NULL: Ctrl-C, or the end of the input. */
static const char *read_line(struct prompt *p)
{
	const char *line;
	int count;

	interrupt_clear();
	p->has_replacement = false;
	el_resize(p->editor);
	el_set(p->editor, EL_PREP_TERM, 1); /* before the prompt shows, so that no key is typed in the wrong mode */
	if (p->marks_pastes)
		fputs(PASTE_MARKS_ON, p->terminal);
	line = el_gets(p->editor, &count);
	if (p->marks_pastes)
		fputs(PASTE_MARKS_OFF, p->terminal);
	if (line == NULL)
		fputs(interrupt_pending() ? "^C\n" : "\n", p->terminal);
	fflush(p->terminal);
	return line;
}

/* Words that people type without knowing the commands. */
static const char *with_dot(const char *line)
{
	static const char *const known[] = {".help\n", ".help;\n", ".quit\n", ".quit;\n", ".exit\n", ".exit;\n"};

	for (size_t i = 0; i < sizeof(known) / sizeof(known[0]); i++)
		if (strcasecmp(line, known[i] + 1) == 0)
			return known[i];
	return line;
}

static void drop_entry(struct prompt *p)
{
	buf_fini(&p->entry);
	input_reset(&p->input);
}

static void take_line(struct prompt *p, const char *line)
{
	if (p->entry.len == 0)
		line = with_dot(line);
	if (p->has_replacement && strstr(line, REPLACEMENT_TEXT) != NULL) {
		shell_report(SHELL_FAILED, "the line is not UTF-8 and is not executed; set your terminal to UTF-8");
		p->input.skips = true;
	}
	buf_puts(&p->entry, line);
	input_feed(&p->input, line, strlen(line));
	if (p->input.statement.len > 0)
		return;
	while (p->entry.len > 0 && p->entry.data[p->entry.len - 1] == '\n')
		p->entry.len--;
	if (buf_text(&p->entry) != NULL && !p->input.skips)
		typed_history_add(&p->history, (const char *)p->entry.data);
	drop_entry(p);
}

static void converse(struct prompt *p)
{
	struct session *s = p->input.session;

	fprintf(p->terminal, "Grizzly " PACKAGE_VERSION " at %s. End SQL with \";\". Try .help\n",
		s->client->target.urls.at[0].text);
	s->at_prompt = true;
	while (!s->quit) {
		const char *line = read_line(p);

		if (line != NULL)
			take_line(p, line);
		else if (interrupt_pending())
			drop_entry(p);
		else
			s->quit = true;
	}
	drop_entry(p);
}

enum shell_status prompt_run(struct session *s)
{
	struct prompt p = {.input.session = s, .marks_pastes = display_has_colours()};

	p.terminal = fdopen(fcntl(isatty(STDOUT_FILENO) ? STDOUT_FILENO : STDERR_FILENO, F_DUPFD_CLOEXEC, 0), "w");
	if (p.terminal == NULL)
		return shell_report(SHELL_FAILED, "cannot open the terminal: %s", strerror(errno));
	typed_history_init(&p.history);
	if (p.history.entries != NULL && (p.editor = el_init("grizzly", stdin, p.terminal, stderr)) != NULL) {
		configure_editor(&p);
		converse(&p);
		el_end(p.editor);
	}
	typed_history_fini(&p.history);
	fclose(p.terminal);
	return s->quit ? SHELL_OK : shell_report(SHELL_FAILED, "out of memory");
}
