/*
 * sink_rules.h - the decisions about one sink: its state, its back-off and its replies.
 *
 * Pure: the caller passes in the time.
 */
#ifndef GRIZZLY_NODE_SINKS_SINK_RULES_H
#define GRIZZLY_NODE_SINKS_SINK_RULES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define SINK_LINE_MAX 512 /* a reply with its line feed, or an error with its NUL */

enum sink_state { SINK_OK, SINK_RETRYING, SINK_GONE, SINK_WAITING };

/* All zero for a new sink. */
struct sink_status {
	enum sink_state state;
	uint64_t backoff_ms; /* the last pause; 0: nothing has failed since the position last moved */
	uint64_t retry_ms;   /* no batch is sent before this time */
	char error[SINK_LINE_MAX];
};

const char *sink_state_name(enum sink_state state);
/* Sets the state and the error, and returns whether either has changed. SINK_RETRYING counts a failure, and starts a
 * pause of 0.1 s that doubles up to 10 s. Any other state ends the back-off. */
bool sink_status_set(struct sink_status *s, enum sink_state state, const char *error, uint64_t now_ms);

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
