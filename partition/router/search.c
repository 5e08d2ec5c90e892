/* search.c - partition_search(). The SELECT is a write job, so it follows the writes that are already queued. */
#include <stdlib.h>

#include "gateway/destinations.h"
#include "partition/router/round.h"

static void on_round(struct round *r)
{
	struct partition_search *s = r->arg;
	struct query_value value;

	for (unsigned p = 0; (p = partition_set_next(r->to, p)) != 0;) {
		const struct query_error *error = &r->parts[p].error;
		struct rd rows = round_rows(r, p);

		if (error->code != QUERY_OK && error->code != QUERY_SQL_ERROR) {
			query_error_set(&s->error, error->code, "%s", error->message);
		} else if (step_read_row(&rows, &value, 1) && value.type == QUERY_INTEGER) {
			s->value = value.integer;
			s->found = p;
		}
	}
	round_clear(r);
	free(r);
	s->done(s);
}

void partition_search(struct partition_search *s, const struct front_request *req, const struct catalog *catalog,
		      const char *select, const char *text)
{
	struct round *r = malloc(sizeof(*r));

	*s = (struct partition_search){.done = s->done};
	if (r == NULL) {
		query_error_set(&s->error, QUERY_INTERNAL, "out of memory");
		s->done(s);
		return;
	}
	*r = (struct round){catalog, catalog->members, .deadline_ms = req->deadline_ms, .done = on_round, .arg = s};
	round_start_sql(r, req->worker, select,
			&(struct query_param){.value = {QUERY_TEXT, .data = {text, strlen(text)}}}, 1);
}
