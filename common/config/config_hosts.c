/* config_hosts.c - see config_hosts.h. */
#include "common/config/config_hosts.h"

#include <stdio.h>
#include <string.h>

#include "common/config/config_digest.h"
#include "common/config/config_key.h"

static bool is_default(const struct cluster_config *c, const struct config_key *k)
{
	struct cluster_config defaults;

	config_init(&defaults);
	if (k->type == &config_bind)
		config_set_name(&defaults, c->name);
	return config_key_equal(c, &defaults, k);
}

/* A value that was set counts even if it equals our default, because another release may have another default. The
 * exceptions are the settings that config_put_new() writes without being asked. */
static bool is_chosen(const struct cluster_config *c, const struct config_key *k)
{
	const bool is_always_written = (k->use & CONFIG_COMMON) != 0 && k->section[0] == '\0';

	return !is_default(c, k) || (c->sources[k - config_keys] != CONFIG_FROM_DEFAULT && !is_always_written);
}

struct json *config_changed(const struct cluster_config *c)
{
	struct json *root = json_new_object();
	const struct config_key *k;

	for (k = config_keys; k->name != NULL; k++)
		if (!config_is_overridden(c, k) && is_chosen(c, k))
			config_add_key(root, c, k);
	return root;
}

struct json *config_for_joining(const struct cluster_config *c)
{
	struct json *root = json_new_object();
	const struct config_key *k;

	for (k = config_keys; k->name != NULL; k++)
		if ((k->use & CONFIG_OWN) == 0 && ((k->use & CONFIG_AGREED) != 0 || !config_is_overridden(c, k)) &&
		    is_chosen(c, k))
			config_add_key(root, c, k);
	return root;
}

static enum db_err check_agreed(const struct cluster_config *own, const struct cluster_config *theirs,
				struct errmsg *em)
{
	struct json *agreed = config_agreed(theirs);
	char difference[200];

	config_compare_agreed(own, agreed, difference, sizeof(difference));
	json_free(agreed);
	if (difference[0] == '\0')
		return DB_OK;
	return errmsg_set(em, DB_INVALID, "--settings or a variable contradicts the cluster: %s", difference);
}

enum db_err config_take_over(struct cluster_config *own, const struct json *settings, struct errmsg *em)
{
	struct cluster_config theirs;
	const struct config_key *k;
	struct buf text = {0};
	enum db_err err;

	config_init(&theirs);
	json_write(&text, settings);
	err = text.failed
		  ? errmsg_set(em, DB_NOMEM, "no memory for the cluster's settings")
		  : config_read_document(&theirs, text.data, text.len, "the cluster's settings", CONFIG_FROM_FILE, em);
	buf_fini(&text);
	if (err != DB_OK)
		return err;
	for (k = config_keys; k->name != NULL; k++)
		if ((k->use & CONFIG_OWN) == 0 && !config_is_overridden(own, k) &&
		    ((k->use & CONFIG_AGREED) != 0 || !is_chosen(own, k)))
			config_copy_key(own, &theirs, k);
	err = check_agreed(own, &theirs, em);
	return err == DB_OK ? config_check(own, em) : err;
}

struct json *config_agreed(const struct cluster_config *c)
{
	struct json *root = json_new_object();
	const struct config_key *k;

	for (k = config_keys; k->name != NULL; k++)
		if ((k->use & CONFIG_AGREED) != 0)
			config_add_key(root, c, k);
	return root;
}

struct json *config_take_quorum_settings(struct json *agreed)
{
	static const char *const keys[] = {"durability", "lease_ms"};
	struct json *settings = json_new_object();

	for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++)
		json_add(settings, keys[i], json_copy(json_get(agreed, keys[i])));
	json_free(agreed);
	return settings;
}

enum db_err config_read_agreed(struct cluster_config *c, const char *text, struct errmsg *em)
{
	return config_read_document(c, text, strlen(text), CONFIG_AGREED_VARIABLE, CONFIG_FROM_VARIABLE, em);
}

static void put_difference(struct buf *out, const struct cluster_config *c, const struct config_key *k,
			   const struct json *value)
{
	struct buf here = {0}, there = {0};

	config_put_value(&here, c, k);
	json_write(&there, value);
	if (here.failed || there.failed) {
		out->failed = true;
	} else if (here.len != there.len || memcmp(here.data, there.data, here.len) != 0) {
		buf_printf(out, "%s%s", out->len > 0 ? ", " : "", config_full_name(k).text);
		buf_printf(out, " is %.*s there and %.*s here", (int)there.len, (const char *)there.data, (int)here.len,
			   (const char *)here.data);
	}
	buf_fini(&here);
	buf_fini(&there);
}

void config_compare_agreed(const struct cluster_config *c, const struct json *theirs, char *out, size_t size)
{
	const struct config_key *k;
	struct buf text = {0};

	for (k = config_keys; k->name != NULL; k++) {
		const struct json *value =
		    json_get(k->section[0] == '\0' ? theirs : json_get(theirs, k->section), k->name);

		if ((k->use & CONFIG_AGREED) != 0 && value != NULL)
			put_difference(&text, c, k, value);
	}
	snprintf(out, size, "%s", buf_text_or(&text, "no memory to compare the settings"));
	buf_fini(&text);
}
