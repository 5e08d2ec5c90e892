/*
 * scrub.c - `grizzly-supervisor scrub`: has each node of this host check and repair its files, and waits for the result.
 *
 * The nodes are asked one after the other, as they may share a disk. The supervisor is not needed.
 */
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>

#include "common/json/json.h"
#include "supervisor/commands/commands.h"
#include "supervisor/commands/other_partitions.h"
#include "supervisor/datadir/datadir.h"

#define CALL_MS 5000u
#define POLL_MS 50

/* NULL: the node has not answered, or knows no such command; em says which. */
static struct json *ask_node(unsigned node, const char *request, struct errmsg *em)
{
	struct json *json;

	if (datadir_ask(node, request, CALL_MS, &json, em) != DB_OK || json_get_string(json, "damage") != NULL)
		return json;
	errmsg_set(em, DB_INVALID, "its program is too old for that: restart it");
	json_free(json);
	return NULL;
}

/* False: damage remains, or the node was not scrubbed. */
static bool scrub_node(unsigned node)
{
	struct errmsg em = {.text = "it was restarted meanwhile"};
	struct json *json = ask_node(node, "{\"command\":\"scrub\"}", &em);
	int64_t asked = json_get_int(json, "asked"), pid = json_get_int(json, "pid");
	int64_t repaired = json_get_int(json, "repaired");
	const char *damage;
	bool intact;

	while (json != NULL && json_get_int(json, "pid") == pid && json_get_int(json, "done") < asked) {
		json_free(json);
		poll(NULL, 0, POLL_MS);
		json = ask_node(node, "{\"command\":\"scrub-status\"}", &em);
	}
	damage = json_get_int(json, "pid") == pid ? json_get_string(json, "damage") : NULL;
	intact = damage != NULL && damage[0] == '\0';
	if (damage == NULL)
		fprintf(stderr, "grizzly-supervisor: node%u was not scrubbed: %s\n", node, em.text);
	else
		printf("node%u: %s%s; %" PRId64 " repaired\n", node, intact ? "intact" : "DAMAGE REMAINS: ", damage,
		       json_get_int(json, "repaired") - repaired);
	json_free(json);
	return intact;
}

enum exit_code command_scrub(const struct arguments *a)
{
	struct errmsg em = {0};
	unsigned node = 0, count = 0;
	bool intact = true;

	if (datadir_enter(a->data_dir, false, &em) != DB_OK)
		return command_error(EXIT_USAGE, "%s", em.text);
	for (; (node = datadir_next_node(node, "")) != 0; count++)
		intact = scrub_node(node) && intact;
	other_partitions_print("was not scrubbed; run scrub in its own data directory");
	if (count == 0)
		fprintf(stderr, "grizzly-supervisor: \"%s\" has no node\n", a->data_dir);
	return intact && count > 0 ? EXIT_OK : EXIT_FAILED;
}
