/* config_show.c - see config_show.h. */
#include "common/config/config_show.h"

#include <stdio.h>
#include <string.h>

#include "common/config/config_digest.h"
#include "common/config/config_key.h"

void config_add_key(struct json *root, const struct cluster_config *c, const struct config_key *k)
{
	if (k->section[0] != '\0' && json_get(root, k->section) == NULL)
		json_add(root, k->section, json_new_object());
	k->type->add(k->section[0] == '\0' ? root : json_get(root, k->section), c, k);
}

void config_put_json(struct buf *out, const struct cluster_config *c)
{
	struct json *root = json_new_object();
	const struct config_key *k;

	for (k = config_keys; k->name != NULL; k++)
		config_add_key(root, c, k);
	json_write_indented(out, root);
	buf_puts(out, "\n");
	json_free(root);
}

void config_tell_retired(const struct cluster_config *c, void (*say)(const char *sentence))
{
	char sentence[256];

	for (const struct config_key *k = config_retired_keys; k->name != NULL; k++) {
		snprintf(sentence, sizeof(sentence), "the setting %s is retired and ignored; remove it. %s",
			 config_full_name(k).text, k->text);
		if (c->retired >> (k - config_retired_keys) & 1)
			say(sentence);
	}
}

bool config_key_equal(const struct cluster_config *a, const struct cluster_config *b, const struct config_key *k)
{
	struct buf left = {0}, right = {0};
	bool same;

	config_put_value(&left, a, k);
	config_put_value(&right, b, k);
	same = !left.failed && !right.failed && left.len == right.len && memcmp(left.data, right.data, left.len) == 0;
	buf_fini(&left);
	buf_fini(&right);
	return same;
}

bool config_equal(const struct cluster_config *a, const struct cluster_config *b)
{
	for (const struct config_key *k = config_keys; k->name != NULL; k++)
		if (!config_key_equal(a, b, k))
			return false;
	return true;
}

void config_put_differences(struct buf *out, const struct cluster_config *a, const struct cluster_config *b)
{
	for (const struct config_key *k = config_keys; k->name != NULL; k++)
		if (!config_key_equal(a, b, k))
			buf_printf(out, "%s%s", out->len > 0 ? ", " : "", config_full_name(k).text);
}

bool config_has_id(const struct cluster_config *c)
{
	return memcmp(c->cluster_id, (uint8_t[16]){0}, sizeof(c->cluster_id)) != 0;
}

void config_copy_key(struct cluster_config *to, const struct cluster_config *from, const struct config_key *k)
{
	memcpy((char *)to + k->offset, (const char *)from + k->offset, k->size);
	to->sources[k - config_keys] = from->sources[k - config_keys];
}

void config_copy_used(struct cluster_config *to, const struct cluster_config *from, unsigned use)
{
	const struct config_key *k;

	for (k = config_keys; k->name != NULL; k++)
		if ((k->use & use) != 0)
			config_copy_key(to, from, k);
}

void config_apply(struct cluster_config *running, const struct cluster_config *fresh)
{
	config_copy_used(running, fresh, CONFIG_RELOAD);
	log_set(running->logging.level, running->logging.format);
}
