/* token_set.c - see token_set.h. Searches are linear: the lists are bounded, and merged only when a token changes. */
#include "common/auth/token_set.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

void token_set_fini(struct token_set *s)
{
	token_file_fini(&s->file);
	free(s->revoked);
	explicit_bzero(s, sizeof(*s));
}

static int youngest_first(const void *left, const void *right)
{
	const struct revoked_token *a = left, *b = right;

	if (a->created_us != b->created_us)
		return a->created_us > b->created_us ? -1 : 1;
	return strcmp(a->id, b->id);
}

bool token_set_equal(const struct token_set *a, const struct token_set *b)
{
	size_t i;

	if (a->first_us != b->first_us || strcmp(a->first, b->first) != 0 || a->revoked_count != b->revoked_count)
		return false;
	for (i = 0; i < a->revoked_count; i++)
		if (youngest_first(&a->revoked[i], &b->revoked[i]) != 0)
			return false;
	return token_file_same_ids(&a->file, &b->file);
}

bool token_set_lists_as_revoked(const struct token_set *s, const char *id)
{
	size_t i;

	for (i = 0; i < s->revoked_count; i++)
		if (strcmp(s->revoked[i].id, id) == 0)
			return true;
	return false;
}

static bool has_revoked(const struct token_set *s, const struct token_entry *e)
{
	if (s->revoked_count == TOKEN_SET_REVOKED_MAX && e->created_us <= s->revoked[s->revoked_count - 1].created_us)
		return !token_file_has_id(&s->file, e->id); /* (2) */
	return token_set_lists_as_revoked(s, e->id);
}

/* s->revoked has room. */
static void add_revoked(struct token_set *s, const char *id, uint64_t created_us)
{
	if (token_set_lists_as_revoked(s, id))
		return;
	memcpy(s->revoked[s->revoked_count].id, id, TOKEN_ID_LEN + 1);
	s->revoked[s->revoked_count++].created_us = created_us;
}

/* Adds the lists of from to sum, which has room, but no token that other has revoked: (1). */
static void add_lists(struct token_set *sum, const struct token_set *from, const struct token_set *other)
{
	bool is_new = false;
	size_t i;

	for (i = 0; i < from->file.count; i++)
		is_new |= token_is_partition(&from->file.entries[i]) &&
			  !token_file_has_id(&other->file, from->file.entries[i].id);
	for (i = 0; i < from->revoked_count; i++)
		add_revoked(sum, from->revoked[i].id, from->revoked[i].created_us);
	for (i = 0; i < from->file.count; i++) {
		const struct token_entry *e = &from->file.entries[i];
		const bool is_revoked = is_new ? token_set_lists_as_revoked(other, e->id) : has_revoked(other, e);

		if (!is_revoked && !token_file_has_id(&sum->file, e->id))
			sum->file.entries[sum->file.count++] = *e;
	}
}

/* Sorts both lists, and applies (2) and (3). */
static void sort_and_limit(struct token_set *s)
{
	const bool is_group = token_file_count_partitions(&s->file) > 0;
	size_t count = s->file.count, i;

	token_file_sort(&s->file);
	s->file.count = 0;
	for (i = 0; i < count; i++) {
		const struct token_entry e = s->file.entries[i];

		if (s->file.count == TOKEN_FILE_MAX || (!is_group && token_file_find(&s->file, e.name) != NULL))
			add_revoked(s, e.id, e.created_us);
		else
			s->file.entries[s->file.count++] = e;
	}
	qsort(s->revoked, s->revoked_count, sizeof(*s->revoked), youngest_first);
	if (s->revoked_count > TOKEN_SET_REVOKED_MAX)
		s->revoked_count = TOKEN_SET_REVOKED_MAX;
}

static bool has_later_first(const struct token_set *a, const struct token_set *b)
{
	return a->first_us != b->first_us ? a->first_us > b->first_us : strcmp(a->first, b->first) > 0;
}

enum db_err token_set_merge(struct token_set *s, const struct token_set *other, struct errmsg *em)
{
	const struct token_set *later = has_later_first(other, s) ? other : s; /* (4) */
	size_t entries_max = s->file.count + other->file.count + 1;
	struct token_set sum = {.first_us = later->first_us};

	sum.file.entries = calloc(entries_max, sizeof(*sum.file.entries));
	sum.revoked = calloc(s->revoked_count + other->revoked_count + entries_max, sizeof(*sum.revoked));
	if (sum.file.entries == NULL || sum.revoked == NULL) {
		token_set_fini(&sum);
		return errmsg_set(em, DB_NOMEM, "out of memory for the tokens");
	}
	memcpy(sum.first, later->first, sizeof(sum.first));
	add_lists(&sum, s, other);
	add_lists(&sum, other, s);
	sort_and_limit(&sum);
	token_set_fini(s);
	*s = sum;
	return DB_OK;
}

enum db_err token_set_take_file(struct token_set *s, const struct token_file *file, struct errmsg *em)
{
	struct token_set edit = {.file = *file, .revoked = calloc(s->file.count + 1, sizeof(*edit.revoked))};
	enum db_err err;
	size_t i;

	if (edit.revoked == NULL)
		return errmsg_set(em, DB_NOMEM, "out of memory for the tokens");
	for (i = s->file.count; i > 0; i--) {
		const struct token_entry *e = &s->file.entries[i - 1];

		if (!token_file_has_id(file, e->id))
			add_revoked(&edit, e->id, e->created_us);
	}
	err = token_set_merge(s, &edit, em);
	free(edit.revoked);
	return err;
}

void token_set_take_first(struct token_set *s, const char *first, uint64_t written_us)
{
	if (strcmp(s->first, first) == 0)
		return;
	snprintf(s->first, sizeof(s->first), "%s", first);
	s->first_us = written_us > s->first_us ? written_us : s->first_us + 1;
}
