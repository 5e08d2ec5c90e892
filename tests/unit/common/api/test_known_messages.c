/* test_known_messages.c - the texts are spelled out here as releases send them, and SQLite produces its own. */
#include <sqlite3.h>

#include "common/api/known_messages.h"
#include "common/partition/step.h"
#include "tests/unit/unit.h"

/* Returns the error as another node sees it after a response. */
static struct query_error through_response(const struct query_error *error)
{
	struct query_error received;
	struct buf body = {0};

	answer_put_error(&body, error);
	query_error_read(&received, body.data, body.len);
	buf_fini(&body);
	return received;
}

/* The same after the reply to a step. */
static struct query_error through_reply(const struct query_error *error)
{
	struct step_reply reply;
	struct buf bytes = {0};

	step_reply_encode_head(&bytes, &(struct step_reply){STEP_STATUS_FAILED, .error = *error});
	CU_ASSERT_FATAL(step_reply_decode(&reply, STEP_KIND_OPEN, bytes.data, bytes.len));
	step_reply_fini(&reply);
	buf_fini(&bytes);
	return reply.error;
}

static void check_reason(enum query_code code, const char *message, enum query_reason expected)
{
	struct query_error error;

	query_error_set(&error, code, "%s", message);
	UNIT_EQ(through_response(&error).reason, expected);
	UNIT_EQ(through_reply(&error).reason, expected);
}

UNIT_TEST(a_receiver_restores_the_reasons_that_are_not_sent)
{
	check_reason(QUERY_UNAUTHORIZED, "a valid token is needed: Authorization: Bearer <token>",
		     QUERY_REASON_TOKEN_NEEDED);
	check_reason(QUERY_REMOTE_ERROR, "partition 1: a valid token is needed", QUERY_REASON_TOKEN_NEEDED);
}

UNIT_TEST(a_reused_key_is_recognised_without_its_reason)
{
	static const char words[] = "the idempotency key was used for another request, which has committed";

	check_reason(QUERY_BAD_REQUEST, words, QUERY_REASON_KEY_REUSED);
	check_reason(QUERY_BAD_REQUEST, "request_id \"a\" was used for another request, which was executed at lsn 7",
		     QUERY_REASON_KEY_REUSED);
	check_reason(QUERY_CONSTRAINT, words, QUERY_REASON_NONE);
}

UNIT_TEST(only_a_response_carries_the_reason_of_a_reused_key)
{
	const struct query_error error = {QUERY_BAD_REQUEST, -1, .reason = QUERY_REASON_KEY_REUSED, .message = "no"};

	UNIT_EQ(through_response(&error).reason, QUERY_REASON_KEY_REUSED);
	UNIT_EQ(through_reply(&error).reason, QUERY_REASON_NONE); /* Older partitions would reject the number. */
}

UNIT_TEST(a_clients_words_give_no_reason)
{
	check_reason(QUERY_SQL_ERROR, "no such column: a valid token is needed", QUERY_REASON_NONE);
}

UNIT_TEST(a_client_does_not_see_an_unsent_reason)
{
	const struct query_error error = {QUERY_NOT_FOUND, -1, .reason = QUERY_REASON_TOKEN_NEEDED, .message = "no"};
	struct buf body = {0};

	answer_put_error(&body, &error);
	buf_put_u8(&body, '\0');
	UNIT_STR_EQ((const char *)body.data, "{\"status\":\"error\",\"code\":\"NOT_FOUND\",\"message\":\"no\"}\n");
	buf_fini(&body);
}

UNIT_TEST(only_a_lock_has_a_clock)
{
	struct query_error error = {QUERY_CONFLICT, -1, .reason = QUERY_REASON_LOCKED, .message = "locked; clock 42"};

	UNIT_EQ(through_response(&error).lock_clock, 42);
	error = through_reply(&error);
	UNIT_EQ(error.lock_clock, 42);

	query_error_set(&error, QUERY_CONFLICT, "a table named; clock 42");
	UNIT_EQ(error.reason, QUERY_REASON_NONE);
	UNIT_EQ(error.lock_clock, 0);
	UNIT_EQ(through_response(&error).lock_clock, 0);
}

UNIT_TEST(a_reason_that_was_sent_outranks_the_message)
{
	static const char body[] = "{\"reason\":\"locked\",\"code\":\"CONFLICT\","
				   "\"message\":\"another change of the members is under way; clock 7\"}";
	struct query_error error;

	query_error_read(&error, body, strlen(body));
	UNIT_EQ(error.reason, QUERY_REASON_LOCKED);
	UNIT_EQ(error.lock_clock, 7);
}

UNIT_TEST(our_texts_are_recognised_only_in_their_place)
{
	static const struct {
		enum known_message known;
		const char *text, *other;
	} cases[] = {
	    {MESSAGE_ARCHIVE_CONFLICT, "cannot start: the archive holds another history at LSN 5", "the archive holds"},
	    {MESSAGE_ARCHIVE_FENCED, "nothing is archived while this partition is outdated or displaced",
	     "nothing is archived"},
	    {MESSAGE_BACKUP_DAMAGED, "page 7 is damaged", "the node is busy"},
	    {MESSAGE_CUT_UNRECORDED, "cannot record a cut of the group: x", "x: cannot record a cut of the group"},
	    {MESSAGE_FEED_UNSTORED, "partition 1 cannot store the change feed: x", "partition 1: timed out"},
	    {MESSAGE_REBUILD_REFUSED, "FOREIGN KEY constraint failed: x", "FOREIGN KEY constraint failed; x"},
	    {MESSAGE_AWAITS_CLAIMS, "the query must wait for the claims of another transaction", "the query must wait"},
	    {MESSAGE_MOVE_WAITING, "waiting: x", "copying the table waiting: 5 rows"},
	};

	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		CU_ASSERT_TRUE(message_is(cases[i].text, cases[i].known));
		CU_ASSERT_FALSE(message_is(cases[i].other, cases[i].known));
	}
	for (enum known_message known = 0; known < MESSAGE_COUNT; known++)
		CU_ASSERT_FALSE(message_is("", known));
}

/* Returns what follows the known words in the error of the SQL. */
static const char *rest_of(sqlite3 *db, const char *sql, enum known_message known)
{
	const char *rest;

	UNIT_NE(sqlite3_exec(db, sql, NULL, NULL, NULL), SQLITE_OK);
	rest = message_rest(sqlite3_errmsg(db), known);
	return rest != NULL ? rest : "(another message)";
}

UNIT_TEST(the_texts_of_this_sqlite_are_recognised)
{
	static const char schema[] =
	    "PRAGMA foreign_keys = ON; CREATE TABLE p(id INTEGER PRIMARY KEY, v); CREATE INDEX i ON p(v);"
	    "CREATE TABLE child(a REFERENCES p); CREATE TABLE odd(a REFERENCES p(v)); CREATE TABLE orphan(a REFERENCES "
	    "q)";
	sqlite3 *db;

	CU_ASSERT_FATAL(sqlite3_open(":memory:", &db) == SQLITE_OK);
	UNIT_EQ(sqlite3_exec(db, schema, NULL, NULL, NULL), SQLITE_OK);
	UNIT_STR_EQ(rest_of(db, "CREATE INDEX i ON p(v)", MESSAGE_ALREADY_EXISTS), "");
	UNIT_STR_EQ(rest_of(db, "SELECT 1 LIMIT 'x'", MESSAGE_DATATYPE_MISMATCH), "");
	UNIT_STR_EQ(rest_of(db, "INSERT INTO child VALUES (1)", MESSAGE_FOREIGN_KEY_FAILED), "");
	UNIT_CONTAINS(rest_of(db, "INSERT INTO odd VALUES (1)", MESSAGE_FOREIGN_KEY_MISMATCH), "odd");
	UNIT_STR_EQ(rest_of(db, "SELECT c", MESSAGE_NO_SUCH_COLUMN), "c");
	UNIT_STR_EQ(rest_of(db, "SELECT * FROM t", MESSAGE_NO_SUCH_TABLE), "t");
	UNIT_STR_EQ(rest_of(db, "INSERT INTO orphan VALUES (1)", MESSAGE_NO_SUCH_MAIN_TABLE), "q");
	UNIT_STR_EQ(rest_of(db, "SELECT [no such table: t]", MESSAGE_NO_SUCH_TABLE), "(another message)");
	UNIT_STR_EQ(rest_of(db, "SELECT [i already exists ]", MESSAGE_ALREADY_EXISTS), "(another message)");
	sqlite3_close(db);
}

UNIT_TEST(a_sinks_error_has_the_status_and_the_delay)
{
	struct receiver_response r = message_read_sink_error("h responded with status 503 and Retry-After: 60");

	CU_ASSERT(r.status == 503 && r.has_retry_after && r.retry_after_s == 60);
	r = message_read_sink_error("h responded with status 302, and redirects are not followed");
	CU_ASSERT(r.status == 302 && !r.has_retry_after);
	r = message_read_sink_error("Retry-After: 99999999999999999999999");
	CU_ASSERT(r.status == 0 && r.retry_after_s == UINT64_MAX);
}
