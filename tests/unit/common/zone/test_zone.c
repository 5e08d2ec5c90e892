/* test_zone.c - the calendar, POSIX rules, TZif files and the system's zones. glibc is the reference. */
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "common/base/buf.h"
#include "common/zone/calendar.h"
#include "common/zone/tzdata.h"
#include "tests/unit/unit.h"

#define HOUR_S 3600

static int64_t at(int year, int month, int day, int hour)
{
	return calendar_days_of((struct calendar_date){year, month, day}) * CALENDAR_DAY_S + hour * HOUR_S;
}

static long offset_in_glibc(time_t time_s)
{
	struct tm t;

	return localtime_r(&time_s, &t)->tm_gmtoff;
}

static void set_glibc_zone(const char *zone)
{
	UNIT_EQ(setenv("TZ", zone, 1), 0);
	tzset();
}

UNIT_TEST(the_calendar_is_that_of_glibc)
{
	set_glibc_zone("UTC0");
	for (int64_t days = -720000; days < 2940000; days += llabs(days) < 50000 ? 1 : 37) {
		const struct calendar_date date = calendar_date_of(days);
		struct tm t;

		gmtime_r(&(time_t){days * CALENDAR_DAY_S}, &t);
		CU_ASSERT_FATAL(date.year == t.tm_year + 1900 && date.month == t.tm_mon + 1 && date.day == t.tm_mday);
		CU_ASSERT_FATAL(calendar_days_of(date) == days && calendar_weekday(days) == t.tm_wday);
	}
}

UNIT_TEST(rules_give_the_offsets_of_glibc)
{
	static const char *const texts[] = {"CET-1CEST,M3.5.0,M10.5.0/3", "<+1030>-10:30<+11>-11,M10.1.0,M4.1.0",
					    "IST-1GMT0,M10.5.0,M3.5.0/1", "<-02>2<-01>,M3.5.0/-1,M10.5.0/0",
					    "IST-2IDT,M3.4.4/26,M10.5.0", "AAA+3:04:05BBB,J59,J60/167",
					    "AAA3BBB,59/0:30,300",        "<+0545>-5:45"};

	for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
		struct zone_rule rule;

		CU_ASSERT_FATAL(zone_rule_parse(&rule, texts[i]));
		set_glibc_zone(texts[i]);
		for (int64_t time_s = at(2099, 1, 1, 0); time_s < at(2105, 1, 1, 0); time_s += HOUR_S)
			CU_ASSERT_FATAL(zone_rule_offset(&rule, time_s, ZONE_UTC) == offset_in_glibc(time_s));
	}
}

UNIT_TEST(daylight_saving_time_may_last_all_year)
{
	struct zone_rule rule;

	CU_ASSERT_FATAL(zone_rule_parse(&rule, "EST5EDT,0/0,J365/25"));
	for (int64_t time_s = at(2030, 12, 30, 0); time_s < at(2031, 1, 3, 0); time_s += HOUR_S)
		UNIT_EQ(zone_rule_offset(&rule, time_s, ZONE_UTC), -4 * HOUR_S);
}

UNIT_TEST(malformed_rules_are_refused)
{
	static const char *const texts[] = {"",
					    "CET",
					    "-1",
					    "<+01-1",
					    "CET-25",
					    "CET-1:60",
					    "CET-1CEST",
					    "CET-1CEST,M3.5.0",
					    "CET-1CEST,M13.5.0,M10.5.0",
					    "CET-1CEST,M3.0.0,M10.5.0",
					    "CET-1CEST,M3.5.7,M10.5.0",
					    "CET-1CEST,J0,J9",
					    "CET-1CEST,1,366",
					    "CET-1CEST,1,2/168",
					    "CET-1CEST,1,2 "};
	struct zone_rule rule;

	for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++)
		CU_ASSERT(!zone_rule_parse(&rule, texts[i]));
}

static void put_big_endian(struct buf *b, int64_t value, int bytes)
{
	while (bytes-- > 0)
		buf_put_u8(b, (uint8_t)((uint64_t)value >> 8 * bytes));
}

/* The offset is 0, from the first time on offset_s, and from the second time on 0 again. */
static void put_block(struct buf *b, char version, int time_bytes, const int64_t times_s[2], int32_t offset_s)
{
	static const int counts[] = {0, 0, 0, 2, 2, 1};

	buf_put(b, (char[20]){'T', 'Z', 'i', 'f', version}, 20);
	for (int i = 0; i < 6; i++)
		put_big_endian(b, counts[i], 4);
	put_big_endian(b, times_s[0], time_bytes);
	put_big_endian(b, times_s[1], time_bytes);
	buf_put(b, (uint8_t[]){1, 0, 0, 0, 0, 0, 0, 0}, 8); /* the types of the two times, and the first type */
	put_big_endian(b, offset_s, 4);
	buf_put(b, (uint8_t[]){1, 0, 0}, 3);
}

static struct buf file_of(int64_t first_s, int64_t second_s, int32_t offset_s, const char *rule)
{
	struct buf b = {0};

	put_block(&b, '2', 4, (int64_t[]){1, 2}, 0);
	put_block(&b, '2', 8, (int64_t[]){first_s, second_s}, offset_s);
	buf_printf(&b, "\n%s\n", rule);
	return b;
}

/* Frees the file. */
static enum db_err parse(struct zone *zone, struct buf file)
{
	const enum db_err err = zone_parse(zone, file.data, file.len, &(struct errmsg){0});

	buf_fini(&file);
	return err;
}

UNIT_TEST(a_gap_and_a_fold_have_the_earlier_offset)
{
	const int64_t start_s = at(1900, 3, 1, 2), end_s = at(2040, 10, 1, 2);
	struct zone zone;

	CU_ASSERT_FATAL(parse(&zone, file_of(start_s, end_s, HOUR_S, "")) == DB_OK);
	UNIT_EQ(zone_offset(&zone, start_s - 1, ZONE_UTC), 0);
	UNIT_EQ(zone_offset(&zone, start_s, ZONE_UTC), HOUR_S);
	UNIT_EQ(zone_offset(&zone, end_s, ZONE_UTC), 0);
	UNIT_EQ(zone_offset(&zone, start_s + HOUR_S - 1, ZONE_LOCAL), 0);
	UNIT_EQ(zone_offset(&zone, start_s + HOUR_S, ZONE_LOCAL), HOUR_S);
	UNIT_EQ(zone_offset(&zone, end_s + HOUR_S - 1, ZONE_LOCAL), HOUR_S);
	UNIT_EQ(zone_offset(&zone, end_s + HOUR_S, ZONE_LOCAL), 0);
	zone_fini(&zone);
}

UNIT_TEST(the_rule_applies_only_after_the_last_transition)
{
	struct zone zone;

	CU_ASSERT_FATAL(parse(&zone, file_of(0, at(1980, 1, 1, 0), 60, "GMT0BST,M3.5.0/1,M10.5.0")) == DB_OK);
	UNIT_EQ(zone_offset(&zone, at(1969, 7, 1, 0), ZONE_UTC), 0);
	UNIT_EQ(zone_offset(&zone, at(1979, 7, 1, 0), ZONE_UTC), 60);
	UNIT_EQ(zone_offset(&zone, at(9999, 7, 1, 0), ZONE_UTC), HOUR_S);
	zone_fini(&zone);
}

UNIT_TEST(version_1_has_short_times_and_no_rule)
{
	struct buf file = {0};
	struct zone zone;

	put_block(&file, 0, 4, (int64_t[]){-9, 9}, -HOUR_S);
	CU_ASSERT_FATAL(parse(&zone, file) == DB_OK);
	UNIT_EQ(zone_offset(&zone, -10, ZONE_UTC), 0);
	UNIT_EQ(zone_offset(&zone, -9, ZONE_UTC), -HOUR_S);
	zone_fini(&zone);
}

UNIT_TEST(damaged_files_are_refused)
{
	struct buf file = file_of(1, 2, HOUR_S, "GMT0");
	struct errmsg em;
	struct zone zone;

	for (size_t len = 0; len < file.len; len++)
		UNIT_EQ(zone_parse(&zone, file.data, len, &em), DB_CORRUPT);
	file.data[file.len - strlen("\nGMT0\n") - 14] = 2; /* the type of the second time */
	UNIT_EQ(parse(&zone, file), DB_CORRUPT);
	UNIT_EQ(parse(&zone, file_of(2, 2, HOUR_S, "")), DB_CORRUPT);
	UNIT_EQ(parse(&zone, file_of(1, 2, INT32_MIN, "")), DB_CORRUPT);
	UNIT_EQ(parse(&zone, file_of(1, 2, HOUR_S, "GMT")), DB_CORRUPT);
}

UNIT_TEST(system_zones_are_read_once_and_agree_with_glibc)
{
	static const char *const names[] = {"Pacific/Apia", "Africa/Casablanca", "Europe/Dublin", "America/Nuuk"};

	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
		const struct zone *zone, *again;
		struct errmsg em;

		CU_ASSERT_FATAL(tzdata_find(names[i], &zone, &em) == DB_OK);
		CU_ASSERT(tzdata_find(names[i], &again, &em) == DB_OK && again == zone);
		set_glibc_zone(names[i]);
		for (int64_t time_s = at(1880, 1, 1, 0); time_s < at(2100, 1, 1, 0); time_s += 97 * HOUR_S)
			CU_ASSERT_FATAL(zone_offset(zone, time_s, ZONE_UTC) == offset_in_glibc(time_s));
	}
	CU_ASSERT(strncmp(tzdata_version(), "20", 2) == 0);
}

UNIT_TEST(a_name_is_never_a_path)
{
	static const char *const invalid[] = {"",          "/UTC",      "../UTC",    "Etc/../UTC",
					      "Etc//UTC",  "Etc/",      "Etc/UTC.",  "Etc/ UTC",
					      "localtime", "right/UTC", "tzdata.zi", "Etc\\UTC"};
	const struct zone *zone;
	struct errmsg em;

	for (size_t i = 0; i < sizeof(invalid) / sizeof(invalid[0]); i++)
		UNIT_EQ(tzdata_find(invalid[i], &zone, &em), DB_INVALID);
	CU_ASSERT(tzdata_is_name("America/Argentina/La_Rioja") && tzdata_is_name("Etc/GMT-14"));
	UNIT_EQ(tzdata_find("Europe", &zone, &em), DB_NOTFOUND);
	UNIT_EQ(tzdata_find("Europe/Atlantis", &zone, &em), DB_NOTFOUND);
}
