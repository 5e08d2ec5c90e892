/* brief_read.c - see brief_read.h. */
#include "partition/snapshot/brief_read.h"

#include <assert.h>

#include "engine/query/conn.h"
#include "gateway/destinations.h"

#define RESPONSE_BYTES_MAX ((size_t)64 << 10)

bool brief_read(const struct frontend *f, struct query_conn *c, const struct cut_view *view,
		const struct query_request *request, const struct query_read_limits *limits, struct buf *out)
{
	const struct store_hold earlier = store_get_read_hold(c->db);
	struct query_read_limits budget = *limits;
	struct query_error error = {.statement = -1};
	enum query_outcome outcome;
	struct guard *outer;

	assert(view->hold.is_held && request->claim != NULL && !conn_in_transaction(c));
	if (view->replay_count > 0)
		return false;
	budget.ops_max = frontend_get_options(f)->config->query.inline_ops;
	budget.bytes_max = RESPONSE_BYTES_MAX;
	outer = guard_suspend(); /* A router's SELECT may be running on its connection in memory. */
	store_read_at(c->db, &view->hold);
	outcome = query_read(c, request, &budget, NULL, 0, out, &error);
	store_read_at(c->db, earlier.is_held ? &earlier : NULL);
	guard_resume(outer);
	return outcome == QUERY_ANSWERED;
}
