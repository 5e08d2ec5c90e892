/*
 * admin_sql.h - the statements that are the cluster's and not SQLite's:
 *
 *   ADD REPLICA host:port [READONLY | NONVOTING]      REMOVE REPLICA host:port | nodeN      SHOW REPLICAS
 *   START FEED      STOP FEED      SHOW FEED      SHOW SINKS      REMOVE SINK name
 *   ADD PARTITION host:port[, host:port]...      ALTER PARTITION n ADDRESS host:port[, host:port]...
 *   REMOVE PARTITION n      REBALANCE PARTITIONS [CHECK | REPAIR]      STOP REBALANCE      SHOW PARTITIONS
 *   ABANDON PARTITION n [CONFIRM]
 *   SHOW QUERIES      SHOW STATEMENTS      RESET STATEMENTS      CANCEL QUERY 'id'
 *
 * In any case, with comments and semicolons around, the address bare or in quotes. Each is a request of its own,
 * without parameters. Pure.
 */
#ifndef GRIZZLY_COMMON_API_ADMIN_SQL_H
#define GRIZZLY_COMMON_API_ADMIN_SQL_H

#include <stdbool.h>

#include "common/api/request.h"

#define ADMIN_ARGUMENT_MAX 272 /* a name of 253 characters, a port and the NUL */

enum admin_kind {
	ADMIN_NONE,
	ADMIN_ADD_REPLICA,
	ADMIN_REMOVE_REPLICA,
	ADMIN_SHOW_REPLICAS,
	ADMIN_START_FEED,
	ADMIN_STOP_FEED,
	ADMIN_SHOW_FEED,
	ADMIN_SHOW_SINKS,
	ADMIN_REMOVE_SINK,
	ADMIN_ADD_PARTITION,
	ADMIN_ALTER_PARTITION,
	ADMIN_REMOVE_PARTITION,
	ADMIN_REBALANCE_PARTITIONS,
	ADMIN_STOP_REBALANCE,
	ADMIN_SHOW_PARTITIONS,
	ADMIN_ABANDON_PARTITION,
	ADMIN_SHOW_QUERIES,
	ADMIN_SHOW_STATEMENTS,
	ADMIN_CANCEL_QUERY,
	ADMIN_RESET_STATEMENTS,
	ADMIN_KIND_COUNT
};

struct admin_statement {
	enum admin_kind kind;              /* ADMIN_NONE: the request is SQLite's */
	bool readonly;                     /* of ADD */
	char address[ADMIN_ARGUMENT_MAX];  /* of ADD and REMOVE REPLICA */
	char sink[ADMIN_ARGUMENT_MAX];     /* of REMOVE SINK */
	char query_id[ADMIN_ARGUMENT_MAX]; /* of CANCEL QUERY */
	unsigned partition;                /* of ALTER, REMOVE and ABANDON PARTITION */
	bool is_confirmed;                 /* of ABANDON PARTITION */
	bool checks, repairs;              /* of REBALANCE PARTITIONS; at most one is set */
	bool is_everywhere;                /* START FEED ON ALL PARTITIONS */
	const char *list, *list_end;       /* of ADD and ALTER PARTITION: the addresses, in the request's text */
};

/* QUERY_OK: *out says which. QUERY_BAD_REQUEST: it is one of these, but wrong or not alone; *error says why. */
enum query_code admin_sql_parse(const struct query_request *request, struct admin_statement *out,
				struct query_error *error);
/* Appends the addresses, if there are any, as "host:port,host:port", and a NUL. */
void admin_sql_put_addresses(struct buf *out, const struct admin_statement *s);

#endif
