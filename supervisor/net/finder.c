/* finder.c - see finder.h. */
#include "supervisor/net/finder.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/thread.h"
#include "common/config/bind.h"

#define LOOKUP_INTERVAL_MS 1000u

/* ---- DNS */

/* The thread owns this, and shares nothing but the socket with the finder. */
struct lookup {
	int fd;
	char name[MEMBERS_HOST_MAX];
};

static void look_up(void *arg)
{
	struct lookup *lookup = arg;
	struct dns_result result = {0};
	struct addrinfo *list;
	unsigned count = 0;

	if (bind_find(&list, lookup->name, 0, NULL) == DB_OK) {
		for (const struct addrinfo *a = list; a != NULL && count < FINDER_DNS_MAX; a = a->ai_next)
			count += getnameinfo(a->ai_addr, a->ai_addrlen, result.ips[count], INET6_ADDRSTRLEN, NULL, 0,
					     NI_NUMERICHOST) == 0;
		freeaddrinfo(list);
	}
	send(lookup->fd, &result, sizeof(result), MSG_NOSIGNAL); /* fails if the finder no longer waits */
	close(lookup->fd);
	free(lookup);
}

static void end_lookup(struct known_host *h)
{
	int fd;

	if (h->lookup == NULL)
		return;
	fd = event_get_fd(h->lookup);
	event_free(h->lookup);
	close(fd);
	h->lookup = NULL;
}

static void on_result(evutil_socket_t fd, short, void *arg)
{
	struct known_host *h = arg;

	if (recv(fd, &h->dns, sizeof(h->dns), 0) != (ssize_t)sizeof(h->dns))
		memset(&h->dns, 0, sizeof(h->dns));
	end_lookup(h);
	h->next_lookup_ms = clock_mono_ms() + LOOKUP_INTERVAL_MS;
	h->owner->changed(h->owner->arg, h->name);
}

static bool start_lookup(struct known_host *h)
{
	struct lookup *lookup = malloc(sizeof(*lookup));
	int fds[2];

	if (lookup == NULL || socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, fds) != 0) {
		free(lookup);
		return false;
	}
	lookup->fd = fds[1];
	memcpy(lookup->name, h->name, sizeof(lookup->name));
	h->lookup = event_new(h->owner->base, fds[0], EV_READ, on_result, h);
	if (h->lookup != NULL && event_add(h->lookup, NULL) == 0 &&
	    thread_start(NULL, "dns", 0, look_up, lookup, NULL) == DB_OK)
		return true;
	if (h->lookup == NULL)
		close(fds[0]);
	end_lookup(h);
	close(fds[1]);
	free(lookup);
	return false;
}

/* ---- the table */

/* A new host replaces the least recently used one. */
static struct known_host *get_host(struct finder *f, const char *name)
{
	struct known_host *h, *oldest = f->hosts;

	for (h = f->hosts; h < f->hosts + FINDER_HOSTS_MAX && strcmp(h->name, name) != 0; h++)
		oldest = h->used_ms < oldest->used_ms ? h : oldest;
	if (h == f->hosts + FINDER_HOSTS_MAX) {
		h = oldest;
		end_lookup(h);
		*h = (struct known_host){.owner = f};
		snprintf(h->name, sizeof(h->name), "%s", name);
	}
	h->used_ms = clock_mono_ms();
	return h;
}

void finder_announce(struct finder *f, const char *host, const char *ip)
{
	struct known_host *h;

	if (host == NULL || ip == NULL || strlen(host) >= MEMBERS_HOST_MAX || !bind_is_address(ip))
		return;
	h = get_host(f, host);
	if (strcmp(h->announced, ip) == 0)
		return;
	snprintf(h->announced, sizeof(h->announced), "%s", ip);
	f->changed(f->arg, host);
}

void finder_relay(struct finder *f, const char *host, const char *ip)
{
	if (ip != NULL && bind_is_address(ip))
		snprintf(get_host(f, host)->relayed, INET6_ADDRSTRLEN, "%s", ip);
}

static void add_candidate(struct finder_candidates *c, const char *ip)
{
	unsigned i = 0;

	while (i < c->count && strcmp(c->ips[i], ip) != 0)
		i++;
	if (i == c->count && bind_is_address(ip))
		snprintf(c->ips[c->count++], INET6_ADDRSTRLEN, "%.*s", INET6_ADDRSTRLEN - 1, ip);
}

void finder_get(struct finder *f, const char *host, bool is_lost, struct finder_candidates *out)
{
	struct known_host *h = get_host(f, host);
	char last[INET6_ADDRSTRLEN];
	unsigned i;

	*out = (struct finder_candidates){0};
	if (address_book_get(last, host))
		add_candidate(out, last);
	add_candidate(out, h->announced);
	add_candidate(out, h->relayed);
	if (!members_host_is_name(host)) {
		add_candidate(out, host);
		return;
	}
	if ((is_lost || out->count == 0) && h->lookup == NULL && clock_mono_ms() >= h->next_lookup_ms &&
	    !start_lookup(h)) {
		log_error("cannot look up host %s: the system has no resources for a thread or a socket", host);
		h->next_lookup_ms = clock_mono_ms() + LOOKUP_INTERVAL_MS;
	}
	for (i = 0; i < FINDER_DNS_MAX; i++)
		add_candidate(out, h->dns.ips[i]);
	out->awaits_dns = h->lookup != NULL;
	out->lacks_dns = h->next_lookup_ms != 0 && h->dns.ips[0][0] == '\0';
}

void finder_fini(struct finder *f)
{
	unsigned i;

	for (i = 0; i < FINDER_HOSTS_MAX; i++)
		end_lookup(&f->hosts[i]);
}
