/*
 * table_roles.h - the roles of the setting `roles`, and the names on which each has a right.
 *
 * A table_roles never changes, so any thread that holds a reference may read it. NULL has no roles. A search takes
 * logarithmic time in the number of names. Case is ignored as SQLite ignores it: only in ASCII letters.
 */
#ifndef GRIZZLY_COMMON_AUTH_TABLE_ROLES_H
#define GRIZZLY_COMMON_AUTH_TABLE_ROLES_H

#include "common/auth/role.h"
#include "common/config/config.h"

enum table_right { RIGHT_SELECT, RIGHT_INSERT, RIGHT_UPDATE, RIGHT_DELETE, RIGHT_COUNT };

enum table_match {
	TABLE_UNLISTED,
	TABLE_BY_WILDCARD, /* the caller must still exclude system tables and modules */
	TABLE_BY_NAME,
};

struct table_role;
struct table_roles;

/* Returns a reference. NULL: out of memory. */
struct table_roles *table_roles_create(const struct cluster_config *config);
struct table_roles *table_roles_hold(struct table_roles *roles); /* returns another reference */
void table_roles_release(struct table_roles *roles);

/* Equal for roles that differ only in order and case; 0: there are none. Hosts and partitions compare it. */
uint64_t table_roles_hash(const struct table_roles *roles);
const struct table_role *table_roles_find(const struct table_roles *roles, uint64_t id); /* NULL: it is undefined */

/* These two also know the built-in roles that have an id. */
struct auth_grant table_roles_grant(const struct table_roles *roles, uint64_t id);
const char *table_roles_name(const struct table_roles *roles, uint64_t id); /* NULL: it is undefined */

const char *table_right_name(enum table_right right); /* "select" */
const char *table_role_name(const struct table_role *role);
/* Equal for roles that have this right on the same names; 0: it has the right on none. */
uint64_t table_role_hash(const struct table_role *role, enum table_right right);
enum table_match table_role_match(const struct table_role *role, enum table_right right, const char *name, size_t len);

#endif
