/* commands.c - see commands.h. */
#include "shell/session/commands.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/file/textfile.h"
#include "common/file/write_all.h"
#include "shell/session/hints.h"
#include "shell/session/input.h"
#include "shell/session/inspect.h"
#include "shell/session/statements.h"

#define BLANKS            " \t\r\n"
#define WATCH_SECONDS     2
#define WATCH_SECONDS_MAX 86400
#define EDITED_BYTES_MAX  ((size_t)16 << 20)

/* ---- settings */

static enum shell_status keep_text(char **owned, const char **used, const char *text)
{
	free(*owned);
	*used = *owned = strdup(text);
	return *owned != NULL ? SHELL_OK : shell_report(SHELL_FAILED, "out of memory");
}

static enum shell_status parse_switch(const char *word, bool *on)
{
	if (strcasecmp(word, "on") != 0 && strcasecmp(word, "off") != 0)
		return SHELL_USAGE;
	*on = strcasecmp(word, "on") == 0;
	return SHELL_OK;
}

static enum shell_status set_mode(struct session *s, const struct command_line *line)
{
	if (line->count == 1)
		puts(output_mode_names[s->display.style.mode]);
	else if (!output_mode_parse(line->words[1], &s->display.style.mode))
		return SHELL_USAGE;
	return line->count == 3 ? keep_text(&s->table, &s->display.style.table, line->words[2]) : SHELL_OK;
}

static enum shell_status toggle_line_mode(struct session *s, const struct command_line *line)
{
	enum output_mode *mode = &s->display.style.mode;
	bool on = *mode != OUTPUT_LINE;

	if (line->count == 2 && parse_switch(line->words[1], &on) != SHELL_OK)
		return SHELL_USAGE;
	*mode = on ? OUTPUT_LINE : isatty(STDOUT_FILENO) ? OUTPUT_BOX : OUTPUT_LIST;
	return SHELL_OK;
}

static enum shell_status set_header(struct session *s, const struct command_line *line)
{
	bool on;

	if (parse_switch(line->words[1], &on) != SHELL_OK)
		return SHELL_USAGE;
	s->display.style.header = on ? HEADER_ON : HEADER_OFF;
	return SHELL_OK;
}

static enum shell_status set_null(struct session *s, const struct command_line *line)
{
	return keep_text(&s->null_text, &s->display.style.null_text, line->words[1]);
}

static enum shell_status set_timer(struct session *s, const struct command_line *line)
{
	if (line->count == 2)
		return parse_switch(line->words[1], &s->timer);
	s->timer = !s->timer;
	return SHELL_OK;
}

static enum shell_status set_consistency(struct session *s, const struct command_line *line)
{
	if (line->count == 2)
		return client_set_consistency(s->client, line->words[1]) ? SHELL_OK : SHELL_USAGE;
	puts(client_consistency_names[s->client->consistency]);
	return SHELL_OK;
}

static enum shell_status set_output(struct session *s, const struct command_line *line)
{
	bool is_pipe = line->rest[0] == '|';

	if (line->count == 1 || strcmp(line->words[1], "stdout") == 0)
		return display_restore(&s->display);
	if (line->count > 2 && !is_pipe)
		return SHELL_USAGE;
	return display_redirect(&s->display, is_pipe ? line->rest : line->words[1],
				strcmp(line->words[0], ".once") == 0);
}

/* ---- more input */

static enum shell_status read_script(struct session *s, const struct command_line *line)
{
	enum shell_status status = input_run_file(s, line->words[1]);

	if (s->at_prompt && s->batch.open) { /* the user goes on with the transaction that the script left open */
		if (status == SHELL_OK)
			status = statements_flush(s);
		else
			statements_abort(s);
		s->batch.open = false;
	}
	return status;
}

static enum shell_status watch(struct session *s, const struct command_line *line)
{
	char *behind, *sql, pace[32];
	double seconds = strtod(line->rest, &behind);
	enum shell_status status;

	if (behind == line->rest)
		seconds = WATCH_SECONDS;
	if (!(seconds > 0 && seconds <= WATCH_SECONDS_MAX) || (*behind == '\0' && s->last_statement.len == 0) ||
	    s->display.unpaged)
		return SHELL_USAGE;
	sql = *behind != '\0' ? strdup(behind) : strndup((const char *)s->last_statement.data, s->last_statement.len);
	if (sql == NULL)
		return shell_report(SHELL_FAILED, "out of memory");
	s->display.unpaged = true;
	snprintf(pace, sizeof(pace), "every %g s", seconds);
	do {
		display_redraw(pace);
		status = input_run_text(s, sql, strlen(sql));
	} while (status == SHELL_OK && !s->display.reader_left && !s->quit &&
		 interrupt_sleep((unsigned long)(seconds * 1000)));
	s->display.unpaged = false;
	free(sql);
	return status;
}

static enum db_err run_editor(const struct buf *before, struct buf *after, struct errmsg *em)
{
	char path[] = "/tmp/grizzly-XXXXXX.sql", command[sizeof(path) + 64];
	int fd = mkostemps(path, strlen(".sql"), O_CLOEXEC);
	enum db_err err;

	if (fd < 0)
		return errmsg_errno(em, errno, "cannot create %s", path);
	snprintf(command, sizeof(command), "eval \"${VISUAL:-${EDITOR:-vi}}\" %s", path);
	if (!write_all(fd, before->data, before->len))
		err = errmsg_errno(em, errno, "cannot write %s", path);
	else if (system(command) != 0)
		err = errmsg_set(em, DB_IO, "the editor failed; nothing is executed");
	else
		err = textfile_read(after, AT_FDCWD, path, EDITED_BYTES_MAX, em);
	close(fd);
	unlink(path);
	return err;
}

static enum shell_status edit(struct session *s, const struct command_line *)
{
	struct buf edited = {0};
	struct errmsg em = {0};
	enum shell_status status;

	if (run_editor(&s->last_statement, &edited, &em) != DB_OK)
		status = session_report(s, SHELL_FAILED, "%s", em.text);
	else if (edited.len == 0 ||
		 (edited.len == s->last_statement.len && memcmp(edited.data, s->last_statement.data, edited.len) == 0))
		status = shell_report(SHELL_OK, "the text is empty or unchanged; nothing is executed");
	else
		status = input_run_text(s, (const char *)edited.data, edited.len);
	buf_fini(&edited);
	return status;
}

static enum shell_status run_program(struct session *s, const struct command_line *line)
{
	if (line->rest[0] == '\0')
		return SHELL_USAGE;
	return system(line->rest) == 0 ? SHELL_OK : session_report(s, SHELL_FAILED, "the command failed");
}

static enum shell_status quit(struct session *s, const struct command_line *)
{
	s->quit = true;
	return SHELL_OK;
}

static enum shell_status help(struct session *, const struct command_line *line)
{
	for (const struct command *c = commands; c->name != NULL; c++)
		if (c->help != NULL && strstr(c->name, line->rest) != NULL)
			printf("%s %-*s %s\n", c->name, 25 - (int)strlen(c->name), c->arguments, c->help);
	return SHELL_OK;
}

const struct command commands[] = {
    {".tables", "[PATTERN]", "list tables and views; PATTERN as for LIKE (\\dt)", 0, 1, inspect_tables},
    {".schema", "[PATTERN]", "show CREATE statements (\\d TABLE)", 0, 1, inspect_schema},
    {".indexes", "[PATTERN]", "list the indexes of tables (\\di)", 0, 1, inspect_indexes},
    {".mode", "[MODE] [TABLE]", "box line list csv tsv json jsonl markdown insert", 0, 2, set_mode},
    {"\\x", "[on|off]", "one line for each value, or back", 0, 1, toggle_line_mode},
    {".header", "on|off", "show the columns' names", 1, 1, set_header},
    {".null", "TEXT", "show NULL as TEXT", 1, 1, set_null},
    {".timer", "[on|off]", "show how long each statement takes (\\timing)", 0, 1, set_timer},
    {".once", "FILE", "write the next result to FILE, or to |COMMAND", 1, COMMAND_WORDS_MAX, set_output},
    {".output", "[FILE]", "write all results there; without FILE: stop that", 0, COMMAND_WORDS_MAX, set_output},
    {".read", "FILE", "run a script (\\i)", 1, 1, read_script},
    {".shell", "COMMAND", "run a program (\\!)", 0, -1, run_program},
    {".import", "FILE [TABLE]", "load CSV, JSON, SQL or SQLite; see .import --help", 1, COMMAND_WORDS_MAX, NULL},
    {".export", "TABLE [-o FILE]", "save a table or a query; see .export --help", 1, COMMAND_WORDS_MAX, NULL},
    {".dump", "[TABLE]...", "write the database as SQL", 0, COMMAND_WORDS_MAX, NULL},
    {".backup", "FILE", "save the database as a SQLite file", 1, 1, inspect_backup},
    {".watch", "[SECONDS] [SQL]", "repeat SQL, or the last statement, until Ctrl-C", 0, -1, watch},
    {".edit", "", "change the last statement in $EDITOR and run it", 0, 0, edit},
    {".consistency", "[LEVEL]", "of reads: linearizable, session or stale", 0, 1, set_consistency},
    {".status", "", "show the cluster's nodes", 0, 0, inspect_status},
    {".events", "[COUNT]", "show what happened to the cluster last", 0, 1, inspect_events},
    {".help", "[WORD]", "list the commands", 0, 1, help},
    {".quit", "", "leave (\\q, Ctrl-D)", 0, 0, quit},
    /* Names that sqlite3 and psql have. */
    {".headers", "on|off", NULL, 1, 1, set_header},
    {".nullvalue", "TEXT", NULL, 1, 1, set_null},
    {".exit", "", NULL, 0, 0, quit},
    {".indices", "[PATTERN]", NULL, 0, 1, inspect_indexes},
    {".fullschema", "", NULL, 0, 0, inspect_schema},
    {".system", "COMMAND", NULL, 0, -1, run_program},
    {"\\!", "COMMAND", NULL, 0, -1, run_program},
    {"\\timing", "[on|off]", NULL, 0, 1, set_timer},
    {"\\i", "FILE", NULL, 1, 1, read_script},
    {"\\o", "[FILE]", NULL, 0, COMMAND_WORDS_MAX, set_output},
    {"\\e", "", NULL, 0, 0, edit},
    {"\\watch", "[SECONDS]", NULL, 0, -1, watch},
    {"\\di", "[PATTERN]", NULL, 0, 1, inspect_indexes},
    {"\\dv", "[PATTERN]", NULL, 0, 1, inspect_tables},
    {"\\h", "", NULL, 0, 0, help},
    {"\\d", "[PATTERN]", NULL, 0, 1, inspect_describe},
    {"\\dt", "[PATTERN]", NULL, 0, 1, inspect_tables},
    {"\\q", "", NULL, 0, 0, quit},
    {"\\?", "", NULL, 0, 0, help},
    {NULL, NULL, NULL, 0, 0, NULL},
};

/* ---- from a line to its command */

/* Splits text where it stands. False: a quote stays open, or the words are too many. */
static bool split_words(struct command_line *line, char *text)
{
	while (*(text += strspn(text, BLANKS)) != '\0') {
		bool quoted = *text == '\'' || *text == '"';
		char *end = quoted ? strchr(text + 1, *text) : text + strcspn(text, BLANKS);

		if (end == NULL || line->count == COMMAND_WORDS_MAX)
			return false;
		line->words[line->count++] = text + quoted;
		text = end + (*end != '\0');
		*end = '\0';
	}
	return true;
}

static enum shell_status run_subcommand(struct session *s, struct command_line *line)
{
	const struct subcommand *sub = s->subcommands;
	const char *name = ++line->words[0];
	enum shell_status status;

	if (s->batch.open || shell_stream_has_transaction(&s->stream))
		return session_report(s, SHELL_FAILED, ".%s cannot run inside a transaction", name);
	if (s->client->as_of != NULL)
		return session_report(s, SHELL_FAILED, "--as-of is for SQL, and cannot be used with .%s", name);
	while (strcmp(sub->name, name) != 0)
		sub++;
	status = sub->run(s->client, line->count, line->words);
	return status == SHELL_USAGE ? SHELL_FAILED : status;
}

/* The command of this name, also with psql's "+" behind it; else the only one in .help whose name begins so. */
static const struct command *find_command(const char *name)
{
	size_t len = strlen(name) - (name[0] == '\\' && name[strlen(name) - 1] == '+'), longer = 0;
	const struct command *found = NULL;

	for (const struct command *c = commands; c->name != NULL; c++) {
		if (strncmp(c->name, name, len) == 0 && c->name[len] == '\0')
			return c;
		if (strncmp(c->name, name, len) == 0 && c->help != NULL && name[0] == '.' && longer++ == 0)
			found = c;
	}
	return longer == 1 ? found : NULL;
}

static enum shell_status dispatch(struct session *s, const char *typed, char *copy)
{
	const char *behind_name = typed + strcspn(typed, BLANKS);
	struct command_line line = {.rest = behind_name + strspn(behind_name, BLANKS)};
	bool well_formed = split_words(&line, copy);
	const struct command *c = find_command(line.words[0]);
	const char *advice = hint_for(typed, strlen(typed));
	enum shell_status status = SHELL_USAGE;

	if (c == NULL)
		return session_report(s, SHELL_FAILED, "unknown command %s; %s", line.words[0],
				      advice != NULL ? advice : ".help lists the commands");
	line.words[0] = (char *)c->name;
	if (c->run != NULL && strcmp(line.rest, "--help") == 0) {
		printf("Usage: %s %s   %s\n", c->name, c->arguments, c->help != NULL ? c->help : "");
		return SHELL_OK;
	}
	if (c->arguments_max < 0 ||
	    (well_formed && line.count > c->arguments_min && line.count - 1 <= c->arguments_max))
		status = c->run != NULL ? c->run(s, &line) : run_subcommand(s, &line);
	if (status == SHELL_USAGE)
		return session_report(s, SHELL_FAILED, "usage: %s %s   %s", c->name, c->arguments,
				      c->help != NULL ? c->help : "");
	if (s->display.once && c->run != set_output && c->run != set_mode && c->run != set_header &&
	    display_restore(&s->display) != SHELL_OK)
		return SHELL_FAILED;
	return status;
}

enum shell_status commands_run(struct session *s, const char *line, size_t len)
{
	enum shell_status status;
	char *typed, *copy;

	while (strchr(BLANKS ";", line[len - 1]) != NULL)
		len--;
	typed = strndup(line, len);
	copy = strndup(line, len);
	status = typed != NULL && copy != NULL ? dispatch(s, typed, copy) : shell_report(SHELL_FAILED, "out of memory");
	status = shell_flush_stdout(status);
	if (status != SHELL_OK)
		statements_abort(s);
	free(typed);
	free(copy);
	return status;
}
