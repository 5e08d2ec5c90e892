/*
 * env.h - what the parts of a running supervisor share. Loop thread.
 *
 * supervisor/daemon/supervisor.c owns it. A part's create function sets *out also if it fails, so the owner frees the
 * part in either case.
 */
#ifndef GRIZZLY_SUPERVISOR_ENV_H
#define GRIZZLY_SUPERVISOR_ENV_H

#include "supervisor/cluster/cluster.h"
#include "supervisor/datadir/timeline.h"
#include "supervisor/process/launcher.h"

struct supervisor_env {
	struct event_base *base;
	const struct cluster *cluster;
	struct cluster_config config; /* a reload changes it */
	char host[MEMBERS_HOST_MAX];  /* as the members name this host */
	char data_dir[PATH_MAX];      /* see datadir_follow() */
	const char *peer_list;        /* the value of --peers, or NULL */
	const char *token_file;       /* the value of --token-file, or "" */
	const char *restore_from;     /* the value of --restore-from, or NULL */
	uint64_t started_ms;          /* of this program: clock_mono_ms() */
	int endpoint_fd;              /* the nodes inherit it */
	struct timeline timeline;
	struct process processes[CLUSTER_NODES_MAX]; /* of this host's nodes, by seat */
	struct nodes *nodes;
	struct peers *peers;
	struct inspector *inspector;
	/* Gives the core an event, and carries out what follows. */
	void (*tell)(struct supervisor_env *env, const struct cluster_event *ev);
};

#endif
