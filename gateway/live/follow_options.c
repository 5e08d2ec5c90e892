/* follow_options.c - see follow_options.h. */
#include "gateway/live/follow_options.h"

#include <stdlib.h>

enum { AFTER, SNAPSHOT, TABLES, FOLLOW };
static const char *const names[] = {"after", "snapshot", "tables", "follow", NULL};

static enum query_code read_flag(bool *flag, const struct follow_options *o, int option, struct query_error *error)
{
	const char *value = o->live.own[option];

	if (value == NULL)
		return QUERY_OK;
	*flag = strcmp(value, "1") == 0 || strcmp(value, "true") == 0;
	if (*flag || strcmp(value, "0") == 0 || strcmp(value, "false") == 0)
		return QUERY_OK;
	return query_error_set(error, QUERY_BAD_REQUEST, "\"%s\" must be 0 or 1", names[option]);
}

/* One allocation holds the pointers and, after them, the names. */
static enum query_code read_tables(struct follow_options *o, const char *list, struct query_error *error)
{
	size_t count = 1;
	char *rest;

	for (const char *p = list; *p != '\0'; p++)
		count += *p == ',';
	o->filter = list;
	o->tables = malloc(count * sizeof(*o->tables) + strlen(list) + 1);
	if (o->tables == NULL)
		return query_error_set(error, QUERY_INTERNAL, "out of memory");
	for (rest = strcpy((char *)(o->tables + count), list); rest != NULL; o->table_count++) {
		o->tables[o->table_count] = strsep(&rest, ",");
		if (o->tables[o->table_count][0] == '\0')
			return query_error_set(error, QUERY_BAD_REQUEST,
					       "\"tables\" must be a comma-separated list of table names");
	}
	return QUERY_OK;
}

enum query_code follow_options_parse(struct follow_options *o, const char *text, const char *last_event_id,
				     struct query_error *error)
{
	bool resumes = last_event_id != NULL && last_event_id[0] != '\0';
	const char *after;

	*o = (struct follow_options){.follows = true, .filter = ""};
	if (live_options_parse(&o->live, text, names, error) != QUERY_OK ||
	    read_flag(&o->wants_snapshot, o, SNAPSHOT, error) != QUERY_OK ||
	    read_flag(&o->follows, o, FOLLOW, error) != QUERY_OK ||
	    (o->live.own[TABLES] != NULL && read_tables(o, o->live.own[TABLES], error) != QUERY_OK))
		return error->code;
	after = resumes ? last_event_id : o->live.own[AFTER];
	o->wants_snapshot = o->wants_snapshot && !resumes;
	if (after != NULL && o->wants_snapshot)
		return query_error_set(error, QUERY_BAD_REQUEST, "give either \"after\" or snapshot=1, not both");
	if (after != NULL && !feed_after_parse(&o->after, after))
		return query_error_set(error, QUERY_BAD_REQUEST,
				       "%s must be an id, an LSN, a time in RFC 3339 (with %%2B for a +) or oldest",
				       resumes ? "Last-Event-ID" : "\"after\"");
	if (o->after.kind == FEED_AFTER_LSN && o->after.number > o->live.min_lsn)
		o->live.min_lsn = o->after.number;
	return QUERY_OK;
}

void follow_options_fini(struct follow_options *o)
{
	buf_fini(&o->live.decoded);
	free(o->tables);
}
