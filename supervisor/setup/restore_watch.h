/*
 * restore_watch.h - the thread that compares the archive with the last restore, and with the source of the next one.
 *
 * It looks for later writes (common/archive/later_writes.h), and for a --restore-from that the archive has left. All
 * facts are in the archive, so every host finds them again after a restart. Requests cost money, so it checks at the
 * start and every day, and more often only while a check fails or has found later writes. A long listing or a silent
 * store delays no other thread.
 */
#ifndef GRIZZLY_SUPERVISOR_SETUP_RESTORE_WATCH_H
#define GRIZZLY_SUPERVISOR_SETUP_RESTORE_WATCH_H

#include "supervisor/env.h"
#include "supervisor/setup/report.h"

struct restore_watch;

/* Sets *out also if it fails. */
enum db_err restore_watch_create(struct restore_watch **out, const struct supervisor_env *env, struct errmsg *em);
void restore_watch_free(struct restore_watch *w); /* NULL is fine */

/* Adds the current findings to the faults of a report. Any thread may call it. */
void restore_watch_add_faults(struct restore_watch *w, struct json *faults);

#endif
