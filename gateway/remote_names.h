/*
 * remote_names.h - finds the tables of other clusters in a request to /query, and sets its kind accordingly.
 *
 * A quoted "host:port@table" is remote only if no local table has that name. A replica may lack a new table, so such a
 * request is first routed like a local one, to a node whose snapshot may decide.
 */
#ifndef GRIZZLY_GATEWAY_REMOTE_NAMES_H
#define GRIZZLY_GATEWAY_REMOTE_NAMES_H

#include "gateway/front_request.h"

enum query_code remote_names_find(struct front_request *req, struct query_error *error); /* at its arrival */
void remote_names_resolve(struct front_request *req); /* for ROUTE_RESOLVE_NAMES; takes the request */

/* SQL_ERROR: the text gives a table or view the name of a table in remote.nodes, which that would hide. Any thread. */
enum query_code remote_names_check_new(const struct front_request *req, const struct query_statement *text,
				       struct query_error *error);

#endif
