/* txn_kind.c - see txn_kind.h. */
#include "engine/transaction/txn_kind.h"

/* The columns are /, /concurrent/, /parallel/ and /read-committed/. */
static const enum txn_kind after_begin[][URL_PATH_COUNT] = {
    [BEGIN_DEFERRED] = {KIND_DEFERRED, KIND_OPTIMISTIC, KIND_CLAIMS, KIND_READ_COMMITTED},
    [BEGIN_IMMEDIATE] = {KIND_WRITE_LOCK, KIND_OPTIMISTIC, KIND_CLAIMS_IMMEDIATE, KIND_READ_COMMITTED},
    [BEGIN_EXCLUSIVE] = {KIND_WRITE_LOCK, KIND_OPTIMISTIC, KIND_WRITE_LOCK, KIND_WRITE_LOCK},
    [BEGIN_CONCURRENT] = {KIND_OPTIMISTIC, KIND_OPTIMISTIC, KIND_OPTIMISTIC, KIND_OPTIMISTIC},
    [BEGIN_READONLY] = {KIND_SNAPSHOT, KIND_SNAPSHOT, KIND_SNAPSHOT, KIND_SNAPSHOT},
};
static const enum txn_kind after_savepoint[URL_PATH_COUNT] = {KIND_DEFERRED, KIND_DEFERRED, KIND_CLAIMS_THEN_LOCK,
							      KIND_READ_COMMITTED};

const struct txn_traits txn_traits_of[KIND_COUNT] = {
    [KIND_OPTIMISTIC] = {.writes_privately = true},
    [KIND_CLAIMS] = {.writes_privately = true, .takes_claims = true},
    [KIND_CLAIMS_IMMEDIATE] = {.writes_privately = true, .takes_claims = true, .claims_schema = true},
    [KIND_CLAIMS_THEN_LOCK] = {.takes_claims = true},
    [KIND_READ_COMMITTED] = {.writes_privately = true, .takes_claims = true, .renews_snapshot = true},
    [KIND_READ_COMMITTED_READER] = {.renews_snapshot = true},
};

enum txn_kind txn_kind_choose(enum url_path path, const struct statement_text *text, bool may_write)
{
	enum txn_kind kind = KIND_DEFERRED;

	if (text->kind == SQL_BEGIN)
		kind = after_begin[text->begin][path];
	else if (text->kind == SQL_SAVEPOINT)
		kind = after_savepoint[path];
	if (may_write)
		return kind;
	return kind == KIND_READ_COMMITTED ? KIND_READ_COMMITTED_READER : KIND_DEFERRED;
}
