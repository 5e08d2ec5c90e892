/* inspect.c - see inspect.h. */
#include "shell/session/inspect.h"

#include <sqlite3.h>

#include "common/sql/copy_steps.h"
#include "shell/export/whole_file.h"
#include "shell/output/value_text.h"
#include "shell/transfer/remote.h"

#define EVENTS_SHOWN 20

static enum shell_status list_objects(struct session *s, const struct command_line *line, const char *column,
				      const char *condition, const char *order)
{
	const char *pattern = line->count > 1 ? line->words[1] : "%";
	char *sql =
	    sqlite3_mprintf("SELECT %s FROM sqlite_schema WHERE " INSPECT_USER_OBJECTS
			    " AND name NOT GLOB '_grizzly_*' AND %s AND (tbl_name LIKE %Q OR name LIKE %Q) ORDER BY %s",
			    column, condition, pattern, pattern, order);
	const struct output_style plain = {.mode = OUTPUT_LIST};
	struct submission what = {.sql = sql, .style = &plain};
	enum shell_status status;

	if (sql == NULL)
		return shell_report(SHELL_FAILED, "out of memory");
	what.len = strlen(sql);
	status = session_explain(s, &what, session_submit(s, &what));
	if (status == SHELL_OK && s->at_prompt && s->display.output.rows == 0)
		fputs("none found\n", stderr);
	sqlite3_free(sql);
	return status;
}

enum shell_status inspect_tables(struct session *s, const struct command_line *line)
{
	return list_objects(s, line, "name", "type IN ('table', 'view')", "name");
}

/* The caller's next request meets an error again. */
static bool has_partitions(struct session *s)
{
	return remote_integer(s->client, &(struct errmsg){0}, COPY_FIND_CATALOG) != 0;
}

enum shell_status inspect_schema(struct session *s, const struct command_line *line)
{
	static const char with_alter[] = "sql || ';' || ifnull((SELECT char(10) || " COPY_ALTER " || ';' "
					 "FROM _grizzly_tables g WHERE type = 'table' AND g.name = tbl_name), '')";

	return list_objects(s, line, has_partitions(s) ? with_alter : "sql || ';'", "sql IS NOT NULL", "rowid");
}

enum shell_status inspect_describe(struct session *s, const struct command_line *line)
{
	return line->count > 1 ? inspect_schema(s, line) : inspect_tables(s, line);
}

enum shell_status inspect_indexes(struct session *s, const struct command_line *line)
{
	return list_objects(s, line, "name", "type = 'index'", "name");
}

/* Gets a document, and shows some keys of each object in its array `list`. */
static enum shell_status show_objects(struct session *s, const char *path, const char *list, const char *const *keys,
				      size_t count)
{
	struct query_value values[8];
	struct query_error error;
	struct result_sink sink;
	struct json *answer;
	enum shell_status status = client_get_json(s->client, path, &answer, &error);
	bool ok;

	if (status != SHELL_OK)
		return session_report(s, status, "%s", error.message);
	sink = display_begin(&s->display, NULL);
	ok = sink.columns(sink.arg, keys, count);
	for (struct json *object = json_first(json_get(answer, list)); ok && object != NULL;
	     object = json_next(object)) {
		for (size_t i = 0; i < count; i++) {
			const struct json *v = json_get(object, keys[i]);

			values[i] = value_of_string(v != NULL ? json_as_string(v) : "");
			if (json_type_of(v) == JSON_INTEGER)
				values[i] = (struct query_value){.type = QUERY_INTEGER, .integer = json_as_int(v)};
		}
		ok = sink.row(sink.arg, values, count);
	}
	if (ok)
		sink.end(sink.arg, 0);
	json_free(answer);
	return display_end(&s->display);
}

enum shell_status inspect_status(struct session *s, const struct command_line *)
{
	static const char *const keys[] = {"id", "http", "role", "state", "member", "applied_lsn", "lag_ms"};

	return show_objects(s, "/cluster", "nodes", keys, sizeof(keys) / sizeof(keys[0]));
}

enum shell_status inspect_events(struct session *s, const struct command_line *line)
{
	static const char *const keys[] = {"time", "event", "node", "text"};
	int64_t count = EVENTS_SHOWN;
	char path[64];

	if (line->count > 1 && (!json_parse_int(line->words[1], strlen(line->words[1]), &count) || count < 1))
		return SHELL_USAGE;
	snprintf(path, sizeof(path), "/events?last=%lld", (long long)count);
	return show_objects(s, path, "events", keys, sizeof(keys) / sizeof(keys[0]));
}

enum shell_status inspect_backup(struct session *s, const struct command_line *line)
{
	enum shell_status status = SHELL_OK;
	struct errmsg em = {0};
	struct query_error error;
	struct whole_file copy;

	if (s->client->as_of != NULL)
		return session_report(s, SHELL_FAILED,
				      ".backup copies the current state, and cannot be used with --as-of");
	if (whole_file_open_database(&copy, line->words[1], &em) == DB_OK)
		status = client_download(s->client, "/db/backup", copy.stream, &error); /* all partitions */
	if (status != SHELL_OK)
		errmsg_set(&em, DB_IO, "%s", error.message);
	if (whole_file_close(&copy, &em) == DB_OK)
		return SHELL_OK;
	return session_report(s, status != SHELL_OK ? status : SHELL_FAILED, "%s", em.text);
}
