/* sink_url.c - see sink_url.h. */
#include "common/config/sink_url.h"

#include <stdbool.h>
#include <stdio.h>
#include <string.h>

static const char *const schemes[] = {[SINK_HTTP] = "http://",
				      [SINK_HTTPS] = "https://",
				      [SINK_NNG_TCP] = "nng+tcp://",
				      [SINK_NNG_IPC] = "nng+ipc://",
				      [SINK_KAFKA] = "kafka://"};

static bool is_topic_prefix(const char *text)
{
	size_t len = strlen(text);

	return len <= KAFKA_PREFIX_MAX && strspn(text, KAFKA_NAME_CHARS) == len && strspn(text, ".") < len;
}

static bool has_valid_port(const char *host)
{
	const char *colon = strrchr(host, ':');

	return colon == NULL || strchr(colon, ']') != NULL || colon[1 + strspn(colon + 1, "0123456789")] == '\0';
}

enum db_err sink_url_parse(struct sink_url *out, const char *url, struct errmsg *em)
{
	const char *authority, *host, *end, *p;
	int i;

	if (strlen(url) >= SINK_URL_MAX)
		return errmsg_set(em, DB_INVALID, "the URL is longer than %d bytes", SINK_URL_MAX - 1);
	for (i = 0; strncmp(url, schemes[i], strlen(schemes[i])) != 0; i++)
		if (i == SINK_KAFKA)
			return errmsg_set(em, DB_INVALID,
					  "expected http://, https://, nng+tcp://, nng+ipc:// or kafka://");
	out->scheme = (enum sink_scheme)i;
	host = authority = url + strlen(schemes[i]);
	end = authority + strcspn(authority, out->scheme == SINK_NNG_IPC ? "" : "/?#");
	for (p = authority; *p != '\0' && out->scheme != SINK_NNG_IPC; p++) {
		if ((unsigned char)*p <= ' ' || *p == 0x7f)
			return errmsg_set(em, DB_INVALID, "the URL has a space or a control character");
		if (*p == '@' && p < end)
			host = p + 1;
	}
	if (host == end)
		return errmsg_set(em, DB_INVALID, "the URL has no address");
	snprintf(out->host, sizeof(out->host), "%.*s", (int)(end - host), host);
	snprintf(out->origin, sizeof(out->origin), "%.*s", (int)(end - url), url);
	snprintf(out->path, sizeof(out->path), "%s%s", out->scheme == SINK_KAFKA ? "" : "/", end + (*end == '/'));
	/* A password with a slash would otherwise be taken for the port, and be shown in messages. */
	if (out->scheme != SINK_NNG_IPC && !has_valid_port(out->host))
		return errmsg_set(em, DB_INVALID, "the URL's port is not a number");
	if (out->scheme == SINK_NNG_TCP && (host != authority || *end != '\0' || strchr(host, ':') == NULL))
		return errmsg_set(em, DB_INVALID, "expected nng+tcp://host:port");
	if (out->scheme == SINK_KAFKA && host != authority)
		return errmsg_set(em, DB_INVALID, "Kafka's user name and password belong in options_file");
	if (out->scheme == SINK_KAFKA && !is_topic_prefix(out->path))
		return errmsg_set(em, DB_INVALID,
				  "expected kafka://host:port/prefix; the prefix has up to %d of A-Z a-z 0-9 . _ -",
				  KAFKA_PREFIX_MAX);
	return DB_OK;
}
