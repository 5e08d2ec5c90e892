/*
 * full_text_repair.h - corrects a full-text index that an older SQLite may have written.
 *
 * A full-text table indexes a REAL by its text. That had 15 digits before SQLite 3.52, and now has up to 17. A search
 * then misses such a row, and deleting the row leaves its old tokens behind. Likewise, the trigram tokenizer used to
 * stop at a NUL.
 */
#ifndef GRIZZLY_ENGINE_QUERY_STALE_INDEXES_FULL_TEXT_REPAIR_H
#define GRIZZLY_ENGINE_QUERY_STALE_INDEXES_FULL_TEXT_REPAIR_H

#include "common/api/answer.h"

struct query_conn;

enum full_text_mode {
	FULL_TEXT_CHECK,
	FULL_TEXT_REPAIR,
	FULL_TEXT_REPAIR_MIXED, /* both versions have written, so the tokens of deleted values may remain too */
};

/* Works in the open transaction, and does nothing to other kinds of tables. Returns NULL, or a constant that says why
 * the index stays stale; it is then unchanged. */
const char *full_text_repair(struct query_conn *c, const char *table, enum full_text_mode mode,
			     struct query_error *error);

#endif
