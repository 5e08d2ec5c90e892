/*
 * remote_entries.h - remote.nodes and remote.allow as last reloaded. Any thread.
 *
 * Requests, connections and TLS contexts point into an entry. So a reload never frees one or changes its settings, but
 * makes a new one for settings that it has not seen before. That costs about 2 KiB for each change.
 */
#ifndef GRIZZLY_COMMON_CLIENT_REMOTE_ENTRIES_H
#define GRIZZLY_COMMON_CLIENT_REMOTE_ENTRIES_H

#include <sys/queue.h>

#include "common/client/address_rotation.h"
#include "common/client/partition_contacts.h"
#include "common/config/config.h"
#include "common/file/stamp.h"

/* A token file's content as it was last read. */
struct token_cache {
	struct file_stamp stamp;
	char token[REMOTE_TOKEN_MAX]; /* "": nothing is cached */
};

struct remote_entry {
	SLIST_ENTRY(remote_entry) listed;
	uint32_t id; /* unique, and not 0 */
	struct config_remote_node settings;
	struct address_rotation rotation; /* its count is 0 without `addresses` */
	_Atomic bool needs_identity;      /* see struct client_tls */
	struct token_cache token;         /* under the mutex of remote_access.c */
};

struct remote_entries *remote_entries_create(void); /* NULL: out of memory */
void remote_entries_free(struct remote_entries *e); /* NULL is fine */
/* Replaces both lists. False: out of memory, and the old ones stay. */
bool remote_entries_set(struct remote_entries *e, const struct cluster_config *config);

/* An exact key takes precedence over patterns, and an earlier pattern over a later one. NULL: none matches. */
struct remote_entry *remote_entries_find(struct remote_entries *e, const char *name);
bool remote_entries_allow(struct remote_entries *e, const char *address); /* whether remote.allow covers it */

#endif
