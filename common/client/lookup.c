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

#define SHARED_MS  1000
#define CACHED_MS  60000
#define CACHED_MAX 64 /* each holds a descriptor */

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

static void start_thread(struct lookup *l, unsigned abandoned)
{
	l->refs++;
	if (abandoned >= RESOLVER_ABANDONED_MAX || (l->done_fd = wake_create()) == -1 ||
	    thread_start(NULL, "dns-lookup", 0, run, l, NULL) != DB_OK) {
		l->refs--;
		l->is_done = true;
	}
}

/* Takes `fresh`, and starts it unless its name has a recent lookup. Returns the name's newest result, if there is one. */
static struct lookup *share_or_start(struct lookups *list, struct lookup *fresh, struct lookup **renewal)
{
	struct lookup *cached = NULL, *recent = NULL, *shared;
	unsigned abandoned = 0, results = 0;

	for (struct lookup *l = LIST_FIRST(list), *next; l != NULL; l = next) {
		const bool is_done = l->is_done;
		const bool is_same = strcmp(l->host, fresh->host) == 0 && strcmp(l->port, fresh->port) == 0;
		const uint64_t age_ms = fresh->started_ms - l->started_ms;

		next = LIST_NEXT(l, listed);
		abandoned += !is_done && l->refs == 2;
		if (is_done && (l->found == NULL || age_ms >= CACHED_MS || (is_same && cached != NULL) ||
				++results > CACHED_MAX)) {
			forget(l);
		} else if (is_same) {
			cached = is_done ? l : cached;
			recent = age_ms < SHARED_MS ? l : recent;
		}
	}
	if (recent == NULL) {
		recent = fresh;
		LIST_INSERT_HEAD(list, fresh, listed);
		start_thread(fresh, abandoned);
	} else {
		lookup_release(fresh);
	}
	shared = cached != NULL ? cached : recent;
	shared->refs++;
	if (recent != shared) {
		recent->refs++;
		*renewal = recent;
	}
	return shared;
}

struct lookup *lookup_start(struct lookups *list, const char *address, struct lookup **renewal)
{
	const char *colon = strrchr(address, ':');
	const int brackets = address[0] == '[' && colon[-1] == ']';
	struct lookup *l = malloc(sizeof(*l));

	*renewal = NULL;
	if (l == NULL)
		return NULL;
	*l = (struct lookup){.refs = 1, .started_ms = clock_mono_ms(), .done_fd = -1};
	snprintf(l->host, sizeof(l->host), "%.*s", (int)(colon - address) - 2 * brackets, address + brackets);
	snprintf(l->port, sizeof(l->port), "%hu", (uint16_t)integer_or_zero(colon + 1, UINT16_MAX));
	l->is_done = resolve(l, AI_NUMERICHOST);
	return l->is_done ? l : share_or_start(list, l, renewal);
}

const struct addrinfo *lookup_address(const struct lookup *l, unsigned index)
{
	for (int pass = 0; pass < 2; pass++)
		for (const struct addrinfo *a = l->found; a != NULL; a = a->ai_next)
			if ((a->ai_family == AF_INET) == (pass == 0) && index-- == 0)
				return a;
	return NULL;
}
