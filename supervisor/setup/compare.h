/* compare.h - compares the setup reports (report.h) of a cluster's hosts. Pure. */
#ifndef GRIZZLY_SUPERVISOR_SETUP_COMPARE_H
#define GRIZZLY_SUPERVISOR_SETUP_COMPARE_H

#include "supervisor/setup/report.h"

/* reports has each host's report under the host's name, including that of own_host. Returns an array for json_free()
 * with the hosts' own faults and their differences. Each has a "code", a "subject", its "hosts" and a "message". */
struct json *setup_compare(const struct json *reports, const char *own_host);

#endif
