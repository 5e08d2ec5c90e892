/*
 * old_schema.h - finds out whether a statement has failed only because its transaction's snapshot has an old schema.
 *
 * "no such table" would mislead a program that has just created the table on another connection, so that is a conflict.
 * The default kind keeps SQLite's own error.
 */
#ifndef GRIZZLY_ENGINE_TRANSACTION_OLD_SCHEMA_H
#define GRIZZLY_ENGINE_TRANSACTION_OLD_SCHEMA_H

#include "engine/transaction/segment.h"

enum old_schema_verdict {
	OLD_SCHEMA_NOT_SUSPECTED,
	/* After these two the segment must end, because the transaction may have left its connection. */
	OLD_SCHEMA_NOT_THE_CAUSE,
	OLD_SCHEMA_IS_THE_CAUSE, /* x->error now says so */
};

/* After EXECUTION_FAILED. */
enum old_schema_verdict old_schema_examine(struct segment *g, const struct execution *x);
/* In PLACE_PRIVATE: whether others may have changed the schema since the stream's snapshot. */
bool old_schema_may_have_changed(const struct segment *g);

#endif
