/*
 * inspector.h - the thread that keeps this host's setup report (report.h) current.
 *
 * It only reports, and applies nothing. The thread of the event loop calls these functions.
 */
#ifndef GRIZZLY_SUPERVISOR_SETUP_INSPECTOR_H
#define GRIZZLY_SUPERVISOR_SETUP_INSPECTOR_H

#include "supervisor/env.h"
#include "supervisor/setup/report.h"
#include "supervisor/setup/restore_watch.h"

enum db_err inspector_create(struct inspector **out, const struct supervisor_env *env, struct errmsg *em);
/* Call it once the hosts' key is set, if there is one. Without the key, the advice is that for a single host. */
enum db_err inspector_start(struct inspector *in, struct errmsg *em);
void inspector_free(struct inspector *in); /* NULL is fine */

void inspector_set_config(struct inspector *in, const struct cluster_config *config); /* after a reload */
void inspector_set_hosts_key(struct inspector *in, const char *key);
struct restore_watch *inspector_restore_watch(const struct inspector *in); /* its findings are in the report */

/* Returns a copy of the report for json_free(), or NULL if its "id" is known_id. No report has the id 0. */
struct json *inspector_report(struct inspector *in, int64_t known_id);

#endif
