/* status_hosts.h - the hosts in `status --json`, and warnings about them in whole sentences. Loop thread. */
#ifndef GRIZZLY_SUPERVISOR_DAEMON_STATUS_HOSTS_H
#define GRIZZLY_SUPERVISOR_DAEMON_STATUS_HOSTS_H

#include "supervisor/daemon/status_json.h"

/* Among the nodes that a supervisor reports to the others: the key of its longest round trip. */
#define STATUS_HOSTS_FARTHEST "round_trip_ms"

/* The longest round trip from this host to those of these nodes that answer; -1: none is known. */
int64_t status_hosts_round_trip_ms(const struct supervisor_env *env, uint64_t now_ms, uint32_t nodes);

/* Adds "host", "hosts", "round_trips", "clock_offsets" and "warnings", and to `codes` the problem code of each warning. */
void status_hosts_add(struct json *status, struct json *codes, const struct supervisor_env *env, uint64_t now_ms);

/* Appends a warning if the death of a single host would leave no majority of the voters, and what helps. Nothing while
 * the members name no hosts. Pure. */
void status_hosts_put_risk(struct buf *out, const struct members *m);

/* Adds "setup", the result of setup_compare(), unless that is empty. Call it after status_hosts_add(). */
void status_setup_add(struct json *status, struct json *warning_codes, const struct supervisor_env *env);

#endif
