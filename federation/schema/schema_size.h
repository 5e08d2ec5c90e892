/*
 * schema_size.h - the request for a remote table's size and for the selectivity of its indexes, which the planner uses.
 *
 * It also asks how the columns of a schema compare, if that is only guessed.
 *
 * It needs no ANALYZE on the remote cluster, and reads a bounded number of rows. Pure.
 */
#ifndef GRIZZLY_FEDERATION_SCHEMA_SCHEMA_SIZE_H
#define GRIZZLY_FEDERATION_SCHEMA_SCHEMA_SIZE_H

#include "federation/schema/schema.h"

/* Appends the statements, of which the first reads the version. table: its bare name, or NULL for a subquery. */
void remote_schema_put_size(struct buf *out, const struct remote_schema *schema, const char *table);
/* Takes a row that follows the version. False: it is nothing that was asked for. */
bool remote_schema_take_size(struct remote_schema *schema, size_t result, const struct query_value *v, size_t columns);
/* Changes a new schema after the remote has refused that request, so that it asks for less. False: it cannot. */
bool remote_schema_ask_less(struct remote_schema *schema, enum query_code refusal);

#endif
