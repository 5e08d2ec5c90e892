/*
 * key_mark.h - tells apart the primary keys that Debezium's JSON would write alike. Pure.
 *
 * A blob looks like its base64 text, an infinite number like the text "Infinity", and all invalid UTF-8 like U+FFFD.
 * Of such values only the one that is usual in its column keeps the plain Kafka key. The others get a mark.
 */
#ifndef GRIZZLY_COMMON_FEED_KEY_MARK_H
#define GRIZZLY_COMMON_FEED_KEY_MARK_H

#include "common/feed/event.h"

enum feed_key_kind feed_key_kind_of(const char *declared_type);
bool feed_key_needs_mark(enum feed_key_kind kind, const struct query_value *v);

/* If the row's key needs a mark, appends it as the JSON member `name`. It has a word for each column of the key, with
 * commas between them: nothing, "blob", "real", "text", or "text:" and the bytes in hex. row begins with the rowid, and
 * may be NULL. */
void feed_key_put_mark(struct buf *out, const char *name, const struct feed_description *t,
		       const struct query_value *row);

#endif
