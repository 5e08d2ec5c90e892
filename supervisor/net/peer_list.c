/* peer_list.c - see peer_list.h. */
#include "supervisor/net/peer_list.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "common/config/bind.h"
#include "supervisor/net/addresses.h"

#define DEFAULT_PORT 8080u /* of the setting http_port */
#define PORT_MAX     (UINT16_MAX - MEMBERS_CONTROL_SPREAD - MEMBERS_MAX)

/* ---- parsing */

/* Gives every host one spelling. False: host is neither a name nor the address of one machine. */
static bool normalize(char host[MEMBERS_HOST_MAX])
{
	char *p;

	for (p = host; *p != '\0'; p++)
		*p = (char)tolower((unsigned char)*p);
	if (strcmp(host, "localhost") == 0)
		snprintf(host, MEMBERS_HOST_MAX, "127.0.0.1");
	return addresses_normalize_ip(host, host) ? !bind_is_wildcard(host) : members_host_is_name(host);
}

static bool parse_entry(struct members_entry *e, const char *text, size_t len)
{
	char entry[ADDRESSES_NAME_MAX + 16], host[ADDRESSES_NAME_MAX];
	unsigned port = 0;
	bool has_port;

	if (len == 0 || len >= sizeof(entry))
		return false;
	snprintf(entry, sizeof(entry), "%.*s", (int)len, text);
	has_port = entry[0] == '[' ? entry[len - 1] != ']'
				   : strchr(entry, ':') != NULL && strchr(entry, ':') == strrchr(entry, ':');
	if (has_port && addresses_split(entry, host, &port, NULL) != DB_OK)
		return false;
	e->endpoint_port = (uint16_t)port;
	return bind_take(e->host, sizeof(e->host), has_port ? host : entry) && normalize(e->host) && port <= PORT_MAX;
}

static int compare_hosts(const void *a, const void *b)
{
	return strcmp(((const struct members_entry *)a)->host, ((const struct members_entry *)b)->host);
}

enum db_err peer_list_parse(struct peer_list *l, const char *text, struct errmsg *em)
{
	unsigned i;

	memset(l, 0, sizeof(*l));
	do {
		size_t len = strcspn(text, ",");

		if (l->count == MEMBERS_MAX)
			return errmsg_set(em, DB_INVALID, "--peers lists more than %u hosts", MEMBERS_MAX);
		if (!parse_entry(&l->hosts[l->count++], text, len))
			return errmsg_set(em, DB_INVALID,
					  "--peers takes hosts as NAME or NAME:PORT, with ports up to %u, not \"%.*s\"",
					  PORT_MAX, (int)(len < 300 ? len : 300), text);
		text += len;
	} while (*text++ == ',');
	qsort(l->hosts, l->count, sizeof(l->hosts[0]), compare_hosts);
	for (i = 1; i < l->count; i++)
		if (compare_hosts(&l->hosts[i - 1], &l->hosts[i]) == 0)
			return errmsg_set(em, DB_INVALID,
					  "--peers lists %s twice. Each host needs its own name or address, even with "
					  "another port; on one machine, use 127.0.0.1, 127.0.0.2 and so on",
					  l->hosts[i].host);
	return DB_OK;
}

void peer_list_put(struct buf *out, const struct peer_list *l)
{
	char address[CONFIG_ADDRESS_MAX];
	unsigned i;

	for (i = 0; i < l->count; i++) {
		config_host_address(l->hosts[i].host, l->hosts[i].endpoint_port, address);
		buf_printf(out, "%s%s", i > 0 ? "," : "", address);
	}
	buf_put_u8(out, '\0');
}

bool peer_list_is_out_of_reach(const struct peer_list *l, const char *name, const char *bind)
{
	for (unsigned i = 0; i < l->count && bind_is_loopback_literal(bind); i++)
		if (strcmp(l->hosts[i].host, name) != 0 && !bind_is_loopback_literal(l->hosts[i].host))
			return true;
	return false;
}

/* ---- this host's entry */

static bool is_this_machine(const char *host)
{
	char own[MEMBERS_HOST_MAX] = "";
	size_t len = strcspn(host, ".");

	if (members_host_is_name(host))
		return gethostname(own, sizeof(own) - 1) == 0 && strcspn(own, ".") == len &&
		       strncasecmp(own, host, len) == 0;
	return addresses_try_port(host, 0, NULL) == DB_OK;
}

/* Bit i: entry i may be this host. */
static uint32_t find_candidates(const struct peer_list *l, const char *given, unsigned port)
{
	uint32_t here = 0, at_port = 0;
	unsigned i;

	for (i = 0; i < l->count; i++) {
		if (strcmp(l->hosts[i].host, given) == 0)
			return 1u << i;
		here |= (uint32_t)is_this_machine(l->hosts[i].host) << i;
		at_port |= (uint32_t)(l->hosts[i].endpoint_port == port) << i;
	}
	return (here & at_port) != 0 ? here & at_port : here;
}

enum db_err peer_list_place(struct peer_list *l, const char *name, const char *bind, unsigned port, struct errmsg *em)
{
	char given[MEMBERS_HOST_MAX];
	uint32_t found;
	unsigned i;

	snprintf(given, sizeof(given), "%s", name[0] != '\0' ? name : bind);
	found = find_candidates(l, normalize(given) ? given : "", port);
	l->self = found == 0 ? 0 : (unsigned)__builtin_ctz(found);
	if (name[0] != '\0' && strcmp(l->hosts[l->self].host, given) != 0)
		return errmsg_set(em, DB_INVALID, "--peers does not list this host's name, %s", name);
	if (__builtin_popcount(found) != 1)
		return errmsg_set(em, DB_INVALID,
				  "%s entry of --peers fits this machine's host name or addresses: choose this host's "
				  "entry with --name, or with --bind if it is an IP address",
				  found == 0 ? "no" : "more than one");
	if (l->hosts[l->self].endpoint_port != 0)
		port = DEFAULT_PORT;
	for (i = 0; i < l->count; i++)
		if (l->hosts[i].endpoint_port == 0)
			l->hosts[i].endpoint_port = (uint16_t)port;
	return DB_OK;
}
