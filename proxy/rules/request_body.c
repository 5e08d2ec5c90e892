/* request_body.c - see request_body.h. */
#include "proxy/rules/request_body.h"

#include <assert.h>
#include <stdlib.h>

#include "common/json/framer.h"

#define SUCCEEDING_STATEMENT "{\"sql\":\"SELECT 1\"}"
#define FAILING_STATEMENT    "{\"sql\":\"SELECT\"}"

void step_hints_free(struct step_hint *hints, size_t step_count)
{
	for (size_t i = 0; hints != NULL && i < step_count; i++)
		free(hints[i].value);
	free(hints);
}

static void put_text(struct buf *out, const char *text)
{
	json_put_string(out, text, strlen(text));
}

static void put_statement(struct buf *out, struct span stmt, const struct step_hint *hint)
{
	struct span members = span_inside(stmt), first;

	if (hint != NULL && hint->substitute != SUBSTITUTE_NONE) {
		buf_puts(out, hint->substitute == SUBSTITUTE_SUCCESS ? SUCCEEDING_STATEMENT : FAILING_STATEMENT);
		return;
	}
	buf_puts(out, "{\"replay\":");
	if (hint != NULL && hint->value != NULL)
		put_text(out, hint->value);
	else
		buf_puts(out, "true");
	if (span_next(&members, &first))
		buf_put_u8(out, ',');
	span_put(out, (struct span){stmt.p + 1, stmt.end});
}

static void put_work(struct buf *out, const struct request_body *r)
{
	const struct pipeline *p = r->pipeline;
	size_t at = p->work.from;

	for (size_t i = 0; r->wants_values && i < p->step_count; i++) {
		const struct body_range stmt = p->steps[i].stmt;

		if (stmt.to == 0 || p->steps[i].has_replay_member)
			continue;
		assert(at <= stmt.from && stmt.to <= p->work.to);
		buf_put(out, r->text + at, stmt.from - at);
		put_statement(out, (struct span){r->text + stmt.from, r->text + stmt.to},
			      r->hints != NULL ? &r->hints[i] : NULL);
		at = stmt.to;
	}
	buf_put(out, r->text + at, p->work.to - at);
}

static void put_lease(struct buf *out, const struct pipeline *p)
{
	if (p->lease_ms != 0)
		buf_printf(out, ",\"lease_ms\":%u", p->lease_ms);
	for (size_t i = 0; i < p->heartbeat_count; i++) {
		buf_puts(out, i == 0 ? ",\"heartbeats\":[" : ",");
		put_text(out, p->heartbeats[i]);
	}
	if (p->heartbeat_count > 0)
		buf_puts(out, "]");
}

void request_body_put(struct buf *out, const struct request_body *r)
{
	const struct pipeline *p = r->pipeline;

	buf_puts(out, "{\"baton\":"); /* It comes first, so that a node finds it in a body that is too large. */
	if (r->baton[0] != '\0')
		put_text(out, r->baton);
	else
		buf_puts(out, "null");
	if (r->as_pipeline) {
		assert(pipeline_is_cursor(p) && p->work.to != 0);
		buf_puts(out, ",\"requests\":[{\"type\":\"batch\",\"batch\":");
		put_work(out, r);
		buf_puts(out, pipeline_tracks_autocommit(p) ? "},{\"type\":\"get_autocommit\"}]" : "}]");
	} else if (p->work.to != 0) {
		buf_puts(out, pipeline_is_cursor(p) ? ",\"batch\":" : ",\"requests\":");
		put_work(out, r);
	}
	if (r->is_replay || p->is_replay)
		buf_puts(out, ",\"is_replay\":true");
	if (p->wants_plain_rows)
		buf_puts(out, ",\"plain_rows\":true");
	put_lease(out, p);
	buf_puts(out, "}");
}
