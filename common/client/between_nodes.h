/*
 * between_nodes.h - what a node says to another one, beside the request, when it asks for a client of its own.
 *
 * Used by gateway/ (requests sent on whole) and federation (requests for rows). The headers that the server itself
 * acts on are in common/http/server.h.
 */
#ifndef GRIZZLY_COMMON_CLIENT_BETWEEN_NODES_H
#define GRIZZLY_COMMON_CLIENT_BETWEEN_NODES_H

/* How often a request has been passed on between nodes because of the tables it names; beyond the limit it is
 * refused. */
#define HOPS_HEADER "Grizzly-Hops"
#define HOPS_MAX    4u

/* Says that a node has forwarded the request already: it is not forwarded twice. */
#define FORWARDED_HEADER "Grizzly-Forwarded"
/* With it: how much of the request's time is left. */
#define FORWARDED_TIMEOUT_HEADER "Grizzly-Timeout-Ms"

/* A write that is still executing when its connection closes is undone. Without it only reads end then. */
#define CANCEL_HEADER "Grizzly-Cancel-On-Close"

/* Another partition has sent the request whole to this one. The value is the version of the sender's catalog. */
#define PARTITION_HEADER "Grizzly-Partition"

/* The write comes from a stream: see query_request.reports_counters. */
#define COUNTERS_HEADER "Grizzly-Counters"
/* See query_request.leaves_key_gap. */
#define KEY_GAP_HEADER "Grizzly-Key-Gap"
/* The receiver adds the barriers of engine/rights/view_barrier.h, because it may not get the client's token. */
#define VIEW_BARRIERS_HEADER "Grizzly-View-Barriers"

/* Names the client's request for SHOW QUERIES and CANCEL QUERY (common/api/activity.h). */
#define ACTIVITY_HEADER "Grizzly-Query"

/* The request's name in logs (common/http/trace.c), so that the other node uses it, too. */
#define REQUEST_ID_HEADER "X-Request-Id"

#endif
