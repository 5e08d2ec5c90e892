/* test_error_path.c - what a transaction over partitions does after each kind of error. */
#include "partition/transaction/error_path.h"

#include <stdio.h>

#include "tests/unit/unit.h"

/* The client has the results of statements 0 to 4. */
#define ONE    .operation = TXN_OP_EXECUTE, .first_statement = 5, .batch_size = 1
#define BATCH  .operation = TXN_OP_EXECUTE, .first_statement = 5, .batch_size = 3
#define COMMIT .operation = TXN_OP_COMMIT, .first_statement = 5
#define WRITE  .operation = TXN_OP_WRITE

#define ERROR(name, index) .code = QUERY_##name, .statement = (index)
#define STALE              ERROR(CONFLICT, -1), .reason = QUERY_REASON_STALE_CATALOG

static const struct {
	const char *name;
	struct error_facts facts;
	enum error_path path;
} cases[] = {
    {"a violated constraint", {ONE, ERROR(CONSTRAINT, 5), .can_go_on = true}, ERROR_PATH_FAIL_STATEMENT},
    {"a syntax error", {ONE, ERROR(SQL_ERROR, 5), .can_go_on = true}, ERROR_PATH_FAIL_STATEMENT},
    {"a refused form", {ONE, ERROR(FORBIDDEN, 5), .can_go_on = true}, ERROR_PATH_FAIL_STATEMENT},
    {"INSERT OR ROLLBACK", {ONE, ERROR(CONSTRAINT, 5)}, ERROR_PATH_FAIL},
    {"an SQL error of no statement", {ONE, ERROR(TOO_LARGE, -1), .can_go_on = true}, ERROR_PATH_FAIL},
    {"a partition that is down", {ONE, ERROR(REMOTE_ERROR, 5), .can_go_on = true}, ERROR_PATH_FAIL},
    {"a timeout", {ONE, ERROR(TIMEOUT, 5), .can_go_on = true}, ERROR_PATH_FAIL},

    {"an error in a replay", {ONE, ERROR(CONSTRAINT, 4), .can_go_on = true}, ERROR_PATH_CONFLICT},
    {"an error in a batch's replay", {BATCH, ERROR(CONSTRAINT, 0), .can_go_on = true}, ERROR_PATH_CONFLICT},
    {"an error in the commit's replay", {COMMIT, ERROR(CONSTRAINT, 4)}, ERROR_PATH_CONFLICT},
    {"postponed DDL", {COMMIT, ERROR(SQL_ERROR, 4), .was_postponed = true}, ERROR_PATH_FAIL},
    {"postponed DDL before a batch", {BATCH, ERROR(SQL_ERROR, 4), .was_postponed = true}, ERROR_PATH_FAIL},
    {"a timeout in a replay", {ONE, ERROR(TIMEOUT, 4), .can_go_on = true}, ERROR_PATH_FAIL},
    {"a deferred foreign key", {COMMIT, ERROR(CONSTRAINT, -1)}, ERROR_PATH_FAIL},
    {"the commit's RELEASE", {COMMIT, ERROR(CONSTRAINT, 5), .can_go_on = true}, ERROR_PATH_FAIL},
    {"the node's own statement", {COMMIT, ERROR(CONSTRAINT, 4), .has_own_catalog = true}, ERROR_PATH_FAIL},

    {"a batch's first statement", {BATCH, ERROR(CONSTRAINT, 5), .can_go_on = true}, ERROR_PATH_SHORTER_BATCH},
    {"OR ROLLBACK in a batch", {BATCH, ERROR(CONSTRAINT, 7)}, ERROR_PATH_SHORTER_BATCH},
    {"a batch's results are too large", {BATCH, ERROR(TOO_LARGE, -1)}, ERROR_PATH_SHORTER_BATCH},
    {"a batch that fills the log", {BATCH, ERROR(TOO_LARGE, -1), .is_log_full = true}, ERROR_PATH_FAIL},
    {"no ids for a later statement", {BATCH, ERROR(REMOTE_ERROR, 6)}, ERROR_PATH_SHORTER_BATCH},
    {"no ids for the first statement", {BATCH, ERROR(REMOTE_ERROR, 5)}, ERROR_PATH_FAIL},

    {"a request's statement", {WRITE, ERROR(CONSTRAINT, 2), .can_go_on = true}, ERROR_PATH_FAIL_REQUEST},
    {"a request's partition is down", {WRITE, ERROR(REMOTE_ERROR, -1)}, ERROR_PATH_FAIL_REQUEST},

    {"an old catalog", {ONE, STALE}, ERROR_PATH_NEW_CATALOG},
    {"an old catalog in a request", {WRITE, STALE, .has_remote_keys = true}, ERROR_PATH_NEW_CATALOG},
    {"lost locks", {ONE, ERROR(CONFLICT, 5)}, ERROR_PATH_NEW_ATTEMPT},
    {"lost locks in a request", {WRITE, ERROR(CONFLICT, -1)}, ERROR_PATH_NEW_ATTEMPT},

    {"an error after a shortcut", {BATCH, ERROR(CONSTRAINT, 6), .took_shortcut = true}, ERROR_PATH_NEW_ATTEMPT},
    {"a replay after a shortcut", {ONE, ERROR(CONSTRAINT, 4), .took_shortcut = true}, ERROR_PATH_NEW_ATTEMPT},
    {"a timeout after a shortcut", {ONE, ERROR(TIMEOUT, 5), .took_shortcut = true}, ERROR_PATH_FAIL},

    {"the keys' partition is down", {WRITE, ERROR(REMOTE_ERROR, -1), .has_remote_keys = true}, ERROR_PATH_OWN_KEYS},
    {"the keys' partition has no quorum", {ONE, ERROR(NO_QUORUM, 5), .has_remote_keys = true}, ERROR_PATH_OWN_KEYS},
    {"the keys' partition is busy", {ONE, ERROR(OVERLOADED, 5), .has_remote_keys = true}, ERROR_PATH_FAIL},
    {"the keys' partition is slow", {WRITE, ERROR(TIMEOUT, -1), .has_remote_keys = true}, ERROR_PATH_FAIL_REQUEST},
    {"a row with such a key is refused",
     {ONE, ERROR(CONSTRAINT, 5), .has_remote_keys = true, .can_go_on = true},
     ERROR_PATH_FAIL_STATEMENT},
};

UNIT_TEST(each_error_has_its_path)
{
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		const enum error_path path = error_path_of(&cases[i].facts);

		if (path != cases[i].path)
			fprintf(stderr, "case: %s\n", cases[i].name);
		UNIT_EQ(path, cases[i].path);
	}
}

/* A statement that has failed must not be reported as undone while its partition has lost the earlier ones too. */
UNIT_TEST(a_broken_transaction_never_goes_on)
{
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		struct error_facts facts = cases[i].facts;

		facts.can_go_on = false;
		UNIT_NE(error_path_of(&facts), ERROR_PATH_FAIL_STATEMENT);
	}
}
