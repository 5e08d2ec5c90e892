#include "common/base/integer.h"

#include "tests/unit/unit.h"

UNIT_TEST(only_digits_are_a_number)
{
	static const char *const bad[] = {NULL, "", "-1", "+1", " 1", "1 ", "1.0", "0x1", "18446744073709551616"};

	for (size_t i = 0; i < sizeof(bad) / sizeof(*bad); i++) {
		CU_ASSERT_FALSE(integer_parse(bad[i], 0, UINT64_MAX, NULL));
		UNIT_EQ(integer_or_zero(bad[i], UINT64_MAX), 0);
	}
	UNIT_EQ(integer_or_zero("18446744073709551615", UINT64_MAX), UINT64_MAX);
	UNIT_EQ(integer_or_zero("010", 10), 10);
}

UNIT_TEST(the_range_includes_both_ends)
{
	uint64_t value;

	CU_ASSERT_FALSE(integer_parse("4", 5, 6, NULL));
	CU_ASSERT_TRUE(integer_parse("5", 5, 6, NULL));
	UNIT_STR_EQ(integer_take("6,7", 5, 6, &value), ",7");
	UNIT_EQ(value, 6);
	CU_ASSERT_PTR_NULL(integer_take("7,6", 5, 6, &value));
}
