/* test_sink_rules.c - a sink's states, back-off and replies. */
#include "node/sinks/sink_rules.h"

#include <string.h>

#include "tests/unit/unit.h"

UNIT_TEST(the_pause_doubles_from_a_tenth_of_a_second_up_to_ten)
{
	static const uint64_t pauses_ms[] = {100, 200, 400, 800, 1600, 3200, 6400, 10000, 10000};
	struct sink_status s = {0};

	for (size_t i = 0; i < sizeof(pauses_ms) / sizeof(pauses_ms[0]); i++) {
		UNIT_EQ(sink_status_set(&s, SINK_RETRYING, "refused", 5000), i == 0);
		UNIT_EQ(s.retry_ms, 5000 + pauses_ms[i]);
	}
	CU_ASSERT_TRUE(sink_status_set(&s, SINK_RETRYING, "status 500", 5000));
	UNIT_EQ(s.retry_ms, 15000);
}

UNIT_TEST(every_other_state_ends_the_back_off)
{
	static const enum sink_state states[] = {SINK_OK, SINK_GONE, SINK_WAITING};
	static const char *const names[] = {"ok", "gone", "waiting"};
	struct sink_status s = {0};

	for (size_t i = 0; i < 3; i++) {
		sink_status_set(&s, SINK_RETRYING, "refused", 1000);
		UNIT_EQ(s.retry_ms, 1100);
		CU_ASSERT_STRING_EQUAL(sink_state_name(s.state), "retrying");
		CU_ASSERT_TRUE(sink_status_set(&s, states[i], "", 1001));
		CU_ASSERT_FALSE(sink_status_set(&s, states[i], "", 1001));
		UNIT_EQ(s.retry_ms, 1001);
		CU_ASSERT_STRING_EQUAL(s.error, "");
		CU_ASSERT_STRING_EQUAL(sink_state_name(s.state), names[i]);
	}
}

UNIT_TEST(only_a_lone_ok_after_the_whole_batch_confirms_it)
{
	static const struct {
		const char *output;
		bool has_read_batch;
		enum sink_reply reply;
		const char *error;
	} cases[] = {
	    {"ok\n", true, SINK_REPLY_OK, ""},
	    {"ok\r\n", true, SINK_REPLY_OK, ""},
	    {"ok", true, SINK_REPLY_INCOMPLETE, ""},
	    {"ok\n", false, SINK_REPLY_BROKEN, "before it had read"},
	    {"ok\nok\n", true, SINK_REPLY_BROKEN, "more than one line"},
	    {"okay\n", true, SINK_REPLY_ERROR, "okay"},
	    {"\n", true, SINK_REPLY_ERROR, "an empty line"},
	    {"busy\n", false, SINK_REPLY_BROKEN, "busy"},
	    {"busy\nok\n", true, SINK_REPLY_BROKEN, "busy"},
	    {"B\xc3\xa4r \x1b[m\xff\xc3\n", true, SINK_REPLY_ERROR, "B\xc3\xa4r ?[m??"},
	};

	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		char error[SINK_LINE_MAX] = "";

		UNIT_EQ(sink_parse_reply(cases[i].output, strlen(cases[i].output), cases[i].has_read_batch, error),
			cases[i].reply);
		CU_ASSERT_PTR_NOT_NULL(strstr(error, cases[i].error));
	}
}

UNIT_TEST(an_endless_line_is_truncated)
{
	char output[SINK_LINE_MAX], error[SINK_LINE_MAX];

	memset(output, 'x', sizeof(output));
	UNIT_EQ(sink_parse_reply(output, sizeof(output) - 1, true, error), SINK_REPLY_INCOMPLETE);
	UNIT_EQ(sink_parse_reply(output, sizeof(output), true, error), SINK_REPLY_BROKEN);
	UNIT_EQ(strlen(error), SINK_LINE_MAX - 1);
}

UNIT_TEST(retry_after_lengthens_the_pause_up_to_an_hour)
{
	struct sink_status s = {0};

	sink_status_set(&s, SINK_RETRYING, "no such table: Retry-After: 60", 1);
	UNIT_EQ(s.retry_ms, 101);
	sink_status_delay(&s, 0, 1);
	UNIT_EQ(s.retry_ms, 101);
	sink_status_delay(&s, 60, 1);
	UNIT_EQ(s.retry_ms, 60001);
	sink_status_delay(&s, UINT64_MAX, 1);
	UNIT_EQ(s.retry_ms, 3600001);
	UNIT_EQ(sink_classify((struct receiver_response){503, 60, true}, true), SINK_BUSY);
}

/* Returns the number of refused batches. */
static unsigned send_full_batches(struct sink_sizing *s, unsigned count, size_t limit)
{
	unsigned refused = 0;

	while (count-- > 0) {
		refused += sink_sizing_bytes(s) > limit;
		if (sink_sizing_bytes(s) > limit)
			sink_sizing_on_failure(s, SINK_REFUSED, true, sink_sizing_bytes(s));
		else
			sink_sizing_on_full_batch(s);
	}
	return refused;
}

UNIT_TEST(the_batch_size_stays_near_a_limit_and_recovers)
{
	struct sink_sizing s = {0};

	UNIT_LE(send_full_batches(&s, 1000, 100000), 40);
	UNIT_LE(50000, sink_sizing_bytes(&s));
	send_full_batches(&s, 100, 0);
	send_full_batches(&s, 60, SIZE_MAX);
	UNIT_EQ(sink_sizing_bytes(&s), SINK_BATCH_BYTES_MAX);
}

UNIT_TEST(a_snapshot_starts_over_for_the_first_doubts_and_for_a_lasting_refusal)
{
	struct sink_snapshot_failures f = {0};

	for (unsigned i = 0; i < 100; i++) {
		CU_ASSERT_FALSE(sink_snapshot_starts_over(&f, SINK_BUSY));
		UNIT_EQ(sink_snapshot_starts_over(&f, SINK_IN_DOUBT), i < 2);
		f.in_a_row = 0;
	}
	for (unsigned i = 1; i <= 8; i++)
		UNIT_EQ(sink_snapshot_starts_over(&f, SINK_REFUSED), i == 8);
}
