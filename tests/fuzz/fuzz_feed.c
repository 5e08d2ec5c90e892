/*
 * fuzz_feed.c - any bytes as a stored row of the change feed, and as a client's position.
 *
 * The lines of a row that decodes must be JSON, and an id that parses must print as it was given.
 */
#include <cjson/cJSON.h>
#include <stdlib.h>

#include "common/feed/lines.h"
#include "tests/fuzz/fuzz.h"

static void fuzz_position(const uint8_t *data, size_t size)
{
	char *text = strndup((const char *)data, size), id[FEED_ID_MAX];
	struct feed_after after;

	if (feed_after_parse(&after, text) && after.kind == FEED_AFTER_ID && text[0] != '0') {
		feed_id_format(&(struct feed_position){.seq = after.number, .tag = after.tag}, id);
		FUZZ_CHECK(sqlite3_stricmp(id, text) == 0);
	}
	free(text);
}

static void fuzz_events(const uint8_t *data, size_t size)
{
	const struct feed_lines lines = {.integer_texts = size % 2};
	struct query_error error;
	struct buf out = {0};
	bool is_valid = feed_lines_put_data(&lines, &out, data, size, 7, &error) == QUERY_OK;

	for (size_t at = 0, len; is_valid && at < out.len; at += len + 1) {
		const char *line = (const char *)out.data + at, *end = memchr(line, '\n', out.len - at);
		cJSON *json;

		FUZZ_CHECK(end != NULL);
		len = (size_t)(end - line);
		json = cJSON_ParseWithLength(line, len);
		FUZZ_CHECK(cJSON_IsString(cJSON_GetObjectItem(json, "op")));
		cJSON_Delete(json);
	}
	buf_fini(&out);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	fuzz_position(data, size);
	fuzz_events(data, size);
	return 0;
}
