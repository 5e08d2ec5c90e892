/*
 * unit.h - what all unit test programs share: the runner, assertions that print values, and temporary directories.
 *
 * A program tests one module, and CUnit runs its tests. It needs no main():
 *
 * UNIT_TEST(an_empty_buffer_has_no_bytes) { struct buf b = {0};
 *
 * UNIT_EQ(b.len, 0); }
 *
 * Usage: test_NAME [--list] [PATTERN...]. A pattern selects the tests whose names contain it. It may have * and ?;
 * case, spaces, punctuation and a leading "test_" are ignored. Exit codes: 0 all passed, 1 a test failed or the program
 * closed a descriptor that was not open, 2 an unknown option or a pattern that matches no test.
 */
#ifndef GRIZZLY_TESTS_UNIT_UNIT_H
#define GRIZZLY_TESTS_UNIT_UNIT_H

#include <CUnit/CUnit.h>
#include <poll.h>
#include <stdbool.h>
#include <stdint.h>

#include "common/base/clock.h"
#include "common/base/err.h"

#define UNIT_PATH_MAX 512

/* The number of rounds of a long random test. A sanitizer makes each round much slower, so it runs a fifth of them. */
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
#define UNIT_MANY(rounds) ((rounds) / 5)
#else
#define UNIT_MANY(rounds) (rounds)
#endif

struct unit_test {
	const char *name;
	void (*run)(void);
};

struct unit_suite {
	const char *name;
	const struct unit_test *tests; /* ends with a NULL name; may be NULL */
	int (*set_up)(void);           /* runs before the tests and returns 0; may be NULL */
};

/* Defines a test and registers it. */
#define UNIT_TEST(name)                                                                                                \
	static void name(void);                                                                                        \
	__attribute__((constructor)) static void register_##name(void)                                                 \
	{                                                                                                              \
		unit_register(#name, name);                                                                            \
	}                                                                                                              \
	static void name(void)
void unit_register(const char *name, void (*run)(void));

/* For a program with its own main(): runs the table, which may be NULL, then every UNIT_TEST. Returns the exit code. */
int unit_run(const char *suite, const struct unit_test *tests);
/* The same for several suites, up to the one with a NULL name. Every UNIT_TEST belongs to the first. */
int unit_run_suites(const struct unit_suite *suites);
/* The number in an environment variable, such as UNIT_SEED, or the fallback if the variable is not set. */
uint64_t unit_env_number(const char *variable, uint64_t fallback);

/* A fresh directory below $TMPDIR or /tmp; removed with everything in it when the program exits. */
void unit_tmpdir(char out[UNIT_PATH_MAX]);
void unit_rmtree(const char *path);
/* The path of a file called name in a fresh directory. */
void unit_path(char out[UNIT_PATH_MAX + 32], const char *name);
void unit_write_file(const char *path, const void *bytes, size_t len);

/* Asserts DB_OK and prints the message when it is something else. */
void unit_ok(enum db_err err, const struct errmsg *em, const char *file, int line);
#define UNIT_OK(call, em) unit_ok((call), (em), __FILE__, __LINE__)

/* Each assertion evaluates its arguments once, and prints both values if it fails. The test then continues.
 * These compare numbers or pointers as the C operator does. */
#define UNIT_EQ(a, b) UNIT_COMPARE(a, ==, b, #a " == " #b, false)
#define UNIT_NE(a, b) UNIT_COMPARE(a, !=, b, #a " != " #b, false)
#define UNIT_LT(a, b) UNIT_COMPARE(a, <, b, #a " < " #b, false)
#define UNIT_LE(a, b) UNIT_COMPARE(a, <=, b, #a " <= " #b, false)
/* These compare strings. A NULL string fails. */
#define UNIT_STR_EQ(a, b)         unit_check_strings(UNIT_EQUAL, a, b, #a " equals " #b, __FILE__, __LINE__)
#define UNIT_CONTAINS(text, part)                                                                                      \
	unit_check_strings(UNIT_PART, text, part, #text " contains " #part, __FILE__, __LINE__)

/* CUnit's own comparisons print their values too. */
#undef CU_ASSERT_EQUAL
#undef CU_ASSERT_EQUAL_FATAL
#undef CU_ASSERT_NOT_EQUAL
#undef CU_ASSERT_PTR_EQUAL
#undef CU_ASSERT_STRING_EQUAL
#undef CU_ASSERT_STRING_NOT_EQUAL
#define CU_ASSERT_EQUAL(a, b)       UNIT_COMPARE(a, ==, b, #a " == " #b, false)
#define CU_ASSERT_EQUAL_FATAL(a, b) UNIT_COMPARE(a, ==, b, #a " == " #b, true)
#define CU_ASSERT_NOT_EQUAL(a, b)   UNIT_COMPARE(a, !=, b, #a " != " #b, false)
#define CU_ASSERT_PTR_EQUAL(a, b)   UNIT_COMPARE((const void *)(a), ==, (const void *)(b), #a " == " #b, false)
#define CU_ASSERT_STRING_EQUAL(a, b)                                                                                   \
	unit_check_strings(UNIT_EQUAL, (const char *)(a), (const char *)(b), #a " equals " #b, __FILE__, __LINE__)
#define CU_ASSERT_STRING_NOT_EQUAL(a, b)                                                                               \
	unit_check_strings(UNIT_UNEQUAL, (const char *)(a), (const char *)(b), #a " differs from " #b, __FILE__,       \
			   __LINE__)

/* Waits for another thread to do what no event tells of, WAIT_MS (the program's own) at the most. */
#define AWAIT(condition)                                                                                               \
	do {                                                                                                           \
		uint64_t await_until_ms = clock_mono_ms() + WAIT_MS;                                                   \
                                                                                                                       \
		while (!(condition) && clock_mono_ms() < await_until_ms)                                               \
			poll(NULL, 0, 1);                                                                              \
		CU_ASSERT(condition);                                                                                  \
	} while (0)

/* The rest implements the assertions. Each is one call without a branch, because thousands of them are compiled.
 * The type of `1 ? a : b` is the type in which C compares a and b. */
/* clang-format off */
#define UNIT_COMPARE(a, op, b, text, fatal)                                                                            \
	do {                                                                                                           \
		__typeof__(1 ? (a) : (b)) unit_a = (a), unit_b = (b);                                                  \
		_Generic(unit_a,                                                                                       \
			 int: unit_check_signed, long: unit_check_signed, long long: unit_check_signed,                \
			 unsigned: unit_check_unsigned, unsigned long: unit_check_unsigned,                            \
			 unsigned long long: unit_check_unsigned, float: unit_check_reals, double: unit_check_reals,   \
			 default: unit_check_pointers)(unit_a op unit_b, unit_a, unit_b, text, __FILE__, __LINE__, fatal); \
	} while (0)
/* clang-format on */
void unit_check_signed(bool ok, intmax_t a, intmax_t b, const char *text, const char *file, int line, bool fatal);
void unit_check_unsigned(bool ok, uintmax_t a, uintmax_t b, const char *text, const char *file, int line, bool fatal);
void unit_check_reals(bool ok, double a, double b, const char *text, const char *file, int line, bool fatal);
void unit_check_pointers(bool ok, const void *a, const void *b, const char *text, const char *file, int line,
			 bool fatal);
enum unit_relation { UNIT_EQUAL, UNIT_UNEQUAL, UNIT_PART };
void unit_check_strings(enum unit_relation relation, const char *a, const char *b, const char *text, const char *file,
			int line);

#endif
