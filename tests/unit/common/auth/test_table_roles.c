/* test_table_roles.c - the setting `roles`, its names and wildcards, and the tokens of roles that are not ranked. */
#include "common/auth/table_roles.h"

#include <stdio.h>
#include <string.h>

#include "common/auth/auth.h"
#include "tests/unit/unit.h"

static const uint8_t cluster_id[16] = {1, 2, 3};

static enum db_err parse(struct cluster_config *config, const char *roles, struct errmsg *em)
{
	char text[512];

	snprintf(text, sizeof(text), "{\"roles\": %s}", roles);
	config_init(config);
	return config_parse(config, text, strlen(text), "cluster.json", em);
}

static struct table_roles *roles_of(const char *text)
{
	static struct cluster_config config;
	struct errmsg em = {0};

	UNIT_OK(parse(&config, text, &em), &em);
	return table_roles_create(&config);
}

UNIT_TEST(a_name_matches_exactly_or_by_a_final_star)
{
	static const struct {
		const char *name;
		enum table_match match;
	} cases[] = {{"orders", TABLE_BY_NAME},
		     {"ORDERS", TABLE_BY_NAME},
		     {"order", TABLE_UNLISTED},
		     {"orders2", TABLE_UNLISTED},
		     {"rep", TABLE_BY_WILDCARD},
		     {"re", TABLE_UNLISTED},
		     {"report_z", TABLE_BY_WILDCARD},
		     {"Repz", TABLE_BY_WILDCARD},
		     {"report_a", TABLE_BY_NAME},
		     {"a_b", TABLE_BY_WILDCARD},
		     {"\xC3\x84", TABLE_BY_NAME},
		     {"\xC3\xA4", TABLE_UNLISTED},
		     {"", TABLE_UNLISTED}};
	struct table_roles *roles = roles_of("{\"App\": {\"select\": [\"report_*\", \"Orders\", \"REP*\", \"repo*\", "
					     "\"report_a\", \"a_*\", \"z*\", \"\xC3\x84\"], \"delete\": [\"*\"]}}");
	const struct table_role *role = table_roles_find(roles, role_id("aPP"));

	CU_ASSERT_PTR_NOT_NULL_FATAL(role);
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		const size_t len = strlen(cases[i].name);

		UNIT_EQ(table_role_match(role, RIGHT_SELECT, cases[i].name, len), cases[i].match);
		UNIT_EQ(table_role_match(role, RIGHT_INSERT, cases[i].name, len), TABLE_UNLISTED);
		UNIT_EQ(table_role_match(role, RIGHT_DELETE, cases[i].name, len), TABLE_BY_WILDCARD);
	}
	table_roles_release(roles);
}

UNIT_TEST(roles_that_allow_something_else_have_another_hash)
{
	static const char *const texts[] = {"{}",
					    "{\"a\": {}}",
					    "{\"a\": {\"select\": [\"t\"]}}",
					    "{\"a\": {\"select\": [\"t*\"]}}",
					    "{\"a\": {\"insert\": [\"t\"]}}",
					    "{\"a\": {\"select\": [\"t\"]}, \"b\": {\"select\": [\"u\"]}}",
					    "{\"a\": {\"select\": [\"u\"]}, \"b\": {\"select\": [\"t\"]}}"};
	uint64_t hashes[sizeof(texts) / sizeof(texts[0])];

	for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
		struct table_roles *roles = roles_of(texts[i]);

		hashes[i] = table_roles_hash(roles);
		table_roles_release(roles);
		for (size_t earlier = 0; earlier < i; earlier++)
			UNIT_NE(hashes[i], hashes[earlier]);
	}
	UNIT_EQ(hashes[0], 0);
}

UNIT_TEST(a_faulty_setting_is_refused)
{
	static const char *const cases[][2] = {
	    {"[]", "expected an object"},
	    {"{\"Admin\": {}}", "built-in"},
	    {"{\"monitor\": {}}", "built-in"},
	    {"{\"backup\": {}}", "built-in"},
	    {"{\"migrate\": {}}", "built-in"},
	    {"{\"a b\": {}}", "a role's name"},
	    {"{\"a\": {}, \"A\": {}}", "two roles"},
	    {"{\"a\": []}", "expected an object such as"},
	    {"{\"a\": {\"read\": []}}", "unknown right \"read\""},
	    {"{\"a\": {\"select\": \"t\"}}", "expected a list"},
	    {"{\"a\": {\"select\": [\"*_log\"]}}", "only at its end"},
	    {"{\"a\": {\"select\": [\"\"]}}", "expected a name"},
	    {"{\"a\": {\"select\": [[\"t\"]]}}", "expected a name"},
	};
	static struct cluster_config config;

	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		struct errmsg em = {0};

		UNIT_EQ(parse(&config, cases[i][0], &em), DB_INVALID);
		UNIT_CONTAINS(em.text, cases[i][1]);
	}
}

UNIT_TEST(the_id_of_a_role_never_changes)
{
	UNIT_EQ(role_id("monitor"), 5822395074122161451u);
}

static struct auth_grant grant_of(struct auth *a, const char *token)
{
	char name[TOKEN_NAME_MAX + 1];
	struct auth_memo memo;

	UNIT_EQ(auth_check(a, &memo, token, strlen(token), true, name), AUTH_OK);
	return memo.grant;
}

UNIT_TEST(a_token_has_its_role_as_last_reloaded_and_none_for_an_older_release)
{
	const struct token_entry like = {.name = "shop", .role_id = role_id("app")};
	struct token_file made = {0}, loaded;
	char token[TOKEN_TEXT_LEN + 1];
	uint8_t old_hash[TOKEN_HASH_SIZE];
	struct errmsg em = {0};
	struct buf text = {0};
	struct auth *a;

	UNIT_OK(token_file_add(&made, &like, cluster_id, token, &em), &em);
	token_file_put(&text, &made, cluster_id);
	UNIT_OK(token_file_parse(&loaded, (const char *)text.data, text.len, cluster_id, "tokens", &em), &em);
	UNIT_EQ(loaded.entries[0].role, AUTH_READ);
	UNIT_EQ(token_hash(old_hash, loaded.entries[0].salt, cluster_id, token, strlen(token)), DB_OK);
	UNIT_NE(memcmp(old_hash, loaded.entries[0].hash, sizeof(old_hash)), 0);

	UNIT_OK(auth_create(&a, cluster_id, &em), &em);
	auth_set_file(a, &loaded);
	UNIT_EQ(grant_of(a, token).kind, ROLE_UNDEFINED);
	auth_set_roles(a, roles_of("{\"app\": {\"select\": [\"t\"], \"update\": []}}"));
	CU_ASSERT(grant_of(a, token).kind == ROLE_TABLES && grant_of(a, token).role == AUTH_READ);
	auth_set_roles(a, roles_of("{\"app\": {\"update\": [\"t\"]}}"));
	UNIT_EQ(grant_of(a, token).role, AUTH_WRITE);
	auth_free(a);
	token_file_fini(&made);
	buf_fini(&text);
}
