/* table_roles.c - see table_roles.h. */
#include "common/auth/table_roles.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/param.h>
#include <xxhash.h>

#include "common/json/json.h"

struct name {
	const char *text;
	size_t len; /* without a final * */
};

/* Sorted, and without repetitions. No prefix begins with another one, so at most one matches a name. */
struct name_list {
	struct name *at;
	size_t count;
};

struct table_role {
	const char *name;
	uint64_t id;
	struct {
		struct name_list names, prefixes;
		uint64_t hash;
	} rights[RIGHT_COUNT];
};

struct table_roles {
	atomic_uint references;
	struct json *document; /* owns all texts */
	uint64_t hash;
	size_t count;
	struct table_role at[];
};

const char *table_right_name(enum table_right right)
{
	static const char *const names[RIGHT_COUNT] = {"select", "insert", "update", "delete"};

	return names[right];
}

/* ---- lists of names */

static int compare_names(const void *left, const void *right)
{
	const struct name *a = left, *b = right;
	const int order = strncasecmp(a->text, b->text, MIN(a->len, b->len));

	return order != 0 ? order : (a->len > b->len) - (a->len < b->len);
}

/* 0: the name begins with the prefix. */
static int compare_to_prefix(const void *name, const void *prefix)
{
	struct name start = *(const struct name *)name;

	start.len = MIN(start.len, ((const struct name *)prefix)->len);
	return compare_names(&start, prefix);
}

/* Takes either the names or the prefixes of a JSON list. False: out of memory. */
static bool list_init(struct name_list *list, const struct json *texts, bool of_prefixes)
{
	int (*const compare)(const void *, const void *) = of_prefixes ? compare_to_prefix : compare_names;
	size_t count = 0;

	if ((list->at = calloc(json_count(texts) + 1, sizeof(*list->at))) == NULL)
		return false;
	for (const struct json *v = json_first(texts); v != NULL; v = json_next(v)) {
		const struct name name = {json_as_string(v), strcspn(json_as_string(v), "*")};

		if ((name.text[name.len] == '*') == of_prefixes)
			list->at[count++] = name;
	}
	qsort(list->at, count, sizeof(*list->at), compare_names);
	for (size_t i = 0; i < count; i++)
		if (i == 0 || compare(&list->at[i], &list->at[list->count - 1]) != 0)
			list->at[list->count++] = list->at[i];
	return true;
}

/* It includes the * of a prefix. */
static uint64_t list_hash(const struct name_list *list)
{
	uint64_t sum = 0;

	for (size_t i = 0; i < list->count; i++)
		sum += role_id(list->at[i].text);
	return sum;
}

/* ---- roles */

static bool role_init(struct table_role *role, const struct json *definition)
{
	role->name = json_key(definition);
	role->id = role_id(role->name);
	for (enum table_right right = 0; right < RIGHT_COUNT; right++) {
		const struct json *texts = json_get(definition, table_right_name(right));

		if (!list_init(&role->rights[right].names, texts, false) ||
		    !list_init(&role->rights[right].prefixes, texts, true))
			return false;
		role->rights[right].hash =
		    list_hash(&role->rights[right].names) + list_hash(&role->rights[right].prefixes);
	}
	return true;
}

static uint64_t role_hash(const struct table_role *role)
{
	uint8_t bytes[RIGHT_COUNT * sizeof(uint64_t)];

	for (enum table_right right = 0; right < RIGHT_COUNT; right++)
		store_u64le(bytes + right * sizeof(uint64_t), role->rights[right].hash);
	return XXH64(bytes, sizeof(bytes), role->id);
}

struct table_roles *table_roles_create(const struct cluster_config *config)
{
	const char *text = config->roles[0] != '\0' ? config->roles : "{}";
	struct json *document = json_parse(text, strlen(text), NULL);
	struct table_roles *roles =
	    document != NULL ? calloc(1, sizeof(*roles) + json_count(document) * sizeof(roles->at[0])) : NULL;

	if (roles == NULL) {
		json_free(document);
		return NULL;
	}
	atomic_init(&roles->references, 1);
	roles->document = document;
	for (const struct json *v = json_first(document); v != NULL; v = json_next(v)) {
		struct table_role *role = &roles->at[roles->count++];

		if (!role_init(role, v)) {
			table_roles_release(roles);
			return NULL;
		}
		roles->hash += role_hash(role);
	}
	return roles;
}

struct table_roles *table_roles_hold(struct table_roles *roles)
{
	if (roles != NULL)
		atomic_fetch_add(&roles->references, 1);
	return roles;
}

void table_roles_release(struct table_roles *roles)
{
	if (roles == NULL || atomic_fetch_sub(&roles->references, 1) > 1)
		return;
	for (struct table_role *role = roles->at; role < roles->at + roles->count; role++) {
		for (enum table_right right = 0; right < RIGHT_COUNT; right++) {
			free(role->rights[right].names.at);
			free(role->rights[right].prefixes.at);
		}
	}
	json_free(roles->document);
	free(roles);
}

uint64_t table_roles_hash(const struct table_roles *roles)
{
	return roles != NULL ? roles->hash : 0;
}

const struct table_role *table_roles_find(const struct table_roles *roles, uint64_t id)
{
	for (size_t i = 0; roles != NULL && i < roles->count; i++)
		if (roles->at[i].id == id)
			return &roles->at[i];
	return NULL;
}

struct auth_grant table_roles_grant(const struct table_roles *roles, uint64_t id)
{
	const struct table_role *role = table_roles_find(roles, id);
	struct auth_grant grant = {AUTH_READ, ROLE_TABLES, id};

	if (role == NULL)
		return role_built_in_grant(id);
	for (enum table_right right = RIGHT_INSERT; right < RIGHT_COUNT; right++)
		if (role->rights[right].hash != 0)
			grant.role = AUTH_WRITE;
	return grant;
}

const char *table_roles_name(const struct table_roles *roles, uint64_t id)
{
	const struct table_role *role = table_roles_find(roles, id);

	return role != NULL ? role->name : role_built_in_name(id);
}

const char *table_role_name(const struct table_role *role)
{
	return role->name;
}

uint64_t table_role_hash(const struct table_role *role, enum table_right right)
{
	return role->rights[right].hash;
}

enum table_match table_role_match(const struct table_role *role, enum table_right right, const char *name, size_t len)
{
	const struct name_list *names = &role->rights[right].names, *prefixes = &role->rights[right].prefixes;
	const struct name key = {name, len};

	if (bsearch(&key, names->at, names->count, sizeof(key), compare_names) != NULL)
		return TABLE_BY_NAME;
	if (bsearch(&key, prefixes->at, prefixes->count, sizeof(key), compare_to_prefix) != NULL)
		return TABLE_BY_WILDCARD;
	return TABLE_UNLISTED;
}
