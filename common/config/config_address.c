/* config_address.c - what the configuration comes to: addresses and ports, and how many nodes must have a write. See
 * config.h. */
#include <stdio.h>
#include <string.h>

#include "common/config/bind.h"
#include "common/config/config.h"

void config_host_address(const char *host, unsigned port, char out[CONFIG_ADDRESS_MAX])
{
	const char *form = strchr(host, ':') != NULL ? "[%s]:%u" : "%s:%u";

	snprintf(out, CONFIG_ADDRESS_MAX, form, host, port);
}

void config_address(const struct cluster_config *c, unsigned port, char out[CONFIG_ADDRESS_MAX])
{
	config_host_address(c->bind, port, out);
}

unsigned config_node_port(const struct cluster_config *c, unsigned node, enum config_port which)
{
	static const unsigned spread[] = {
	    [CONFIG_HTTP] = 0, [CONFIG_REPLICATION] = 100, [CONFIG_ACKS] = CONFIG_PORT_SPREAD};

	return c->http_port + spread[which] + node;
}

/* Containers often have no IPv6 loopback address, whereas even an IPv6-only host has 127.0.0.1. */
const char *config_local_host(const struct cluster_config *c)
{
	return c->name[0] != '\0' && bind_is_wildcard(c->bind) ? "127.0.0.1" : c->bind;
}

void config_endpoint_address(const struct cluster_config *c, char out[CONFIG_ADDRESS_MAX])
{
	config_host_address(config_local_host(c), c->http_port, out);
}

const char *config_shown_host(const struct cluster_config *c)
{
	return c->name[0] != '\0' && !bind_is_address(c->name) ? c->name : c->bind;
}

void config_set_name(struct cluster_config *c, const char *name)
{
	snprintf(c->name, sizeof(c->name), "%s", name);
	if (!c->has_bind)
		snprintf(c->bind, sizeof(c->bind), "%s", name[0] != '\0' ? "::" : "127.0.0.1");
}

unsigned config_node_count(const struct cluster_config *c)
{
	return c->replicas + 1;
}

unsigned config_acks_of(enum durability durability, unsigned nodes)
{
	switch (durability) {
	case DURABILITY_ALL:
		return nodes;
	case DURABILITY_ASYNC:
		return 1;
	case DURABILITY_QUORUM:
		break;
	}
	return nodes / 2 + 1;
}

unsigned config_ack_nodes(const struct cluster_config *c)
{
	return config_acks_of(c->durability, config_node_count(c));
}

uint64_t config_patience_ms(const struct cluster_config *c)
{
	return c->lease_ms == 0 ? CONFIG_LEASE_MS : c->lease_ms;
}
