/* pid_file.c - see pid_file.h. */
#include "supervisor/datadir/pid_file.h"

#include <string.h>

#include "common/config/seats.h"
#include "common/json/json.h"
#include "common/file/textfile.h"

static struct json *node_to_json(const struct roster_node *n)
{
	struct json *to = json_new_object();

	json_add_string(to, "id", seats_id(n->number).text);
	json_add_int(to, "pid", n->pid);
	json_add_int(to, "start_ticks", (int64_t)n->start_ticks);
	json_add_int(to, "started_us", (int64_t)n->started_us);
	json_add_int(to, "restarts", (int64_t)n->restarts);
	json_add_bool(to, "answered", n->answered);
	json_add_bool(to, "master", n->master);
	return to;
}

enum db_err roster_store(const struct roster *r, const char *path, struct errmsg *em)
{
	struct json *to = json_new_object(), *nodes = json_new_array();
	unsigned i;

	for (i = 0; i < r->node_count; i++)
		json_add(nodes, NULL, node_to_json(&r->nodes[i]));
	json_add_string(to, "boot_id", r->boot_id);
	json_add_int(to, "supervisor_pid", r->supervisor_pid);
	json_add_int(to, "term", (int64_t)r->term);
	json_add(to, "nodes", nodes);
	return textfile_write_json(path, to, &(struct textfile_options){.unsynced = true, .indented = true}, em);
}

/* False: it is none, or negative. */
static bool get_number(const struct json *object, const char *key, uint64_t *out)
{
	*out = (uint64_t)json_get_int(object, key);
	return json_type_of(json_get(object, key)) == JSON_INTEGER && *out <= INT64_MAX;
}

static bool get_bool(const struct json *object, const char *key, bool *out)
{
	*out = json_get_bool(object, key);
	return json_type_of(json_get(object, key)) == JSON_BOOLEAN;
}

static bool node_from_json(struct roster_node *n, const struct json *json)
{
	uint64_t pid;

	if (!get_number(json, "pid", &pid) || pid > INT32_MAX || !get_number(json, "start_ticks", &n->start_ticks) ||
	    !get_number(json, "started_us", &n->started_us) || !get_number(json, "restarts", &n->restarts))
		return false;
	n->number = seats_parse_id(json_get_string_or(json, "id", ""), "");
	n->pid = (pid_t)pid;
	return get_bool(json, "answered", &n->answered) && get_bool(json, "master", &n->master);
}

static bool roster_from_json(struct roster *r, const struct json *json)
{
	const struct json *nodes = json_get(json, "nodes"), *node;
	const char *boot_id = json_get_string(json, "boot_id");
	uint64_t pid;

	if (boot_id == NULL || strlen(boot_id) >= sizeof(r->boot_id) || !get_number(json, "supervisor_pid", &pid) ||
	    !get_number(json, "term", &r->term))
		return false;
	if (json_type_of(nodes) != JSON_ARRAY || json_count(nodes) > CONFIG_NODES_MAX)
		return false;
	memcpy(r->boot_id, boot_id, strlen(boot_id) + 1);
	r->supervisor_pid = (pid_t)pid;
	for (node = json_first(nodes); node != NULL; node = json_next(node))
		if (!node_from_json(&r->nodes[r->node_count++], node))
			return false;
	return true;
}

enum db_err roster_load(struct roster *r, const char *path, struct errmsg *em)
{
	struct json *json;
	enum db_err err;

	memset(r, 0, sizeof(*r));
	err = json_load(&json, path, em);
	if (err == DB_OK && !roster_from_json(r, json)) {
		memset(r, 0, sizeof(*r));
		err = errmsg_set(em, DB_INVALID, "\"%s\" is not understood", path);
	}
	json_free(json);
	return err;
}
