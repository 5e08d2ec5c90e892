/*
 * fuzz_zone.c - the readers of TZif files, of POSIX rules, of Django's dates and zone names, and of calls in SQL.
 *
 * Each of them gets the whole input. A zone or a rule that is accepted has a plausible offset at any time, and a date
 * that is accepted is printed so that it reads the same again.
 */
#include <stdlib.h>
#include <string.h>

#include "engine/query/functions/django/calls.h"
#include "engine/query/functions/django/moment.h"
#include "tests/fuzz/fuzz.h"

#define FAR_S INT64_C(300000000000) /* about 10,000 years */

static void check_offsets_at(const struct zone *zone, int64_t time_s)
{
	FUZZ_CHECK(abs(zone_offset(zone, time_s, ZONE_UTC)) <= ZONE_OFFSET_S_MAX);
	FUZZ_CHECK(abs(zone_offset(zone, time_s, ZONE_LOCAL)) <= ZONE_OFFSET_S_MAX);
}

static void check_offsets(const struct zone *zone)
{
	for (int64_t time_s = -FAR_S; time_s <= FAR_S; time_s += FAR_S / 7)
		check_offsets_at(zone, time_s);
	for (size_t i = 0; i + 1 < zone->count; i++) {
		const struct zone_transition *t = &zone->transitions[i];

		if (t->at_s < -FAR_S || t->at_s > FAR_S)
			continue;
		check_offsets_at(zone, t->at_s - 1);
		FUZZ_CHECK(zone_offset(zone, t->at_s, ZONE_UTC) == t->offset_s);
	}
}

static void check_text(const char *text)
{
	const struct sql_lexer sql = {text, text + strlen(text)};
	char printed[MOMENT_TEXT_MAX], name[TZDATA_NAME_MAX];
	struct call_walk calls = call_walk_of(sql);
	struct zone zone = {.has_rule = true};
	int64_t time_us, again_us, offset_us;
	const enum moment_form form = moment_parse(text, &time_us);

	if (form != MOMENT_INVALID) {
		moment_format(printed, time_us, form);
		FUZZ_CHECK(moment_parse(printed, &again_us) == form && again_us == time_us);
	}
	if (zone_rule_parse(&zone.rule, text))
		check_offsets(&zone);
	if (moment_split_zone(text, name, &offset_us))
		FUZZ_CHECK(llabs(offset_us) < MOMENT_DAY_US && strncmp(text, name, strlen(name)) == 0);
	if (tzdata_is_name(text))
		FUZZ_CHECK(text[0] != '/' && strchr(text, '.') == NULL);
	if (django_calls_next(&calls) == NULL)
		FUZZ_CHECK(!django_calls_use_zone(sql));
	else
		FUZZ_CHECK(!django_calls_use_zone(sql) || strcasestr(text, "django_") != NULL);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	char *text = strndup((const char *)data, size);
	struct errmsg em = {0};
	struct zone zone;
	const enum db_err err = zone_parse(&zone, data, size, &em);

	if (err == DB_OK) {
		check_offsets(&zone);
		zone_fini(&zone);
	} else {
		FUZZ_CHECK(err == DB_CORRUPT && em.text[0] != '\0');
	}
	FUZZ_CHECK(text != NULL);
	check_text(text);
	free(text);
	return 0;
}
