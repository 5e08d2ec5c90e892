/* addresses.c - see addresses.h. */
#include "supervisor/net/addresses.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/base/integer.h"
#include "common/base/log.h"
#include "common/config/bind.h"
#include "common/config/seats.h"
#include "supervisor/process/procfs.h"

#define REPLICATION_OFF 100u
#define ACKS_OFF        200u
#define PORT_LOOK_MS    20
#define PORT_LOOKS_MAX  75 /* 1.5 s in all */

/* ---- reading an address */

enum db_err addresses_split(const char *text, char host[ADDRESSES_NAME_MAX], unsigned *port, struct errmsg *em)
{
	const char *digits = bind_split(host, ADDRESSES_NAME_MAX, text);
	uint64_t v;

	if (digits == NULL || strlen(digits) > 5 || !integer_parse(digits, 1, 65535, &v))
		return errmsg_set(em, DB_INVALID, "\"%.100s\" is not an address like host:port", text);
	if (strchr(host, ':') != NULL && (text[0] != '[' || digits[-2] != ']'))
		return errmsg_set(em, DB_INVALID, "\"%.100s\": an IPv6 address needs brackets, like [::1]:8080", text);
	*port = (unsigned)v;
	return DB_OK;
}

bool addresses_normalize_ip(char out[INET6_ADDRSTRLEN], const char *host)
{
	const int family = strchr(host, ':') != NULL ? AF_INET6 : AF_INET;
	struct in6_addr address;

	return inet_pton(family, host, &address) == 1 && inet_ntop(family, &address, out, INET6_ADDRSTRLEN) != NULL;
}

/* ip is normalized. */
static bool is_of_interface(const char *ip)
{
	struct ifaddrs *list = NULL;
	char own[NI_MAXHOST];
	bool found = false;

	if (getifaddrs(&list) != 0)
		return false;
	for (const struct ifaddrs *i = list; i != NULL && !found; i = i->ifa_next) {
		if (i->ifa_addr == NULL || getnameinfo(i->ifa_addr, sizeof(struct sockaddr_in6), own, sizeof(own), NULL,
						       0, NI_NUMERICHOST) != 0)
			continue;
		own[strcspn(own, "%")] = '\0'; /* A link-local address names its interface. */
		found = strcmp(own, ip) == 0;
	}
	freeifaddrs(list);
	return found;
}

static bool is_own_name(const char *host)
{
	char own[ADDRESSES_NAME_MAX] = "";

	if (strcasecmp(host, "localhost") == 0)
		return true;
	return gethostname(own, sizeof(own) - 1) == 0 && strcasecmp(host, own) == 0;
}

enum db_err addresses_own_host(char out[MEMBERS_HOST_MAX], const struct cluster_config *config, struct errmsg *em)
{
	if (config->name[0] == '\0')
		return bind_resolve(out, config->bind, em);
	snprintf(out, MEMBERS_HOST_MAX, "%s", config->name);
	return DB_OK;
}

bool addresses_is_own_endpoint(const struct cluster_config *config, const char *host, unsigned port)
{
	char ip[INET6_ADDRSTRLEN];

	if (strcmp(host, config->name) == 0)
		return true;
	return port == config->http_port && addresses_normalize_ip(ip, host) &&
	       (bind_is_wildcard(config->bind) ? is_of_interface(ip) : strcmp(host, config->bind) == 0);
}

bool addresses_is_reachable(const char *host)
{
	return strcmp(host, "127.0.0.1") != 0 && strcmp(host, "::1") != 0;
}

bool addresses_names_one_host(const char *host)
{
	char ip[INET6_ADDRSTRLEN];

	return addresses_normalize_ip(ip, host) ? !bind_is_wildcard(ip) && addresses_is_reachable(host)
						: members_host_is_name(host);
}

uint16_t addresses_endpoint_port(const struct members *m, const char *host)
{
	uint32_t there = members_on_host(m, host);

	return there == 0 ? 0 : m->entries[__builtin_ctz(there)].endpoint_port;
}

/* The node that the port belongs to on a host with this endpoint; 0: none. */
static unsigned standard_node(unsigned endpoint_port, unsigned port)
{
	unsigned k = port - endpoint_port;

	if (port > endpoint_port && k <= MEMBERS_MAX)
		return k;
	k -= REPLICATION_OFF;
	return port > endpoint_port + REPLICATION_OFF && k <= MEMBERS_MAX ? k : 0;
}

/* An address that a client has given. */
struct place {
	char host[MEMBERS_HOST_MAX]; /* as the members name it, or would */
	unsigned port;
	bool own;
	bool loopback;          /* it was written as a loopback address */
	unsigned endpoint_port; /* of that host; 0: it is another host, without members */
};

/* For a loopback address: whether the port of a supervisor on standby is in use there. */
static bool has_supervisor(const struct place *at)
{
	unsigned port = at->port + MEMBERS_CONTROL_SPREAD;

	return port <= 65535 && addresses_try_port(at->host, port, NULL) == DB_BUSY;
}

static const char *bound_address(const struct addresses *a)
{
	return a->config->name[0] != '\0' ? a->config->bind : a->host;
}

/* Whether an address other than "bind" leads to the nodes of this host, or is commonly written for it. */
static bool means_this_host(const struct place *at, const struct addresses *a)
{
	const bool is_loopback = bind_is_loopback(at->host);
	char bound[INET6_ADDRSTRLEN];

	if (addresses_endpoint_port(a->members, at->host) != 0)
		return false;
	if (addresses_normalize_ip(bound, bound_address(a)) && bind_is_wildcard(bound))
		return is_loopback || is_of_interface(at->host);
	if (bind_is_loopback(bound_address(a)))
		return is_loopback && !has_supervisor(at);
	return is_loopback && (!addresses_names_one_host(at->host) ||
			       standard_node(a->config->http_port, at->port) != 0 || !has_supervisor(at));
}

static enum db_err refuse_host(const char *host, struct errmsg *em)
{
	return errmsg_set(
	    em, DB_INVALID,
	    "\"%.100s\" is not an address of this host, and does not lead to the IP address of another host", host);
}

static enum db_err read_literally(struct place *at, const char *text, const struct addresses *a, struct errmsg *em)
{
	char host[ADDRESSES_NAME_MAX], ip[INET6_ADDRSTRLEN];
	enum db_err err = addresses_split(text, host, &at->port, em);

	if (err != DB_OK)
		return err;
	at->loopback = false;
	if (!bind_take_name(at->host, sizeof(at->host), host))
		at->host[0] = '\0';
	if (at->host[0] != '\0' && addresses_endpoint_port(a->members, at->host) != 0) {
		at->own = strcmp(at->host, a->host) == 0;
	} else if (strcasecmp(host, a->config->bind) == 0 || strcmp(at->host, a->host) == 0 || is_own_name(host)) {
		at->own = true;
	} else if (addresses_normalize_ip(ip, host) && !bind_is_wildcard(ip)) {
		snprintf(at->host, sizeof(at->host), "%s", ip);
		at->loopback = bind_is_loopback(ip) && strcmp(at->host, a->host) != 0;
		at->own = strcmp(at->host, a->host) == 0 || means_this_host(at, a);
	} else if (members_host_is_name(at->host)) {
		at->own = false;
	} else {
		return refuse_host(host, em);
	}
	if (at->own)
		snprintf(at->host, sizeof(at->host), "%s", a->host);
	at->endpoint_port = at->own ? a->config->http_port : addresses_endpoint_port(a->members, at->host);
	return DB_OK;
}

/* A name that no member has may be a DNS name of a host that the members identify by its IP address. Outdated DNS must
 * never turn it into a host with a name, or a command would reach the wrong node. */
static enum db_err read_address(struct place *at, const char *text, const struct addresses *a, struct errmsg *em)
{
	struct place alias;
	enum db_err err = read_literally(at, text, a, em);

	if (err != DB_OK || at->endpoint_port != 0 || !members_host_is_name(at->host))
		return err;
	if (a->resolved == NULL || read_literally(&alias, a->resolved, a, NULL) != DB_OK ||
	    members_host_is_name(alias.host))
		return a->config->name[0] != '\0' ? DB_OK : refuse_host(at->host, em);
	if (alias.endpoint_port != 0 || !addresses_names_one_host(a->host))
		*at = alias;
	return DB_OK;
}

/* ---- members */

static uint32_t members_at(const struct members *m, const struct place *at)
{
	return at->endpoint_port == 0 ? 0 : members_on_host(m, at->host);
}

/* The ports at which the entry's node listens; returns how many. */
static size_t ports_of(const struct members_entry *e, unsigned out[4])
{
	out[0] = e->http_port;
	out[1] = e->replication_port;
	out[2] = e->ack_port;
	out[3] = e->http_port + MEMBERS_CONTROL_SPREAD;
	return e->host[0] == '\0' ? 3 : 4;
}

static unsigned member_at(const struct members *m, uint32_t among, unsigned port)
{
	unsigned n, ports[4];
	size_t i;

	for (n = 0; n < MEMBERS_MAX; n++)
		for (i = (among >> n & 1) != 0 ? ports_of(&m->entries[n], ports) : 0; i > 0; i--)
			if (ports[i - 1] == port)
				return n;
	return MEMBERS_NOBODY;
}

/* *number is 0 for one that is out of range. */
static bool parse_node_id(const char *text, unsigned *number)
{
	char id[16];

	if (strncasecmp(text, "node", 4) != 0 || text[4] == '\0' || text[4 + strspn(text + 4, "0123456789")] != '\0')
		return false;
	snprintf(id, sizeof(id), "node%.11s", text + 4);
	*number = seats_parse_id(id, "");
	return true;
}

enum db_err addresses_find(unsigned *out, const char *text, const struct addresses *a, struct errmsg *em)
{
	const struct members *m = a->members;
	struct place at;
	unsigned number;
	uint32_t there;
	enum db_err err;

	if (parse_node_id(text, &number)) {
		*out = seats_find(m, number) != NULL ? members_seat(number) : MEMBERS_NOBODY;
		if (*out != MEMBERS_NOBODY && members_present(m->entries[*out].state))
			return DB_OK;
		return errmsg_set(em, DB_NOTFOUND, "there is no node \"%.60s\" in this cluster", text);
	}
	err = read_address(&at, text, a, em);
	if (err != DB_OK)
		return err;
	there = members_at(m, &at);
	if (members_name_hosts(m) && at.port == at.endpoint_port && __builtin_popcount(there) == 1)
		*out = (unsigned)__builtin_ctz(there);
	else
		*out = member_at(m, there, at.port);
	if (*out == MEMBERS_NOBODY)
		return errmsg_set(em, DB_NOTFOUND, "no node of this cluster has the address \"%.100s\"", text);
	return DB_OK;
}

static enum db_err check_ports(const struct members_entry *e, const struct members *m, const struct place *at,
			       struct errmsg *em)
{
	unsigned n, ports[4];
	size_t i, count = ports_of(e, ports);

	for (i = 0; i < count; i++) {
		if (ports[i] == at->endpoint_port)
			return errmsg_set(em, DB_INVALID, "port %u is the endpoint's", ports[i]);
		n = member_at(m, members_at(m, at), ports[i]);
		if (n != MEMBERS_NOBODY)
			return errmsg_set(
			    em, DB_INVALID,
			    "the new node would listen at port %u (ports port, +100 and +200), which node%u has",
			    ports[i], members_number(m, n));
	}
	return DB_OK;
}

/* Other hosts must be able to reach this one by the address that it binds. */
static enum db_err check_reachable(const struct place *at, const struct addresses *a, struct errmsg *em)
{
	char own[INET6_ADDRSTRLEN];

	if (a->config->name[0] != '\0' || members_host_is_name(at->host))
		return DB_OK; /* the invitation checks the address at which it finds the host */
	if (addresses_normalize_ip(own, a->host) && bind_is_address(at->host) && !bind_is_wildcard(own) &&
	    bind_is_loopback(own) == bind_is_loopback(at->host))
		return DB_OK;
	return errmsg_set(em, DB_INVALID,
			  "%s is not an address of this host, and another host cannot reach this one at %s: set "
			  "\"bind\" to its own address on their network, then stop and start it",
			  at->host, a->host);
}

/* Chooses the number and the ports. On a host without members the given port is the endpoint's. */
static enum db_err place_node(unsigned *out, struct members_entry *entry, const struct place *at,
			      const struct members *m, struct errmsg *em)
{
	unsigned endpoint_port = at->endpoint_port != 0 ? at->endpoint_port : at->port;
	unsigned k = standard_node(endpoint_port, at->port), port = at->port;
	bool standard = k > 0 && m->entries[k - 1].state == MEMBERS_NONE;
	bool hosts = !at->own || members_name_hosts(m);
	unsigned spread = hosts ? MEMBERS_CONTROL_SPREAD : ACKS_OFF;
	unsigned number = standard ? k : seats_next_number(m);

	if (members_count(m) == MEMBERS_MAX)
		return errmsg_set(em, DB_FULL, "a cluster can have at most %u nodes at a time: remove one first",
				  MEMBERS_MAX);
	if (number == 0)
		return errmsg_set(em, DB_FULL, "every number up to node%u was used already", SEATS_NUMBER_MAX);
	*out = members_seat(number);
	if (standard || (hosts && port == endpoint_port))
		port = endpoint_port + *out + 1;
	if (port + spread > 65535)
		return errmsg_set(em, DB_INVALID, "port %u leaves no room for the ports up to port + %u", port, spread);
	*entry = (struct members_entry){.state = MEMBERS_VOTER,
					.generation = seats_generation(number),
					.http_port = (uint16_t)port,
					.replication_port = (uint16_t)(port + REPLICATION_OFF),
					.ack_port = (uint16_t)(port + ACKS_OFF)};
	if (hosts) {
		entry->endpoint_port = (uint16_t)endpoint_port;
		memcpy(entry->host, at->host, sizeof(entry->host));
	}
	return check_ports(entry, m, at, em);
}

enum db_err addresses_new(unsigned *out, struct members_entry *entry, const char *text, const struct addresses *a,
			  struct errmsg *em)
{
	const struct members *m = a->members;
	struct place at = {0};
	enum db_err err = read_address(&at, text, a, em);
	uint32_t there;

	if (err == DB_OK && !at.own)
		err = check_reachable(&at, a, em);
	if (err != DB_OK)
		return err;
	if (at.own && at.loopback && at.port == at.endpoint_port)
		return errmsg_set(
		    em, DB_INVALID,
		    "\"%.100s\" is a loopback address, which leads to this host's own endpoint. A new host "
		    "must bind its address on the hosts' network, and is added by that",
		    text);
	there = members_at(m, &at);
	*out = member_at(m, there, at.port);
	if (members_name_hosts(m) && at.port == at.endpoint_port && there != 0) {
		*out = (unsigned)__builtin_ctz(there);
		if (!members_passing(m->entries[*out].state))
			return errmsg_set(
			    em, DB_INVALID,
			    "host %s is a member already, with node%u. If its data directory was emptied, "
			    "send REMOVE REPLICA node%u first: a node never comes back without its files. "
			    "For a further node there, give that node's port",
			    at.host, members_number(m, *out), members_number(m, *out));
	}
	if (*out == MEMBERS_NOBODY)
		return place_node(out, entry, &at, m, em);
	*entry = m->entries[*out];
	return DB_OK;
}

/* ---- free ports */

enum db_err addresses_try_port(const char *host, unsigned port, struct errmsg *em)
{
	int fd;
	const enum db_err err = bind_listen(&fd, host, port, 1, em);

	if (err == DB_OK)
		close(fd);
	return err;
}

/* Ports of processes that were just killed are free soon, so it tries again as long as *patience lasts. */
static enum db_err check_free_patiently(const struct members_entry *entry, const struct cluster_config *config,
					unsigned *patience, struct errmsg *em)
{
	unsigned ports[4];
	const size_t count = ports_of(entry, ports);
	enum db_err err = DB_OK;

	for (size_t i = 0; i < count && err == DB_OK; i++) {
		for (; (err = addresses_try_port(config->bind, ports[i], em)) == DB_BUSY && *patience > 0; --*patience)
			poll(NULL, 0, PORT_LOOK_MS);
		if (err != DB_BUSY)
			continue;
		errmsg_set(em, DB_BUSY,
			   "port %u is in use; a node needs its port, port + 100 and port + 200 (with several hosts "
			   "also + 300)",
			   ports[i]);
		resident_blame(em, ports[i]);
	}
	return err;
}

enum db_err addresses_check_free(const struct members_entry *entry, const struct cluster_config *config,
				 struct errmsg *em)
{
	return check_free_patiently(entry, config, &(unsigned){0}, em);
}

enum db_err addresses_check_control_ports(const struct members *m, const struct cluster_config *config,
					  struct errmsg *em)
{
	unsigned n;

	for (n = 0; n < MEMBERS_MAX; n++) {
		unsigned port = m->entries[n].http_port + MEMBERS_CONTROL_SPREAD;

		if (!members_present(m->entries[n].state))
			continue;
		if (port > 65535)
			return errmsg_set(em, DB_INVALID, "node%u would need port %u for other hosts",
					  members_number(m, n), port);
		if (addresses_try_port(config->bind, port, em) != DB_OK)
			return errmsg_context(em, "node%u needs port %u for other hosts", members_number(m, n), port);
	}
	return DB_OK;
}

enum db_err addresses_check_members(const struct members *m, uint32_t running, bool first,
				    const struct cluster_config *config, struct errmsg *em)
{
	unsigned n, voters = 0, blocked = 0, patience = PORT_LOOKS_MAX;
	enum db_err err;

	for (n = 0; n < MEMBERS_MAX; n++) {
		const struct members_entry *e = &m->entries[n];

		if (!members_present(e->state))
			continue;
		voters += members_votes(e->state);
		if ((running >> n & 1) != 0)
			continue;
		err = check_free_patiently(e, config, &patience, em);
		if (err != DB_OK && err != DB_BUSY)
			return err;
		if (err == DB_OK)
			continue;
		errmsg_context(em, "node%u cannot run", members_number(m, n));
		if (first)
			return DB_BUSY;
		log_error("%s", em->text);
		blocked += members_votes(e->state);
	}
	return blocked * 2 >= voters && blocked > 0 ? DB_BUSY : DB_OK;
}
