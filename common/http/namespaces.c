/*
 * namespaces.c - notices requests that name one of libSQL's namespaces.
 *
 * A cluster has one database, so a write that is meant for "staging" reaches that one. Earlier releases have served such
 * requests, so they are still served, and the server keeps the first name for the notice namespace_ignored.
 */
#include "common/http/internal.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/log.h"
#include "common/file/audit.h"

#define NAME_SHOWN_MAX 64

/* The name appears in the log, in JSON, on terminals and in the console, so it keeps only the characters of names. */
static char *copy_plainly(const char *name)
{
	static const char plain[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_.";
	char *copy = strndup(name, NAME_SHOWN_MAX);

	for (char *c = copy; c != NULL && *c != '\0'; c++)
		if (strchr(plain, *c) == NULL)
			*c = '?';
	return copy;
}

void http_namespace_note(const struct http_request *req)
{
	struct http_server *s = req->worker->server;
	const char *name = http_request_header(req, "x-namespace");
	char client[AUDIT_BY_MAX];
	char *copy, *none = NULL;

	if (name == NULL || strcmp(name, "default") == 0 || atomic_load(&s->ignored_namespace) != NULL)
		return;
	copy = copy_plainly(name); /* without memory, the next such request tries again */
	if (copy == NULL || !atomic_compare_exchange_strong(&s->ignored_namespace, &none, copy)) {
		free(copy);
		return;
	}
	http_request_put_client(req, client, sizeof(client));
	log_warn("ignoring the header x-namespace \"%s\" of %s, because a cluster has one database", copy, client);
}

const char *http_server_ignored_namespace(struct http_server *s)
{
	return atomic_load(&s->ignored_namespace);
}
