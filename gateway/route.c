/* route.c - see route.h. */
#include "gateway/route.h"

#include "common/client/between_nodes.h"

static bool is_admin_write(enum request_kind kind)
{
	return kind == REQUEST_LOAD || kind == REQUEST_START_FEED || kind == REQUEST_STOP_FEED ||
	       kind == REQUEST_REMOVE_SINK;
}

enum auth_role route_role_needed(enum request_kind kind)
{
	if (kind == REQUEST_CHANGE_REPLICAS || kind == REQUEST_CHANGE_GROUP || kind == REQUEST_ABANDON ||
	    kind == REQUEST_QUERIES || is_admin_write(kind))
		return AUTH_ADMIN;
	return kind == REQUEST_SHIP_WRITE || kind == REQUEST_FILL || kind == REQUEST_REVOKE ? AUTH_WRITE : AUTH_READ;
}

/* A request is forwarded once: the node that took this one for the master looks again rather than wait here. */
static enum route to_master(const struct route_facts *f)
{
	if (f->is_forwarded)
		return ROUTE_REFUSE_NOT_MASTER;
	return f->knows_master ? ROUTE_MASTER : ROUTE_PARK;
}

static enum route to_writer(const struct route_facts *f)
{
	if (!f->is_master)
		return to_master(f);
	return f->place == ROWS_IN_SEVERAL ? ROUTE_GROUP_WRITE : ROUTE_WRITE;
}

static bool may_read_on_replica(const struct route_facts *f)
{
	if (f->lag_ms == UINT64_MAX)
		return false;
	if (f->consistency == QUERY_SESSION)
		return true;
	if (f->consistency != QUERY_STALE)
		return false;
	return f->max_lag_ms == UINT64_MAX || (f->lag_known && f->lag_ms <= f->max_lag_ms);
}

/*
 * The statements cannot be prepared here. With a request_id the request may have been done before (and have dropped its
 * table): the writer looks for its receipt, unless the token does not allow such a write, whose result is then not
 * told. And what this replica's snapshot does not know, such as a table made a moment ago, the master may know.
 */
static enum route route_faulty(const struct route_facts *f)
{
	if (f->has_request_id && f->error != QUERY_FORBIDDEN && f->role >= f->text_role)
		return to_writer(f);
	if (!f->is_master && !f->is_forwarded && f->error == QUERY_SQL_ERROR)
		return to_master(f);
	return ROUTE_REFUSE_FAULTY;
}

/* This node's snapshot may be read. A table that is missing may come with min_lsn, too. */
static enum route route_here(const struct route_facts *f)
{
	bool behind = f->min_lsn > f->visible_lsn;

	switch (f->kind) {
	case REQUEST_READ:
		return behind ? ROUTE_WAIT_FOR_LSN : ROUTE_READ_HERE;
	case REQUEST_LONG_READ:
	case REQUEST_JOIN:
		return behind ? ROUTE_WAIT_FOR_LSN : ROUTE_READ_SLOWLY;
	case REQUEST_SHOW_FEED:
		return behind ? ROUTE_WAIT_FOR_LSN : ROUTE_SHOW;
	case REQUEST_FAULTY:
		return behind ? ROUTE_WAIT_FOR_LSN : route_faulty(f);
	case REQUEST_EXPLAIN:
		return behind ? ROUTE_WAIT_FOR_LSN : ROUTE_EXPLAIN;
	case REQUEST_WRITE:
		return to_writer(f);
	case REQUEST_FILL:
		return f->is_master ? ROUTE_FILL : to_master(f);
	case REQUEST_QUOTED_READ: /* min_lsn may be one of the other cluster, so no node waits for it yet. */
		return f->is_master || !behind ? ROUTE_RESOLVE_NAMES : to_master(f);
	case REQUEST_QUOTED_WRITE:
		return f->is_master ? ROUTE_RESOLVE_NAMES : to_master(f);
	default:
		return ROUTE_PREPARE;
	}
}

/*
 * Without the lease a master answers only the reads that a replica may answer. Writes wait before they are executed: a
 * write that fails, changes nothing or finds its receipt is a read, and no quorum would confirm it.
 */
static bool needs_lease(const struct route_facts *f)
{
	bool may_read = f->kind == REQUEST_SQL || f->kind == REQUEST_READ || f->kind == REQUEST_LONG_READ ||
			f->kind == REQUEST_JOIN || f->kind == REQUEST_QUOTED_READ || f->kind == REQUEST_SHOW_FEED;

	return !may_read || !may_read_on_replica(f);
}

enum route route_of(const struct route_facts *f)
{
	bool shipped = f->kind == REQUEST_SHIP_READ || f->kind == REQUEST_SHIP_WRITE;

	if (f->hops >= HOPS_MAX)
		return ROUTE_REFUSE_HOPS;
	if (f->rank < route_role_needed(f->kind))
		return ROUTE_REFUSE_ROLE;
	if (shipped)
		return ROUTE_OTHER_CLUSTER;
	if (f->kind == REQUEST_QUERIES)
		return ROUTE_SHOW;
	if (f->kind == REQUEST_CANCEL)
		return f->is_master ? ROUTE_CANCEL : to_master(f);
	if (f->kind == REQUEST_SHOW_REPLICAS || f->kind == REQUEST_CHANGE_REPLICAS)
		return f->is_master ? ROUTE_SUPERVISOR : to_master(f);
	/* Any node could keep a group snapshot, but behind a balancer only the master sees all of its requests. */
	if (f->names_snapshot && !f->is_master && !f->is_forwarded && f->knows_master && !may_read_on_replica(f))
		return ROUTE_MASTER;
	/* Other partitions serve their keys whatever becomes of this one's master. A request is only passed on to a newer
	 * catalog, so it cannot circle. */
	if (f->lacks_catalog)
		return f->is_master ? ROUTE_PARK : to_master(f);
	if (f->place == ROWS_UNPLANNED && f->lag_ms != UINT64_MAX)
		return ROUTE_PREPARE;
	if (f->place == ROWS_IN_OTHER_PARTITION)
		return ROUTE_OTHER_PARTITION;
	if (f->place == ROWS_IN_SEVERAL && (f->kind == REQUEST_READ || f->kind == REQUEST_LONG_READ))
		return ROUTE_READ_AT_CUT;
	if (f->is_master && !f->is_ready)
		return ROUTE_PARK;
	if (f->awaits_hosts && needs_lease(f)) /* another founder's cluster may be the one that serves */
		return ROUTE_REFUSE_AWAITED;
	if (f->lacks_lease && needs_lease(f))
		return ROUTE_WAIT_FOR_LEASE;
	if (f->kind == REQUEST_STREAM)
		return f->is_master ? ROUTE_STREAM : to_master(f);
	if (f->kind == REQUEST_STEP)
		return f->is_master ? ROUTE_STEP : to_master(f);
	if (f->kind == REQUEST_CHANGE_GROUP)
		return f->is_master ? ROUTE_SUPERVISOR : to_master(f);
	if (f->kind == REQUEST_SHOW_SINKS || f->kind == REQUEST_SHOW_PARTITIONS || f->kind == REQUEST_ABANDON)
		return f->is_master ? ROUTE_SHOW : to_master(f);
	if (is_admin_write(f->kind))
		return f->is_master ? ROUTE_WRITE : to_master(f);
	if (f->kind == REQUEST_REVOKE)
		return f->is_master ? ROUTE_REVOKE : to_master(f);
	if (f->kind == REQUEST_WRITE_STATE)
		return f->is_master ? ROUTE_WRITE_STATE : to_master(f);
	return f->is_master || may_read_on_replica(f) ? route_here(f) : to_master(f);
}

bool route_reads_locally(enum route route)
{
	return route == ROUTE_READ_HERE || route == ROUTE_READ_SLOWLY || route == ROUTE_READ_AT_CUT ||
	       route == ROUTE_WAIT_FOR_LSN;
}
