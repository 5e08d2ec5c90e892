/*
 * placement_report.h - the part of the supervisors' messages that decides where the master runs
 * (supervisor/cluster/placement.h).
 *
 * A report has the hash of the host's `preferred_hosts`, its round trips, and whether a `restart` command runs there.
 * Both reports and requests carry the record. Loop thread.
 */
#ifndef GRIZZLY_SUPERVISOR_NET_PLACEMENT_REPORT_H
#define GRIZZLY_SUPERVISOR_NET_PLACEMENT_REPORT_H

#include "common/json/json.h"
#include "supervisor/env.h"

void placement_record_add(struct json *object, const struct placement_record *record);
struct placement_record placement_record_get(const struct json *object); /* all zero if the object has none */

struct json *placement_report_create(const struct supervisor_env *env, uint64_t now_ms);
/* Sums up this host's settings and the last reports of the others. */
void placement_report_survey(struct placement_survey *out, const struct supervisor_env *env, uint64_t now_ms);
/* The nodes on the host that an entry of `preferred_hosts` names. */
uint32_t placement_nodes_on(const struct supervisor_env *env, const char *host);
uint32_t placement_cut_off(const struct supervisor_env *env); /* the nodes with broken links, as in the survey */

#endif
