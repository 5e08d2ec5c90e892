/* error_path.c - see error_path.h. */
#include "partition/transaction/error_path.h"

#include "engine/transaction/execution.h"

static bool is_sql_error(const struct error_facts *f)
{
	return execution_code_of(f->code) != NULL;
}

static bool is_clients_statement(const struct error_facts *f)
{
	return is_sql_error(f) && f->statement >= 0 && !f->has_own_catalog;
}

/* An INSERT with a generated key could have gone to any partition, so it need not fail because one is down. After a
 * timeout, no time is left for another. */
static bool may_avoid_partition(const struct error_facts *f)
{
	return f->has_remote_keys && query_code_http_status(f->code) >= 500 && f->code != QUERY_TIMEOUT;
}

/* A request for generated ids also runs the earlier statements, and reports an error of theirs as REMOTE_ERROR. */
static bool is_batch_error(const struct error_facts *f)
{
	if (f->operation != TXN_OP_EXECUTE || f->batch_size <= 1 || f->is_log_full)
		return false;
	return is_sql_error(f) || (f->code == QUERY_REMOTE_ERROR && f->statement > (int)f->first_statement);
}

enum error_path error_path_of(const struct error_facts *f)
{
	if (f->reason == QUERY_REASON_STALE_CATALOG)
		return ERROR_PATH_NEW_CATALOG;
	if (f->reason == QUERY_REASON_DEADLOCK || f->reason == QUERY_REASON_LOCK_LOST)
		return ERROR_PATH_FAIL;
	if (f->reason == QUERY_REASON_ROW_LOCKED)
		return f->operation == TXN_OP_EXECUTE && f->can_go_on ? ERROR_PATH_FAIL_STATEMENT : ERROR_PATH_FAIL;
	if (may_avoid_partition(f))
		return ERROR_PATH_OWN_KEYS;
	/* After a shortcut the error may have ended a commit that was not its own. */
	if (f->code == QUERY_CONFLICT || (f->took_shortcut && is_sql_error(f)))
		return ERROR_PATH_NEW_ATTEMPT;
	if (f->operation == TXN_OP_WRITE)
		return ERROR_PATH_FAIL_REQUEST;
	if (f->was_postponed) /* The partition may have an older SQLite, and then a retry would fail too. */
		return ERROR_PATH_FAIL;
	if (is_clients_statement(f) && (unsigned)f->statement < f->first_statement)
		return ERROR_PATH_CONFLICT;
	if (is_batch_error(f))
		return ERROR_PATH_SHORTER_BATCH;
	if (is_clients_statement(f) && f->operation == TXN_OP_EXECUTE && f->can_go_on)
		return ERROR_PATH_FAIL_STATEMENT;
	return ERROR_PATH_FAIL;
}
