/* private_rowids.c - see private_rowids.h. */
#include "engine/query/functions/private_rowids.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/base/array.h"

struct private_table *private_rowids_find(const struct private_rowids *p, uint64_t hash)
{
	for (size_t i = p->count; i > 0; i--)
		if (p->tables[i - 1].hash == hash)
			return &p->tables[i - 1];
	return NULL;
}

struct private_table *private_rowids_add(struct private_rowids *p, struct rowid_counters *all, uint64_t hash)
{
	struct private_table *t = private_rowids_find(p, hash);

	if (t != NULL)
		return t;
	if (!ARRAY_RESERVE(p->tables, p->capacity, p->count + 1)) {
		p->is_incomplete = true;
		return NULL;
	}
	p->all = all;
	p->tables[p->count] = (struct private_table){.hash = hash};
	return &p->tables[p->count++];
}

void private_rowids_note(struct private_rowids *p, struct rowid_counters *all, uint64_t hash, struct rowid_range rows)
{
	struct private_table *t = private_rowids_add(p, all, hash);

	if (t == NULL)
		return;
	t->largest = MAX(t->largest, rows.last);
	rowid_set_add(&t->inserted, rows);
	p->is_incomplete |= t->inserted.has_all;
}

void private_rowids_reset(struct private_rowids *p, const char *table)
{
	const uint64_t hash = table != NULL ? rowid_counters_hash(table) : 0;

	for (size_t i = 0; i < p->count; i++) {
		struct private_table *t = &p->tables[i];

		if (table == NULL || t->hash == hash)
			t->largest = t->old_reserved = 0;
		if (t->hash == hash)
			rowid_set_clear(&t->inserted);
	}
}

void private_table_announce(struct private_table *t, struct rowid_counter *n, int64_t last)
{
	assert(n->table == t->hash);
	n->private_runs += !t->has_announced;
	t->has_announced = true;
	t->announced = MAX(t->announced, last);
	n->private_end = MAX(n->private_end, t->announced);
}

void private_rowids_settle(struct private_rowids *p)
{
	for (size_t i = 0; i < p->count; i++) {
		struct private_table *t = &p->tables[i];
		const int64_t needed = MAX(t->largest, t->old_reserved);
		struct rowid_counter *n;

		if (t->announced <= needed)
			continue;
		t->announced = needed;
		n = rowid_counters_lock(p->all, t->hash);
		if (n->private_runs == 1)
			n->private_end = needed;
		rowid_counters_unlock(p->all);
	}
}

void private_rowids_publish(const struct private_rowids *p, uint64_t lsn)
{
	assert(!p->is_incomplete);
	for (size_t i = 0; i < p->count; i++) {
		const struct private_table *t = &p->tables[i];
		struct rowid_counter *n;

		if (t->inserted.count == 0)
			continue;
		n = rowid_counters_lock(p->all, t->hash);
		n->used = MAX(n->used, t->largest);
		n->used_lsn = lsn;
		for (size_t k = 0; k < t->inserted.count; k++)
			rowid_set_add(&n->inserted, t->inserted.ranges[k]);
		rowid_counters_unlock(p->all);
	}
}

static void withdraw(struct rowid_counters *all, const struct private_table *t)
{
	struct rowid_counter *n = rowid_counters_lock(all, t->hash);

	if (n->private_runs > 0) /* A full bucket may have lost the count. */
		n->private_runs--;
	if (n->private_runs == 0)
		n->private_end = 0;
	rowid_counters_unlock(all);
}

void private_rowids_clear(struct private_rowids *p)
{
	for (size_t i = 0; i < p->count; i++) {
		if (p->tables[i].has_announced)
			withdraw(p->all, &p->tables[i]);
		rowid_set_clear(&p->tables[i].inserted);
	}
	free(p->tables);
	*p = (struct private_rowids){0};
}
