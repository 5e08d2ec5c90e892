/* token_expiry.h - decides which tokens a setup report (report.h) announces as expiring. Pure. */
#ifndef GRIZZLY_SUPERVISOR_SETUP_TOKEN_EXPIRY_H
#define GRIZZLY_SUPERVISOR_SETUP_TOKEN_EXPIRY_H

#include "common/auth/token_file.h"
#include "supervisor/setup/report.h"

#define TOKEN_EXPIRY_NAMED_MAX 10 /* Reports travel with the hosts' heartbeats, so further tokens are only counted. */

/* Adds the faults. Returns the time at which they change by themselves, or 0 if they never do. */
uint64_t token_expiry_add_faults(struct json *faults, const struct token_file *file, uint64_t now_us);

#endif
