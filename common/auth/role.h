/*
 * role.h - what a token allows. Pure.
 *
 * Three roles are ranked, and each includes those below it:
 *
 *   read   SELECT and what else changes nothing; /status, /metrics, /writes
 *   write  rows: INSERT, UPDATE, DELETE, REPLACE
 *   admin  the schema, VACUUM, PRAGMAs that write, the members, /backup
 *
 * The other roles differ from one of these only where a request arrives: each route lists the kinds of roles that may
 * use it, and gateway/rights.h checks the statements. Behind those two checks a request has just its ranked role.
 */
#ifndef GRIZZLY_COMMON_AUTH_ROLE_H
#define GRIZZLY_COMMON_AUTH_ROLE_H

#include <stdbool.h>
#include <stdint.h>

/* In ascending order: a > b allows all that b does. Zero is nobody, so that what was forgotten is refused. Partitions
 * exchange these numbers. */
enum auth_role { AUTH_NONE, AUTH_READ, AUTH_WRITE, AUTH_ADMIN };

/* Bits, so that a route can list several. */
enum role_kind {
	ROLE_RANKED = 0,
	ROLE_MONITOR = 1,    /* ranks as read, but runs no SQL */
	ROLE_BACKUP = 2,     /* ranks as read, and has the routes of backups */
	ROLE_MIGRATE = 4,    /* ranks as write, but SQLite runs its statements as an admin's */
	ROLE_TABLES = 8,     /* of the setting `roles` (table_roles.h); ranks as write if it may change a table */
	ROLE_UNDEFINED = 16, /* that setting lacks it, so it allows nothing */
};

struct auth_grant {
	enum auth_role role;
	enum role_kind kind;
	uint64_t id; /* the role_id() of its name; 0: it is a ranked role */
};

const char *auth_role_name(enum auth_role role);             /* "none", "read", "write", "admin" */
bool auth_role_parse(const char *text, enum auth_role *out); /* one of the three; false: none of them */

/* Token files store it. It ignores case, and is never 0. */
uint64_t role_id(const char *name);
/* The name of monitor, backup or migrate. NULL: the id is of another role. */
const char *role_built_in_name(uint64_t id);
/* The grant of such a role; ROLE_UNDEFINED for any other. */
struct auth_grant role_built_in_grant(uint64_t id);

/* Lowers a grant. A role loses all that it has beyond role_max, but keeps its own restrictions. */
struct auth_grant auth_grant_limit(struct auth_grant g, enum auth_role role_max);

/* Whether it allows less than its rank does. */
static inline bool auth_grant_is_restricted(struct auth_grant g)
{
	return g.kind != ROLE_RANKED && g.kind != ROLE_MIGRATE && g.kind != ROLE_BACKUP;
}

static inline enum auth_role auth_grant_sql_role(struct auth_grant g)
{
	return g.kind == ROLE_MIGRATE ? AUTH_ADMIN : g.role;
}

#endif
