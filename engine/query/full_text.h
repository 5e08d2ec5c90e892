/* full_text.h - keeps SQLite's integrity checks from taking the state of a full-text table for damage. */
#ifndef GRIZZLY_ENGINE_QUERY_FULL_TEXT_H
#define GRIZZLY_ENGINE_QUERY_FULL_TEXT_H

#include <sqlite3.h>
#include <stdbool.h>

#define FULL_TEXT_REMEDY "rebuild a stale full-text table t with INSERT INTO t(t) VALUES ('rebuild')"

/* FTS5 caches the structure of its index. A query notices that another connection has changed it, but integrity_check
 * and quick_check do not. So call this first, in the check's snapshot. Returns an SQLite result code. */
int full_text_refresh(sqlite3 *db);

/* Whether a row of those checks only says that a full-text index does not match its content. The application has then
 * changed or dropped external content, or another SQLite version turns the values into other tokens. Pure. */
bool full_text_is_stale(const char *verdict);

#endif
