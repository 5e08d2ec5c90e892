/*
 * config_watch.h - notices when the file of --settings or a file of "tls" has new contents.
 *
 * The contents are compared every second, because times and inotify miss a symbolic link that Kubernetes swaps further
 * up in the path. It runs on the thread of the event loop.
 */
#ifndef GRIZZLY_SUPERVISOR_DATADIR_CONFIG_WATCH_H
#define GRIZZLY_SUPERVISOR_DATADIR_CONFIG_WATCH_H

#include "common/config/config.h"
#include "supervisor/process/loop_event.h"

/* new_tls: the files of "tls" have changed and are usable; otherwise only the settings have changed. Files of "tls"
 * that are not usable, such as a new key beside the old certificate, are logged once and checked again every second. */
typedef void (*config_watch_fn)(void *arg, bool new_tls);

struct config_watch {
	const struct cluster_config *config;
	config_watch_fn changed;
	void *arg;
	struct loop_event timer;
	struct buf settings, tls; /* the contents at the last comparison */
	bool tls_pending;         /* the files of "tls" have changed, but were not usable yet */
};

/* Call it before the files of "tls" are loaded. config is borrowed. DB_NOMEM. */
enum db_err config_watch_start(struct config_watch *w, struct event_base *base, const struct cluster_config *config,
			       config_watch_fn changed, void *arg, struct errmsg *em);
void config_watch_fini(struct config_watch *w); /* also after an error, and if it is all zero */

#endif
