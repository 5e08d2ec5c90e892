/* envelope.h - turns a batch into messages in Debezium's envelope, without schemas (docs/data/sinks.md). Pure. */
#ifndef GRIZZLY_SINK_ENVELOPE_H
#define GRIZZLY_SINK_ENVELOPE_H

#include "common/base/buf.h"

#define KAFKA_TOPIC_MAX 249

struct envelope_part {
	size_t at, len; /* in envelopes.bytes; a length of 0 means null */
};

enum envelope_route {
	ENVELOPE_BY_KEY,
	ENVELOPE_FIRST_PARTITION,
	ENVELOPE_USED_PARTITIONS, /* a copy goes to each partition that has messages */
};

struct envelope {
	size_t topic_at; /* of a string with a NUL */
	enum envelope_route route;
	struct envelope_part key;   /* never null, which a compacted topic would refuse */
	struct envelope_part value; /* null for a tombstone */
	struct envelope_part id;    /* the event's, for a header; null in a snapshot */
};

/* Zero-initialise it. */
struct envelopes {
	struct envelope *items; /* in the order in which they must be sent */
	size_t count, capacity;
	struct buf bytes;
};

/* An event's ts_ms is the time in its line, or else in that of its commit, or else now_ms. DB_INVALID, DB_NOMEM. */
enum db_err envelopes_translate(struct envelopes *out, const struct buf *batch, const char *prefix, uint64_t now_ms,
				struct errmsg *em);
void envelopes_fini(struct envelopes *e);

#endif
