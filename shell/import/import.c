/* import.c - see import.h. */
#include "shell/import/import.h"

#include <malloc.h>
#include <stdlib.h>

#include "shell/import/job.h"

#define ATTEMPTS_MAX   3         /* the last batch of a killed import may commit after the next import has begun */
#define HEAP_BLOCK_MAX (2 << 20) /* above the size of an ordinary batch */

/* `import *.csv` with two files gives the second one as TABLE. */
static bool is_table_a_file(const struct job *job)
{
	const struct import_options *o = &job->options;
	struct stat table;

	return o->table != NULL && !o->has_table_option && strcmp(o->path, "-") != 0 &&
	       strcmp(o->table, o->path) != 0 && stat(o->table, &table) == 0 && S_ISREG(table.st_mode) &&
	       (strchr(o->table, '.') != NULL || !remote_exists(job->client, o->table, &(struct errmsg){0}));
}

static enum shell_status check_usage(const struct job *job)
{
	const struct import_options *o = &job->options;
	const struct input *in = &job->input;

	if (is_table_a_file(job))
		return shell_report(SHELL_USAGE,
				    "%s is a file, too; import one file at a time, or name the table with --table",
				    o->table);
	if (o->read.json_path != NULL && in->format != FILE_JSON && in->format != FILE_JSONL)
		return shell_report(SHELL_USAGE, "--rows is for JSON; if %s is that, add --format json", o->path);
	if (o->csv_option != NULL && in->format != FILE_CSV && in->format != FILE_TSV)
		return shell_report(SHELL_USAGE, "--%s is for CSV; if %s is that, add --format csv", o->csv_option,
				    o->path);
	if (o->rows_option != NULL && file_format_has_schema(in->format))
		return shell_report(SHELL_USAGE, "--%s is for CSV and JSON, but %s is neither", o->rows_option,
				    o->path);
	if (o->table != NULL && in->format == FILE_SQL)
		return shell_report(SHELL_USAGE, "%s is SQL, which names its tables itself", o->path);
	if (!file_format_has_schema(in->format) && (o->table != NULL ? o->table[0] == '\0' : in->identity[0] != '/'))
		return shell_report(SHELL_USAGE, "name the table: import %s TABLE", o->path);
	return SHELL_OK;
}

static enum db_err attempt(struct job *job, struct errmsg *em)
{
	const struct import_options *o = &job->options;
	struct input *in = &job->input;

	*em = (struct errmsg){0};
	loader_close(&job->loader);
	if (loader_open(&job->loader, job->client, in->identity, o->table != NULL ? o->table : "", o->restart, em) !=
	    DB_OK)
		return em->err;
	if (in->format == FILE_SQLITE)
		import_database(job, em);
	else if (in->format == FILE_SQL)
		import_script(job, em);
	else
		import_rows(job, em);
	progress_clear(&job->checking);
	if (em->err == DB_OK)
		input_check_unchanged(in, em);
	return o->dry_run ? em->err : loader_finish(&job->loader, em);
}

static enum shell_status run(struct job *job)
{
	struct import_options *o = &job->options;
	const char *shown = strcmp(o->path, "-") == 0 ? "standard input" : o->path;
	enum shell_status status;
	struct errmsg em = {0};

	if (input_open(&job->input, o->path, o->format, o->encoding, o->csv_option != NULL, &em) != DB_OK) {
		input_explain(&job->input, &em);
		return remote_report(shown, &em);
	}
	if (check_usage(job) != SHELL_OK)
		return SHELL_USAGE;
	if (job->input.has_gzip_tail && !o->read.accepts[ACCEPT_GZIP_TAIL])
		notes_doubt(&job->notes, NULL, NULL, "--accept gzip-tail",
			    "the bytes after the gzip data would be left out; if they are appended rows, import the "
			    "output of zcat -f < FILE, else use --accept gzip-tail");
	if (o->table == NULL && !file_format_has_schema(job->input.format))
		file_format_split_name(o->table = job->default_table, o->path);
	o->no_foreign_keys |= job->client->foreign_keys_off;
	for (int tried = 1; attempt(job, &em) == DB_BUSY; tried++)
		if (tried == ATTEMPTS_MAX || o->restart)
			break;
	if (em.err != DB_OK)
		input_explain(&job->input, &em);
	status = remote_report(shown, &em);
	loader_print_summary(&job->loader, status == SHELL_OK && !o->dry_run, o->restart);
	return status;
}

enum shell_status import_command(struct client *client, int argc, char **argv)
{
	struct job *job = calloc(1, sizeof(*job));
	enum shell_status status;

	if (job == NULL)
		return shell_report(SHELL_FAILED, "out of memory");
	status = import_options_parse(&job->options, argc, argv);
	if (status == SHELL_OK && (job->options.help || client == NULL)) {
		import_options_print_help();
	} else if (status == SHELL_OK) {
		enum query_consistency chosen = client->consistency;

		client->consistency = QUERY_LINEARIZABLE; /* the bookmark and the schema must be current */
		/* Else glibc keeps the freed copies of a huge row. */
		mallopt(M_MMAP_THRESHOLD, HEAP_BLOCK_MAX);
		mallopt(M_TRIM_THRESHOLD, HEAP_BLOCK_MAX);
		job->client = client;
		job->notes.to = stderr;
		status = run(job);
		loader_close(&job->loader);
		input_close(&job->input);
		buf_fini(&job->notes.options);
		client->consistency = chosen;
	}
	free(job);
	return status;
}
