/*
 * restore_watch.h - the thread that looks for writes which the last restore has missed (common/archive/later_writes.h).
 *
 * All facts are in the archive, so every host finds them again after a restart. Requests cost money, so it checks at
 * the start and every day, and more often only while a check fails or has found later writes. A long listing or a
 * silent store delays no other thread.
 */
#ifndef GRIZZLY_SUPERVISOR_SETUP_RESTORE_WATCH_H
#define GRIZZLY_SUPERVISOR_SETUP_RESTORE_WATCH_H

#include "common/config/config.h"
#include "supervisor/setup/report.h"

struct restore_watch;

/* Sets *out also if it fails. */
enum db_err restore_watch_create(struct restore_watch **out, const struct cluster_config *config, struct errmsg *em);
void restore_watch_free(struct restore_watch *w); /* NULL is fine */

/* Adds the current findings to the faults of a report. Any thread may call it. */
void restore_watch_add_faults(struct restore_watch *w, struct json *faults);

#endif
