/*
 * schema_version.h - the SQL by which every request to another cluster reads the version of its schema. Pure.
 *
 * SQLite counts the changes of a schema. Another database at the same address may have the same count, so the size of
 * all declarations is a part of the version.
 *
 * In a group, any partition may serve the statement, and each has its own count, statistics and shadow tables. So a
 * group's version is a hash of the declarations. Its catalog has a version too, but not every role may read that.
 */
#ifndef GRIZZLY_FEDERATION_SCHEMA_SCHEMA_VERSION_H
#define GRIZZLY_FEDERATION_SCHEMA_SCHEMA_VERSION_H

#include "common/api/request.h"

#define REMOTE_ANY_VERSION INT64_MIN /* no node has it */

/* All forms that suit a remote give the same version. */
enum remote_version_form {
	REMOTE_VERSION_GENERAL, /* suits every remote, but a group returns all its declarations */
	REMOTE_VERSION_CLUSTER,
	REMOTE_VERSION_GROUP,
};

/* A SELECT of one value. */
const char *remote_version_sql(enum remote_version_form form);
/* The version for that value. An invalid one gives REMOTE_ANY_VERSION. The entry of remote.nodes is a part of the
 * version, because a reload can point a name at another cluster with the same value. */
int64_t remote_version_of(const struct query_value *result, uint32_t entry_id);

#endif
