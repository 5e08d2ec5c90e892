/* read_kept.c - see read_kept.h. */
#include "gateway/read_kept.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "common/base/container.h"
#include "gateway/destinations.h"
#include "gateway/rights.h"

/* ---- the header */

static struct snapshot_key key_of(const struct front_request *req, uint64_t id)
{
	const char *bearer = http_request_bearer(req->http);
	const char *token = bearer != NULL ? bearer : req->query->token;
	const uint64_t seed = req->worker->frontend->fence.process;

	return (struct snapshot_key){token != NULL ? XXH3_64bits_withSeed(token, strlen(token), seed) : 0, id};
}

enum query_code read_kept_receive(struct front_request *req, struct query_error *error)
{
	const char *value = http_request_header(req->http, SNAPSHOT_HEADER);
	struct snapshot_header header;

	if (value == NULL || http_is_subrequest(req->http))
		return QUERY_OK;
	if (!snapshot_header_parse(&header, value))
		return query_error_set(error, QUERY_BAD_REQUEST, "the header " SNAPSHOT_HEADER " is malformed");
	for (size_t i = 0; i < header.release_count; i++)
		kept_snapshots_release(req->worker->frontend->snapshots, key_of(req, header.releases[i]));
	req->snapshot_header = value;
	return QUERY_OK;
}

static struct snapshot_header header_of(const struct front_request *req)
{
	struct snapshot_header header = {0};
	const bool is_valid = req->snapshot_header == NULL || snapshot_header_parse(&header, req->snapshot_header);

	assert(is_valid);
	return header;
}

const char *read_kept_format_header(const struct front_request *req, char out[SNAPSHOT_HEADER_SIZE])
{
	const struct snapshot_header header = header_of(req);

	return snapshot_header_format(out, &header);
}

/* ---- reading */

void read_kept_explain(struct query_error *error)
{
	const struct query_error cause = *error;

	if (cause.code != QUERY_CONFLICT && cause.code != QUERY_REMOTE_ERROR &&
	    cause.reason != QUERY_REASON_STALE_INDEX)
		return;
	query_error_set(error, QUERY_REMOTE_ERROR, "the kept snapshot cannot be read: %s", cause.message);
	error->reason = QUERY_REASON_CUT_GONE;
}

struct kept_read {
	struct slow_reader reader;
	struct frontend *frontend;
	struct kept_snapshot *snapshot;
};

static enum query_outcome run_read(struct slow_reader *reader, const struct slow_read *job)
{
	struct kept_read *r = CONTAINER_OF(reader, struct kept_read, reader);
	enum query_outcome outcome;

	if (r->snapshot->hold.is_held) {
		store_read_at(job->conn->db, &r->snapshot->hold);
		outcome =
		    query_read(job->conn, job->request, job->limits, job->sink, job->started_us, job->out, job->error);
		store_read_at(job->conn->db, NULL);
	} else {
		outcome = shared_cut_read(r->frontend, &r->snapshot->cut, job);
	}
	if (outcome == QUERY_FAILED)
		read_kept_explain(job->error);
	return outcome;
}

static void free_read(struct slow_reader *reader)
{
	struct kept_read *r = CONTAINER_OF(reader, struct kept_read, reader);

	kept_snapshot_return(r->snapshot);
	free(r);
}

void read_kept_slowly(struct front_request *req)
{
	struct kept_read *r = malloc(sizeof(*r));

	if (r == NULL) {
		front_request_fail(req, QUERY_INTERNAL, "out of memory");
		return;
	}
	*r = (struct kept_read){.frontend = req->worker->frontend, .snapshot = req->snapshot};
	r->reader = (struct slow_reader){.read = run_read,
					 .free = free_read,
					 .asks_others = !r->snapshot->hold.is_held,
					 .snapshot_tag = r->snapshot->tag};
	req->snapshot = NULL;
	read_slowly_with(req, &r->reader);
}

bool read_kept_takes(struct front_request *req, enum route route)
{
	const struct snapshot_header header = header_of(req);
	const unsigned partitions = req->plan != NULL ? partition_set_count(req->plan->catalog->members) : 1;
	const bool is_local = route == ROUTE_READ_HERE || route == ROUTE_READ_SLOWLY;
	const bool is_in_group = partitions > 1 && (route == ROUTE_READ_AT_CUT || route == ROUTE_OTHER_PARTITION);
	const struct snapshot_demand demand = {key_of(req, header.id), header.creates, partitions, req->deadline_ms};
	struct query_error error = {.statement = -1};

	assert(req->snapshot == NULL);
	if (header.id == 0 || req->kind != REQUEST_SQL || req->query->min_lsn != 0 || (!is_local && !is_in_group))
		return false;
	if (wait_for_indexes(req) || (partitions == 1 && wait_for_locks(req, req->query->claim)))
		return true;
	req->snapshot = kept_snapshots_borrow(req->worker->frontend->snapshots, &demand);
	if (req->snapshot == NULL)
		return false;
	if (rights_check_request(req->http, req->query, &req->snapshot->hold, &error) != QUERY_OK) {
		front_request_deny(req, &error);
		return true;
	}
	if (partitions > 1)
		req->query->claim = NULL; /* The cut plans the request again. */
	if (partitions == 1 && route == ROUTE_READ_HERE)
		read_here(req);
	else
		read_kept_slowly(req);
	return true;
}
