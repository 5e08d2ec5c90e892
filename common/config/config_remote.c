/*
 * config_remote.c - "remote.nodes" and "remote.allow" of cluster.json: which nodes of other clusters may be asked, and
 * how.
 *
 * Here the shape of the entries is checked, so that a mistake shows when a process starts;
 * common/client/remote_access.h uses them.
 */
#include <stdio.h>
#include <string.h>

#include "common/base/integer.h"
#include "common/config/bind.h"
#include "common/config/config_key.h"
#include "common/config/config_show.h"

bool config_is_address(const char *text)
{
	const char *colon = strrchr(text, ':');

	if (colon == NULL || colon == text || strlen(text) >= CONFIG_REMOTE_ADDRESS_MAX)
		return false;
	if (strcspn(text, " \t\"\\/@?#") != strlen(text))
		return false;
	if (text[0] == '[' ? colon[-1] != ']' : memchr(text, ':', (size_t)(colon - text)) != NULL)
		return false;
	return strcmp(colon, ":*") == 0 || integer_parse(colon + 1, 1, UINT16_MAX, NULL);
}

/* Addresses are compared in lower case. */
static void put_address(char *out, const char *text)
{
	size_t i;

	for (i = 0; text[i] != '\0'; i++)
		out[i] = text[i] >= 'A' && text[i] <= 'Z' ? (char)(text[i] + 32) : text[i];
	out[i] = '\0';
}

static void read_file(char out[CONFIG_PATH_MAX], const struct config_key *k, struct json_reader *r)
{
	const char *path = config_string(r);

	if (path == NULL || path[0] == '\0' || r->value.len >= CONFIG_PATH_MAX)
		config_refuse(r, k, "%s: expected a path of 1 to %d bytes", r->key, CONFIG_PATH_MAX - 1);
	else
		memcpy(out, path, r->value.len + 1);
}

static void read_tls(struct config_remote_node *node, const struct config_key *k, struct json_reader *r)
{
	bool good = r->value.type == JSON_OBJECT;

	node->tls = true;
	while (good && json_reader_next(r)) {
		good = strcmp(r->key, "ca_file") == 0;
		if (good)
			read_file(node->ca_file, k, r);
	}
	if (!good)
		config_refuse(r, k, "tls: expected {\"ca_file\": \"path\"}, or {} to trust whom the system trusts");
}

static void read_addresses(struct config_remote_node *node, const struct config_key *k, struct json_reader *r)
{
	bool good = r->value.type == JSON_ARRAY;
	size_t len = 0;

	while (good && json_reader_next(r)) {
		const char *address = config_string(r);

		good = address != NULL && config_is_address(address) && strpbrk(address, "*,") == NULL &&
		       len + 1 + strlen(address) < sizeof(node->addresses);
		if (!good)
			break;
		if (len > 0)
			node->addresses[len++] = ',';
		put_address(node->addresses + len, address);
		len += strlen(address);
	}
	if (!good || len == 0)
		config_refuse(r, k, "addresses: expected a list of host:port without *, of less than %zu bytes in all",
			      sizeof(node->addresses));
	else if (strchr(node->address, '*') != NULL)
		config_refuse(r, k, "addresses: the key of such an entry cannot contain *");
}

static void read_node(struct config_remote_node *node, const struct config_key *k, struct json_reader *r)
{
	bool good = r->value.type == JSON_OBJECT;

	while (good && json_reader_next(r)) {
		if (strcmp(r->key, "token_file") == 0)
			read_file(node->token_file, k, r);
		else if (strcmp(r->key, "tls") == 0)
			read_tls(node, k, r);
		else if (strcmp(r->key, "addresses") == 0)
			read_addresses(node, k, r);
		else if (strcmp(r->key, "insecure") == 0 && r->value.type == JSON_BOOLEAN)
			node->insecure = r->value.integer != 0;
		else
			good = false;
	}
	if (!good || node->token_file[0] == '\0')
		config_refuse(
		    r, k, "expected {\"token_file\": \"path\"}, and perhaps \"tls\", \"insecure\" and \"addresses\"");
}

static void read_nodes(struct cluster_config *c, const struct config_key *k, struct json_reader *r)
{
	struct config_remote_node *node;

	c->remote.node_count = 0;
	if (r->value.type != JSON_OBJECT)
		config_refuse(r, k, "expected an object with an entry for each address");
	while (json_reader_next(r)) {
		if (!config_is_address(r->key) || c->remote.node_count == CONFIG_REMOTE_NODES_MAX) {
			config_refuse(r, k, "expected host:port as a key, %d of them at the most",
				      CONFIG_REMOTE_NODES_MAX);
			return;
		}
		node = &c->remote.nodes[c->remote.node_count++];
		memset(node, 0, sizeof(*node));
		put_address(node->address, r->key);
		read_node(node, k, r);
	}
}

static struct json *list_addresses(const struct config_remote_node *node)
{
	struct json *list = json_new_array();
	char address[CONFIG_REMOTE_ADDRESS_MAX];

	for (const char *p = node->addresses; *p != '\0'; p += *p == ',') {
		p += snprintf(address, sizeof(address), "%.*s", (int)strcspn(p, ","), p);
		json_add_string(list, NULL, address);
	}
	return list;
}

static void add_nodes(struct json *object, const struct cluster_config *c, const struct config_key *k)
{
	struct json *nodes = json_add(object, k->name, json_new_object()), *entry, *tls;
	const struct config_remote_node *node;

	for (node = c->remote.nodes; node < c->remote.nodes + c->remote.node_count; node++) {
		if (json_get(nodes, node->address) != NULL)
			continue; /* the file has it in capitals, too: the first one counts */
		entry = json_add(nodes, node->address, json_new_object());
		json_add_string(entry, "token_file", node->token_file);
		if (node->addresses[0] != '\0')
			json_add(entry, "addresses", list_addresses(node));
		if (node->insecure)
			json_add_bool(entry, "insecure", true);
		if (node->tls) {
			tls = json_add(entry, "tls", json_new_object());
			if (node->ca_file[0] != '\0')
				json_add_string(tls, "ca_file", node->ca_file);
		}
	}
}

static void read_allowed(struct cluster_config *c, const struct config_key *k, struct json_reader *r)
{
	const char *address;

	c->remote.allow_count = 0;
	if (r->value.type != JSON_ARRAY)
		config_refuse(r, k, "expected a list of addresses");
	while (json_reader_next(r)) {
		address = config_string(r);
		if (address == NULL || !config_is_address(address) || c->remote.allow_count == CONFIG_REMOTE_NODES_MAX)
			config_refuse(r, k, "expected host:port, %d of them at the most", CONFIG_REMOTE_NODES_MAX);
		else
			put_address(c->remote.allow[c->remote.allow_count++], address);
	}
}

static void add_allowed(struct json *object, const struct cluster_config *c, const struct config_key *k)
{
	struct json *list = json_add(object, k->name, json_new_array());
	size_t i;

	for (i = 0; i < c->remote.allow_count; i++)
		json_add_string(list, NULL, c->remote.allow[i]);
}

enum db_err config_check_remote_node(const struct config_remote_node *node, struct errmsg *em)
{
	const char *p = node->addresses[0] != '\0' ? node->addresses : node->address;
	char address[CONFIG_REMOTE_ADDRESS_MAX];

	for (; *p != '\0' && !node->tls && !node->insecure; p += *p == ',') {
		p += snprintf(address, sizeof(address), "%.*s", (int)strcspn(p, ","), p);
		if (!bind_is_loopback_endpoint(address))
			return errmsg_set(
			    em, DB_INVALID,
			    "%s: its entry in remote.nodes would send the token unencrypted; add \"tls\" to it, "
			    "or \"insecure\": true if you trust every machine on the network",
			    node->address);
	}
	return DB_OK;
}

enum db_err config_check_remote_nodes(const struct cluster_config *config, struct errmsg *em)
{
	enum db_err err = DB_OK;

	for (size_t i = 0; err == DB_OK && !config->insecure && i < config->remote.node_count; i++)
		err = config_check_remote_node(&config->remote.nodes[i], em);
	return err;
}

const struct config_type config_nodes = {read_nodes, add_nodes, "an object with an entry for each address", NULL};
const struct config_type config_allowed_nodes = {read_allowed, add_allowed, "a list of addresses", NULL};
