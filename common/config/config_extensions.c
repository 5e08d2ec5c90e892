/* config_extensions.c - "sql.extensions" of cluster.json: the files of SQLite's loadable extensions. */
#include <string.h>

#include "common/config/config_key.h"

static void read_paths(struct cluster_config *c, const struct config_key *k, struct json_reader *r)
{
	struct config_extensions *files = &c->sql.extensions;

	files->count = 0;
	if (r->value.type != JSON_ARRAY)
		config_refuse(r, k, "expected a list of files");
	while (json_reader_next(r)) {
		const char *path = config_string(r);

		if (path != NULL && r->value.len > 0 && r->value.len < CONFIG_PATH_MAX &&
		    files->count < CONFIG_EXTENSIONS_MAX)
			memcpy(files->paths[files->count++], path, r->value.len + 1);
		else
			config_refuse(r, k, "expected at most %d paths of at most %d bytes", CONFIG_EXTENSIONS_MAX,
				      CONFIG_PATH_MAX - 1);
	}
}

static void add_paths(struct json *object, const struct cluster_config *c, const struct config_key *k)
{
	struct json *list = json_add(object, k->name, json_new_array());

	for (size_t i = 0; i < c->sql.extensions.count; i++)
		json_add_string(list, NULL, c->sql.extensions.paths[i]);
}

const struct config_type config_extension_files = {read_paths, add_paths, "a list of files", NULL};

void config_put_extensions(struct buf *out, const struct cluster_config *c)
{
	for (size_t i = 0; i < c->sql.extensions.count; i++) {
		const char *path = c->sql.extensions.paths[i], *slash = strrchr(path, '/');
		const char *name = slash != NULL ? slash + 1 : path;

		buf_printf(out, "%s%.*s", i > 0 ? ", " : "", (int)strcspn(name, "."), name);
	}
}
