/* import_options.c - see import_options.h. */
#include "shell/import/import_options.h"

#include <getopt.h>

#include "common/base/integer.h"
#include "engine/query/functions/vector.h"
#include "shell/import/read/csv_split.h"
#include "shell/import/read/foreign.h"

/* The letters only tell the options apart. */
#define CSV_OPTIONS  "sKRbqB0"
#define ROWS_OPTIONS CSV_OPTIONS "tDdacxHNp"

static const struct option known[] = {
    {"format", required_argument, NULL, 'f'},
    {"encoding", required_argument, NULL, 'e'},
    {"dry-run", no_argument, NULL, 'n'},
    {"strict", no_argument, NULL, 'S'},
    {"accept", required_argument, NULL, 'A'},
    {"restart", no_argument, NULL, 'r'},
    {"help", no_argument, NULL, 'h'},
    {"csv", no_argument, NULL, 'f'},
    {"tsv", no_argument, NULL, 'f'},
    {"json", no_argument, NULL, 'f'},
    {"jsonl", no_argument, NULL, 'f'},
    {"sql", no_argument, NULL, 'f'},
    {"exact", no_argument, NULL, 'x'},
    {"type", required_argument, NULL, 't'},
    {"date", required_argument, NULL, 'D'},
    {"decimal", required_argument, NULL, 'd'},
    {"alter", no_argument, NULL, 'a'},
    {"on-conflict", required_argument, NULL, 'c'},
    {"no-foreign-keys", no_argument, NULL, 'F'},
    {"separator", required_argument, NULL, 's'},
    {"skip", required_argument, NULL, 'K'},
    {"skip-row", required_argument, NULL, 'R'},
    {"header", no_argument, NULL, 'H'},
    {"no-header", no_argument, NULL, 'N'},
    {"keep-blanks", no_argument, NULL, 'b'},
    {"no-quotes", no_argument, NULL, 'q'},
    {"backslash", no_argument, NULL, 'B'},
    {"null", required_argument, NULL, '0'},
    {"rows", required_argument, NULL, 'p'},
    {"table", required_argument, NULL, 'T'},
    {NULL, 0, NULL, 0},
};

void import_options_print_help(void)
{
	puts("Usage: grizzly import [OPTION]... FILE|- [TABLE]\n"
	     "Loads CSV, TSV, JSON, JSON Lines, SQL or a SQLite file, also compressed with gzip.\n"
	     "TABLE defaults to the file's name; of a SQLite file it selects one table.\n"
	     "The same command continues an import that was interrupted.\n"
	     "\n"
	     "  --table TABLE       instead of the argument, if a file has the same name\n"
	     "  --dry-run           show the table, the notes and five rows; write nothing\n"
	     "  --strict            stop if there is a note\n"
	     "  --restart           begin at the first row again; deletes nothing\n"
	     "  --format FORMAT     csv, tsv, json, jsonl or sql (default: by content)\n"
	     "  --encoding NAME     such as cp1252 (default: UTF-8, or by byte-order mark)\n"
	     "  --accept WHAT       go on despite a problem that names this option: extra-columns,\n"
	     "                      short-rows, line-breaks, last-rows, nul, gzip-tail or serial\n"
	     "  --no-foreign-keys   do not check them, for rows that refer to later rows\n"
	     "CSV and JSON:\n"
	     "  --exact             take every row and value as grizzly export wrote it\n"
	     "  --type COLUMN=TYPE  TEXT, INTEGER, REAL, NUMERIC, BOOLEAN, BLOB, ANY, or a vector\n"
	     "                      type such as F32_BLOB(384)\n"
	     "  --date COLUMN=FORM  make ISO dates of dmy, mdy, ymd, serial, epoch, epoch-ms;\n"
	     "                      dmy:1969 reads years of two digits as 1969 to 2068;\n"
	     "                      time converts times of day, such as 9:05 PM\n"
	     "  --decimal .|,       the decimal mark\n"
	     "  --alter             add the columns that the table lacks\n"
	     "  --on-conflict skip|replace   for rows whose key is in the table\n"
	     "  --header, --no-header   the first line or array has the names, or is data\n"
	     "JSON:\n"
	     "  --rows PATH         where the rows are: data.items, results.0.rows; . is the top\n"
	     "CSV:\n"
	     "  --separator CHAR    one character, the same one twice, tab, or blanks for aligned\n"
	     "                      columns (default: , ; tab or | by content)\n"
	     "  --skip N            ignore the first N lines\n"
	     "  --skip-row N        leave out the row in line N; up to 64 times\n"
	     "  --keep-blanks       keep blanks around unquoted values and names\n"
	     "  --no-quotes         \" is an ordinary character\n"
	     "  --backslash         \\\", \\n, \\t and \\\\ are escapes, and \\N is NULL\n"
	     "  --null TEXT         NULL's spelling; an empty field is then an empty text\n"
	     "\n"
	     "grizzly --help lists the options of the connection.");
}

static const char *type_named(const char *name)
{
	static const char *const types[] = {"TEXT", "INTEGER", "INT", "REAL", "NUMERIC", "BLOB", "BOOLEAN"};
	bool is_vector =
	    vector_type_shape(name) != 0 && foreign_matches("\\`\\w+\\([0-9]+\\)\\'", name, strchr(name, 0));

	for (size_t i = 0; i < sizeof(types) / sizeof(types[0]); i++)
		if (strcasecmp(name, types[i]) == 0)
			return types[i];
	return strcasecmp(name, "ANY") == 0 ? "" : is_vector ? name : NULL;
}

static bool take_choice(struct plan_options *o, const char *value, bool is_type)
{
	const char *equals = strrchr(value, '=');
	struct column_choice *choice;

	if (equals == NULL || o->choice_count == COLUMN_CHOICES_MAX)
		return false;
	choice = &o->choices[o->choice_count++];
	*choice = (struct column_choice){value, equals - value, type_named(equals + 1), date_format_named(equals + 1)};
	return is_type ? choice->type != NULL : choice->date.form != DATE_NONE;
}

static bool take_accepted(struct read_options *o, const char *name)
{
	static const char *const names[ACCEPT_COUNT] = {[ACCEPT_EXTRA_COLUMNS] = "extra-columns",
							[ACCEPT_SHORT_ROWS] = "short-rows",
							[ACCEPT_LINE_BREAKS] = "line-breaks",
							[ACCEPT_LAST_ROWS] = "last-rows",
							[ACCEPT_NUL] = "nul",
							[ACCEPT_GZIP_TAIL] = "gzip-tail",
							[ACCEPT_SERIAL] = "serial"};

	for (size_t i = 0; i < ACCEPT_COUNT; i++)
		if (strcmp(name, names[i]) == 0)
			return o->accepts[i] = true;
	return false;
}

static bool take_value(struct import_options *o, int letter, char *value)
{
	switch (letter) {
	case 'f':
		o->format = file_format_named(value);
		return o->format != FILE_UNKNOWN;
	case 'e':
		o->encoding = value;
		return true;
	case 'd':
		o->plan.decimal = value[0];
		return strcmp(value, ".") == 0 || strcmp(value, ",") == 0;
	case 'c':
		o->on_conflict = strcmp(value, "skip") == 0 ? CONFLICT_SKIP : CONFLICT_REPLACE;
		return o->on_conflict == CONFLICT_SKIP || strcmp(value, "replace") == 0;
	case 's':
		return csv_set_separator(&o->read, value);
	case 'A':
		return take_accepted(&o->read, value);
	case '0':
		o->read.null_text = value;
		return true;
	case 'p':
		o->read.json_path = value;
		return true;
	case 'T':
		o->table = value;
		o->has_table_option = true;
		return true;
	case 'K':
		return integer_parse(value, 0, INT64_MAX, &o->read.skip_lines);
	case 'R':
		return o->read.skipped_row_count < SKIPPED_ROWS_MAX &&
		       integer_parse(value, 0, INT64_MAX, &o->read.skipped_rows[o->read.skipped_row_count++]);
	default:
		return take_choice(&o->plan, value, letter == 't');
	}
}

static void take_flag(struct import_options *o, int letter, const char *name)
{
	o->dry_run |= letter == 'n';
	o->strict |= letter == 'S';
	o->restart |= letter == 'r';
	o->no_foreign_keys |= letter == 'F';
	o->help |= letter == 'h';
	o->plan.alter |= letter == 'a';
	o->read.header |= letter == 'H';
	o->read.no_header |= letter == 'N';
	o->read.keep_blanks |= letter == 'b';
	o->read.no_quotes |= letter == 'q';
	o->read.backslash |= letter == 'B';
	o->read.exact |= letter == 'x';
	if (letter == 'f')
		o->format = file_format_named(name);
}

enum shell_status import_options_parse(struct import_options *o, int argc, char **argv)
{
	int letter, index = 0;

	optind = 0; /* the shell may have parsed another command before */
	while ((letter = getopt_long(argc, argv, ":h", known, &index)) != -1) {
		if (letter == '?' || letter == ':')
			return shell_report(SHELL_USAGE, "%s %s; try import --help",
					    letter == '?' ? "unknown option" : "a value must follow", argv[optind - 1]);
		if (optarg == NULL)
			take_flag(o, letter, known[index].name);
		else if (!take_value(o, letter, optarg))
			return shell_report(SHELL_USAGE, "--%s cannot be \"%s\"; try import --help", known[index].name,
					    optarg);
		if (strchr(CSV_OPTIONS, letter) != NULL)
			o->csv_option = known[index].name;
		if (strchr(ROWS_OPTIONS, letter) != NULL)
			o->rows_option = known[index].name;
	}
	if (!o->help && (argc - optind < 1 || argc - optind > 2 - o->has_table_option))
		return shell_report(SHELL_USAGE,
				    "usage: import [OPTION]... FILE|- [TABLE]; it takes one file at a time");
	if (o->read.header && o->read.no_header)
		return shell_report(SHELL_USAGE, "--header and --no-header exclude each other");
	o->path = optind < argc ? argv[optind] : NULL;
	o->table = optind + 1 < argc ? argv[optind + 1] : o->table;
	if (o->format == FILE_TSV && o->read.separator == 0)
		o->read.separator = '\t';
	return SHELL_OK;
}
