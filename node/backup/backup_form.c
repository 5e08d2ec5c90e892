/* backup_form.c - see backup_form.h. */
#include "node/backup/backup_form.h"

#include <stdlib.h>
#include <strings.h>

#include "gateway/dialects/rqlite_request.h"

static bool option_is(const char *options, const char *name, const char *wanted, bool *failed)
{
	struct buf value = {0};
	bool is = rqlite_get_option(options, name, &value) && strcasecmp((const char *)value.data, wanted) == 0;

	*failed = *failed || value.failed;
	buf_fini(&value);
	return is;
}

/* Names with commas between them, and perhaps spaces around them. False: memory is short. */
static bool take_tables(struct backup_form *f, const char *options)
{
	char *rest, *name;

	if (!rqlite_get_option(options, "tables", &f->names))
		return !f->names.failed;
	f->tables = calloc(f->names.len / 2 + 1, sizeof(*f->tables));
	for (rest = (char *)f->names.data; f->tables != NULL && (name = strsep(&rest, ",")) != NULL;) {
		size_t len;

		name += strspn(name, " ");
		for (len = strlen(name); len > 0 && name[len - 1] == ' '; len--)
			name[len - 1] = '\0';
		if (len > 0)
			f->tables[f->table_count++] = name;
	}
	return f->tables != NULL;
}

/* False: the option has another value than these, which end with NULL. */
static bool is_among(const char *options, const char *name, const char *const *values, bool *failed)
{
	while (*values != NULL && !option_is(options, name, *values, failed))
		values++;
	return *values != NULL || !rqlite_has_option(options, name);
}

/* Returns what is wrong with options that would otherwise be ignored, or NULL. */
static const char *find_mistake(const char *options, bool is_script, bool *failed)
{
	static const char *const formats[] = {"sql", "binary", "delete", "", NULL};
	static const char *const flags[] = {"true", "false", NULL};

	if (!is_among(options, "fmt", formats, failed))
		return "fmt must be sql, binary or delete";
	if (!is_among(options, "preserve_row_ids", flags, failed))
		return "preserve_row_ids must be true or false";
	if (is_script && rqlite_has_option(options, "vacuum"))
		return "vacuum is for a SQLite file, not for SQL";
	if (!is_script && rqlite_has_option(options, "tables") && !option_is(options, "tables", "", failed))
		return "a SQLite file has all tables; to select some, use /dump?tables=...";
	return NULL;
}

enum query_code backup_form_parse(struct backup_form *f, const char *path, const char *options, bool needs_copy,
				  struct query_error *error)
{
	bool failed = false;
	const bool is_native = strcmp(path, "/backup") == 0;
	const bool is_script = strcmp(path, "/dump") == 0 || (!is_native && option_is(options, "fmt", "sql", &failed));
	const char *mistake = find_mistake(options, is_script, &failed);

	*f = (struct backup_form){.kind = BACKUP_PAGES, .content_type = "application/vnd.sqlite3"};
	f->is_slow = rqlite_has_option(options, "slow");
	f->is_packed = rqlite_has_option(options, "compress");
	if (is_native &&
	    (f->is_packed || rqlite_has_option(options, "vacuum") || option_is(options, "fmt", "sql", &failed)))
		mistake = "/backup sends the file as it is; for compress, vacuum or fmt=sql, use /db/backup";
	if (mistake != NULL && !failed)
		return query_error_set(error, QUERY_BAD_REQUEST, "%s", mistake);
	if (is_script) {
		f->kind = BACKUP_SCRIPT;
		f->content_type = "application/sql";
		f->keeps_rowids = option_is(options, "preserve_row_ids", "true", &failed);
		failed = !take_tables(f, options) || failed;
	} else if (!is_native) { /* a file of no bytes would not be known as one when it is loaded */
		f->kind = rqlite_has_option(options, "vacuum") || needs_copy ? BACKUP_COMPACT : BACKUP_PAGES;
		f->content_type = "application/octet-stream";
	}
	return failed ? query_error_set(error, QUERY_INTERNAL, "out of memory") : QUERY_OK;
}

void backup_form_fini(struct backup_form *f)
{
	free(f->tables);
	buf_fini(&f->names);
}
