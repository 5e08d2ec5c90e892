/* read_kept.h - reads with the header Grizzly-Snapshot (federation/remote/snapshot_header.h). */
#ifndef GRIZZLY_GATEWAY_READ_KEPT_H
#define GRIZZLY_GATEWAY_READ_KEPT_H

#include "federation/remote/snapshot_header.h"
#include "gateway/front_request.h"
#include "gateway/kept_snapshots.h"

/* Checks the header of an authorized request, and releases the snapshots that it lists. */
enum query_code read_kept_receive(struct front_request *req, struct query_error *error);
/* Returns the line that passes the header on to the master. */
const char *read_kept_format_header(const struct front_request *req, char out[SNAPSHOT_HEADER_SIZE]);
/* Takes a read if it names a snapshot that this node keeps or can create. route: where it would go otherwise. */
bool read_kept_takes(struct front_request *req, enum route route);
/* Takes a read that has req->snapshot, for a slow-query thread. */
void read_kept_slowly(struct front_request *req);
/* If a read of the present state might not have this error, this replaces it with QUERY_REASON_CUT_GONE. */
void read_kept_explain(struct query_error *error);

#endif
