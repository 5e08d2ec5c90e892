/* adoption_fixture.h - a store with the tables a and b, and the steps of an adoption as one-liners. */
#ifndef GRIZZLY_TESTS_UNIT_COMMON_STORE_ADOPTION_ADOPTION_FIXTURE_H
#define GRIZZLY_TESTS_UNIT_COMMON_STORE_ADOPTION_ADOPTION_FIXTURE_H

#include "common/store/adoption/adoption.h"
#include "tests/unit/common/store/store_fixture.h"

#define GROW_A "INSERT INTO a VALUES (randomblob(30000))"
#define GROW_B "INSERT INTO b VALUES (randomblob(20000))"

static inline void set_up(struct fixture *f)
{
	fixture_new(f);
	SQL(f->w, "CREATE TABLE a(v); CREATE TABLE b(v); INSERT INTO a VALUES (5); INSERT INTO b VALUES (5)");
	fixture_commit(f);
}

static inline void tear_down(struct fixture *f, int64_t rows_in_a)
{
	UNIT_EQ(VALUE(f->w, "SELECT count(*) FROM a"), rows_in_a);
	UNIT_EQ(snapshots_oldest_lsn(&f->s->snapshots), UINT64_MAX);
	fixture_check_all(f, "SELECT total(length(v)) FROM a");
	fixture_close(f);
}

static inline sqlite3 *open_trial(struct fixture *f)
{
	struct errmsg em = {0};
	sqlite3 *trial;

	fixture_commit(f);
	UNIT_OK(store_open_trial(f->s, &trial, &em), &em);
	adoption_track_reads(trial);
	return trial;
}

static inline sqlite3 *begin_trial(struct fixture *f, const char *sql)
{
	sqlite3 *trial = open_trial(f);

	SQL(trial, "BEGIN; %s", sql);
	return trial;
}

/* Prepares and applies. It closes the trial. */
static inline enum adoption_outcome stage_with(sqlite3 *trial, struct adoption_options options)
{
	struct adoption *a;
	enum adoption_outcome outcome = adoption_prepare(&a, trial, &options, NULL);

	if (outcome == ADOPTION_OK)
		outcome = adoption_apply(a, NULL);
	adoption_free(a);
	UNIT_EQ(sqlite3_close(trial), SQLITE_OK);
	return outcome;
}

static inline enum adoption_outcome stage(sqlite3 *trial)
{
	return stage_with(trial, (struct adoption_options){0});
}

/* Also commits. After a refusal, that commit must be empty. */
static inline enum adoption_outcome adopt_with(struct fixture *f, sqlite3 *trial, struct adoption_options options)
{
	const uint64_t lsn = store_tip_lsn(f->s);
	const enum adoption_outcome outcome = stage_with(trial, options);

	SQL(f->w, "BEGIN IMMEDIATE; COMMIT");
	if (outcome != ADOPTION_OK)
		UNIT_EQ(store_tip_lsn(f->s), lsn);
	return outcome;
}

static inline enum adoption_outcome adopt(struct fixture *f, sqlite3 *trial)
{
	return adopt_with(f, trial, (struct adoption_options){0});
}

#endif
