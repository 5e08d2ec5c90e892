/* retry.c - see retry.h. */
#include "common/client/retry.h"

#include <string.h>

bool retry_may_have_run(enum db_err err)
{
	return err != DB_UNAVAILABLE;
}

bool retry_is_due(const struct failed_try *t)
{
	const bool is_unsent = !retry_may_have_run(t->err);

	if (t->is_final || (!is_unsent && !t->is_repeatable))
		return false;
	if (t->target == RETRY_MASTER)
		return is_unsent || t->err == DB_CLOSED || (t->err != DB_TIMEOUT && t->tries < RETRY_TRIES_MAX);
	if (t->target == RETRY_CLUSTER)
		return (t->err == DB_IO || (is_unsent && (t->tries > 1 || t->spare_addresses > 0))) &&
		       t->tries < RETRY_TRIES_MAX + t->spare_addresses;
	return t->may_recover && !(t->is_gone && strchr(t->addresses, ',') == NULL);
}
