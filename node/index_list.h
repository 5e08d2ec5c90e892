/*
 * index_list.h - the indexes that a node has to check, and what it has found. Pure.
 *
 * An index that is wrong or unchecked is checked again after the database has changed, because REINDEX leaves no other
 * trace. Those checks take at most a tenth of a core.
 */
#ifndef GRIZZLY_NODE_INDEX_LIST_H
#define GRIZZLY_NODE_INDEX_LIST_H

#include "common/json/json.h"
#include "engine/query/index_check/index_check.h"

enum check_urgency {
	URGENCY_NONE,
	URGENCY_BACKGROUND, /* the check pauses often */
	URGENCY_RETRY,
	URGENCY_AT_ONCE,
	URGENCY_BUILT, /* it was just built online, so the check waits until that is visible */
};

struct index_result {
	enum index_verdict verdict;
	char reason[120];
	uint64_t lsn; /* that was visible when the check began */
	uint64_t cpu_ms, ended_ms;
};

struct listed_index {
	char *name; /* valid until index_list_prune() */
	enum check_urgency urgency;
	bool was_rebuilt;         /* and no check has decided since */
	struct index_result last; /* all zero before the first check */
};

/* All zero at first. */
struct index_list {
	struct listed_index *items;
	size_t count, capacity;
};

struct listed_index *index_list_find(const struct index_list *l, const char *name);
/* Adds the index, or raises its urgency. NULL: out of memory. */
struct listed_index *index_list_want(struct index_list *l, const char *name, enum check_urgency urgency);
void index_list_want_findings(struct index_list *l);
void index_list_want_retries(struct index_list *l, uint64_t visible_lsn, uint64_t now_ms);
/* The first of the most urgent indexes; NULL: none is to be checked. */
struct listed_index *index_list_next(const struct index_list *l);
/* Returns whether the findings have changed. A failed check does not clear a wrong index. */
bool index_list_record(struct listed_index *x, const struct index_result *result);
/* Forgets the indexes that need no check and have no finding. */
void index_list_prune(struct index_list *l);

size_t index_list_count(const struct index_list *l, enum index_verdict verdict);
/* Returns an array with the "name", and optionally the "reason", of at most count_max indexes. */
struct json *index_list_describe(const struct index_list *l, enum index_verdict verdict, size_t count_max,
				 bool with_reasons);
/* Adds the wrong indexes of such an array. They are checked again once lsn is visible. False: out of memory. */
bool index_list_restore(struct index_list *l, const struct json *array, uint64_t lsn);
void index_list_fini(struct index_list *l);

#endif
