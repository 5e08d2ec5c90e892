/*
 * scrub.c - `grizzly-supervisor scrub`: has each node of this host check and repair its files, and waits for the result.
 *
 * The nodes are asked one after the other, as they may share a disk. The supervisor is not needed.
 */
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>

#include "common/json/json.h"
#include "common/wire/link.h"
#include "supervisor/commands/commands.h"
#include "supervisor/commands/other_partitions.h"
#include "supervisor/datadir/datadir.h"

#define CALL_MS 5000u
#define POLL_MS 50

/* NULL: the node has not answered, or knows no such command; em says which. */
static struct json *ask_node(unsigned node, const char *request, struct errmsg *em)
{
	char path[64], url[LINK_URL_MAX];
	struct json *json = NULL;
	struct buf reply = {0};
	struct wire_text text;

	snprintf(path, sizeof(path), DATADIR_RUN "/node%u.ctl", node);
	if (link_ipc_url(url, path, em) == DB_OK &&
	    link_cli_call(url, "command", request, CALL_MS, &reply, &text, em) == DB_OK) {
		json = json_parse(text.text, text.len, NULL);
		if (json_get_string(json, "damage") == NULL) {
			errmsg_set(em, DB_INVALID, "its program is too old for that: restart it");
			json_free(json);
			json = NULL;
		}
	}
	buf_fini(&reply);
	return json;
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

enum exit_code command_scrub(const char *data_dir)
{
	struct errmsg em = {0};
	unsigned node = 0, count = 0;
	bool intact = true;

	if (datadir_enter(data_dir, false, &em) != DB_OK) {
		fprintf(stderr, "grizzly-supervisor: %s\n", em.text);
		return EXIT_USAGE;
	}
	for (; (node = datadir_next_node(node, "")) != 0; count++)
		intact = scrub_node(node) && intact;
	other_partitions_print("was not scrubbed; run scrub in its own data directory");
	if (count == 0)
		fprintf(stderr, "grizzly-supervisor: \"%s\" has no node\n", data_dir);
	return intact && count > 0 ? EXIT_OK : EXIT_FAILED;
}
