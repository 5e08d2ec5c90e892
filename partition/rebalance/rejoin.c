/*
 * rejoin.c - see mover.h: ALTER PARTITION for a partition that was restored alone, or has an old disk.
 *
 * The partition is repaired while the others still reject it, so no client can change a copied table meanwhile. After a
 * failure the statement can be repeated. `restore` has stored in _grizzly_group.restored what the copy was made from.
 */
#include "partition/rebalance/mover.h"

#include <assert.h>
#include <stdarg.h>
#include <sys/param.h>

#include "common/base/hex.h"
#include "common/json/json.h"
#include "common/partition/marks.h"

/* So many counts of generated ids are skipped. Even marks that are reached may lack the last second's writes. */
#define IDS_UNSEEN     (1LL << 20)
#define IDS_LOST       (1LL << 23)
#define IDS_PER_RECORD 1024

#define COPY_SQL                                                                                                       \
	"SELECT self, version, ifnull(restored->>'lsn', 0), "                                                          \
	"ifnull(restored->>'cluster' = '%s', 0), typeof(restored) = 'text' AND EXISTS (SELECT 1 FROM "                 \
	"_grizzly_partitions WHERE instr('%s', lower(hex(cluster_id)))) FROM _grizzly_group"
enum { COPY_SELF, COPY_VERSION, COPY_LSN, COPY_IS_OF_PARTITION, COPY_IS_OF_GROUP, COPY_COLUMNS };

struct rejoin {
	struct mover *m;
	struct catalog *catalog;
	unsigned number, absent; /* absent: a member that does not respond, or 0 */
	struct partition_set present;
	bool is_restored, lacks_writes;
	char old_id[2 * CATALOG_CLUSTER_ID_SIZE + 1];
	long long lost_records;
};

/* Runs the node's own SQL, in the format of sqlite3_mprintf(). */
static enum query_code run(struct rejoin *r, struct partition_set to, const char *format, ...)
{
	struct step_statement s = {.is_trusted = true, .wants_result = true};
	const struct step step = {.kind = STEP_KIND_RUN, .statements = &s, .statement_count = 1};
	enum query_code code;
	va_list arguments;
	char *sql;

	assert(r->m->io->repairs);
	va_start(arguments, format);
	sql = sqlite3_vmprintf(format, arguments);
	va_end(arguments);
	if (sql == NULL)
		return mover_check(r->m, SQLITE_NOMEM);
	s.statement = (struct query_statement){.sql = sql, .sql_len = strlen(sql)};
	code = group_io_ask(r->m->io, r->catalog, to, &step);
	sqlite3_free(sql);
	return code;
}

/* ---- checks */

/* Several partitions may be lost at once. But a move must begin again in all members. */
static enum query_code find_present(struct rejoin *r)
{
	r->present = r->catalog->members;
	if (mover_greet(r->m, r->catalog, r->present) == QUERY_OK)
		return QUERY_OK;
	for (unsigned p = 0; (p = partition_set_next(r->present, p)) != 0;)
		if (r->m->io->round.parts[p].error.code != QUERY_OK && p != r->number && p != r->catalog->self)
			partition_set_remove(&r->present, r->absent = p);
	return r->absent == 0 || catalog_is_moving(r->catalog) ? r->m->io->error.code : QUERY_OK;
}

/* Compares the copy with the others' marks and catalogs. */
static enum query_code compare(struct rejoin *r)
{
	struct partition_set others = r->present;
	char ids[PARTITIONS_MAX * sizeof(r->old_id)], *end = ids;
	struct query_error *error = &r->m->io->error;
	struct query_value copy[COPY_COLUMNS], row[3];
	bool lacks_catalog = false;

	partition_set_remove(&others, r->number);
	for (unsigned p = 0; (p = partition_set_next(others, p)) != 0;)
		end = hex_format(end, r->catalog->partitions[p].cluster_id, CATALOG_CLUSTER_ID_SIZE);
	if (run(r, partition_set_of(r->number), COPY_SQL, r->old_id, ids) != QUERY_OK && error->code != QUERY_SQL_ERROR)
		return error->code;
	if (!round_read_row(&r->m->io->round, r->number, copy, COPY_COLUMNS) || copy[COPY_SELF].integer != r->number ||
	    (r->is_restored && !copy[COPY_IS_OF_PARTITION].integer && !copy[COPY_IS_OF_GROUP].integer))
		return query_error_set(error, QUERY_REMOTE_ERROR,
				       "another cluster answers at that address, and it was not restored alone from a "
				       "backup of this group's partition %u",
				       r->number);
	if (run(r, others,
		"SELECT version, max(generation), ifnull(lsn, 0) FROM _grizzly_group "
		"LEFT JOIN _grizzly_marks ON number = %u",
		r->number) != QUERY_OK)
		return error->code;
	r->lacks_writes |= !copy[COPY_IS_OF_PARTITION].integer;
	for (unsigned p = 0; (p = partition_set_next(others, p)) != 0 && round_read_row(&r->m->io->round, p, row, 3);) {
		lacks_catalog |= row[0].integer > copy[COPY_VERSION].integer;
		r->lacks_writes |= row[2].integer > copy[COPY_LSN].integer;
		r->lost_records = MAX(r->lost_records, row[2].integer - copy[COPY_LSN].integer);
	}
	if (!r->lacks_writes || !lacks_catalog)
		return QUERY_OK;
	return query_error_set(error, QUERY_FORBIDDEN,
			       "this copy of partition %u lacks a change of the schema or the partitions, so it cannot "
			       "rejoin; restore a later copy, or the whole group",
			       r->number);
}

/* A displaced partition has asked nobody whether it is outdated. */
static enum query_code check_displaced(struct rejoin *r)
{
	struct query_value mark[2];

	if (run(r, partition_set_of(r->catalog->self),
		"SELECT generation, lsn FROM _grizzly_marks WHERE number = %u ORDER BY 1 DESC", r->number) != QUERY_OK)
		return r->m->io->error.code;
	if (!round_read_row(&r->m->io->round, r->catalog->self, mark, 2))
		return QUERY_OK;
	if (run(r, partition_set_of(r->number),
		"SELECT 1 FROM _grizzly_starts WHERE generation > %lld AND lsn BETWEEN 1 AND %lld - 1",
		(long long)mark[0].integer, (long long)mark[1].integer) != QUERY_OK)
		return r->m->io->error.code;
	r->lacks_writes = round_read_row(&r->m->io->round, r->number, mark, 1);
	return QUERY_OK;
}

static enum query_code list_losses(const struct rejoin *r)
{
	char count[64] = "";

	if (r->absent != 0)
		return query_error_set(
		    &r->m->io->error, QUERY_REMOTE_ERROR,
		    "partition %u does not respond; start it first. If it is lost too, repeat the statement with "
		    "CONFIRM to accept that partition %u may lack writes, and that transactions may stay half done",
		    r->absent, r->number);
	if (r->is_restored && r->lost_records > 0)
		snprintf(count, sizeof(count), " (at least %lld log records)", r->lost_records);
	return query_error_set(
	    &r->m->io->error, QUERY_CONFLICT,
	    "this copy of partition %u lacks its last writes%s. If it rejoins, their changes to its "
	    "rows%s are lost, their transactions with other partitions stay half done, their request_ids "
	    "may run again, and the change feed's positions may be GONE. Nothing was changed; repeat the "
	    "statement with CONFIRM to accept this, or restore the whole group",
	    r->number, count, r->number == 1 ? " and to ordinary tables" : "");
}

/* ---- the repair */

/* txn is a time, an id and a decider. It commits if any partition has committed it. Otherwise, without its decider, it
 * stays prepared and is counted in *in_doubt. */
static enum query_code finish(struct rejoin *r, unsigned partition, const struct query_value txn[3], unsigned *in_doubt)
{
	const unsigned decider = txn[2].integer & PARTITIONS_MAX;
	const bool has_decider = partition_set_has(r->present, decider);
	struct step step = {STEP_KIND_RESOLVE, .id = {(uint64_t)txn[0].integer, (uint64_t)txn[1].integer}};
	struct query_value stamp;
	struct mover *m = r->m;

	/* The decider must not commit it later. A round reports an outcome as a conflict. */
	if ((has_decider && group_io_ask(m->io, r->catalog, partition_set_of(decider), &step) != QUERY_OK &&
	     m->io->error.code != QUERY_CONFLICT) ||
	    run(r, r->present, "SELECT stamp FROM _grizzly_outcomes WHERE time_us = %lld AND id = %lld",
		(long long)txn[0].integer, (long long)txn[1].integer) != QUERY_OK)
		return m->io->error.code;
	for (unsigned p = 0; (p = partition_set_next(r->catalog->members, p)) != 0;)
		if (round_read_row(&r->m->io->round, p, &stamp, 1))
			step.stamp = MAX(step.stamp, (uint64_t)stamp.integer);
	step.kind = STEP_KIND_FINISH;
	step.commits = step.stamp != 0;
	*in_doubt += !step.commits && !has_decider;
	return step.commits || has_decider ? group_io_ask(m->io, r->catalog, partition_set_of(partition), &step)
					   : QUERY_OK;
}

static enum query_code send_addresses(struct rejoin *r)
{
	for (unsigned p = 0; (p = partition_set_next(r->catalog->members, p)) != 0;)
		if (p != r->number &&
		    membership_store_address(r->m, r->catalog, p, partition_set_of(r->number)) != QUERY_OK)
			return r->m->io->error.code;
	return QUERY_OK;
}

/* Prepared transactions may change copied tables, so those of the partition end first. */
static enum query_code repair(struct rejoin *r)
{
	static const char prepared[] =
	    "SELECT time_us, id, decider FROM _grizzly_transactions WHERE prepared AND %u IN (decider, %u) LIMIT %u, 1";
	const struct partition_set partition = partition_set_of(r->number);
	enum query_code code = QUERY_OK;
	struct query_value txn[3];

	assert(r->is_restored || r->lacks_writes);
	assert(partition_set_has(r->present, r->number));
	for (unsigned p = 0, in_doubt = 0; (p = partition_set_next(r->present, p)) != 0; in_doubt = 0)
		while (code == QUERY_OK &&
		       (code = run(r, partition_set_of(p), prepared, r->number, p, in_doubt)) == QUERY_OK &&
		       round_read_row(&r->m->io->round, p, txn, 3))
			code = finish(r, p, txn, &in_doubt);
	if (code == QUERY_OK)
		code = copy_send_again(r->m, r->catalog, r->number);
	if (code == QUERY_OK) /* A move begins again, because its target may have lost rows. */
		code = run(r, r->present, "DELETE FROM _grizzly_progress");
	if (code == QUERY_OK)
		code = send_addresses(r);
	if (code != QUERY_OK)
		return code;
	return run(r, partition, "UPDATE _grizzly_group SET ids = ids + %lld; %s",
		   r->lacks_writes ? IDS_LOST + r->lost_records * IDS_PER_RECORD : IDS_UNSEEN, MARKS_ACCEPT_SQL);
}

/* Two clusters must not serve one partition. */
static enum query_code check_lost(const struct rejoin *r)
{
	struct catalog *stored;
	enum query_code code = mover_read_catalog(r->m, &stored);

	r->m->io->repairs = false;
	if (code == QUERY_OK && mover_greet(r->m, stored, partition_set_of(r->number)) == QUERY_OK)
		code = query_error_set(&r->m->io->error, QUERY_REMOTE_ERROR,
				       "another cluster answers at that address, and partition %u still runs; stop it "
				       "before a restored copy takes its place",
				       r->number);
	r->m->io->repairs = true;
	catalog_unref(stored);
	return code;
}

static enum query_code take_back(struct rejoin *r, bool is_confirmed)
{
	uint8_t *id = r->catalog->partitions[r->number].cluster_id;
	struct mover *m = r->m;
	struct json *description;
	int64_t is_alone = 0;
	const char *state;
	bool is_displaced;

	hex_format(r->old_id, id, CATALOG_CLUSTER_ID_SIZE);
	if (conn_ask(m->io->conn, "SELECT typeof(restored) = 'text' FROM _grizzly_group", NULL, &is_alone,
		     &m->io->error) != QUERY_OK ||
	    membership_ask_id(m, r->catalog, r->number) != QUERY_OK)
		return m->io->error.code;
	if ((description = round_description(&m->io->round, r->number)) == NULL)
		return mover_check(m, SQLITE_NOMEM);
	r->is_restored = strcmp(json_get_string(description, "cluster_id"), r->old_id) != 0;
	state = json_get_string(description, "state");
	r->lacks_writes = state != NULL && strcmp(state, "outdated") == 0;
	is_displaced = state != NULL && !r->lacks_writes && !r->is_restored;
	json_free(description);
	if (is_displaced && check_displaced(r) != QUERY_OK)
		return m->io->error.code;
	if (is_alone || (r->lacks_writes && r->number == r->catalog->self))
		return query_error_set(
		    &m->io->error, QUERY_FORBIDDEN,
		    "this partition has yet to rejoin its group; run ALTER PARTITION %u ADDRESS at the "
		    "endpoint of another partition",
		    r->catalog->self);
	if (!r->is_restored && !r->lacks_writes)
		return is_displaced ? send_addresses(r) : QUERY_OK;
	if (find_present(r) != QUERY_OK || compare(r) != QUERY_OK)
		return m->io->error.code;
	if ((r->lacks_writes || r->absent != 0) && !is_confirmed)
		return list_losses(r);
	return r->is_restored && check_lost(r) != QUERY_OK ? m->io->error.code : repair(r);
}

enum query_code rejoin_if_needed(struct mover *m, struct catalog *catalog, unsigned number, bool is_confirmed)
{
	enum query_code code;

	if (!catalog_has_others(catalog))
		return mover_greet(m, catalog, catalog->members);
	m->io->repairs = true;
	code = take_back(&(struct rejoin){.m = m, .catalog = catalog, .number = number}, is_confirmed);
	m->io->repairs = false;
	return code;
}
