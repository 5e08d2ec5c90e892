/* table_claims.c - see table_claims.h. */
#include "master/writer/table_claims.h"

#include <stdlib.h>

#include "common/base/array.h"
#include "engine/claims/rules/row_claim.h"

struct claimed_table {
	uint64_t table;
	bool is_claimed, is_written;
	bool is_awaited;  /* by a job that writes it */
	bool has_changed; /* since the run began */
};

static struct claimed_table *find(const struct table_claims *c, uint64_t table)
{
	for (size_t i = 0; i < c->count; i++)
		if (c->tables[i].table == table)
			return &c->tables[i];
	return NULL;
}

/* NULL: out of memory. */
static struct claimed_table *find_or_add(struct table_claims *c, uint64_t table)
{
	struct claimed_table *use = find(c, table);

	if (use != NULL || !ARRAY_RESERVE(c->tables, c->capacity, c->count + 1))
		return use;
	c->tables[c->count] = (struct claimed_table){.table = table};
	return &c->tables[c->count++];
}

void table_claims_fini(struct table_claims *c)
{
	free(c->tables);
	*c = (struct table_claims){0};
}

void table_claims_restart(struct table_claims *c)
{
	for (size_t i = 0; i < c->count; i++)
		c->tables[i].has_changed = false;
	c->is_outdated = false;
	table_claims_add(c, SCHEMA_TABLE, false);
}

void table_claims_add(struct table_claims *c, uint64_t table, bool writes)
{
	struct claimed_table *use = find_or_add(c, table);

	if (use == NULL)
		return;
	use->is_claimed = true;
	use->is_written |= writes;
	if (use->has_changed)
		c->is_outdated = true;
}

bool table_claims_stop_write(struct table_claims *c, uint64_t table)
{
	struct claimed_table *use = find(c, table);

	if (!c->are_held || use == NULL || !use->is_claimed)
		return false;
	use->is_awaited = true;
	return true;
}

void table_claims_note_write(struct table_claims *c, uint64_t table)
{
	struct claimed_table *use = find_or_add(c, table);

	if (use == NULL)
		return;
	use->has_changed = true;
	if (use->is_claimed)
		c->is_outdated = true;
}

static bool stops_read(const struct table_claims *c, uint64_t table)
{
	const struct claimed_table *use = find(c, table);

	return c->are_held && use != NULL && (use->is_written || use->is_awaited);
}

bool table_claims_stop_run(struct table_claims *c, const struct table_claims *wanted)
{
	for (size_t i = 0; i < wanted->count; i++) {
		const struct claimed_table *use = &wanted->tables[i];

		if (use->is_written ? table_claims_stop_write(c, use->table)
				    : use->is_claimed && stops_read(c, use->table))
			return true;
	}
	return false;
}
