/*
 * federated_request.h - a client's request that names tables of other nodes, and where it runs.
 *
 * Made by the gateway for each request whose SQL holds a host:port@table. Its plan says who takes it next:
 * gateway/forward/federate.c sends it whole to the one node that has its tables, run_here.h and reads/reads.h run it
 * on this one. Pure. What may fail: a misplaced reference, a request that no plan is for, and memory.
 */
#ifndef GRIZZLY_FEDERATION_PLAN_FEDERATED_REQUEST_H
#define GRIZZLY_FEDERATION_PLAN_FEDERATED_REQUEST_H

#include "federation/plan/federated_text.h"
#include "common/api/request.h"

struct federated_request {
	struct query_request *request;  /* as the client wrote it; borrowed or owned as the holder says */
	unsigned hops;                  /* nodes that have passed the request on before this one */
	struct federated_text *texts[]; /* of each of request->statements; one without a reference may be NULL */
};

/* What becomes of a request with references. */
enum federated_plan {
	FEDERATED_SHIP_READ,  /* all its tables are one node's: sent there whole */
	FEDERATED_SHIP_WRITE, /* the same, and it changes them */
	FEDERATED_RUN_HERE,   /* reads tables of several nodes, or of this one too; EXPLAIN FEDERATED */
	FEDERATED_FILL_HERE,  /* changes tables of this node by what it reads of others */
};

/* Looks through all texts of request. QUERY_OK with *out NULL: no reference anywhere. *out borrows request.
 * With `names`, quoted names count too, unless it or the request itself makes them local. */
enum query_code federated_request_scan(struct federated_request **out, struct query_request *request,
				       struct local_names *names, struct query_error *error);
/* Whether a reference has the quoted spelling. */
bool federated_request_has_quoted(const struct federated_request *fr);
/* QUERY_OK, or SQL_ERROR: it is something that no plan is for. */
enum query_code federated_request_plan(const struct federated_request *fr, enum federated_plan *plan,
				       struct query_error *error);
/* The first reference: there is one. */
const struct federated_ref *federated_request_first_ref(const struct federated_request *fr);
/* Whether any text is worth a scan. */
bool federated_request_possible(const struct query_request *request);
/* Frees what the scan made, not the request. NULL is fine. */
void federated_request_free(struct federated_request *fr);

#endif
