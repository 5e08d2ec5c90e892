/* config_audit.c - "logging.audit" of cluster.json: the classes of statements that the audit log records. */

#include "common/base/words.h"
#include "common/config/config_key.h"

#define ALLOWED "a list with any of \"schema\", \"denied\", \"write\" and \"read\""

/* By the positions of their bits. */
static const char *const names[] = {"schema", "denied", "write", "read", NULL};

const char *config_audit_class_name(enum audit_class which)
{
	return names[__builtin_ctz(which)];
}

static void read_classes(struct cluster_config *c, const struct config_key *k, struct json_reader *r)
{
	c->logging.audit = 0;
	if (r->value.type != JSON_ARRAY)
		config_refuse(r, k, "expected " ALLOWED);
	while (json_reader_next(r)) {
		const int which = word_index(config_string(r), names, SIZE_MAX);

		if (which < 0)
			config_refuse(r, k, "expected " ALLOWED);
		else
			c->logging.audit |= 1u << which;
	}
}

static void add_classes(struct json *object, const struct cluster_config *c, const struct config_key *k)
{
	struct json *list = json_add(object, k->name, json_new_array());

	for (unsigned i = 0; names[i] != NULL; i++)
		if (c->logging.audit & 1u << i)
			json_add_string(list, NULL, names[i]);
}

const struct config_type config_audit_classes = {read_classes, add_classes, ALLOWED, NULL};
