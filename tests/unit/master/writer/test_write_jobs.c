/* test_write_jobs.c - the states of write jobs: their order in the lists, and how each state ends. */
#include "master/writer/write_jobs.h"

#include <string.h>

#include "common/partition/lock_wait.h"
#include "tests/unit/unit.h"

#define DEADLINE_MS 1000

static const struct query_request plain, with_id = {.request_id = "id"};
static struct jobs jobs;
static struct write_job job[3];
static unsigned done_count;

static void on_done(struct write_job *ended)
{
	UNIT_EQ(ended->state, JOB_IDLE);
	done_count++;
}

/* Three jobs in the open batch. The second has a request_id, and the third has failed. */
static void execute_three(void)
{
	memset(&jobs, 0, sizeof(jobs));
	done_count = 0;
	for (int i = 0; i < 3; i++) {
		job[i] = (struct write_job){
		    .request = i == 1 ? &with_id : &plain, .deadline_ms = DEADLINE_MS, .done = on_done};
		job_move(&jobs, &job[i], JOB_QUEUED);
		job_move(&jobs, jobs_take(&jobs, JOB_QUEUED, JOB_EXECUTING), JOB_EXECUTED);
	}
	query_error_set(&job[2].error, QUERY_CONSTRAINT, "duplicate");
}

static unsigned deliver(void)
{
	jobs_deliver(jobs_take_ended(&jobs));
	return done_count;
}

UNIT_TEST(only_an_executed_job_is_sealed_and_a_sealed_job_never_runs_again)
{
	for (enum job_state state = JOB_IDLE; state < JOB_STATE_COUNT; state++) {
		UNIT_EQ(job_may_move(state, JOB_SEALED), state == JOB_EXECUTED);
		UNIT_EQ(job_may_move(JOB_SEALED, state), state == JOB_ENDED);
		UNIT_EQ(job_may_move(state, JOB_ENDED), state != JOB_IDLE && state != JOB_ENDED);
	}
}

UNIT_TEST(jobs_of_a_lost_batch_run_first_in_their_order_without_their_results)
{
	struct write_job later = {.request = &plain};

	execute_three();
	job_move(&jobs, &later, JOB_QUEUED);
	jobs_requeue(&jobs);
	UNIT_EQ(job[2].error.code, QUERY_OK);
	for (int i = 0; i < 3; i++)
		CU_ASSERT_PTR_EQUAL(jobs_take(&jobs, JOB_QUEUED, JOB_ENDED), &job[i]);
	CU_ASSERT_PTR_EQUAL(jobs_take(&jobs, JOB_QUEUED, JOB_ENDED), &later);
	UNIT_EQ(jobs.in[JOB_QUEUED].count, 0);
}

UNIT_TEST(the_nodes_own_jobs_are_counted_while_they_are_queued)
{
	execute_three();
	job[0].trusted_sql = "";
	jobs_requeue(&jobs);
	UNIT_EQ(jobs.own_count, 1);
	jobs_expire(&jobs, DEADLINE_MS, DEADLINE_MS, false);
	UNIT_EQ(jobs.own_count, 0);
}

UNIT_TEST(a_commit_ends_the_jobs_of_its_records)
{
	execute_three();
	job[1].repeated_lsn = 3;
	jobs_seal(&jobs, 7, DEADLINE_MS);
	jobs_commit(&jobs, 6);
	UNIT_EQ(deliver(), 0);
	CU_ASSERT(jobs_have_id(&jobs, "id"));
	jobs_commit(&jobs, 8);
	UNIT_EQ(deliver(), 3);
	CU_ASSERT_FALSE(jobs_have_id(&jobs, "id"));
	UNIT_EQ(job[0].outcome, WRITE_DONE);
	UNIT_EQ(job[0].lsn, 7);
	UNIT_EQ(job[1].lsn, 3);
	UNIT_EQ(job[2].outcome, WRITE_ERROR);
	UNIT_EQ(job[2].error.code, QUERY_CONSTRAINT);
}

UNIT_TEST(only_a_job_in_the_log_times_out_with_an_unknown_outcome)
{
	execute_three();
	jobs_expire(&jobs, DEADLINE_MS, 1, true);
	UNIT_EQ(deliver(), 0); /* the open batch belongs to the writer thread */
	job_move(&jobs, &job[0], JOB_QUEUED);
	jobs_seal(&jobs, 7, UINT64_MAX);
	jobs_expire(&jobs, DEADLINE_MS - 1, 1, false);
	UNIT_EQ(deliver(), 0);
	jobs_expire(&jobs, DEADLINE_MS, 1, false);
	UNIT_EQ(deliver(), 3);
	UNIT_EQ(jobs.unknown_lsn, 7);
	for (int i = 0; i < 3; i++) {
		UNIT_EQ(job[i].error.code, i == 1 ? QUERY_NO_QUORUM : QUERY_TIMEOUT);
		UNIT_EQ(job[i].error.outcome_unknown, i == 1);
	}
}

UNIT_TEST(the_next_master_gets_only_jobs_that_are_safe_to_repeat)
{
	execute_three();
	jobs_seal(&jobs, 7, DEADLINE_MS);
	jobs_abort(&jobs);
	UNIT_EQ(deliver(), 3);
	for (int i = 0; i < 3; i++) {
		UNIT_EQ(job[i].outcome, i == 0 ? WRITE_ERROR : WRITE_MOVED);
		UNIT_EQ(job[i].error.outcome_unknown, i != 2);
	}
	UNIT_EQ(job[2].error.code, QUERY_OK);
}

/* ---- partitions */

/* Three jobs that wait for keys. The last has come through another node, and has waited longest. */
static void await_keys(void)
{
	execute_three();
	for (int i = 0; i < 3; i++) {
		job[i].submitted_us = 100000 + (uint64_t)i;
		job[i].waited_ms = i == 2 ? 40 : 0;
		job[i].waits_briefly = i == 2;
		job[i].blocker = i == 1 ? 8 : 7;
		job[i].decider = 3;
		job_move(&jobs, &job[i], JOB_QUEUED);
		job_move(&jobs, &job[i], JOB_EXECUTING);
		job_move(&jobs, &job[i], JOB_AWAITS_KEYS);
	}
}

UNIT_TEST(the_end_of_a_transaction_wakes_its_waiters_from_the_oldest)
{
	await_keys();
	jobs_wake(&jobs, &(uint64_t){7});
	CU_ASSERT_PTR_EQUAL(jobs_take(&jobs, JOB_QUEUED, JOB_ENDED), &job[2]);
	CU_ASSERT_PTR_EQUAL(jobs_take(&jobs, JOB_QUEUED, JOB_ENDED), &job[0]);
	UNIT_EQ(job[1].state, JOB_AWAITS_KEYS);
}

UNIT_TEST(another_nodes_request_waits_briefly_and_is_sent_again_with_its_place)
{
	char header[LOCK_WAIT_HEADER_SIZE];
	struct lock_wait sender = {0}, receiver = {0};

	await_keys();
	jobs_expire(&jobs, 119, DEADLINE_MS, false);
	UNIT_EQ(deliver(), 0);
	jobs_expire(&jobs, 120, DEADLINE_MS, false);
	UNIT_EQ(deliver(), 1);
	CU_ASSERT(lock_wait_note(&sender, &job[2].error, 520));
	lock_wait_refuse(&(struct lock_wait){.clock = 9}, &job[2].error);
	CU_ASSERT(lock_wait_note(&sender, &job[2].error, 540));
	lock_wait_put_header(&sender, 540, header);
	lock_wait_read_header(&receiver, strchr(header, ' '), 7040);
	UNIT_EQ(receiver.since_ms, 7000);
	UNIT_EQ(receiver.clock, 9);
	job[2].error.outcome_unknown = true;
	CU_ASSERT_FALSE(lock_wait_note(&sender, &job[2].error, 550));

	jobs_expire(&jobs, DEADLINE_MS, DEADLINE_MS, false);
	UNIT_EQ(deliver(), 3);
	CU_ASSERT_FALSE(lock_wait_note(&sender, &job[0].error, 560));
	UNIT_CONTAINS(job[0].error.message, "partition 3");
}

UNIT_TEST(a_refused_decide_is_final_but_one_that_waits_is_not)
{
	struct step step = {.kind = STEP_KIND_DECIDE, .id = {50, 1}, .stamp = 3};
	struct step_facts facts = {.txn = {.clock = 8, .horizon_us = 49}, .is_locked = true};

	UNIT_EQ(step_judge(&step, &facts).stores, STORED_ABORTED);
	step.may_wait = true;
	CU_ASSERT(step_judge(&step, &facts).waits);
	UNIT_EQ(step_judge(&step, &facts).stores, STORED_NOTHING);

	facts.is_locked = false;
	facts.is_wanted = true; /* holds back only the steps that take locks */
	UNIT_EQ(step_judge(&step, &facts).stores, STORED_COMMITTED);
	UNIT_EQ(step_judge(&step, &facts).stamp, 9);
	step.kind = STEP_KIND_PREPARE;
	CU_ASSERT(step_judge(&step, &facts).waits);
	facts.txn.horizon_us = 50;
	UNIT_EQ(step_judge(&step, &facts).status, STEP_STATUS_FORGOTTEN);
}

UNIT_TEST(a_failed_open_keeps_its_keys_locked_unless_it_is_lockless)
{
	struct step step = {.kind = STEP_KIND_OPEN, .id = {50, 1}};
	struct step_facts facts = {0};

	UNIT_EQ(step_refuse(&step, &facts, STEP_STATUS_FAILED).stores, STORED_OPEN);

	step.flags = STEP_FLAG_LOCKLESS;
	facts.is_locked = true;
	CU_ASSERT(step_judge(&step, &facts).runs);
	UNIT_EQ(step_refuse(&step, &facts, STEP_STATUS_FAILED).stores, STORED_NOTHING);
}

/* The hash of 99 INSERTs that alternate between two texts, and one more statement. */
static uint64_t hash_bulk(const char *last, bool by_form)
{
	struct query_statement statements[100];
	const struct query_request request = {.statements = statements, .statement_count = 100};

	for (size_t i = 0; i < 99; i++) {
		const char *sql = i % 2 == 0 ? "INSERT INTO a VALUES (?)" : "INSERT INTO b VALUES (?)";

		statements[i] = (struct query_statement){.sql = sql, .sql_len = strlen(sql)};
	}
	statements[99] = (struct query_statement){.sql = last, .sql_len = strlen(last)};
	return job_hash_sql(&(struct write_job){.request = &request}, by_form);
}

UNIT_TEST(a_statement_after_many_repeated_texts_is_still_normalized)
{
	UNIT_EQ(hash_bulk("UPDATE a SET n = 1", true), hash_bulk("UPDATE a SET n = 22", true));
	CU_ASSERT(hash_bulk("UPDATE a SET n = 1", true) != hash_bulk("UPDATE b SET n = 1", true));
	CU_ASSERT(hash_bulk("UPDATE a SET n = 1", false) != hash_bulk("UPDATE a SET n = 22", false));
}
