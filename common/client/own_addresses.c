/* own_addresses.c - see own_addresses.h. */
#include "common/client/own_addresses.h"

#include <string.h>

#include "common/base/integer.h"
#include "common/client/address_pattern.h"
#include "common/config/bind.h"

static bool is_at(const char *host, unsigned port, const char *address)
{
	char text[CONFIG_ADDRESS_MAX];

	config_host_address(host, port, text);
	return address_matches(text, address);
}

/* "::" includes IPv4, and containers often have no IPv6 loopback address. */
static const char *local_ip(const struct own_listeners *own)
{
	return bind_is_wildcard(own->ip) ? "127.0.0.1" : own->ip;
}

static bool names_this_host(const struct own_listeners *own, const struct cluster_config *config, unsigned port,
			    const char *address)
{
	const char *ip = local_ip(own);

	if (is_at("localhost", port, address) && (strcmp(ip, "127.0.0.1") == 0 || strcmp(ip, "::1") == 0))
		return true;
	if (strcmp(own->ip, "::") == 0 && is_at("::1", port, address))
		return true;
	return is_at(ip, port, address) || is_at(config->bind, port, address) || is_at(config->name, port, address);
}

bool own_addresses_find(const struct own_listeners *own, const struct cluster_config *config,
			const struct members *members, const char *address, char target[CONFIG_ADDRESS_MAX])
{
	const char *own_host = members->entries[members_seat(own->node)].host, *colon = strrchr(address, ':');
	const unsigned port = colon != NULL ? (unsigned)integer_or_zero(colon + 1, UINT16_MAX) : 0;
	bool is_own_port = port == config->http_port || port == config->http_read_port || port == own->http_port;

	if (port == 0)
		return false;
	for (const struct members_entry *e = members->entries; e < members->entries + MEMBERS_MAX; e++) {
		if (!members_present(e->state) || (port != e->http_port && port != e->endpoint_port))
			continue;
		if (members_is_on(e, own_host)) {
			is_own_port = true;
		} else if (is_at(e->host, port, address)) {
			config_host_address(e->host, e->endpoint_port, target);
			return true;
		}
	}
	if (!is_own_port || !(names_this_host(own, config, port, address) || is_at(own_host, port, address)))
		return false;
	config_host_address(local_ip(own), port == config->http_port && own->has_endpoint ? port : own->http_port,
			    target);
	return true;
}
