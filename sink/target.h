/* target.h - parses what the operator writes: a sink's URL, and the lines of Kafka's options file. Pure. */
#ifndef GRIZZLY_SINK_TARGET_H
#define GRIZZLY_SINK_TARGET_H

#include <stdbool.h>

#include "common/base/err.h"

#define SINK_URL_MAX     4096 /* including the NUL */
#define KAFKA_PREFIX_MAX 200
#define KAFKA_NAME_CHARS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"

enum sink_scheme { SINK_HTTP, SINK_HTTPS, SINK_NNG_TCP, SINK_NNG_IPC, SINK_KAFKA };

struct sink_target {
	enum sink_scheme scheme;
	char host[SINK_URL_MAX]; /* with the port; for Kafka a list; for nng+ipc the socket file. It holds no secret. */
	char origin[SINK_URL_MAX]; /* the URL up to the path, with any user and password */
	char path[SINK_URL_MAX];   /* for a webhook, a slash, the path and the query; for Kafka, the topics' prefix */
};

/* DB_INVALID: the message does not quote the URL, which may hold a secret. */
enum db_err sink_target_parse(struct sink_target *out, const char *url, struct errmsg *em);

/* Splits "name = value" in place. *name is NULL for an empty line or a comment. False: the line has no such form. */
bool sink_option_parse(char *line, char **name, char **value);

#endif
