/* options.c - see options.h. */
#include "shell/options.h"

#include <ctype.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "shell/session/hints.h"

void options_print_help(void)
{
	puts("Usage: grizzly [OPTION]... [SQL]...\n"
	     "       grizzly [OPTION]... import FILE|- [TABLE]       see grizzly import --help\n"
	     "       grizzly [OPTION]... export TABLE|SQL [-o FILE]  see grizzly export --help\n"
	     "       grizzly [OPTION]... dump [TABLE]...             see grizzly dump --help\n"
	     "       grizzly [OPTION]... changes                     see grizzly changes --help\n"
	     "       grizzly [OPTION]... watch SQL                   see grizzly watch --help\n"
	     "Runs SQL from the arguments, from files or from standard input.\n"
	     "On a terminal without these it prompts; .help lists the commands there.\n"
	     "\n"
	     "Connection (default: the cluster in ./data or /var/lib/grizzly):\n"
	     "  --data-dir DIR       take address, token and certificates from this cluster\n"
	     "  --url URL[,URL]...   the next is asked when one fails (or GRIZZLY_URL)\n"
	     "  --token-file FILE    a file with the token (or the token in GRIZZLY_TOKEN)\n"
	     "  --ca-file FILE       the authority to trust for https (or GRIZZLY_CA_FILE)\n"
	     "  --cert-file FILE, --key-file FILE   a client certificate\n"
	     "  --timeout SECONDS    for each statement (the most that the server allows)\n"
	     "  --retry-for SECONDS  how long to try again after a failure (30)\n"
	     "  --consistency LEVEL  linearizable (default), session or stale\n"
	     "  --as-of POSITION     read the past, as of an LSN, an event's id or a time:\n"
	     "                       '2026-12-25 08:00:00' (UTC), -5m, '2 hours ago'\n"
	     "Input:\n"
	     "  -c SQL               the same as SQL without -c\n"
	     "  -f FILE              run this script; - is standard input\n"
	     "  --keep-going         go on after an error; the exit code is still 1\n"
	     "Output (default: box on a terminal, else list):\n"
	     "  --box --line --list --csv --tsv --json --jsonl --markdown --insert[=TABLE]\n"
	     "  --header, --no-header   the columns' names (default: all modes but list)\n"
	     "  --null TEXT          how NULL is shown\n"
	     "  --help, --version\n"
	     "\n"
	     "Exit code: 0 done, 1 SQL failed, 2 wrong usage, 3 unreachable, 130 Ctrl-C.");
}

/* Where the value of the option "--name" or "--name=value" goes; NULL: it is no option with a value. */
static const char **value_place(struct options *o, const char *word)
{
	const struct {
		const char *name;
		const char **place;
	} table[] = {
	    {"--url", &o->target.urls},
	    {"--data-dir", &o->target.data_dir},
	    {"--token-file", &o->target.token_file},
	    {"--ca-file", &o->target.ca_file},
	    {"--cert-file", &o->target.cert_file},
	    {"--key-file", &o->target.key_file},
	    {"--timeout", &o->timeout},
	    {"--retry-for", &o->retry},
	    {"--consistency", &o->consistency},
	    {"--as-of", &o->as_of},
	    {"--null", o->subcommand == NULL ? &o->style.null_text : NULL},
	    {"-nullvalue", o->subcommand == NULL ? &o->style.null_text : NULL},
	};
	size_t len = strcspn(word, "=");

	for (size_t i = 0; i < sizeof(table) / sizeof(table[0]); i++)
		if (strlen(table[i].name) == len && memcmp(word, table[i].name, len) == 0)
			return table[i].place;
	return NULL;
}

static enum shell_status take_flag(struct options *o, const char *word)
{
	const char *name = word + (word[1] == '-' ? 2 : 1); /* -csv, as sqlite3 has it, is taken too */
	const char *advice = hint_for(word, strlen(word));

	if (strncmp(name, "insert=", strlen("insert=")) == 0) {
		o->style.table = strchr(name, '=') + 1;
		name = "insert";
	}
	if (strcmp(name, "header") == 0)
		o->style.header = HEADER_ON;
	else if (strcmp(name, "no-header") == 0 || strcmp(name, "noheader") == 0)
		o->style.header = HEADER_OFF;
	else if (strcmp(name, "keep-going") == 0)
		o->keep_going = true;
	else if (strcmp(name, "version") == 0)
		o->version = true;
	else if (strncmp(name, "token", strlen("token")) == 0)
		return shell_report(
		    SHELL_USAGE,
		    "other users could see a token among the arguments: give --token-file FILE or set GRIZZLY_TOKEN");
	else if (!output_mode_parse(name, &o->style.mode) && !o->help)
		return shell_report(SHELL_USAGE, "unknown option %s; %s", word, advice != NULL ? advice : "try --help");
	return SHELL_OK;
}

/* SQL may begin with a "--" comment, which ends with a line feed. */
static bool is_option(const char *word)
{
	return word[0] == '-' && strchr(word, '\n') == NULL;
}

/* The options with which psql and mysql announce SQL. */
static bool announces_sql(const char *word)
{
	return strcmp(word, "-c") == 0 || strcmp(word, "-e") == 0 || strcmp(word, "--command") == 0 ||
	       strcmp(word, "--execute") == 0;
}

/* Refuses an argument that is meant as a file, a server or a subcommand. None of these is valid SQL or a command. */
static enum shell_status check_is_sql(const char *word)
{
	const char *dot = strrchr(word, '.'), *advice = hint_for(word, strlen(word));
	bool is_one_word = word[strcspn(word, " \t\r\n;*('\"`[")] == '\0';
	bool has_extension = dot != NULL && dot > word && isalpha((unsigned char)dot[1]);
	struct stat file;
	bool exists = (has_extension || strchr(word, '/') != NULL) && stat(word, &file) == 0;

	if (is_one_word && strstr(word, "://") != NULL)
		return shell_report(SHELL_USAGE, "a server is named with --url URL");
	if (exists && S_ISDIR(file.st_mode))
		return shell_report(SHELL_USAGE, "%s is a directory; use grizzly --data-dir %s", word, word);
	if (has_extension && strcasecmp(dot, ".sql") == 0 && (exists || is_one_word))
		return shell_report(SHELL_USAGE, "%s is not SQL; grizzly -f %s runs the file", word, word);
	if (exists || (has_extension && is_one_word))
		return shell_report(SHELL_USAGE, "%s is not SQL; grizzly import %s loads the file into the cluster",
				    word, word);
	if (is_one_word && isalpha((unsigned char)word[0]) && advice != NULL)
		return shell_report(SHELL_USAGE, "%s is not SQL; %s", word, advice);
	return SHELL_OK;
}

/* The subcommand that the first argument which is no option names. It is moved to argv[1]. */
static const struct subcommand *find_subcommand(struct options *o, const struct subcommand *s, int argc, char **argv)
{
	int i = 1;

	while (i < argc && is_option(argv[i]) && strcmp(argv[i], "-f") != 0)
		i += value_place(o, argv[i]) != NULL && strchr(argv[i], '=') == NULL ? 2 : 1;
	for (; i < argc && s->name != NULL; s++) {
		char *name = argv[i];

		if (strcmp(name, s->name) == 0) {
			memmove(argv + 2, argv + 1, (size_t)(i - 1) * sizeof(*argv));
			argv[1] = name;
			return s;
		}
	}
	return NULL;
}

enum shell_status options_parse(struct options *o, const struct subcommand *subcommands, int argc, char **argv)
{
	*o = (struct options){.words = argv, .style.mode = isatty(STDOUT_FILENO) ? OUTPUT_BOX : OUTPUT_LIST};
	o->subcommand = find_subcommand(o, subcommands, argc, argv);
	for (int i = 1; i < argc; i++) {
		char *word = argv[i];
		const char **place = value_place(o, word);
		bool is_script = o->subcommand == NULL && strcmp(word, "-f") == 0;
		bool is_announcement = o->subcommand == NULL && announces_sql(word);

		o->help |= strcmp(word, "--help") == 0 || strcmp(word, "-h") == 0;
		if (place != NULL && strchr(word, '=') != NULL) {
			*place = strchr(word, '=') + 1;
		} else if ((place != NULL || is_script || is_announcement) && i + 1 == argc) {
			return shell_report(SHELL_USAGE, "%s needs a value", word);
		} else if (place != NULL) {
			*place = argv[++i];
		} else if (is_script || o->subcommand != NULL || !is_option(word)) {
			o->words[o->word_count++] = word;
			if (is_script)
				o->words[o->word_count++] = argv[++i];
			else if (o->subcommand == NULL && check_is_sql(word) != SHELL_OK)
				return SHELL_USAGE;
		} else if (strcmp(word, "--") != 0 && !is_announcement && take_flag(o, word) != SHELL_OK) {
			return SHELL_USAGE;
		}
	}
	o->words[o->word_count] = NULL;
	o->as_of = options_fix_position(o->as_of, o->as_of_time);
	return SHELL_OK;
}

const char *options_fix_position(const char *position, char time[TIME_TEXT_MAX])
{
	uint64_t us;

	if (position == NULL || position[strspn(position, ".0123456789")] == '\0' ||
	    !time_text_parse_near(position, clock_wall_us(), TIME_PAST, &us) || us == 0)
		return position;
	time_text_put(us, time);
	return time;
}

enum shell_status options_apply(const struct options *o, struct client *client)
{
	if (o->timeout != NULL &&
	    (!time_text_parse_seconds(o->timeout, &client->timeout_ms) || client->timeout_ms == 0))
		return shell_report(SHELL_USAGE, "--timeout takes seconds from 0.001 to %d", TIME_TEXT_SECONDS_MAX);
	if (o->retry != NULL && !time_text_parse_seconds(o->retry, &client->retry_ms))
		return shell_report(SHELL_USAGE, "--retry-for takes seconds from 0 to %d", TIME_TEXT_SECONDS_MAX);
	if (o->consistency != NULL && !client_set_consistency(client, o->consistency))
		return shell_report(SHELL_USAGE, "--consistency takes linearizable, session or stale");
	if (o->as_of != NULL && o->subcommand != NULL)
		return shell_report(SHELL_USAGE, "--as-of is for SQL, and cannot be used with %s", o->subcommand->name);
	client->as_of = o->as_of;
	return SHELL_OK;
}
