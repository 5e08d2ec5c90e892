/*
 * destinations.h - where a request may go: one file for each route of route.h.
 *
 * Each function takes the request, on its worker's thread, and answers it now or later, or dispatches it again.
 */
#ifndef GRIZZLY_GATEWAY_DESTINATIONS_H
#define GRIZZLY_GATEWAY_DESTINATIONS_H

#include "gateway/forward/federate.h" /* sends a request to another cluster: ROUTE_OTHER_CLUSTER */
#include "gateway/front_request.h"
#include "gateway/slow_pool.h"
#include "partition/entry_points.h" /* the destinations in a group of partitions */

/* read_here.c: reads on the worker's own connection, under a budget of operations; beyond it goes on as
 * read_slowly(). */
void read_here(struct front_request *req);
/* read_slowly.c: a slow-query thread reads, and streams the answer. */
void read_slowly(struct front_request *req);
void read_slowly_with(struct front_request *req, struct slow_reader *reader); /* also takes reader */
/* write.c: the writer of this master executes it. alone: outside any transaction. */
void write_here(struct front_request *req, bool alone);
/* write.c: a slow-query thread reads the other clusters' rows; then the writer executes it. */
void fill_and_write(struct front_request *req);
/* write_state.c: answers what became of a write. */
void write_state_answer(struct front_request *req);
/* cancel.c: ends the requests and the transaction that have the cancel key. */
void cancel_by_key(struct front_request *req);

/* revoke.c: revokes the request_id. */
void revoke_here(struct front_request *req);
void revoke_reply(struct front_request *req, struct buf *answer); /* also takes the answer of receipts_revoke() */
/* show.c: answers SHOW FEED, SHOW SINKS or SHOW PARTITIONS. */
void show_here(struct front_request *req);
/* queries.c: answers SHOW QUERIES, SHOW or RESET STATEMENTS, or CANCEL QUERY, also in a step. */
void queries_answer(struct front_request *req);
/* hrana.c: runs a pipeline or a cursor on its stream, on the master of that term. */
void hrana_start(struct front_request *req, uint64_t term);
/* ask_supervisor.c: asks the supervisor. */
void ask_supervisor(struct front_request *req);
/* forward.c: asks the master, at its HTTP address. */
void forward_start(struct front_request *req, const char *master_http);
/* park.c: until the role changes, a moment passes, or its deadline. */
void park_request(struct front_request *req);
/* park.c: until a majority has confirmed this master, or it steps down; for commit_timeout_ms at most. */
void park_for_lease(struct front_request *req, const struct roles_view *view);
void park_on_lease(struct front_worker *w); /* park.c: the lease has grown; dispatches the parked requests */
/* wait_for_lsn.c: until this node shows min_lsn, or its deadline. */
void wait_for_lsn(struct front_request *req);

/* wait_for_claims.c: until the claimant has the claims that it has asked for. */
void wait_for_claims(struct front_request *req, struct claimant *claimant, claim_wait_end *then);
/* OVERLOADED: so many waiters, including the caller, would leave too few connections. */
enum query_code wait_for_claims_check_room(const struct frontend *f, uint64_t waiters, bool has_claims,
					   struct query_error *error);
/* wait_for_locks.c: until the prepared transactions that a read meets first on these keys have ended. False: there is
 * none, or the claim is NULL or has no version, and the request is not taken. The claim must outlast the wait. */
bool wait_for_locks(struct front_request *req, const struct partition_claim *claim);
/* wait_for_locks.c: whether a read of these keys would have to wait now. Also true after an error. */
bool read_meets_locks(struct front_worker *w, const struct partition_claim *claim);
/* wait_for_indexes.c. False: no index awaits a rebuild with this node's libraries, and the request is not taken. */
bool wait_for_indexes(struct front_request *req);

/* ---- looking after those that are there */

/* Ends the waits for claims of the requests that must stop. */
void wait_for_claims_look_after(struct front_worker *w);
/* After a commit, or with each tick: dispatches the reads whose transactions have ended. */
void wait_for_locks_look_after(struct front_worker *w, bool is_tick);

/* Dispatches the reads that wait for an LSN, and whose time or LSN has come. */
void wait_for_lsn_dispatch_due(struct front_worker *w);
/* The visible LSN has moved; any thread, while w exists. */
void wait_for_lsn_on_visible(struct front_worker *w);
void queries_look_after(struct front_worker *w); /* with each tick, and when the worker stops */
/* Now and then, and when the master changes: gives up requests whose client has gone or whose master was replaced. */
void forward_look_after(struct front_worker *w);

/* ---- what destinations use of each other */

/* write.c: with `async` no quorum confirms a write, so a long write must not be acknowledged after the lease has
 * ended. */
bool write_outlasted_lease(const struct front_request *req);
#define WRITE_LEASE_LOST "this master has lost its lease meanwhile; the write may still be committed"

/* show.c: answers with the rows that `select` makes of the JSON text in its parameter ?1. So they have the shape of any
 * read, in every format. warning may be "". */
void show_rows(struct front_request *req, const char *select, const struct buf *json, const char *warning);
void show_message(struct front_request *req, const char *message); /* answers like a write */
/* slow_step.c: submits the fill, whose deadline this worker then watches. False: fill->error says why the pool has
 * refused it, and done() is not called. */
bool slow_step_submit(struct front_worker *w, struct slow_pool *pool, struct slow_fill *fill);
/* slow_step.c: a slow-query thread does the part of the request that takes long, then the worker calls then(), which
 * takes the request. It fetches `reads` or, if that is NULL, finds out what the request does. */
void slow_step(struct front_request *req, struct remote_reads *reads,
	       void (*then)(struct front_request *req, struct slow_fill *result));

/* dispatch.c: whether this node may answer a linearizable read from its own snapshot now. */
bool frontend_has_lease(const struct frontend *f);
/* dispatch.c: a partition for generated keys, chosen by the seed among those that are up. Any thread. */
unsigned pick_id_partition(struct frontend *f, const struct catalog *catalog, uint64_t seed);

#endif
