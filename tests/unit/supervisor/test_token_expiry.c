/* test_token_expiry.c - when and how a token's end is announced. */
#include "supervisor/setup/files.h"

#include <stdio.h>

#include "supervisor/setup/compare.h"
#include "tests/unit/unit.h"

#define MINUTE_US ((uint64_t)60000000)
#define DAY_US    (1440 * MINUTE_US)
#define NOW_US    (20000 * DAY_US)

static void check_at(struct token_entry *e, uint64_t now_us, const char *part, uint64_t change_us)
{
	struct json *faults = json_new_array();

	UNIT_EQ(token_expiry_add_faults(faults, &(struct token_file){e, .count = 1}, now_us), change_us);
	UNIT_EQ(json_count(faults), part[0] != '\0' ? 1 : 0);
	UNIT_CONTAINS(json_get_string_or(json_first(faults), "text", ""), part);
	json_free(faults);
}

static void check_lead(uint64_t life_us, uint64_t lead_us)
{
	struct token_entry e = {.name = "shop", .created_us = NOW_US, .expires_us = NOW_US + life_us};

	check_at(&e, e.expires_us - lead_us - 1, "", e.expires_us - lead_us);
	check_at(&e, e.expires_us - lead_us, "\"shop\" expires at 20", e.expires_us);
	check_at(&e, e.expires_us, "\"shop\" has expired at 20", 0);
}

UNIT_TEST(the_lead_time_follows_the_lifetime)
{
	check_lead(90 * DAY_US, 14 * DAY_US);
	check_lead(3 * DAY_US, DAY_US);
	check_lead(60 * MINUTE_US, 20 * MINUTE_US);
	check_lead(MINUTE_US, 5 * MINUTE_US);
	check_at(&(struct token_entry){.name = "forever", .created_us = NOW_US}, NOW_US, "", 0);
	check_at(&(struct token_entry){.name = "odd", .created_us = NOW_US, .expires_us = 1}, NOW_US, "has expired", 0);
}

UNIT_TEST(a_name_that_may_be_a_token_is_not_shown)
{
	struct token_entry e = {"0123456789ab", "gz_0123456789012345678901234567890123456789012", .expires_us = 1};

	check_at(&e, NOW_US, "the token \"0123456789ab\" ", 0);
}

UNIT_TEST(the_most_urgent_tokens_are_named_once_for_all_hosts)
{
	static struct token_entry entries[TOKEN_FILE_MAX];
	struct json *reports = json_new_object(), *report = json_new_object(), *findings;

	for (unsigned i = 0; i < TOKEN_FILE_MAX; i++) {
		snprintf(entries[i].name, sizeof(entries[i].name), "t%u", i);
		entries[i].expires_us = NOW_US + i * MINUTE_US - 997 * MINUTE_US;
	}
	json_add(report, SETUP_FAULTS, json_new_array());
	token_expiry_add_faults(json_get(report, SETUP_FAULTS), &(struct token_file){entries, .count = TOKEN_FILE_MAX},
				NOW_US);
	json_add(reports, "a", json_copy(report));
	json_add(reports, "b", report);
	findings = setup_compare(reports, "a");
	UNIT_EQ(json_count(findings), TOKEN_EXPIRY_NAMED_MAX + 1);
	UNIT_STR_EQ(json_get_string(json_first(findings), "subject"), "t998");
	UNIT_EQ(json_count(json_get(json_first(findings), "hosts")), 2);
	UNIT_EQ(json_get_int(json_first(findings), SETUP_EXPIRES), (int64_t)(entries[998].expires_us / 1000000));
	CU_ASSERT(setup_find(findings, "token_expiring", "t990") && !setup_find(findings, "token_expiring", "t989"));
	UNIT_CONTAINS(json_get_string(setup_find(findings, "token_expiring", "other tokens"), "message"), "990 more");
	json_free(findings);
	json_free(reports);
}
