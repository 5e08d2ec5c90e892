/* config_preferred.c - "preferred_hosts" of cluster.json: the hosts on which the master should run. */
#include <string.h>

#include "common/config/config_key.h"

/* A name need not be a member's, because its host may join later. */
static void read_hosts(struct cluster_config *c, const struct config_key *k, struct json_reader *r)
{
	struct config_preferred *list = &c->preferred;

	memset(list, 0, sizeof(*list));
	if (r->value.type != JSON_ARRAY)
		config_refuse(r, k, "expected a list of hosts");
	while (json_reader_next(r)) {
		const char *host = config_string(r);

		if (host != NULL && r->value.len > 0 && r->value.len < CONFIG_NAME_MAX &&
		    list->count < CONFIG_PREFERRED_MAX)
			memcpy(list->hosts[list->count++], host, r->value.len + 1);
		else
			config_refuse(r, k, "expected at most %d host names or IP addresses", CONFIG_PREFERRED_MAX);
	}
}

static void add_hosts(struct json *object, const struct cluster_config *c, const struct config_key *k)
{
	struct json *list = json_add(object, k->name, json_new_array());

	for (size_t i = 0; i < c->preferred.count; i++)
		json_add_string(list, NULL, c->preferred.hosts[i]);
}

const struct config_type config_preferred_hosts = {read_hosts, add_hosts, "a list of hosts", NULL};
