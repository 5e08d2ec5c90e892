/*
 * tzdata.h - the system's time zones by name, from /usr/share/zoneinfo or the directory in TZDIR. Any thread.
 *
 * A zone is read once and stays until the process ends, so that the writer and the readers agree on the entries of an
 * index even if the package is upgraded meanwhile. Only zones that exist are kept, TZDATA_ZONES_MAX at most.
 */
#ifndef GRIZZLY_COMMON_ZONE_TZDATA_H
#define GRIZZLY_COMMON_ZONE_TZDATA_H

#include "common/zone/zone.h"

#define TZDATA_NAME_MAX    64   /* bytes, NUL included */
#define TZDATA_VERSION_MAX 16   /* likewise */
#define TZDATA_ZONES_MAX   1024 /* tzdata has about 600 names */

/* Whether this can be a zone's name, such as "Europe/Paris". No such name leads out of the directory. Pure. */
bool tzdata_is_name(const char *name);

/* The message is meant for the client who named the zone. "UTC" needs no file. */
enum db_err tzdata_find(const char *name, const struct zone **out, struct errmsg *em) MUST_CHECK;

/* Such as "2025b", or "unknown". It is read once, before the first zone at the latest. */
const char *tzdata_version(void);

#endif
