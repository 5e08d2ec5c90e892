/* remote_entries.c - see remote_entries.h. */
#include "common/client/remote_entries.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "common/client/address_pattern.h"

struct remote_entries {
	pthread_mutex_t mutex; /* guards the rest */
	SLIST_HEAD(, remote_entry) all;
	uint32_t last_id;
	struct remote_entry *nodes[CONFIG_REMOTE_NODES_MAX];
	char allow[CONFIG_REMOTE_NODES_MAX][CONFIG_REMOTE_ADDRESS_MAX];
	size_t node_count, allow_count;
};

struct remote_entries *remote_entries_create(void)
{
	struct remote_entries *e = calloc(1, sizeof(*e));

	if (e != NULL)
		pthread_mutex_init(&e->mutex, NULL);
	return e;
}

void remote_entries_free(struct remote_entries *e)
{
	struct remote_entry *entry;

	if (e == NULL)
		return;
	while ((entry = SLIST_FIRST(&e->all)) != NULL) {
		SLIST_REMOVE_HEAD(&e->all, listed);
		explicit_bzero(&entry->token, sizeof(entry->token));
		free(entry);
	}
	pthread_mutex_destroy(&e->mutex);
	free(e);
}

/* The parser zeroes the unused bytes of the settings. NULL: out of memory. */
static struct remote_entry *find_or_add(struct remote_entries *e, const struct config_remote_node *settings)
{
	struct remote_entry *entry;

	SLIST_FOREACH(entry, &e->all, listed)
	if (memcmp(&entry->settings, settings, sizeof(*settings)) == 0)
		return entry;
	if ((entry = calloc(1, sizeof(*entry))) == NULL)
		return NULL;
	entry->id = ++e->last_id;
	entry->settings = *settings;
	if (settings->addresses[0] != '\0')
		address_rotation_init(&entry->rotation, entry->settings.addresses);
	SLIST_INSERT_HEAD(&e->all, entry, listed);
	return entry;
}

bool remote_entries_set(struct remote_entries *e, const struct cluster_config *config)
{
	struct remote_entry *nodes[CONFIG_REMOTE_NODES_MAX] = {0};
	bool ok = true;

	pthread_mutex_lock(&e->mutex);
	for (size_t i = 0; ok && i < config->remote.node_count; i++) {
		struct config_remote_node settings = config->remote.nodes[i];

		settings.insecure |= config->insecure;
		nodes[i] = find_or_add(e, &settings);
		ok = nodes[i] != NULL;
	}
	if (ok) {
		for (size_t i = 0; i < config->remote.node_count; i++)
			nodes[i]->rotation.knows_cluster = false;
		memcpy(e->nodes, nodes, sizeof(nodes));
		e->node_count = config->remote.node_count;
		memcpy(e->allow, config->remote.allow, sizeof(e->allow));
		e->allow_count = config->remote.allow_count;
	}
	pthread_mutex_unlock(&e->mutex);
	return ok;
}

struct remote_entry *remote_entries_find(struct remote_entries *e, const char *name)
{
	struct remote_entry *found = NULL;
	bool is_exact = false;

	pthread_mutex_lock(&e->mutex);
	for (size_t i = 0; i < e->node_count && !is_exact; i++) {
		const char *key = e->nodes[i]->settings.address;

		if (!address_matches(key, name))
			continue;
		is_exact = strchr(key, '*') == NULL;
		if (is_exact || found == NULL)
			found = e->nodes[i];
	}
	pthread_mutex_unlock(&e->mutex);
	return found;
}

bool remote_entries_allow(struct remote_entries *e, const char *address)
{
	bool found = false;

	pthread_mutex_lock(&e->mutex);
	for (size_t i = 0; i < e->allow_count && !found; i++)
		found = address_matches(e->allow[i], address);
	pthread_mutex_unlock(&e->mutex);
	return found;
}
