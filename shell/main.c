/* main.c - the program `grizzly`: the SQL shell and its subcommands. */
#include <errno.h>
#include <fcntl.h>
#include <langinfo.h>
#include <locale.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/sql/library.h"
#include "config.h"
#include "shell/export/export.h"
#include "shell/follow.h"
#include "shell/import/import.h"
#include "shell/options.h"
#include "shell/prompt/prompt.h"
#include "shell/session/input.h"
#include "shell/session/statements.h"

/* With --help among the arguments, run() gets no client. */
static const struct subcommand subcommands[] = {
    {"import", import_command},   {"export", export_command}, {"dump", export_command},
    {"changes", changes_command}, {"watch", watch_command},   {NULL, NULL},
};

/* The database's text is UTF-8 whatever the locale says. Numbers keep the C locale. */
static void use_utf8(void)
{
	if (setlocale(LC_CTYPE, "") == NULL || strcmp(nl_langinfo(CODESET), "UTF-8") != 0)
		setlocale(LC_CTYPE, "C.UTF-8");
}

/* A file or socket must not get the number of a closed standard stream, or it would get that stream's text. The
 * placeholder is opened in the wrong direction, so using the stream still fails. */
static bool reserve_standard_streams(void)
{
	for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++)
		if (fcntl(fd, F_GETFD) < 0 && open("/dev/null", fd == STDIN_FILENO ? O_WRONLY : O_RDONLY) != fd)
			return false;
	return true;
}

static enum shell_status run_arguments(struct session *s, char **words)
{
	enum shell_status failure = SHELL_OK;

	for (; *words != NULL && input_goes_on(s, failure); words++) {
		enum shell_status status =
		    strcmp(*words, "-f") == 0 ? input_run_file(s, *++words) : input_run_text(s, *words, strlen(*words));

		if (status != SHELL_OK) {
			failure = status;
			statements_abort(s); /* as after a .read that fails */
		}
	}
	return failure;
}

static enum shell_status run_shell(struct client *client, const struct options *o)
{
	struct session s = {.client = client,
			    .stream.client = client,
			    .subcommands = subcommands,
			    .display.style = o->style,
			    .keep_going = o->keep_going};
	enum shell_status status, closed;

	/* The environment must not change once the proxy's thread runs. */
	setenv("LESS", "FRX", 0); /* The pager passes colours on, and leaves the text on the screen. */
	setenv("LESSCHARSET", "utf-8", 0);
	if (o->word_count > 0)
		status = run_arguments(&s, o->words);
	else
		status = isatty(STDIN_FILENO) ? prompt_run(&s) : input_run_file(&s, "-");
	closed = session_fini(&s);
	return status != SHELL_OK || s.at_prompt ? status : closed;
}

static enum shell_status run(const struct options *o)
{
	struct client client;
	enum shell_status status = client_init(&client, &o->target);

	if (status == SHELL_OK)
		status = options_apply(o, &client);
	if (status == SHELL_OK)
		status = o->subcommand != NULL ? o->subcommand->run(&client, o->word_count, o->words)
					       : run_shell(&client, o);
	client_fini(&client);
	return status;
}

int main(int argc, char **argv)
{
	struct options o;
	struct errmsg em;
	enum shell_status status = options_parse(&o, subcommands, argc, argv);

	if (status != SHELL_OK)
		return status;
	if (!reserve_standard_streams())
		return shell_report(SHELL_FAILED, "cannot open /dev/null: %s", strerror(errno));
	if (sql_library_start(&em) != DB_OK)
		return shell_report(SHELL_FAILED, "%s", em.text);
	use_utf8();
	interrupt_install();
	if (o.help && o.subcommand != NULL)
		status = o.subcommand->run(NULL, o.word_count, o.words);
	else if (o.help)
		options_print_help();
	else if (o.version)
		puts("grizzly " PACKAGE_VERSION);
	else
		status = run(&o);
	return shell_flush_stdout(status);
}
