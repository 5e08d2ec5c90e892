/*
 * retry.h - decides whether a request to another node is sent again after a try has failed. Pure.
 *
 * The first row that applies counts.
 *
 *   target     the try                                                  again?
 *   any        is final                                                 no
 *   any        may have run, and the request is not repeatable          no; the outcome is unknown
 *   master     was not sent, or was cancelled for a new master          yes
 *   master     timed out                                                no
 *   master     broke                                                    up to RETRY_TRIES_MAX tries
 *   cluster    broke, or was not sent after an earlier try had broken   up to RETRY_TRIES_MAX tries
 *   cluster    was not sent, and there are spare addresses              likewise
 *   cluster    failed otherwise                                         no
 *   partition  found the host of its only address gone                  no
 *   partition  failed otherwise                                         while the partition may recover
 */
#ifndef GRIZZLY_COMMON_CLIENT_RETRY_H
#define GRIZZLY_COMMON_CLIENT_RETRY_H

#include <stdbool.h>

#include "common/base/err.h"

#define RETRY_TRIES_MAX 4u

struct failed_try {
	enum { RETRY_MASTER, RETRY_CLUSTER, RETRY_PARTITION } target;
	enum db_err err;          /* as in http_call_handler.on_end */
	bool is_final;            /* the time is up, the client has gone, or a part of the response has been used */
	bool is_repeatable;       /* a read, a write with a request_id, or a step at its sender */
	unsigned tries;           /* that count towards the limit, including this one */
	bool may_recover;         /* the result of partition_contacts_failed() */
	bool is_gone;             /* the host is silent, or waiting for its failover is useless */
	const char *addresses;    /* of the partition, with is_gone */
	unsigned spare_addresses; /* of the cluster; each allows one more try */
};

bool retry_may_have_run(enum db_err err);
bool retry_is_due(const struct failed_try *t);

#endif
