/* unit.c - see unit.h. */
#include "tests/unit/unit.h"

#include <CUnit/Basic.h>
#include <assert.h>
#include <ctype.h>
#include <errno.h>
#include <fnmatch.h>
#include <ftw.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/single_threaded.h>
#include <sys/syscall.h>
#include <unistd.h>

#define UNIT_TMPDIRS_MAX  256
#define UNIT_TESTS_MAX    1024
#define UNIT_PATTERNS_MAX 64
#define UNIT_NAME_MAX     256

static char unit_tmpdirs[UNIT_TMPDIRS_MAX][UNIT_PATH_MAX];
static int unit_tmpdir_count;
static struct unit_test registered[UNIT_TESTS_MAX + 1]; /* by UNIT_TEST; ends with a NULL name */
static size_t registered_count;
static char **arguments; /* after the program's name; ends with NULL */

static int remove_entry(const char *path, const struct stat *st, int type, struct FTW *ftw)
{
	(void)st;
	(void)type;
	(void)ftw;
	return remove(path);
}

void unit_rmtree(const char *path)
{
	nftw(path, remove_entry, 16, FTW_DEPTH | FTW_PHYS);
}

static void remove_tmpdirs(void)
{
	while (unit_tmpdir_count > 0)
		unit_rmtree(unit_tmpdirs[--unit_tmpdir_count]);
}

void unit_tmpdir(char out[UNIT_PATH_MAX])
{
	const char *base = getenv("TMPDIR");

	snprintf(out, UNIT_PATH_MAX, "%s/grizzly-unit-XXXXXX", base == NULL ? "/tmp" : base);
	if (unit_tmpdir_count == UNIT_TMPDIRS_MAX || mkdtemp(out) == NULL) {
		perror(out);
		exit(1);
	}
	memcpy(unit_tmpdirs[unit_tmpdir_count++], out, UNIT_PATH_MAX);
}

void unit_path(char out[UNIT_PATH_MAX + 32], const char *name)
{
	char dir[UNIT_PATH_MAX];

	unit_tmpdir(dir);
	snprintf(out, UNIT_PATH_MAX + 32, "%s/%s", dir, name);
}

void unit_write_file(const char *path, const void *bytes, size_t len)
{
	FILE *f = fopen(path, "w");

	CU_ASSERT_PTR_NOT_NULL_FATAL(f);
	CU_ASSERT_EQUAL(fwrite(bytes, 1, len, f), len);
	fclose(f);
}

#if !defined(__SANITIZE_ADDRESS__) && !defined(__SANITIZE_THREAD__)
static atomic_uint stray_closes;

/* In place of the C library's, in the whole program: closing what is not open hits nothing today, and somebody else's
 * descriptor the day another thread is quicker. */
int close(int fd)
{
	int result = (int)syscall(SYS_close, fd);

	if (result == -1 && errno == EBADF) {
		atomic_fetch_add(&stray_closes, 1);
		fprintf(stderr, "close(%d): it is not open\n", fd);
		errno = EBADF;
	}
	return result;
}

static unsigned count_stray_closes(void)
{
	return atomic_load(&stray_closes);
}
#else
static unsigned count_stray_closes(void)
{
	return 0; /* close() is the sanitizer's */
}
#endif

#ifdef __SANITIZE_ADDRESS__
/* What the leak checker leaves out, in every program, for any of them may close a link: a dialer whose connection ends
 * in its handshake while its socket is closed. NNG 1.5 leaves the two with references to each other. What is not closed
 * at all is found by test_link.c (nothing_is_left_open()). */
const char *__lsan_default_suppressions(void);

const char *__lsan_default_suppressions(void)
{
	return "leak:nng_dialer_create\n";
}
#endif

uint64_t unit_env_number(const char *variable, uint64_t fallback)
{
	const char *text = getenv(variable);
	char *end;
	uint64_t number;

	if (text == NULL)
		return fallback;
	number = strtoull(text, &end, 10);
	if (end == text || *end != '\0') {
		fprintf(stderr, "%s is not a number: \"%s\"\n", variable, text);
		exit(2);
	}
	return number;
}

void unit_register(const char *name, void (*run)(void))
{
	assert(registered_count < UNIT_TESTS_MAX);
	registered[registered_count++] = (struct unit_test){name, run};
}

/* glibc passes the program's arguments to constructors, so a main() does not have to pass them on. */
__attribute__((constructor)) static void save_arguments(int argc, char **argv)
{
	arguments = argv + (argc > 0);
}

/* Writes "*TEXT*" without what a comparison ignores: a leading "test_", case, spaces and punctuation. */
static void normalize(char out[UNIT_NAME_MAX], const char *text)
{
	size_t len = 0;

	if (strncmp(text, "test_", strlen("test_")) == 0)
		text += strlen("test_");
	out[len++] = '*';
	for (; *text != '\0' && len < UNIT_NAME_MAX - 2; text++)
		if (*text == '*' || *text == '?' || !(ispunct((unsigned char)*text) || *text == ' '))
			out[len++] = *text;
	strcpy(out + len, "*");
}

static bool matches(const char *pattern, const char *name)
{
	char normal_pattern[UNIT_NAME_MAX], normal_name[UNIT_NAME_MAX];

	normalize(normal_pattern, pattern);
	normalize(normal_name, name);
	return fnmatch(normal_pattern, normal_name, FNM_CASEFOLD) == 0;
}

/* What the command line selects. */
struct selection {
	bool list; /* print the names and run nothing */
	const char *patterns[UNIT_PATTERNS_MAX];
	bool matched[UNIT_PATTERNS_MAX];
	size_t count;
};

static bool parse_arguments(struct selection *s)
{
	for (char **argument = arguments; *argument != NULL; argument++) {
		if (strcmp(*argument, "--list") == 0)
			s->list = true;
		else if (**argument == '-' || s->count == UNIT_PATTERNS_MAX)
			return false;
		else
			s->patterns[s->count++] = *argument;
	}
	return true;
}

/* Gives the selected tests of a table to CUnit, or lists them. *added is CUnit's suite, or NULL while it has no
 * test. */
static void add_tests(struct selection *s, const struct unit_suite *suite, CU_pSuite *added, const struct unit_test *t)
{
	for (; t != NULL && t->name != NULL; t++) {
		bool selected = s->count == 0;

		for (size_t i = 0; i < s->count; i++)
			if (matches(s->patterns[i], t->name))
				selected = s->matched[i] = true;
		if (!selected)
			continue;
		if (s->list)
			puts(t->name);
		if (*added == NULL)
			*added = CU_add_suite(suite->name, suite->set_up, NULL);
		if (CU_add_test(*added, t->name, t->run) == NULL) {
			fprintf(stderr, "cannot add the test \"%s\": %s\n", t->name, CU_get_error_msg());
			exit(1);
		}
	}
}

static bool every_pattern_matched(const struct selection *s)
{
	for (size_t i = 0; i < s->count; i++) {
		if (!s->matched[i]) {
			fprintf(stderr, "no test matches \"%s\"; --list prints all names\n", s->patterns[i]);
			return false;
		}
	}
	return true;
}

/* scripts/run-tests.sh skips such a program under ThreadSanitizer. A child process may have had threads. */
static void report_single_thread(void)
{
	struct rusage children;

	if (__libc_single_threaded && getrusage(RUSAGE_CHILDREN, &children) == 0 && children.ru_maxrss == 0)
		puts("single-threaded");
}

int unit_run_suites(const struct unit_suite *suites)
{
	struct selection selection = {0};
	int code = 0;

	if (!parse_arguments(&selection)) {
		fprintf(stderr, "Usage: %s [--list] [PATTERN...]\n", program_invocation_short_name);
		return 2;
	}
	if (CU_initialize_registry() != CUE_SUCCESS)
		return 1;
	for (const struct unit_suite *suite = suites; suite->name != NULL; suite++) {
		CU_pSuite added = NULL;

		add_tests(&selection, suite, &added, suite->tests);
		add_tests(&selection, suite, &added, suite == suites ? registered : NULL);
	}
	if (!every_pattern_matched(&selection)) {
		code = 2;
	} else if (!selection.list) {
		CU_basic_set_mode(CU_BRM_VERBOSE);
		CU_basic_run_tests();
		report_single_thread();
		code =
		    CU_get_number_of_tests_run() == 0 || CU_get_number_of_failure_records() + count_stray_closes() > 0;
	}
	CU_cleanup_registry();
	remove_tmpdirs();
	return code;
}

int unit_run(const char *suite, const struct unit_test *tests)
{
	const struct unit_suite suites[] = {{suite, tests, NULL}, {0}};

	return unit_run_suites(suites);
}
