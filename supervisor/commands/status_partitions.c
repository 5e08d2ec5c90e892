/* status_partitions.c - see status_partitions.h. */
#include "supervisor/commands/status_partitions.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/auth/token.h"
#include "common/config/config_overrides.h"
#include "common/store/meta.h"
#include "supervisor/commands/fetch.h"
#include "supervisor/datadir/datadir.h"

#define STATUS_MS 500 /* the rest of the status must not wait long for a node that hangs */
#define SHOW_MS   6000

static void put_group(struct buf *b, struct fetch f, int64_t own)
{
	struct errmsg em = {0};
	struct json *answer;

	f.path = "/query";
	f.body = "{\"sql\":\"SHOW PARTITIONS\",\"format\":\"objects\",\"timeout_ms\":5000}";
	f.timeout_ms = SHOW_MS;
	answer = fetch_json(&f, &em);
	buf_printf(b, "this cluster is partition %" PRId64 "\n", own);
	if (answer == NULL)
		buf_printf(b, "SHOW PARTITIONS failed: %s\n", em.text);
	else
		buf_puts(b, "PARTITION  STATE      BUCKETS  PREPARED  ADDRESS\n");
	for (const struct json *row = json_first(json_get(answer, "rows")); row != NULL; row = json_next(row)) {
		char prepared[24] = "-";

		if (json_type_of(json_get(row, "prepared")) == JSON_INTEGER)
			snprintf(prepared, sizeof(prepared), "%" PRId64, json_get_int(row, "prepared"));
		buf_printf(b, "%9" PRId64 "  %-9s  %7" PRId64 "  %8s  %s\n", json_get_int(row, "partition"),
			   json_get_string_or(row, "state", "-"), json_get_int(row, "buckets"), prepared,
			   json_get_string_or(row, "address", "-"));
	}
	json_free(answer);
}

/* The address of a partition's node that is up, preferably the master; NULL if there is none. */
static const char *find_node(const struct json *status)
{
	const char *address = NULL;
	char path[64];

	for (const struct json *node = json_first(json_get(status, "nodes")); node != NULL; node = json_next(node)) {
		snprintf(path, sizeof(path), "%s/store.meta", json_get_string_or(node, "id", "-"));
		if (json_string_is(node, "state", "up") && meta_is_partition(path) &&
		    (address == NULL || json_string_is(node, "role", "master")))
			address = json_get_string(node, "http");
	}
	return address;
}

void status_partitions_put(struct buf *b, struct json *json, bool as_json)
{
	struct json *node = NULL;
	struct cluster_config config;
	struct client_tls tls;
	struct fetch f = {.address = find_node(json), .path = "/status", .tls = &tls, .timeout_ms = STATUS_MS};
	struct errmsg em = {0};
	char token[TOKEN_SIZE];

	if (f.address != NULL && config_load_for_command(&config, ".", NULL, &em) == DB_OK &&
	    token_load(token, DATADIR_TOKEN, &em) == DB_OK) {
		client_tls_own(&tls, &config);
		f.token = token;
		node = fetch_json(&f, &em);
	}
	if (json_get_int(node, "partition") > 0 && as_json) {
		json_add_int(json, "partition", json_get_int(node, "partition"));
		json_add(json, "partitions", json_copy(json_get(node, "partitions")));
		json_write(b, json);
	} else if (as_json) {
		json_write_indented(b, json);
	} else if (json_get_int(node, "partition") > 0) {
		put_group(b, f, json_get_int(node, "partition"));
		if (json_get_string(node, "move") != NULL)
			buf_printf(b, "move: %s\n", json_get_string(node, "move"));
	}
	json_free(node);
}
