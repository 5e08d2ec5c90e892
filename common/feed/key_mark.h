/*
 * key_mark.h - tells apart the primary keys that Debezium's JSON would write alike. Pure.
 *
 * An infinite number looks like the text "Infinity", and all invalid UTF-8 like U+FFFD, so such values get a mark.
 * A blob looks like its base64 text, but neither gets one. Both are ordinary keys in columns of any declared type, and
 * a topic keeps a row for ever under the key that it had before a mark.
 */
#ifndef GRIZZLY_COMMON_FEED_KEY_MARK_H
#define GRIZZLY_COMMON_FEED_KEY_MARK_H

#include "common/feed/event.h"

/* If the row's key needs a mark, appends it as the JSON member `name`. It has a word for each column of the key, with
 * commas between them: nothing, "real", or "text:" and the bytes in hex. row begins with the rowid, and may be NULL. */
void feed_key_put_mark(struct buf *out, const char *name, const struct feed_description *t,
		       const struct query_value *row);

#endif
