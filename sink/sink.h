/*
 * sink.h - the interface of the three kinds of receiver: webhook.c, push.c (NNG) and kafka.c.
 *
 * main.c opens a receiver for the first batch, and closes it after any error. So every attempt after a failure has new
 * connections, and reads the files again.
 */
#ifndef GRIZZLY_SINK_SINK_H
#define GRIZZLY_SINK_SINK_H

#include "common/base/buf.h"
#include "common/config/sink_url.h"

struct sink_options {
	struct sink_url url;
	const char *token_file, *ca_file, *ack_url, *options_file; /* NULL: not given */
	uint64_t timeout_ms;                                       /* for one batch */
};

struct sink_kind {
	size_t state_size; /* the caller passes this many bytes as state, which are zero before open() */
	enum db_err (*open)(void *state, const struct sink_options *o, struct errmsg *em); /* may be NULL */
	/* The batch has one or more lines, each with its line feed. DB_OK means that the receiver has all of them. */
	enum db_err (*deliver)(void *state, const struct sink_options *o, const struct buf *batch, struct errmsg *em);
	void (*close)(void *state); /* is also called after open() has failed */
};

extern const struct sink_kind sink_webhook, sink_push, sink_kafka;

#endif
