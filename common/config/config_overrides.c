/* config_overrides.c - see config_overrides.h. */
#include "common/config/config_overrides.h"

#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/config/config_digest.h"
#include "common/config/config_key.h"
#include "common/file/textfile.h"

#define VARIABLE_MAX 64
/* The source of each saved override, under the name of the setting's variable. */
#define SOURCES_PATH "run/settings-sources.json"

/* ---- variables */

static void name_variable(char out[VARIABLE_MAX], const struct config_key *k)
{
	snprintf(out, VARIABLE_MAX, CONFIG_VARIABLE_PREFIX "%s%s%s", k->section, k->section[0] != '\0' ? "_" : "",
		 k->name);
	for (; *out != '\0'; out++)
		*out = (char)toupper((unsigned char)*out);
}

static const struct config_key *find_variable(const struct config_key *keys, const char *name, size_t len)
{
	char known[VARIABLE_MAX];

	for (const struct config_key *k = keys; k->name != NULL; k++) {
		name_variable(known, k);
		if (strlen(known) == len && memcmp(known, name, len) == 0)
			return k;
	}
	return NULL;
}

/* The bytes are not checked, so that the JSON reader refuses those that are not UTF-8. */
static void put_quoted(struct buf *out, const char *text, size_t len)
{
	buf_puts(out, "\"");
	for (size_t i = 0; i < len; i++)
		buf_printf(out, (unsigned char)text[i] < ' ' || strchr("\"\\", text[i]) != NULL ? "\\u%04x" : "%c",
			   text[i]);
	buf_puts(out, "\"");
}

/* Turns "a, b" into ["a","b"]. */
static void put_list(struct buf *out, const char *text)
{
	buf_puts(out, "[");
	for (size_t count = 0; *(text += strspn(text, ", ")) != '\0'; count++) {
		size_t len = strcspn(text, ",");

		while (text[len - 1] == ' ')
			len--;
		buf_puts(out, count > 0 ? "," : "");
		put_quoted(out, text, len);
		text += len;
	}
	buf_puts(out, "]");
}

/* Converts a variable's value to JSON. A value that does not fit becomes a string, which the key's type refuses. */
static void put_json(struct buf *out, const struct cluster_config *c, const struct config_key *k, const char *value)
{
	struct json *current = json_new_object(), *parsed = json_parse(value, strlen(value), NULL);
	bool is_container = strchr("[{", value[strspn(value, " \t\r\n")]) != NULL && value[0] != '\0';
	enum json_type type;

	k->type->add(current, c, k);
	type = k->type == &config_origins ? JSON_ARRAY : json_type_of(json_first(current));
	if (type == JSON_ARRAY && !is_container)
		put_list(out, value);
	else if (type != JSON_STRING && (parsed != NULL || is_container))
		buf_puts(out, value);
	else
		put_quoted(out, value, strlen(value));
	json_free(current);
	json_free(parsed);
}

enum db_err config_read_variable(struct cluster_config *c, const char *assignment, struct errmsg *em)
{
	size_t len = strcspn(assignment, "=");
	const struct config_key *k = find_variable(config_keys, assignment, len);
	const struct config_key *retired = find_variable(config_retired_keys, assignment, len);
	struct buf text = {0};
	struct json_reader r;
	enum db_err err;

	if (retired != NULL) {
		c->retired |= 1u << (retired - config_retired_keys);
		return DB_OK;
	}
	if (k == NULL)
		return errmsg_set(em, DB_INVALID, "the variable %.*s names no setting", (int)len, assignment);
	put_json(&text, c, k, assignment + len + (assignment[len] == '='));
	json_reader_init(&r, text.data, text.len);
	if (json_reader_next(&r))
		config_read_key(c, k, CONFIG_FROM_VARIABLE, &r);
	json_reader_next(&r); /* finds text after the value */
	err = text.failed ? DB_NOMEM : r.error.err;
	if (err != DB_OK)
		errmsg_set(em, err, "%.*s: %s", (int)len, assignment, text.failed ? "out of memory" : r.error.text);
	json_reader_fini(&r);
	buf_fini(&text);
	return err;
}

/* ---- loading */

enum db_err config_override(struct cluster_config *c, const char *settings, struct errmsg *em)
{
	enum db_err err = DB_OK;

	snprintf(c->settings_path, sizeof(c->settings_path), "%s", settings != NULL ? settings : "");
	if (c->settings_path[0] != '\0' && config_read_file(c, c->settings_path, CONFIG_FROM_SETTINGS, em) != DB_OK) {
		errmsg_context(em, "--settings");
		return DB_INVALID;
	}
	for (char **variable = environ; err == DB_OK && *variable != NULL; variable++)
		if (strncmp(*variable, CONFIG_VARIABLE_PREFIX, strlen(CONFIG_VARIABLE_PREFIX)) == 0)
			err = config_read_variable(c, *variable, em);
	return err;
}

bool config_has_overrides(const struct cluster_config *c)
{
	for (const struct config_key *k = config_keys; k->name != NULL; k++)
		if (config_is_overridden(c, k))
			return true;
	return c->settings_path[0] != '\0';
}

static void name_beside(char out[PATH_MAX], const char *path, const char *name)
{
	const char *slash = strrchr(path, '/');

	snprintf(out, PATH_MAX, "%.*s%s", slash != NULL ? (int)(slash + 1 - path) : 0, path, name);
}

enum db_err config_read_partition(struct cluster_config *c, const char *path, struct errmsg *em)
{
	char name[PATH_MAX], folder[32], *url = c->archive.url;
	size_t len = strlen(url);
	struct json *number = NULL;
	enum db_err err;

	name_beside(name, path, CONFIG_PARTITION_PATH);
	if (len == 0 || access(name, F_OK) != 0)
		return DB_OK;
	err = json_load(&number, name, em);
	if (err == DB_OK && (json_type_of(number) != JSON_INTEGER || json_as_int(number) < 2))
		err = errmsg_set(em, DB_INVALID, "\"%s\" must contain the number of a partition, from 2", name);
	if (err == DB_OK) {
		snprintf(folder, sizeof(folder), "/partition%" PRId64, json_as_int(number));
		len -= url[len - 1] == '/';
		url[len] = '\0';
		if (strcmp(strrchr(url, '/'), folder) != 0 &&
		    (size_t)snprintf(url + len, CONFIG_URL_MAX - len, "%s", folder) >= CONFIG_URL_MAX - len)
			err = errmsg_set(em, DB_INVALID, "archive.url is too long to continue with %s", folder);
	}
	json_free(number);
	return err;
}

/* Names the sources if the settings do not go together. */
static enum db_err check(struct cluster_config *c, const char *path, struct errmsg *em)
{
	if (path != NULL && config_read_partition(c, path, em) != DB_OK)
		return DB_INVALID;
	if (config_check(c, em) == DB_OK)
		return DB_OK;
	errmsg_context(em, "%s%s", path != NULL ? path : "the defaults",
		       config_has_overrides(c) ? " " CONFIG_WITH_OVERRIDES : "");
	return DB_INVALID;
}

enum db_err config_load_overridden(struct cluster_config *c, const char *path, const char *settings, struct errmsg *em)
{
	enum db_err err = path != NULL ? config_read_file(c, path, CONFIG_FROM_FILE, em) : DB_OK;

	if (err == DB_OK)
		err = config_override(c, settings, em);
	return err == DB_OK ? check(c, path, em) : err;
}

enum db_err config_load(struct cluster_config *c, const char *path, struct errmsg *em)
{
	char saved[PATH_MAX];
	enum db_err err;

	config_init(c);
	err = config_read_file(c, path, CONFIG_FROM_FILE, em);
	name_beside(saved, path, CONFIG_OVERRIDES_PATH);
	if (err == DB_OK && access(saved, F_OK) == 0)
		err = config_read_file(c, saved, CONFIG_FROM_SETTINGS, em);
	return err == DB_OK ? check(c, path, em) : err;
}

enum db_err config_load_for_command(struct cluster_config *c, const char *data_dir, const char *settings,
				    struct errmsg *em)
{
	char path[PATH_MAX], saved[PATH_MAX];
	bool has_file = false;

	config_init(c);
	if (data_dir != NULL) {
		snprintf(path, sizeof(path), "%s/cluster.json", data_dir);
		snprintf(saved, sizeof(saved), "%s/" CONFIG_OVERRIDES_PATH, data_dir);
		has_file = access(path, F_OK) == 0 || errno != ENOENT;
		if ((settings == NULL || settings[0] == '\0') && access(saved, F_OK) == 0)
			settings = saved;
	}
	return config_load_overridden(c, has_file ? path : NULL, settings, em);
}

/* ---- saving */

void config_put_sources(struct buf *out, const struct cluster_config *c, const char *path)
{
	char variable[VARIABLE_MAX];
	const char *names[] = {
	    [CONFIG_FROM_FILE] = path, [CONFIG_FROM_SETTINGS] = c->settings_path, [CONFIG_FROM_VARIABLE] = variable};
	struct json *saved = NULL;

	if (strcmp(c->settings_path, CONFIG_OVERRIDES_PATH) == 0)
		json_load(&saved, SOURCES_PATH, NULL); /* without it, the lines name run/settings.json */
	for (const struct config_key *k = config_keys; k->name != NULL; k++) {
		enum config_source source = c->sources[k - config_keys];
		const char *name;

		if (source == CONFIG_FROM_DEFAULT)
			continue;
		name_variable(variable, k);
		name = source == CONFIG_FROM_SETTINGS ? json_get_string(saved, variable) : NULL;
		buf_printf(out, "%s is set by %s\n", config_full_name(k).text, name != NULL ? name : names[source]);
	}
	json_free(saved);
}

static enum db_err save(const char *path, const struct json *document, bool needed, struct errmsg *em)
{
	if (needed)
		return textfile_write_json(path, json_copy(document), &(struct textfile_options){.indented = true}, em);
	return unlink(path) == 0 || errno == ENOENT ? DB_OK : errmsg_errno(em, errno, "cannot remove \"%s\"", path);
}

enum db_err config_save_overrides(const struct cluster_config *c, struct errmsg *em)
{
	struct json *values = json_new_object(), *sources = json_new_object();
	char variable[VARIABLE_MAX];
	enum db_err err;

	for (const struct config_key *k = config_keys; k->name != NULL; k++) {
		if (!config_is_overridden(c, k))
			continue;
		config_add_key(values, c, k);
		name_variable(variable, k);
		json_add_string(sources, variable,
				c->sources[k - config_keys] == CONFIG_FROM_VARIABLE ? variable : c->settings_path);
	}
	err = save(CONFIG_OVERRIDES_PATH, values, config_has_overrides(c), em);
	if (err == DB_OK)
		err = save(SOURCES_PATH, sources, config_has_overrides(c), em);
	json_free(values);
	json_free(sources);
	return err;
}
