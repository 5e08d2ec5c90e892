/*
 * report.h - the JSON object in which a host describes its setup: its settings, and the files that they name.
 *
 * inspector.h makes the report, the supervisors exchange it, and compare.h turns all reports into findings. It contains
 * no secret. A missing member means "unknown", and causes no finding. Other releases read it: add, never rename.
 */
#ifndef GRIZZLY_SUPERVISOR_SETUP_REPORT_H
#define GRIZZLY_SUPERVISOR_SETUP_REPORT_H

#include "common/json/json.h"

#define SETUP_VALUES       "values"       /* config_digest(), and hashes of the public parts of files */
#define SETUP_FAULTS       "faults"       /* the host's own findings, each with "code", "subject" and "text" */
#define SETUP_ARCHIVE_KEYS "archive_keys" /* the ids that objects have in their headers; the first key encrypts */
#define SETUP_ISSUERS      "issuers"      /* ids of the host's certificate and of the CAs above it */
#define SETUP_TRUSTED      "trusted"      /* the host accepts a member that has one of these among its issuers */

/* Optional members of a fault. */
#define SETUP_OF_CLUSTER "of_cluster" /* true: it is no host's own, so one finding stands for all hosts that have it */
#define SETUP_EXPIRES    "expires_s"  /* of a token, in seconds since 1970 */

/* An object with a member for each host to which this one cannot make some new connections. It is added just before
 * the comparison, from peers_unreachable(). Each member has the next three. */
#define SETUP_UNREACHABLE  "unreachable"
#define SETUP_PORTS        "ports"        /* the ports, their purposes and their failures, for people */
#define SETUP_MASTER_NEEDS "master_needs" /* a master on this host would connect to one of them */
#define SETUP_BARS_MASTER  "bars_master"  /* a master on that host would need one of them to be reachable */

/* Adds a fault to that array, unless it has one with the same code and subject. The code is one of
 * common/api/problems.c, and the subject is the name of a setting or file. */
void setup_add_fault(struct json *faults, const char *code, const char *subject, const char *format, ...)
    PRINTF_LIKE(4, 5);
/* The same with SETUP_OF_CLUSTER. Returns the new fault, or NULL. */
struct json *setup_add_cluster_fault(struct json *faults, const char *code, const char *subject, const char *format,
				     ...) PRINTF_LIKE(4, 5);
/* Returns the entry of an array of faults or findings that has this code and subject, or NULL. */
struct json *setup_find(const struct json *list, const char *code, const char *subject);
bool setup_list_has(const struct json *strings, const char *text); /* false if either is NULL */
bool setup_lists_overlap(const struct json *ids, const struct json *others);

#endif
