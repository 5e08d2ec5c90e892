/*
 * error_path.h - what a transaction over partitions does after an error. Pure; transaction.c follows the decision.
 */
#ifndef GRIZZLY_PARTITION_TRANSACTION_ERROR_PATH_H
#define GRIZZLY_PARTITION_TRANSACTION_ERROR_PATH_H

#include "partition/transaction/router_state.h"

enum error_path {
	/* The client does not see the error: the operation runs again. */
	ERROR_PATH_NEW_CATALOG,   /* in a new attempt, with the newest catalog */
	ERROR_PATH_OWN_KEYS,      /* likewise, and the router's own partition generates the keys */
	ERROR_PATH_NEW_ATTEMPT,   /* in a new attempt, without shortcuts */
	ERROR_PATH_SHORTER_BATCH, /* with only the statements before the one that has failed */

	/* The transaction goes on. */
	ERROR_PATH_FAIL_STATEMENT,

	/* The transaction ends. */
	ERROR_PATH_FAIL_REQUEST, /* with the error of the request's first statement that fails, which may be another */
	ERROR_PATH_CONFLICT,     /* the statement has failed in a replay, after the client had seen it succeed */
	ERROR_PATH_FAIL,
};

struct error_facts {
	enum query_code code;
	enum query_reason reason;
	int statement;      /* the index of the one that has failed, counted from the transaction's start; -1: none */
	bool was_postponed; /* it is DDL whose result the client has got from another partition */

	/* The operation. */
	enum txn_operation_kind operation;
	unsigned first_statement; /* the client has the results of the statements before this one */
	size_t batch_size;        /* the statements of TXN_OP_EXECUTE */
	bool took_shortcut;       /* it has run statements only in the commit */
	bool has_remote_keys;     /* it has chosen another partition for generated keys, and that one takes part */

	/* The transaction. */
	bool can_go_on;       /* the attempt is open, and every partition has undone only the failed statement */
	bool has_own_catalog; /* the node runs it for itself, so its statements are not a client's */
	bool is_log_full;     /* a memory limit has refused a statement */
};

enum error_path error_path_of(const struct error_facts *facts);

#endif
