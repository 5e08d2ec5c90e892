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

enum query_code backup_form_parse(struct backup_form *f, const char *path, const char *options, bool needs_copy,
				  struct query_error *error)
{
	bool failed = false, vacuums = rqlite_has_option(options, "vacuum");

	*f = (struct backup_form){.kind = BACKUP_PAGES, .content_type = "application/vnd.sqlite3"};
	f->is_slow = rqlite_has_option(options, "slow");
	if (strcmp(path, "/backup") == 0)
		return QUERY_OK;
	f->is_packed = rqlite_has_option(options, "compress");
	if (strcmp(path, "/dump") == 0 || option_is(options, "fmt", "sql", &failed)) {
		if (vacuums)
			return query_error_set(error, QUERY_BAD_REQUEST, "vacuum is for a SQLite file, not for SQL");
		f->kind = BACKUP_SCRIPT;
		f->content_type = "application/sql";
		f->keeps_rowids = option_is(options, "preserve_row_ids", "true", &failed);
		failed = !take_tables(f, options) || failed;
	} else { /* a file of no bytes would not be known as one when it is loaded */
		f->kind = vacuums || needs_copy ? BACKUP_COMPACT : BACKUP_PAGES;
		f->content_type = "application/octet-stream";
	}
	return failed ? query_error_set(error, QUERY_INTERNAL, "out of memory") : QUERY_OK;
}

void backup_form_fini(struct backup_form *f)
{
	free(f->tables);
	buf_fini(&f->names);
}
