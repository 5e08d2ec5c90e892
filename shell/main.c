/* main.c - the program `grizzly`: the SQL shell, import and export. */
#include <langinfo.h>
#include <locale.h>

#include "config.h"
#include "shell/export/export.h"
#include "shell/import/import.h"
#include "shell/options.h"

/* With --help among the arguments, run() gets no client. */
static const struct subcommand subcommands[] = {
    {"import", import_command},
    {"export", export_command},
    {"dump", dump_command},
    {NULL, NULL},
};

/* The database's text is UTF-8 whatever the locale says. Numbers keep the C locale. */
static void use_utf8(void)
{
	if (setlocale(LC_CTYPE, "") == NULL || strcmp(nl_langinfo(CODESET), "UTF-8") != 0)
		setlocale(LC_CTYPE, "C.UTF-8");
}

static enum shell_status run_shell(struct client *client, const struct options *o)
{
	struct output output;
	struct result_sink sink = output_init(&output, stdout, &o->style);
	struct query_error error;
	enum shell_status status = SHELL_OK;

	for (int i = 0; i < o->word_count && status == SHELL_OK; i++)
		status = client_sql(client, o->words[i], strlen(o->words[i]), &sink, &error);
	if (output_fini(&output) != 0)
		return shell_report(SHELL_FAILED, "cannot write: %s", strerror(output.failure));
	return status == SHELL_OK ? status : shell_report(status, "%s", error.message);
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
	enum shell_status status = options_parse(&o, subcommands, argc, argv);

	if (status != SHELL_OK)
		return status;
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
	return status;
}
