/* lookup.c - see lookup.h. */
#include "common/client/lookup.h"

#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/base/integer.h"
#include "common/base/thread.h"
#include "common/base/wake.h"
#include "common/client/resolver.h"

#define SHARED_MS 1000

void lookup_release(struct lookup *l)
{
	if (l == NULL || atomic_fetch_sub(&l->refs, 1) > 1)
		return;
	if (l->found != NULL)
		freeaddrinfo(l->found);
	if (l->done_fd != -1)
		close(l->done_fd);
	free(l);
}

static void forget(struct lookup *l)
{
	LIST_REMOVE(l, listed);
	lookup_release(l);
}

void lookups_fini(struct lookups *list)
{
	for (struct lookup *l = LIST_FIRST(list), *next; l != NULL; l = next) {
		next = LIST_NEXT(l, listed);
		forget(l);
	}
}

static bool resolve(struct lookup *l, int flags)
{
	const struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV | flags};
	bool is_local = strcasecmp(l->host, "localhost") == 0 || fnmatch("*.localhost", l->host, FNM_CASEFOLD) == 0;

	return getaddrinfo(is_local ? NULL : l->host, l->port, &hints, &l->found) == 0;
}

static void run(void *arg)
{
	struct lookup *l = arg;

	resolve(l, 0);
	l->is_done = true;
	wake_up(l->done_fd);
	lookup_release(l);
}

/* Returns a recent lookup of the same name in place of `fresh`, or starts the thread of `fresh`. */
static struct lookup *share_or_start(struct lookups *list, struct lookup *fresh)
{
	unsigned abandoned = 0;

	for (struct lookup *l = LIST_FIRST(list), *next; l != NULL; l = next) {
		bool is_recent = fresh->started_ms < l->started_ms + SHARED_MS;

		next = LIST_NEXT(l, listed);
		abandoned += !l->is_done && l->refs == 2;
		if (l->is_done && (!is_recent || l->found == NULL)) {
			forget(l);
		} else if (is_recent && strcmp(l->host, fresh->host) == 0 && strcmp(l->port, fresh->port) == 0) {
			lookup_release(fresh);
			l->refs++;
			return l;
		}
	}
	LIST_INSERT_HEAD(list, fresh, listed);
	fresh->refs += 2;
	if (abandoned >= RESOLVER_ABANDONED_MAX || (fresh->done_fd = wake_create()) == -1 ||
	    thread_start(NULL, "dns-lookup", 0, run, fresh, NULL) != DB_OK) {
		fresh->refs--;
		fresh->is_done = true;
	}
	return fresh;
}

struct lookup *lookup_start(struct lookups *list, const char *address)
{
	const char *colon = strrchr(address, ':');
	const int brackets = address[0] == '[' && colon[-1] == ']';
	struct lookup *l = malloc(sizeof(*l));

	if (l == NULL)
		return NULL;
	*l = (struct lookup){.refs = 1, .started_ms = clock_mono_ms(), .done_fd = -1};
	snprintf(l->host, sizeof(l->host), "%.*s", (int)(colon - address) - 2 * brackets, address + brackets);
	snprintf(l->port, sizeof(l->port), "%hu", (uint16_t)integer_or_zero(colon + 1, UINT16_MAX));
	l->is_done = resolve(l, AI_NUMERICHOST);
	return l->is_done ? l : share_or_start(list, l);
}

const struct addrinfo *lookup_address(const struct lookup *l, unsigned index)
{
	for (int pass = 0; pass < 2; pass++)
		for (const struct addrinfo *a = l->found; a != NULL; a = a->ai_next)
			if ((a->ai_family == AF_INET) == (pass == 0) && index-- == 0)
				return a;
	return NULL;
}
