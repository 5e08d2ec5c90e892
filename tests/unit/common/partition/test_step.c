/*
 * test_step.c - the bytes of steps and replies. Nodes of other releases read them and backups contain them, so the
 * expected bytes, which are those of release 0.4.0, must never change.
 */
#include <stdlib.h>

#include "common/base/hex.h"
#include "common/partition/step.h"
#include "tests/unit/unit.h"

#define BYTES_MAX 256

static void check_bytes(const struct buf *bytes, const char *expected)
{
	char text[2 * BYTES_MAX + 1];

	CU_ASSERT_FATAL(!bytes->failed && bytes->len <= BYTES_MAX);
	hex_format(text, bytes->data, bytes->len);
	UNIT_STR_EQ(text, expected);
}

/* Returns the decoded step, for free(). It must give the same bytes again. */
static struct step *round_trip(const struct step *step, const char *expected)
{
	struct buf bytes = {0}, again = {0};
	struct query_error error;
	struct step *decoded;

	step_encode(&bytes, step);
	check_bytes(&bytes, expected);
	CU_ASSERT_FATAL(step_decode(&decoded, bytes.data, bytes.len, &error) == QUERY_OK);
	step_encode(&again, decoded);
	check_bytes(&again, expected);
	buf_fini(&bytes);
	buf_fini(&again);
	return decoded;
}

static void check_step(const struct step *step, const char *expected)
{
	free(round_trip(step, expected));
}

UNIT_TEST(the_steps_of_a_transaction_keep_their_bytes)
{
	uint64_t keys[] = {5, 6};
	struct query_param param = {":a", {QUERY_INTEGER, .integer = 7}};
	const struct step_statement statement = {{"SELECT :a", 9, &param, 1}, .index = 1, .wants_result = true};
	const struct step prepare = {STEP_KIND_PREPARE,
				     .cluster_id = {0xc1},
				     .id = {1, 2},
				     .router = 3,
				     .decider = 4,
				     .participants = {{0x18}},
				     .claim = {.keys = keys, .count = 2, .version = 9},
				     .role = AUTH_ADMIN,
				     .may_wait = true,
				     .timeout_ms = 100,
				     .flags = STEP_FLAG_BARRIER | STEP_FLAG_GIVES_WAY | STEP_FLAG_KEEPS_LOCKS,
				     .statements = &statement,
				     .statement_count = 1,
				     .marks = {(const uint8_t *)"mk", 2}};
	const struct step decide = {STEP_KIND_DECIDE,       .has_copied_hash = true, .copied_hash = 0x11,
				    .stamp = 0x12,          .request_id = "id",      .fingerprint = {0xf1},
				    .other_results = "res", .other_results_len = 3};

	check_step(&(struct step){STEP_KIND_OPEN, .flags = STEP_FLAG_LOCKLESS, .query = "{}", .query_len = 2},
		   "477a53746570000100000000000000000000000000000000000000"
		   "0000000000000000000000000000000000000000010000007b7d");
	check_step(&prepare,
		   "477a53746570000102020201c100000000000000000000000000000001020000000000000003041800030400006400"
		   "e001090000050000000000000006000000000000000a53454c454354203a6100010004000000000000000000000000"
		   "000000000000000001033a61008701000000020000000000000000000000000000000000000000010004026d6b");
	check_step(&decide, "477a5374657000010000000200000000000000000000000000000000000000000000000000"
			    "00000000002011120000000003696400f100000000000000000000000000000003726573");
	check_step(&(struct step){STEP_KIND_FINISH, .commits = true, .stamp = 0x12},
		   "477a537465700001000000030000000000000000000000000000"
		   "00000000000000000000000000000000080012000000000000");
	check_step(&(struct step){STEP_KIND_RESOLVE, .is_rejoin = true},
		   "477a537465700001000000040000000000000000000000000000"
		   "00000000000000000000000000000000400000000000000000");
	check_step(&(struct step){STEP_KIND_STATUS, .id = {1, 2}},
		   "477a537465700001000000070000000000000000000000000000"
		   "00000102000000000000000000000000000000000000000000");
}

UNIT_TEST(the_step_execute_keeps_its_bytes)
{
	const struct step execute = {STEP_KIND_EXECUTE, .connection = 0x21, .position = 0x22, .starts_over = true,
				     .flags = STEP_FLAG_LONG | STEP_FLAG_RELEASE | STEP_FLAG_SAME_KEYS};
	struct step *decoded = round_trip(&execute, "477a5374657000010000000c0000000000000000000000000000"
						    "0000000000000000000000000000000040210000220e000000");

	UNIT_EQ(decoded->connection, 0x21);
	UNIT_EQ(decoded->position, 0x22);
	CU_ASSERT(decoded->starts_over);
	CU_ASSERT(decoded->copied_hash == 0 && decoded->keep_ms == 0 && !decoded->is_whole && !decoded->is_rejoin);
	free(decoded);
}

UNIT_TEST(the_steps_of_a_cut_keep_their_bytes)
{
	const struct step cut = {STEP_KIND_CUT, .stamp = 0x12, .keep_ms = 0x31, .is_whole = true};
	struct step *decoded = round_trip(&cut, "477a537465700001000000090000000000000000000000000000"
						"00000000000000000000000000000000400012003100000000");

	UNIT_EQ(decoded->keep_ms, 0x31);
	CU_ASSERT(decoded->is_whole);
	CU_ASSERT(decoded->position == 0 && !decoded->starts_over && !decoded->is_rejoin);
	free(decoded);
	check_step(&(struct step){STEP_KIND_CLOCK, .keep_ms = 0x31},
		   "477a537465700001000000080000000000000000000000000000"
		   "00000000000000000000000000000000000000003100000000");
	check_step(&(struct step){STEP_KIND_READ, .is_whole = true, .query = "{}", .query_len = 2},
		   "477a5374657000010000000a000000000000000000000000000000"
		   "0000000000000000000000000000004000000000000000007b7d");
}

UNIT_TEST(the_steps_with_operations_keep_their_bytes)
{
	check_step(&(struct step){STEP_KIND_RUN, .run_op = RUN_BUNDLE, .bundled_steps = {(const uint8_t *)"steps", 5}},
		   "477a5374657000010000000600000000000000000000000000000000"
		   "00000000000000000000000000000000000000010000057374657073");
	check_step(&(struct step){STEP_KIND_RUN, .run_op = RUN_REPAIR},
		   "477a537465700001000000060000000000000000000000000000"
		   "00000000000000000000000000000000000000000002000000");
	check_step(&(struct step){STEP_KIND_RUN, .run_op = RUN_HEARTBEAT},
		   "477a537465700001000000060000000000000000000000000000"
		   "00000000000000000000000000000000000000000003000000");
	check_step(&(struct step){STEP_KIND_RUN, .run_op = RUN_WAITS},
		   "477a537465700001000000060000000000000000000000000000"
		   "00000000000000000000000000000000000000000004000000");
	check_step(&(struct step){STEP_KIND_DESCRIBE, .describe_op = DESCRIBE_ASKS_OTHERS},
		   "477a5374657000010000000b0000000000000000000000000000"
		   "00000000000000000000000000000000000000000001000000");
	check_step(&(struct step){STEP_KIND_DESCRIBE, .describe_op = DESCRIBE_REPAIR},
		   "477a5374657000010000000b0000000000000000000000000000"
		   "00000000000000000000000000000000000000000002000000");
	check_step(&(struct step){STEP_KIND_DESCRIBE, .describe_op = DESCRIBE_HEARTBEAT,
				  .sender_cluster_id = {(const uint8_t *)"id", 2}},
		   "477a5374657000010000000b000000000000000000000000000000"
		   "0000000000000000000000000000000000000000030000026964");
	check_step(&(struct step){STEP_KIND_DESCRIBE, .describe_op = DESCRIBE_QUERIES,
				  .admin_sql = {(const uint8_t *)"SHOW", 4}},
		   "477a5374657000010000000b00000000000000000000000000000000"
		   "000000000000000000000000000000000000000400000453484f57");
	check_step(&(struct step){STEP_KIND_INTAKE, .intake_op = INTAKE_SWEEP, .is_rejoin = true,
				  .payload = {(const uint8_t *)"at", 2}},
		   "477a53746570000100000005000000000000000000000000000000"
		   "0000000000000000000000000000004000000000050000026174");
	check_step(&(struct step){STEP_KIND_FEED, .feed_op = FEED_STEP_SINKS, .keep_ms = 0x31,
				  .payload = {(const uint8_t *)"at", 2}},
		   "477a5374657000010000000d000000000000000000000000000000"
		   "0000000000000000000000000000000000000031090000026174");
}

/* Decodes the reply into *decoded, for step_reply_fini(). */
static void check_reply(enum step_kind kind, const struct step_reply *reply, struct step_reply *decoded,
			const char *expected)
{
	struct buf bytes = {0};

	step_reply_encode_head(&bytes, reply);
	for (size_t i = 0; i < reply->result_count; i++)
		step_result_encode(&bytes, &reply->results[i]);
	check_bytes(&bytes, expected);
	CU_ASSERT_FATAL(step_reply_decode(decoded, kind, bytes.data, bytes.len));
	buf_fini(&bytes);
}

UNIT_TEST(replies_keep_their_bytes)
{
	const struct step_result result = {.index = 1, .writes = true, .changes = 2, .rows = "r", .rows_len = 1};
	const struct step_reply prepared = {
	    .stamp = 1, .lsn = 2, .generation = 3, .copied_hash = 0x11, .results = &result, .result_count = 1};
	const struct step_reply executed = {.connection = 0x21, .answer = "a", .answer_len = 1};
	const struct step_reply failed = {STEP_STATUS_FAILED, {QUERY_CONFLICT, 1, .message = "no"}, .can_go_on = true};
	struct step_reply decoded;

	check_reply(STEP_KIND_PREPARE, &prepared, &decoded,
		    "477a446f6e65000101000000000000000200000000000000000000110000"
		    "010011303330303030303030303030303030300000010002000200000172");
	UNIT_EQ(decoded.copied_hash, 0x11);
	UNIT_EQ(decoded.connection, 0);
	step_reply_fini(&decoded);
	check_reply(STEP_KIND_EXECUTE, &executed, &decoded,
		    "477a446f6e65000100000000000000000000000000000000000000210000010001000161");
	UNIT_EQ(decoded.connection, 0x21);
	UNIT_EQ(decoded.copied_hash, 0);
	step_reply_fini(&decoded);
	check_reply(STEP_KIND_OPEN, &failed, &decoded,
		    "477a446f6e650001000000000000000000000000000000000101000005000200036e6f0000");
	UNIT_STR_EQ(decoded.error.message, "no");
	step_reply_fini(&decoded);
}

UNIT_TEST(execute_carries_a_lock_receipt_and_its_decoder_accepts_any_byte)
{
	const struct step_replay replay = {REPLAY_FLAG_HAD_LOCKS, 7, {.p = (const uint8_t *)"receipt", .left = 7}};
	struct query_error error;
	struct buf message = {0};
	struct step *step;

	step_encode(&message, &(struct step){STEP_KIND_EXECUTE, .claimant = 1, .replay = replay});
	UNIT_EQ(step_decode(&step, message.data, message.len, &error), QUERY_OK);
	UNIT_EQ(step->replay.flags, replay.flags);
	UNIT_EQ(step->replay.rowid_term, 7);
	UNIT_EQ(step->replay.receipt.left, 7);
	UNIT_EQ(memcmp(step->replay.receipt.p, "receipt", 7), 0);
	free(step);
	for (size_t i = 0; i < message.len; i++) {
		message.data[i] ^= 0x40;
		if (step_decode(&step, message.data, message.len, &error) == QUERY_OK)
			UNIT_EQ(step->replay.receipt.left <= 7, true);
		free(step);
		message.data[i] ^= 0x40;
	}
	buf_fini(&message);
}

UNIT_TEST(only_the_phases_of_an_interactive_commit_and_any_finish_are_urgent)
{
	struct step step = {STEP_KIND_DECIDE, .claim_flags = CLAIM_FLAG_HAS_BEGUN, .participants = partition_set_of(2)};

	UNIT_EQ(step_is_urgent(&step), false);
	partition_set_add(&step.participants, 1);
	UNIT_EQ(step_is_urgent(&step), true);
	step.kind = STEP_KIND_PREPARE;
	UNIT_EQ(step_is_urgent(&step), true);
	step.claim_flags = CLAIM_FLAG_ENABLED;
	UNIT_EQ(step_is_urgent(&step), false);
	step.kind = STEP_KIND_FINISH;
	UNIT_EQ(step_is_urgent(&step), true);
}
