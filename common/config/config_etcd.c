/* config_etcd.c - "coordinator.etcd" of cluster.json: the URLs of etcd's members. */
#include <stdio.h>
#include <string.h>

#include "common/config/config_key.h"

/* http://host:port or https://host:port, perhaps with a slash at the end. */
static bool parse_url(struct config_etcd_url *out, const char *text)
{
	const char *address;
	size_t len;

	out->tls = strncmp(text, "https://", 8) == 0;
	if (!out->tls && strncmp(text, "http://", 7) != 0)
		return false;
	address = text + (out->tls ? 8 : 7);
	len = strcspn(address, "/*");
	if (len >= sizeof(out->address) || (address[len] != '\0' && strcmp(address + len, "/") != 0))
		return false;
	memcpy(out->address, address, len);
	out->address[len] = '\0';
	return config_is_address(out->address);
}

static void read_urls(struct cluster_config *c, const struct config_key *k, struct json_reader *r)
{
	struct config_etcd *etcd = &c->coordinator.etcd;

	etcd->count = 0;
	if (r->value.type != JSON_ARRAY)
		config_refuse(r, k, "expected a list of URLs");
	while (json_reader_next(r)) {
		const char *url = config_string(r);

		if (url != NULL && etcd->count < CONFIG_ETCD_MAX && parse_url(&etcd->urls[etcd->count], url))
			etcd->count++;
		else
			config_refuse(r, k, "expected http://host:port or https://host:port, %d of them at the most",
				      CONFIG_ETCD_MAX);
	}
}

static void add_urls(struct json *object, const struct cluster_config *c, const struct config_key *k)
{
	const struct config_etcd *etcd = &c->coordinator.etcd;
	char url[CONFIG_REMOTE_ADDRESS_MAX + 8];
	struct json *list = json_add(object, k->name, json_new_array());
	size_t i;

	for (i = 0; i < etcd->count; i++) {
		snprintf(url, sizeof(url), "%s://%s", etcd->urls[i].tls ? "https" : "http", etcd->urls[i].address);
		json_add_string(list, NULL, url);
	}
}

const struct config_type config_etcd_urls = {read_urls, add_urls, "a list of URLs", NULL};
