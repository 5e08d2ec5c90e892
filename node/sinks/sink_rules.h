/*
 * sink_rules.h - the decisions about one sink: its state, its back-off, its batch size and its replies.
 *
 * Pure: the caller passes in the time.
 */
#ifndef GRIZZLY_NODE_SINKS_SINK_RULES_H
#define GRIZZLY_NODE_SINKS_SINK_RULES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/api/known_messages.h"

#define SINK_BATCH_BYTES_MAX ((size_t)1 << 20)
#define SINK_LINE_MAX        512 /* a reply with its line feed, or an error with its NUL */

enum sink_state { SINK_OK, SINK_RETRYING, SINK_GONE, SINK_WAITING };

/* All zero for a new sink. */
struct sink_status {
	enum sink_state state;
	uint64_t backoff_ms; /* the last pause; 0: nothing has failed since the last confirmed batch */
	uint64_t retry_ms;   /* no batch is sent before this time */
	char error[SINK_LINE_MAX];
};

const char *sink_state_name(enum sink_state state);
/* Sets the state and the error, and returns whether either has changed. SINK_RETRYING counts a failure, and starts a
 * pause of 0.1 s that doubles up to 10 s. Any other state ends the back-off. */
bool sink_status_set(struct sink_status *s, enum sink_state state, const char *error, uint64_t now_ms);
/* Lengthens the pause to what the receiver has asked for, but to at most an hour. */
void sink_status_delay(struct sink_status *s, uint64_t retry_after_s, uint64_t now_ms);

enum sink_failure {
	SINK_TOO_LARGE,
	SINK_BUSY, /* the receiver wants fewer batches, not smaller ones */
	SINK_REFUSED,
	SINK_IN_DOUBT, /* the receiver may have applied the batch */
};

enum sink_failure sink_classify(struct receiver_response response, bool is_webhook);

/* Finds the batch size that a receiver takes. All zero for a new sink. */
struct sink_sizing {
	size_t bytes;       /* 0: the maximum */
	unsigned successes; /* of full batches at this size */
	unsigned patience;  /* the size doubles after more successes than this */
	bool has_grown;     /* and no batch has tried the new size yet */
};

size_t sink_sizing_bytes(const struct sink_sizing *s);
void sink_sizing_on_failure(struct sink_sizing *s, enum sink_failure failure, bool is_retry, size_t batch_len);
void sink_sizing_on_full_batch(struct sink_sizing *s); /* it was confirmed, and more lines were waiting */

/* Counts the failures in a snapshot and in its new attempts. All zero at first. */
struct sink_snapshot_failures {
	unsigned in_doubt, in_a_row;
};

/* Counts a failure, and returns whether the snapshot starts over instead of repeating the batch. Its lines have no seq,
 * so a receiver may not recognise repeated ones. But a snapshot that always starts over might never end. */
bool sink_snapshot_starts_over(struct sink_snapshot_failures *f, enum sink_failure failure);

enum sink_reply {
	SINK_REPLY_INCOMPLETE,
	SINK_REPLY_OK,
	SINK_REPLY_ERROR,  /* the program can take the next batch */
	SINK_REPLY_BROKEN, /* the program must be restarted, or its further output might confirm the wrong batch */
};

/* Parses all that a program has printed since its batch began. has_read_batch: it has consumed the whole batch. The
 * last two results fill error. */
enum sink_reply sink_parse_reply(const char *output, size_t len, bool has_read_batch, char error[SINK_LINE_MAX]);

/* Copies a program's text, as far as it fits, with '?' for control characters and invalid UTF-8. */
void sink_copy_text(char out[SINK_LINE_MAX], const char *text, size_t len);

#endif
