/* export.c - the command lines of export and dump, and the choice of the writer; see export.h. */
#include "shell/export/export.h"

#include <ctype.h>
#include <getopt.h>
#include <inttypes.h>

#include "common/sql/splitter.h"
#include "common/sql/statement_kind.h"
#include "engine/query/schema_conn.h"
#include "shell/export/copy.h"
#include "shell/export/export_rows.h"
#include "shell/export/whole_file.h"
#include "shell/transfer/file_format.h"

#define ATTEMPTS_MAX 3 /* a file is begun again when a failover cuts the answer and the rows have changed */

#define KEEP_EVERYTHING "--format sql and `grizzly-supervisor backup` keep everything"

struct export_job {
	struct client *client;
	char **subjects; /* tables, or one query */
	size_t subject_count;
	const char *path;  /* NULL: stdout */
	const char *table; /* the name for a query's result in SQL; NULL: not given */
	struct rows_style style;
	bool is_dump, is_format_named, help;
	char *query; /* NULL: tables are copied with their schema */
	struct rows_written rows;
};

static const char dump_help[] = "Usage: grizzly dump [OPTION]... [TABLE]...\n"
				"Writes one snapshot of the database, or of these tables with their indexes and\n"
				"triggers. TABLE may be a pattern with %.\n"
				"\n"
				"  -o, --output FILE  appears only when it is whole; FILE.gz is compressed\n"
				"  --format FORMAT    sql or sqlite (default: by FILE's extension, else sql)\n"
				"\n"
				"grizzly --help lists the options of the connection.";

static const char export_help[] = "Usage: grizzly export [OPTION]... TABLE|SQL\n"
				  "Writes the rows of a table or a query, from one snapshot.\n"
				  "\n"
				  "  -o, --output FILE  appears only when it is whole; FILE.gz is compressed\n"
				  "  --format FORMAT    default: by FILE's extension, else csv\n"
				  "  --csv --tsv --json --jsonl --sql --sqlite   the formats, in short\n"
				  "  --bom              CSV for a spreadsheet: with a byte-order mark, and with '\n"
				  "                     before each text that begins with = + - @, tab or CR\n"
				  "  --separator CHAR   of CSV: one character, or tab\n"
				  "  --decimal .|,      the decimal mark in CSV; the comma makes the separator ;\n"
				  "  --no-header        leave out the names in CSV\n"
				  "  --table NAME       the table for a query's rows in sql and sqlite (result)\n"
				  "\n"
				  "grizzly --help lists the options of the connection.";

/* Numbers and blobs are written without quotes, so none of their characters can separate. */
static bool take_separator(struct rows_style *style, const char *value)
{
	style->separator = file_format_separator(value);
	return !isalnum(style->separator) && strchr("+-.'", style->separator) == NULL;
}

static bool take_decimal(struct rows_style *style, const char *value)
{
	style->decimal = value[0];
	return strcmp(value, ".") == 0 || strcmp(value, ",") == 0;
}

static enum shell_status parse_options(struct export_job *e, int argc, char **argv)
{
	static const struct option known[] = {{"output", required_argument, NULL, 'o'},
					      {"format", required_argument, NULL, 'f'},
					      {"table", required_argument, NULL, 't'},
					      {"bom", no_argument, NULL, 'b'},
					      {"separator", required_argument, NULL, 's'},
					      {"decimal", required_argument, NULL, 'd'},
					      {"no-header", no_argument, NULL, 'N'},
					      {"help", no_argument, NULL, 'h'},
					      {"csv", no_argument, NULL, 'f'},
					      {"tsv", no_argument, NULL, 'f'},
					      {"json", no_argument, NULL, 'f'},
					      {"jsonl", no_argument, NULL, 'f'},
					      {"sql", no_argument, NULL, 'f'},
					      {"sqlite", no_argument, NULL, 'f'},
					      {NULL, 0, NULL, 0}};
	int letter, index = 0;

	optind = 0; /* the shell may have parsed another command before */
	while ((letter = getopt_long(argc, argv, ":ho:", known, &index)) != -1) {
		const char *value = optarg != NULL ? optarg : known[index].name;

		if (letter == '?' || letter == ':')
			return shell_report(SHELL_USAGE, "%s %s; try %s --help",
					    letter == '?' ? "unknown option" : "a value must follow", argv[optind - 1],
					    argv[0]);
		if (letter == 'f' && (e->style.format = file_format_named(value)) == FILE_UNKNOWN)
			return shell_report(SHELL_USAGE, "unknown format \"%s\"; try %s --help", value, argv[0]);
		if ((letter == 's' && !take_separator(&e->style, value)) ||
		    (letter == 'd' && !take_decimal(&e->style, value)))
			return shell_report(SHELL_USAGE, "--%s cannot be \"%s\"; try %s --help", known[index].name,
					    value, argv[0]);
		if (letter == 'o')
			e->path = strcmp(value, "-") != 0 ? value : NULL;
		if (letter == 't')
			e->table = value;
		e->style.for_spreadsheet |= letter == 'b';
		e->style.no_header |= letter == 'N';
		e->help |= letter == 'h';
	}
	e->subjects = argv + optind;
	e->subject_count = argc - optind;
	e->is_format_named = e->style.format != FILE_UNKNOWN;
	if (e->style.format == FILE_UNKNOWN && e->path != NULL)
		e->style.format = file_format_of_path(e->path);
	if (e->style.format == FILE_UNKNOWN)
		e->style.format = e->is_dump ? FILE_SQL : FILE_CSV;
	return SHELL_OK;
}

static const char *usage_error(const struct export_job *e)
{
	const struct rows_style *style = &e->style;

	if (!e->is_dump && e->subject_count != 1)
		return "usage: export [OPTION]... TABLE|SQL [-o FILE]; put a query in quotes";
	if (e->is_dump && !file_format_has_schema(e->style.format))
		return "dump writes sql or sqlite; export writes a table in other formats";
	if (e->path != NULL && file_format_is_foreign(e->path, !e->is_format_named))
		return "the file's extension names a format that export cannot write; the formats are csv, tsv, "
		       "json, jsonl, sql and sqlite (.db), and .gz compresses. For a spreadsheet: --bom -o FILE.csv";
	if ((style->for_spreadsheet || style->no_header || style->separator != 0 || style->decimal != 0) &&
	    style->format != FILE_CSV && style->format != FILE_TSV)
		return "--bom, --separator, --decimal and --no-header are for CSV and TSV";
	if (style->decimal == ',' && style->separator == ',')
		return "--decimal , needs another --separator";
	if (e->table != NULL && (e->is_dump || !file_format_has_schema(e->style.format)))
		return "--table is for export as sql or sqlite";
	if (e->style.format == FILE_SQLITE && (e->path == NULL || whole_file_is_gzip(e->path)))
		return "a SQLite file needs -o FILE, without .gz";
	return NULL;
}

static bool is_one_read(const char *sql, const char *end)
{
	return sql_main_kind_of(sql, end) == SQL_READ && !sql_looks_several(sql, end);
}

/* Decides whether the subject is a table or a query, and sets e->query. */
static enum db_err find_query(struct export_job *e, struct errmsg *em)
{
	const char *subject = e->subjects[0], *end = subject + strlen(subject);

	if (file_format_has_schema(e->style.format) && e->table == NULL &&
	    remote_integer(e->client, em, "SELECT 1 FROM pragma_table_list(%Q) WHERE type <> 'view'", subject) != 0)
		return DB_OK;
	if (remote_exists(e->client, subject, em)) {
		e->query = sqlite3_mprintf("SELECT * FROM \"%w\"", subject);
		e->table = e->table != NULL ? e->table : subject;
	} else if (em->err != DB_OK) {
		return em->err;
	} else if (is_one_read(sql_skip_blank(subject, end), end)) {
		e->query = sqlite3_mprintf("%s", subject);
	} else {
		return errmsg_set(em, DB_NOTFOUND, "no such table, and not a single SELECT: %s", subject);
	}
	return e->query != NULL ? DB_OK : errmsg_set(em, DB_NOMEM, "out of memory");
}

static enum db_err open_database(sqlite3 **db, const struct whole_file *file, struct errmsg *em)
{
	if (file->temporary[0] == '\0')
		return errmsg_set(em, DB_INVALID, "a SQLite file cannot be written to a pipe or a device");
	if (sqlite3_open(file->temporary, db) != SQLITE_OK || schema_conn_set_up(*db, NULL, NULL) != DB_OK ||
	    sqlite3_exec(*db, "PRAGMA journal_mode=OFF; PRAGMA synchronous=OFF; PRAGMA ignore_check_constraints=ON",
			 NULL, NULL, NULL) != SQLITE_OK)
		return errmsg_set(em, DB_IO, "cannot write: %s", sqlite3_errmsg(*db));
	return DB_OK;
}

static void write_copy(struct export_job *e, struct whole_file *file, struct errmsg *em)
{
	struct copy copy = {.client = e->client, .text = file, .em = em, .has_patterns = e->is_dump};

	if (e->style.format == FILE_SQL || open_database(&copy.db, file, em) == DB_OK) {
		if (e->query != NULL)
			copy_query(&copy, e->query, e->table != NULL ? e->table : "result");
		else
			copy_tables(&copy, e->subjects, e->subject_count);
	}
	e->rows =
	    (struct rows_written){copy.rows, {[LOSS_LARGE_ROWS] = copy.large_rows, [LOSS_INDEXES] = copy.left_out}};
	sqlite3_close(copy.db);
}

static void write_file(struct export_job *e, struct errmsg *em)
{
	struct whole_file file;
	int tried = 0;

	if (e->style.separator == 0)
		e->style.separator = e->style.format == FILE_TSV ? '\t' : e->style.decimal == ',' ? ';' : ',';
	do {
		*em = (struct errmsg){0};
		e->rows = (struct rows_written){0};
		if (e->style.format == FILE_SQLITE)
			whole_file_open_database(&file, e->path, em);
		else
			whole_file_open(&file, e->path, em);
		if (em->err == DB_OK && file_format_has_schema(e->style.format))
			write_copy(e, &file, em);
		else if (em->err == DB_OK)
			export_rows(e->client, e->query, &file, &e->style, &e->rows, em);
	} while (whole_file_close(&file, em) == DB_BUSY && file.temporary[0] != '\0' && ++tried < ATTEMPTS_MAX);
}

/* The file stays, because it may serve another program. */
static void fail_if_lossy(const struct rows_written *rows, struct errmsg *em)
{
	static const struct {
		const char *what, *remedy;
	} texts[LOSS_COUNT] = {
	    [LOSS_BAD_TEXTS] = {"texts that are not UTF-8", KEEP_EVERYTHING},
	    [LOSS_LARGE_ROWS] = {"rows that are too large", KEEP_EVERYTHING},
	    [LOSS_INDEXES] = {"indexes that are left out", KEEP_EVERYTHING},
	    [LOSS_FORMULAS] = {"texts that begin like a formula, and got a ' before them",
			       "A spreadsheet needs that; for an import, leave out --bom"},
	    [LOSS_NAMES] = {"names of columns that are empty or too long", "Rename them with AS"},
	};

	for (size_t i = 0; i < LOSS_COUNT && em->err == DB_OK; i++)
		if (rows->losses[i] > 0)
			errmsg_set(em, DB_INVALID,
				   "the output is written, but import cannot restore it; %s: %" PRIu64 ". %s",
				   texts[i].what, rows->losses[i], texts[i].remedy);
}

enum shell_status export_command(struct client *client, int argc, char **argv)
{
	struct export_job *e = &(struct export_job){.client = client, .is_dump = strcmp(argv[0], "dump") == 0};
	struct errmsg em = {0};
	const char *misuse;

	if (parse_options(e, argc, argv) != SHELL_OK)
		return SHELL_USAGE;
	if (e->help || e->client == NULL) {
		puts(e->is_dump ? dump_help : export_help);
		return SHELL_OK;
	}
	misuse = usage_error(e);
	if (misuse != NULL)
		return shell_report(SHELL_USAGE, "%s", misuse);
	if (e->is_dump || find_query(e, &em) == DB_OK)
		write_file(e, &em);
	sqlite3_free(e->query);
	if (em.err == DB_CLOSED && !interrupt_pending()) /* the reader has left, as `head` does */
		return SHELL_OK;
	if (em.err == DB_OK && e->path != NULL)
		fprintf(stderr, "exported %" PRIu64 " row%s to %s\n", e->rows.all, e->rows.all == 1 ? "" : "s",
			e->path);
	fail_if_lossy(&e->rows, &em);
	return remote_report(argv[0], &em);
}
