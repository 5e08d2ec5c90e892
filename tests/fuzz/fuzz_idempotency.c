/*
 * fuzz_idempotency.c - what lets a client repeat a pipeline: its key, its stored record, and replay values.
 *
 * The input is read as each of the three. A key gives a valid request_id or is refused. No text is a replay value unless
 * it was signed, and a signed one gives back its contents. As a record, the input gets the fingerprint of a fixed
 * pipeline; if it passes the check, the run that it restores lies within that pipeline, and can be stored again.
 */
#include <stdlib.h>
#include <string.h>

#include "engine/transaction/commit_record.h"
#include "engine/transaction/group_value.h"
#include "engine/transaction/key_decider.h"
#include "tests/fuzz/fuzz.h"

static const char body[] = "{\"requests\":[{\"type\":\"batch\",\"batch\":{\"steps\":[{\"stmt\":{\"sql\":\"BEGIN\"}},"
			   "{\"stmt\":{\"sql\":\"DELETE FROM t\"}},{\"stmt\":{\"sql\":\"COMMIT\"}}]}},"
			   "{\"type\":\"sequence\",\"sql\":\"SELECT 1; SELECT 2\"},{\"type\":\"close\"}]}";

static void check_key(const char *text)
{
	char id[KEY_ID_SIZE];

	if (key_id_format(id, text, "token"))
		FUZZ_CHECK(is_key_id(id) && query_request_id_ok(id, strlen(id)) && key_id_time_ms(id) >> 48 == 0);
}

/* A key with a bucket must be no valid request_id, and a replica must forward it whole. */
static void check_bucket(const char *text)
{
	char uuid[KEY_UUID_LEN + 1], id[KEY_ID_SIZE], again[KEY_TEXT_SIZE];
	unsigned bucket, same;
	const char *key = key_text_parse(text, uuid, &bucket);

	FUZZ_CHECK((key == text) == (bucket == 0));
	if (bucket == 0)
		return;
	FUZZ_CHECK(!key_id_format(id, text, "token") && strlen(text) < KEY_TEXT_SIZE && key_is_uuid7(key));
	key_text_format(again, key, bucket);
	FUZZ_CHECK(key_text_parse(again, uuid, &same) == uuid && same == bucket);
}

static void check_replay_value(const char *text, const uint8_t *data, size_t size)
{
	const struct replay_signer signer = {.secret = "secret", .token_name = "token"};
	const struct query_statement statement = {.sql = "SELECT 1", .sql_len = 8};
	struct random_tape drawn = {.first_rowid = 7, .term = 3}, tape = {0};
	struct buf value = {0};
	uint64_t time_us = 2;

	FUZZ_CHECK(!replay_value_read(text, &signer, &statement, &time_us, &tape));
	buf_put(&drawn.bytes, data, size);
	replay_value_format(&value, &signer, &statement, 1, &drawn);
	FUZZ_CHECK((value.len > 0) == (size <= REPLAY_VALUE_RANDOM_MAX));
	if (value.len > 0) {
		const char *signed_text = (const char *)value.data;

		FUZZ_CHECK(!replay_value_read(signed_text, &signer, &statement,
					      &(uint64_t){REPLAY_VALUE_AGE_MAX_US + 2}, &tape));
		FUZZ_CHECK(replay_value_read(signed_text, &signer, &statement, &time_us, &tape));
		FUZZ_CHECK(time_us == 1 && tape.first_rowid == 7 && tape.old_term == 3 && tape.bytes.len == size);
		FUZZ_CHECK(size == 0 || memcmp(tape.bytes.data, data, size) == 0);
	}
	buf_fini(&value);
	buf_fini(&tape.bytes);
	buf_fini(&drawn.bytes);
}

static void check_lock_receipt(const char *text, const uint8_t *data, size_t size)
{
	const struct replay_signer signer = {.secret = "secret", .token_name = "token"};
	const struct query_statement statement = {.sql = "SELECT 1", .sql_len = 8};
	const struct lock_receipt given = {1, 2, 3, 4, 5};
	struct buf forged = {0}, value = {0}, picks = {0};
	struct lock_receipt found;

	buf_printf(&forged, "lock:%s:", text);
	buf_put_u8(&forged, '\0');
	FUZZ_CHECK(!replay_value_read_locks(REPLAY_OF_LOCKS, text, &signer, &statement, NULL, &found, &picks));
	FUZZ_CHECK(!replay_value_read_locks(REPLAY_OF_LOCKS, (const char *)forged.data, &signer, &statement, NULL,
					    &found, &picks));
	buf_put(&picks, data, size);
	replay_value_format_locks(REPLAY_OF_LOCKS, &value, &signer, &statement, NULL, &given, &picks);
	buf_put_u8(&value, '\0');
	buf_clear(&picks);
	FUZZ_CHECK(replay_value_read_locks(REPLAY_OF_LOCKS, (const char *)value.data, &signer, &statement, NULL, &found,
					   &picks));
	FUZZ_CHECK(memcmp(&found, &given, sizeof(given)) == 0 && picks.len == size);
	FUZZ_CHECK(size == 0 || memcmp(picks.data, data, size) == 0);
	buf_fini(&forged);
	buf_fini(&value);
	buf_fini(&picks);
}

static void check_write_value(const char *text, const uint8_t *data, size_t size)
{
	const struct replay_signer signer = {.secret = "secret", .token_name = "token"};
	const struct query_statement statement = {.sql = "DELETE FROM t", .sql_len = 13};
	struct lock_receipt receipt = {1, 2, 3, 4, 5};
	struct buf value = {0}, picks = {0};
	uint64_t hash = 0;

	buf_printf(&value, "lock:write:%s:%c", text, '\0');
	FUZZ_CHECK(!replay_value_read_locks(REPLAY_OF_WRITE, text, &signer, &statement, &hash, &receipt, &picks));
	FUZZ_CHECK(!replay_value_read_locks(REPLAY_OF_WRITE, (const char *)value.data, &signer, &statement, &hash,
					    &receipt, &picks));
	buf_clear(&value);
	buf_put(&picks, data, size);
	replay_value_format_locks(REPLAY_OF_LOCKS, &value, &signer, &statement, NULL, &receipt, &picks);
	replay_value_format_locks(REPLAY_OF_WRITE, &value, &signer, &statement, &(uint64_t){9}, &receipt, &picks);
	buf_put_u8(&value, '\0');
	buf_clear(&picks);
	FUZZ_CHECK(replay_value_read_locks(REPLAY_OF_WRITE, (const char *)value.data, &signer, &statement, &hash,
					   &receipt, &picks));
	FUZZ_CHECK(hash == 9 && picks.len == size);
	buf_fini(&value);
	buf_fini(&picks);
}

static void check_group_value(const char *text, const uint8_t *data, size_t size)
{
	const struct replay_signer signer = {.secret = "secret", .token_name = "token"};
	const struct query_statement statement = {.sql = "SELECT 1", .sql_len = 8};
	const struct rd receipt = {.p = data, .left = size};
	struct group_value given = {.catalog_version = 4, .time_us = 1, .seed = 9}, found;
	struct buf value = {0}, picks = {0};

	buf_printf(&value, "lock:group:%s:", text);
	buf_put_u8(&value, '\0');
	found = group_value_read((const char *)value.data, &signer, &statement, 2);
	FUZZ_CHECK(found.time_us == 0 && found.receipts.len == 0);
	FUZZ_CHECK(replay_value_read_receipt(receipt, &(struct lock_receipt){0}, &picks) ==
		   (size >= sizeof(struct lock_receipt)));
	group_value_add_receipt(&given, 2, receipt);
	buf_clear(&value);
	group_value_format(&value, &signer, &statement, &given);
	buf_put_u8(&value, '\0');
	found = group_value_read((const char *)value.data, &signer, &statement, 2);
	FUZZ_CHECK(found.catalog_version == 4 && found.time_us == 1 && found.seed == 9);
	FUZZ_CHECK(group_value_find_receipt(&found, 1).left == 0 && group_value_find_receipt(&found, 2).left == size);
	group_value_fini(&given);
	group_value_fini(&found);
	buf_fini(&value);
	buf_fini(&picks);
}

static void check_record(const uint8_t *data, size_t size)
{
	struct buf record = {0}, again = {0};
	struct run_key key = {0};
	struct stream stream = {0};
	struct query_error error;
	struct pipeline pipeline;
	struct stream_run run;

	FUZZ_CHECK(pipeline_parse(&pipeline, body, strlen(body), FORM_V3_PIPELINE, &(struct query_request_limits){0},
				  &error) == QUERY_OK);
	pipeline_fingerprint(&pipeline, key.fingerprint);
	stream_run_init(&run, &stream, &pipeline, &(struct run_options){.key = &key});
	buf_put_u8(&record, RECEIPTS_PIPELINE_MARK);
	buf_put_u8(&record, data[0]);
	buf_put(&record, key.fingerprint, sizeof(key.fingerprint));
	buf_put(&record, data + 1, size - 1);
	if (commit_record_check(&run, &record, &error) == QUERY_OK) {
		commit_record_restore(&run, &record);
		FUZZ_CHECK(run.at.step <= pipeline.step_count && run.at.has_committed);
		FUZZ_CHECK(commit_record_encode(&again, &run, 0, &error) == QUERY_TOO_LARGE ||
			   commit_record_check(&run, &again, &error) == QUERY_OK);
	}
	stream_run_fini(&run);
	pipeline_fini(&pipeline);
	buf_fini(&record);
	buf_fini(&again);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	char *text;

	if (size == 0)
		return 0;
	FUZZ_CHECK((text = strndup((const char *)data, size)) != NULL);
	check_key(text);
	check_bucket(text);
	check_replay_value(text, data, size);
	check_lock_receipt(text, data, size);
	check_write_value(text, data, size);
	check_group_value(text, data, size);
	check_record(data, size);
	free(text);
	return 0;
}
