/*
 * route.h - where a client's request goes.
 *
 * The whole decision, and pure: dispatch.c gathers the facts, asks here, and hands the request to its destination. It
 * asks again when the request comes back: a role has changed, an LSN has come, the master could not be reached.
 */
#ifndef GRIZZLY_GATEWAY_ROUTE_H
#define GRIZZLY_GATEWAY_ROUTE_H

#include <stdbool.h>
#include <stdint.h>

#include "common/api/request.h"

/* What a request asks for. */
enum request_kind {
	REQUEST_SQL,             /* statements about tables of this cluster alone, not prepared yet */
	REQUEST_READ,            /* such statements, prepared: they only read */
	REQUEST_LONG_READ,       /* the same, and preparing them took long already; or they have "as_of" */
	REQUEST_WRITE,           /* one of them writes */
	REQUEST_FAULTY,          /* they cannot be prepared on this node's snapshot */
	REQUEST_SHIP_READ,       /* reads tables of one other cluster and nothing else */
	REQUEST_SHIP_WRITE,      /* changes tables of one other cluster */
	REQUEST_JOIN,            /* reads tables of several clusters */
	REQUEST_FILL,            /* changes tables of this cluster by what it reads of others */
	REQUEST_QUOTED_READ,     /* has a "host:port@table", which a newer snapshot may show to be local */
	REQUEST_QUOTED_WRITE,    /* the same, and it may write */
	REQUEST_SHOW_REPLICAS,   /* SHOW REPLICAS */
	REQUEST_CHANGE_REPLICAS, /* ADD REPLICA, REMOVE REPLICA */
	REQUEST_START_FEED,      /* START FEED */
	REQUEST_STOP_FEED,       /* STOP FEED */
	REQUEST_SHOW_FEED,       /* SHOW FEED */
	REQUEST_SHOW_SINKS,      /* SHOW SINKS */
	REQUEST_REMOVE_SINK,     /* REMOVE SINK */
	REQUEST_EXPLAIN,         /* EXPLAIN PARTITIONS */
	REQUEST_SHOW_PARTITIONS, /* SHOW PARTITIONS */
	REQUEST_CHANGE_GROUP,    /* ADD, ALTER or REMOVE PARTITION, REBALANCE PARTITIONS */
	REQUEST_ABANDON,         /* ABANDON PARTITION */
	REQUEST_QUERIES,         /* SHOW QUERIES, SHOW and RESET STATEMENTS, CANCEL QUERY */
	REQUEST_WRITE_STATE,     /* GET /writes/ID: what became of a write */
	REQUEST_STREAM,          /* a pipeline or cursor of libSQL's protocol */
	REQUEST_LOAD,            /* an uploaded script or SQLite file */
	REQUEST_STEP,            /* POST /partition */
	REQUEST_REVOKE,          /* POST /revoke */
	REQUEST_CANCEL,          /* POST /cancel */
};

/* Where its rows are. */
enum rows_place {
	ROWS_IN_CLUSTER,   /* this cluster has no partitions, or the request is not about rows */
	ROWS_UNPLANNED, /* in a group */
	ROWS_IN_THIS_PARTITION,
	ROWS_IN_OTHER_PARTITION,
	ROWS_IN_SEVERAL, /* or it must be rewritten, or changes the schema; or it is faulty */
};

struct route_facts {
	/* The request. */
	enum request_kind kind;
	enum rows_place place;
	enum auth_role role;      /* with which SQLite runs its statements */
	enum auth_role rank;      /* for all else; it is lower for the role migrate */
	enum auth_role text_role; /* REQUEST_FAULTY: the least that its text needs if it writes */
	enum query_code error;    /* REQUEST_FAULTY: why */
	enum query_consistency consistency;
	uint64_t min_lsn;
	uint64_t max_lag_ms;
	unsigned hops;       /* clusters that have passed it on */
	bool names_snapshot; /* it reads or releases a kept one */
	bool has_request_id; /* a write that was done before has a receipt */
	bool is_forwarded;   /* by a node of this cluster that took this one for the master */
	/* This node. */
	bool is_master;
	bool is_ready;     /* a master that serves */
	bool knows_master; /* a replica that knows the master's address */
	bool lacks_lease;  /* a master that may have had a successor when the request came */
	bool awaits_hosts; /* the master of a new cluster in which not all hosts vote yet */
	bool lacks_catalog; /* the partition that sent the request has a newer one */
	bool lag_known;
	uint64_t
	    lag_ms; /* UINT64_MAX: a replica is being rebuilt, nothing may be read here. Master: since its lease ended */
	uint64_t visible_lsn;
};

enum route {
	ROUTE_PREPARE,        /* nowhere yet: prepare the statements, and ask again with what they are */
	ROUTE_RESOLVE_NAMES,  /* nowhere yet: this node's snapshot decides which quoted names are remote */
	ROUTE_READ_HERE,      /* answered at once, on the HTTP worker */
	ROUTE_READ_SLOWLY,    /* to a slow-query thread */
	ROUTE_WRITE,          /* to the writer */
	ROUTE_FILL,           /* to a slow-query thread for the other clusters' rows, then to the writer */
	ROUTE_WRITE_STATE,    /* the master's answer to GET /writes/ID */
	ROUTE_REVOKE,         /* this master revokes a request_id, in all partitions */
	ROUTE_CANCEL,         /* this master ends the requests of a cancel key */
	ROUTE_SHOW,           /* a SHOW statement or CANCEL QUERY, answered by this node */
	ROUTE_STREAM,         /* runs on a stream of this master */
	ROUTE_STEP,           /* this master executes the step */
	ROUTE_SUPERVISOR,     /* which keeps the members; for a change of the group, the mover */
	ROUTE_MASTER,         /* forwarded */
	ROUTE_OTHER_CLUSTER,  /* sent there whole */
	ROUTE_OTHER_PARTITION, /* likewise */
	ROUTE_READ_AT_CUT,    /* reads several partitions */
	ROUTE_GROUP_WRITE,    /* becomes a transaction over the partitions that it needs */
	ROUTE_EXPLAIN,        /* EXPLAIN PARTITIONS, answered from this node's snapshot */
	ROUTE_PARK,           /* waits until there is a master that serves */
	ROUTE_WAIT_FOR_LEASE, /* waits until a majority confirms this master */
	ROUTE_WAIT_FOR_LSN,   /* waits until this node shows min_lsn */
	/* Answered with an error: */
	ROUTE_REFUSE_ROLE,       /* its token does not allow it */
	ROUTE_REFUSE_HOPS,       /* passed on too often: clusters may refer to each other in a circle */
	ROUTE_REFUSE_NOT_MASTER, /* the node that forwarded it looks for the master again */
	ROUTE_REFUSE_AWAITED,    /* the cluster is still being founded */
	ROUTE_REFUSE_FAULTY,     /* the error that preparing it gave */
};

enum route route_of(const struct route_facts *f);
/* Whether the request then reads rows of this node, or waits to. */
bool route_reads_locally(enum route route);
/* The role that a token needs for a request of that kind. What SQL needs beyond reading shows when it is prepared. */
enum auth_role route_role_needed(enum request_kind kind);

#endif
