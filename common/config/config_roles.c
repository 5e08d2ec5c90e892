/*
 * config_roles.c - "roles" of cluster.json: roles with rights on tables.
 *
 * They are validated here, and kept as JSON text because their lists have any length. common/auth/table_roles.h makes
 * them searchable.
 */
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "common/config/config_key.h"

#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_."
#define ROLES_MAX       1000

static const char *const built_in_names[] = {"none", "read", "write", "admin", "monitor", "backup", "migrate", NULL};
static const char *const right_names[] = {"select", "insert", "update", "delete", NULL};

static const char *find(const char *const *names, const char *name, int (*compare)(const char *, const char *))
{
	while (*names != NULL && compare(*names, name) != 0)
		names++;
	return *names;
}

static void check_name(const struct json *earlier, const struct config_key *k, struct json_reader *r)
{
	const size_t len = strspn(r->key, NAME_CHARACTERS);

	if (len == 0 || len != r->key_len || len >= CONFIG_ROLE_NAME_MAX)
		config_refuse(r, k, "a role's name has 1 to %d letters, digits, \"-\", \"_\" or \".\"",
			      CONFIG_ROLE_NAME_MAX - 1);
	else if (find(built_in_names, r->key, strcasecmp) != NULL)
		config_refuse(r, k, "\"%s\" is the name of a built-in role", r->key);
	else if (json_count(earlier) == ROLES_MAX)
		config_refuse(r, k, "expected at most %d roles", ROLES_MAX);
	for (const struct json *other = json_first(earlier); other != NULL; other = json_next(other))
		if (strcasecmp(json_key(other), r->key) == 0)
			config_refuse(r, k, "two roles have the name \"%s\"; case is ignored", json_key(other));
}

static struct json *read_tables(const char *role, const char *right, const struct config_key *k, struct json_reader *r)
{
	struct json *tables = json_new_array();

	if (r->value.type != JSON_ARRAY)
		config_refuse(r, k, "%s of \"%s\": expected a list of tables and views", right, role);
	while (json_reader_next(r)) {
		const char *name = config_string(r);

		if (name == NULL || name[0] == '\0' || strcspn(name, "*") + 1 < r->value.len)
			config_refuse(r, k, "%s of \"%s\": expected a name, which may have a * only at its end", right,
				      role);
		json_add_string(tables, NULL, name);
	}
	return tables;
}

static void read_role(struct json *roles, const struct config_key *k, struct json_reader *r)
{
	struct json *role = json_new_object();
	char name[CONFIG_ROLE_NAME_MAX];

	check_name(roles, k, r);
	snprintf(name, sizeof(name), "%s", r->key);
	if (r->value.type != JSON_OBJECT)
		config_refuse(r, k, "\"%s\": expected an object such as {\"select\": [\"orders\"]}", name);
	while (json_reader_next(r)) {
		const char *right = find(right_names, r->key, strcmp);

		if (right != NULL)
			json_add(role, right, read_tables(name, right, k, r));
		else
			config_refuse(
			    r, k, "\"%s\" has the unknown right \"%.60s\"; expected select, insert, update or delete",
			    name, r->key);
	}
	if (r->error.err == DB_OK)
		json_add(roles, name, role);
	else
		json_free(role);
}

static void read_roles(struct cluster_config *c, const struct config_key *k, struct json_reader *r)
{
	struct json *roles = json_new_object();
	struct buf text = {0};

	if (r->value.type != JSON_OBJECT)
		config_refuse(r, k, "expected an object whose keys are the names of roles");
	while (json_reader_next(r))
		read_role(roles, k, r);
	memset(c->roles, 0, sizeof(c->roles));
	json_write(&text, roles);
	if (text.failed)
		config_refuse(r, k, "out of memory");
	else if (text.len >= sizeof(c->roles))
		config_refuse(r, k, "the roles are larger than %zu bytes; a final * matches many tables",
			      sizeof(c->roles) - 1);
	else if (r->error.err == DB_OK && json_first(roles) != NULL)
		memcpy(c->roles, text.data, text.len);
	buf_fini(&text);
	json_free(roles);
}

static void add_roles(struct json *object, const struct cluster_config *c, const struct config_key *k)
{
	json_add(object, k->name,
		 c->roles[0] == '\0' ? json_new_object() : json_parse(c->roles, strlen(c->roles), NULL));
}

const struct config_type config_role_list = {read_roles, add_roles, "an object of roles", NULL};
