/*
 * wait_for_indexes.c - requests that may need an index which other libraries have computed
 * (engine/query/stale_indexes/index_libraries.h). A replica forwards them. A master holds them until it has rebuilt its
 * indexes.
 */
#include "common/base/clock.h"
#include "engine/query/stale_indexes/stale_indexes.h"
#include "gateway/destinations.h"

bool wait_for_indexes(struct front_request *req)
{
	struct front_worker *w = req->worker;
	struct query_error error;
	const struct roles_view view = role_view(&frontend_get_options(w->frontend)->role);

	if (view.role == WIRE_ROLE_MASTER && view.term == w->reindexed_term)
		return false;
	if (!stale_indexes_find(w->conn, &error) || error.reason != QUERY_REASON_STALE_INDEX) {
		if (view.role == WIRE_ROLE_MASTER && view.ready)
			w->reindexed_term = view.term;
		return false;
	}
	if (clock_mono_ms() >= req->deadline_ms)
		front_request_fail_with(req, &error);
	else if (view.master_http[0] != '\0' && view.contact == MASTER_HEARD && !req->is_forwarded)
		forward_start(req, view.master_http);
	else
		park_request(req);
	return true;
}
