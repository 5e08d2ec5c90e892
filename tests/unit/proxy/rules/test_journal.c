/* test_journal.c - proxy/rules/journal.h. */
#include <stdio.h>
#include <stdlib.h>

#include "proxy/rules/journal.h"
#include "tests/unit/unit.h"

#define COUNTERS "07000000000000000000000000000000000000000000000000"

static const char *baton_of(char out[BATON_SIZE], const char *flags, unsigned stream)
{
	snprintf(out, BATON_SIZE, COUNTERS "%s%016x%016x", flags, stream, 1);
	return out;
}

static void keep(struct journals *t, struct journal *j, const char *flags, unsigned stream, size_t len, uint64_t now_ms)
{
	char baton[BATON_SIZE], *body = calloc(1, len);
	struct step_hint *hints = NULL;
	const struct journal_update update = {.body = body,
					      .len = len,
					      .hints = &hints,
					      .is_replayable = true,
					      .baton = baton_of(baton, flags, stream),
					      .clients_baton = baton};

	journal_keep(t, j, &update, now_ms);
	free(body);
}

static void free_all(struct journals *t)
{
	while (!TAILQ_EMPTY(&t->list))
		journal_free(t, TAILQ_FIRST(&t->list));
	CU_ASSERT(t->bytes == 0 && t->count == 0);
}

UNIT_TEST(a_journal_is_found_only_by_its_token_and_its_last_baton)
{
	struct journal *j = journal_create("mine", NULL);
	char baton[BATON_SIZE];
	struct journals t;

	journals_init(&t);
	keep(&t, j, "11", 1, 10, 0);
	keep(&t, j, "11", 2, 10, 0);
	CU_ASSERT(journals_find(&t, "mine", baton_of(baton, "11", 2)) == j);
	CU_ASSERT(journals_find(&t, "other", baton) == NULL);
	CU_ASSERT(journals_find(&t, "mine", baton_of(baton, "11", 1)) == NULL);
	free_all(&t);
}

UNIT_TEST(beyond_the_total_limit_only_the_growing_transaction_loses_its_protection)
{
	struct journal *j = NULL;
	struct journals t;

	journals_init(&t);
	for (unsigned i = 1; i <= 18; i++)
		keep(&t, j = journal_create("token", NULL), "11", i, 15 << 20, 1000);
	CU_ASSERT(!j->can_replay && t.overflows == 1 && t.bytes <= JOURNALS_BYTES_MAX);
	keep(&t, j, "11", 18, 10, 1000);
	CU_ASSERT(!j->can_replay && STAILQ_EMPTY(&j->entries) && t.overflows == 1);
	CU_ASSERT(journals_find_obsolete(&t, 60999) == NULL);
	CU_ASSERT(journals_find_obsolete(&t, 61000) == TAILQ_FIRST(&t.list));
	free_all(&t);
}

UNIT_TEST(between_transactions_a_stream_starts_afresh_unless_it_may_have_temporary_tables)
{
	struct journal *j = journal_create("token", NULL);
	struct journals t;

	journals_init(&t);
	keep(&t, j, "11", 1, JOURNAL_BYTES_MAX, 0);
	CU_ASSERT(!j->can_replay);
	keep(&t, j, "04", 2, 10, 0);
	CU_ASSERT(j->can_replay && !STAILQ_FIRST(&j->entries)->has_hash);
	UNIT_STR_EQ(j->first_baton, COUNTERS);
	j->may_have_temporaries = true;
	keep(&t, j, "04", 3, 10, 0);
	CU_ASSERT(!j->can_replay);
	free_all(&t);
}

UNIT_TEST(an_idle_transaction_is_replayed_unasked_for_longer_if_it_has_locks)
{
	struct journal *j = journal_create("token", NULL);
	struct journals t;

	journals_init(&t);
	keep(&t, j, "11", 1, 10, 1000);
	CU_ASSERT(!journal_is_urgent(j, j->generation, 1000));
	CU_ASSERT(journal_is_urgent(j, 2, 5999) && !journal_is_urgent(j, 2, 6000));
	j->has_locks = true;
	CU_ASSERT(journal_is_urgent(j, 2, 60999) && !journal_is_urgent(j, 2, 61000));
	free_all(&t);
}

UNIT_TEST(a_replay_renews_its_values)
{
	struct step_hint old[] = {{.value = "lock:aa:"}, {.value = "bb"}, {.value = "cc"}},
			 renewed[] = {{.value = "lock:dd:"}, {.value = NULL}, {.value = "ee"}};
	struct journal_entry e = {.hints = old, .step_count = 3};

	journal_renew_hints(&e, renewed);
	UNIT_STR_EQ(old[0].value, "lock:dd:");
	UNIT_STR_EQ(old[1].value, "bb");
	UNIT_STR_EQ(old[2].value, "ee");
}
