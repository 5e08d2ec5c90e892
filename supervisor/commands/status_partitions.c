/* status_partitions.c - see status_partitions.h. */
#include "supervisor/commands/status_partitions.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "common/auth/token.h"
#include "common/config/config_overrides.h"
#include "common/json/json.h"
#include "supervisor/commands/fetch.h"
#include "supervisor/datadir/datadir.h"

#define STATUS_MS        500 /* the rest of the status must not wait long for a node that hangs */
#define SHOW_MS          6000
#define ANSWER_BYTES_MAX ((size_t)1 << 20)

static struct json *fetch_json(const struct fetch *f, struct errmsg *em)
{
	struct buf text = {0};
	struct json *json =
	    fetch_text(f, ANSWER_BYTES_MAX, &text, em) == DB_OK ? json_parse(text.data, text.len, NULL) : NULL;

	buf_fini(&text);
	return json;
}

static const char *text_of(const struct json *object, const char *key)
{
	return json_get_string(object, key) != NULL ? json_get_string(object, key) : "-";
}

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
		buf_puts(b, "PARTITION  STATE   BUCKETS  PREPARED  ADDRESS\n");
	for (const struct json *row = json_first(json_get(answer, "rows")); row != NULL; row = json_next(row)) {
		buf_printf(b, "%9" PRId64 "  %-6s  %7" PRId64, json_get_int(row, "partition"), text_of(row, "state"),
			   json_get_int(row, "buckets"));
		if (json_type_of(json_get(row, "prepared")) == JSON_INTEGER)
			buf_printf(b, "  %8" PRId64, json_get_int(row, "prepared"));
		else
			buf_printf(b, "  %8s", "-");
		buf_printf(b, "  %s\n", text_of(row, "address"));
	}
	json_free(answer);
}

void status_partitions_put(struct buf *b, const char *status, size_t len)
{
	struct json *json = json_parse(status, len, NULL), *node_status = NULL;
	struct cluster_config *config = malloc(sizeof(*config));
	struct client_tls tls;
	struct fetch f = {.path = "/status", .tls = &tls, .timeout_ms = STATUS_MS};
	struct errmsg em = {0};
	char *token = NULL;

	for (const struct json *node = json_first(json_get(json, "nodes")); node != NULL; node = json_next(node))
		if (strcmp(text_of(node, "state"), "up") == 0 &&
		    (f.address == NULL || strcmp(text_of(node, "role"), "master") == 0))
			f.address = json_get_string(node, "http");
	if (f.address != NULL && config != NULL && config_load_for_command(config, ".", NULL, &em) == DB_OK &&
	    token_load(&token, DATADIR_TOKEN, &em) == DB_OK) {
		client_tls_own(&tls, config);
		f.token = token;
		node_status = fetch_json(&f, &em);
	}
	if (json_get_int(node_status, "partition") > 0)
		put_group(b, f, json_get_int(node_status, "partition"));
	json_free(node_status);
	json_free(json);
	free(token);
	free(config);
}
