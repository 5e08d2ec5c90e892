/* test_token_share.c - tokens on several hosts: merging sets, sealing them, and the files of a host. */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/auth/auth.h"
#include "common/auth/token_share.h"
#include "common/base/hex.h"
#include "common/file/textfile.h"
#include "common/auth/token.h"
#include "tests/unit/unit.h"

#define FIRST  "the-first-token-of-all"
#define SECOND "the-token-that-replaces-it"

static const struct token_key key = {.secret = {1}, .cluster_id = {7}};
static struct errmsg em;

static void merge(struct token_set *s, const struct token_set *other)
{
	UNIT_OK(token_set_merge(s, other, &em), &em);
}

static void add_to_file(struct token_file *file, const char *name, uint64_t created_us)
{
	struct token_entry like = {.role = AUTH_READ, .created_us = created_us};
	char token[TOKEN_TEXT_LEN + 1];

	snprintf(like.name, sizeof(like.name), "%s", name);
	UNIT_OK(token_file_add(file, &like, key.cluster_id, token, &em), &em);
}

/* Edits the file as the command does: revokes the token of this name, or adds it if there is none. */
static void toggle(struct token_set *s, const char *name, uint64_t now_us)
{
	struct token_set copy = {0};

	merge(&copy, s);
	if (token_file_remove(&copy.file, name, NULL) != DB_OK)
		add_to_file(&copy.file, name, now_us);
	UNIT_OK(token_set_take_file(s, &copy.file, &em), &em);
	token_set_fini(&copy);
}

static void hosts_converge_and_no_revoked_token_returns(void)
{
	struct token_set hosts[3] = {0};
	char revoked[300][TOKEN_ID_LEN + 1];
	unsigned seed = 15, count = 0, i;

	for (i = 0; i < 300; i++) {
		struct token_set *host = &hosts[rand_r(&seed) % 3];
		const char name[] = {(char)('a' + rand_r(&seed) % 9), '\0'};
		const struct token_entry *e = token_file_find(&host->file, name);

		if (e != NULL)
			memcpy(revoked[count++], e->id, sizeof(e->id));
		toggle(host, name, (uint64_t)rand_r(&seed) % 50);
		token_set_take_first(host, name, (uint64_t)rand_r(&seed) % 50);
		if (rand_r(&seed) % 3 == 0)
			merge(host, &hosts[rand_r(&seed) % 3]);
	}
	for (i = 0; i < 4; i++)
		merge(&hosts[(i + 1) % 3], &hosts[i % 3]);
	CU_ASSERT(token_set_equal(&hosts[0], &hosts[1]) && token_set_equal(&hosts[0], &hosts[2]));
	CU_ASSERT(count > 0 && hosts[0].file.count > 0);
	for (i = 0; i < count; i++)
		CU_ASSERT_FALSE(token_file_has_id(&hosts[0].file, revoked[i]));
	for (i = 0; i < 3; i++)
		token_set_fini(&hosts[i]);
}

static void the_older_name_and_the_later_first_token_win(void)
{
	struct token_set a = {0}, b = {0};

	toggle(&a, "shop", 20);
	toggle(&b, "shop", 10);
	token_set_take_first(&a, FIRST, 100);
	merge(&b, &a);
	token_set_take_first(&b, SECOND, 5); /* a clock that is behind */
	merge(&a, &b);
	CU_ASSERT(a.file.count == 1 && a.file.entries[0].created_us == 10);
	CU_ASSERT_STRING_EQUAL(a.first, SECOND);
	token_set_fini(&a);
	token_set_fini(&b);
}

/* Adds tokens with the longest names until the file is full. */
static void fill(struct token_file *file, uint64_t now_us)
{
	char name[TOKEN_NAME_MAX + 1];

	while (file->count < TOKEN_FILE_MAX) {
		snprintf(name, sizeof(name), "%064zu", file->count);
		add_to_file(file, name, now_us + file->count);
	}
}

static void a_revocation_holds_after_it_has_left_the_list(void)
{
	struct token_set cluster = {0}, away = {0}, edit = {0}, opened;
	struct buf sealed = {0};
	uint64_t round;

	toggle(&cluster, "kept", 1);
	toggle(&cluster, "leaked", 2);
	merge(&away, &cluster);
	merge(&edit, &cluster);
	for (round = 1; round <= 3; round++) {
		edit.file.count = 1;
		fill(&edit.file, round << 60);
		UNIT_OK(token_set_take_file(&cluster, &edit.file, &em), &em);
	}
	CU_ASSERT(cluster.revoked_count == TOKEN_SET_REVOKED_MAX && cluster.file.count == TOKEN_FILE_MAX);
	UNIT_OK(token_seal(&sealed, &cluster, &key, &em), &em);
	UNIT_OK(token_unseal(&opened, (const char *)sealed.data, &key, &em), &em);
	merge(&away, &opened);
	CU_ASSERT(token_set_equal(&away, &cluster));
	CU_ASSERT(token_file_find(&away.file, "kept") != NULL && token_file_find(&away.file, "leaked") == NULL);
	buf_fini(&sealed);
	token_set_fini(&cluster);
	token_set_fini(&away);
	token_set_fini(&edit);
	token_set_fini(&opened);
}

static void sealed_text_hides_the_token_and_shows_all_damage(void)
{
	const struct token_key other = {.secret = {2}, .cluster_id = {7}};
	struct token_set set = {.first = FIRST}, opened;
	struct buf sealed = {0}, plain = {0};
	size_t i;

	toggle(&set, "shop", 1);
	UNIT_OK(token_seal(&sealed, &set, &key, &em), &em);
	hex_put(&plain, (const uint8_t *)FIRST, strlen(FIRST));
	CU_ASSERT_PTR_NULL(memmem(sealed.data, sealed.len, plain.data, plain.len));
	CU_ASSERT_EQUAL(token_unseal(&opened, (const char *)sealed.data, &other, &em), DB_CORRUPT);
	for (i = 0; i < 2 * sealed.len; i++) { /* each digit is changed, and the text is cut there */
		uint8_t digit = sealed.data[i / 2];

		sealed.data[i / 2] = i % 2 == 0 ? '\0' : digit == '0' ? '1' : '0';
		CU_ASSERT_EQUAL(token_unseal(&opened, (const char *)sealed.data, &key, &em), DB_CORRUPT);
		sealed.data[i / 2] = digit;
	}
	buf_fini(&sealed);
	buf_fini(&plain);
	token_set_fini(&set);
}

/* ---- files */

static void enter_new_directory(void)
{
	char dir[UNIT_PATH_MAX];

	unit_tmpdir(dir);
	CU_ASSERT_FATAL(chdir(dir) == 0);
}

/* A first host has FIRST and the token "shop". Ends in the directory of a host that has joined it. */
static void join(void)
{
	struct token_file file = {0};
	struct buf text = {0};

	enter_new_directory();
	UNIT_OK(token_create("token", FIRST, &em), &em);
	add_to_file(&file, "shop", 1);
	UNIT_OK(token_file_store(&file, "tokens", key.cluster_id, &em), &em);
	CU_ASSERT_EQUAL(token_share_export(&text, key.cluster_id, false, &em), DB_NOTFOUND);
	UNIT_OK(token_share_export(&text, key.cluster_id, true, &em), &em);
	enter_new_directory();
	UNIT_OK(token_share_import((const char *)text.data, key.cluster_id, &em), &em);
	token_file_fini(&file);
	buf_fini(&text);
}

static void expect_files(const char *first, const char *only_name)
{
	struct token_file file;
	char token[TOKEN_SIZE];

	UNIT_OK(token_load(token, "token", &em), &em);
	CU_ASSERT_STRING_EQUAL(token, first);
	UNIT_OK(token_file_load(&file, "tokens", key.cluster_id, &em), &em);
	CU_ASSERT(file.count == 1 && token_file_find(&file, only_name) != NULL);
	token_file_fini(&file);
}

static void lost_files_are_restored_and_revoke_nothing(void)
{
	join();
	expect_files(FIRST, "shop");
	CU_ASSERT(unlink("token") == 0 && unlink("tokens") == 0);
	UNIT_OK(token_share_repair(key.cluster_id, &em), &em);
	expect_files(FIRST, "shop");
	unit_write_file("tokens", "junk", 4);
	unit_write_file("token", SECOND, strlen(SECOND));
	UNIT_OK(token_share_repair(key.cluster_id, &em), &em);
	expect_files(SECOND, "shop");
	unit_write_file(TOKEN_SHARE_PATH, "junk", 4);
	CU_ASSERT_EQUAL(token_share_repair(key.cluster_id, &em), DB_CORRUPT);
}

static void an_unreadable_first_token_holds_up_no_revocation(void)
{
	struct token_set log = {0};
	struct token_share host;

	join();
	CU_ASSERT(unlink("token") == 0 && symlink("token", "token") == 0); /* Even root cannot read a loop. */
	UNIT_OK(token_share_load(&host, key.cluster_id, &em), &em);
	merge(&log, &host.set);
	toggle(&log, "shop", 2);
	toggle(&log, "blog", 3);
	UNIT_OK(token_share_update(&host, &log, &em), &em);
	CU_ASSERT(token_set_equal(&host.set, &log));
	CU_ASSERT(access("token", R_OK) != 0); /* The operator's file is not overwritten. */

	CU_ASSERT(unlink("token") == 0);
	unit_write_file("token", SECOND, strlen(SECOND));
	UNIT_OK(token_share_repair(key.cluster_id, &em), &em);
	expect_files(SECOND, "blog");
	token_share_fini(&host);
	token_set_fini(&log);
}

static void expect_tokens_replaced(void)
{
	struct token_set log = {0};
	struct token_share host;

	UNIT_OK(token_share_load(&host, key.cluster_id, &em), &em);
	merge(&log, &host.set);
	toggle(&log, "shop", 2);
	toggle(&log, "blog", 3);
	UNIT_OK(token_share_update(&host, &log, &em), &em);
	expect_files(FIRST, "blog");
	token_share_fini(&host);
	token_set_fini(&log);
}

static void an_unreadable_tokens_file_holds_up_no_revocation(void)
{
	join();
	CU_ASSERT(unlink("tokens") == 0 && symlink("tokens", "tokens") == 0);
	expect_tokens_replaced();
}

static void a_foreign_tokens_file_is_replaced_but_no_newer_one(void)
{
	static const char newer[] = "grizzly-tokens 12 more\n";
	static const uint8_t other_cluster[16] = "another cluster";

	join();
	UNIT_OK(token_file_store(&(struct token_file){0}, "tokens", other_cluster, &em), &em);
	expect_tokens_replaced();
	unit_write_file("tokens", newer, strlen(newer));
	CU_ASSERT_EQUAL(token_share_repair(key.cluster_id, &em), DB_INVALID);
}

static void a_crash_between_the_files_invents_no_change(void)
{
	struct token_set log = {0};
	struct token_share host;
	struct buf before = {0};

	join();
	UNIT_OK(textfile_read(&before, AT_FDCWD, TOKEN_SHARE_PATH, TOKEN_SEALED_MAX, &em), &em);
	UNIT_OK(token_share_load(&host, key.cluster_id, &em), &em);
	merge(&log, &host.set);
	toggle(&log, "shop", 2);
	toggle(&log, "blog", 3);
	token_set_take_first(&log, SECOND, 0);
	UNIT_OK(token_share_update(&host, &log, &em), &em);
	token_share_fini(&host);
	unit_write_file(TOKEN_SHARE_PATH, before.data, before.len);

	UNIT_OK(token_share_repair(key.cluster_id, &em), &em);
	expect_files(SECOND, "blog");
	UNIT_OK(token_share_load(&host, key.cluster_id, &em), &em);
	CU_ASSERT(token_set_equal(&host.set, &log));
	token_share_fini(&host);
	token_set_fini(&log);
	buf_fini(&before);
}

static void a_new_partition_keeps_its_old_tokens(void)
{
	struct token_entry line = {.id = "0123456789ab", .name = TOKEN_PARTITION "0123456789ab"};
	struct token_set busy = {0}, joining = {0};

	toggle(&joining, "app", 1);
	merge(&joining, &(struct token_set){.file = {&line, 1}});
	toggle(&busy, "app", 2);
	free(busy.revoked);
	busy.revoked = calloc(TOKEN_SET_REVOKED_MAX, sizeof(*busy.revoked));
	for (; busy.revoked_count < TOKEN_SET_REVOKED_MAX; busy.revoked_count++)
		busy.revoked[busy.revoked_count].created_us = 9;
	merge(&busy, &joining);
	CU_ASSERT_EQUAL(busy.file.count, 3);
	token_set_fini(&busy);
	token_set_fini(&joining);
}

UNIT_TEST(an_older_token_of_another_partition_shares_the_name)
{
	struct token_set other = {0};
	struct token_share share;
	struct token_file file;

	join();
	toggle(&other, "shop", 0);
	UNIT_OK(token_share_merge_group(&share, key.cluster_id, &other, &em), &em);
	UNIT_OK(token_file_load(&file, "tokens", key.cluster_id, &em), &em);
	CU_ASSERT(token_file_same_ids(&file, &share.set.file));
	CU_ASSERT_STRING_EQUAL(token_file_find(&file, "shop")->id, other.file.entries[0].id);
	UNIT_OK(token_file_remove(&file, "shop", &em), &em);
	UNIT_EQ(file.count, share.set.file.count - 2);
	token_file_fini(&file);
	token_share_fini(&share);
	token_set_fini(&other);
}

UNIT_TEST(a_reference_may_precede_its_line)
{
	struct token_file file = {0}, parsed;
	struct buf text = {0};
	char name[TOKEN_NAME_MAX + 1];

	add_to_file(&file, "older", 1);
	add_to_file(&file, "shop", 2);
	snprintf(name, sizeof(name), "%s.%s", file.entries[0].id, file.entries[1].id);
	strcpy(file.entries[0].name, name);
	token_file_put(&text, &file, key.cluster_id);
	UNIT_OK(token_file_parse(&parsed, (const char *)text.data, text.len, key.cluster_id, "tokens", &em), &em);
	CU_ASSERT_STRING_EQUAL(parsed.entries[0].name, "shop");
	token_file_fini(&parsed);
	token_file_fini(&file);
	buf_fini(&text);
}

/* Release 0.8.0 may leave the name with the younger token, and write the older one last. */
UNIT_TEST(an_older_token_may_refer_to_a_younger_one)
{
	struct token_file file = {0}, parsed;
	struct buf text = {0};
	char name[TOKEN_NAME_MAX + 1];

	add_to_file(&file, "shop", 2);
	add_to_file(&file, "older", 1);
	snprintf(name, sizeof(name), "%s.%s", file.entries[1].id, file.entries[0].id);
	strcpy(file.entries[1].name, name);
	token_file_put(&text, &file, key.cluster_id);
	UNIT_OK(token_file_parse(&parsed, (const char *)text.data, text.len, key.cluster_id, "tokens", &em), &em);
	CU_ASSERT_STRING_EQUAL(parsed.entries[0].id, file.entries[1].id);
	CU_ASSERT_STRING_EQUAL(parsed.entries[0].name, "shop");
	CU_ASSERT_STRING_EQUAL(parsed.entries[1].name, "shop");
	token_file_fini(&parsed);
	token_file_fini(&file);
	buf_fini(&text);
}

static void a_partition_token_is_valid_only_for_a_member(void)
{
	char name[TOKEN_NAME_MAX + 1];
	struct token_share share;
	struct auth_memo memo;
	struct buf ids = {0};
	struct auth *other;

	join();
	UNIT_OK(token_share_merge_group(&share, key.cluster_id, &(struct token_set){0}, &em), &em);
	UNIT_OK(auth_create(&other, (uint8_t[16]){8}, &em), &em);
	auth_set_file(other, &share.set.file);
	buf_put(&ids, key.cluster_id, sizeof(key.cluster_id));
	auth_set_members(other, &ids);
	CU_ASSERT_EQUAL(auth_check(other, &memo, share.partition_token, TOKEN_TEXT_LEN, false, name), AUTH_OK);
	auth_set_members(other, &(struct buf){0});
	CU_ASSERT_EQUAL(auth_remembered(other, &memo, share.partition_token, TOKEN_TEXT_LEN), AUTH_NONE);
	CU_ASSERT_EQUAL(auth_check(other, &memo, share.partition_token, TOKEN_TEXT_LEN, false, name), AUTH_UNKNOWN);
	auth_free(other);
	token_share_fini(&share);
}

int main(void)
{
	static const struct unit_test tests[] = {
	    {"hosts converge and no revoked token returns", hosts_converge_and_no_revoked_token_returns},
	    {"the older name and the later first token win", the_older_name_and_the_later_first_token_win},
	    {"a revocation holds after it has left the list", a_revocation_holds_after_it_has_left_the_list},
	    {"sealed text hides the token and shows all damage", sealed_text_hides_the_token_and_shows_all_damage},
	    {"lost files are restored and revoke nothing", lost_files_are_restored_and_revoke_nothing},
	    {"an unreadable first token holds up no revocation", an_unreadable_first_token_holds_up_no_revocation},
	    {"an unreadable tokens file holds up no revocation", an_unreadable_tokens_file_holds_up_no_revocation},
	    {"a foreign tokens file is replaced, but no newer one", a_foreign_tokens_file_is_replaced_but_no_newer_one},
	    {"a crash between the files invents no change", a_crash_between_the_files_invents_no_change},
	    {"a new partition keeps its old tokens", a_new_partition_keeps_its_old_tokens},
	    {"a partition token is valid only for a member", a_partition_token_is_valid_only_for_a_member},
	    {NULL, NULL},
	};

	return unit_run("token_share", tests);
}
