/* sink_url.h - parses a sink's URL, for the validation of cluster.json and for grizzly-sink. Pure. */
#ifndef GRIZZLY_COMMON_CONFIG_SINK_URL_H
#define GRIZZLY_COMMON_CONFIG_SINK_URL_H

#include "common/base/err.h"

#define SINK_URL_MAX     4096 /* including the NUL */
#define KAFKA_PREFIX_MAX 200
#define KAFKA_NAME_CHARS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"

#define SINK_NEEDS_ACK_URL "needs \"ack_url\", because NNG itself does not confirm a delivery; see sinks.md"

enum sink_scheme { SINK_HTTP, SINK_HTTPS, SINK_NNG_TCP, SINK_NNG_IPC, SINK_KAFKA };

struct sink_url {
	enum sink_scheme scheme;
	char host[SINK_URL_MAX]; /* with the port; for Kafka a list; for nng+ipc the socket file. It holds no secret. */
	char origin[SINK_URL_MAX]; /* the URL up to the path, with any user and password */
	char path[SINK_URL_MAX];   /* for a webhook, a slash, the path and the query; for Kafka, the topics' prefix */
};

/* DB_INVALID: the message does not quote the URL, which may hold a secret. */
enum db_err sink_url_parse(struct sink_url *out, const char *url, struct errmsg *em);

#endif
