/* key_literal.h - writes a stored value as an SQL literal that finds its row again. */
#ifndef GRIZZLY_ENGINE_LOCKS_KEY_LITERAL_H
#define GRIZZLY_ENGINE_LOCKS_KEY_LITERAL_H

#include <sqlite3.h>

#include "common/base/buf.h"

/* A text must still have the encoding of db. *read_real is NULL until a REAL needs it, and the caller finalizes it.
 * out->failed reports any error. */
void key_literal_put(struct buf *out, sqlite3_value *value, sqlite3 *db, sqlite3_stmt **read_real);

#endif
