/*
 * env.h - the environment of a node's parts: settings, sockets, and the parts themselves.
 *
 * There is one in each process. settings.c fills the beginning; parts.c then starts one part after the other and
 * hands the environment to each. A part uses those that were started before it, by any thread, and changes none of it.
 */
#ifndef GRIZZLY_NODE_ENV_H
#define GRIZZLY_NODE_ENV_H

#include <stdatomic.h>
#include <stdio.h>

#include "common/api/statement_audit.h"
#include "common/config/config.h"
#include "common/config/members.h"
#include "common/base/timings.h"
#include "common/feed/retention.h"
#include "engine/query/diagnostics/slow_log.h"
#include "engine/query/double_quotes.h"
#include "gateway/role.h"
#include "node/options.h"
#include "node/own_store.h"

struct node_env {
	/* Settings. The working directory is the cluster's directory. */
	struct node_options options; /* options.id is also the directory of the node's own files */
	struct cluster_config config;
	_Atomic int64_t setting_hashes[CONFIG_KEYS_MAX]; /* config_private_hashes() of the settings in force */
	struct members_entry entry; /* our ports */
	atomic_uint members;        /* of the cluster at our start, or the most that we have led since */
	uint64_t started_ms;
	struct feed_settings feed; /* as last reloaded */
	struct txn_gate gate;
	atomic_bool is_reloading; /* the main thread sets it before it takes a SIGHUP, and clears it afterwards */
	atomic_bool host_drains; /* the main thread keeps it equal to drain_mark_exists() */
	atomic_bool is_original; /* the data directory is known not to be an unconfirmed copy (copy_mark.h) */
	atomic_bool suspects_index; /* SQLite has missed an entry, and the index scrubber does not know yet */
	atomic_bool has_old_supervisor; /* The node can get no role, so it ends with a reason that status shows. */

	/* Descriptors; -1: none. */
	int wake_fd;     /* an eventfd: the main thread has news to look at */
	int signal_fd;   /* SIGTERM, SIGINT, SIGHUP, DRAIN_MARK_SIGNAL */
	int endpoint_fd; /* the cluster's, inherited */
	int fdpass_fd;   /* hands endpoint_fd to a new supervisor */
	int http_fd;     /* our own port */
	int read_fd;     /* http_read_port, shared with the other nodes of this host */
	int endpoint_listener, read_listener;

	/* Figures. */
	unsigned cores;         /* that the process could use at its start */
	struct timings timings; /* of all threads but the HTTP workers, who have their own */
	struct slow_log slow_log;
	struct statement_audit audit;
	atomic_uint_fast64_t archived_lsn; /* the end of the archive, from the archiver or from COMMIT; 0: unknown */
	atomic_uint_fast64_t snapshot_lsn; /* of the last snapshot that this node has sent to a replica */
	atomic_uint_fast64_t served_term;  /* the last term in which this node was a ready master; 0: none */

	/* Parts, in the order in which they are started; NULL: not yet. One that fails to start may be set too. */
	struct tokens *tokens;
	struct tls_server *tls; /* stays NULL without TLS */
	struct mesh *mesh;
	struct extensions *extensions; /* stays NULL without any */
	struct rowid_counters *rowids;
	bool has_faulty_sqlite; /* see statistics_facts */
	struct double_quotes double_quotes;
	struct peer_copies *copies;
	struct control *control; /* answers supervisors only once all parts are there */
	struct disk_watch *disk;
	struct own_store own;
	struct scrubber *scrubber;
	struct lost_writes *lost_writes;
	struct schema_watch *schema;
	struct roles *roles;
	struct index_scrubber *index_scrubber;
	struct sinks *sinks;
	struct remote_access *access;
	struct remote_pool *pool;
	struct frontend *frontend;
	struct piece_cache *feed_pieces;
	struct backups *backups;
	struct archiver *archiver;
	struct token_sync *token_sync;
	struct token_group *token_group;
	struct reports *reports;
	struct http_server *server;
	struct checkpointer *checkpointer;
	struct link_pull *acks, *replication;
};

static inline struct wire_head node_message_head(const struct node_env *env, enum wire_type type, uint64_t term)
{
	struct wire_head head = {.type = type, .term = term};

	memcpy(head.cluster_id, env->config.cluster_id, sizeof(head.cluster_id));
	snprintf(head.sender, sizeof(head.sender), "%s", env->options.id);
	return head;
}

#endif
