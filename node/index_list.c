/* index_list.c - see index_list.h. */
#include "node/index_list.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "common/base/array.h"

#define RETRY_MIN_MS 500u
#define RETRY_PAUSES 9 /* times the CPU time of the checks */

static bool has_finding(const struct listed_index *x)
{
	return x->last.verdict == INDEX_WRONG || x->last.verdict == INDEX_UNCHECKED;
}

struct listed_index *index_list_find(const struct index_list *l, const char *name)
{
	for (size_t i = 0; i < l->count; i++)
		if (strcmp(l->items[i].name, name) == 0)
			return &l->items[i];
	return NULL;
}

struct listed_index *index_list_want(struct index_list *l, const char *name, enum check_urgency urgency)
{
	struct listed_index *x = index_list_find(l, name);

	if (x == NULL) {
		if (!ARRAY_RESERVE(l->items, l->capacity, l->count + 1))
			return NULL;
		x = &l->items[l->count];
		*x = (struct listed_index){.name = strdup(name)};
		if (x->name == NULL)
			return NULL;
		l->count++;
	}
	x->urgency = MAX(x->urgency, urgency);
	return x;
}

void index_list_want_findings(struct index_list *l)
{
	for (size_t i = 0; i < l->count; i++)
		if (has_finding(&l->items[i]))
			l->items[i].urgency = MAX(l->items[i].urgency, URGENCY_AT_ONCE);
}

void index_list_want_retries(struct index_list *l, uint64_t visible_lsn, uint64_t now_ms)
{
	uint64_t pause_ms = RETRY_MIN_MS;

	for (size_t i = 0; i < l->count; i++)
		if (has_finding(&l->items[i]))
			pause_ms += RETRY_PAUSES * l->items[i].last.cpu_ms;
	for (size_t i = 0; i < l->count; i++) {
		struct listed_index *x = &l->items[i];

		if (has_finding(x) && visible_lsn > x->last.lsn && now_ms >= x->last.ended_ms + pause_ms)
			x->urgency = MAX(x->urgency, URGENCY_RETRY);
	}
}

struct listed_index *index_list_next(const struct index_list *l)
{
	struct listed_index *next = NULL;

	for (size_t i = 0; i < l->count; i++)
		if (l->items[i].urgency > (next != NULL ? next->urgency : URGENCY_NONE))
			next = &l->items[i];
	return next;
}

bool index_list_record(struct listed_index *x, const struct index_result *result)
{
	const struct listed_index before = *x;

	assert(result->verdict != INDEX_STOPPED);
	x->last = *result;
	x->was_rebuilt &= result->verdict == INDEX_UNCHECKED;
	if (before.last.verdict == INDEX_WRONG && result->verdict == INDEX_UNCHECKED) {
		x->last.verdict = INDEX_WRONG;
		memcpy(x->last.reason, before.last.reason, sizeof(x->last.reason));
	}
	return x->last.verdict != before.last.verdict && (has_finding(x) || has_finding(&before));
}

void index_list_prune(struct index_list *l)
{
	size_t kept = 0;

	for (size_t i = 0; i < l->count; i++) {
		if (l->items[i].urgency != URGENCY_NONE || has_finding(&l->items[i]))
			l->items[kept++] = l->items[i];
		else
			free(l->items[i].name);
	}
	l->count = kept;
}

size_t index_list_count(const struct index_list *l, enum index_verdict verdict)
{
	size_t count = 0;

	for (size_t i = 0; i < l->count; i++)
		count += l->items[i].last.verdict == verdict;
	return count;
}

struct json *index_list_describe(const struct index_list *l, enum index_verdict verdict, size_t count_max,
				 bool with_reasons)
{
	struct json *array = json_new_array();

	for (size_t i = 0; i < l->count && count_max > 0; i++) {
		struct json *item;

		if (l->items[i].last.verdict != verdict)
			continue;
		item = json_add(array, NULL, json_new_object());
		json_add_string(item, "name", l->items[i].name);
		if (with_reasons)
			json_add_string(item, "reason", l->items[i].last.reason);
		count_max--;
	}
	return array;
}

bool index_list_restore(struct index_list *l, const struct json *array, uint64_t lsn)
{
	for (const struct json *item = json_first(array); item != NULL; item = json_next(item)) {
		struct listed_index *x = index_list_want(l, json_get_string_or(item, "name", ""), URGENCY_NONE);

		if (x == NULL)
			return false;
		x->last = (struct index_result){.verdict = INDEX_WRONG, .lsn = MAX(lsn, 1) - 1};
		snprintf(x->last.reason, sizeof(x->last.reason), "%s", json_get_string_or(item, "reason", ""));
	}
	return true;
}

void index_list_fini(struct index_list *l)
{
	for (size_t i = 0; i < l->count; i++)
		free(l->items[i].name);
	free(l->items);
}
