/* test_answer.c - the values and fixed parts of answers: exact, always valid JSON, whatever bytes come in. */
#include "common/api/answer.h"

#include <ctype.h>
#include <math.h>
#include <openssl/bn.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/json/json.h"
#include "common/json/base64.h"
#include "common/json/number.h"
#include "tests/unit/unit.h"

#define RANDOM_REALS 300000

/* A fixed sequence (Marsaglia's xorshift64*), so that a failure repeats. */
static uint64_t next_random(uint64_t *state)
{
	*state ^= *state >> 12;
	*state ^= *state << 25;
	*state ^= *state >> 27;
	return *state * 2685821657736338717u;
}

static const char *text_of(struct buf *b)
{
	buf_put_u8(b, 0);
	return (const char *)b->data;
}

static void assert_real(double v, const char *expected)
{
	struct buf b = {0};

	json_put_real(&b, v);
	CU_ASSERT_STRING_EQUAL(text_of(&b), expected);
	if (strcmp((char *)b.data, expected) != 0)
		fprintf(stderr, "%.17g: %s, expected %s\n", v, (char *)b.data, expected);
	buf_fini(&b);
}

static void test_integers_are_exact_to_both_ends(void)
{
	const int64_t values[] = {0,         1, -1, 9, 10, 99, 100, -100, 12345, INT64_MAX, INT64_MIN, INT64_MIN + 1,
				  1000000000};
	char expected[32];
	size_t i;

	for (i = 0; i < sizeof(values) / sizeof(values[0]); i++) {
		struct buf b = {0};

		snprintf(expected, sizeof(expected), "%lld", (long long)values[i]);
		json_put_int(&b, values[i]);
		CU_ASSERT_STRING_EQUAL(text_of(&b), expected);
		buf_fini(&b);
	}
}

static void test_reals_always_look_like_reals(void)
{
	assert_real(0.0, "0.0");
	assert_real(-0.0, "-0.0");
	assert_real(1.0, "1.0");
	assert_real(-1.5, "-1.5");
	assert_real(0.1, "0.1");
	assert_real(3.14, "3.14");
	assert_real(0.30000000000000004, "0.30000000000000004");
	assert_real(1e16, "10000000000000000.0");
	assert_real(1e17, "1e+17");
	assert_real(1e300, "1e+300");
	assert_real(1.5e-7, "1.5e-7");
	assert_real(0.0001, "0.0001");
	assert_real(0.00001, "1e-5");
	assert_real(123456789.125, "123456789.125");
	assert_real(9007199254740993.0, "9007199254740992.0");
	assert_real(5e-324, "5e-324");
	assert_real(2.2250738585072014e-308, "2.2250738585072014e-308");
	assert_real(1.7976931348623157e308, "1.7976931348623157e+308");
	assert_real(9.5e-3, "0.0095");
	assert_real(2e-44, "2e-44");
}

static void test_infinite_reals_are_wrapped_and_nan_is_null(void)
{
	assert_real(INFINITY, "{\"$real\":\"inf\"}");
	assert_real(-INFINITY, "{\"$real\":\"-inf\"}");
	assert_real(NAN, "null");
}

/* Number of significant digits of a decimal text. */
static int significant_digits(const char *text)
{
	int digits = 0, zeros = 0;

	for (; *text != '\0' && *text != 'e'; text++) {
		if (*text < '0' || *text > '9' || (digits == 0 && *text == '0'))
			continue;
		zeros = *text == '0' ? zeros + 1 : 0;
		digits++;
	}
	return digits - zeros;
}

/* The fewest digits that printf needs, which rounds correctly. */
static int fewest_digits(double v)
{
	char text[64];
	int precision;

	for (precision = 1; precision < 17; precision++) {
		snprintf(text, sizeof(text), "%.*e", precision - 1, v);
		if (strtod(text, NULL) == v)
			break;
	}
	snprintf(text, sizeof(text), "%.*e", precision - 1, v);
	return significant_digits(text);
}

static bool reads_back(double v)
{
	char text[NUMBER_TEXT_MAX + 1];
	size_t len = number_put_real(text, v);
	double back;

	text[len] = '\0';
	back = strtod(text, NULL);
	if (memcmp(&back, &v, sizeof(v)) == 0 && strpbrk(text, ".e") != NULL)
		return true;
	fprintf(stderr, "%.17g written as %s\n", v, text);
	return false;
}

static void test_reals_of_any_bits_read_back(void)
{
	uint64_t state = 42;
	int i;

	for (i = 0; i < RANDOM_REALS; i++) {
		uint64_t bits = next_random(&state);
		double v;

		if (i % 3 == 0) /* a small exponent, the everyday case */
			bits = (bits & ~((uint64_t)0x7FF << 52)) | (1000 + bits % 60) << 52;
		memcpy(&v, &bits, sizeof(v));
		if (isfinite(v) && !reads_back(v)) {
			CU_FAIL("a real does not read back");
			return;
		}
	}
	CU_PASS("all read back");
}

static void test_reals_have_the_fewest_digits(void)
{
	char text[NUMBER_TEXT_MAX + 1];
	uint64_t state = 7;
	int i;

	for (i = 0; i < RANDOM_REALS / 20; i++) {
		double v = (double)(next_random(&state) % 100000000) / pow(10, i % 12);

		if (i % 4 == 0) {
			uint64_t bits = next_random(&state) & ~((uint64_t)1 << 63);

			memcpy(&v, &bits, sizeof(v));
		}
		if (!isfinite(v) || v == 0)
			continue;
		text[number_put_real(text, v)] = '\0';
		if (significant_digits(text) != fewest_digits(v)) {
			fprintf(stderr, "%.17g written as %s\n", v, text);
			CU_FAIL("a real has too many digits");
			return;
		}
	}
	CU_PASS("all shortest");
}

static void test_every_power_of_two_and_ten_reads_back(void)
{
	char text[32];
	int e;

	for (e = -1074; e <= 1023; e++) {
		CU_ASSERT(reads_back(ldexp(1, e)));
		CU_ASSERT(reads_back(nextafter(ldexp(1, e), 0)));
		CU_ASSERT(reads_back(nextafter(ldexp(1, e), INFINITY)));
	}
	for (e = -323; e <= 308; e++) {
		snprintf(text, sizeof(text), "1e%d", e);
		CU_ASSERT(reads_back(strtod(text, NULL)));
	}
}

/* Compares with the first 128 bits of 10^k * 2^2000, rounded up. */
static void test_powers_of_ten_are_exact(void)
{
	uint128 powers[NUMBER_POWER_COUNT], expected;
	BIGNUM *n = BN_new();

	number_make_powers(powers);
	for (int k = NUMBER_POWER_MIN; k <= NUMBER_POWER_MAX; k++) {
		bool is_exact = k >= 0 && k <= 55; /* 5^55 < 2^128 < 5^56 */

		CU_ASSERT(BN_lshift(n, BN_value_one(), 2000));
		for (int i = 0; i < k; i++)
			BN_mul_word(n, 10);
		for (int i = 0; i > k; i--)
			BN_div_word(n, 10);
		CU_ASSERT(BN_rshift(n, n, BN_num_bits(n) - 128));
		UNIT_EQ(BN_bn2nativepad(n, (unsigned char *)&expected, sizeof(expected)), 16);
		CU_ASSERT(powers[k - NUMBER_POWER_MIN] == expected + !is_exact);
	}
	BN_free(n);
}

/* Writes s as JSON and reads it with a parser that checks UTF-8. */
static void assert_string(const char *s, size_t len, const char *expected, size_t expected_len)
{
	struct buf b = {0};
	struct json_reader r;

	json_put_string(&b, s, len);
	json_reader_init(&r, b.data, b.len);
	CU_ASSERT_FATAL(json_reader_next(&r) && r.value.type == JSON_STRING);
	CU_ASSERT_EQUAL(r.value.len, expected_len);
	CU_ASSERT(memcmp(r.value.text, expected, expected_len) == 0);
	CU_ASSERT(!json_reader_next(&r) && r.error.err == DB_OK);
	json_reader_fini(&r);
	buf_fini(&b);
}

static void assert_same_string(const char *s, size_t len)
{
	assert_string(s, len, s, len);
}

static void test_text_survives_with_controls_quotes_and_nuls(void)
{
	char all[128];
	size_t i, at;

	for (i = 0; i < sizeof(all); i++)
		all[i] = (char)i;
	assert_same_string(all, sizeof(all));
	assert_same_string("", 0);
	assert_same_string("Zürich 東京 🐻", strlen("Zürich 東京 🐻"));
	for (at = 0; at < 40; at++) { /* a quote at every offset of the word-wise scan */
		char text[40];

		memset(text, 'x', sizeof(text));
		text[at] = '"';
		assert_same_string(text, sizeof(text));
		text[at] = '\\';
		assert_same_string(text, sizeof(text));
		text[at] = '\0';
		assert_same_string(text, sizeof(text));
	}
}

#define FFFD "\xEF\xBF\xBD"

static void test_each_invalid_utf8_byte_is_replaced(void)
{
	assert_string("\xFF", 1, FFFD, 3);
	assert_string("a\x80z", 3, "a" FFFD "z", 5);
	assert_string("\xC0\xAF", 2, FFFD FFFD, 6);          /* overlong */
	assert_string("\xED\xA0\x80", 3, FFFD FFFD FFFD, 9); /* surrogate */
	assert_string("\xF4\x90\x80\x80", 4, FFFD FFFD FFFD FFFD, 12);
	assert_string("\xE2\x82", 2, FFFD FFFD, 6); /* cut */
	assert_string("\xE2\x82\xAC", 3, "\xE2\x82\xAC", 3);
}

static void test_random_bytes_make_valid_json(void)
{
	uint64_t state = 3;
	char text[64];
	size_t i, len;
	int round;

	for (round = 0; round < 20000; round++) {
		struct buf b = {0};
		struct json_reader r;

		len = next_random(&state) % sizeof(text);
		for (i = 0; i < len; i++)
			text[i] = (char)(next_random(&state) >> 40);
		json_put_string(&b, text, len);
		json_reader_init(&r, b.data, b.len);
		CU_ASSERT(json_reader_next(&r) && !json_reader_next(&r) && r.error.err == DB_OK);
		json_reader_fini(&r);
		buf_fini(&b);
	}
}

static void test_blobs_go_through_base64_and_back(void)
{
	uint8_t bytes[67], back[80];
	uint64_t state = 9;
	size_t len, i, back_len;

	for (len = 0; len <= sizeof(bytes); len++) {
		struct buf b = {0};

		for (i = 0; i < len; i++)
			bytes[i] = (uint8_t)next_random(&state);
		json_put_blob(&b, bytes, len);
		CU_ASSERT(memcmp(b.data, "{\"$blob\":\"", 10) == 0);
		CU_ASSERT(base64_decode(back, &back_len, (char *)b.data + 10, b.len - 12));
		CU_ASSERT_EQUAL(back_len, len);
		CU_ASSERT(memcmp(back, bytes, len) == 0);
		buf_fini(&b);
	}
}

static void test_a_blob_of_many_steps_is_padded_only_at_its_end(void)
{
	const size_t len = ((size_t)7 << 20) + 1;
	uint8_t *bytes = malloc(len), *back = malloc(len + 3);
	struct buf b = {0};
	size_t back_len = 0;

	for (size_t i = 0; i < len; i++)
		bytes[i] = (uint8_t)(i % 251);
	json_put_base64(&b, bytes, len);
	CU_ASSERT(base64_decode(back, &back_len, (char *)b.data + 1, b.len - 2));
	CU_ASSERT(back_len == len && memcmp(back, bytes, len) == 0);
	buf_fini(&b);
	free(bytes);
	free(back);
}

static void test_base64_refuses_what_is_not(void)
{
	static const char *const bad[] = {"a",     "ab",   "abc",   "ab=c", "====", "a===", "ab c",
					  "abc\n", "ab-_", "abcd=", "QQ=A", "QR==", "QUJ="};
	uint8_t out[16];
	size_t i, len;

	for (i = 0; i < sizeof(bad) / sizeof(bad[0]); i++)
		CU_ASSERT_FALSE(base64_decode(out, &len, bad[i], strlen(bad[i])));
	CU_ASSERT(base64_decode(out, &len, "QUI=", 4) && len == 2 && memcmp(out, "AB", 2) == 0);
	CU_ASSERT(base64_decode_any_padding(out, &len, "QUJDQQ", 6) && len == 4 && memcmp(out, "ABCA", 4) == 0);
	CU_ASSERT_FALSE(base64_decode_any_padding(out, &len, "QQ==QQ", 6));
	for (int c = 0; c < 256; c++)
		CU_ASSERT_EQUAL(base64_is_valid((char[]){(char)c, 'A', 'A', 'A'}, 4),
				isalnum(c) || c == '+' || c == '/');
}

static void test_errors_have_the_documented_shape(void)
{
	struct query_error error;
	struct buf b = {0};

	CU_ASSERT_EQUAL(query_error_set(&error, QUERY_CONSTRAINT, "no \"%s\"", "x\xFF"), QUERY_CONSTRAINT);
	answer_put_error(&b, &error);
	CU_ASSERT_STRING_EQUAL(text_of(&b),
			       "{\"status\":\"error\",\"code\":\"CONSTRAINT\",\"message\":\"no \\\"x" FFFD "\\\"\"}\n");
	buf_clear(&b);
	error.statement = 3;
	answer_put_error(&b, &error);
	CU_ASSERT_PTR_NOT_NULL(strstr(text_of(&b), ",\"statement\":3}\n"));
	buf_fini(&b);
	CU_ASSERT_EQUAL(query_code_http_status(QUERY_NO_QUORUM), 503);
	CU_ASSERT_STRING_EQUAL(query_code_name(QUERY_OK), "OK");
}

UNIT_TEST(keys_of_an_error_are_read_back)
{
	struct query_error error, read;
	struct buf b = {0};

	query_error_set(&error, QUERY_CONFLICT, "other words");
	error.outcome_unknown = true;
	error.reason = QUERY_REASON_CHANGE_IN_PROGRESS;
	answer_put_error(&b, &error);
	query_error_read(&read, b.data, b.len);
	UNIT_EQ(read.code, QUERY_CONFLICT);
	UNIT_EQ(read.outcome_unknown, true);
	UNIT_EQ(read.reason, QUERY_REASON_CHANGE_IN_PROGRESS);
	UNIT_CONTAINS(text_of(&b), "words\",\"outcome\":\"unknown\",\"reason\":\"change_in_progress\"}\n");
	query_error_set(&error, QUERY_TIMEOUT, "the next error");
	UNIT_EQ(error.outcome_unknown, false);
	UNIT_EQ(error.reason, QUERY_REASON_NONE);
	buf_fini(&b);
}

static void test_the_trailer_ends_an_answer(void)
{
	struct buf b = {0};

	answer_put_trailer(&b, UINT64_MAX, "node1", 12034);
	CU_ASSERT_STRING_EQUAL(text_of(&b), ",\"lsn\":18446744073709551615,\"node\":\"node1\",\"time_ms\":12.034}\n");
	buf_fini(&b);
}

int main(void)
{
	static const struct unit_test tests[] = {
	    {"integers are exact to both ends", test_integers_are_exact_to_both_ends},
	    {"reals always look like reals", test_reals_always_look_like_reals},
	    {"infinite reals are wrapped and NaN is null", test_infinite_reals_are_wrapped_and_nan_is_null},
	    {"reals of any bits read back", test_reals_of_any_bits_read_back},
	    {"reals have the fewest digits", test_reals_have_the_fewest_digits},
	    {"every power of two and ten reads back", test_every_power_of_two_and_ten_reads_back},
	    {"powers of ten are exact", test_powers_of_ten_are_exact},
	    {"text survives with controls, quotes and NULs", test_text_survives_with_controls_quotes_and_nuls},
	    {"each invalid UTF-8 byte is replaced", test_each_invalid_utf8_byte_is_replaced},
	    {"random bytes make valid JSON", test_random_bytes_make_valid_json},
	    {"blobs go through base64 and back", test_blobs_go_through_base64_and_back},
	    {"a blob of many steps is padded only at its end", test_a_blob_of_many_steps_is_padded_only_at_its_end},
	    {"base64 refuses what is not", test_base64_refuses_what_is_not},
	    {"errors have the documented shape", test_errors_have_the_documented_shape},
	    {"the trailer ends an answer", test_the_trailer_ends_an_answer},
	    {NULL, NULL},
	};

	return unit_run("answer", tests);
}
