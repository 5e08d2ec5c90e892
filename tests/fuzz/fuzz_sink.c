/*
 * fuzz_sink.c - what grizzly-sink parses.
 *
 * The input is read as a batch and as a URL. Every Kafka message of a batch must have a valid topic, and a key and a
 * value that are JSON or null.
 */
#include <stdlib.h>

#include "common/config/sink_url.h"
#include "sink/envelope.h"
#include "sink/line.h"
#include "tests/fuzz/fuzz.h"

static void check_json(const struct buf *bytes, struct envelope_part part)
{
	struct json_reader r;

	FUZZ_CHECK(part.at + part.len <= bytes->len);
	if (part.len == 0)
		return;
	json_reader_init(&r, bytes->data + part.at, part.len);
	FUZZ_CHECK(json_reader_next(&r) && r.value.type == JSON_OBJECT);
	json_reader_skip(&r);
	FUZZ_CHECK(r.error.err == DB_OK || strstr(r.error.text, "duplicate key") != NULL); /* PRIMARY KEY (a, a) */
	json_reader_fini(&r);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const struct buf batch = {.data = (uint8_t *)data, .len = size};
	char *text = strndup(size > 0 ? (const char *)data : "", size), id[LINE_ID_MAX];
	struct envelopes e = {0};
	struct sink_url target;
	struct errmsg em = {0};
	bool is_valid = envelopes_translate(&e, &batch, "db", 1, &em) == DB_OK;

	for (size_t i = 0; is_valid && i < e.count; i++) {
		const char *topic = (const char *)e.bytes.data + e.items[i].topic_at;

		FUZZ_CHECK(strlen(topic) <= KAFKA_TOPIC_MAX && topic[strspn(topic, KAFKA_NAME_CHARS)] == '\0');
		check_json(&e.bytes, e.items[i].key);
		check_json(&e.bytes, e.items[i].value);
	}
	envelopes_fini(&e);
	FUZZ_CHECK(line_last_id(id, &batch, &em) == DB_OK || !is_valid);
	FUZZ_CHECK(text != NULL);
	if (sink_url_parse(&target, text, &em) == DB_OK)
		FUZZ_CHECK(target.host[0] != '\0' &&
			   (target.scheme == SINK_NNG_IPC || strchr(target.host, '@') == NULL));
	free(text);
	return 0;
}
