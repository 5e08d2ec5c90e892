/* test_crash_list.c - engine/query/crash_list.h: what is noted when a process crashes, and who is refused afterwards.
 */
#include "engine/query/crash_list.h"

#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "node/health/exit_reason.h"
#include "tests/unit/unit.h"

static struct query_statement with_value(struct query_param *param, int64_t value)
{
	*param = (struct query_param){.value = {.type = QUERY_INTEGER, .integer = value}};
	return (struct query_statement){.params = param, .param_count = 1};
}

static enum query_code ask(enum crash_phase phase, const char *sql, const struct query_statement *from)
{
	struct query_error error = {.statement = -1};
	struct crash_mark mark;
	enum query_code code = crash_list_enter(&mark, phase, sql, from, &error);

	if (code == QUERY_OK)
		crash_list_leave(&mark);
	else
		CU_ASSERT_PTR_NOT_NULL(strstr(error.message, "every node refuses it"));
	return code;
}

static void note(enum crash_phase phase, const char *sql, const struct query_statement *from)
{
	struct query_error error;
	struct crash_mark mark;

	CU_ASSERT_EQUAL(crash_list_enter(&mark, phase, sql, from, &error), QUERY_OK);
	CU_ASSERT_STRING_EQUAL(crash_list_note(), sql);
	crash_list_leave(&mark);
}

static void open_list(void)
{
	char dir[UNIT_PATH_MAX];
	struct errmsg em = {0};

	unit_tmpdir(dir);
	CU_ASSERT_EQUAL_FATAL(chdir(dir), 0);
	UNIT_OK(crash_list_open("list", "node1", &em), &em);
}

static void test_one_value_is_refused_alone_and_after_another_all(void)
{
	struct query_param params[3];
	const struct query_statement one = with_value(&params[0], 1), two = with_value(&params[1], 2),
				     three = with_value(&params[2], 3);

	open_list();
	note(CRASH_RUNNING, "SELECT ?", &one);
	CU_ASSERT_EQUAL(ask(CRASH_RUNNING, "SELECT ?", &one), QUERY_FORBIDDEN);
	CU_ASSERT_EQUAL(ask(CRASH_RUNNING, "SELECT ?;\n", &one), QUERY_FORBIDDEN);
	CU_ASSERT_EQUAL(ask(CRASH_RUNNING, "SELECT ?", &three), QUERY_OK);
	CU_ASSERT_EQUAL(ask(CRASH_PREPARING, "SELECT ?", NULL), QUERY_OK);
	note(CRASH_RUNNING, "SELECT ?", &two);
	CU_ASSERT_EQUAL(ask(CRASH_RUNNING, "SELECT ?", &three), QUERY_FORBIDDEN);
	CU_ASSERT_EQUAL(ask(CRASH_RUNNING, "SELECT ?+1", &one), QUERY_OK);
}

static void test_what_crashed_while_it_was_prepared_is_refused_with_any_values(void)
{
	struct query_param param;
	const struct query_statement one = with_value(&param, 1);

	open_list();
	note(CRASH_PREPARING, "SELECT ?", NULL);
	CU_ASSERT_EQUAL(ask(CRASH_PREPARING, "SELECT ?", &one), QUERY_FORBIDDEN);
}

static void test_the_newest_entries_are_kept_and_listed(void)
{
	struct crash_list_entry *entries = calloc(CRASH_LIST_MAX, sizeof(*entries));
	char sql[32];
	unsigned i;

	open_list();
	CU_ASSERT_EQUAL(crash_list_read(entries), 0);
	for (i = 0; i < CRASH_LIST_MAX + 2; i++) {
		snprintf(sql, sizeof(sql), "SELECT %u", i);
		note(CRASH_RUNNING, sql, NULL);
	}
	CU_ASSERT_EQUAL(crash_list_read(entries), CRASH_LIST_MAX);
	CU_ASSERT_STRING_EQUAL(entries[0].sql, sql);
	CU_ASSERT_STRING_EQUAL(entries[0].node, "node1");
	CU_ASSERT_TRUE(entries[0].left_ms > 0 && entries[0].left_ms <= CRASH_LIST_REFUSED_MS);
	CU_ASSERT_EQUAL(ask(CRASH_RUNNING, "SELECT 0", NULL), QUERY_OK);
	CU_ASSERT_EQUAL(ask(CRASH_RUNNING, "SELECT 2", NULL), QUERY_FORBIDDEN);
	free(entries);
}

static unsigned use_up_stack(unsigned depth)
{
	volatile char frame[4096];

	frame[0] = (char)depth;
	return depth == UINT32_MAX ? 0 : use_up_stack(depth + 1) + (unsigned)frame[0];
}

/* A process with a node's signal handlers runs a statement and dies: by the signal `how`, or of its stack for 0.
 * Returns how it ended: by a signal, or with the exit code of a sanitizer. */
static int die(int how)
{
	struct query_error error;
	struct crash_mark mark;
	int status = 0;
	pid_t pid = fork();

	if (pid == 0) {
		last_words_init("node2");
		crash_list_enter(&mark, CRASH_RUNNING, "SELECT 'last words'", NULL, &error);
		if (how == 0)
			exit((int)use_up_stack(0));
		kill(getpid(), how);
		raise(how);
		_exit(0);
	}
	CU_ASSERT_EQUAL(waitpid(pid, &status, 0), pid);
	return status;
}

static void test_signals_that_a_crash_sends_note_the_statement(void)
{
	char dir[UNIT_PATH_MAX];
	struct errmsg em = {0};

	unit_tmpdir(dir);
	CU_ASSERT_EQUAL_FATAL(chdir(dir), 0);
	CU_ASSERT_EQUAL_FATAL(mkdir("run", 0700), 0);
	UNIT_OK(crash_list_open(CRASH_LIST_PATH, "node1", &em), &em);
	CU_ASSERT_NOT_EQUAL(die(SIGSEGV), 0); /* sent from outside: no statement is to blame */
	CU_ASSERT_EQUAL(ask(CRASH_RUNNING, "SELECT 'last words'", NULL), QUERY_OK);
	CU_ASSERT_NOT_EQUAL(die(0), 0);
	CU_ASSERT_EQUAL(ask(CRASH_RUNNING, "SELECT 'last words'", NULL), QUERY_FORBIDDEN);
}

int main(void)
{
	static const struct unit_test tests[] = {
	    {"one value is refused alone, and after another one all",
	     test_one_value_is_refused_alone_and_after_another_all},
	    {"what crashed while it was prepared is refused with any values",
	     test_what_crashed_while_it_was_prepared_is_refused_with_any_values},
	    {"the newest entries are kept and listed", test_the_newest_entries_are_kept_and_listed},
	    {"signals that a crash sends note the statement", test_signals_that_a_crash_sends_note_the_statement},
	    {NULL, NULL},
	};

	return unit_run("crash_list", tests);
}
