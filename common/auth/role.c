/* role.c - see role.h. */
#include "common/auth/role.h"

#include <ctype.h>
#include <xxhash.h>

#include "common/base/words.h"

static const char *const role_names[] = {"none", "read", "write", "admin"};

static const struct built_in_role {
	const char *name;
	enum auth_role role;
	enum role_kind kind;
} built_in_roles[] = {
    {"monitor", AUTH_READ, ROLE_MONITOR},
    {"backup", AUTH_READ, ROLE_BACKUP},
    {"migrate", AUTH_WRITE, ROLE_MIGRATE},
    {NULL, AUTH_READ, ROLE_UNDEFINED},
};

const char *auth_role_name(enum auth_role role)
{
	return role_names[role];
}

bool auth_role_parse(const char *text, enum auth_role *out)
{
	const int role = word_index(text, role_names, AUTH_ADMIN + 1);

	if (role > AUTH_NONE)
		*out = (enum auth_role)role;
	return role > AUTH_NONE;
}

uint64_t role_id(const char *name)
{
	uint64_t id = 0;

	for (; *name != '\0'; name++)
		id = XXH64(&(uint8_t){(uint8_t)tolower((unsigned char)*name)}, 1, id);
	return id != 0 ? id : 1;
}

static const struct built_in_role *find_built_in(uint64_t id)
{
	const struct built_in_role *r = built_in_roles;

	while (r->name != NULL && role_id(r->name) != id)
		r++;
	return r;
}

const char *role_built_in_name(uint64_t id)
{
	return find_built_in(id)->name;
}

struct auth_grant role_built_in_grant(uint64_t id)
{
	const struct built_in_role *r = find_built_in(id);

	return (struct auth_grant){r->role, r->kind, id};
}

struct auth_grant auth_grant_limit(struct auth_grant g, enum auth_role role_max)
{
	if (g.role > role_max)
		g.role = role_max;
	if (role_max < AUTH_ADMIN && (g.kind == ROLE_MIGRATE || g.kind == ROLE_BACKUP))
		return (struct auth_grant){.role = g.role};
	return g;
}
